//! Commands of other tools.

use std::borrow::Cow;
use std::fmt;

use serde::{Deserialize, Serialize};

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

/// A command of another tool.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct Shell {
    /// The program.
    pub tool: Tool,
    /// Its arguments, without any quotes of a shell.
    pub arguments: Vec<String>,
}

impl Shell {
    /// A command with these arguments.
    pub fn new<T: ToString>(tool: Tool, arguments: impl IntoIterator<Item = T>) -> Self {
        Self {
            tool,
            arguments: arguments
                .into_iter()
                .map(|argument| argument.to_string())
                .collect(),
        }
    }

    /// The same command with one more flag.
    #[must_use]
    pub fn with(mut self, flag: &str) -> Self {
        self.arguments.push(flag.to_owned());
        self
    }
}

impl fmt::Display for Shell {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.tool.fmt(f)?;
        for argument in &self.arguments {
            write!(f, " {}", quoted(argument))?;
        }
        Ok(())
    }
}

/// The text as one word of a shell.
#[must_use]
pub fn quoted(text: &str) -> Cow<'_, str> {
    // shlex would also quote lists and pairs, which no shell changes unless they begin a command.
    let is_list = text
        .split([',', '='])
        .all(|part| shlex::try_quote(part).is_ok_and(|quoted| quoted == part));
    // No argument can have a NUL.
    if is_list {
        text.into()
    } else {
        shlex::try_quote(text).unwrap_or_else(|_| "''".into())
    }
}
