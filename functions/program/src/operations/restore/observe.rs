//! Observes the snapshots, the volumes around an etcd cluster, and the masters.

use etcd_backup_core::backup;
use etcd_backup_core::contract::warning::{Warning, WarningType};
use etcd_backup_core::model::ec2::ids::EtcdClusterId;
use etcd_backup_core::model::ec2::scope::Scope;
use etcd_backup_core::model::settings::RestoreSettings;
use etcd_backup_core::restore::{Observed, RestoreRequest, UndoRequest, WhichSnapshots, subject};
use futures::future::try_join_all;

use super::error::unobserved;
use crate::aws::ec2::Ec2;
use crate::operations::Stopped;

/// Observes what a plan needs.
pub(crate) async fn for_restore(
    ec2: &Ec2,
    request: &RestoreRequest,
    settings: &RestoreSettings,
) -> Result<Observed, Stopped> {
    // A later stage makes no volumes, so EBS's default does not matter to it.
    let is_apply = request
        .apply
        .as_ref()
        .is_some_and(|apply| !apply.is_later());
    match &request.which {
        WhichSnapshots::Point { etcd_cluster, .. } => {
            let scope = Scope::from(etcd_cluster);
            let snapshots = async {
                ec2.marked_snapshots(&scope, &ec2.permit().await)
                    .await
                    .map_err(unobserved)
            };
            let former = async { ec2.former_snapshots().await.map_err(unobserved) };
            let ((snapshots, unreadable), (former, _), mut observed) =
                tokio::try_join!(snapshots, former, around(ec2, etcd_cluster, is_apply))?;
            observed.warnings.extend(unreadable);
            observed.snapshots = snapshots;
            observed.snapshots.extend(former);
            observed.snapshots.sort_by(|a, b| a.id.cmp(&b.id));
            observed.snapshots.dedup_by(|a, b| a.id == b.id);
            Ok(observed)
        }
        WhichSnapshots::Set(set) => {
            let found = try_join_all(set.snapshots.values().map(|id| ec2.snapshot(id)));
            let found = async { found.await.map_err(unobserved) };
            let (found, mut observed) =
                tokio::try_join!(found, around(ec2, &set.etcd_cluster, is_apply))?;
            for (snapshots, unreadable) in found {
                observed.snapshots.extend(snapshots);
                observed.warnings.extend(unreadable);
            }
            Ok(observed)
        }
        WhichSnapshots::Snapshot(id, _) => {
            let (snapshots, unreadable) = ec2.snapshot(id).await.map_err(unobserved)?;
            let etcd_cluster = subject(request, &snapshots, &settings.clusters)?;
            let mut observed = around(ec2, &etcd_cluster, is_apply).await?;
            observed.warnings.extend(unreadable);
            observed.snapshots = snapshots;
            Ok(observed)
        }
    }
}

/// Observes what an undo needs. If its event names no old volumes, as in version 0.1, the snapshots
/// of the new ones show which these are.
pub(crate) async fn for_undo(ec2: &Ec2, request: &UndoRequest) -> Result<Observed, Stopped> {
    let mut observed = around(ec2, &request.etcd_cluster, false).await?;
    if request.old_volumes.is_none() {
        let made = observed
            .volumes
            .iter()
            .filter(|volume| request.volumes.values().any(|id| *id == volume.id));
        let snapshots = made.filter_map(|volume| volume.snapshot.clone()).collect();
        observed.snapshots = ec2
            .account_snapshots(&snapshots, &ec2.permit().await)
            .await
            .map_err(unobserved)?
            .0;
    }
    Ok(observed)
}

/// Observes what a list needs, and says whether that includes the volumes. Without them, the list
/// lacks the unfinished restores and the losses.
pub(crate) async fn for_list(ec2: &Ec2) -> Result<(backup::Observed, bool), Stopped> {
    let volumes = async { ec2.etcd_volumes(&ec2.permit().await).await };
    let (snapshots, volumes) = tokio::join!(Box::pin(ec2.etcd_snapshots()), volumes);
    let (snapshots, mut unreadable) = snapshots.map_err(unobserved)?;
    let has_volumes = volumes.is_ok();
    let (volumes, of_volumes) = volumes.unwrap_or_else(|failure| {
        let message = format!(
            "the volumes could not be listed, so losses and unfinished restores are not shown: \
             {failure}"
        );
        (
            Vec::new(),
            vec![Warning::new(WarningType::AnswerIncomplete, message)],
        )
    });
    unreadable.extend(of_volumes);
    Ok((
        backup::Observed {
            volumes,
            snapshots,
            unreadable,
            ..backup::Observed::default()
        },
        has_volumes,
    ))
}

/// Observes the volumes, the masters and EBS's default for encryption. A restore is also possible
/// without the latter two. Its steps then name no master, and its plan says nothing about
/// encryption. But an apply must see the same default as its plan did. Otherwise it would look as
/// if something had changed, and would have to be undone.
pub(crate) async fn around(
    ec2: &Ec2,
    etcd_cluster: &EtcdClusterId,
    is_apply: bool,
) -> Result<Observed, Stopped> {
    let masters = async {
        ec2.masters(&etcd_cluster.cluster, &ec2.permit().await)
            .await
    };
    let (volumes, masters, encryption) = tokio::join!(
        ec2.volumes_around(etcd_cluster),
        masters,
        ec2.default_encryption()
    );
    let (volumes, mut warnings) = volumes.map_err(unobserved)?;
    let (masters, unreadable) = masters.unwrap_or_else(|failure| {
        let message = format!(
            "the control-plane nodes could not be listed, so the steps do not name them: {failure}"
        );
        (
            Vec::new(),
            vec![etcd_cluster.warning(WarningType::AnswerIncomplete, message)],
        )
    });
    warnings.extend(unreadable);
    if let Err(failure) = &encryption
        && is_apply
        && failure.is_passing()
    {
        return Err(unobserved(failure.clone()));
    }
    let encryption = encryption.inspect_err(|failure| {
        let message = format!(
            "EBS's default for encryption could not be read, so the plan assumes that it is off: \
             {failure}"
        );
        warnings.push(etcd_cluster.warning(WarningType::AnswerIncomplete, message));
    });
    Ok(Observed {
        volumes,
        masters,
        encryption: encryption.ok(),
        warnings,
        ..Observed::default()
    })
}
