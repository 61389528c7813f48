//! The state of each etcd cluster in a few figures, with the operator's next steps.

use std::collections::BTreeSet;

use jiff::{SignedDuration, Timestamp};

use super::trouble::read_a_new_point;
use super::{EtcdClusterStatus, Need, Status, Survey, Surveyed, SurveyedMember, Trouble, survey};
use crate::backup::Observed;
use crate::contract::advice::{Remedy, Step};
use crate::contract::point::PointState;
use crate::contract::recover::Recover;
use crate::contract::restore::{Event, ListedPoint, Mode};
use crate::contract::{backup, verify};
use crate::model::ec2::ids::Member;
use crate::model::ec2::printable;
use crate::model::ec2::scope::Scope;
use crate::model::ec2::slot::{Period, Slot};
use crate::model::point::retention::Policy;
use crate::model::settings::BackupSettings;
use crate::text;

impl Survey {
    /// Its result. Among equals, `main` comes first, because Kubernetes cannot work without it.
    #[must_use]
    pub fn status(self, now: Timestamp) -> Status {
        let mut etcd_clusters: Vec<EtcdClusterStatus> = self
            .etcd_clusters
            .iter()
            .map(|one| one.status(&self.etcd_clusters))
            .collect();
        etcd_clusters
            .sort_by_key(|one| (one.need, one.cluster.clone(), one.etcd_cluster != "main"));
        Status {
            at: now,
            etcd_clusters,
            warnings: self.warnings,
        }
    }
}

/// The state of each etcd cluster, for a list. Of a backup's settings, it depends only on the
/// period.
#[must_use]
pub fn of_list(
    observed: &Observed,
    scope: &Scope,
    period: Period,
    now: Timestamp,
) -> Vec<EtcdClusterStatus> {
    let settings = BackupSettings {
        period,
        policy: Policy::default(),
        prune: false,
        max_prune: 0,
        max_skew: SignedDuration::MAX,
        required_tags: [].into(),
        copy_labels: false,
    };
    survey(observed, scope, &settings, now)
        .status(now)
        .etcd_clusters
}

/// A point that has been pending for longer may be stuck.
fn is_being_copied(point: &ListedPoint) -> bool {
    point.state == PointState::Pending
        && point.age_seconds < SignedDuration::from_hours(1).as_secs()
}

impl Surveyed {
    /// `all` has the other etcd clusters of its cluster.
    fn status(&self, all: &[Self]) -> EtcdClusterStatus {
        let mut beside = all
            .iter()
            .filter(|other| other.etcd_cluster.cluster == self.etcd_cluster.cluster);
        // No cluster lives on without `main`.
        let is_missed = self.need == Need::Deleted
            && self.etcd_cluster.name.as_str() == "main"
            && beside.clone().any(|other| other.need != Need::Deleted);
        let need = if is_missed { Need::Restore } else { self.need };
        // Members join on blank volumes, and kops makes those for all etcd clusters at once.
        let replaces_members = matches!(need, Need::Rejoin | Need::Repair);
        let steps = match beside.find(|other| replaces_members && other.need <= Need::Outage) {
            Some(first) if first.need == Need::Outage => {
                vec![Step::new(format!(
                    "Do nothing until {} has a quorum again",
                    first.etcd_cluster
                ))]
            }
            Some(first) => vec![Step::new(format!(
                "Do nothing until {} is restored",
                first.etcd_cluster
            ))],
            None => self.steps(need),
        };
        let count = |counts: &dyn Fn(&Member, &SurveyedMember) -> bool| {
            let named = self
                .members
                .iter()
                .filter_map(|one| one.member.as_ref().filter(|name| counts(name, one)));
            named.collect::<BTreeSet<_>>().len()
        };
        let is_lost = |member: &Member| {
            self.lost
                .as_ref()
                .is_some_and(|lost| lost.members.contains(member))
        };
        EtcdClusterStatus {
            cluster: self.etcd_cluster.cluster.to_string(),
            etcd_cluster: self.etcd_cluster.name.to_string(),
            need,
            members: count(&|_, _| true),
            volumes: count(&|name, one| {
                let is_waiting = self
                    .restores
                    .iter()
                    .any(|restore| one.volume.as_ref() == restore.waiting.get(name));
                one.volume.is_some()
                    && !is_lost(name)
                    && !is_waiting
                    && (self.recovery.is_none() || one.wrong.is_none())
            }),
            troubles: self.troubles.iter().map(Trouble::report).collect(),
            points: self.points.len(),
            newest: self.newest.map(Slot::time),
            verified: self.verified.map(Slot::time),
            next_steps: steps.into_iter().collect(),
        }
    }

