//! Selects the user's AWS profile in the same way as the AWS CLI.

use std::collections::BTreeSet;
use std::env;

use aws_config::profile::ProfileSet;

/// The environment variables that select a profile, in the precedence order of AWS CLI v2
/// (`awscli/botocore/configprovider.py`). The SDK only reads the first.
const PROFILE_ENV_VARS: [&str; 2] = ["AWS_PROFILE", "AWS_DEFAULT_PROFILE"];

/// The selected AWS profile, and how it was selected.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Profile {
    /// Selected with `--profile`. The profile's credentials override those in the environment.
    FromFlag(String),
    /// Selected with an environment variable. Credentials in the environment take precedence.
    FromEnv(String),
    /// No profile was specified.
    Default,
}

impl Profile {
    /// Selects the profile from the value of `--profile`, falling back to the environment.
    #[must_use]
    pub fn select(flag: Option<&str>) -> Self {
        if let Some(name) = flag {
            return Self::FromFlag(name.to_owned());
        }
        PROFILE_ENV_VARS
            .into_iter()
            .filter_map(|variable| env::var(variable).ok())
            .find(|name| !name.is_empty())
            .map_or(Self::Default, Self::FromEnv)
    }

    pub(super) fn name(&self) -> Option<&str> {
        match self {
            Self::FromFlag(name) | Self::FromEnv(name) => Some(name),
            Self::Default => None,
        }
    }

    /// Returns whether a profile was specified but is not in any configuration file. The SDK would
    /// then fall back to other credentials, possibly for another account.
    pub(super) async fn is_unknown(&self) -> bool {
        let (Some(name), Some(profiles)) = (self.name(), self.load().await) else {
            return false;
        };
        // The SDK skips profiles whose names have characters outside this set
        // (`validate_identifier` in aws-runtime). Do not report such a profile as unknown, because
        // the AWS CLI may have exported its credentials.
        let is_plain = name
            .chars()
            .all(|c| c.is_ascii_alphanumeric() || "_-/.%@:+".contains(c));
        profiles.is_empty() || (is_plain && profiles.get_profile(name).is_none())
    }

    /// Returns the value of a profile setting.
    pub(super) async fn setting(&self, key: &str) -> Option<String> {
        Some(self.load().await?.get(key)?.to_owned())
    }

    /// Returns whether this profile, or any in its `source_profile` chain, sets `mfa_serial`.
    pub(super) async fn needs_mfa(&self) -> bool {
        let Some(profiles) = self.load().await else {
            return false;
        };
        let mut seen = BTreeSet::new();
        let mut next = Some(profiles.selected_profile());
        // Guard against cycles, because a profile may name itself as its `source_profile`.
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
        reason = "the defaults use the real file system and environment; the SDK hides their types"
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
