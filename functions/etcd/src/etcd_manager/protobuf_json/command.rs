//! The commands for etcd-manager.

use jiff::Timestamp;
use serde::Serialize;

use super::cluster_spec::{ClusterSpec, ClusterSpecJson};
use super::encode_message;
use crate::etcd_manager::name::BackupName;

/// Builds the command file that makes etcd-manager restore a backup, in the format that
/// etcd-manager-ctl writes. `spec` should come from `control/etcd-cluster-spec`.
#[must_use]
pub fn restore_command(spec: &ClusterSpec, backup: &BackupName, now: Timestamp) -> Vec<u8> {
    let restore_backup = RestoreBackupJson {
        cluster_spec: spec.as_json(),
        backup: backup.as_str(),
    };
    encode_message(&CommandJson {
        timestamp: now.as_nanosecond().to_string(),
        restore_backup,
    })
}

/// The JSON form of a command, with fields in protobuf field number order. The timestamp is in
/// nanoseconds since the Unix epoch.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct CommandJson<'a> {
    timestamp: String,
    restore_backup: RestoreBackupJson<'a>,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct RestoreBackupJson<'a> {
    cluster_spec: ClusterSpecJson<'a>,
    backup: &'a str,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn restore_command_matches_etcd_manager_ctl() {
        let spec = ClusterSpec {
            members: 3,
            etcd_version: "3.6.12".to_owned(),
        };
        let backup =
            BackupName::parse("2026-11-23T02:00:00Z-000001").expect("the name should parse");
        let command = restore_command(
            &spec,
            &backup,
            "2026-11-23T03:00:00.000000007Z"
                .parse()
                .expect("the time should parse"),
        );
        let expected = "{\n  \"timestamp\": \"1795402800000000007\",\n  \"restoreBackup\": {\n    \"clusterSpec\": {\n      \
                        \"memberCount\": 3,\n      \"etcdVersion\": \"3.6.12\"\n    },\n    \
                        \"backup\": \"2026-11-23T02:00:00Z-000001\"\n  }\n}";
        assert_eq!(
            String::from_utf8(command).expect("the output should be UTF-8"),
            expected
        );
    }
}
