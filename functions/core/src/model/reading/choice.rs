//! The result of a choice.

use std::collections::BTreeMap;

use etcd_backup_contract::advice::Text;
use etcd_backup_contract::error::Refusal;
use etcd_backup_contract::position::DbPosition;
use etcd_backup_contract::text;
use etcd_backup_contract::warning::Warning;
use jiff::Timestamp;

use super::members::{PassedOver, Readable};
use crate::model::ec2::ids::{Member, MemberRef, SnapshotId};
use crate::model::ec2::slot::Slot;

/// A snapshot whose database could be read.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Candidate {
    /// The snapshot.
    pub snapshot: SnapshotId,
    /// Of which member.
    pub member_ref: MemberRef,
    /// Of which point.
    pub slot: Slot,
    /// The moment that it captured.
    pub started: Timestamp,
    /// How far its database has come, if that is known.
    pub position: Option<DbPosition>,
    /// Whether `verify` has found a restorable etcd in it.
    pub is_verified: bool,
}

impl From<Readable<'_>> for Candidate {
    fn from(Readable { snapshot, position }: Readable<'_>) -> Self {
        Self {
            snapshot: snapshot.id.clone(),
            member_ref: (*snapshot.member_ref).clone(),
            slot: snapshot.slot,
            started: snapshot.started,
            position,
            is_verified: snapshot.position().is_some(),
        }
    }
}

/// The snapshots to read, all of one recovery point.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ChosenSnapshots {
    /// The one with the newest data is first. Never empty.
    pub candidates: Vec<Candidate>,
    /// The other members of the point.
    pub passed_over: BTreeMap<Member, PassedOver>,
    /// Why the newer points were skipped, newest first.
    pub skipped: Vec<Refusal>,
    /// Why the best candidate may not have the newest data of the point's time.
    pub doubt: Option<Text>,
    /// About snapshots that are no part of any point.
    pub warnings: Vec<Warning>,
}

impl ChosenSnapshots {
    /// The candidate with the newest data.
    #[must_use]
    pub fn best(&self) -> &Candidate {
        &self.candidates[0]
    }

    /// Why there may be newer data than the best candidate has, one sentence for each reason.
    #[must_use]
    pub fn doubts(&self) -> Vec<Text> {
        let mut doubts: Vec<Text> = self.skipped.iter().map(newer_point_skipped).collect();
        for (member, why) in &self.passed_over {
            // Its revision may be the highest of all.
            if *why == PassedOver::LeftBehind {
                doubts.push(why.about(member));
            }
        }
        doubts.extend(self.doubt.clone());
        doubts
    }
}

/// The sentence about a point that is newer than the one that is read.
#[must_use]
pub fn newer_point_skipped(refusal: &Refusal) -> Text {
    text!["a newer recovery point was skipped: ", &refusal.message]
}

/// Why there is no choice, or none yet.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum NoChoice<Why> {
    /// The caller must look at these snapshots, and then ask again.
    Unseen(Vec<SnapshotId>),
    /// Nothing can be read.
    Refused(Why),
}

impl From<Refusal> for NoChoice<Refusal> {
    fn from(refusal: Refusal) -> Self {
        Self::Refused(refusal)
    }
}
