//! Reads a configuration without its wrong settings, so that a mistake in a parameter of the stack
//! stops neither a backup nor a restore.

use etcd_backup_contract::variable::{
    COPY_LABELS, MAX_PRUNE, PRUNE, RETENTION, SNAPSHOT_TAGS, VOLUME_TAGS,
};
use etcd_backup_core::model::ec2::required_tags;

use super::reader::{Configuration, InvalidConfiguration};

/// Whether the variable only says what is pruned, or which extra tags are written.
#[must_use]
pub fn is_for_pruning_or_tags(name: &str) -> bool {
    let variables = [
        RETENTION,
        PRUNE,
        MAX_PRUNE,
        SNAPSHOT_TAGS,
        VOLUME_TAGS,
        COPY_LABELS,
    ];
    variables.iter().any(|variable| variable.name == name)
}

/// A configuration, and the wrong settings that it does without.
pub struct Lenient<C> {
    /// What is left without the wrong settings.
    pub config: C,
    /// The wrong settings, if there are any.
    pub ignored: Option<InvalidConfiguration>,
}

impl<C: Configuration> Lenient<C> {
    /// A wrong variable that may be ignored gets its default, but a list of tags keeps its valid
    /// ones. Any other wrong variable is an error, whose message names them all.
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
        let without_the_wrong = |name: &str| {
            let is_wrong = invalid.names.iter().any(|wrong| wrong == name);
            if name == PRUNE.name {
                // The default retention could delete what the operator wanted to keep.
                Some("off".to_owned())
            } else if !is_wrong {
                lookup(name)
            } else if name == SNAPSHOT_TAGS.name || name == VOLUME_TAGS.name {
                lookup(name).map(|tags| required_tags::valid_part(&tags))
            } else {
                None
            }
        };
        match C::read(without_the_wrong) {
            Ok(config) => Ok(Self {
                config,
                ignored: Some(invalid),
            }),
            // The variable has no default.
            Err(_) => Err(invalid),
        }
    }
}
