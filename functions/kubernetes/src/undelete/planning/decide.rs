//! Decides about one object: from the snapshot's version of it, and from what the cluster has.

use serde_json::Value;

use super::lookup::{Lookup, Undecided};
use super::options::Options;
use super::skip;
use crate::decoding::metadata::{Metadata, Unfinished};
use crate::decoding::stored::Stored;
use crate::json::items;
use crate::kinds::identity::{Identity, Kind};
use crate::kinds::origin::{has_ended, is_token};
use crate::kinds::table::Rule;
use crate::manifest::clean::{Keep, Loss, is_retained, manifest, volume_of};
use crate::undelete::catalog::{Catalog, ObjectId};
use crate::undelete::cluster_state::{ClusterState, LiveObject};
use crate::undelete::comparison::{as_written, can_be_made_anew, claim_of, name_if_made_anew};
use crate::undelete::outcome::{Caution, Cautions, Obstacle, Outcome};
use crate::undelete::versions;
use crate::undelete::write::{Action, PlannedOwner, PlannedWrite, VolumeToBind};

/// What is decided about an object.
pub(super) enum Decision {
    Write(Box<PlannedWrite>),
    /// No call is made for it, so its outcome is already known.
    NoWrite(Outcome),
}

impl Decision {
    const KEEP_EXISTING: Self = Self::NoWrite(Outcome::Existing);

    fn fail(obstacle: Obstacle) -> Self {
        Self::NoWrite(Outcome::Failed(obstacle))
    }
}

/// One attempt to decide about one object. If the cluster must be asked first, it is thrown away.
pub(super) struct Decider<'a> {
    catalog: &'a Catalog,
    lookup: Lookup<'a>,
    options: Options,
    id: ObjectId,
    /// The object's name for people.
    pub(super) identity: Identity,
    /// They count only if there is a decision.
    pub(super) cautions: Cautions,
}

impl<'a> Decider<'a> {
    pub(super) fn new(
        catalog: &'a Catalog,
        cluster: &'a mut ClusterState,
        options: Options,
        id: ObjectId,
    ) -> Result<Self, Undecided> {
        let mut lookup = Lookup { catalog, cluster };
        let identity = lookup.identity(id)?;
        Ok(Self {
            catalog,
            lookup,
            options,
            id,
            identity,
            cautions: Cautions::default(),
        })
    }

    pub(super) fn decide(&mut self) -> Result<Decision, Undecided> {
        let id = self.id;
        if let Some(why) = skip::never_needed(self.catalog, id, &self.identity, self.options.now)? {
            return Ok(Decision::NoWrite(Outcome::LeftOut(why)));
        }
        // What is still in a namespace that is being deleted is doomed too.
        for doomed in self.catalog.containers(id).chain([id]) {
            if let Some(obstacle) = self.deletion_under_way(doomed)? {
                return Ok(Decision::fail(obstacle));
            }
        }

        let live = self.lookup.live(id)?;
        let is_default_of_new_namespace = self.is_default_of_new_namespace()?;
        if live.as_ref().is_some_and(LiveObject::is_being_created) {
            return self.write(Action::FinishCreating);
        }
        if is_default_of_new_namespace {
            return self.write(Action::TakeOver);
        }
        match live {
            Some(live) if live.unfinished == Some(Unfinished::Replacing) => {
                self.write(Action::FinishReplacing)
            }
            Some(live) => self.decide_about_existing(&live),
            None => match skip::gone_on_purpose(&mut self.lookup, id)? {
                Some(why) => Ok(Decision::NoWrite(Outcome::LeftOut(why))),
                None => self.write(Action::Create),
            },
        }
    }

    /// If the cluster is deleting this object, the obstacle that says what holds it.
    fn deletion_under_way(&mut self, id: ObjectId) -> Result<Option<Obstacle>, Undecided> {
        let is_leaving = self.lookup.live(id)?.is_some_and(|live| live.is_leaving);
        if !is_leaving {
            return Ok(None);
        }
        let object = self.lookup.identity(id)?;
        let live = self.lookup.live_contents(id)?;
        let mut holders = Vec::new();
        if self.catalog[id].is("namespaces") {
            for condition in items(&live["status"]["conditions"]) {
                if condition["status"] == "True"
                    && let Some(message) = condition["message"].as_str()
                {
                    holders.push(message.to_owned());
                }
            }
        }
        holders.extend(Metadata::of(&live).finalizers);
        let holders = if holders.is_empty() {
            "nothing is named".to_owned()
        } else {
            holders.join("; ")
        };
        Ok(Some(Obstacle::Leaving { object, holders }))
    }

