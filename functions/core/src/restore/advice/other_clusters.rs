//! Finds the cluster's other etcd clusters that still need a restore. They share its nodes, so all
//! first stages come before the nodes start, and all second stages before kops runs again.

use etcd_backup_contract::advice::{Remedy, Step, Text};
use etcd_backup_contract::diagnosis::Diagnosis;
use etcd_backup_contract::humanize::{agree, etcd_clusters, etcd_clusters_at_start, members};
use etcd_backup_contract::restore::{EtcdState, Event, Mode, ResolvedRequest};
use etcd_backup_contract::status::Need;
use etcd_backup_contract::text;
use jiff::Timestamp;

use super::joint_offer::{Joining, explain, joint_event, names};
use super::offer::{Advisor, Offer, describe};
use crate::model::catalog::{CopiedHistory, DataRequest, HistoryChoice, LiveData};
use crate::model::ec2::ids::{EtcdCluster, EtcdClusterId};
use crate::model::ec2::slot::Slot;
use crate::model::ec2::volume::Volume;
use crate::model::evidence::{ClusterEvidence, EtcdClusterEvidence};
use crate::model::lineage::late_undo::LateUndo;
use crate::model::members::diagnosis::Lifecycle;
use crate::model::point::time_limit::describe_time_limit;
use crate::model::restores::closing_steps::recently_restored;
use crate::model::restores::in_progress::restores_in_progress;
use crate::model::time_input::format_limit;
use crate::restore::request::validated::RestoreRequest;
use crate::restore::selection::selected::RestoreSelection;
use crate::restore::situation::Situation;

/// What has been chosen for one etcd cluster, which the others follow.
pub(super) struct RestoreChoice<'a> {
    pub evidence: &'a ClusterEvidence<'a>,
    pub volumes: &'a [Volume],
    pub advisor: Advisor<'a>,
    /// The region whose data is restored, if the event names one.
    pub source_region: Option<String>,
    /// The time after which the others' points must have no data.
    pub limit: Option<Timestamp>,
    pub is_applied: bool,
    /// The late undo whose writes are restored, if any.
    pub late_undo: Option<LateUndo>,
    /// The etcd clusters that the same event restores.
    pub parts: &'a [EtcdClusterId],
    /// The requests of the event's other parts.
    pub other_requests: &'a [&'a RestoreRequest],
}

impl<'a> RestoreChoice<'a> {
    pub(super) fn new(
        situation: &'a Situation<'_>,
        selection: Option<&RestoreSelection<'_>>,
    ) -> Self {
        let request = situation.request;
        Self {
            evidence: situation.evidence,
            volumes: &situation.observed.volumes,
            advisor: situation.advisor(),
            source_region: request.source_region.as_ref().map(ToString::to_string),
            limit: time_limit(situation, selection),
            is_applied: request.apply.is_some(),
            late_undo: situation
                .catalog()
                .lineage
                .late_undos()
                .into_iter()
                .find(|undo| situation.wanted.named == Some(undo.left.last.time())),
            parts: situation.parts,
            other_requests: situation.other_requests,
        }
    }

    /// Returns the etcd clusters that can be restored together with the offered plan.
    pub(super) fn joining(self, offer: &Offer) -> Joining {
        if offer.event.cut_over == Some(false) {
            return Joining::default();
        }
        let offered = Self {
            source_region: offer.event.source_region.clone(),
            ..self
        };
        OtherEtcdClusters::find(&offered).joining()
    }

    /// Returns what the other etcd clusters should get. They get a new etcd only if the operator has
    /// chosen one by its exact time.
    fn wanted_of_others(&self) -> DataRequest {
        let Advisor {
            catalog, wanted, ..
        } = self.advisor;
        let is_answer =
            |limit| wanted.chooses(limit) && catalog.lineage.has_new_etcd_in(Slot::at(limit));
        DataRequest {
            is_limit_given: self.limit.is_some_and(is_answer),
            ..DataRequest::up_to(self.limit, self.limit.and(wanted.minute))
        }
    }

    fn copies(&self) -> Option<&CopiedHistory> {
        let region = self.source_region.as_deref()?;
        let mut copies = self.evidence.own.catalog.copies.iter();
        copies.find(|copies| copies.region.as_str() == region)
    }
}

/// How another etcd cluster that needs a restore can get one.
#[derive(Debug)]
enum NextPlan {
    /// This event can join another etcd cluster's.
    Joinable(Offer),
    /// The operator must first answer a question or change a setting.
    Separate(Offer),
    /// It has no usable data.
    Impossible,
}

