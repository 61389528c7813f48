//! The operator's steps, in order.

use std::collections::BTreeSet;

use super::common::{check_store, resume_kops};
use super::left_behind::LeftBehind;
use super::masters::Masters;
use super::spec::{Growth, Terraform};
use crate::contract::advice::{Remedy, Shell, Step, Steps, Text, Tool, join};
use crate::contract::error::RefusalKind;
use crate::model::ec2::ids::{Cluster, EtcdClusterId, Member, VolumeId, Zone};
use crate::model::ec2::slot::Slot;
use crate::model::ec2::volume::Volume;
use crate::model::point::advice::verify_event;
use crate::model::point::lost;
use crate::model::raft::quorum;
use crate::restore::observed::Observed;
use crate::restore::plan::membership::Changed;
use crate::restore::plan::restore_plan::{EmptiedPlan, MemberPlan, NewVolumes, RestorePlan};
use crate::restore::request::accepted::RestoreRequest;
use crate::restore::selection::source::{RollBack, Sources};
use crate::text;

/// A step of a plan. Some can only be worded when it is known how the plan ends.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Planned {
    Known(Step),
    /// The first step that changes something.
    Pause,
    /// Applies the plan, or makes one that can be applied.
    Apply,
    Grow(Growth),
    Terraform(Terraform),
}

/// The steps before the plan is applied, and those after it.
pub(crate) fn of_restore(
    observed: &Observed,
    request: &RestoreRequest,
    sources: &Sources<'_>,
    (members, emptied): (&[MemberPlan], &[EmptiedPlan]),
    stages: &[Vec<Member>],
) -> (Vec<Planned>, Vec<Planned>) {
    let zones: BTreeSet<&Zone> = members.iter().map(|member| &member.new.zone).collect();
    if !request.cut_over {
        let after = format!(
            "Attach each new volume to an instance in its zone ({}) and mount it read-only \
             (`mount -o ro`; docs/restore.md#inspect-a-volume). Delete it by hand when you are \
             done",
            join(zones)
        );
        return (vec![Planned::Apply], vec![Planned::Known(Step::new(after))]);
    }
    let cluster = &sources.etcd_cluster.cluster;
    let old = members
        .iter()
        .flat_map(|member| &member.old)
        .chain(emptied.iter().flat_map(|member| &member.old));
    let old: BTreeSet<&VolumeId> = old.collect();
    let attached: Vec<&Volume> = observed
        .volumes
        .iter()
        .filter(|volume| old.contains(&volume.id) && volume.is_attached())
        .collect();
    let masters = Masters::of(observed, &zones, &attached, sources.is_whole());
    let changed = Changed::of(&observed.volumes, &request.id, sources);
    let first = sources
        .unread
        .map(|slot| read_first(&sources.etcd_cluster, slot));
    let mut before = known(
        first
            .into_iter()
            .chain(changed.as_ref().and_then(Changed::step_before)),
    );
    before.push(Planned::Pause);
    let left_behind = LeftBehind::of(&observed.volumes, request, members, emptied);
    let detaching: Vec<&Volume> = attached
        .iter()
        .copied()
        .filter(|volume| !left_behind.has(volume))
        .collect();
    before.extend(known(
        masters
            .down()
            .into_iter()
            .chain(wait_for(&detaching))
            .chain(left_behind.not_waited_for()),
    ));
    before.push(Planned::Apply);

    let growth = Growth::of(members, sources, &observed.volumes);
    let (start, go_on) = if request.is_later_stage() {
        (Vec::new(), Vec::new())
    } else {
        let up = || {
            masters
                .outside(&left_behind.zones())
                .up(sources.expected.len() > 1)
        };
        let up = left_behind
            .start_in_the_new_zone(cluster)
            .unwrap_or_else(up);
        (
            [check_store(), up]
                .into_iter()
                .chain(left_behind.fence())
                .collect(),
            second_stage(stages),
        )
    };
    let mut after = known(start);
    after.extend(growth.clone().map(Planned::Grow));
    after.extend(known(go_on.into_iter().chain([check(sources)])));
    let of_spec = left_behind
        .wait_for_the_zone()
        .into_iter()
        .chain(changed.as_ref().map(Changed::step_after));
    let mut resume =
        known(of_spec.chain(growth.map(|growth| growth.in_spec(&sources.etcd_cluster))));
    resume.push(Planned::Terraform(Terraform::of(
        members,
        emptied,
        &observed.volumes,
    )));
    resume.push(Planned::Known(resume_kops(cluster, &sources.emptied)));
    let for_clients = known(for_clients(sources));
    after.extend(match join_empty(cluster, &sources.emptied) {
        None => [for_clients, resume].concat(),
        // Until the empty members have joined, replacing one master would cost the quorum.
        Some(join_empty) => [resume, known([join_empty]), for_clients].concat(),
    });
    after.extend(known(keep_retired(members, emptied)));
    (before, after)
}

