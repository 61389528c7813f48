//! Decides about one object: from the snapshot's version of it, and from what the cluster has.

mod needless;

use serde_json::Value;

use super::api::{Address, Collection, Resource};
use super::catalog::{At, Catalog, Item, RECORD};
use super::report::{Caution, Cautions, Fate, Obstacle};
use super::seen::{Live, Seen, Unknown};
use super::survey::Terms;
use super::task::{Action, Task, as_written, claim_of};
use super::versions;
use crate::manifest::{Keep, Loss, is_retained, manifest, volume_of};
use crate::metadata::{Begun, Metadata};
use crate::object::Stored;
use crate::origin::{has_ended, is_token, items};
use crate::rules::Rule;
use crate::{Identity, Kind};
use etcd_backup_etcd::files::Fault;

/// What is decided about an object.
pub(super) enum Verdict {
    Work(Box<Task>),
    /// No call is made for it.
    Rests(Fate),
}

/// Why there is no verdict.
pub(super) enum Halt {
    /// The cluster must be asked first.
    Unknown,
    Fault(Fault),
}

impl From<Unknown> for Halt {
    fn from(_: Unknown) -> Self {
        Self::Unknown
    }
}

impl From<Fault> for Halt {
    fn from(fault: Fault) -> Self {
        Self::Fault(fault)
    }
}

pub(super) struct Judge<'a> {
    pub(super) catalog: &'a Catalog,
    pub(super) seen: &'a mut Seen,
    pub(super) terms: Terms,
    /// They count only if there is a verdict.
    pub(super) cautions: Cautions,
}

