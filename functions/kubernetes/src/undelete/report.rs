//! What has become of each object, or what would, and what a person should know.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use etcd_backup_core::contract::objects::Named;
use etcd_backup_core::model::ec2::printable;
use serde::Serialize;

use crate::Identity;
use crate::object::NoObject;

/// The most objects that a warning names.
const MOST_NAMED: usize = 50;

/// The result of `undelete`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct Report {
    /// Created by this run, or begun by an earlier one.
    pub created: Vec<Named>,
    /// Replaced, because of `--overwrite`.
    pub replaced: Vec<Named>,
    /// The cluster has them, and they were not touched.
    pub existing: Vec<Named>,
    /// They need not come back.
    pub left_out: Vec<Explained>,
    /// They should come back, and have not.
    pub failed: Vec<Explained>,
    /// What does not come back as it was.
    pub warnings: Vec<String>,
}

/// An object, and why it has not come back.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Explained {
    /// The object.
    #[serde(flatten)]
    pub object: Named,
    /// The reason, and the way on.
    pub why: String,
}

/// What becomes of an object.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Fate {
    Created,
    Replaced,
    Existing,
    LeftOut(Needless),
    Failed(Obstacle),
}

/// Why an object need not come back.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub(super) enum Needless {
    #[error("the cluster makes it itself")]
    Automatic,
    #[error("its owner makes it again if it is needed")]
    Owned,
    #[error("it had ended, and would run again")]
    Ended,
    #[error("it had ended, and its ttlSecondsAfterFinished have passed")]
    Expired,
    #[error(
        "its policy was to delete its disk with its claim. If the disk still exists, ask for the \
         volume by --name"
    )]
    DiskDeleted,
}

/// Why an object has not come back. Others' words in it are made printable at the end.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(super) enum Obstacle {
    #[error("{0}")]
    Unread(NoObject),
    #[error("{0} is still being deleted. Wait until it is gone, or remove what holds it: {1}")]
    Leaving(Identity, String),
    #[error("the cluster does not serve {0}. Take it with `objects get`, and convert it")]
    Unserved(String),
    #[error("it needs {0}, which has not come back")]
    Needs(Identity),
    #[error("it is held back until {0} is there, because it might make that anew")]
    HeldBack(Identity),
    #[error(
        "a claim cannot get another volume, and undelete never deletes one. Its volume was {0}"
    )]
    OtherVolume(String),
    #[error("the API server refused it: {0}")]
    Refused(String),
    #[error("no controller has taken it up. Check that kube-controller-manager runs")]
    NoController,
    #[error("the API server does not serve this definition: {0}")]
    NotEstablished(String),
    #[error("somebody has deleted it again")]
    DeletedAgain,
    #[error("the run has stopped: {0}")]
    Stopped(String),
}

/// What is not as it was. The most harmful comes first.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, thiserror::Error)]
pub(super) enum Caution {
    #[error(
        "these were already being deleted, so the snapshot may lack what they held. Take an \
         earlier one too"
    )]
    Leaving,
    #[error(
        "these claims get new, empty volumes, although their old ones still exist with the policy \
         Delete. To save the data of one, first set its spec.persistentVolumeReclaimPolicy to \
         Retain, and undelete the claim only then"
    )]
    DoomedVolume,
    #[error("these claims get new, empty volumes, because the policy of their old ones was Delete")]
    NewVolume,
    #[error("these claims stay Pending, because other claims have taken their volumes")]
    VolumeTaken,
    #[error(
        "these were made anew, with other contents than they had. Only --overwrite replaces them, \
         and never a claim"
    )]
    MadeAnew,
    #[error(
        "Helm has moved on since these records, which stay as they are. `helm rollback` takes a \
         release back"
    )]
    NewerRelease,
    #[error(
        "these Jobs had not ended in the snapshot, so they run again, even if they have ended \
         since"
    )]
    RunsAgain,
    #[error("these have no owner now, because theirs stays gone")]
    OwnerGone,
    #[error("these Secrets get new tokens, which their users outside the cluster need")]
    NewToken,
    #[error("these Services may get new load balancers, with other addresses")]
    LoadBalancer,
    #[error("these Services have another address or node port, because theirs was taken")]
    OtherAddress,
    #[error("the tokens that were issued for these accounts no longer work")]
    OldTokens,
    #[error(
        "these definitions kept unknown fields in a way that v1 forbids, so their schemas say \
         that now"
    )]
    Schema,
    #[error("this version does not know {0}, so that is missing here")]
    UnknownField(String),
    #[error("the snapshot has none of these kinds that fits")]
    NoSuchKind,
    #[error("these exist, but wait for what has failed. The next run finishes them")]
    Unfinished,
}

/// Each caution with its objects.
#[derive(Debug, Clone, Default)]
pub(super) struct Cautions(BTreeMap<Caution, BTreeSet<String>>);

impl Cautions {
    pub(super) fn add(&mut self, caution: Caution, object: impl fmt::Display) {
        self.0
            .entry(caution)
            .or_default()
            .insert(object.to_string());
    }

    pub(super) fn extend(&mut self, Self(more): Self) {
        for (caution, objects) in more {
            self.0.entry(caution).or_default().extend(objects);
        }
    }
}

impl Report {
    pub(super) fn of(
        fates: impl IntoIterator<Item = (Identity, Fate)>,
        Cautions(cautions): &Cautions,
    ) -> Self {
        let mut fates: Vec<_> = fates.into_iter().collect();
        fates.sort_by_cached_key(|(object, _)| (object.kind.rank(), object.clone()));
        let safe = |text: &dyn fmt::Display| printable::sentence(&text.to_string()).to_string();
        let mut report = Self::default();
        for (object, fate) in fates {
            let object = Named::from(object);
            match fate {
                Fate::Created => report.created.push(object),
                Fate::Replaced => report.replaced.push(object),
                Fate::Existing => report.existing.push(object),
                Fate::LeftOut(why) => report.left_out.push(Explained {
                    object,
                    why: safe(&why),
                }),
                Fate::Failed(why) => report.failed.push(Explained {
                    object,
                    why: safe(&why),
                }),
            }
        }
        for (caution, objects) in cautions {
            let named: Vec<String> = objects.iter().map(|object| safe(object)).collect();
            report.warnings.push(format!(
                "{}: {}",
                safe(caution),
                printable::first_of(&named, MOST_NAMED, ", ")
            ));
        }
        report
    }
}
