//! A backup's metadata file.

use serde::Serialize;

use super::cluster_spec::{ClusterSpec, ClusterSpecJson};
use super::encode_message;
use super::error::ProtoJsonError;
use super::message::ProtoJsonMessage;

/// The contents of a backup's metadata file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BackupMeta {
    /// The etcd version with which to restore the backup.
    pub etcd_version: String,
    /// The backup time, in seconds since the Unix epoch.
    pub timestamp: i64,
    /// The etcd cluster's spec at the time of the backup.
    pub spec: Option<ClusterSpec>,
}

impl BackupMeta {
    /// Parses `_etcd_backup.meta`. Fails if the version is missing, because etcd-manager could not
    /// restore such a backup.
    pub fn parse(bytes: &[u8]) -> Result<Self, ProtoJsonError> {
        let mut message = ProtoJsonMessage::parse(bytes)?;
        let etcd_version = message
            .take_field("etcdVersion", "etcd_version")?
            .into_string("etcdVersion")?;
        let timestamp = message
            .take_field("timestamp", "timestamp")?
            .into_integer("timestamp")?;
        let spec = message
            .take_field("clusterSpec", "cluster_spec")?
            .into_message("clusterSpec")?;
        message.finish()?;
        if etcd_version.is_empty() {
            return Err(ProtoJsonError::MissingField("etcdVersion"));
        }
        Ok(Self {
            etcd_version,
            timestamp,
            spec: spec.map(ClusterSpec::from_message).transpose()?,
        })
    }

    /// Serializes the metadata exactly as etcd-manager would.
    #[must_use]
    pub fn to_bytes(&self) -> Vec<u8> {
        let timestamp = match self.timestamp {
            0 => None,
            seconds => Some(seconds.to_string()),
        };
        let cluster_spec = self.spec.as_ref().map(ClusterSpec::as_json);
        encode_message(&BackupMetaJson {
            etcd_version: &self.etcd_version,
            timestamp,
            cluster_spec,
        })
    }
}

