//! Parses the event fields that correspond to the CLI's flags.

use std::collections::BTreeSet;

use etcd_backup_contract::advice::{Text, field_error};
use etcd_backup_contract::recover::{Event, Recover};
use etcd_backup_contract::{field, text};
use jiff::Timestamp;

use crate::model::ec2::fields::with_field_name;
use crate::model::ec2::ids::{Cluster, EtcdCluster, Member};
use crate::model::ec2::scope::ClusterSet;
use crate::model::point::time_limit::{check_rollback_time, parse_at, typed_minute};
use crate::model::volume_plan::overrides::parse_kms_key;
use crate::recover::proposal::request::{RecoveryRequest, parse_initialization_rate};
use crate::recover::replacement::ReplacementRequest;

/// The validated options of a `recover` event.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct RecoverEventOptions {
    /// The cluster to recover, or `None` to use the only one.
    pub cluster: Option<Cluster>,
    /// The request to build the proposal from.
    pub request: RecoveryRequest,

    /// The member replacement to run instead of a recovery.
    pub replacement: Option<ReplacementRequest>,
}

impl RecoverEventOptions {
    /// Validates the event. `has_store` indicates whether the function is configured with the
    /// backup stores' location.
    pub fn from_event(
        event: &Event,
        clusters: &ClusterSet,
        has_store: bool,
        now: Timestamp,
    ) -> Result<Self, Text> {
        let cluster = event
            .cluster
            .as_ref()
            .map(|name| clusters.resolve(name.trim()))
            .transpose()?;
        let mut etcd_clusters = BTreeSet::new();
        for name in event.etcd_cluster.iter().flat_map(|names| names.split(',')) {
            etcd_clusters.insert(with_field_name(
                field!(recover.etcd_cluster),
                EtcdCluster::parse(name.trim()),
            )?);
        }
        let rate = event
            .initialization_rate
            .map(|rate| parse_initialization_rate(&rate.to_string()));
        let skips_store_check = event.skip_store_check == Some(true);
        let request = RecoveryRequest {
            etcd_clusters,
            at: parse_at(event.at.as_deref(), now)?,
            unlikely_time: check_rollback_time(event.at.as_deref(), now)
                .err()
                .filter(|_| event.id.is_none()),
            typed_minute: typed_minute(event.at.as_deref(), now).filter(|_| event.id.is_none()),
            initialization_rate: with_field_name(
                field!(recover.initialization_rate),
                rate.transpose(),
            )?,
            kms_key: with_field_name(
                field!(recover.kms_key),
                event.kms_key.as_deref().map(parse_kms_key).transpose(),
            )?,
            replace: event.replace == Some(true),
            again: event.again == Some(true),
            undo: event.undo == Some(true),
            lacks_store: !has_store && !skips_store_check,
            skip_store_check: skips_store_check,
            dry_run: event.dry_run == Some(true),
            allow_launch_failures: event.allow_launch_failures == Some(true),
            is_check: false,
            id: None,
        };
        check_undo(&request)?;

        Ok(Self {
            cluster,
            replacement: parse_replacement(event, &request)?,
            request,
        })
    }

    /// Returns the equivalent command, with the cluster and time resolved so that they keep their
    /// meaning later.
    #[must_use]
    pub fn command(&self, cluster: &Cluster) -> Recover {
        Recover {
            replace_member: self
                .replacement
                .as_ref()
                .map(|replacement| replacement.member.to_string()),
            ..self.request.to_command(cluster)
        }
    }

    /// Returns the flags that identify a confirmed plan, however its time was typed.
    #[must_use]
    pub fn flags(&self, cluster: &Cluster) -> Recover {
        Recover {
            at: self.request.at.map(|at| at.to_string()),
            ..self.command(cluster)
        }
    }
}

fn parse_replacement(
    event: &Event,
    request: &RecoveryRequest,
) -> Result<Option<ReplacementRequest>, Text> {
    let Some(member) = &event.replace_member else {
        return Ok(None);
    };
    let recovery_only = [
        (field!(recover.at), request.at.is_some()),
        (
            field!(recover.initialization_rate),
            request.initialization_rate.is_some(),
        ),
        (field!(recover.kms_key), request.kms_key.is_some()),
        (field!(recover.replace), request.replace),
        (field!(recover.again), request.again),
        (field!(recover.undo), request.undo),
        (
            field!(recover.skip_store_check),
            event.skip_store_check == Some(true),
        ),
        (
            field!(recover.allow_launch_failures),
            request.allow_launch_failures,
        ),
    ];
    if let Some((field, _)) = recovery_only.into_iter().find(|(_, is_given)| *is_given) {
        return Err(field_error(
            field,
            text!["cannot be combined with ", field!(recover.replace_member)],
        ));
    }
    Ok(Some(ReplacementRequest {
        member: with_field_name(field!(recover.replace_member), Member::parse(member.trim()))?,
        etcd_clusters: request.etcd_clusters.clone(),
        dry_run: request.dry_run,
    }))
}

fn check_undo(request: &RecoveryRequest) -> Result<(), Text> {
    let recovery_only = [
        (
            field!(recover.etcd_cluster),
            !request.etcd_clusters.is_empty(),
        ),
        (field!(recover.at), request.at.is_some()),
        (
            field!(recover.initialization_rate),
            request.initialization_rate.is_some(),
        ),
        (field!(recover.kms_key), request.kms_key.is_some()),
        (field!(recover.replace), request.replace),
        (field!(recover.again), request.again),
    ];
    for (field, is_given) in recovery_only {
        if request.undo && is_given {
            return Err(field_error(
                field,
                text![
                    "omit it, because ",
                    field!(recover.undo),
                    " applies to all of the last recovery"
                ],
            ));
        }
    }
    Ok(())
}
