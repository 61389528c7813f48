//! The incidents, and the ways in which an operator can ask for a restore.

/// The hours of the three backups of `main`. `events` has one member, and a verified point at
/// each of these hours.
pub(super) const HOURS: [u8; 3] = [10, 11, 12];

/// The hour of the backup that a request names, or that its time limit of 11:30 allows.
pub(super) const NAMED_HOUR: u8 = 11;

/// The minute of a standby's backup of blank volumes, in the last of the [`HOURS`].
const BLANK_BACKUP_MINUTE: u8 = 30;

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

/// Where the operator finds the backups.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Place {
    Local,
    /// The backups are scheduled copies from another region, whose volumes are out of reach.
    Standby(LocalState),
}

/// What a standby region itself has of `main` and `events`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum LocalState {
    Nothing,
    /// kops has created blank volumes since the last copy.
    Blank,
    /// Like `Blank`, with an unverified backup of those volumes.
    BlankUnverified,
    /// Like `Blank`, with a backup in which `verify` found no etcd.
    BlankCorrupt,
    /// A failback: the cluster's earlier volumes look healthy, and have a verified point at each of
    /// the [`HOURS`].
    Stale,
}

#[derive(Debug, Clone, Copy)]
pub(super) struct Incident {
    pub place: Place,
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

/// The `source_region` in the operator's first event.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum SourceRegion {
    Omitted,
    /// The region that the copies came from.
    Other,
    Own,
}

#[derive(Debug, Clone, Copy)]
pub(super) struct Question {
    pub way: Way,
    pub replace: bool,
    pub source_region: SourceRegion,
}

impl Place {
    pub(super) const FAILBACK: Self = Self::Standby(LocalState::Stale);

    pub(super) fn is_standby(self) -> bool {
        self != Self::Local
    }

    /// Returns the minute at which the operator's own region took its backups.
    pub(super) fn local_backup_minute(self) -> u8 {
        match self {
            Self::Local | Self::Standby(LocalState::Stale) => 0,
            Self::Standby(_) => BLANK_BACKUP_MINUTE,
        }
    }
}

impl LocalState {
    const ALL: [Self; 5] = [
        Self::Nothing,
        Self::Blank,
        Self::BlankUnverified,
        Self::BlankCorrupt,
        Self::Stale,
    ];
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
    const ALL: [Self; 10] = [
        Self::Empty,
        Self::Cluster,
        Self::EtcdCluster,
        Self::Unordered,
        Self::TimeLimit,
        Self::PlanAgainButton,
        Self::PointButton,
        Self::Snapshot,
        Self::Snapshots,
        Self::SnapshotOfEvents,
    ];

    pub(super) fn has_time_limit(self) -> bool {
        matches!(self, Self::TimeLimit | Self::PlanAgainButton)
    }

    pub(super) fn names_backup(self) -> bool {
        matches!(self, Self::PointButton | Self::Snapshot | Self::Snapshots)
    }

    pub(super) fn names_snapshot(self) -> bool {
        matches!(
            self,
            Self::Snapshot | Self::Snapshots | Self::SnapshotOfEvents
        )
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
        for &backups in &histories {
            for volumes in Volumes::ALL {
                for (size, is_events_lost) in [(1, false), (1, true), (3, false), (3, true)] {
                    incidents.push(Self {
                        place: Place::Local,
                        size,
                        backups,
                        volumes,
                        is_events_lost,
                    });
                }
            }
        }
        for backups in histories {
            for state in LocalState::ALL {
                incidents.extend([1, 3].map(|size| Self {
                    place: Place::Standby(state),
                    size,
                    backups,
                    volumes: Volumes::AllLost,
                    is_events_lost: true,
                }));
            }
        }
        incidents.retain(Self::is_possible);
        incidents
    }

    fn is_possible(&self) -> bool {
        // Only trusted snapshots are copied, and a standby has at least one copy.
        let is_untrusted = |backup: &Backup| matches!(backup, Backup::Copy | Backup::OtherTool);
        if self.place.is_standby()
            && (self.backups.iter().any(is_untrusted) || self.backups == [Backup::Absent; 3])
        {
            return false;
        }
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
                    let regions = self.source_regions(way).iter();
                    questions.extend(regions.map(|&source_region| Question {
                        way,
                        replace,
                        source_region,
                    }));
                }
            }
        }
        questions
    }

    fn source_regions(&self, way: Way) -> &'static [SourceRegion] {
        match (self.place, way) {
            (Place::Local, _) => &[SourceRegion::Omitted],
            (Place::Standby(LocalState::Stale), Way::EtcdCluster | Way::TimeLimit) => &[
                SourceRegion::Omitted,
                SourceRegion::Other,
                SourceRegion::Own,
            ],
            (Place::Standby(_), _) => &[SourceRegion::Omitted, SourceRegion::Other],
        }
    }
}