/// The JSON form of a backup's metadata, with fields in protobuf field number order.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct BackupMetaJson<'a> {
    etcd_version: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    timestamp: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    cluster_spec: Option<ClusterSpecJson<'a>>,
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::etcd_manager::protobuf_json::error::MAX_MESSAGE_BYTES;

    /// A metadata file written by etcd-manager v3.0.20260707.
    const SAMPLE_JSON: &str = "{\n  \"etcdVersion\": \"3.6.12\",\n  \"timestamp\": \"1795686089\",\n  \"clusterSpec\": {\n    \
                        \"memberCount\": 3,\n    \"etcdVersion\": \"3.6.12\"\n  }\n}";

    fn sample_meta() -> BackupMeta {
        let spec = ClusterSpec {
            members: 3,
            etcd_version: "3.6.12".to_owned(),
        };
        BackupMeta {
            etcd_version: "3.6.12".to_owned(),
            timestamp: 1_795_686_089,
            spec: Some(spec),
        }
    }

    #[test]
    fn encoding_matches_etcd_manager_exactly() {
        assert_eq!(sample_meta().to_bytes(), SAMPLE_JSON.as_bytes());
        assert_eq!(SAMPLE_JSON.len(), 132);
        assert_eq!(BackupMeta::parse(SAMPLE_JSON.as_bytes()), Ok(sample_meta()));
        let spaced = SAMPLE_JSON.replace(": ", ":  ");
        assert_eq!(
            BackupMeta::parse(spaced.as_bytes()),
            Ok(sample_meta()),
            "extra whitespace should be accepted"
        );
    }

    #[test]
    fn accepts_same_input_as_etcd_manager() {
        let spec = r#"{"memberCount": 3, "etcdVersion": "3.6.12"}"#;
        for (accepted, timestamp, has_spec) in [
            (r#"{"etcdVersion": "3.6.12"}"#.to_owned(), 0, false),
            (
                r#"{"etcd_version": "3.6.12", "timestamp": 1795686089}"#.to_owned(),
                1_795_686_089,
                false,
            ),
            (
                r#"{"etcdVersion": "3.6.12", "timestamp": 1795686089.0}"#.to_owned(),
                1_795_686_089,
                false,
            ),
            (
                r#"{"etcdVersion": "3.6.12", "timestamp": "1e3"}"#.to_owned(),
                1000,
                false,
            ),
            (
                r#"{"etcdVersion": "3.6.12", "timestamp": "-5", "clusterSpec": null}"#.to_owned(),
                -5,
                false,
            ),
            (
                format!(
                    r#"{{"etcdVersion": "3.6.12", "timestamp": null, "cluster_spec": {spec}}}"#
                ),
                0,
                true,
            ),
        ] {
            let read = BackupMeta::parse(accepted.as_bytes()).expect(&accepted);
            let found = (
                read.etcd_version.as_str(),
                read.timestamp,
                read.spec == sample_meta().spec,
            );
            assert_eq!(found, ("3.6.12", timestamp, has_spec), "{accepted}");
        }
        let bare = r#"{"etcdVersion": "3.6.12", "clusterSpec": {}}"#;
        let read = BackupMeta::parse(bare.as_bytes()).expect("an empty spec should parse");
        let written = "{\n  \"etcdVersion\": \"3.6.12\",\n  \"clusterSpec\": {}\n}";
        assert_eq!(
            read.to_bytes(),
            written.as_bytes(),
            "empty and zero fields should be omitted"
        );
    }

    #[test]
    fn rejects_same_input_as_etcd_manager() {
        for (invalid, reason) in [
            ("", "no JSON"),
            ("{}", "etcdVersion: is missing"),
            (
                r#"{"etcdVersion": "", "timestamp": "1"}"#,
                "etcdVersion: is missing",
            ),
            (r#"{"etcdVersion": null}"#, "etcdVersion: is missing"),
            (r#"{"etcdVersion": 3}"#, "etcdVersion: not a text"),
            (r#"{"etcdVersion": "3.6.12"} {}"#, "no JSON"),
            (
                r#"{"etcdVersion": "3.6.12", "revision": 4}"#,
                "`revision`, which etcd-manager does not know",
            ),
            (
                r#"{"etcdVersion": "3.6.12", "ETCDVERSION": null}"#,
                "`ETCDVERSION`, which etcd-manager does not know",
            ),
            (
                r#"{"etcdVersion": "3.6.12", "clusterSpec": {"x": 4}}"#,
                "`x`, which etcd-manager does not know",
            ),
            (
                r#"{"etcdVersion": "3.6.12", "clusterSpec": [3, "3.6.12"]}"#,
                "clusterSpec: not an object",
            ),
            (
                r#"{"etcdVersion": "3.6.12", "etcdVersion": "3.6.12"}"#,
                "etcdVersion: is there twice",
            ),
            (
                r#"{"etcd_version": null, "etcdVersion": "3.6.12"}"#,
                "etcdVersion: is there twice",
            ),
            (
                r#"{"etcdVersion": "3.6.12", "timestamp": 1, "timestamp": 1}"#,
                "timestamp: is there twice",
            ),
            ("[1]", "not a JSON object"),
            ("\"3.6.12\"", "not a JSON object"),
        ] {
            let error = BackupMeta::parse(invalid.as_bytes())
                .expect_err(invalid)
                .to_string();
            assert!(error.contains(reason), "{invalid}: {error}");
        }
        for timestamp in [
            r#""""#,
            r#""+1""#,
            r#""01""#,
            r#"" 1""#,
            r#""\"1\"""#,
            "1.5",
            "true",
            "9223372036854775808",
        ] {
            let invalid = format!(r#"{{"etcdVersion": "3.6.12", "timestamp": {timestamp}}}"#);
            let error = BackupMeta::parse(invalid.as_bytes())
                .expect_err(timestamp)
                .to_string();
            assert!(
                error.contains("timestamp: not a whole number"),
                "{timestamp}: {error}"
            );
        }
        assert_eq!(
            BackupMeta::parse(&vec![b' '; MAX_MESSAGE_BYTES + 1]),
            Err(ProtoJsonError::TooLarge(MAX_MESSAGE_BYTES + 1))
        );
        assert!(
            BackupMeta::parse(&vec![b'['; MAX_MESSAGE_BYTES]).is_err(),
            "deep nesting should fail without a stack overflow"
        );
        let long = format!(r#"{{"{}": 1}}"#, "a\u{202e}".repeat(1000));
        let message = BackupMeta::parse(long.as_bytes())
            .expect_err("the unknown field should be rejected")
            .to_string();
        assert!(message.is_ascii() && message.len() < 500, "{message}");
    }

    proptest! {
        #[test]
        fn metadata_round_trips(version in "\\PC{1,20}", timestamp: i64, members: Option<i32>) {
            let spec = members.map(|members| ClusterSpec { members, etcd_version: version.clone() });
            let meta = BackupMeta { etcd_version: version, timestamp, spec };
            prop_assert_eq!(BackupMeta::parse(&meta.to_bytes()), Ok(meta));
        }

        #[test]
        fn parsing_mutated_metadata_never_panics(at in 0..SAMPLE_JSON.len(), text in "[\\[\\]{}\":,0-9a-zA-Z\\\\ ]{0,9}") {
            let changed = format!("{}{text}{}", &SAMPLE_JSON[..at], &SAMPLE_JSON[at..]);
            let _ = BackupMeta::parse(changed.as_bytes());
        }
    }
}
