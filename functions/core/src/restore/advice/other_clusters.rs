//! Finds the cluster's other etcd clusters that still need a restore. They share its nodes, so all
//! first stages come before the nodes start, and all second stages before kops runs again.

use etcd_backup_contract::advice::{Remedy, Step, Text, join};
use etcd_backup_contract::restore::ResolvedRequest;
use etcd_backup_contract::restore::{Event, Mode};
use etcd_backup_contract::text;
use jiff::Timestamp;

use crate::model::catalog::{DataRequest, HistoryChoice};
use crate::model::ec2::ids::{EtcdCluster, EtcdClusterId};
use crate::model::point::time_limit::describe_time_limit;
use crate::model::restores::in_progress::restores_in_progress;
use crate::restore::advice::offer::{Advisor, Offer};
use crate::restore::evidence::EtcdClusterEvidence;
use crate::restore::selection::selected::RestoreSelection;
use crate::restore::situation::Situation;

/// The work that remains in the other etcd clusters.
#[derive(Debug, Default)]
pub(crate) struct OtherEtcdClusters {
    /// The etcd clusters without quorum, each with the event that plans its restore, if any can.
    lost: Vec<(EtcdCluster, Option<Offer>)>,
    /// The etcd clusters that are between two stages, each with the event for the second.
    waiting: Vec<(EtcdCluster, Event)>,
    /// The etcd clusters whose restore stopped before the end of its first stage.
    interrupted: Vec<EtcdClusterId>,
    /// The time after which their points must have no data.
    limit: Option<Timestamp>,
    /// Whether this restore uses scheduled copies.
    is_copied: bool,
}

impl OtherEtcdClusters {
    pub(crate) fn find(
        situation: &Situation<'_>,
        selection: Option<&RestoreSelection<'_>>,
    ) -> Self {
        let (volumes, evidence) = (&situation.observed.volumes, situation.evidence);
        let restores = restores_in_progress(volumes);
        let mut others = Self {
            limit: time_limit(situation, selection),
            is_copied: situation.copies.is_some(),
            ..Self::default()
        };
        for other in &evidence.others {
            if other.has_unfinished_recovery {
                continue;
            }
            let id = &other.health.etcd_cluster;
            if let Some(restore) = restores.iter().find(|restore| restore.etcd_cluster == *id) {
                let next = restore.next_events(volumes, &evidence.snapshots.trusted);
                match next.second_stage {
                    Some(event) => others.waiting.push((id.name.clone(), event)),
                    None if !restore.is_between_stages => others.interrupted.push(id.clone()),
                    None => {}
                }
                continue;
            }
            let wanted = DataRequest {
                limit: others.limit,
                ..DataRequest::default()
            };
            let history = history(other, situation, &wanted);
            let copies = history.copies().filter(|it| !it.is_restored_for(&wanted));
            if other.needs_restore(copies) || (others.is_copied && other.has_never_run()) {
                let offer = offer(other, situation, history, &wanted);
                others.lost.push((id.name.clone(), offer));
            }
        }
        others
    }

    pub(crate) fn lost_names(&self) -> String {
        join(self.lost.iter().map(|(name, _)| name))
    }

    /// Says why the etcd clusters in [`Self::lost_names`] need a restore.
    pub(crate) fn reason(&self) -> &'static str {
        if self.is_copied {
            "also needs its copies"
        } else {
            "also lost quorum"
        }
    }

    /// Returns the condition for starting the nodes.
    pub(crate) fn before_start(&self) -> Text {
        if let Some(EtcdClusterId { name, .. }) = self.interrupted.first() {
            return text!["First finish the interrupted restore of etcd {name}"];
        }
        if self.lost.is_empty() {
            return "First restore any other etcd cluster that needs it".into();
        }
        let (names, reason) = (self.lost_names(), self.reason());
        text!["First restore etcd {names}, which {reason}"]
    }

    /// Returns the step that holds back kops while another restore waits for its second stage.
    pub(crate) fn finish_step(&self) -> Option<Step> {
        if self.waiting.is_empty() {
            return None;
        }
        let names = join(self.waiting.iter().map(|(name, _)| name));
        Some(Step::new(format!(
            "Finish the restore of etcd {names} before you continue"
        )))
    }

    /// Returns the advice to restore the next etcd cluster that has lost quorum.
    pub(crate) fn next_plan(&self) -> Option<Text> {
        if self.lost.is_empty() {
            return None;
        }
        let Some((name, Some(offer))) = self.lost.iter().find(|(_, offer)| offer.is_some()) else {
            let names = self.lost_names();
            let limit = describe_time_limit(self.limit);
            if self.is_copied {
                return Some(text![
                    "No copy{limit} of {names} is usable. It starts empty only if its store has no \
                     `etcd-cluster-created`"
                ]);
            }
            return Some(text![
                "No recovery point{limit} is usable. Decide which snapshots to restore {names} from"
            ]);
        };
        let mut sentences = Vec::new();
        if let Some(limit) = self.limit {
            sentences.push(text!["{name} is also limited to data up to {limit}"]);
        }
        sentences.extend(offer.explanations.iter().cloned());
        sentences.push(text![
            "To plan the restore of {name}, ",
            Remedy::send(offer.event.clone())
        ]);
        Some(Text::join(sentences, ". "))
    }

    /// Returns the advice to finish another etcd cluster's interrupted restore.
    pub(crate) fn finish_interrupted(&self) -> Option<Text> {
        let id = self.interrupted.first()?;
        let name = &id.name;
        Some(text![
            "Do not start any node yet, because the restore of etcd {name} was interrupted. Keep \
             these steps for later. To see how to finish it, ",
            Remedy::send(id.event(Mode::List))
        ])
    }

    /// Returns the advice to apply the next second stage that is waiting.
    pub(crate) fn next_stage(&self) -> Option<Text> {
        let (name, event) = self.waiting.first()?;
        let first_stage = join(event.stages.as_ref()?.first()?);
        Some(text![
            "The restore of etcd {name} is not finished. Follow the steps until the nodes are \
             running. Only when members {first_stage} of {name} are healthy, ",
            Remedy::send(event.clone())
        ])
    }
}

