//! The screens of `undelete`.

use std::collections::BTreeMap;

use etcd_backup_core::contract::objects::Named;
use etcd_backup_core::model::ec2::printable;
use etcd_backup_kubernetes::undelete::{Explained, Plan, Report};
use jiff::Timestamp;

use crate::aws::time;
use crate::cli::line::Line;
use crate::cli::screen::{Screen, Tone, count, moment};
use crate::kubernetes::Cluster;

/// The most objects that are named for one reason, and the most reasons, without `--verbose`.
const MOST_NAMED: usize = 10;

/// What all screens of a command have in common.
pub(super) struct Scene<'a> {
    pub(super) cluster: &'a Cluster,
    /// `None` for a file.
    pub(super) point: Option<Timestamp>,
    pub(super) asked: &'a Line,
    pub(super) verbose: bool,
}

impl Scene<'_> {
    /// What a person is asked to confirm.
    pub(super) fn proposal(&self, plan: &Plan, report: &Report) -> Screen {
        let mut screen = self.summary(plan, report);
        self.rest(&mut screen, report, "Cannot come back");
        screen
    }

    /// What is written.
    pub(super) fn summary(&self, plan: &Plan, report: &Report) -> Screen {
        let Report {
            created, replaced, ..
        } = report;
        let parts = [("creates", created.len()), ("replaces", replaced.len())];
        let parts = parts
            .iter()
            .filter(|(_, objects)| *objects > 0)
            .map(|(verb, it)| format!("{verb} {}", count(*it, "object")));
        let (does, context) = (
            parts.collect::<Vec<_>>().join(" and "),
            &self.cluster.context,
        );
        let mut screen = Screen::new(
            Tone::Attention,
            format!("This {does} in {context}, from {}", self.source()),
        );
        by_kind(&mut screen, report);
        let sensitive = plan.sensitive().into_iter();
        let rows = sensitive.map(|it| {
            [
                it.kind.kind.clone(),
                it.namespace.clone().unwrap_or_default(),
                it.name.clone(),
            ]
        });
        screen.table(
            Some("These give access or power:".to_owned()),
            ["KIND", "NAMESPACE", "NAME"],
            rows,
        );
        screen
    }

    pub(super) fn dry_run(&self, plan: &Plan, report: &Report) -> Screen {
        let mut screen = self.proposal(plan, report);
        screen.command("Nothing was changed. To do it", self.asked.clone());
        screen
    }

    pub(super) fn result(&self, report: &Report) -> Screen {
        let (written, failed) = (
            report.created.len() + report.replaced.len(),
            report.failed.len(),
        );
        let (context, source) = (&self.cluster.context, self.source());
        let mut screen = match (written, failed) {
            (0, 0) => Screen::new(
                Tone::Good,
                format!("Nothing to do: {context} lacks nothing of {source} that must come back"),
            ),
            (_, 0) => Screen::new(
                Tone::Good,
                format!("Undeleted: {} in {context}", count(written, "object")),
            ),
            _ => Screen::new(
                Tone::Bad,
                format!(
                    "Failed: {} of {} did not come back",
                    failed,
                    count(written + failed, "object")
                ),
            ),
        };
        if written + failed == 0 && !self.verbose {
            self.by_reason(&mut screen, "Left out", &report.left_out);
        }
        self.rest(&mut screen, report, "Failed");
        if failed > 0 {
            screen.command(
                "When that is corrected, the same command goes on",
                self.asked.clone(),
            );
        } else if written == 0
            && !report.existing.is_empty()
            && !self.asked.flags.0.contains_key("overwrite")
        {
            screen.command(
                "To see which of them have changed since",
                self.asked.clone().switch("overwrite").switch("dry_run"),
            );
        }
        screen
    }

    pub(super) fn nothing_fits(&self, report: &Report, is_search: bool) -> Screen {
        let place = if is_search {
            "no recovery point has".to_owned()
        } else {
            format!("{} does not have", self.source())
        };
        let mut screen = Screen::new(
            Tone::Bad,
            format!("Refused: {place} such an object. Check the names"),
        );
        warn(&mut screen, &report.warnings);
        let own = [
            "context",
            "helm_release",
            "kind",
            "kubeconfig",
            "name",
            "namespace",
            "other_cluster",
            "overwrite",
            "selector",
        ];
        let all = own.iter().fold(self.asked.clone(), |line, flag| {
            line.flag(flag, None::<&str>)
        });
        screen.command(
            "To see what there is",
            Line {
                command: "objects list".to_owned(),
                ..all
            },
        );
        screen
    }

    fn source(&self) -> String {
        self.point.map_or("the snapshot".to_owned(), |point| {
            format!("the recovery point {}", moment(point, time::now()))
        })
    }

    /// What is not written, and the warnings.
    fn rest(
        &self,
        screen: &mut Screen,
        Report {
            left_out,
            failed,
            warnings,
            ..
        }: &Report,
        fails: &str,
    ) {
        if self.verbose {
            self.by_reason(screen, "Left out", left_out);
        }
        self.by_reason(screen, fails, failed);
        warn(screen, warnings);
    }

    fn by_reason(&self, screen: &mut Screen, title: &str, objects: &[Explained]) {
        let mut reasons: Vec<(&str, Vec<String>)> = Vec::new();
        let mut places = BTreeMap::new();
        for Explained {
            object:
                Named {
                    kind,
                    namespace,
                    name,
                    ..
                },
            why,
        } in objects
        {
            let place = *places.entry(why).or_insert(reasons.len());
            reasons.extend((place == reasons.len()).then(|| (why.as_str(), Vec::new())));
            reasons[place].1.push(format!(
                "{kind} {}{name}",
                namespace
                    .as_ref()
                    .map(|it| format!("{it}/"))
                    .unwrap_or_default()
            ));
        }
        let most = if self.verbose { usize::MAX } else { MOST_NAMED };
        for (why, named) in reasons.iter().take(most) {
            screen.say(format!(
                "{title}: {}: {why}",
                printable::first_of(named, most, ", ")
            ));
        }
        if reasons.len() > most {
            screen.say(format!(
                "There are {} more reasons, which --verbose shows",
                reasons.len() - most
            ));
        }
    }
}

fn warn(screen: &mut Screen, warnings: &[String]) {
    for warning in warnings {
        screen.say(format!("Warning: {warning}"));
    }
}

fn by_kind(
    screen: &mut Screen,
    Report {
        created,
        replaced,
        existing,
        left_out,
        failed,
        ..
    }: &Report,
) {
    fn explained(objects: &[Explained]) -> Vec<&Named> {
        objects.iter().map(|one| &one.object).collect()
    }
    let columns = [
        created.iter().collect(),
        replaced.iter().collect(),
        existing.iter().collect(),
        explained(left_out),
        explained(failed),
    ];
    let mut kinds = BTreeMap::<&str, [usize; 5]>::new();
    for (column, objects) in columns.into_iter().enumerate() {
        for object in objects {
            kinds.entry(&object.kind).or_default()[column] += 1;
        }
    }
    let row = |(kind, counts): (&str, [usize; 5])| {
        let [create, replace, exist, left_out, fail] = counts.map(|count| {
            if count == 0 {
                String::new()
            } else {
                count.to_string()
            }
        });
        [kind.to_owned(), create, replace, exist, left_out, fail]
    };
    screen.table(
        None,
        ["KIND", "CREATE", "REPLACE", "EXIST", "NOT NEEDED", "FAIL"],
        kinds.into_iter().map(row),
    );
}
