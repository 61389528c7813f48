//! The configuration of `export`.

use etcd_backup_contract::variable::{self, EnvVariable};
use etcd_backup_core::export::{ExportPolicy, ExportSettings};
use etcd_backup_etcd::etcd_manager::StoreTemplate;

use super::reader::{ConfigReader, EnvConfig, InvalidConfiguration, SharedConfig};

/// The values of `EXPORT`.
const EXPORT_MODES: &[(&str, ExportPolicy)] = &[
    ("off", ExportPolicy::Off),
    ("daily", ExportPolicy::Daily),
    ("all", ExportPolicy::All),
];

/// The configuration of `export`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ExportConfig {
    /// The settings common to all functions.
    pub shared: SharedConfig,
    /// Settings from `CLUSTERS` and `EXPORT`.
    pub settings: ExportSettings,
    /// The backup store's location template, from `STORE`.
    pub store: StoreTemplate,
    /// The fallback region if S3 does not report the bucket's, from `STORE_REGION`.
    pub region: Option<String>,
    /// The store's KMS key, from `STORE_KMS_KEY`. `None` uses the bucket's default encryption.
    pub kms_key: Option<String>,
    /// A separate store for exports, from `EXPORT_STORE`. `None` if that is empty or equal to
    /// `STORE`.
    pub export_store: Option<StoreTemplate>,
    /// The export store's KMS key, from `EXPORT_STORE_KMS_KEY`.
    pub export_kms_key: Option<String>,
}

impl EnvConfig for ExportConfig {
    const VARIABLES: &[EnvVariable] = &[
        variable::STORE,
        variable::EXPORT,
        variable::STORE_REGION,
        variable::STORE_KMS_KEY,
        variable::EXPORT_STORE,
        variable::EXPORT_STORE_KMS_KEY,
    ];

    fn read(lookup: impl Fn(&str) -> Option<String>) -> Result<Self, InvalidConfiguration> {
        let mut reader = ConfigReader::new(lookup);
        let store = StoreTemplate::parse(&reader.raw_value(variable::STORE));
        let store = reader.check(variable::STORE.name, store);
        let exports = reader.keyword(variable::EXPORT, EXPORT_MODES);
        let region = reader.optional(
            variable::STORE_REGION,
            "a region name, such as eu-central-1",
            |c| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-',
        );
        let [kms_key, export_kms_key] = [variable::STORE_KMS_KEY, variable::EXPORT_STORE_KMS_KEY]
            .map(|key| reader.kms_key(key));
        let export_store = match reader.raw_value(variable::EXPORT_STORE).trim() {
            "" => None,
            location => reader.check(variable::EXPORT_STORE.name, StoreTemplate::parse(location)),
        };
        let export_store = export_store.filter(|separate| Some(separate) != store.as_ref());
        if export_kms_key.is_some() && export_store.is_none() {
            let reason = "requires a separate EXPORT_STORE. For STORE, use STORE_KMS_KEY";
            reader.check::<()>(variable::EXPORT_STORE_KMS_KEY.name, Err(reason));
        }
        match (reader.shared(), store, exports) {
            (Some(shared), Some(store), Some(exports)) if !reader.has_errors() => {
                let settings = ExportSettings {
                    clusters: shared.clusters.clone(),
                    exports,
                };
                Ok(Self {
                    shared,
                    settings,
                    store,
                    region,
                    kms_key,
                    export_store,
                    export_kms_key,
                })
            }
            _ => Err(reader.into_error()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const STORE: &str = "s3://state-store/{cluster}/backups/etcd/{etcd_cluster}";

    fn read_config(variable: &str, value: &str) -> Result<ExportConfig, String> {
        let find = |name: &str| match name {
            _ if name == variable => Some(value.to_owned()),
            "STORE" => Some(STORE.to_owned()),
            _ => None,
        };
        ExportConfig::read(find).map_err(|error| error.to_string())
    }

    #[test]
    fn only_store_is_required() {
        let config = read_config("STORE", STORE).expect("STORE alone should be sufficient");
        assert_eq!(
            (config.settings.exports, config.region, config.kms_key),
            (ExportPolicy::Off, None, None)
        );
        assert_eq!(
            read_config("EXPORT", "daily").map(|config| config.settings.exports),
            Ok(ExportPolicy::Daily)
        );
        assert_eq!(
            read_config("STORE_REGION", "eu-west-1").map(|config| config.region),
            Ok(Some("eu-west-1".to_owned()))
        );
        assert_eq!(
            read_config("STORE_REGION", "").map(|config| config.region),
            Ok(None),
            "an empty STORE_REGION should count as unset"
        );
    }

    #[test]
    fn error_names_invalid_variable() {
        for (variable, value) in [
            ("STORE", ""),
            ("STORE", "s3://b"),
            ("EXPORT", "weekly"),
            ("STORE_REGION", "Frankfurt"),
            ("STORE_KMS_KEY", "a b"),
        ] {
            let reason = read_config(variable, value).expect_err(value);
            assert!(reason.starts_with(&format!("{variable}: ")), "{reason}");
        }
    }
}
