//! Summarizes each deletion with enough detail to find its cause, even in another history.

use std::collections::{BTreeSet, HashMap, HashSet};

use etcd_backup_etcd::files::DataError;
use jiff::Timestamp;

use super::churn::ChurnProfile;
use super::clock::RevisionClock;
use super::deletion_span::DeletionSpan;
use super::expected::{DeletionChurnRule, generated_secret_controller};
use super::lifecycle::ObjectLifecycles;
use super::matcher::ObjectMatcher;
use super::reader::{LoadedVersion, VersionReader};
use crate::decoding::id::HashId;
use crate::kinds::identity::ObjectIdentity;
use crate::kinds::table::KindRule;
use crate::manifest::clean::{bound_volume_name, is_retained};

/// The deletion of one object.
pub(super) struct ObjectDeletion {
    pub(super) key: HashId,
    /// The hash of the UID, or `None` if the object is unreadable.
    pub(super) uid: Option<HashId>,
    /// The start revision, or `None` if the deletion started before the timeline.
    pub(super) started: Option<i64>,
    /// The final revision, or `None` if the deletion is still in progress at the end of the
    /// timeline.
    pub(super) finished: Option<i64>,
    /// The scope whose contents are deleted along with this object.
    pub(super) cascades_to: Option<HashId>,
    /// The scopes that contain the object.
    pub(super) scopes: Box<[HashId]>,
    pub(super) owners: Box<[OwnerLink]>,
    pub(super) churn_rule: DeletionChurnRule,
    /// Whether objects of this kind are never overwritten. For example, a claim or volume must keep
    /// its last binding.
    pub(super) is_never_replaced: bool,
    /// The object's churn profile, or `None` if it can never count as short-lived.
    pub(super) churn_profile: Option<ChurnProfile>,
    /// The object's identity, if it matches the filter.
    pub(super) selected: Option<Box<ObjectIdentity>>,
    /// The contents of a selected object, or of an irreplaceable one, which may be restored with
    /// its owner. `None` for expected churn. Most deletions are expected churn, so this avoids
    /// decoding most objects.
    pub(super) contents: Option<Box<DeletedContents>>,
}

/// An object's contents just before its deletion.
pub(super) struct DeletedContents {
    pub(super) hash: u64,
    /// The bound volume, if the object is a claim.
    pub(super) volume: Option<String>,
}

impl DeletedContents {
    fn new(object: &LoadedVersion) -> Self {
        let mut volume = None;
        if object.identity.kind.built_in_name() == "PersistentVolumeClaim" {
            volume = bound_volume_name(&object.contents()).map(str::to_owned);
        }
        Self {
            hash: object.content_hash(),
            volume,
        }
    }
}

/// An owner of a deleted object.
pub(super) struct OwnerLink {
    pub(super) uid: HashId,
    /// Whether the owner appears in the same history as the deletion.
    pub(super) is_known: bool,
}

