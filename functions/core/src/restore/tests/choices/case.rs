//! The incidents, and the ways in which an operator can ask for a restore.

/// The hours of the three backups of `main`. `events` has one member, and a verified point at
/// each of these hours.
pub(super) const HOURS: [u8; 3] = [10, 11, 12];

/// The hour of the backup that a request names, or that its time limit of 11:30 allows.
pub(super) const NAMED_HOUR: u8 = 11;

/// What exists of one backup.
///
/// A trusted point with etcd's data that follows `Wiped` or `Recreated` is of restored volumes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Backup {
    Whole,
    /// Members a and c are verified, and b has no snapshot.
    Quorum,
    Unverified,
    /// Corrupt, which `verify` has yet to find.
    UnverifiedCorrupt,
    Unsupported,
    Degraded,
    Corrupt,
    /// A verified point of an empty etcd on the same volumes.
    Wiped,
    /// An unverified point of an empty etcd on new blank volumes.
    Recreated,
    /// Manual copies from another region. Older points were copied later.
    Copy,
    /// Another tool's snapshots, with the volumes' tags.
    OtherTool,
    Absent,
}

/// What has happened to the volumes of `main` since the last backup.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Volumes {
    Healthy,
    /// Member b has lost its volume.
    OneLost,
    /// Only member a has its volume.
    TwoLost,
    AllLost,
    /// kops has replaced all volumes with blank ones.
    Blank,
    /// All volumes exist, but have no tags.
    Untagged,
}

#[derive(Debug, Clone, Copy)]
pub(super) struct Incident {
    pub size: usize,
    pub backups: [Backup; 3],
    pub volumes: Volumes,
    pub is_events_lost: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Way {
    /// `{}`.
    Empty,
    Cluster,
    EtcdCluster,
    /// `allow_unordered`, with which the operator declines verification.
    Unordered,
    /// `at`.
    TimeLimit,
    /// The CLI's `--at`.
    TimeFlag,
    /// `at`, and then the dashboard's "Plan again" button.
    PlanAgainButton,
    /// The dashboard's button for a point, which sends `recovery_point`.
    PointButton,
    /// `snapshot`, with member a's.
    Snapshot,
    /// `snapshots`, with all of the backup's.
    Snapshots,
    /// `snapshot`, with the latest one of `events`.
    SnapshotOfEvents,
}

#[derive(Debug, Clone, Copy)]
pub(super) struct Question {
    pub way: Way,
    pub replace: bool,
}

impl Backup {
    const ALL: [Self; 12] = [
        Self::Whole,
        Self::Quorum,
        Self::Unverified,
        Self::UnverifiedCorrupt,
        Self::Unsupported,
        Self::Degraded,
        Self::Corrupt,
        Self::Wiped,
        Self::Recreated,
        Self::Copy,
        Self::OtherTool,
        Self::Absent,
    ];

    pub(super) fn is_trusted(self) -> bool {
        !matches!(self, Self::Copy | Self::OtherTool | Self::Absent)
    }

    pub(super) fn is_empty_etcd(self) -> bool {
        matches!(self, Self::Wiped | Self::Recreated)
    }
}

impl Volumes {
    const ALL: [Self; 6] = [
        Self::Healthy,
        Self::OneLost,
        Self::TwoLost,
        Self::AllLost,
        Self::Blank,
        Self::Untagged,
    ];
}

impl Way {
    const ALL: [Self; 11] = [
        Self::Empty,
        Self::Cluster,
        Self::EtcdCluster,
        Self::Unordered,
        Self::TimeLimit,
        Self::TimeFlag,
        Self::PlanAgainButton,
        Self::PointButton,
        Self::Snapshot,
        Self::Snapshots,
        Self::SnapshotOfEvents,
    ];

    pub(super) fn has_time_limit(self) -> bool {
        matches!(
            self,
            Self::TimeLimit | Self::TimeFlag | Self::PlanAgainButton
        )
    }

    pub(super) fn names_backup(self) -> bool {
        matches!(self, Self::PointButton | Self::Snapshot | Self::Snapshots)
    }
}

impl Incident {
    pub(super) fn all() -> Vec<Self> {
        let mut histories = Vec::new();
        for first in Backup::ALL {
            for second in Backup::ALL {
                histories.extend(Backup::ALL.map(|third| [first, second, third]));
            }
        }
        let mut incidents = Vec::new();
        for backups in histories {
            for volumes in Volumes::ALL {
                for (size, is_events_lost) in [(1, false), (1, true), (3, false), (3, true)] {
                    incidents.push(Self {
                        size,
                        backups,
                        volumes,
                        is_events_lost,
                    });
                }
            }
        }
        incidents.retain(Self::is_possible);
        incidents
    }

    fn is_possible(&self) -> bool {
        let needs_peers = self.backups.contains(&Backup::Quorum)
            || matches!(self.volumes, Volumes::OneLost | Volumes::TwoLost);
        self.size > 1 || !needs_peers
    }

    pub(super) fn members(&self) -> &'static [&'static str] {
        &["a", "b", "c"][..self.size]
    }

    pub(super) fn history(&self) -> impl DoubleEndedIterator<Item = (u8, Backup)> {
        HOURS.into_iter().zip(self.backups)
    }

    pub(super) fn named_backup(&self) -> Backup {
        self.backups[usize::from(NAMED_HOUR - HOURS[0])]
    }

    /// Returns every question that can be asked about this incident.
    pub(super) fn questions(&self) -> Vec<Question> {
        let named = self.named_backup();
        let mut questions = Vec::new();
        for way in Way::ALL {
            let is_possible = match way {
                Way::PointButton => named.is_trusted(),
                Way::Snapshot | Way::Snapshots => named != Backup::Absent,
                _ => true,
            };
            for replace in [false, true] {
                let takes_replace = !matches!(way, Way::Empty | Way::SnapshotOfEvents);
                if is_possible && (takes_replace || !replace) {
                    questions.push(Question { way, replace });
                }
            }
        }
        questions
    }
}