fn known(steps: impl IntoIterator<Item = Step>) -> Vec<Planned> {
    steps.into_iter().map(Planned::Known).collect()
}

impl RestorePlan {
    /// Whether only attached volumes stand in the way. Then the plan can be applied when the
    /// masters are stopped.
    #[must_use]
    pub fn only_waits_for_masters(&self) -> bool {
        self.refusals
            .iter()
            .all(|refusal| refusal.kind == RefusalKind::VolumeAttached)
    }

    /// The steps before and after the apply. There are none if something else has to be decided
    /// first. But if lost members can join the others empty, that comes first.
    pub(crate) fn next_steps(&self) -> Steps {
        let cluster = Some(&self.etcd_cluster.cluster);
        let join_empty = self.lost.as_ref().filter(|lost| lost.leaves_quorum());
        if !self.only_waits_for_masters() {
            let advice = join_empty
                .map(|lost| lost.steps(cluster))
                .unwrap_or_default()
                .into_iter()
                .enumerate();
            let first = |step| text!["Unless etcd must go back in time, ", step];
            return advice
                .map(|(n, step)| Step::new(if n == 0 { first(step) } else { step }))
                .collect();
        }
        let join_empty = join_empty.map(|lost| {
            Step::new("Do the next steps only if etcd must go back in time")
                .with(text!["If it need not, ", lost.advice(cluster)])
        });
        let made = self.made();
        let steps = self
            .steps_before
            .iter()
            .chain(&self.steps_after)
            .map(|step| self.worded(step, &made));
        join_empty.into_iter().chain(steps).collect()
    }

    /// The steps after the apply, which has made these volumes.
    pub(crate) fn steps_after(&self, made: &NewVolumes) -> Steps {
        self.steps_after
            .iter()
            .map(|step| self.worded(step, made))
            .collect()
    }

    fn worded(&self, step: &Planned, made: &NewVolumes) -> Step {
        match step {
            Planned::Known(step) => step.clone(),
            Planned::Pause => pause(),
            Planned::Apply if self.refusals.is_empty() => Step::new(Remedy::Apply),
            Planned::Apply => Step::new(text![
                "When the control-plane nodes are stopped, ",
                Remedy::plan_again(),
                ", and apply that plan"
            ]),
            Planned::Grow(growth) => growth.on_masters(made),
            Planned::Terraform(terraform) => terraform.step(made),
        }
    }

    /// Adds the step that asks EC2, before the first step that changes something. The function
    /// `plan` needs it, because it may not change anything.
    pub fn ask_restore(&mut self) {
        let step = Step::new(text![
            "To learn whether a policy would deny the restore, ",
            Remedy::AskRestore
        ])
        .with(
            "That changes nothing either, and warns you while your control-plane nodes still run",
        );
        let at = self
            .steps_before
            .iter()
            .position(|step| *step == Planned::Pause)
            .unwrap_or_default();
        self.steps_before.insert(at, Planned::Known(step));
    }
}

fn read_first(etcd_cluster: &EtcdClusterId, newer: Slot) -> Step {
    Step::new(text![
        "There is a newer recovery point, {newer}, which `verify` has not read yet. To lose less, \
         have it read, and then make a new plan. To read it, ",
        Remedy::send(verify_event(etcd_cluster, newer)),
    ])
}

/// From 1.31 on, kops recommends `kops reconcile cluster`, which also updates and rolls the cluster
/// (its release notes).
fn pause() -> Step {
    Step::new(
        "Pause everything that runs `kops update cluster`, `kops reconcile cluster` or `terraform \
         apply` until the restore is finished",
    )
    .with("Before that, they could stop with an error, remove tags, or tag a volume too early")
}

fn wait_for(attached: &[&Volume]) -> Option<Step> {
    let wait = ["ec2", "wait", "volume-available", "--volume-ids"];
    let wait = Shell::new(
        Tool::Aws,
        wait.into_iter()
            .chain(attached.iter().map(|volume| volume.id.as_str())),
    );
    (!attached.is_empty())
        .then(|| Step::new(text!["Wait until the old volumes are `available`: ", wait]))
}

