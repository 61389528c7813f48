//! A structured `etcd-backup` command line, used to suggest commands.

use std::fmt::Display;
use std::path::Path;

use etcd_backup_contract::advice::{Fields, Request, fields, shell_quote};
use etcd_backup_contract::fields::{FieldName, flag};
use etcd_backup_contract::recover::Recover;
use etcd_backup_contract::{backup, export, field, objects, restore};
use serde_json::{Value, json};

/// An `etcd-backup` command, without global flags such as `--region` and `--invoke`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct CommandLine {
    /// The subcommand, such as `objects get`.
    pub(super) command: String,
    /// The input of `apply` or `undo`: a file name or inline JSON.
    pub(super) input: Option<String>,
    pub(super) flags: Fields,
    pub(super) save: Option<String>,
    /// Whether the command creates a plan, which is always saved so that it can be applied.
    pub(super) is_plan: bool,
    pub(super) invoke: InvokePolicy,
}

/// Whether a command needs `--invoke`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum InvokePolicy {
    /// Use `--invoke` if the current command does.
    Inherit,
    /// Use `--invoke` if a stack is deployed, so that the result reaches its alarms.
    IfDeployed,
    /// Always use `--invoke`, because only the deployed function may run this.
    Always,
    /// Never use `--invoke`, because the stack may have no function for this.
    Never,
}

impl CommandLine {
    pub(super) fn new(command: impl Into<String>) -> Self {
        Self {
            command: command.into(),
            input: None,
            flags: Fields::default(),
            save: None,
            is_plan: false,
            invoke: InvokePolicy::Inherit,
        }
    }