/// Returns the time limit for the other etcd clusters. A point that was chosen over a later one also
/// counts as a limit.
fn time_limit(
    situation: &Situation<'_>,
    selection: Option<&RestoreSelection<'_>>,
) -> Option<Timestamp> {
    // Another tool's snapshots of the other etcd clusters may have started moments later.
    let mut sources = selection
        .iter()
        .flat_map(|selection| &selection.sources.members);
    let is_point = sources.all(|source| source.tagged_slot().is_some());
    let chosen = || {
        situation
            .wanted
            .named
            .filter(|_| is_point && situation.prefers_older_data())
    };
    situation.request.next_at.or_else(chosen)
}

/// Returns the history from which to restore another etcd cluster. Chosen copies are used for
/// it too, unless it already continues them. Choosing this region only settles a tie.
fn history<'a>(
    other: &'a EtcdClusterEvidence<'_>,
    situation: &Situation<'_>,
    wanted: &DataRequest,
) -> HistoryChoice<'a> {
    let recommended = other.catalog.choose_history(wanted);
    let Some(chosen) = situation.copies else {
        return match recommended {
            HistoryChoice::Both(_) if situation.request.source_region.is_some() => {
                HistoryChoice::Local
            }
            _ => recommended,
        };
    };
    match other.catalog.copies_from(&chosen.region) {
        Some(copies) if copies.is_wiped() => recommended,
        Some(copies) if !copies.is_restored => HistoryChoice::Copies(copies),
        _ => recommended,
    }
}

/// Offers the recommended data of another etcd cluster. Its members share the nodes, so they move to
/// the same zones. Any verification is left to its own plan.
fn offer(
    other: &EtcdClusterEvidence<'_>,
    situation: &Situation<'_>,
    history: HistoryChoice<'_>,
    wanted: &DataRequest,
) -> Option<Offer> {
    let id = &other.health.etcd_cluster;
    let limit = wanted.limit.map(|limit| limit.to_string());
    let chosen_region = situation.request.source_region.as_ref();
    let event = Event {
        next_at: limit.clone(),
        source_region: chosen_region
            .filter(|_| situation.copies.is_none())
            .map(ToString::to_string),
        ..Event::default()
    };
    let local = Advisor {
        etcd_cluster: id,
        catalog: &other.catalog,
        copied_from: None,
        wanted,
        request: &ResolvedRequest::new(event, id.cluster.as_str(), id.name.as_str(), None),
        ..situation.advisor()
    };
    // If there is a question, that etcd cluster's own plan asks it.
    let own_plan = Offer::new(Event {
        at: limit,
        source_region: history.copies().map(|copies| copies.region.to_string()),
        ..id.event(Mode::Plan)
    });
    let advisor = match history {
        HistoryChoice::Local => local,
        HistoryChoice::Copies(copies) => local.with_copies(copies),
        HistoryChoice::Both(_) => return Some(own_plan),
    };
    let best = advisor.catalog.recommend(wanted)?;
    if best.rival.is_some() {
        return Some(own_plan);
    }
    let mut offer = advisor.offer(&best);
    // Before anything is restored, that etcd cluster's own plan decides whether to offer `replace`.
    let has_volumes = !other.health.member_list.volumes.is_empty();
    let is_lost = other.health.needs_recovery() || history.copies().is_some();
    if has_volumes && situation.request.apply.is_some() && is_lost {
        offer.replace(other.needs_restore(history.copies()));
    }
    Some(offer)
}
