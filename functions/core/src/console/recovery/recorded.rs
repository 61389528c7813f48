//! What the record of a recovery says, for whoever opens the dashboard later. The record is the
//! same whether the stack or a terminal does the work, and does not say whether either still runs.

use etcd_backup_contract::recover::Way;
use etcd_backup_contract::text;
use jiff::SignedDuration;
use maud::{Markup, html};

use crate::console::badge::Badge;
use crate::console::page::notice;
use crate::console::view::Viewer;
use crate::console::words::{ago, list};
use crate::model::ec2::commands;
use crate::model::ec2::ids::Cluster;
use crate::model::recovery::ended::Ended;
use crate::model::recovery::record::Milestone;
use crate::model::recovery::unfinished::Unfinished;

/// The overview mentions a recovery for this long after its end.
const NEWS_FOR: SignedDuration = SignedDuration::from_hours(24);

/// How far the recovery has come.
pub(crate) fn under_way(viewer: &Viewer, recovery: &Unfinished) -> Markup {
    let reached = match recovery.last_milestone {
        None => "it began to prepare the volumes",
        Some(Milestone::Down) => "it began to stop the control-plane nodes",
        Some(Milestone::Cut) => "the control-plane nodes have stopped",
        Some(Milestone::Started) => "it began to start new nodes",
        Some(Milestone::Quorum) => "etcd has a quorum again",
        Some(Milestone::Proven | Milestone::Ended) => "it began to clean up",
    };
    html! {
        p {
            strong { "The recovery's last progress, " (ago(recovery.advanced, viewer.now)) ": " (reached) "." }
            @if viewer.can_recover() {
                " If it is still running, in Step Functions or in somebody's terminal, wait for its \
                 end. Otherwise it does not continue until you act."
            }
        }
    }
}

/// A line for the overview, if the recovery has ended lately.
pub(crate) fn news(viewer: &Viewer, ended: &Ended) -> Markup {
    html! {
        @if viewer.now.duration_since(ended.at) < NEWS_FOR {
            p class="soft advice" { strong { (headline(viewer, ended)) ". " } (what_is_left(ended)) }
        }
    }
}

/// The end of the recovery, with its undo if there is one.
pub(crate) fn last(viewer: &Viewer, cluster: &Cluster, ended: &Ended) -> Markup {
    let badge = if ended.way == Way::Forward && ended.unproven.is_empty() {
        Badge::Sound
    } else {
        Badge::Partial
    };
    let undo = text![
        "The old volumes still exist. If the recovery was a mistake, ",
        commands::go_on(cluster, Way::Back)
    ];
    let body = html! {
        p { (what_is_left(ended)) }
        @if ended.can_be_undone { p { (viewer.advice(&undo)) } }
    };
    notice(badge, &headline(viewer, ended), &body)
}

fn headline(viewer: &Viewer, ended: &Ended) -> String {
    let when = ago(ended.at, viewer.now);
    match ended.way {
        Way::Forward => format!("Recovered {when}"),
        Way::Back => format!("A recovery was taken back {when}"),
    }
}

fn what_is_left(ended: &Ended) -> Markup {
    let unproven = ended
        .unproven
        .iter()
        .map(|unproven| format!("{} of {}", unproven.member, unproven.etcd_cluster));
    html! {
        @if !ended.unproven.is_empty() { "These members were not proven to run: " (list(unproven)) ". " }
        "The stack's mail, or the terminal that ran it, lists what was left to do."
    }
}
