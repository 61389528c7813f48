//! The stack's Lambda functions that can return dashboard views.

/// A Lambda function that can return a dashboard view.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ViewFunction {
    Console,
    Plan,
    Recover,
    Restore,
    Verify,
}

impl ViewFunction {
    const ALL: [Self; 5] = [
        Self::Console,
        Self::Plan,
        Self::Recover,
        Self::Restore,
        Self::Verify,
    ];

    /// Returns the suffix of the function's name.
    pub(crate) fn suffix(self) -> &'static str {
        match self {
            Self::Console => "console",
            Self::Plan => "plan",
            Self::Recover => "recover",
            Self::Restore => "restore",
            Self::Verify => "verify",
        }
    }
}

/// The ARNs of the stack's functions. The functions are named `<prefix>-console`, `<prefix>-plan`
/// and so on, so every ARN can be derived from the invoked function's ARN. Deriving the ARNs needs
/// no configuration, and means that nobody can point a button at another function.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct FunctionArns {
    /// The shared ARN prefix: `arn:aws:lambda:<region>:<account>:function:<prefix>-`.
    arn_prefix: String,
    /// The function that was called.
    pub(crate) called: ViewFunction,
    /// Whether `recover` is known to exist. A stack has it only with `Recover=on`.
    pub(crate) has_recover: bool,
}

impl FunctionArns {
    /// Derives all ARNs from the ARN of the invoked function. Returns `None` if that function's
    /// name does not follow the naming scheme.
    pub(crate) fn from_invoked_arn(invoked: &str) -> Option<Self> {
        // Drop the ARN's optional eighth part, which is a function version or alias.
        let parts: Vec<&str> = invoked.splitn(8, ':').take(7).collect();
        let ["arn", _, "lambda", _, _, _, _] = parts[..] else {
            return None;
        };
        let unqualified = parts.join(":");
        ViewFunction::ALL.into_iter().find_map(|called| {
            let prefix = unqualified
                .strip_suffix(called.suffix())?
                .strip_suffix('-')?;
            Some(Self {
                arn_prefix: format!("{prefix}-"),
                called,
                has_recover: called == ViewFunction::Recover,
            })
        })
    }

    pub(crate) fn arn(&self, function: ViewFunction) -> String {
        format!("{}{}", self.arn_prefix, function.suffix())
    }

    pub(crate) fn region(&self) -> &str {
        self.arn_prefix.split(':').nth(3).unwrap_or_default()
    }

    /// Returns the name of the function with this suffix, for display.
    pub(crate) fn name(&self, suffix: &str) -> String {
        let prefix = self.arn_prefix.rsplit(':').next().unwrap_or_default();
        format!("{prefix}{suffix}")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const PLAN_ARN: &str =
        "arn:aws:lambda:eu-central-1:123456789012:function:etcd-volume-backup-plan";

    #[test]
    fn sibling_arns_are_derived_from_invoked_arn() {
        for invoked in [
            PLAN_ARN.to_owned(),
            format!("{PLAN_ARN}:live"),
            PLAN_ARN.replace("-plan", "-console"),
        ] {
            let functions = FunctionArns::from_invoked_arn(&invoked).expect("a managed snapshot");
            assert_eq!(
                functions.arn(ViewFunction::Restore),
                PLAN_ARN.replace("-plan", "-restore"),
                "{invoked}"
            );
            assert_eq!(
                functions.name(ViewFunction::Verify.suffix()),
                "etcd-volume-backup-verify"
            );
        }
    }

    #[test]
    fn unrecognized_arn_returns_none() {
        for invoked in [
            "",
            "etcd-volume-backup-plan",
            &PLAN_ARN.replace("-plan", ""),
            &PLAN_ARN.replace("lambda", "s3"),
        ] {
            assert_eq!(FunctionArns::from_invoked_arn(invoked), None, "{invoked}");
        }
    }
}