/// A namespace, CRD or Helm release, whose deletion cascades to its contents.
#[derive(Hash)]
enum DeletionScope<'n> {
    Namespace(&'n str),
    Definition(&'n str),
    Release {
        namespace: Option<&'n str>,
        name: &'n str,
    },
}

/// Reads the object for each deletion found by the scan, preserving their order.
pub(super) fn read_all(
    lifecycles: &ObjectLifecycles,
    reader: &VersionReader<'_>,
    matcher: &mut ObjectMatcher<'_>,
) -> Result<Vec<ObjectDeletion>, DataError> {
    let mut deletions = Vec::with_capacity(lifecycles.deletions.len());
    // Maps each controller's UID to the indexes of its generated Secrets' deletions.
    let mut generated = HashMap::<HashId, Vec<usize>>::new();
    let mut deleted_controllers = Vec::new();
    for span in &lifecycles.deletions {
        let Some(object) = reader.object(span.before)? else {
            continue;
        };
        let mut deletion = ObjectDeletion::new(&object, span);
        if deletion.churn_rule == DeletionChurnRule::IfCauseIsExpected
            && let Some(metadata) = &object.metadata
            && let Some(controller) = generated_secret_controller(&object.identity.kind, metadata)
        {
            generated
                .entry(HashId::new(&controller.uid))
                .or_default()
                .push(deletions.len());
        }
        if let Some(uid) = deletion.uid
            && generated.contains_key(&uid)
        {
            deleted_controllers.push((uid, span.before));
        }
        let is_selected = matcher.matches(&object)?;
        if deletion.churn_rule == DeletionChurnRule::IfCauseIsExpected
            && (is_selected || object.identity.kind.has_rule(KindRule::Irreplaceable))
        {
            deletion.contents = Some(Box::new(DeletedContents::new(&object)));
        }
        if is_selected {
            deletion.selected = Some(Box::new(object.identity));
        }
        deletions.push(deletion);
    }
    // Require the controller to be in the Secret's namespace. Kubernetes deletes a Secret whose
    // owner is in a different namespace, and such a deletion is real data loss.
    for (uid, location) in lifecycles.existing().chain(deleted_controllers) {
        if let Some(secrets) = generated.remove(&uid)
            && let Some(controller) = reader.object(location)?
            && let Some(namespace) = &controller.identity.namespace
        {
            let scope = HashId::new(&DeletionScope::Namespace(namespace));
            for secret in secrets {
                if deletions[secret].scopes.contains(&scope) {
                    deletions[secret].churn_rule = DeletionChurnRule::IfShortLived;
                }
            }
        }
    }
    mark_known_owners(&mut deletions, lifecycles);
    Ok(deletions)
}

/// Returns the revisions at which deletions of these namespaces started.
pub(super) fn namespace_deletion_starts(
    deletions: &[ObjectDeletion],
    names: &BTreeSet<String>,
) -> HashSet<i64> {
    let namespaces: HashSet<HashId> = names
        .iter()
        .map(|name| HashId::new(&DeletionScope::Namespace(name)))
        .collect();
    deletions
        .iter()
        .filter(|deletion| {
            deletion
                .cascades_to
                .is_some_and(|id| namespaces.contains(&id))
        })
        .filter_map(|deletion| deletion.started)
        .collect()
}

fn mark_known_owners(deletions: &mut [ObjectDeletion], lifecycles: &ObjectLifecycles) {
    let owners = deletions.iter().flat_map(|deletion| &deletion.owners);
    let mut unknown: HashSet<HashId> = owners.map(|owner| owner.uid).collect();
    let deleted = deletions.iter().filter_map(|deletion| deletion.uid);
    for uid in lifecycles.existing().map(|(uid, _)| uid).chain(deleted) {
        unknown.remove(&uid);
    }
    for owner in deletions
        .iter_mut()
        .flat_map(|deletion| &mut deletion.owners)
    {
        owner.is_known = !unknown.contains(&owner.uid);
    }
}

impl ObjectDeletion {
    fn new(object: &LoadedVersion, span: &DeletionSpan) -> Self {
        // If a namespace, CRD or Helm release is deleted within a single revision, there is no time
        // for the deletion to cascade to its contents.
        let is_gradual = span.started.is_none() || span.started != span.finished;
        let link = |uid| OwnerLink {
            uid,
            is_known: false,
        };
        Self {
            key: HashId::new(&object.key),
            uid: object
                .metadata
                .as_ref()
                .map(|metadata| HashId::new(&metadata.uid)),
            started: span.started,
            finished: span.finished,
            cascades_to: as_scope(object).filter(|_| is_gradual),
            scopes: enclosing_scopes(object).into(),
            owners: owner_ids(object).into_iter().map(link).collect(),
            churn_rule: DeletionChurnRule::for_object(object, span),
            is_never_replaced: object.kind_for_rules().has_rule(KindRule::NeverReplaced),
            churn_profile: object.churn_profile(),
            selected: None,
            contents: None,
        }
    }

    /// Returns the churn profile and the deletion's start time, if both are known.
    pub(super) fn profile_and_time(
        &self,
        clock: &RevisionClock,
    ) -> Option<(ChurnProfile, Timestamp)> {
        Some((self.churn_profile?, clock.time_at(self.started?)?))
    }

    /// Whether the cluster generates the deleted object.
    pub(super) fn is_cluster_generated(&self) -> bool {
        self.churn_rule == DeletionChurnRule::Always
    }
}

fn as_scope(object: &LoadedVersion) -> Option<HashId> {
    let name = &object.identity.name;
    match object.kind_for_rules().built_in_name() {
        "Namespace" => Some(HashId::new(&DeletionScope::Namespace(name))),
        "CustomResourceDefinition" => Some(HashId::new(&DeletionScope::Definition(name))),
        _ if object.helm_record().is_some() => release_scope(object),
        _ => None,
    }
}

fn enclosing_scopes(object: &LoadedVersion) -> Vec<HashId> {
    let mut scopes = Vec::new();
    if let Some(namespace) = &object.identity.namespace {
        scopes.push(HashId::new(&DeletionScope::Namespace(namespace)));
    }
    if let Some(definition) = object.group.dir.crd_name() {
        scopes.push(HashId::new(&DeletionScope::Definition(&definition)));
    }
    scopes.extend(release_scope(object));
    scopes
}

fn release_scope(object: &LoadedVersion) -> Option<HashId> {
    let release = object
        .metadata
        .as_ref()?
        .release(object.identity.namespace.as_deref())?;
    Some(HashId::new(&DeletionScope::Release {
        namespace: release.namespace.as_deref(),
        name: &release.name,
    }))
}

/// Returns the hashed UIDs of the object's owners. A volume that is not retained is deleted with
/// its claim, which therefore counts as an owner.
fn owner_ids(object: &LoadedVersion) -> Vec<HashId> {
    let Some(metadata) = &object.metadata else {
        return Vec::new();
    };
    let mut owners: Vec<_> = metadata
        .owner_references
        .iter()
        .map(|owner| HashId::new(&owner.uid))
        .collect();
    if object.identity.kind.built_in_name() == "PersistentVolume" {
        let volume = object.contents();
        if !is_retained(&volume) {
            owners.extend(volume["spec"]["claimRef"]["uid"].as_str().map(HashId::new));
        }
    }
    owners
}
