//! Descriptions of recovery plans and results, shared by the CLI, dashboard and emails.

use jiff::Timestamp;

use super::is_watched_by_workers;
use super::response::{Change, EtcdClusterReport, GroupReport, Nodes, Outcome, Response, Way};
use crate::advice::{Text, enabled_flag};
use crate::humanize::{age_text, count, time_with_age};
use crate::warning::{WarningType, overwrite_caution};
use crate::{field, text};

/// Once a recovery has been finished for this many minutes, the headline says how long ago it
/// finished.
const SHOW_AGE_AFTER_MINUTES: i64 = 2;

impl Response {
    /// Names the operation for use in mid-sentence, as in `replacement of member b`.
    #[must_use]
    pub fn operation_name(&self) -> String {
        match (&self.replacement, self.way) {
            (Some(replacement), _) => format!("replacement of member {}", replacement.member),
            (None, Way::Forward) => "recovery".to_owned(),
            (None, Way::Back) => "undo of the recovery".to_owned(),
        }
    }

    /// Names the snapshots that a plan waits for.
    #[must_use]
    pub fn describe_awaited_snapshots(&self) -> &'static str {
        if self.replacement.is_some() {
            "two temporary snapshots of each member"
        } else {
            "a temporary snapshot of each surviving member"
        }
    }

    /// Summarizes a plan in one or two sentences.
    #[must_use]
    pub fn proposal_headline(&self, now: Timestamp) -> Text {
        match overwrite_caution(&self.warnings) {
            Some(caution) => text!["{caution} Otherwise: ", self.describe_purpose(now)],
            None => self.describe_purpose(now),
        }
    }

    fn describe_purpose(&self, now: Timestamp) -> Text {
        let cluster = &self.cluster;
        if let Some(replacement) = &self.replacement {
            return replacement.plan_headline(cluster);
        }
        if let Some(began) = self.began {
            let operation = match self.way {
                Way::Forward => "a recovery",
                Way::Back => "an undo",
            };
            return text![
                "{cluster} has {operation} that started ",
                age_text(began, now),
                ". It will be resumed."
            ];
        }
        if self.way == Way::Back {
            let stay_lost = self.names_without_old_quorum();
            if stay_lost.is_empty() {
                return text!["The recovery of {cluster} will be undone."];
            }
            return text![
                "The recovery of {cluster} will be withdrawn, and {stay_lost} will remain lost."
            ];
        }
        let rolled_back = self.join_names(|etcd| etcd.change == Change::RollBack);
        if rolled_back.is_empty() {
            return self.loss_headline();
        }
        text!["etcd {rolled_back} of {cluster} will be rolled back."]
    }

    fn loss_headline(&self) -> Text {
        let cluster = &self.cluster;
        let rebuilt = self.join_names(EtcdClusterReport::is_survivor_rebuild);
        let restored =
            self.join_names(|etcd| etcd.change == Change::Restore && !etcd.is_survivor_rebuild());
        if rebuilt.is_empty() {
            return text!["{cluster} has lost etcd. The recovery will restore {restored}."];
        }
        let mut headline =
            text!["{cluster} has lost etcd quorum: {rebuilt} will be rebuilt from surviving data"];
        if !restored.is_empty() {
            headline.push(text![", and {restored} will be restored"]);
        }
        text![headline, "."]
    }

    /// Describes the plan's data loss and its effect on the nodes.
    #[must_use]
    pub fn consequences(&self, now: Timestamp) -> Text {
        if let Some(replacement) = &self.replacement {
            return Text::join(replacement.consequences(), " ");
        }
        let mut sentences = Vec::new();
        sentences.extend(self.describe_data_loss(now));
        sentences.extend(self.describe_node_impact(now));
        if sentences.is_empty() {
            return "No nodes will be stopped.".into();
        }
        Text::join(sentences, " ")
    }

    /// Returns a message listing the groups that the plan will start even though they were scaled
    /// to 0.
    #[must_use]
    pub fn describe_stopped_groups(&self) -> Option<String> {
        let names: Vec<&str> = self
            .groups
            .iter()
            .filter(|group| group.found != group.starts)
            .map(|group| group.group.as_str())
            .collect();
        if names.is_empty() {
            return None;
        }
        Some(format!(
            "These Auto Scaling groups were found at size 0, and will start at size 1: {}",
            names.join(", ")
        ))
    }

    fn describe_data_loss(&self, now: Timestamp) -> Option<Text> {
        if self.way == Way::Back {
            let since = self.loses_since?;
            return Some(text![
                "Everything written since ",
                time_with_age(since, now),
                " will be lost. Only etcd is rolled back: AWS resources that controllers have \
                 deleted stay deleted."
            ]);
        }
        if self
            .etcd_clusters
            .iter()
            .any(EtcdClusterReport::is_survivor_rebuild)
        {
            return Some(self.describe_rebuild_data_loss());
        }
        let can_be_undone = self.etcd_clusters.iter().all(|etcd| etcd.has_old_quorum);
        if can_be_undone {
            return Some(text![
                "Anything written after that time is lost, unless you undo this recovery with ",
                enabled_flag(field!(recover.undo)),
                "."
            ]);
        }
        Some(text!["Anything written after that time is lost."])
    }

    /// Describes the possible data loss when etcd is rebuilt from its surviving members. The
    /// survivors may lack the last writes, because nothing proves that any of them was still
    /// running when quorum was lost.
    fn describe_rebuild_data_loss(&self) -> Text {
        const STALE_SURVIVOR_CAVEAT: &str = "If etcd accepted writes that reached no survivor, they are lost \
                                 and you must replace the workers afterwards.";

        let restored =
            self.join_names(|etcd| etcd.change == Change::Restore && !etcd.is_survivor_rebuild());
        if restored.is_empty() {
            return text!["Every write that reached a survivor is kept. {STALE_SURVIVOR_CAVEAT}"];
        }
        let rebuilt = self.join_names(EtcdClusterReport::is_survivor_rebuild);
        text![
            "Anything written to {restored} after its recovery point is lost, even if a member \
             still has it. In {rebuilt}, every write that reached a survivor is kept. \
             {STALE_SURVIVOR_CAVEAT}"
        ]
    }

    fn describe_node_impact(&self, now: Timestamp) -> Option<Text> {
        if self.groups.is_empty() {
            return None;
        }
        if !self.stops_nodes {
            return Some(text![
                "No member has a new volume yet, so this only restores the Auto Scaling group \
                 sizes and does not wait for nodes."
            ]);
        }
        let (with_etcd, api_servers): (Vec<_>, Vec<_>) =
            self.groups.iter().partition(|group| group.runs_etcd);
        let mut nodes = count(node_count(&with_etcd), "control-plane node");
        if node_count(&api_servers) > 0 {
            nodes = format!(
                "{nodes} and {}",
                count(node_count(&api_servers), "API server node")
            );
        }
        let workers = if self.needs_new_workers() {
            ". Afterwards you must replace every worker"
        } else {
            ", but no workers"
        };
        let last_boot = match self.newest_launch() {
            Some(launched) => text![
                "The newest node was launched ",
                age_text(launched, now),
                ". "
            ],
            None => Text::default(),
        };
        Some(text![
            "This replaces {nodes}{workers}. ",
            last_boot,
            "The Kubernetes API is down during the operation. Pause anything that runs `kops \
             update cluster` or `terraform apply`. With Terraform, import the volumes afterwards."
        ])
    }

    fn needs_new_workers(&self) -> bool {
        let rolls_back = |etcd: &EtcdClusterReport| {
            let gets_older_data = !etcd.is_survivor_rebuild() || etcd.newer_backup.is_some();
            etcd.change != Change::Restart
                && gets_older_data
                && (self.way == Way::Forward || etcd.has_old_quorum)
        };
        self.etcd_clusters
            .iter()
            .any(|etcd| rolls_back(etcd) && is_watched_by_workers(&etcd.etcd_cluster))
    }

    /// Summarizes a recovery, undo or replacement that ran to completion.
    #[must_use]
    pub fn completion_headline(&self, now: Timestamp) -> Text {
        if let Some(replacement) = &self.replacement {
            return replacement.completion_headline(&self.cluster);
        }
        let mut warnings = self.warnings.iter();
        let already_finished = warnings.any(|warning| warning.kind == WarningType::AlreadyEnded);
        let mut headline = Text::from(match self.outcome {
            Outcome::Withdrawn if already_finished => "Already withdrawn",
            Outcome::Undone if already_finished => "Already undone",
            _ if already_finished => "Already recovered",
            Outcome::Withdrawn => "Withdrawn",
            Outcome::Undone => "Undone",
            _ => "Recovered",
        });
        if let Some(ended) = self.ended
            && now.duration_since(ended).as_mins() >= SHOW_AGE_AFTER_MINUTES
        {
            headline.push(text![" ", age_text(ended, now)]);
        }

        let cluster = &self.cluster;
        let lost = self.names_without_old_quorum();
        let state = match self.outcome {
            Outcome::Withdrawn if lost.is_empty() => {
                format!("{cluster} has the same volumes as before the recovery")
            }
            Outcome::Withdrawn => {
                format!("{cluster} has lost {lost}, and no recovery is in progress")
            }
            _ if self.is_success() => format!("etcd is running again in {cluster}"),
            _ => {
                format!("etcd has started in {cluster}, but not all members are confirmed running")
            }
        };
        text![headline, ": {state}."]
    }

    /// Describes how long the API was down, and the limits of the final health check.
    #[must_use]
    pub fn describe_downtime_and_health(&self) -> Text {
        let down = self.down_seconds.unwrap_or_default();
        let mut duration = format!("{}m {:02}s", down / 60, down % 60);
        if self
            .etcd_clusters
            .iter()
            .any(|etcd| etcd.change == Change::Restore)
        {
            duration.push_str(", in addition to the outage since etcd was lost");
        }
        text![
            "The API was down for about {duration}. Snapshots show that a new leader has written \
             to each confirmed member's log. They do not show that Kubernetes works: check \
             `kubectl get nodes`."
        ]
    }

    /// Joins the names of the matching etcd clusters, as in `main and events`.
    fn join_names(&self, predicate: impl Fn(&EtcdClusterReport) -> bool) -> String {
        let names: Vec<&str> = self
            .etcd_clusters
            .iter()
            .filter(|etcd| predicate(etcd))
            .map(|etcd| etcd.etcd_cluster.as_str())
            .collect();
        names.join(" and ")
    }

    /// Returns the names of the etcd clusters that would remain lost after an undo.
    #[must_use]
    pub fn names_without_old_quorum(&self) -> String {
        self.join_names(|etcd| !etcd.has_old_quorum)
    }
}