impl Judge<'_> {
    /// The object's name for people. The cluster knows the kind of an encrypted one.
    pub(super) fn identity(&mut self, at: At) -> Result<Identity, Halt> {
        let stored = self.catalog[at].identity.clone();
        let served = if stored.kind.is_known() {
            None
        } else {
            self.address(at)?
        };
        Ok(Identity {
            kind: served.map_or(stored.kind, |address| address.collection.resource.kind),
            ..stored
        })
    }

    pub(super) fn verdict(&mut self, at: At) -> Result<Verdict, Halt> {
        let identity = self.identity(at)?;
        if let Some(why) = self.needless(at, &identity)? {
            return Ok(Verdict::Rests(Fate::LeftOut(why)));
        }
        // What is still in a namespace that is being deleted is doomed too.
        for doomed in self.catalog.containers(at).chain([at]) {
            if let Some(obstacle) = self.leaving(doomed)? {
                return Ok(Verdict::Rests(Fate::Failed(obstacle)));
            }
        }
        let (live, is_new_default) = (self.live(at)?, self.is_default_of_new_namespace(at)?);
        let action = match live {
            Some(Live {
                begun: Some(Begun::Creating),
                ..
            }) => Action::Finish,
            _ if is_new_default => Action::TakeOver,
            Some(Live {
                begun: Some(Begun::Replacing),
                ..
            }) => Action::FinishReplacing,
            Some(live) => return self.existing(at, &identity, &live),
            None => match self.gone_on_purpose(at)? {
                Some(why) => return Ok(Verdict::Rests(Fate::LeftOut(why))),
                None => Action::Create,
            },
        };
        self.task(at, &identity, action)
    }

    fn leaving(&mut self, at: At) -> Result<Option<Obstacle>, Halt> {
        if !self.live(at)?.is_some_and(|live| live.is_leaving) {
            return Ok(None);
        }
        let (identity, object) = (self.identity(at)?, self.whole(at)?);
        let conditions = items(&object["status"]["conditions"])
            .iter()
            .filter(|_| self.catalog[at].is("namespaces"));
        let told = conditions
            .filter(|one| one["status"] == "True")
            .filter_map(|one| one["message"].as_str());
        let holders: Vec<String> = told
            .map(str::to_owned)
            .chain(Metadata::of(&object).finalizers)
            .collect();
        let holders = if holders.is_empty() {
            "nothing is named".to_owned()
        } else {
            holders.join("; ")
        };
        Ok(Some(Obstacle::Leaving(identity, holders)))
    }

    /// Kubernetes makes this account as soon as the namespace exists.
    fn is_default_of_new_namespace(&mut self, at: At) -> Result<bool, Halt> {
        let namespace = self
            .catalog
            .namespace_of(at)
            .filter(|it| self.catalog.default_account(*it) == Some(at));
        let Some(namespace) = namespace else {
            return Ok(false);
        };
        Ok(self
            .live(namespace)?
            .is_none_or(|live| live.begun == Some(Begun::Creating)))
    }

    fn existing(&mut self, at: At, identity: &Identity, live: &Live) -> Result<Verdict, Halt> {
        let (item, kind) = (&self.catalog[at], &identity.kind);
        // A controller would undo the change at once, and a volume must stay bound.
        let is_off_limits =
            (kind.is(Rule::Transient) && !item.owners.is_empty()) || item.is("persistentvolumes");
        let may_replace =
            self.terms.overwrite && self.catalog.asked.contains(&at) && !is_off_limits;
        let is_suspect = live.uid != item.uid && Task::can_be_made_anew(identity);
        if !(may_replace || is_suspect) {
            return Ok(Verdict::Rests(Fate::Existing));
        }
        let stored = match self.catalog.stored(at)? {
            Ok(stored) => stored.object,
            Err(why) if may_replace => {
                return Ok(Verdict::Rests(Fate::Failed(Obstacle::Unread(why))));
            }
            Err(_) => return Ok(Verdict::Rests(Fate::Existing)),
        };
        let now = self.whole(at)?;
        let served = self
            .address(at)?
            .map_or_else(|| kind.clone(), |address| address.collection.resource.kind);
        let is_claim = item.is("persistentvolumeclaims");
        if may_replace
            && !is_claim
            && as_written(kind, &served, stored.clone())
                != as_written(&served, &served, now.clone())
        {
            if !identity.name.starts_with(RECORD) {
                return self.task(at, identity, Action::Replace);
            }
            // With the old record, two revisions would be the deployed one.
            self.cautions.add(Caution::NewerRelease, identity);
        }
        let Some(named) = Task::made_anew(identity, &stored, &now) else {
            return Ok(Verdict::Rests(Fate::Existing));
        };
        self.cautions.add(Caution::MadeAnew, named);
        let old_volume = volume_of(&stored)
            .filter(|_| may_replace)
            .map(str::to_owned);
        Ok(Verdict::Rests(old_volume.map_or(Fate::Existing, |name| {
            Fate::Failed(Obstacle::OtherVolume(name))
        })))
    }

    fn task(&mut self, at: At, identity: &Identity, action: Action) -> Result<Verdict, Halt> {
        let fails = |obstacle| Ok(Verdict::Rests(Fate::Failed(obstacle)));
        let Stored { object, unknown } = match self.catalog.stored(at)? {
            Ok(stored) => stored,
            Err(why) => return fails(Obstacle::Unread(why)),
        };
        let Some(address) = self.address(at)? else {
            return fails(Obstacle::Unserved(identity.kind.to_string()));
        };
        if !self.can_take(at, &address.collection.resource.kind)? {
            return fails(Obstacle::Unserved(identity.kind.to_string()));
        }
        let mut task = Task::new(
            identity.clone(),
            address,
            action,
            self.live(at)?.map(|live| live.uid),
        );
        if let Some(name) =
            volume_of(&object).filter(|_| self.catalog[at].is("persistentvolumeclaims"))
            && let Some(obstacle) = self.bind(&mut task, name)?
        {
            return fails(obstacle);
        }
        for owner in self.catalog[at]
            .owners
            .iter()
            .filter_map(|owner| self.catalog.owner(owner))
        {
            let uid = self
                .live(owner)?
                .filter(|live| !live.is_leaving)
                .map(|live| live.uid);
            task.owners.extend(
                self.address(owner)?
                    .map(|it| (owner, it.collection.resource.kind.api_version, uid)),
            );
        }
        for field in unknown {
            self.cautions.add(Caution::UnknownField(field), identity);
        }
        if action.creates() {
            let cautions = [
                self.catalog[at].is_leaving.then_some(Caution::Leaving),
                caution(identity, object),
            ];
            cautions
                .into_iter()
                .flatten()
                .for_each(|caution| self.cautions.add(caution, identity));
        }
        Ok(Verdict::Work(Box::new(task)))
    }

    /// Decides whether a claim gets its volume again. Somebody may have changed the policy since
    /// the snapshot.
    fn bind(&mut self, task: &mut Task, name: &str) -> Result<Option<Obstacle>, Halt> {
        let Some(volume) = self.catalog.volume(name) else {
            return Ok(None);
        };
        let now = self.whole(volume)?;
        if let Some(obstacle) = self.leaving(volume)?.filter(|_| is_retained(&now)) {
            return Ok(Some(obstacle));
        }
        task.keeps_volume = is_retained(&if now.is_null() {
            self.catalog.object(volume)?
        } else {
            now.clone()
        });
        if !task.keeps_volume && claim_of(&now).as_ref() == Some(&task.identity) {
            self.cautions.add(
                Caution::DoomedVolume,
                format!("{} (volume {name})", task.identity),
            );
        } else if !task.keeps_volume {
            self.cautions.add(Caution::NewVolume, &task.identity);
        } else if let Some(claim) = claim_of(&now).filter(|claim| *claim != task.identity) {
            self.cautions.add(
                Caution::VolumeTaken,
                format!("{} ({name} belongs to {claim})", task.identity),
            );
        } else {
            task.volume = self.address(volume)?.map(|address| (volume, address));
        }
        Ok(None)
    }

    /// Whether the object means the same in this version. That of a custom one does, unless a
    /// webhook converts it.
    fn can_take(&mut self, at: At, served: &Kind) -> Result<bool, Halt> {
        let stored = &self.catalog[at].identity.kind;
        if stored == served || versions::can_convert(stored) {
            return Ok(true);
        }
        let Some(definition) = self.catalog.definition_of(at) else {
            return Ok(false);
        };
        let now = self.whole(definition)?;
        let definition = if now.is_null() {
            self.catalog.object(definition)?
        } else {
            now
        };
        Ok(definition["spec"]["conversion"]["strategy"] != "Webhook")
    }

    /// Where the cluster has it, or would have it: in the stored version if it serves that.
    fn address(&mut self, at: At) -> Result<Option<Address>, Halt> {
        let Item {
            identity:
                Identity {
                    kind,
                    namespace,
                    name,
                },
            folder,
            ..
        } = &self.catalog[at];
        let group = match &folder.group {
            Some(group) => group.clone(),
            None if kind.is_known() => versions::group(kind).to_owned(),
            None => self.seen.group_of(&folder.resource)?,
        };
        let is_it = |it: &&Resource| {
            if kind.is_known() {
                it.kind.kind == kind.kind
            } else {
                it.plural == folder.resource
            }
        };
        let mut served: Vec<Resource> = self
            .seen
            .resources(&group)?
            .into_iter()
            .filter(is_it)
            .cloned()
            .collect();
        if let Some(definition) = self.catalog.definition_of(at).filter(|_| served.is_empty()) {
            served = self.catalog.defined(definition)?.to_vec();
        }
        let stored = served
            .iter()
            .position(|it| it.kind == *kind && !versions::is_always_converted(kind));
        let resource = served.into_iter().nth(stored.unwrap_or_default());
        Ok(resource.map(|resource| Address {
            collection: Collection {
                resource,
                namespace: namespace.clone(),
            },
            name: name.clone(),
        }))
    }

    pub(super) fn live(&mut self, at: At) -> Result<Option<Live>, Halt> {
        for container in self.catalog.containers(at) {
            if self.live(container)?.is_none() {
                return Ok(None);
            }
        }
        self.address(at)?
            .map_or(Ok(None), |address| Ok(self.seen.live(&address)?))
    }

    /// The object in the cluster, or `null`.
    fn whole(&mut self, at: At) -> Result<Value, Halt> {
        let address = if self.live(at)?.is_some() {
            self.address(at)?
        } else {
            None
        };
        address.map_or(Ok(Value::Null), |address| {
            Ok(self.seen.object(&address)?.clone())
        })
    }
}

/// What will not be as it was when this object is created.
fn caution(Identity { kind, name, .. }: &Identity, object: Value) -> Option<Caution> {
    match kind.built_in() {
        "Job" if !has_ended(kind, &object) && object["spec"]["suspend"] != true => {
            Some(Caution::RunsAgain)
        }
        "Secret" if is_token(&object) => Some(Caution::NewToken),
        "Service" if object["spec"]["type"] == "LoadBalancer" => Some(Caution::LoadBalancer),
        "ServiceAccount" if name != "default" => Some(Caution::OldTokens),
        "CustomResourceDefinition"
            if manifest(kind, object, Keep::default()).1 == Some(Loss::Schema) =>
        {
            Some(Caution::Schema)
        }
        _ => None,
    }
}