    /// Whether it is the default account of a namespace that comes back. Kubernetes makes this
    /// account as soon as the namespace exists.
    fn is_default_of_new_namespace(&mut self) -> Result<bool, Undecided> {
        let Some(namespace) = self.catalog.namespace_of(self.id) else {
            return Ok(false);
        };
        if self.catalog.default_account(namespace) != Some(self.id) {
            return Ok(false);
        }
        let live = self.lookup.live(namespace)?;
        Ok(live.is_none_or(|namespace| namespace.is_being_created()))
    }

    /// Whether `--overwrite` is given, and covers this object.
    fn may_overwrite(&self) -> bool {
        let object = &self.catalog[self.id];
        // A controller would undo the change at once, and a volume must stay bound.
        let is_controlled = self.identity.kind.is(Rule::Transient) && !object.owners.is_empty();
        let is_off_limits = is_controlled || object.is("persistentvolumes");
        self.options.overwrite && self.catalog.requested.contains(&self.id) && !is_off_limits
    }

    /// The cluster has an object of this name, without our mark. It stays unless `--overwrite`
    /// replaces it, but a person should know if it only looks like the old one.
    fn decide_about_existing(&mut self, live: &LiveObject) -> Result<Decision, Undecided> {
        let object = &self.catalog[self.id];
        let may_overwrite = self.may_overwrite();
        let may_be_made_anew = live.uid != object.uid && can_be_made_anew(&self.identity);
        if !may_overwrite && !may_be_made_anew {
            return Ok(Decision::KEEP_EXISTING);
        }
        let stored = match self.catalog.read(self.id)? {
            Ok(stored) => stored.object,
            Err(why) if may_overwrite => return Ok(Decision::fail(Obstacle::Unread(why))),
            Err(_) => return Ok(Decision::KEEP_EXISTING),
        };
        let live = self.lookup.live_contents(self.id)?;

        // A claim cannot get another volume, so it is never replaced.
        let is_claim = object.is("persistentvolumeclaims");
        if may_overwrite && !is_claim && self.has_changed(&stored, &live)? {
            if !object.is_helm_record() {
                return self.write(Action::Replace);
            }
            // With the old record, two revisions would be the deployed one.
            self.cautions.add(Caution::NewerRelease, &self.identity);
        }

        let Some(name) = name_if_made_anew(&self.identity, &stored, &live) else {
            return Ok(Decision::KEEP_EXISTING);
        };
        self.cautions.add(Caution::MadeAnew, name);
        if may_overwrite && let Some(old_volume) = volume_of(&stored) {
            return Ok(Decision::fail(Obstacle::OtherVolume(old_volume.to_owned())));
        }
        Ok(Decision::KEEP_EXISTING)
    }

    /// Whether people would call the two different.
    fn has_changed(&mut self, stored: &Value, live: &Value) -> Result<bool, Undecided> {
        let kind = &self.identity.kind;
        let address = self.lookup.address(self.id)?;
        let served = address
            .as_ref()
            .map_or(kind, |address| &address.collection.resource.kind);
        Ok(as_written(kind, served, stored.clone()) != as_written(served, served, live.clone()))
    }

    /// Plans the write, or finds why it cannot be made.
    fn write(&mut self, action: Action) -> Result<Decision, Undecided> {
        let id = self.id;
        let Stored { object, unknown } = match self.catalog.read(id)? {
            Ok(stored) => stored,
            Err(why) => return Ok(Decision::fail(Obstacle::Unread(why))),
        };
        let address = match self.lookup.address(id)? {
            Some(address) if self.means_the_same_as(&address.collection.resource.kind)? => address,
            _ => {
                return Ok(Decision::fail(Obstacle::Unserved(
                    self.identity.kind.to_string(),
                )));
            }
        };
        let uid = self.lookup.live(id)?.map(|live| live.uid);
        let mut write = PlannedWrite::new(self.identity.clone(), address, action, uid);
        if self.catalog[id].is("persistentvolumeclaims")
            && let Some(volume) = volume_of(&object)
            && let Some(obstacle) = self.plan_volume(&mut write, volume)?
        {
            return Ok(Decision::fail(obstacle));
        }
        write.owners = self.owners()?;

        for field in unknown {
            self.cautions
                .add(Caution::UnknownField(field), &self.identity);
        }
        if action.creates() {
            if self.catalog[id].is_leaving {
                self.cautions.add(Caution::Leaving, &self.identity);
            }
            if let Some(caution) = caution_for_new(&self.identity, object) {
                self.cautions.add(caution, &self.identity);
            }
        }
        Ok(Decision::Write(Box::new(write)))
    }

