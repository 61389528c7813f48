//! The view of all etcd clusters, the most urgent first.

use std::collections::BTreeSet;

use etcd_backup_contract::copy::{self, CopyStatus};
use etcd_backup_contract::field;
use etcd_backup_contract::status::FindingKind;
use maud::{Markup, html};

use super::action::{ButtonStyle, etcd_cluster_event};
use super::copies;
use super::formatting::{count, format_age, sanitize};
use super::functions::ViewFunction;
use super::need::render_diagnosis;
use super::notes::{render_left_out, render_warnings};
use super::page::render_page;
use super::readiness;
use super::recovery::recorded;
use super::steps;
use super::timeline::render_last_day;
use super::view::ViewContext;
use crate::model::ec2::ids::EtcdClusterId;
use crate::status::{Assessment, EtcdClusterDetails, HealthReport, MemberHealth};

/// Maximum number of etcd clusters to show. Healthy ones are sorted last.
const MAX_ROWS: usize = 40;
/// The number of etcd clusters above which a search field is shown.
const SEARCH_THRESHOLD: usize = 8;

/// Renders the overview of all etcd clusters.
#[must_use]
pub fn render_overview(viewer: &ViewContext, assessment: &Assessment) -> String {
    let own = assessment.etcd_clusters.iter();
    let own = own.map(|it| it.health.etcd_cluster.cluster.as_str());
    let clusters: BTreeSet<&str> = own
        .chain(assessment.copies.iter().map(|it| it.cluster.as_str()))
        .collect();
    let viewer = &ViewContext {
        has_several_clusters: clusters.len() > 1,
        ..viewer.clone()
    };
    let query = viewer.query.to_lowercase();
    let is_match =
        |etcd_cluster: &EtcdClusterId| etcd_cluster.to_string().to_lowercase().contains(&query);
    let matching: Vec<&EtcdClusterDetails> = assessment
        .etcd_clusters
        .iter()
        .filter(|details| is_match(&details.health.etcd_cluster))
        .collect();
    let mut copied: Vec<CopyStatus> = assessment.copies.clone();
    copied.retain(|row| {
        let name = format!("{} of {}", row.etcd_cluster, row.cluster);
        name.to_lowercase().contains(&query)
    });
    copied.sort_by_key(|row| !row.stale);
    let mut left_out = assessment.left_out.clone();
    left_out.retain(|it| it.cluster.to_lowercase().contains(&query));
    let total = assessment.etcd_clusters.len() + assessment.copies.len();
    let only_cluster = viewer.home[field!(console.cluster).as_str()].as_str();
    let actions =
        html! { (viewer.refresh_button(&viewer.home)) (readiness::button(viewer, only_cluster)) };
    let mut warnings = assessment.warnings.clone();
    warnings.retain(|warning| {
        !matching
            .iter()
            .take(MAX_ROWS)
            .any(|it| it.health.covers(warning))
    });
    let body = html! {
        @if total > SEARCH_THRESHOLD && viewer.functions.is_some() { (render_search_form(viewer)) }
        @if matching.is_empty() && copied.is_empty() && left_out.is_empty() { p { (no_results_message(&viewer.query, only_cluster)) } }
        ul class="rows" { (render_rows(viewer, &matching[..matching.len().min(MAX_ROWS)])) }
        @if matching.len() > MAX_ROWS {
            p { (count(matching.len() - MAX_ROWS, "more etcd cluster")) " not shown: those that need the least attention. Find one by its name." }
        }
        @if !copied.is_empty() {
            ul class="rows" { @for row in copied.iter().take(MAX_ROWS) { (copies::render_row(viewer, row)) } }
        }
        @if copied.len() > MAX_ROWS {
            p { "The copies of " (count(copied.len() - MAX_ROWS, "more etcd cluster")) " are not shown. Find one by its name." }
        }
        (render_left_out(&left_out))
        (render_warnings(viewer, &warnings))
    };
    let title = match copy::headline(&copied) {
        Some(headline) if matching.is_empty() => headline,
        _ => summary(&matching, left_out.len()),
    };
    render_page(viewer, &viewer.home, &html! { (title) }, &actions, &body)
}

