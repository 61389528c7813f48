//! Compares the version of etcd in a store's spec with that of the data on which the members will
//! start.
//!
//! etcd-manager reads the spec when it becomes the leader, so at the latest when the nodes are
//! replaced. It upgrades data by one minor version in place. For any other difference, it moves the
//! data away, and builds a new etcd from a dump.
//!
//! So a cluster can run with a spec that would destroy it at its next start. That is why an etcd
//! cluster that is not restored is checked too, and so are the old volumes of an undo.

use super::action::{Action, Call, Due, try_all};
use super::observed::{Observed, Settings, Store};
use super::probe::{self, Probes, Taken};
use crate::contract::advice::Text;
use crate::contract::recover::Way;
use crate::contract::warning::{Warning, WarningType};
use crate::model::ec2::ids::{EtcdCluster, VolumeId};
use crate::model::ec2::printable;
use crate::model::recovery::record::Record;
use crate::model::snapshot::{Snapshot, SnapshotState};
use crate::model::store::version::{is_newer_minor, upgrades_in_place};
use crate::text;

const AFTER_A_FAILED_UPGRADE: &str = "docs/recover.md#after-a-failed-upgrade-of-etcd";

/// The versions of one recovery, in the record's direction.
#[derive(Clone, Copy)]
pub(super) struct Versions<'a> {
    pub observed: &'a Observed,
    pub record: &'a Record,
}