impl EtcdClusterReport {
    fn is_survivor_rebuild(&self) -> bool {
        !self.continued_from.is_empty()
    }

    /// Describes the data that the etcd cluster ends up with. Returns `None` if it only restarts.
    #[must_use]
    pub fn describe_new_data(&self, direction: Way, now: Timestamp) -> Option<String> {
        let point = self.recovery_point?;
        Some(match direction {
            Way::Forward if self.is_survivor_rebuild() => self.describe_survivor_data(now),
            Way::Forward => time_with_age(point, now).as_str().to_owned(),
            Way::Back if self.has_old_quorum => "its old volumes".to_owned(),
            Way::Back => "none: stays lost".to_owned(),
        })
    }

    /// Describes the survivors' data, as in `member a, up to 2026-11-23 14:02:11 UTC (4m ago)`.
    fn describe_survivor_data(&self, now: Timestamp) -> String {
        let members = match &self.continued_from[..] {
            [only] => format!("member {only}"),
            several => format!("members {}", several.join(" and ")),
        };
        match self.as_of {
            Some(end) => format!("{members}, up to {}", time_with_age(end, now).as_str()),
            None => members,
        }
    }
}

impl Nodes {
    /// Describes the state of the control-plane nodes.
    #[must_use]
    pub fn describe(&self) -> String {
        let Self {
            running,
            desired,
            shutting_down,
            stopped_groups,
        } = self;
        let stopped = stopped_groups.join(", ");
        if *desired == 0 && !stopped.is_empty() {
            return format!(
                "The control-plane nodes are stopped. Their groups have size 0: {stopped}."
            );
        }
        let mut sentences = vec![format!(
            "Control-plane nodes running: {running} of {desired}."
        )];
        if running < desired {
            sentences.push("Auto Scaling has been asked to launch the rest.".to_owned());
        }
        if *shutting_down > 0 {
            sentences.push(format!(
                "Old nodes still shutting down: {shutting_down}. Their etcd members cannot start \
                 until those nodes have terminated."
            ));
        }
        if !stopped.is_empty() {
            sentences.push(format!("These groups have size 0: {stopped}."));
        }
        sentences.join(" ")
    }
}

fn node_count(groups: &[&GroupReport]) -> usize {
    groups
        .iter()
        .map(|group| group.starts.max(group.found) as usize)
        .sum()
}
