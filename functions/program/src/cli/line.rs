//! A command of this program, as data.

use std::fmt::Display;
use std::path::Path;

use etcd_backup_core::contract::advice::{Fields, Request, fields, quoted};
use etcd_backup_core::contract::recover::Recover;
use etcd_backup_core::contract::{export, objects, restore};
use serde_json::{Value, json};

/// A command, without the flags that say where and how it runs.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Line {
    /// Such as `objects get`.
    pub(super) command: String,
    /// The file of `apply` and `undo`, or the JSON itself.
    pub(super) input: Option<String>,
    pub(super) flags: Fields,
    pub(super) save: Option<String>,
    /// A plan is always saved, so that it can be applied.
    pub(super) is_plan: bool,
    pub(super) stack: Stack,
}

/// Whether a command needs `--invoke`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Stack {
    /// If the current command has it.
    AsNow,
    /// If a stack is deployed, whose alarms must learn the result.
    IfDeployed,
    /// Only the stack's function may do it.
    Always,
    /// No function can do it.
    Never,
}

impl Line {
    pub(super) fn new(command: impl Into<String>) -> Self {
        Self {
            command: command.into(),
            input: None,
            flags: Fields::default(),
            save: None,
            is_plan: false,
            stack: Stack::AsNow,
        }
    }

    /// `apply` or `undo` with a file.
    pub(super) fn reading(command: &str, file: &Path) -> Self {
        let file = file.to_string_lossy();
        // Otherwise it would be read as a flag, or as JSON.
        let input = if file.starts_with(['-', '{']) {
            format!("./{file}")
        } else {
            file.into_owned()
        };
        Self {
            input: Some(input),
            ..Self::new(command)
        }
    }

    /// The command that does what the event asks for.
    pub(super) fn of(request: impl Into<Request>) -> Self {
        let request = request.into();
        let mut flags = request.fields();
        let whole = |command: &str| Self {
            input: Some(json!(request.fields()).to_string()),
            ..Self::new(command)
        };
        let line = match &request {
            Request::Backup(event) => {
                let deletes = [event.prune, event.only_prune].contains(&Some(true))
                    && event.dry_run != Some(true);
                Self {
                    stack: if deletes { Stack::Always } else { Stack::AsNow },
                    ..Self::new("backup")
                }
            }
            Request::Restore(event) => match event.mode {
                Some(mode @ (restore::Mode::Apply | restore::Mode::Undo)) => {
                    return whole(mode.name());
                }
                Some(restore::Mode::List) => Self::new("list"),
                Some(restore::Mode::Plan) | None => Self {
                    is_plan: true,
                    ..Self::new("plan")
                },
            },
            Request::Verify(_) => Self {
                stack: Stack::IfDeployed,
                ..Self::new("verify")
            },
            Request::Export(event) => match event.mode {
                Some(export::Mode::Apply) => return whole("apply"),
                Some(export::Mode::Restore) => {
                    return Self {
                        flags,
                        is_plan: true,
                        ..Self::new("export")
                    };
                }
                Some(export::Mode::Export | export::Mode::List) | None => {
                    return Self {
                        flags,
                        ..Self::new("export")
                    };
                }
            },
            Request::Objects(event) => Self::new(format!(
                "objects {}",
                event.mode.unwrap_or(objects::Mode::List)
            )),
        };
        flags.0.remove("mode");
        Self { flags, ..line }
    }

    /// `recover` with these flags.
    pub(super) fn recover(flags: &Recover) -> Self {
        Self {
            flags: fields(flags),
            stack: Stack::Never,
            ..Self::new("recover")
        }
    }

    /// The help of a command. It needs no other flag.
    pub(super) fn help(command: &str) -> Self {
        Self::new(command).switch("help")
    }

    /// `status` of a cluster, or of all.
    pub(super) fn status(cluster: Option<&str>) -> Self {
        Self::new("status").flag("cluster", cluster)
    }

    /// `list` of an etcd cluster.
    pub(super) fn list(cluster: &str, etcd_cluster: &str) -> Self {
        Self::new("list")
            .flag("cluster", Some(cluster))
            .flag("etcd_cluster", Some(etcd_cluster))
    }

    /// With this value of a flag, or without the flag. `name` is written as that of a field.
    pub(super) fn flag(mut self, name: &str, value: Option<impl Display>) -> Self {
        self.flags.0.remove(name);
        self.flags
            .0
            .extend(value.map(|value| (name.to_owned(), json!(value.to_string()))));
        self
    }

    pub(super) fn switch(mut self, name: &str) -> Self {
        self.flags.0.insert(name.to_owned(), json!(true));
        self
    }

    pub(super) fn with(mut self, fields: &Fields) -> Self {
        self.flags.0.extend(fields.0.clone());
        self
    }

    /// With this file for `--save`, if there is one.
    pub(super) fn saving(self, file: Option<&Path>) -> Self {
        Self {
            save: file
                .map(|file| file.to_string_lossy().into_owned())
                .or(self.save),
            ..self
        }
    }

    /// The file for `--save`. Each etcd cluster has its own, so that nobody applies the plan of
    /// another one.
    pub(super) fn file(&self) -> Option<String> {
        let name = [
            Some("plan"),
            self.value("etcd_cluster"),
            self.value("cluster"),
        ]
        .into_iter()
        .flatten();
        let name = || {
            format!(
                "{}.json",
                name.collect::<Vec<_>>().join("-").replace('/', "-")
            )
        };
        self.save.clone().or_else(|| self.is_plan.then(name))
    }

    /// The value of a flag that has a text.
    pub(super) fn value(&self, name: &str) -> Option<&str> {
        self.flags.0.get(name)?.as_str()
    }
}

/// The flag of a field or a variable, without its dashes.
pub(super) fn flag_of(name: &str) -> String {
    name.to_lowercase().replace('_', "-")
}

/// Fields as flags for a shell. The cluster comes first.
pub(super) fn flags(Fields(fields): &Fields) -> Vec<String> {
    let text = |value: &Value| {
        value
            .as_str()
            .map_or_else(|| value.to_string(), str::to_owned)
    };
    let mut fields: Vec<(&String, &Value)> = fields.iter().collect();
    fields.sort_by_key(|(name, value)| {
        (
            !["cluster", "etcd_cluster"].contains(&name.as_str()),
            value.is_boolean(),
        )
    });
    let flag = |(name, value): (&String, &Value)| match value {
        Value::Bool(true) => format!("--{}", flag_of(name)),
        Value::Bool(false) => format!("--{}=false", flag_of(name)),
        Value::Array(values) => {
            with_value(name, &values.iter().map(text).collect::<Vec<_>>().join(","))
        }
        Value::Object(values) => {
            let pairs: Vec<String> = values
                .iter()
                .map(|(member, value)| format!("{member}={}", text(value)))
                .collect();
            with_value(name, &pairs.join(","))
        }
        value => with_value(name, &text(value)),
    };
    fields.into_iter().map(flag).collect()
}

/// A flag with its value, for a shell.
pub(super) fn with_value(name: &str, value: &str) -> String {
    format!(
        "--{}{}{}",
        flag_of(name),
        if value.starts_with('-') { '=' } else { ' ' },
        quoted(value)
    )
}
