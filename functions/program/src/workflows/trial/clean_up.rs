//! Deletes what trials made, and what others made from that.

use std::time::Duration;

use etcd_backup_core::model::trial::Belongings;
use tokio::time::sleep;

use crate::aws::ec2::Ec2;
use crate::aws::failure::Meaning;
use crate::operations::sink::{Progress, Sink};

/// An hourly backup can take a snapshot of a volume at any moment, and EC2 lists it some seconds
/// later.
const PAUSE: Duration = Duration::from_secs(3);
/// How many listings in a row must be empty, and how often AWS may deny a call.
const ENOUGH: usize = 3;
/// A new volume, or a snapshot that is being written, can take minutes until it can be deleted.
const LISTINGS: usize = 200;
/// How long EC2 may take to list a new volume. Only its snapshot leads to it, so that must stay
/// until then.
const UNTIL_LISTED: Duration = Duration::from_secs(30);

/// Returns the number of deleted volumes and snapshots. `is_listed`: EC2 has already shown all that
/// the trial made.
pub(super) async fn clean_up(
    ec2: &Ec2,
    mut belongings: Belongings,
    is_listed: bool,
    sink: &dyn Sink,
) -> Result<usize, String> {
    if !is_listed {
        sink.progress(Progress::Waiting(
            "EC2 may take half a minute to list what was just made",
        ));
        sleep(UNTIL_LISTED).await;
    }
    let (mut empty, mut denied, mut left, mut why) = (0, 0, Vec::new(), String::new());
    for _ in 0..LISTINGS {
        if denied == ENOUGH {
            break;
        }
        match ec2.around_trials(&belongings).await {
            Ok((volumes, snapshots)) => {
                let remains = belongings.learn(&volumes, &snapshots);
                empty = if remains.is_empty() { empty + 1 } else { 0 };
                if empty == ENOUGH {
                    return Ok(belongings.snapshots.len() + belongings.volumes.len());
                }
                let permit = ec2.permit().await;
                let mut failures = Vec::new();
                for snapshot in &remains.snapshots {
                    failures.extend(ec2.delete_snapshot(snapshot, &permit).await.err());
                }
                for volume in &remains.volumes {
                    failures.extend(ec2.delete_volume(volume, &permit).await.err());
                }
                denied += usize::from(
                    failures
                        .iter()
                        .any(|failure| failure.meaning == Meaning::Denied),
                );
                why = failures.pop().map_or(why, |failure| failure.to_string());
                let snapshots = remains.snapshots.iter().map(ToString::to_string);
                left = snapshots
                    .chain(remains.volumes.iter().map(ToString::to_string))
                    .collect();
            }
            Err(failure) => {
                empty = 0;
                denied += usize::from(failure.meaning == Meaning::Denied);
                why = failure.to_string();
            }
        }
        sink.progress(Progress::Waiting(
            "EC2 deletes the volumes and snapshots of the trial",
        ));
        sleep(PAUSE).await;
    }
    let left = if left.is_empty() {
        "What is left is not known".to_owned()
    } else {
        format!("Left: {}", left.join(", "))
    };
    Err(format!("{left}. {why}"))
}