    /// Creates an `apply` or `undo` command that reads a file.
    pub(super) fn with_input_file(command: &str, file: &Path) -> Self {
        let file = file.to_string_lossy();
        // Add `./` to a name that would otherwise be parsed as a flag or as JSON.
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

    /// Creates the command that is equivalent to a request.
    pub(super) fn from_request(request: impl Into<Request>) -> Self {
        let request = request.into();
        let mut flags = request.fields();
        let line = match &request {
            Request::Backup(event) => {
                let invoke = if would_prune(event) {
                    InvokePolicy::Always
                } else {
                    InvokePolicy::Inherit
                };
                Self {
                    invoke,
                    ..Self::new("backup")
                }
            }
            Request::Restore(event) => match event.mode {
                Some(mode @ (restore::Mode::Apply | restore::Mode::Undo)) => {
                    return Self::with_json(mode.name(), &flags);
                }
                Some(restore::Mode::List) => Self::new("list"),
                Some(restore::Mode::Plan) | None => {
                    flags = plan_flags(event);
                    Self {
                        is_plan: true,
                        ..Self::new("plan")
                    }
                }
            },
            Request::Verify(event) => {
                if let Some(plan) = &event.plan {
                    // The other flags already name the verified point.
                    let mut options = (**plan).clone();
                    let verified = event.etcd_cluster.as_deref().unwrap_or_default();
                    if !restore::ResolvedRequest::is_standalone_plan(plan, verified) {
                        (options.mode, options.cluster, options.etcd_cluster) = (None, None, None);
                        options
                            .recovery_point
                            .take_if(|point| Some(&*point) == event.recovery_point.as_ref());
                    }
                    if options.also.is_some() {
                        options.mode = None;
                    }
                    flags.0[field!(verify.plan).as_str()] = json!(options).to_string().into();
                }
                Self {
                    invoke: InvokePolicy::IfDeployed,
                    ..Self::new("verify")
                }
            }
            Request::Export(event) if event.mode == Some(export::Mode::Apply) => {
                return Self::with_json("apply", &flags);
            }
            // This command takes its mode as a flag.
            Request::Export(event) => {
                let is_plan = event.mode == Some(export::Mode::Restore);
                return Self {
                    flags,
                    is_plan,
                    ..Self::new("export")
                };
            }
            Request::Objects(event) => {
                let mode = event.mode.unwrap_or(objects::Mode::List);
                Self::new(format!("objects {mode}"))
            }
        };
        // The subcommand implies the mode.
        flags.0.remove(field!(restore.mode).as_str());
        Self { flags, ..line }
    }

    /// Creates an `apply` or `undo` command that takes the event as inline JSON.
    fn with_json(command: &str, event: &Fields) -> Self {
        Self {
            input: Some(json!(event).to_string()),
            ..Self::new(command)
        }
    }

    /// Creates a `recover` command with these flags.
    pub(super) fn recover(flags: &Recover) -> Self {
        Self {
            flags: fields(flags),
            invoke: InvokePolicy::Never,
            ..Self::new("recover")
        }
    }

    /// Creates the command that prints the help for `command`.
    pub(super) fn help(command: &str) -> Self {
        Self::new(command).switch(flag::HELP)
    }

    /// Creates a `status` command for one cluster, or for all.
    pub(super) fn status(cluster: Option<&str>) -> Self {
        Self::new("status").flag(field!(restore.cluster), cluster)
    }

    /// Creates a `list` command for an etcd cluster.
    pub(super) fn list(cluster: &str, etcd_cluster: &str) -> Self {
        Self::new("list")
            .flag(field!(restore.cluster), Some(cluster))
            .flag(field!(restore.etcd_cluster), Some(etcd_cluster))
    }

    /// Sets a flag's value, or removes the flag if `value` is `None`.
    pub(super) fn flag(mut self, name: FieldName, value: Option<impl Display>) -> Self {
        let name = name.as_str();
        self.flags.0.remove(name);
        if let Some(value) = value {
            self.flags
                .0
                .insert(name.to_owned(), json!(value.to_string()));
        }
        self
    }

    /// Removes a flag.
    pub(super) fn without(mut self, name: FieldName) -> Self {
        self.flags.0.remove(name.as_str());
        self
    }

    /// Adds a flag that takes no value.
    pub(super) fn switch(mut self, name: FieldName) -> Self {
        self.flags.0.insert(name.as_str().to_owned(), json!(true));
        self
    }

    pub(super) fn with_fields(mut self, fields: &Fields) -> Self {
        // Two fields can share a flag.
        let replaced: Vec<String> = fields.0.keys().map(|name| flag_name(name)).collect();
        self.flags
            .0
            .retain(|name, _| !replaced.contains(&flag_name(name)));
        self.flags.0.extend(fields.0.clone());
        self
    }

    /// Sets the `--save` file, if one is given.
    pub(super) fn save_to(self, file: Option<&Path>) -> Self {
        Self {
            save: file
                .map(|file| file.to_string_lossy().into_owned())
                .or(self.save),
            ..self
        }
    }

    /// Returns the `--save` file. A plan's default name includes the etcd cluster, so that the
    /// wrong cluster's plan is not applied by mistake.
    pub(super) fn save_path(&self) -> Option<String> {
        if self.save.is_some() || !self.is_plan {
            return self.save.clone();
        }
        let mut parts = vec!["plan"];
        parts.extend(self.value(field!(restore.etcd_cluster)));
        parts.extend(self.value(field!(restore.cluster)));
        Some(format!("{}.json", parts.join("-").replace(['/', ','], "-")))
    }

    /// Whether both commands plan the same kind of restore for the same etcd cluster, and so can
    /// share a `--save` file. The earlier one may have left the names to a snapshot's tags.
    pub(super) fn revises_plan(&self, earlier: &Self) -> bool {
        let keeps = |name| !earlier.has_flag(name) || earlier.value(name) == self.value(name);
        self.is_plan
            && earlier.is_plan
            && self.command == earlier.command
            && keeps(field!(restore.cluster))
            && keeps(field!(restore.etcd_cluster))
    }

    /// Whether the flag is set, with any value.
    pub(super) fn has_flag(&self, name: FieldName) -> bool {
        self.flags.0.contains_key(name.as_str())
    }

    /// Returns the value of a string flag.
    pub(super) fn value(&self, name: FieldName) -> Option<&str> {
        self.flags.0.get(name.as_str())?.as_str()
    }
}

/// Returns a plan's flags. `--also` takes JSON.
fn plan_flags(event: &restore::Event) -> Fields {
    let event = event.with_name_list();
    let mut flags = fields(&event);
    if let Some(also) = &event.also {
        flags.0[field!(restore.also).as_str()] = json!(also).to_string().into();
    }
    flags
}

/// Whether this backup would delete old points.
fn would_prune(event: &backup::Event) -> bool {
    let prunes = event.prune == Some(true) || event.only_prune == Some(true);
    prunes && event.dry_run != Some(true)
}

/// Returns the flag name for an event field or environment variable, without leading dashes.
pub(super) fn flag_name(name: &str) -> String {
    // `--namespace` covers both the `namespace` and `namespaces` fields.
    if name == field!(objects.namespaces).as_str() {
        return flag_name(field!(objects.namespace).as_str());
    }
    name.to_lowercase().replace('_', "-")
}

/// Formats fields as shell-quoted flags, with the cluster first and switches last.
pub(super) fn format_flags(Fields(fields): &Fields) -> Vec<String> {
    let first = [
        field!(restore.cluster).as_str(),
        field!(restore.etcd_cluster).as_str(),
    ];
    let mut fields: Vec<(&String, &Value)> = fields.iter().collect();
    fields.sort_by_key(|(name, value)| (!first.contains(&name.as_str()), value.is_boolean()));
    fields
        .into_iter()
        .map(|(name, value)| format_field(name, value))
        .collect()
}

/// Formats one field as a shell-quoted flag.
fn format_field(name: &str, value: &Value) -> String {
    let entries: Vec<String> = match value {
        Value::Bool(true) => return format!("--{}", flag_name(name)),
        Value::Bool(false) => return format!("--{}=false", flag_name(name)),
        Value::Array(values) => values.iter().map(unquoted).collect(),
        Value::Object(by_member) => by_member
            .iter()
            .map(|(member, value)| format!("{member}={}", unquoted(value)))
            .collect(),
        value => vec![unquoted(value)],
    };
    format_flag(name, &entries.join(","))
}

/// Formats a JSON value, omitting the quotes around a string.
fn unquoted(value: &Value) -> String {
    match value {
        Value::String(text) => text.clone(),
        value => value.to_string(),
    }
}

/// Formats a flag and its shell-quoted value.
pub(super) fn format_flag(name: &str, value: &str) -> String {
    // A value that starts with a dash needs `=`, or it would be parsed as another flag.
    let separator = if value.starts_with('-') { '=' } else { ' ' };
    format!("--{}{separator}{}", flag_name(name), shell_quote(value))
}
