//! Renders advice for the CLI, as text and complete commands.

use etcd_backup_contract::advice::{Fields, Part, Remedy, Request, Shell, Text, Tool, shell_quote};
use etcd_backup_contract::fields::flag;
use etcd_backup_contract::recover::Recover;

use super::arguments::GlobalOptions;
use super::command_line::{CommandLine, InvokePolicy, flag_name, format_flag, format_flags};
use super::grammar::CliDefinition;
use super::settings::SettingOverrides;

/// Returns whether the advice suggests `recover --replace-member`.
pub(super) fn offers_replacement(advice: &Text) -> bool {
    advice.parts().any(
        |part| matches!(part, Part::Do(Remedy::Recover(flags)) if flags.replace_member.is_some()),
    )
}

/// The commands that advice can refer to. The running command fills them in as they become known.
#[derive(Debug, Clone)]
pub(super) struct RelatedCommands {
    /// The current command, with its resolved cluster and recovery point.
    pub(super) current: CommandLine,
    /// The command that plans the same restore again.
    pub(super) plan: Option<CommandLine>,
    pub(super) apply: Option<CommandLine>,
    pub(super) next_stage: Option<CommandLine>,
    pub(super) undo: Option<CommandLine>,
}

impl From<CommandLine> for RelatedCommands {
    fn from(current: CommandLine) -> Self {
        Self {
            current,
            plan: None,
            apply: None,
            next_stage: None,
            undo: None,
        }
    }
}

/// Formats suggested commands, which inherit the current command's options and settings.
#[derive(Clone)]
pub(super) struct Suggester<'a> {
    pub(super) options: &'a GlobalOptions,
    pub(super) definition: CliDefinition,
    pub(super) settings: SettingOverrides,
    pub(super) related: &'a RelatedCommands,
    pub(super) has_stack: bool,
}

/// A message part rendered for the CLI.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum RenderedPart {
    Text(String),
    /// Introductory text, and a command that ends the sentence.
    Command(&'static str, String),
    /// An instruction whose command is printed after the message, under `title` if there are
    /// several.
    Deferred {
        text: String,
        title: &'static str,
        command: Option<String>,
    },
}

