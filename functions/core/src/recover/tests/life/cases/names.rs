//! With two clusters in one account, their names decide nothing.

use jiff::Timestamp;

use super::*;
use crate::console::{ViewContext, render_overview};
use crate::model::ec2::ids::Cluster;
use crate::model::inventory::listing::Ec2Listing;
use crate::model::recovery::record::GroupSize;
use crate::recover::tests::life::functions::{ALL_CLUSTERS, settings};
use crate::recover::tests::life::lambda_console::Reply;
use crate::restore::ListRequest;
use crate::status::{assess, list_statuses};

const NAMES: [&str; 2] = ["prod-eu.example.com", "prod-us.example.com"];
const ALL: [&str; 3] = ["a", "b", "c"];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum State {
    VolumesLost,
    Deleted,
    AllNodesDown,
    OneNodeDown,
    Wiped,
    AtSizeZero,
    StepsLeft,
    Healthy,
    DeletionConfirmed,
}

/// In the order in which an operator wants to hear of them. No two are a tie.
const STATES: [State; 9] = [
    State::VolumesLost,
    State::Deleted,
    State::AllNodesDown,
    State::OneNodeDown,
    State::Wiped,
    State::AtSizeZero,
    State::StepsLeft,
    State::Healthy,
    State::DeletionConfirmed,
];

impl State {
    fn needs_restore(self) -> bool {
        matches!(self, Self::VolumesLost | Self::Deleted | Self::Wiped)
    }

    /// Returns a cluster that has been in this state for half a day.
    fn cluster(self, name: &str) -> ClusterLifecycle {
        let mut life = ClusterLifecycle::new(ONLY_MAIN);
        life.sim.aws.cluster = Cluster::parse(name).unwrap();
        life.create_cluster_with_size(ALL.len());
        life.advance_hours(3);
        match self {
            Self::VolumesLost => life.fail_members(MemberFault::VolumeLost, &ALL),
            Self::Deleted => life.delete_cluster(),
            Self::AllNodesDown => life.fail_members(MemberFault::NodeFailsToAttach, &ALL),
            Self::OneNodeDown => life.fail_members(MemberFault::NodeFailsToAttach, &["a"]),
            Self::Wiped => life.wipe_data("main"),
            Self::AtSizeZero => life.fail_members(MemberFault::GroupScaledToZero, &ALL),
            Self::StepsLeft => life.roll_back_and_start(),
            Self::Healthy => {}
            Self::DeletionConfirmed => {
                life.delete_cluster();
                let confirmation = backup::Event {
                    cluster: Some(name.to_owned()),
                    accept_deletion: Some(true),
                    ..backup::Event::default()
                };
                life.invoke_backup(&confirmation).unwrap();
            }
        }
        // One detached volume is a fault only once verdicts show that its member has stopped.
        life.advance_hours(13);
        life
    }
}

impl ClusterLifecycle {
    fn roll_back_and_start(&mut self) {
        let rollback = Event {
            cluster: Some(self.sim.aws.cluster.to_string()),
            replace: Some(true),
            ..main_etcd_cluster().event(Mode::Plan)
        };
        let mut replies = self.follow_summaries(&rollback, |_| Ok(())).unwrap();
        for member in ALL {
            self.sim.group(member).size = GroupSize { min: 1, desired: 1 };
        }
        self.settle();
        if let Some(then) = replies.pop().and_then(|reply| reply.result?.then) {
            self.invoke_restore(&then).unwrap();
            self.settle();
        }
    }
}

fn shared_listing(clusters: [&ClusterLifecycle; 2]) -> Ec2Listing {
    let mut listing = Ec2Listing::default();
    for life in clusters {
        listing.volumes.extend(life.listing().volumes);
        listing.groups.extend(life.sim.aws.groups.clone());
    }
    let snapshots = clusters.iter().flat_map(|it| it.sim.aws.snapshots.iter());
    listing.snapshots = snapshots.collect();
    listing
}

/// Sends `{}` to `plan`, which reads the groups only if they may matter.
fn send_empty_event(life: &ClusterLifecycle, mut listing: Ec2Listing, now: Timestamp) -> Reply {
    if !listing.has_detached_member() && !listing.has_cluster_without_volumes() {
        listing.groups.clear();
    }
    let statuses = list_statuses(&listing, &ALL_CLUSTERS, life.period, now);
    let request = ListRequest {
        scope: ALL_CLUSTERS,
        limit: 1,
        source_region: None,
    };
    life.list(listing, statuses, &request, &Event::default())
}

fn first_name(text: &str) -> Option<&'static str> {
    let named = NAMES.into_iter().filter(|name| text.contains(name));
    named.min_by_key(|name| text.find(name))
}

/// Returns what is wrong with the responses, given the cluster that should lead and the other one.
fn find_faults(account: [(State, &ClusterLifecycle); 2]) -> Vec<String> {
    let [(_, leader), (_, other)] = account;
    let (listing, now) = (shared_listing([leader, other]), leader.sim.now);
    let assessment = assess(&listing, &ALL_CLUSTERS, &settings(), now);
    let overview = render_overview(&ViewContext::for_file(now), &assessment);
    // The CLI prints these in order.
    let status = assessment.into_status(now).etcd_clusters.remove(0);
    let reply = send_empty_event(leader, listing, now);

    let mut faults = Vec::new();
    let summary = &reply.summary.sentences;
    for (front_end, text) in [
        ("{}", summary),
        ("the overview", &overview),
        ("status", &status.cluster),
    ] {
        if first_name(text) != Some(leader.sim.aws.cluster.as_str()) {
            faults.push(format!(
                "{front_end} leads with the other cluster: {summary}"
            ));
        }
    }
    for (state, life) in account {
        let is_own =
            |cluster: &Option<String>| cluster.as_deref() == Some(life.sim.aws.cluster.as_str());
        let mut after = life.clone();
        let mut plan = reply.named_plan().filter(|it| is_own(&it.cluster)).cloned();
        if let Some(verify) = reply
            .summary
            .verify
            .as_ref()
            .filter(|it| is_own(&it.cluster))
        {
            plan = after.invoke_verify(verify).unwrap().named_plan().cloned();
        }
        if let Some(plan) = plan {
            after.follow_summaries(&plan, |_| Ok(())).unwrap();
        }
        let is_changed = after.sim.aws.volumes != life.sim.aws.volumes;
        let should_change = state.needs_restore() && std::ptr::eq(life, leader);
        if is_changed != should_change {
            faults.push(format!(
                "following {{}} changes {state:?}: {is_changed}: {summary}"
            ));
        }
    }
    faults
}

#[test]
fn swapped_names_change_neither_the_lead_nor_what_is_restored() {
    let clusters = STATES.map(|state| (state, NAMES.map(|name| state.cluster(name))));
    let mut faults = Vec::new();
    for (index, (first, leaders)) in clusters.iter().enumerate() {
        for (second, others) in &clusters[index + 1..] {
            for (leader, other) in leaders.iter().zip(others.iter().rev()) {
                let found = find_faults([(*first, leader), (*second, other)]).into_iter();
                let name = &leader.sim.aws.cluster;
                faults.extend(found.map(|it| format!("{first:?} {name}, {second:?}: {it}")));
            }
        }
    }
    assert!(faults.is_empty(), "{}", faults.join("\n"));
}
