//! Reads a configuration while ignoring invalid non-essential settings, so that a mistake in a
//! stack parameter does not block backups or restores.

use etcd_backup_contract::variable::{
    COPY_LABELS, COPY_RETENTION, EXCLUDE_CLUSTERS, MAX_PRUNE, PARKED_CLUSTERS, PRUNE, RETENTION,
    SNAPSHOT_LOCKS, SNAPSHOT_TAGS, VOLUME_TAGS,
};
use etcd_backup_core::model::ec2::patterns::{ClusterPatterns, salvage_valid_patterns};
use etcd_backup_core::model::ec2::required_tags;

use super::reader::{EnvConfig, InvalidConfiguration};

/// Returns whether the variable only affects pruning or extra tags, or has cluster patterns.
#[must_use]
pub fn is_non_essential(name: &str) -> bool {
    let variables = [
        RETENTION,
        COPY_RETENTION,
        PRUNE,
        MAX_PRUNE,
        SNAPSHOT_LOCKS,
        SNAPSHOT_TAGS,
        VOLUME_TAGS,
        COPY_LABELS,
        EXCLUDE_CLUSTERS,
        PARKED_CLUSTERS,
    ];
    variables.iter().any(|variable| variable.name == name)
}

/// A configuration, together with the invalid settings that were ignored.
pub struct LenientConfig<C> {
    /// The configuration with the invalid settings ignored.
    pub config: C,
    /// The invalid settings, if any.
    pub ignored: Option<InvalidConfiguration>,
}

impl<C: EnvConfig> LenientConfig<C> {
    /// Reads the configuration, using defaults for invalid variables that `may_ignore` accepts. A
    /// list of tags or patterns keeps its valid ones. If any other variable is invalid, returns an
    /// error that lists all invalid variables.
    pub fn read(
        lookup: impl Fn(&str) -> Option<String>,
        may_ignore: impl Fn(&str) -> bool,
    ) -> Result<Self, InvalidConfiguration> {
        let invalid = match C::read(&lookup) {
            Ok(config) => {
                return Ok(Self {
                    config,
                    ignored: None,
                });
            }
            Err(invalid) => invalid,
        };
        if !invalid.names.iter().all(|name| may_ignore(name)) {
            return Err(invalid);
        }
        let sanitized_lookup = |name: &str| {
            let is_invalid = invalid.names.iter().any(|other| other == name);
            if name == PRUNE.name {
                // Turn pruning off, because falling back to the default retention could delete
                // snapshots that the operator wanted to keep.
                Some("off".to_owned())
            } else if !is_invalid {
                lookup(name)
            } else if name == SNAPSHOT_TAGS.name || name == VOLUME_TAGS.name {
                lookup(name).map(|tags| required_tags::salvage_valid_tags(&tags))
            } else if name == EXCLUDE_CLUSTERS.name {
                lookup(name)
                    .map(|it| salvage_valid_patterns(&it, ClusterPatterns::parse_exclusions))
            } else if name == PARKED_CLUSTERS.name {
                lookup(name).map(|it| salvage_valid_patterns(&it, ClusterPatterns::parse))
            } else {
                None
            }
        };
        match C::read(sanitized_lookup) {
            Ok(mut config) => {
                config.note_invalid_setting();
                Ok(Self {
                    config,
                    ignored: Some(invalid),
                })
            }
            // An invalid variable has no default to fall back to, so it cannot be ignored.
            Err(_) => Err(invalid),
        }
    }
}