impl Suggester<'_> {
    /// Renders a message part. A setting that it mentions is also added to later suggested
    /// commands.
    pub(super) fn render_part(&mut self, part: &Part) -> RenderedPart {
        match part {
            Part::About(name) => RenderedPart::Text(format!("{}: ", self.display_name(name))),
            Part::Field(name) => RenderedPart::Text(self.display_name(name)),
            Part::Fields(fields) => RenderedPart::Text(format_flags(fields).join(" ")),
            Part::Setting { .. } if self.options.invoke => RenderedPart::Text(part.to_string()),
            Part::Setting { name, value } => {
                self.settings.insert(name.clone(), value.clone());
                RenderedPart::Text(format!("add {}", format_flag(name, value)))
            }
            Part::Do(remedy) => self.render_remedy(remedy),
            Part::Run(command) => RenderedPart::Command("", self.format_external_command(command)),
        }
    }

    /// Returns the flag for a field, or the field's name if it appears only in saved files.
    fn display_name(&self, field: &str) -> String {
        let flag = flag_name(field);
        if self.definition.has_flag(&flag) {
            format!("--{flag}")
        } else {
            format!("`{field}`")
        }
    }

    fn render_remedy(&self, remedy: &Remedy) -> RenderedPart {
        let RelatedCommands {
            current,
            plan,
            apply,
            next_stage,
            undo,
        } = self.related;
        let deferred = |text: &str, title, line: Option<&CommandLine>| RenderedPart::Deferred {
            text: text.to_owned(),
            title,
            command: line.map(|line| self.format_command(line)),
        };
        match remedy {
            Remedy::Send(request) => {
                RenderedPart::Command("run", self.format_command(&self.request_command(request)))
            }
            Remedy::Recover(flags) => {
                RenderedPart::Command("run", self.format_command(&self.recover_command(flags)))
            }
            Remedy::Again(fields) if fields.0.is_empty() => deferred(
                "run the same command again",
                "The same command",
                Some(current),
            ),
            Remedy::Again(fields) if current.input.is_some() && !self.has_flags_for(fields) => {
                let text = format!(
                    "set {} in the file, and run it again",
                    Part::Fields(fields.clone())
                );
                deferred(&text, "", Some(current))
            }
            Remedy::Again(fields) => {
                let text = format!("run it with {}", format_flags(fields).join(" "));
                deferred(&text, "", Some(&current.clone().with_fields(fields)))
            }
            Remedy::PlanAgain(fields) if fields.0.is_empty() => {
                deferred("plan again", "To plan again", plan.as_ref())
            }
            Remedy::PlanAgain(fields) => {
                let text = format!("plan again with {}", format_flags(fields).join(" "));
                let plan = plan.clone().map(|plan| plan.with_fields(fields));
                deferred(&text, "To plan again", plan.as_ref())
            }
            Remedy::AskRestore => {
                let plan = plan.clone().map(|plan| plan.switch(flag::CHECK_POLICIES));
                deferred("run", "", plan.as_ref())
            }
            Remedy::Apply | Remedy::WriteCommand if apply.is_none() => deferred(
                "save the plan, so that it can be applied",
                "",
                plan.as_ref(),
            ),
            Remedy::Apply | Remedy::WriteCommand => {
                deferred("apply the plan", "To apply it", apply.as_ref())
            }
            Remedy::NextStage => deferred(
                "apply the next stage",
                "The next stage",
                next_stage.as_ref(),
            ),
            Remedy::Undo => deferred("undo the restore", "To undo it", undo.as_ref()),
        }
    }

    fn has_flags_for(&self, fields: &Fields) -> bool {
        let command = &self.related.current.command;
        let mut names = fields.0.keys();
        names.all(|name| self.definition.command_has_flag(command, &flag_name(name)))
    }

    /// Builds the command for a request.
    fn request_command(&self, request: &Request) -> CommandLine {
        let mut line = CommandLine::from_request(request.clone());
        if line.revises_plan(&self.related.current) {
            line.save.clone_from(&self.related.current.save);
        }
        if !matches!(request, Request::Objects(_)) {
            return line;
        }
        // Requests never include the encryption keys, so carry that flag over from the current
        // command.
        let keys = self.related.current.value(flag::ENCRYPTION_CONFIG);
        line.flag(flag::ENCRYPTION_CONFIG, keys)
    }

    /// Builds a `recover` command with these flags.
    fn recover_command(&self, flags: &Recover) -> CommandLine {
        let mut line = CommandLine::recover(flags);
        // The stack is known to have a `recover` function only if the current command is
        // `recover --invoke`.
        if self.related.current.command == line.command {
            line.invoke = InvokePolicy::Inherit;
        }
        // Keep `--skip-store-check`, or the suggested command would be refused.
        let name = flag::SKIP_STORE_CHECK.as_str();
        if let Some(value) = self.related.current.flags.0.get(name) {
            line.flags.0.insert(name.to_owned(), value.clone());
        }
        line
    }

    /// Formats a command for the shell, including all inherited flags.
    pub(super) fn format_command(&self, line: &CommandLine) -> String {
        if *line == CommandLine::help(&line.command) {
            return format!("etcd-backup {} --help", line.command);
        }
        let invokes = match line.invoke {
            InvokePolicy::Inherit => self.options.invoke,
            InvokePolicy::IfDeployed => self.options.invoke || self.has_stack,
            InvokePolicy::Always => true,
            InvokePolicy::Never => false,
        };
        let mut args = vec![format!("etcd-backup {}", line.command)];
        if let Some(input) = &line.input {
            args.push(shell_quote(input).into_owned());
        }
        args.extend(format_flags(&line.flags));
        // A deployed function has its own settings.
        if !invokes {
            args.extend(self.settings_flags(&line.command));
        }
        if let Some(file) = line.save_path() {
            args.push(format_flag("save", &file));
        }
        args.extend(self.profile_and_region());
        if let Some(prefix) = &self.options.name_prefix {
            args.push(format_flag("name_prefix", prefix));
        }
        if invokes {
            args.push("--invoke".to_owned());
        }
        args.join(" ")
    }

    /// Returns the setting overrides that `command` accepts, as flags.
    fn settings_flags(&self, command: &str) -> Vec<String> {
        let mut flags = Vec::new();
        for (name, value) in &self.settings {
            if self.definition.command_has_flag(command, &flag_name(name)) {
                flags.push(format_flag(name, value));
            }
        }
        flags
    }

    /// Returns `--profile` and `--region`, if given. The AWS CLI accepts the same flags.
    fn profile_and_region(&self) -> Vec<String> {
        let mut flags = Vec::new();
        if let Some(profile) = &self.options.profile {
            flags.push(format_flag("profile", profile));
        }
        if let Some(region) = &self.options.region {
            flags.push(format_flag("region", region));
        }
        flags
    }

    /// Formats a command for another tool. kops, Terraform and kubectl's credential plugins take
    /// the region from the cluster's configuration, and the profile only from the environment.
    fn format_external_command(&self, command: &Shell) -> String {
        match (command.tool, &self.options.profile) {
            (Tool::Aws, _) => {
                let mut args = vec![command.to_string()];
                args.extend(self.profile_and_region());
                args.join(" ")
            }
            (Tool::Kops | Tool::Kubectl | Tool::Terraform, Some(profile)) => {
                format!("AWS_PROFILE={} {command}", shell_quote(profile))
            }
            (Tool::Kops | Tool::Kubectl | Tool::Terraform, None) | (Tool::Etcdctl, _) => {
                command.to_string()
            }
        }
    }
}
