//! Resolves any kind of snapshot selector, and checks that each selected snapshot is usable.

use std::collections::{BTreeMap, BTreeSet};

use etcd_backup_contract::advice::Remedy;
use etcd_backup_contract::error::{Refusal, RefusalKind};
use etcd_backup_contract::{field, text};
use jiff::Timestamp;

use super::by_id::{named_etcd_cluster, select_by_id};
use super::history::SelectedHistory;
use super::point::select_point;
use super::selected::RestoreSelection;
use super::zones::ZoneGuesser;
use crate::model::catalog::DataCatalog;
use crate::model::ec2::ids::{EtcdClusterId, Member, Zone};
use crate::model::ec2::tags;
use crate::model::kops::discovery::claiming_volumes;
use crate::model::point::advice::verify_event;
use crate::model::raft::verdict::{Verdict, VerdictTag};
use crate::model::settings::RestoreSettings;
use crate::model::snapshot::verdict_warnings::VerdictWarnings;
use crate::model::snapshot::{Snapshot, verdict_warnings};
use crate::model::volume_plan::encryption::NeededDefaults;
use crate::model::volume_plan::source::RestoreSources;
use crate::restore::observed::RestoreObservation;
use crate::restore::request::validated::{AllowedRisk, RestoreRequest, SourceSelector};

/// Returns the etcd cluster that a request targets, from the event or the snapshot's tags.
pub fn target_etcd_cluster(
    request: &RestoreRequest,
    observed: &RestoreObservation,
    settings: &RestoreSettings,
) -> Result<EtcdClusterId, Refusal> {
    let identity = match &request.selector {
        SourceSelector::Point { etcd_cluster, .. } => return Ok(etcd_cluster.clone()),
        SourceSelector::Set(set) => &set.identity,
        SourceSelector::Snapshot(_, identity) => identity,
    };
    // The snapshots of a started restore may be gone, but the error must still find its volumes.
    match identity.etcd_cluster_id() {
        Some(etcd_cluster) => Ok(etcd_cluster),
        None => named_etcd_cluster(request, observed, settings),
    }
}

/// Selects the request's snapshots from the listing. Returns an error only if nothing can be
/// planned.
pub(crate) fn select<'a>(
    request: &RestoreRequest,
    observed: &'a RestoreObservation,
    catalog: &DataCatalog,
    settings: &RestoreSettings,
    now: Timestamp,
) -> Result<RestoreSelection<'a>, Refusal> {
    let mut selection = select_snapshots(request, observed, catalog, settings, now)?;
    let moved = moved_members(&selection.sources, request, observed);
    if !moved.is_empty() {
        // Select again as the apply will, because a snapshot whose zone is given may not take the
        // settings of its volume.
        selection = select_snapshots(
            &request.with_zones(&moved),
            observed,
            catalog,
            settings,
            now,
        )?;
        selection.moved = moved;
    }
    if request.is_later_stage() {
        selection.sources.joining_empty = members_left_out(&selection.sources, observed);
    }
    let aligned = selection.sources.align_member_lists();
    selection.warnings.extend(aligned);
    let mut verdicts = VerdictWarnings::new();
    for source in &selection.sources.members {
        let snapshot = source.snapshot;
        selection.refusals.extend(check_usable(snapshot, request));
        // Warn even about a refused snapshot, because a restore that has already started keeps
        // using it.
        if let Some(verification) = parse_verification(snapshot) {
            verdicts.add(&snapshot.id, source.member(), &verification);
        }
    }
    let warnings = verdicts.warnings(&selection.sources.etcd_cluster);
    selection.warnings.extend(warnings);
    Ok(selection)
}

/// Returns the account's encryption defaults that can affect this request's volumes.
#[must_use]
pub fn needed_defaults(
    request: &RestoreRequest,
    observed: &RestoreObservation,
    settings: &RestoreSettings,
    now: Timestamp,
) -> NeededDefaults {
    let select_sources = || {
        let id = target_etcd_cluster(request, observed, settings).ok()?;
        let history = SelectedHistory::new(request, observed, &id).ok()?;
        let (snapshots, volumes) = (&observed.snapshots, &observed.volumes);
        let points = snapshots.points(&id);
        let catalog = DataCatalog::new(&id, points, snapshots.classified(), volumes, now);
        let selection =
            select(&history.request, &history.observed, &catalog, settings, now).ok()?;
        let sources = selection.sources.members.iter();
        Some(NeededDefaults::for_snapshots(sources.map(|it| it.snapshot)))
    };
    if request.overrides.kms_key.is_some() {
        return NeededDefaults::default();
    }
    select_sources().unwrap_or_default()
}

