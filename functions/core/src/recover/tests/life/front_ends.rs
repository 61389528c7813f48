//! Checks that the CLI, Lambda summary, dashboard and notification give the same diagnosis.

use etcd_backup_contract::advice::{CopyableCommand, Part, Span, Step, Text};
use etcd_backup_contract::status::{EtcdClusterStatus, Need, Status};
use etcd_backup_contract::summary::Summary;
use maud::Render as _;
use serde_json::json;

use super::ClusterLifecycle;
use super::invariants::LifecycleResult;
use crate::console::{self, ViewContext};
use crate::status::Assessment;

/// The preconditions and commands of some advice, in order.
fn actionable_parts(advice: &Text) -> Vec<String> {
    let actionable = |span| match span {
        Span::Precondition(precondition) => Some(precondition.as_str().to_owned()),
        Span::Part { part, .. } => Some(CopyableCommand::from_part(part)?.line),
        _ => None,
    };
    advice.spans().into_iter().filter_map(actionable).collect()
}

/// Whether the view has the headline, then exactly this advice, and no other command.
fn shows_advice(view: &str, headline: &str, advice: &Text) -> bool {
    let Some((_, mut rest)) = view.split_once(headline) else {
        return false;
    };
    let commands = rest.matches("class=\"command\"").count();
    for part in actionable_parts(advice) {
        match rest.split_once(&part.render().into_string()) {
            Some((_, after)) => rest = after,
            None => return false,
        }
    }
    commands
        == advice
            .parts()
            .filter_map(CopyableCommand::from_part)
            .count()
}

fn all_steps(status: &EtcdClusterStatus) -> Text {
    Text::from_steps(status.next_steps.iter().map(Step::full_text))
}

impl ClusterLifecycle {
    pub(super) fn check_front_ends_agree(&self) -> LifecycleResult {
        let disagrees = |front_end: &str| Err(format!("{front_end} and `status` disagree"));
        let assessment = self.assessment();
        let status = assessment.clone().into_status(self.sim.now);
        let viewer = ViewContext::for_file(self.sim.now);
        // The CLI prints these steps, and reads them from JSON with `--invoke`.
        if serde_json::from_value::<Status>(json!(status)).unwrap() != status {
            return disagrees("the terminal");
        }
        for details in assessment.etcd_clusters {
            let name = details.health.etcd_cluster.name.as_str();
            let state = status
                .etcd_clusters
                .iter()
                .find(|cluster| cluster.etcd_cluster == name)
                .unwrap();
            if !state.need.requires_action() {
                continue;
            }
            let (headline, first) = (state.headline(), &state.next_steps[0].what);

            let page = console::render_etcd_cluster(&viewer, Some(&details), &[]);
            if !shows_advice(
                page.split("</ol>").next().unwrap(),
                &headline,
                &all_steps(state),
            ) {
                return disagrees("the dashboard");
            }
            let (cautions, steps) = (&details.health.cautions, &details.health.steps);
            let cautions = cautions.iter().map(Step::full_text);
            let shown = Text::from_steps(cautions.chain(steps.first().map(|it| it.what.clone())));
            let alone = Assessment {
                etcd_clusters: vec![details],
                copies: Vec::new(),
                left_out: Vec::new(),
                warnings: Vec::new(),
            };
            if !shows_advice(
                &console::render_overview(&viewer, &alone),
                &headline,
                &shown,
            ) {
                return disagrees("the overview");
            }

            let summary = Summary::from_status(state, &[]);
            let text = format!(
                "{} {}",
                summary.sentences,
                summary.recover.unwrap_or_default()
            );
            let has_first_step = actionable_parts(first)
                .iter()
                .all(|part| text.contains(part));
            if !text.starts_with(&headline) || (state.need.is_urgent() && !has_first_step) {
                return disagrees("the summary");
            }
        }

        let report = self.next_report();
        if let Some(most_urgent) = status.etcd_clusters.first()
            && most_urgent.need == Need::Restore
            && report
                .notice
                .is_some_and(|notice| notice.headline != most_urgent.headline())
        {
            return disagrees("the notification");
        }
        if report
            .failure
            .iter()
            .flat_map(Text::parts)
            .any(|part| matches!(part, Part::Run(_) | Part::Do(_)))
        {
            return Err("a failed backup must not suggest its own steps".to_owned());
        }
        Ok(())
    }
}
