//! How one follows advice in a terminal: the words for it, and the whole command.

use etcd_backup_core::contract::advice::{Fields, Part, Remedy, Request, Shell, Tool, quoted};

use super::arguments::{Arguments, Options};
use super::line::{Line, Stack, flag_of, flags, with_value};
use super::settings::Given;

/// The commands that advice refers to. The current command fills them in as it learns them.
#[derive(Debug, Clone)]
pub(super) struct Related {
    /// The current command, with the cluster and the recovery point that it has chosen.
    pub(super) asked: Line,
    /// A new plan of the same restore.
    pub(super) plan: Option<Line>,
    pub(super) apply: Option<Line>,
    pub(super) next_stage: Option<Line>,
    pub(super) undo: Option<Line>,
}

impl From<Line> for Related {
    fn from(asked: Line) -> Self {
        Self {
            asked,
            plan: None,
            apply: None,
            next_stage: None,
            undo: None,
        }
    }
}

/// All that a suggested command takes over from the current one.
#[derive(Clone)]
pub(super) struct Suggester<'a> {
    pub(super) options: &'a Options,
    pub(super) settings: Given,
    pub(super) related: &'a Related,
    pub(super) has_stack: bool,
}

/// A part of a message in a terminal.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Worded {
    Words(String),
    /// A command that ends its sentence, after these words.
    Command(&'static str, String),
    /// Words for something to do. Its command follows the message, under this title if there are
    /// several.
    Later {
        words: String,
        title: &'static str,
        command: Option<String>,
    },
}

impl Suggester<'_> {
    /// Words a part. A setting that it names also goes into the later commands of this suggester.
    pub(super) fn word(&mut self, part: &Part) -> Worded {
        match part {
            Part::About(name) => Worded::Words(format!("{}: ", name_of(name))),
            Part::Field(name) => Worded::Words(name_of(name)),
            Part::Fields(fields) => Worded::Words(flags(fields).join(" ")),
            Part::Setting { .. } if self.options.invoke => Worded::Words(part.to_string()),
            Part::Setting { name, value } => {
                self.settings.insert(name.clone(), value.clone());
                Worded::Words(format!("add {}", with_value(name, value)))
            }
            Part::Do(remedy) => self.remedy(remedy),
            Part::Run(command) => Worded::Command("", self.of_other_tool(command)),
        }
    }

    fn remedy(&self, remedy: &Remedy) -> Worded {
        let Related {
            asked,
            plan,
            apply,
            next_stage,
            undo,
        } = self.related;
        let with = |fields: &Fields| format!("with {}", flags(fields).join(" "));
        let changed = |line: Option<&Line>, fields| line.map(|line| line.clone().with(fields));
        let (words, title, line) = match remedy {
            Remedy::Send(request) => {
                let line = Line::of((**request).clone());
                // No request has the keys, and the next command needs them as much as this one.
                let keys = asked
                    .value("encryption_config")
                    .filter(|_| matches!(**request, Request::Objects(_)));
                return Worded::Command("run", self.command(&line.flag("encryption_config", keys)));
            }
            Remedy::Recover(flags) => {
                // Who has left out the check once would be refused again.
                let mut line = Line::recover(flags);
                line.flags.0.extend(
                    asked
                        .flags
                        .0
                        .get_key_value("skip_store_check")
                        .map(|(name, it)| (name.clone(), it.clone())),
                );
                return Worded::Command("run", self.command(&line));
            }
            Remedy::Again(fields) if fields.0.is_empty() => (
                "run the same command again".to_owned(),
                "The same command",
                Some(asked.clone()),
            ),
            Remedy::Again(fields) => (
                format!("run it {}", with(fields)),
                "",
                changed(Some(asked), fields),
            ),
            Remedy::PlanAgain(fields) if fields.0.is_empty() => {
                ("plan again".to_owned(), "To plan again", plan.clone())
            }
            Remedy::PlanAgain(fields) => (
                format!("plan again {}", with(fields)),
                "To plan again",
                changed(plan.as_ref(), fields),
            ),
            Remedy::AskRestore => (
                "run".to_owned(),
                "",
                plan.clone().map(|plan| plan.switch("check_policies")),
            ),
            Remedy::Apply | Remedy::WriteCommand if apply.is_none() => (
                "save the plan, so that it can be applied".to_owned(),
                "",
                plan.clone(),
            ),
            Remedy::Apply | Remedy::WriteCommand => {
                ("apply the plan".to_owned(), "To apply it", apply.clone())
            }
            Remedy::NextStage => (
                "apply the next stage".to_owned(),
                "The next stage",
                next_stage.clone(),
            ),
            Remedy::Undo => ("undo the restore".to_owned(), "To undo it", undo.clone()),
        };
        Worded::Later {
            words,
            title,
            command: line.map(|line| self.command(&line)),
        }
    }

    /// The command with every flag that it needs here.
    pub(super) fn command(&self, line: &Line) -> String {
        if *line == Line::help(&line.command) {
            return format!("etcd-backup {} --help", line.command);
        }
        let Options {
            profile,
            region,
            name_prefix,
            invoke,
            ..
        } = self.options;
        let invokes = match line.stack {
            Stack::AsNow => *invoke,
            Stack::IfDeployed => *invoke || self.has_stack,
            Stack::Always => true,
            Stack::Never => false,
        };
        // A deployed function has its own settings.
        let is_taken =
            |name: &str| !invokes && Arguments::has_flag(Some(&line.command), &flag_of(name));
        let settings = self
            .settings
            .iter()
            .filter(|(name, _)| is_taken(name))
            .map(|(name, it)| with_value(name, it));
        let mut words = vec![format!("etcd-backup {}", line.command)];
        words.extend(
            line.input
                .as_deref()
                .map(|input| quoted(input).into_owned()),
        );
        words.extend(flags(&line.flags).into_iter().chain(settings));
        let file = line.file();
        let others = [
            ("save", &file),
            ("profile", profile),
            ("region", region),
            ("name_prefix", name_prefix),
        ];
        words.extend(
            others
                .into_iter()
                .filter_map(given)
                .chain(invokes.then(|| "--invoke".to_owned())),
        );
        words.join(" ")
    }

    /// kops and Terraform take the region from the cluster's own configuration, and the profile
    /// only from the environment.
    fn of_other_tool(&self, command: &Shell) -> String {
        let Options {
            profile, region, ..
        } = self.options;
        match (command.tool, profile) {
            (Tool::Aws, _) => {
                let place = [("profile", profile), ("region", region)]
                    .into_iter()
                    .filter_map(given);
                [command.to_string()]
                    .into_iter()
                    .chain(place)
                    .collect::<Vec<_>>()
                    .join(" ")
            }
            (Tool::Kops | Tool::Terraform, Some(profile)) => {
                format!("AWS_PROFILE={} {command}", quoted(profile))
            }
            (Tool::Kops | Tool::Terraform, None) => command.to_string(),
        }
    }
}

fn given((name, value): (&str, &Option<String>)) -> Option<String> {
    Some(with_value(name, value.as_ref()?))
}

/// Some fields are only in saved files, and have no flag.
fn name_of(field: &str) -> String {
    let flag = flag_of(field);
    if Arguments::has_flag(None, &flag) {
        format!("--{flag}")
    } else {
        format!("`{field}`")
    }
}