/// Returns the members that have neither a snapshot in this restore nor a volume. A later stage's
/// event does not name them, but its steps must say to replace them.
fn members_left_out(
    sources: &RestoreSources<'_>,
    observed: &RestoreObservation,
) -> BTreeSet<Member> {
    let restored = sources.restored_members().cloned().collect();
    let mut left_out = &sources.expected - &restored;
    left_out.retain(|member| {
        let member_ref = sources.member_ref(member);
        claiming_volumes(&observed.volumes, &member_ref)
            .next()
            .is_none()
    });
    left_out
}

fn select_snapshots<'a>(
    request: &RestoreRequest,
    observed: &'a RestoreObservation,
    catalog: &DataCatalog,
    settings: &RestoreSettings,
    now: Timestamp,
) -> Result<RestoreSelection<'a>, Refusal> {
    match &request.selector {
        SourceSelector::Point {
            etcd_cluster,
            point,
            members,
        } => select_point(
            request,
            etcd_cluster,
            *point,
            members.as_ref(),
            &observed.snapshots,
            catalog,
            now,
        ),
        SourceSelector::Set(_) | SourceSelector::Snapshot(..) => {
            select_by_id(request, observed, settings)
        }
    }
}

/// Returns the current zone of each member that has left its snapshot's zone, unless the request
/// chooses one.
fn moved_members(
    sources: &RestoreSources<'_>,
    request: &RestoreRequest,
    observed: &RestoreObservation,
) -> BTreeMap<Member, Zone> {
    let chosen = request.chosen_zones(sources.restored_members().cloned().collect());
    // An apply creates what its plan showed, and no node attaches an inspection volume.
    let follows_nodes = request.cut_over && (request.apply.is_none() || request.is_later_stage());
    let mut moved = BTreeMap::new();
    for source in &sources.members {
        let member = source.member();
        let current = if source.snapshot.copied_from.is_some() {
            ZoneGuesser::new(observed).current_zone(&sources.etcd_cluster, member)
        } else if follows_nodes {
            let zones = &sources.last_backups;
            zones.target_zone(&sources.member_ref(member), &observed.volumes, &request.id)
        } else {
            None
        };
        if let Some(zone) = current
            && *zone != source.zone
            && !chosen.contains_key(member)
        {
            moved.insert(member.clone(), zone.clone());
        }
    }
    moved
}

/// Returns the snapshot's verification result, for use in messages.
fn parse_verification(snapshot: &Snapshot) -> Option<VerdictTag> {
    VerdictTag::parse_for_display(snapshot.tags.get(tags::VERIFIED)?)
}

/// Returns a refusal if EC2 cannot currently create a volume from the snapshot, or if `verify`
/// found it corrupt.
fn check_usable(snapshot: &Snapshot, request: &RestoreRequest) -> Option<Refusal> {
    if let Some(refusal) = snapshot.check_readable() {
        return Some(refusal);
    }
    let verification = parse_verification(snapshot)?;
    if verification.verdict != Verdict::Corrupt || request.allows(AllowedRisk::Corrupt) {
        return None;
    }
    if let Some(managed) = snapshot.to_managed()
        && managed.has_outdated_verdict()
    {
        let message = text![
            verdict_warnings::describe_verdict(&snapshot.id, &verification),
            ". That verdict is from a version without etcd 2 support. To verify the point again, ",
            Remedy::send(verify_event(&managed.member_ref.etcd_cluster, managed.slot))
        ];
        return Some(Refusal::new(RefusalKind::CorruptSnapshot, message));
    }
    // The plan's suggestion has the event that leaves this member out, if the others suffice.
    let alternative = match request.selector {
        SourceSelector::Snapshot(..) | SourceSelector::Set(_) => "snapshot",
        SourceSelector::Point { .. } => "point",
    };
    let message = text![
        verdict_warnings::describe_verdict(&snapshot.id, &verification),
        ". Choose another {alternative}, or set ",
        field!(restore.allow_corrupt)
    ];
    Some(Refusal::new(RefusalKind::CorruptSnapshot, message))
}