    fn steps(&self, need: Need) -> Vec<Step> {
        let plan = self.etcd_cluster.event(Mode::Plan);
        let (cluster, etcd_cluster) = (plan.cluster.clone(), plan.etcd_cluster.clone());
        let lost = self
            .lost
            .as_ref()
            .map(|lost| lost.steps(Some(&self.etcd_cluster.cluster)))
            .unwrap_or_default();
        let told = |what: &str| vec![Step::new(what).with(self.told.clone().unwrap_or_default())];
        match need {
            Need::FinishRestore => self.to_finish(),
            Need::Restore => {
                let replace = self
                    .members
                    .iter()
                    .any(|member| member.volume.is_some())
                    .then_some(true);
                let step = Step::new(text![
                    "Do not run `kops update cluster`: it would make blank volumes. To see what a \
                     recovery would do, and to confirm it, ",
                    Recover::of(&self.etcd_cluster.cluster),
                ]);
                vec![step.with(text![
                    "To restore it by hand instead, ",
                    Remedy::send(Event { replace, ..plan })
                ])]
            }
            Need::Rejoin => {
                let first = "Restore nothing: the other members are a quorum, with newer data \
                             than any snapshot. What is lost must be replaced";
                let replace = lost
                    .into_iter()
                    .skip(1)
                    .chain([read_a_new_point(&self.etcd_cluster)]);
                [Step::new(first)]
                    .into_iter()
                    .chain(replace.map(Step::new))
                    .collect()
            }
            Need::Outage | Need::Enlarge | Need::Impaired | Need::Repair => {
                self.against_troubles.iter().map(Step::new).collect()
            }
            Need::Mend => {
                let step = |one: &SurveyedMember| {
                    let name = one.member.as_ref().map_or("(unreadable)", Member::as_str);
                    Some(Step::new(text!["Member {name}: ", one.wrong.as_ref()?]))
                };
                self.members.iter().filter_map(step).collect()
            }
            Need::Backup
                if self
                    .points
                    .first()
                    .is_some_and(|newest| is_being_copied(&newest.listed)) =>
            {
                vec![Step::new(
                    "Wait: EBS still copies the newest recovery point",
                )]
            }
            Need::Backup => {
                let backup = Remedy::send(backup::Event {
                    cluster,
                    ..backup::Event::default()
                });
                let step = Step::new(text![
                    "To take a recovery point now, and see what stands in the way, ",
                    backup
                ]);
                vec![step.with(
                    "If a stack should take them, look at its alarms, and at the log of its \
                     function `backup`",
                )]
            }
            Need::Verify => {
                let verify = Remedy::send(verify::Event {
                    cluster,
                    etcd_cluster,
                    ..verify::Event::default()
                });
                vec![Step::new(text![
                    "To have the newest recovery point read, ",
                    verify
                ])]
            }
            Need::Migrate => told("Take over the recovery points of version 0.1"),
            Need::Compare => told(
                "If nobody wanted etcd to have other data, restore the last recovery point before",
            ),
            Need::Recount => {
                told("Find out why its snapshots do not count, before you restore one")
            }
            Need::Deleted => vec![Step::new(text![
                "If the cluster was deleted on purpose, delete its snapshots by hand. Otherwise, \
                 to plan the restore, ",
                Remedy::send(plan),
            ])],
            Need::Nothing => Vec::new(),
        }
    }

    fn to_finish(&self) -> Vec<Step> {
        let restores = self.restores.iter().map(|restore| {
            let (id, advice) = (
                printable::value(&restore.id),
                restore.next.clone().advice(restore.waiting.keys()),
            );
            Step::new("Finish the restore, or undo it")
                .with(text!["The restore {id} is not finished: ", advice])
        });
        let undos = self
            .finished
            .iter()
            .filter(|restore| restore.is_undo_begun)
            .map(|restore| {
                Step::new("Finish the undo that has begun")
                    .with(text!["To do that, ", Remedy::send(restore.undo.clone())])
            });
        self.recovery
            .iter()
            .map(|recovery| Step::new(recovery.advice()))
            .chain(restores)
            .chain(undos)
            .collect()
    }
}