    /// Those of the object's owners that the snapshot has, and whose kind the cluster serves.
    fn owners(&mut self) -> Result<Vec<PlannedOwner>, Undecided> {
        let mut owners = Vec::new();
        for reference in &self.catalog[self.id].owners {
            let Some(id) = self.catalog.owner(reference) else {
                continue;
            };
            let live_uid = match self.lookup.live(id)? {
                Some(live) if !live.is_leaving => Some(live.uid),
                _ => None,
            };
            if let Some(address) = self.lookup.address(id)? {
                let api_version = address.collection.resource.kind.api_version;
                owners.push(PlannedOwner {
                    id,
                    api_version,
                    live_uid,
                });
            }
        }
        Ok(owners)
    }

    /// Decides whether a claim gets the volume with this name again. Returns an obstacle if the
    /// claim must wait.
    fn plan_volume(
        &mut self,
        claim: &mut PlannedWrite,
        name: &str,
    ) -> Result<Option<Obstacle>, Undecided> {
        let Some(id) = self.catalog.volume(name) else {
            return Ok(None);
        };
        let live = self.lookup.live_contents(id)?;
        if let Some(obstacle) = self.deletion_under_way(id)?
            && is_retained(&live)
        {
            return Ok(Some(obstacle));
        }
        // Somebody may have changed the policy since the snapshot.
        claim.keeps_volume = if live.is_null() {
            is_retained(&self.catalog.read_or_null(id)?)
        } else {
            is_retained(&live)
        };

        let identity = &claim.identity;
        let reserved_for = claim_of(&live);
        if !claim.keeps_volume {
            if reserved_for.as_ref() == Some(identity) {
                self.cautions
                    .add(Caution::DoomedVolume, format!("{identity} (volume {name})"));
            } else {
                self.cautions.add(Caution::NewVolume, identity);
            }
        } else if let Some(other) = reserved_for
            && other != *identity
        {
            self.cautions.add(
                Caution::VolumeTaken,
                format!("{identity} ({name} belongs to {other})"),
            );
        } else if let Some(address) = self.lookup.address(id)? {
            claim.volume = Some(VolumeToBind { id, address });
        }
        Ok(None)
    }

    /// Whether the object means the same in this version. A custom one does, unless a webhook
    /// converts it.
    fn means_the_same_as(&mut self, served: &Kind) -> Result<bool, Undecided> {
        let stored = &self.catalog[self.id].identity.kind;
        if stored == served || versions::can_convert(stored) {
            return Ok(true);
        }
        let Some(id) = self.catalog.definition_of(self.id) else {
            return Ok(false);
        };
        let mut definition = self.lookup.live_contents(id)?;
        if definition.is_null() {
            definition = self.catalog.read_or_null(id)?;
        }
        Ok(definition["spec"]["conversion"]["strategy"] != "Webhook")
    }
}

/// What will not be as it was when this object is created.
fn caution_for_new(Identity { kind, name, .. }: &Identity, object: Value) -> Option<Caution> {
    match kind.built_in() {
        "Job" if !has_ended(kind, &object) && object["spec"]["suspend"] != true => {
            Some(Caution::RunsAgain)
        }
        "Secret" if is_token(&object) => Some(Caution::NewToken),
        "Service" if object["spec"]["type"] == "LoadBalancer" => Some(Caution::LoadBalancer),
        "ServiceAccount" if name != "default" => Some(Caution::OldTokens),
        "CustomResourceDefinition" => match manifest(kind, object, Keep::default()).loss {
            Some(Loss::Schema) => Some(Caution::Schema),
            _ => None,
        },
        _ => None,
    }
}