/// Summarizes in one sentence how many etcd clusters need attention, and how many clusters are left
/// out.
fn summary(matching: &[&EtcdClusterDetails], left_out: usize) -> String {
    let urgent = matching
        .iter()
        .filter(|details| details.health.need.is_serious())
        .count();
    let others = matching
        .iter()
        .filter(|details| details.health.need.requires_action())
        .count()
        - urgent;
    let all = count(matching.len(), "etcd cluster");
    let act_now = format!(
        "{urgent} {} attention now",
        if urgent == 1 { "needs" } else { "need" }
    );
    let has_closing_steps = matching.iter().any(|it| it.health.has_closing_steps);
    match (urgent, others) {
        (0, 0) if has_closing_steps => format!("{all}: a restore may have steps left"),
        (0, 0) if left_out > 0 => {
            format!(
                "{all} backed up, {} not backed up",
                count(left_out, "cluster")
            )
        }
        (0, 0) => format!("{all}: nothing to do"),
        (0, others) => format!("{all}: {others} to check"),
        (_, 0) => format!("{all}: {act_now}"),
        (_, others) => format!("{all}: {act_now}, {others} to check"),
    }
}

fn render_search_form(viewer: &ViewContext) -> Markup {
    html! {
        form class="actions" method="dialog" {
            label for="evb-find" { "Cluster" }
            input type="text" id="evb-find" name="find" value=(sanitize(&viewer.query));
            (viewer.call_button(ViewFunction::Console, &viewer.home, ButtonStyle::Normal, "Find"))
            (viewer.call_on_enter(ViewFunction::Console, &viewer.home))
        }
    }
}

fn no_results_message(query: &str, only_cluster: Option<&str>) -> String {
    if !query.is_empty() {
        format!("No etcd cluster has \"{}\" in its name.", sanitize(query))
    } else if let Some(cluster) = only_cluster {
        format!(
            "Cluster \"{}\" was not found in this region.",
            sanitize(cluster)
        )
    } else {
        "No volume has an etcd tag, and there is no recovery point. Is this the right region?"
            .to_owned()
    }
}

/// Renders a row for each etcd cluster. Advice that several share follows the last of them.
fn render_rows(viewer: &ViewContext, all: &[&EtcdClusterDetails]) -> Markup {
    let mut rows = Vec::new();
    let groups = all.chunk_by(|left, right| steps::share_first_step(&left.health, &right.health));
    for (index, group) in groups.enumerate() {
        let reports: Vec<&HealthReport> = group.iter().map(|it| &it.health).collect();
        let is_most_urgent = index == 0;
        for (position, details) in group.iter().enumerate() {
            let health = &details.health;
            let has_steps = health.need.requires_action() || health.has_closing_steps;
            let advice = (has_steps && position + 1 == group.len())
                .then(|| steps::render_first(viewer, &reports, is_most_urgent));
            let button = steps::button(viewer, health, is_most_urgent && position == 0);
            rows.push(render_row(viewer, details, button, advice));
        }
    }
    html! { @for row in rows { (row) } }
}

fn render_row(
    viewer: &ViewContext,
    details: &EtcdClusterDetails,
    button: Option<Markup>,
    advice: Option<Markup>,
) -> Markup {
    let is_parked = details.health.finding == Some(FindingKind::Parked);
    html! {
        li {
            div {
                (viewer.open_button(&etcd_cluster_event(&details.health.etcd_cluster), ButtonStyle::Link, details.health.etcd_cluster.name.as_str()))
                " " span class="soft" { (details.health.etcd_cluster.cluster) }
                div { (render_diagnosis(details.health.diagnosis())) }
            }
            dl {
                div { dt { "Last backup" } dd { (format_age(details.health.newest, viewer.now)) } }
                div { dt { "Last verified" } dd { (format_age(details.health.verified, viewer.now)) } }
                div { dt { "Members" } dd class="chips" { @for member in &details.health.members { (render_member_chip(member, is_parked)) } } }
            }
            div { p class="soft" { "Last 24 hours" } (render_last_day(&details.points, viewer.now)) }
            div class="actions" { (button.unwrap_or_default()) }
            @if let Some(advice) = advice { div class="advice" { (advice) } }
            // Hide the last recovery while there is a new urgent problem.
            @if !details.health.need.is_urgent() {
                @if let Some(recovery) = &details.health.last_recovery { (recorded::render_if_recent(viewer, recovery)) }
            }
        }
    }
}

/// Renders a member's name, with an indicator if it has a problem.
fn render_member_chip(member: &MemberHealth, is_parked: bool) -> Markup {
    let name = member.member.as_ref().map_or("?", |member| member.as_str());
    html! {
        @if member.problem.is_none() || is_parked { span { (name) } }
        @else if member.volume.is_none() { span class="bad" { (name) " lost" } }
        @else { span class="warn" { (name) " ?" } }
    }
}
