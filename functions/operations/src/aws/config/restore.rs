//! The configuration of `restore`, and of `plan`, which is the same binary.

use etcd_backup_contract::variable::{self, EnvVariable};
use etcd_backup_core::model::ec2::slot::SlotInterval;
use etcd_backup_core::model::settings::{ForeignSnapshots, RestoreSettings};

use super::reader::{
    ConfigReader, EnvConfig, InvalidConfiguration, SharedConfig, TagConfig, parse_period,
};

/// The modes that the function accepts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AllowedModes {
    /// All modes, as in the `restore` function.
    All,
    /// Only read-only modes, as in the `plan` function.
    ReadOnly,
}

impl AllowedModes {
    /// Returns the corresponding value of `MODES`.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::All => "all",
            Self::ReadOnly => "look",
        }
    }
}

/// The configuration of `restore`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RestoreConfig {
    /// The settings common to all functions.
    pub shared: SharedConfig,
    /// Settings from `CLUSTERS`, `MAX_SKEW`, `FOREIGN_SNAPSHOTS`, `VOLUME_TAGS` and `COPY_LABELS`.
    pub settings: RestoreSettings,
    /// The backup interval, from `SLOT`. Listings use it to decide whether the latest recovery
    /// point is stale.
    pub period: SlotInterval,
    /// The allowed modes, from `MODES`.
    pub modes: AllowedModes,
    /// Whether `RECOVER_FUNCTION` is set and empty, as in a stack with `Recover=off`.
    pub is_recover_off: bool,
}

impl EnvConfig for RestoreConfig {
    const VARIABLES: &[EnvVariable] = &[
        variable::MODES,
        variable::FOREIGN_SNAPSHOTS,
        variable::SLOT,
        variable::MAX_SKEW,
        variable::VOLUME_TAGS,
        variable::COPY_LABELS,
        variable::RECOVER_FUNCTION,
    ];

    fn read(lookup: impl Fn(&str) -> Option<String>) -> Result<Self, InvalidConfiguration> {
        let mut reader = ConfigReader::new(lookup);
        Self::from_reader(&mut reader).ok_or_else(|| reader.into_error())
    }
}

impl RestoreConfig {
    pub(super) fn from_reader(
        reader: &mut ConfigReader<impl Fn(&str) -> Option<String>>,
    ) -> Option<Self> {
        let modes =
            [AllowedModes::All, AllowedModes::ReadOnly].map(|modes| (modes.as_str(), modes));
        let modes = reader.keyword(variable::MODES, &modes);
        Self::with_modes(reader, modes)
    }

    /// Reads every variable except `MODES`. `modes` is `None` if that variable was invalid.
    fn with_modes(
        reader: &mut ConfigReader<impl Fn(&str) -> Option<String>>,
        modes: Option<AllowedModes>,
    ) -> Option<Self> {
        let foreign = [
            ForeignSnapshots::Off,
            ForeignSnapshots::Account,
            ForeignSnapshots::Any,
        ];
        let foreign = foreign.map(|option| (option.as_str(), option));
        let foreign = reader.keyword(variable::FOREIGN_SNAPSHOTS, &foreign);
        let shared = reader.shared();
        let period = reader.value(variable::SLOT, parse_period);
        let max_skew = reader.max_skew();
        let tagging = reader.tag_config(variable::VOLUME_TAGS);

        // Return early only after reading every variable, so that all errors are recorded.
        let shared = shared?;
        let TagConfig {
            required_tags,
            copy_labels,
        } = tagging?;
        let settings = RestoreSettings {
            clusters: shared.clusters.clone(),
            max_skew: max_skew?,
            foreign: foreign?,
            required_tags,
            copy_custom_tags: copy_labels,
        };
        Some(Self {
            shared,
            settings,
            period: period?,
            modes: modes?,
            is_recover_off: reader.is_set_to_empty(variable::RECOVER_FUNCTION),
        })
    }
}

