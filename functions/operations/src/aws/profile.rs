//! The profile of a person's AWS configuration, chosen as the AWS CLI chooses it.

use std::collections::BTreeSet;
use std::env;

use aws_config::profile::ProfileSet;

/// The variables that name a profile, in the order of version 2 of the AWS CLI
/// (`awscli/botocore/configprovider.py`). The SDK knows only the first.
const VARIABLES: [&str; 2] = ["AWS_PROFILE", "AWS_DEFAULT_PROFILE"];

/// The chosen profile.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Profile {
    /// `--profile` names it. Its credentials come before those of the environment.
    OfFlag(String),
    /// A variable names it. The credentials of the environment come first.
    OfVariable(String),
    /// Nothing names one.
    Default,
}

impl Profile {
    /// `flag` is the value of `--profile`.
    #[must_use]
    pub fn choose(flag: Option<&str>) -> Self {
        if let Some(name) = flag {
            return Self::OfFlag(name.to_owned());
        }
        VARIABLES
            .into_iter()
            .filter_map(|variable| env::var(variable).ok())
            .find(|name| !name.is_empty())
            .map_or(Self::Default, Self::OfVariable)
    }

    pub(super) fn name(&self) -> Option<&str> {
        match self {
            Self::OfFlag(name) | Self::OfVariable(name) => Some(name),
            Self::Default => None,
        }
    }

    /// Whether it is named, and no file has it. The SDK would then take other credentials, which may
    /// be those of another account.
    pub(super) async fn is_unknown(&self) -> bool {
        let (Some(name), Some(profiles)) = (self.name(), self.load().await) else {
            return false;
        };
        // The SDK skips a section with another name (`validate_identifier` in aws-runtime), but the
        // AWS CLI may have exported its credentials.
        let is_plain = name
            .chars()
            .all(|c| c.is_ascii_alphanumeric() || "_-/.%@:+".contains(c));
        profiles.is_empty() || (is_plain && profiles.get_profile(name).is_none())
    }

    /// The value of one of its settings.
    pub(super) async fn setting(&self, key: &str) -> Option<String> {
        Some(self.load().await?.get(key)?.to_owned())
    }

    /// Whether it has `mfa_serial`, or gets its credentials through a profile that has.
    pub(super) async fn needs_mfa(&self) -> bool {
        let Some(profiles) = self.load().await else {
            return false;
        };
        let mut seen = BTreeSet::new();
        let mut next = Some(profiles.selected_profile());
        // A profile may name itself as its source.
        while let Some(name) = next
            && seen.insert(name)
            && let Some(profile) = profiles.get_profile(name)
        {
            if profile.get("mfa_serial").is_some() {
                return true;
            }
            next = profile.get("source_profile");
        }
        false
    }

    #[allow(
        clippy::default_trait_access,
        reason = "these are the real files and variables, and the SDK hides their types"
    )]
    async fn load(&self) -> Option<ProfileSet> {
        let files = Default::default();
        let variables = Default::default();
        let paths = Default::default();
        let name = self.name().map(|name| name.to_owned().into());
        let profiles = aws_config::profile::load(&files, &variables, &paths, name);
        profiles.await.ok()
    }
}
