//! Shell commands for external tools.

use std::borrow::Cow;
use std::fmt;

use serde::{Deserialize, Serialize};

use super::context::COMMAND_REGION;

names! {
    /// A program that the operator runs.
    pub enum Tool {
        /// The AWS CLI.
        Aws = "aws",
        /// etcdctl, which runs on a control-plane node.
        Etcdctl = "etcdctl",
        /// kops.
        Kops = "kops",
        /// kubectl.
        Kubectl = "kubectl",
        /// Terraform.
        Terraform = "terraform",
    }
}

/// A shell command for an external tool.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct Shell {
    /// The program.
    pub tool: Tool,
    /// The arguments, without shell quoting.
    pub arguments: Vec<String>,
}

impl Shell {
    /// Creates a command with these arguments.
    pub fn new<T: ToString>(tool: Tool, arguments: impl IntoIterator<Item = T>) -> Self {
        Self {
            tool,
            arguments: arguments
                .into_iter()
                .map(|argument| argument.to_string())
                .collect(),
        }
    }

    /// Appends a flag to the command.
    #[must_use]
    pub fn with_flag(mut self, flag: &str) -> Self {
        self.arguments.push(flag.to_owned());
        self
    }
}

impl fmt::Display for Shell {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.tool.fmt(f)?;
        for argument in &self.arguments {
            write!(f, " {}", shell_quote(argument))?;
        }
        let region = COMMAND_REGION.with_borrow(String::clone);
        if self.tool == Tool::Aws && !region.is_empty() {
            write!(f, " --region {}", shell_quote(&region))?;
        }
        Ok(())
    }
}

/// Quotes the text as a single shell argument, if necessary.
#[must_use]
pub fn shell_quote(text: &str) -> Cow<'_, str> {
    // shlex would also quote `a,b` and `key=value`, which are safe anywhere except at the start of
    // a command.
    let is_list = text
        .split([',', '='])
        .all(|part| shlex::try_quote(part).is_ok_and(|quoted| quoted == part));
    // Quoting fails only on a NUL byte, which an argument cannot contain.
    if is_list {
        text.into()
    } else {
        shlex::try_quote(text).unwrap_or_else(|_| "''".into())
    }
}
