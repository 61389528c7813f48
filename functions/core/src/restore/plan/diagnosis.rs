//! States the diagnosis in a plan, with the newer data that the restore would discard.

use etcd_backup_contract::advice::{Text, join};
use etcd_backup_contract::warning::{Warning, WarningType};
use etcd_backup_contract::{humanize, text};

use super::context::RestoreContext;
use super::other_point::later_candidate;
use crate::model::ec2::commands;
use crate::model::members::diagnosis::{EtcdClusterDiagnosis, Treatment};
use crate::model::members::untagged::retag_advice;
use crate::restore::selection::selected::RestoreSelection;

pub(super) fn describe(
    context: &RestoreContext<'_>,
    selection: &RestoreSelection<'_>,
) -> Option<String> {
    let own = context.diagnosis.as_ref()?;
    // Without volumes or recovery points, as in another region, there is nothing to diagnose.
    if own.health.names().is_empty() {
        return None;
    }
    let mut sentences = vec![own.headline()];
    if !context.repair_steps().is_empty() {
        sentences.push("A repair would keep its data.".to_owned());
    }
    let lost = context.others.iter().filter(|other| other.is_lost());
    sentences.extend(lost.map(EtcdClusterDiagnosis::headline));
    if let Some(later) = later_candidate(context, selection, None) {
        sentences.push(format!("Recovery point {} is newer.", later.point.slot));
    }
    sentences.push(format!(
        "Not checked: {}.",
        own.health.missing_evidence().join(", ")
    ));
    Some(sentences.join(" "))
}

/// Returns the cluster-wide finding, and warnings about volumes with newer data. A summary quotes
/// the first step of each `WritesLost` warning.
pub(super) fn warnings(context: &RestoreContext<'_>) -> Vec<Warning> {
    let Some(diagnosis) = &context.diagnosis else {
        return Vec::new();
    };
    let mut warnings = Vec::from_iter(diagnosis.health.warning());
    for advice in untagged_volumes(context)
        .into_iter()
        .chain(surviving_volumes(diagnosis))
    {
        warnings.push(
            context
                .sources
                .etcd_cluster
                .warning(WarningType::WritesLost, Text::from_steps(advice)),
        );
    }
    warnings
}

/// Returns the finding and the remedy for each volume that has only lost its tags.
pub(super) fn untagged_volumes(context: &RestoreContext<'_>) -> Vec<[Text; 2]> {
    let Some(EtcdClusterDiagnosis { health, .. }) = &context.diagnosis else {
        return Vec::new();
    };
    let mut found = Vec::new();
    for last in health.snapshots_of_lost_members(context.points) {
        let mut untagged = context.observed.untagged_volumes.iter();
        if let Some(volume) = untagged.find(|volume| volume.id == last.volume.id)
            && let Some(snapshot) = context
                .snapshots
                .iter()
                .find(|snapshot| snapshot.id == last.id)
            && !health.is_untagged_on_purpose(&last.member_ref.member, volume, context.points)
        {
            found.extend(retag_advice(
                volume,
                &last.member_ref,
                snapshot,
                context.volumes,
            ));
        }
    }
    found
}

fn surviving_volumes(diagnosis: &EtcdClusterDiagnosis<'_>) -> Option<[Text; 2]> {
    if diagnosis.treatment != Some(Treatment::Rebuild) {
        return None;
    }
    let health = diagnosis.health;
    let survivors = health.survivors();
    let surviving = health
        .member_list
        .volumes
        .iter()
        .filter(|(member, _)| survivors.contains(member));
    let volumes = join(surviving.map(|(_, volume)| &volume.id));
    let members = humanize::members(&survivors);
    Some([
        text![
            "this restore discards the surviving data of {members} ({volumes}), which is probably \
             newer, and which `recover` can keep with etcd 3"
        ],
        text![
            "To recover, ",
            commands::recover(&health.etcd_cluster.cluster)
        ],
    ])
}
