//! States the diagnosis in a plan, with the newer data that the restore would discard.

use etcd_backup_contract::advice::{Text, join};
use etcd_backup_contract::restore::Highlights;
use etcd_backup_contract::warning::{Warning, WarningType};
use etcd_backup_contract::{humanize, text};

use super::{other_history, skipped};

use crate::model::ec2::commands;
use crate::model::members::diagnosis::{EtcdClusterDiagnosis, Treatment};
use crate::model::members::untagged::retag_advice;
use crate::restore::selection::selected::RestoreSelection;
use crate::restore::situation::Situation;

/// A plan's diagnosis, in whole sentences.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct PlanDiagnosis {
    pub highlights: Highlights,
    not_checked: Option<String>,
}

impl PlanDiagnosis {
    pub(crate) fn render(&self) -> Option<String> {
        let Highlights {
            state,
            skipped,
            other_history,
        } = &self.highlights;
        let sentences: Vec<&str> = [state, skipped, other_history, &self.not_checked]
            .into_iter()
            .filter_map(Option::as_deref)
            .collect();
        (!sentences.is_empty()).then(|| sentences.join(" "))
    }
}

pub(super) fn describe(
    situation: &Situation<'_>,
    selection: &RestoreSelection<'_>,
) -> PlanDiagnosis {
    let mut diagnosis = PlanDiagnosis::default();
    diagnosis.highlights.skipped = skipped::describe(situation, selection);
    diagnosis.highlights.other_history = other_history::describe(situation);
    // Without volumes or recovery points, or in a failover, there is nothing to diagnose.
    let Some(own) = situation
        .diagnosis
        .as_ref()
        .filter(|own| !own.health.names().is_empty() && !situation.is_failover())
    else {
        return diagnosis;
    };
    let mut sentences = vec![own.headline()];
    if !situation.repair_steps().is_empty() {
        sentences.push("A repair would keep its data.".to_owned());
    }
    let lost = situation.others.iter().filter(|other| other.is_lost());
    sentences.extend(lost.map(EtcdClusterDiagnosis::headline));
    diagnosis.highlights.state = Some(sentences.join(" "));
    let missing = own.health.missing_evidence().join(", ");
    diagnosis.not_checked = Some(format!("Not checked: {missing}."));
    diagnosis
}

/// Returns the cluster-wide finding, and warnings about volumes with newer data. A summary quotes
/// the first step of each `WritesLost` warning.
pub(super) fn warnings(situation: &Situation<'_>) -> Vec<Warning> {
    let Some(diagnosis) = &situation.diagnosis else {
        return Vec::new();
    };
    let mut warnings = Vec::from_iter(diagnosis.health.warning());
    for advice in untagged_volumes(situation)
        .into_iter()
        .chain(surviving_volumes(diagnosis))
    {
        warnings.push(
            diagnosis
                .health
                .etcd_cluster
                .warning(WarningType::WritesLost, Text::from_steps(advice)),
        );
    }
    warnings
}

/// Returns the finding and the remedy for each volume that has only lost its tags.
pub(super) fn untagged_volumes(situation: &Situation<'_>) -> Vec<[Text; 2]> {
    let Some(EtcdClusterDiagnosis { health, .. }) = &situation.diagnosis else {
        return Vec::new();
    };
    let mut found = Vec::new();
    for last in health.snapshots_of_lost_members(&situation.evidence.own.points) {
        let mut untagged = situation.observed.untagged_volumes.iter();
        if let Some(volume) = untagged.find(|volume| volume.id == last.volume.id)
            && let Some(snapshot) = situation
                .observed
                .snapshots
                .iter()
                .find(|snapshot| snapshot.id == last.id)
            && !health.is_untagged_on_purpose(
                &last.member_ref.member,
                volume,
                &situation.evidence.own.points,
            )
        {
            found.extend(retag_advice(
                volume,
                &last.member_ref,
                snapshot,
                &situation.observed.volumes,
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
            "this discards the probably newer data of {members} ({volumes}), which `recover` can keep with etcd 3"
        ],
        text![
            "To recover, ",
            commands::recover(&health.etcd_cluster.cluster)
        ],
    ])
}