/// An etcd cluster that needs a restore, and that the event leaves out.
#[derive(Debug)]
struct LostEtcdCluster {
    name: EtcdCluster,
    /// Why it needs one, unless that is only because its data is in the copies.
    diagnosis: Option<Diagnosis>,
    plan: NextPlan,
}

/// The work that remains in the other etcd clusters.
#[derive(Debug, Default)]
pub(crate) struct OtherEtcdClusters {
    /// The etcd clusters without quorum that the event leaves out.
    lost: Vec<LostEtcdCluster>,
    /// Whether the event also restores an etcd cluster without quorum.
    pub has_lost_part: bool,
    /// The etcd clusters that are between two stages, each with the event for the second.
    waiting: Vec<(EtcdCluster, Event)>,
    /// The etcd clusters whose restore stopped before the end of its first stage.
    interrupted: Vec<EtcdClusterId>,
    /// The etcd clusters whose restore ended recently. They may have closing steps of their own.
    restored: Vec<EtcdClusterId>,
    /// The etcd clusters that need no restore, and that the event leaves out.
    pub intact: Vec<EtcdClusterId>,
    /// Those of them that run a new etcd, which only the operator may roll back.
    rivals: Vec<EtcdCluster>,
    /// The time after which their points must have no data.
    limit: Option<Timestamp>,
    /// Whether this restore uses scheduled copies.
    is_copied: bool,
}

impl OtherEtcdClusters {
    pub(super) fn find(choice: &RestoreChoice<'_>) -> Self {
        let (volumes, evidence) = (choice.volumes, choice.evidence);
        let restores = restores_in_progress(volumes);
        let mut others = Self {
            limit: choice.limit,
            is_copied: choice.copies().is_some(),
            ..Self::default()
        };
        let wanted = choice.wanted_of_others();
        for other in &evidence.others {
            if other.has_unfinished_recovery {
                continue;
            }
            let id = &other.health.etcd_cluster;
            let is_part = choice.parts.contains(id);
            let restore = restores.iter().find(|restore| restore.etcd_cluster == *id);
            if let Some(restore) = restore.filter(|_| !is_part) {
                let next = restore.own_events(volumes, &evidence.snapshots.trusted);
                match next.second_stage {
                    Some(event) => others.waiting.push((id.name.clone(), event)),
                    None if !restore.is_between_stages => others.interrupted.push(id.clone()),
                    None => {}
                }
                continue;
            }
            let history = history(other, choice, &wanted);
            let copies = history.copies().filter(|it| !it.is_restored_for(&wanted));
            // Its stale volumes must not start beside restored copies until the operator has chosen.
            let is_undecided =
                matches!(history, HistoryChoice::Both(it) if it.is_wiped() && !it.is_restored);
            let joins_failover = others.is_copied
                && (other.needs_restore(copies) || other.has_never_run() || is_undecided);
            let is_lost = other.joins_restore(copies) || joins_failover;
            if other.runs_rival(None) && !others.is_copied && copies.is_none() && !is_part {
                others.rivals.push(id.name.clone());
            }
            let undone_too = choice.late_undo.and_then(|own| {
                let mut undos = other.catalog.lineage.late_undos().into_iter();
                undos.find(|undo| undo.has_same_cause(&own))
            });
            if let Some(undo) = undone_too.filter(|_| !is_part) {
                others.lost.push(LostEtcdCluster {
                    name: id.name.clone(),
                    diagnosis: None,
                    plan: NextPlan::Joinable(Offer::new(id, undo.plan_event(id))),
                });
            } else if is_lost && is_part {
                others.has_lost_part = true;
            } else if is_lost {
                others.lost.push(LostEtcdCluster {
                    name: id.name.clone(),
                    diagnosis: cause_of_loss(other).filter(|_| !others.is_copied),
                    plan: next_plan(other, choice, history, &wanted),
                });
            } else if !is_part && other.lifecycle == Lifecycle::Running {
                others.intact.push(id.clone());
                if !recently_restored(&other.health.member_list, choice.advisor.now).is_empty() {
                    others.restored.push(id.clone());
                }
            }
        }
        others
    }

    /// Returns whether another etcd cluster needs a restore, in this event or a later one.
    pub(super) fn has_lost(&self) -> bool {
        self.has_lost_part || !self.lost.is_empty()
    }

    pub(super) fn joining(&self) -> Joining {
        let offers = self.lost.iter().filter_map(|lost| match &lost.plan {
            NextPlan::Joinable(offer) => Some(offer.clone()),
            NextPlan::Separate(_) | NextPlan::Impossible => None,
        });
        Joining {
            offers: offers.collect(),
            limit: self.limit,
        }
    }