/// What the members of the second stage wait for.
fn second_stage(stages: &[Vec<Member>]) -> Vec<Step> {
    let [first, second, ..] = stages else {
        return Vec::new();
    };
    let (first, second) = (join(first), join(second));
    let wait = Step::new(format!(
        "Wait until the members of the first stage are healthy: {first}. `etcdctl endpoint health \
         --cluster` must report each of them as healthy (docs/restore.md#etcdctl-on-a-master)"
    ))
    .with(format!(
        "The control-plane nodes of the others ({second}) may already run: they wait for their \
         volumes, which do not have the members' tags yet. Do not add these tags by hand: a \
         member that starts too early can leave another one stuck for ever, without an error"
    ));
    let tag = Step::new(text![
        "To tag the volumes of the others ({second}), ",
        Remedy::NextStage
    ])
    .with("It is refused until the volumes of the first stage have been attached for a minute");
    vec![wait, tag]
}

fn keep_retired(members: &[MemberPlan], emptied: &[EmptiedPlan]) -> Option<Step> {
    let retired = members
        .iter()
        .flat_map(|member| member.old.iter().chain(&member.retired));
    let retired: BTreeSet<&VolumeId> = retired
        .chain(
            emptied
                .iter()
                .flat_map(|member| member.old.iter().chain(&member.retired)),
        )
        .collect();
    let keep = "Keep the retired volumes as long as you may want to undo, then delete them by hand";
    (!retired.is_empty()).then(|| Step::new(format!("{keep}: {}", join(retired))))
}

/// The check of etcd.
fn check(sources: &Sources<'_>) -> Step {
    Step::new(format!(
        "Check etcd ({}; docs/restore.md#etcdctl-on-a-master): run `etcdctl endpoint status \
         --cluster` and `etcdctl endpoint hashkv --cluster`; members with equal revisions must \
         have equal hashes. Then run `kubectl get nodes`",
        sources.etcd_cluster
    ))
    .with(text![
        "If something is wrong, take the control-plane nodes down again and ",
        Remedy::Undo
    ])
}

/// What etcd's clients need after it went back in time. If fewer than a quorum are restored, it
/// does not go back.
fn for_clients(sources: &Sources<'_>) -> Vec<Step> {
    if sources.members.len() < quorum(sources.expected.len()) {
        return Vec::new();
    }
    let roll = Shell::kops(
        "rolling-update",
        &sources.etcd_cluster.cluster,
        &["--force", "--yes"],
    );
    let nodes = Step::new(text!["Replace all nodes: ", roll]).with(format!(
        "{}. Nodes, controllers and kube-proxy remember revisions that etcd will now use a second \
         time, so they would miss changes (kubernetes#107457, #131115)",
        gone_back(sources)
    ));
    let leases = Step::new(
        "If API servers of the recovery point no longer exist, remove their addresses: `etcdctl \
         del --prefix /registry/masterleases/`",
    );
    let is_main = sources.etcd_cluster.name.as_str() == "main";
    let leases = is_main.then(|| leases.with("The running ones write theirs again"));
    let others = Step::new("If clients outside the cluster also watch etcd, restart them").with(
        "They remember old revisions too. If you cannot, make an etcd with new revisions from one \
         member's snapshot instead: `etcdutl snapshot restore … --bump-revision 1000000000 \
         --mark-compacted` (docs/restore.md#make-an-etcd-from-one-member)",
    );
    [Some(nodes), leases, Some(others)]
        .into_iter()
        .flatten()
        .collect()
}

fn gone_back(sources: &Sources<'_>) -> String {
    let etcd_cluster = &sources.etcd_cluster;
    match (sources.roll_back, sources.slot) {
        (Some(RollBack { to, newest, from }), _) => {
            let back = from - to;
            format!(
                "{etcd_cluster} goes back by at least {back} revisions, from {from} (point \
                 {newest}) to about {to}"
            )
        }
        (None, Some(slot)) => {
            format!("{etcd_cluster} goes back to {slot}: what was written since is lost")
        }
        (None, None) => {
            format!(
                "{etcd_cluster} goes back to when the snapshot was taken: what was written since \
                 is lost"
            )
        }
    }
}

/// How the members whose volumes were retired join again.
fn join_empty(cluster: &Cluster, emptied: &BTreeSet<Member>) -> Option<Step> {
    let steps = Text::join(
        lost::join_empty(emptied.len(), &lost::Leftovers::default(), Some(cluster)),
        ". ",
    );
    let names = join(emptied);
    (!emptied.is_empty()).then(|| {
        Step::new(text![
            "When the others are healthy, replace {names}. ",
            steps
        ])
    })
}

/// The steps before and after the apply, as the functions say them.
#[cfg(test)]
impl RestorePlan {
    pub(crate) fn before(&self) -> Vec<String> {
        self.steps_before
            .iter()
            .map(|step| self.worded(step, &self.made()))
            .collect::<Steps>()
            .sentences()
    }

    pub(crate) fn after(&self) -> Vec<String> {
        self.steps_after(&self.made()).sentences()
    }
}
