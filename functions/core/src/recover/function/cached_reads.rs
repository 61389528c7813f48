//! State that one invocation passes to the next, because it cannot be obtained by listing AWS
//! resources. Snapshots are immutable, so results read from them stay valid.

use std::collections::{BTreeMap, BTreeSet};

use etcd_backup_contract::advice::Text;
use etcd_backup_contract::findings::{Findings, Layout};
use etcd_backup_contract::position::Ancestry;
use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use crate::model::ec2::ids::{SnapshotId, VolumeId};
use crate::model::ec2::tags;
use crate::model::recovery::storage::RecordTags;
use crate::model::restore_tags::id::RestoreId;
use crate::model::survivor_rebuild::AncestryQuery;
use crate::recover::observed::ObservedCluster;
use crate::recover::observed::client_tokens::SentTokens;
use crate::recover::replacement::ReplacementPlan;

/// The cached subset of [`ObservedCluster`], where the fields are documented. A stack can be
/// updated during an execution, so later versions must be able to deserialize this.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct CachedReads {
    #[serde(rename = "found")]
    findings: BTreeMap<SnapshotId, CachedFindings>,
    last_writes: BTreeMap<SnapshotId, Option<Timestamp>>,
    ancestries: Vec<(AncestryQuery, Ancestry)>,
    has_waited_for_survivors: bool,
    created: BTreeMap<SnapshotId, VolumeId>,
    #[serde(skip_serializing_if = "SentTokens::is_empty")]
    sent_tokens: SentTokens,
    not_snapshotted: BTreeSet<VolumeId>,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    unreadable_survivors: BTreeMap<SnapshotId, Text>,
    #[serde(rename = "settled_probes")]
    attempted_deletions: BTreeSet<SnapshotId>,
    /// The recovery record's tags, cached because the next listing may not show the latest
    /// milestone yet.
    record: Option<RecordTags>,
    /// The confirmed plan of a member replacement, which has no record.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub replacement: Option<ReplacementPlan>,
}

/// Serializable findings, including the fields that their public JSON omits.
#[derive(Debug, Clone, Serialize, Deserialize)]
struct CachedFindings {
    #[serde(rename = "shown")]
    public: Findings,
    quarantined: bool,
    has_alarm: bool,
    snapshot_index: u64,
    layout: Option<Layout>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    has_learner: bool,
}

impl CachedReads {
    /// Collects the state that a plan invocation passes on.
    #[must_use]
    pub fn for_plan(observed: &ObservedCluster) -> Self {
        Self {
            findings: observed
                .findings
                .iter()
                .map(|(id, findings)| (id.clone(), findings.into()))
                .collect(),
            last_writes: observed.last_writes.clone(),
            ancestries: observed.ancestries.clone().into_iter().collect(),
            has_waited_for_survivors: observed.has_waited_for_survivors,
            not_snapshotted: observed.not_snapshotted.clone(),
            unreadable_survivors: observed.unreadable_survivors.clone(),
            ..Self::default()
        }
    }

    /// Collects the state that an execution step of this recovery passes on.
    #[must_use]
    pub fn for_step(observed: &ObservedCluster, recovery: &RestoreId) -> Self {
        let anchor = observed
            .record(recovery)
            .and_then(|record| observed.snapshot(&record.anchor));
        let record = anchor.map(|anchor| {
            let mut tags = anchor.tags.clone();
            tags.retain(|key, _| key.starts_with(tags::RECOVERY_PREFIX));
            RecordTags {
                snapshot: anchor.id.clone(),
                tags,
            }
        });
        Self {
            created: observed.created.clone(),
            sent_tokens: observed.sent_tokens.clone(),
            attempted_deletions: observed.attempted_deletions.clone(),
            record,
            ..Self::for_plan(observed)
        }
    }

    /// Adds the plan of a member replacement.
    #[must_use]
    pub fn with_replacement(self, plan: ReplacementPlan) -> Self {
        Self {
            replacement: Some(plan),
            ..self
        }
    }

    /// Merges the cached state into a fresh observation.
    pub fn merge_into(self, observed: &mut ObservedCluster) {
        observed.findings = self
            .findings
            .into_iter()
            .map(|(id, findings)| (id, findings.into()))
            .collect();
        observed.last_writes = self.last_writes;
        observed.ancestries = self.ancestries.into_iter().collect();
        observed.has_waited_for_survivors = self.has_waited_for_survivors;
        observed.created = self.created;
        observed.sent_tokens = self.sent_tokens;
        observed.not_snapshotted = self.not_snapshotted;
        observed.unreadable_survivors = self.unreadable_survivors;
        observed.attempted_deletions = self.attempted_deletions;
        if let Some(record) = self.record
            && let Some(anchor) = observed
                .snapshots
                .iter_mut()
                .find(|snapshot| snapshot.id == record.snapshot)
        {
            for (key, value) in record.tags {
                anchor.tags.entry(key).or_insert(value);
            }
        }
    }
}

impl From<&Findings> for CachedFindings {
    fn from(findings: &Findings) -> Self {
        Self {
            public: findings.clone(),
            quarantined: findings.quarantined,
            has_alarm: findings.has_alarm,
            snapshot_index: findings.snapshot_index,
            layout: findings.layout,
            has_learner: findings.has_learner,
        }
    }
}

impl From<CachedFindings> for Findings {
    fn from(cached: CachedFindings) -> Self {
        Self {
            quarantined: cached.quarantined,
            has_alarm: cached.has_alarm,
            snapshot_index: cached.snapshot_index,
            layout: cached.layout,
            has_learner: cached.has_learner,
            ..cached.public
        }
    }
}
