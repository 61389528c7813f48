//! The result of an examination.

use etcd_backup_contract::findings::Findings;

/// How much is read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Depth {
    /// Reads what etcd replays: the database pages that lead to the reported facts, and the part of
    /// the WAL that covers the newest `.snap`.
    Shallow,
    /// Also reads every page of every bucket and every record of the WAL, as etcd does when it
    /// starts (`ValidSnapshotEntries`).
    Deep,
}

/// The facts about an examined volume.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ExaminedVolume {
    /// What was found.
    pub found: Findings,
    /// The members in the database.
    pub members: Vec<EtcdMember>,
    /// The data directory, relative to the volume's root.
    pub data_dir: Option<String>,
}

/// A member of the etcd cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct EtcdMember {
    /// Its id.
    pub id: u64,
    /// Its name. It is empty until the member has started for the first time.
    pub name: String,
    /// The URLs at which the other members reach it.
    pub peer_urls: Vec<String>,
    /// Whether it is a learner, which has no vote.
    pub is_learner: bool,
}