    /// Returns the events that can join another plan without a word of warning.
    pub(super) fn routine_plans(&self) -> Vec<Event> {
        let offers = self.joining().offers.into_iter().filter(Offer::is_routine);
        offers.map(|offer| offer.event).collect()
    }

    /// Says what becomes of the etcd clusters that a plan leaves out, in whole sentences.
    pub(super) fn describe(&self, own: Option<EtcdState>) -> Option<String> {
        let mut sentences = Vec::new();
        if !self.lost.is_empty() {
            let (names, need) = (etcd_clusters_at_start(self.lost_names()), self.need());
            let is = agree(self.lost.len(), "is", "are");
            let is_shared = |it: &LostEtcdCluster| {
                own.is_some() && it.diagnosis.map(EtcdState::Diagnosed) == own
            };
            let too = if self.lost.iter().all(is_shared) {
                " too"
            } else {
                ""
            };
            sentences.push(format!("{names} {need}{too}, but {is} not in this plan."));
        }
        let intact = self.intact.iter().map(|id| &id.name);
        let (rivals, kept): (Vec<_>, Vec<_>) = intact.partition(|name| self.rivals.contains(name));
        for (names, data) in [
            (kept, "data"),
            (rivals, "new data, which nobody has accepted"),
        ] {
            if !names.is_empty() {
                let keeps = agree(names.len(), "keeps its", "keep their");
                sentences.push(format!("{} {keeps} {data}.", etcd_clusters_at_start(names)));
            }
        }
        (!sentences.is_empty()).then(|| sentences.join(" "))
    }

    fn lost_names(&self) -> impl Iterator<Item = &EtcdCluster> {
        self.lost.iter().map(|lost| &lost.name)
    }

    /// Says why the lost etcd clusters need a restore, worded to follow their names.
    fn need(&self) -> String {
        let first = self.lost.first().and_then(|lost| lost.diagnosis);
        match first.filter(|_| self.lost.iter().all(|lost| lost.diagnosis == first)) {
            Some(diagnosis) => diagnosis.predicate(self.lost.len()),
            None => format!("{} a restore", agree(self.lost.len(), "needs", "need")),
        }
    }

    /// Names the lost etcd clusters and their need, worded to continue a sentence.
    pub(super) fn describe_lost(&self) -> String {
        format!("{} {}", etcd_clusters(self.lost_names()), self.need())
    }

    /// Returns the condition for starting the nodes, if there is one.
    pub(crate) fn before_start(&self) -> Option<Text> {
        if let Some(EtcdClusterId { name, .. }) = self.interrupted.first() {
            return Some(text![
                "First finish the interrupted restore of ",
                etcd_clusters([name])
            ]);
        }
        if self.lost.is_empty() {
            return None;
        }
        Some(text!["First restore ", etcd_clusters(self.lost_names())])
    }

    /// Returns the step that holds back kops while another restore has steps left.
    pub(crate) fn finish_step(&self) -> Option<Step> {
        if !self.waiting.is_empty() {
            let names = etcd_clusters(self.waiting.iter().map(|(name, _)| name));
            return Some(Step::new(format!(
                "Finish the restore of {names} before you continue"
            )));
        }
        let cluster = &self.restored.first()?.cluster;
        let names = etcd_clusters(self.restored.iter().map(|id| &id.name));
        let status = Event {
            mode: Some(Mode::List),
            cluster: Some(cluster.to_string()),
            ..Event::default()
        };
        Some(Step::new(text![
            "Before you replace a node or run kops, check whether the restore of {names} has left a \
             member to replace or volumes to import: ",
            Remedy::send(status)
        ]))
    }

    /// Returns the advice to restore the next etcd clusters that have lost quorum.
    pub(crate) fn next_plan(&self) -> Option<Text> {
        if self.lost.is_empty() {
            return None;
        }
        let mut next = self.joining();
        if next.offers.is_empty() {
            next.offers
                .extend(self.lost.iter().find_map(|lost| match &lost.plan {
                    NextPlan::Separate(offer) => Some(offer.clone()),
                    NextPlan::Joinable(_) | NextPlan::Impossible => None,
                }));
        }
        if next.offers.is_empty() {
            let names = etcd_clusters(self.lost_names());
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
        }
        let mut sentences = Vec::from_iter(next.describe_limit());
        sentences.extend(explain(&next.offers, &[]));
        sentences.push(text![
            "To plan the restore of ",
            names(&next.offers),
            ", ",
            Remedy::send(joint_event(&next.offers))
        ]);
        Some(Text::join(sentences, ". "))
    }