/// The configuration of `plan`. It never reads `MODES`, so no value of that variable can allow
/// writes or make the configuration invalid.
#[derive(Debug)]
pub struct ReadOnlyRestoreConfig(RestoreConfig);

impl EnvConfig for ReadOnlyRestoreConfig {
    const VARIABLES: &[EnvVariable] = &[
        variable::FOREIGN_SNAPSHOTS,
        variable::SLOT,
        variable::MAX_SKEW,
        variable::VOLUME_TAGS,
        variable::COPY_LABELS,
        variable::RECOVER_FUNCTION,
    ];

    fn read(lookup: impl Fn(&str) -> Option<String>) -> Result<Self, InvalidConfiguration> {
        let mut reader = ConfigReader::new(lookup);
        RestoreConfig::with_modes(&mut reader, Some(AllowedModes::ReadOnly))
            .map(Self)
            .ok_or_else(|| reader.into_error())
    }
}

impl From<ReadOnlyRestoreConfig> for RestoreConfig {
    fn from(config: ReadOnlyRestoreConfig) -> Self {
        config.0
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read_config(variable: &str, value: Option<&str>) -> Result<RestoreConfig, String> {
        let find = |name: &str| {
            if name == variable {
                value.map(str::to_owned)
            } else {
                None
            }
        };
        RestoreConfig::read(find).map_err(|error| error.to_string())
    }

    #[test]
    fn allows_all_modes_unless_read_only() {
        let modes = |value| read_config("MODES", value).map(|config| config.modes);
        assert_eq!(modes(None), Ok(AllowedModes::All));
        assert_eq!(modes(Some("all")), Ok(AllowedModes::All));
        assert_eq!(modes(Some("look")), Ok(AllowedModes::ReadOnly));
    }

    #[test]
    fn read_only_config_ignores_modes() {
        for value in ["all", "look", "", "invalid"] {
            let lookup = |name: &str| (name == "MODES").then(|| value.to_owned());
            let config = RestoreConfig::from(ReadOnlyRestoreConfig::read(lookup).unwrap());
            assert_eq!(config.modes, AllowedModes::ReadOnly, "MODES={value}");
        }
    }

    #[test]
    fn foreign_snapshots_are_off_by_default() {
        let foreign =
            |value| read_config("FOREIGN_SNAPSHOTS", value).map(|config| config.settings.foreign);
        assert_eq!(foreign(None), Ok(ForeignSnapshots::Off));
        assert_eq!(foreign(Some("off")), Ok(ForeignSnapshots::Off));
        assert_eq!(foreign(Some("account")), Ok(ForeignSnapshots::Account));
        assert_eq!(foreign(Some("any")), Ok(ForeignSnapshots::Any));
    }

    #[test]
    fn parses_volume_tags_and_copy_labels() {
        let tags =
            |value| read_config("VOLUME_TAGS", value).map(|config| config.settings.required_tags);
        assert_eq!(tags(None).map(|tags| tags.len()), Ok(0));
        assert_eq!(
            tags(Some("CostCenter=42")),
            Ok([("CostCenter".to_owned(), "42".to_owned())].into())
        );
        assert!(
            tags(Some("k8s.io/role/master=1"))
                .unwrap_err()
                .starts_with("VOLUME_TAGS: ")
        );
        let custom_tags = |value| {
            read_config("COPY_LABELS", value).map(|config| config.settings.copy_custom_tags)
        };
        assert_eq!(
            (custom_tags(None), custom_tags(Some("off"))),
            (Ok(true), Ok(false))
        );
    }

    #[test]
    fn rejects_unknown_keywords() {
        for variable in ["MODES", "FOREIGN_SNAPSHOTS", "COPY_LABELS"] {
            for value in ["", "plan", "Look", "yes"] {
                assert!(
                    read_config(variable, Some(value))
                        .unwrap_err()
                        .starts_with(&format!("{variable}: ")),
                    "{value}"
                );
            }
        }
    }
}