/// The data on which an etcd cluster will start.
enum Data<'a> {
    /// These snapshots of the recovery point.
    Point(Vec<&'a Snapshot>),
    /// These volumes from before the recovery.
    Old(Vec<&'a VolumeId>),
    /// These volumes, which it has now.
    Own(Vec<&'a VolumeId>),
}

impl<'a> Versions<'a> {
    /// The etcd clusters whose specs can be read.
    fn etcd_clusters(self) -> impl Iterator<Item = &'a EtcdCluster> {
        self.observed
            .stores
            .keys()
            .filter(move |name| self.spec(name).is_some())
    }

    /// The store, and the version in its spec.
    fn spec(self, name: &EtcdCluster) -> Option<(&'a Store, &'a str)> {
        let store = self.observed.stores.get(name)?.as_ref().ok()?;
        let (_, version) = store.spec.as_ref().ok()?;
        Some((store, version))
    }

    fn data(self, name: &EtcdCluster) -> Data<'a> {
        let Self { observed, record } = self;
        let entries = record.entries_of(name);
        if entries.is_empty() {
            return Data::Own(observed.live(name).map(|(volume, _)| &volume.id).collect());
        }
        match &record.undo {
            None => Data::Point(
                entries
                    .iter()
                    .filter_map(|entry| observed.snapshot(entry.snapshot))
                    .collect(),
            ),
            Some(undo) if undo.returns => Data::Old(
                entries
                    .iter()
                    .flat_map(|entry| entry.old)
                    .filter(|old| observed.volume(old).is_some())
                    .collect(),
            ),
            // A recovery that is only withdrawn leaves this etcd cluster lost.
            Some(_) => Data::Old(Vec::new()),
        }
    }

    fn probes(self, taken: Taken) -> Probes<'a> {
        Probes {
            observed: self.observed,
            record: self.record,
            way: self.record.way(),
            taken,
        }
    }

    /// The probes of a volume that were taken before the nodes started.
    fn probes_of(self, volume: &VolumeId) -> Vec<&'a Snapshot> {
        let since = self.record.id.planned();
        [Taken::Before, Taken::ForVersion]
            .into_iter()
            .flat_map(|taken| self.probes(taken).of(volume, since))
            .collect()
    }

    /// The snapshots of these volumes that can be read, the newest first: probes, and those of
    /// recovery points.
    fn snapshots_of(self, volumes: &[&VolumeId]) -> Vec<&'a Snapshot> {
        let of_volumes = self
            .observed
            .snapshots
            .iter()
            .filter(|one| volumes.contains(&&one.volume));
        let mut snapshots: Vec<&Snapshot> = of_volumes.filter(|one| one.ours().is_some()).collect();
        snapshots.extend(volumes.iter().flat_map(|volume| self.probes_of(volume)));
        snapshots.retain(|snapshot| snapshot.unready().is_none());
        snapshots.sort_by_key(|snapshot| std::cmp::Reverse(snapshot.started));
        snapshots
    }

    fn version_in(self, snapshot: &Snapshot) -> Option<&'a str> {
        self.observed
            .found
            .get(&snapshot.id)?
            .etcd_version
            .as_deref()
    }

    /// The newest snapshot of these volumes in which a version was read, with that version.
    fn newest_read(self, volumes: &[&VolumeId]) -> Option<(&'a Snapshot, &'a str)> {
        self.snapshots_of(volumes)
            .into_iter()
            .find_map(|snapshot| Some((snapshot, self.version_in(snapshot)?)))
    }

    /// The snapshots that are read before a run begins or goes on.
    pub(super) fn to_read(self) -> Vec<&'a Snapshot> {
        let mut snapshots = Vec::new();
        for name in self.etcd_clusters() {
            match self.data(name) {
                Data::Point(of_point) => snapshots.extend(of_point),
                Data::Old(volumes) | Data::Own(volumes) => {
                    snapshots.extend(self.snapshots_of(&volumes).first())
                }
            }
        }
        snapshots
    }

    /// Probes the volumes whose version no recovery point shows, and waits for the first probe of
    /// each etcd cluster.
    pub(super) fn find_out(self, settings: &Settings) -> Due {
        let observed = self.observed;
        let (mut due, mut probes) = (Vec::new(), Vec::new());
        for name in self.etcd_clusters() {
            let (Some((store, _)), Data::Old(volumes) | Data::Own(volumes)) =
                (self.spec(name), self.data(name))
            else {
                continue;
            };
            if self
                .newest_read(&volumes)
                .is_some_and(|(snapshot, _)| is_conclusive(snapshot, store))
            {
                continue;
            }
            for volume in volumes {
                let own = self.probes_of(volume);
                if own.is_empty() && !observed.not_snapshotted.contains(volume) {
                    due.push(Call::Snapshot(
                        self.probes(Taken::ForVersion).new_one(volume, settings),
                    ));
                }
                probes.extend(own);
            }
        }
        try_all(due)?;
        probe::read(observed, probes.iter().copied())?;
        // If no probe shows an etcd, there are no data that the spec could harm.
        let Some(pending) = probes
            .iter()
            .find(|probe| probe.state == SnapshotState::Pending)
        else {
            return Ok(());
        };
        Err(Action::Wait {
            why: text![format!(
                "EBS copies the probe {}, which shows the version of etcd on {}",
                pending.id, pending.volume
            )],
            help: Some(text![
                "If you know that the store's spec is not older than etcd's data, add \
                 --skip-store-check"
            ]),
        })
    }

    /// Why etcd-manager would not keep the data of this etcd cluster, as far as they were read.
    pub(super) fn mismatch(self, name: &EtcdCluster) -> Option<Text> {
        let (store, spec) = self.spec(name)?;
        let unfit_on = |volumes: &[&VolumeId]| {
            let (snapshot, data) = self.newest_read(volumes)?;
            // An upgrade may have followed an older snapshot, so that one only shows a spec to be
            // too old.
            let is_unfit = if is_conclusive(snapshot, store) {
                !upgrades_in_place(data, spec)
            } else {
                is_newer_minor(data, spec)
            };
            is_unfit.then_some(data)
        };
        let (data_have, remedy) = match self.data(name) {
            Data::Point(snapshots) => {
                let mut versions = snapshots
                    .into_iter()
                    .filter_map(|snapshot| self.version_in(snapshot));
                let data = versions.find(|data| !upgrades_in_place(data, spec))?;
                (
                    format!("the recovery point has {data}"),
                    "Take another point, or write".to_owned(),
                )
            }
            Data::Old(volumes) => (
                format!("the old volumes have {}", unfit_on(&volumes)?),
                "First write".to_owned(),
            ),
            Data::Own(volumes) => {
                let remedy = if self.record.way() == Way::Forward {
                    format!("Restore {name} too, or write")
                } else {
                    "First write".to_owned()
                };
                (
                    format!("the volumes of {name} have {}", unfit_on(&volumes)?),
                    remedy,
                )
            }
        };
        Some(text![format!(
            "the spec in {} names etcd {}, and {data_have}. etcd-manager would move these data \
             away, and build a new etcd from a dump. {remedy} their version into the spec \
             ({AFTER_A_FAILED_UPGRADE})",
            store.place,
            printable::value(spec)
        )])
    }

    /// The warnings that etcd-manager will upgrade the restored data. After a failed upgrade,
    /// nobody wants that.
    pub(super) fn upgrades(self) -> Vec<Warning> {
        let mut warnings = Vec::new();
        for name in self.etcd_clusters() {
            let (Some((_, spec)), Data::Point(snapshots)) = (self.spec(name), self.data(name))
            else {
                continue;
            };
            let mut versions = snapshots
                .into_iter()
                .filter_map(|snapshot| self.version_in(snapshot));
            if let Some(data) = versions.find(|data| is_newer_minor(spec, data)) {
                let message = format!(
                    "the recovery point of {name} has etcd {data}, and its store's spec names {}. \
                     etcd-manager will upgrade the restored data as soon as the members run. To \
                     stay on {data}, follow {AFTER_A_FAILED_UPGRADE}",
                    printable::value(spec)
                );
                warnings.push(
                    self.observed
                        .id_of(name)
                        .warning(WarningType::EtcdWillUpgrade, message),
                );
            }
        }
        warnings
    }
}

/// Whether a snapshot shows the version that its volume has now. One from before the spec was
/// written may not: the spec may have named a newer version in between.
fn is_conclusive(snapshot: &Snapshot, store: &Store) -> bool {
    let is_probe = snapshot.ours().is_none();
    is_probe
        || store
            .spec_written
            .is_some_and(|written| snapshot.started > written)
}