    /// Returns the advice to finish another etcd cluster's interrupted restore.
    pub(crate) fn finish_interrupted(&self) -> Option<Text> {
        let id = self.interrupted.first()?;
        let name = etcd_clusters([&id.name]);
        Some(text![
            "Do not start any node yet, because the restore of {name} was interrupted. Keep \
             these steps for later. To see how to finish it, ",
            Remedy::send(id.event(Mode::List))
        ])
    }

    /// Returns the advice to apply the next second stage that is waiting.
    pub(crate) fn next_stage(&self) -> Option<Text> {
        let (name, event) = self.waiting.first()?;
        let first_stage = members(event.stages.as_ref()?.first()?);
        let name = etcd_clusters([name]);
        Some(text![
            "The restore of {name} is not finished. Follow the steps until the nodes are running. \
             Only when its {first_stage} are healthy, ",
            Remedy::send(event.clone())
        ])
    }
}

fn cause_of_loss(other: &EtcdClusterEvidence<'_>) -> Option<Diagnosis> {
    let has_volumes = !other.health.member_list.volumes.is_empty();
    if has_volumes && other.catalog.live_data == LiveData::Replaced {
        return Some(Need::Compare.into());
    }
    other.health.needs_recovery().then(|| Need::Restore.into())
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
    let limit = situation.request.next_at.or_else(chosen)?;
    // The answer to one etcd cluster's question says nothing about the others' data.
    let best = situation.catalog().recommend(&DataRequest::default());
    let is_answer = best.is_some_and(|best| best.has_answer(limit));
    (!is_answer).then_some(limit)
}

/// Returns the history from which to restore another etcd cluster. Chosen copies are used for
/// it too, unless it already continues them. Choosing this region only settles a tie.
fn history<'a>(
    other: &'a EtcdClusterEvidence<'_>,
    choice: &RestoreChoice<'_>,
    wanted: &DataRequest,
) -> HistoryChoice<'a> {
    let recommended = other.catalog.choose_history(wanted);
    let Some(chosen) = choice.copies() else {
        return match recommended {
            HistoryChoice::Both(_) if choice.source_region.is_some() => HistoryChoice::Local,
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
fn next_plan(
    other: &EtcdClusterEvidence<'_>,
    choice: &RestoreChoice<'_>,
    history: HistoryChoice<'_>,
    wanted: &DataRequest,
) -> NextPlan {
    let id = &other.health.etcd_cluster;
    let limit = wanted.limit.map(|it| format_limit(it, wanted.minute));
    let event = Event {
        next_at: limit.clone(),
        source_region: choice
            .source_region
            .clone()
            .filter(|_| choice.copies().is_none()),
        ..Event::default()
    };
    let local = Advisor {
        etcd_cluster: id,
        catalog: &other.catalog,
        copied_from: None,
        wanted,
        request: &ResolvedRequest::new(event, id.cluster.as_str(), id.name.as_str(), None),
        ..choice.advisor
    };
    // If there is a question, that etcd cluster's own plan asks it.
    let own_plan = Event {
        at: limit,
        source_region: history.copies().map(|copies| copies.region.to_string()),
        ..id.event(Mode::Plan)
    };
    let own_plan = NextPlan::Separate(Offer::new(id, own_plan));
    let advisor = match history {
        HistoryChoice::Local => local,
        HistoryChoice::Copies(copies) => local.with_copies(copies),
        HistoryChoice::Both(_) => return own_plan,
    };
    let Some(best) = advisor.catalog.recommend(wanted) else {
        return NextPlan::Impossible;
    };
    if advisor.catalog.asks_between_etcds(&best, wanted) {
        return own_plan;
    }
    // The joint plan asks.
    if let Some(offer) = advisor.ask_about_loss(other, best.entry) {
        return NextPlan::Joinable(offer);
    }
    let mut offer = advisor.offer(&best);
    if best.members.len() < best.entry.member_count && !best.is_searching {
        offer.explanations.insert(0, describe(&best, advisor.now));
    }
    // Until something is restored or a verdict proves a wipe, that etcd cluster's own plan decides
    // whether to offer `replace`.
    let has_volumes = !other.health.member_list.volumes.is_empty();
    let is_lost = other.health.needs_recovery() || history.copies().is_some();
    let must_ask = history.copies().is_none() && other.data_on_volumes().is_some();
    if (has_volumes && choice.is_applied && is_lost && !must_ask)
        || offer.follows_proven_wipe(other)
    {
        offer.replace(other.needs_restore(history.copies()));
    }
    if offer.explanations.iter().any(Text::requires_setting) {
        return NextPlan::Separate(offer);
    }
    NextPlan::Joinable(offer)
}
