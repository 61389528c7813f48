//! Decides which probes are taken, and which are of no use any more.

use etcd_backup_contract::recover::Way;
use jiff::SignedDuration;

use super::evidence::{EtcdHealth, MemberHealth};
use super::proof::Baseline;
use super::watcher::Watcher;
use crate::model::ec2::ids::SnapshotId;
use crate::model::ec2::volume::Volume;
use crate::recover::action::{AwsCall, Due, call_all, try_all};
use crate::recover::probes::{self, ProbeKind};

/// EC2 takes no second snapshot of a volume sooner (`SnapshotCreationPerVolumeRateExceeded`).
const LEAST_BETWEEN_PROBES: SignedDuration = SignedDuration::from_secs(15);
/// The pause between two probes grows to the time that the member has been waited for, divided by
/// this.
const PAUSE_DIVISOR: i32 = 5;

impl Watcher<'_> {
    /// Takes the probes for the baseline, while no etcd runs. A snapshot holds the moment at which
    /// it was taken, so the nodes need not wait until EBS has copied them.
    pub(crate) fn probe_before_start(self) -> Due {
        let probes = self.probes(ProbeKind::BeforeStart);
        let mut to_take = Vec::new();
        for name in self.observed.live_etcd_clusters() {
            for Volume { id, .. } in self.volumes_with_unknown_logs(&name) {
                if probes.of(id).is_empty() && !self.observed.not_snapshotted.contains(id) {
                    to_take.push(probes.new_probe(id, self.settings));
                }
            }
        }
        try_all(to_take)
    }

    /// Probes the members that are not proven, and deletes the probes that are of no use any more.
    pub(crate) fn probe_after_start(self, etcd_clusters: &[EtcdHealth<'_>]) -> Due {
        let probes = self.probes(ProbeKind::AfterStart);
        let mut to_take = Vec::new();
        let mut useless = Vec::new();
        for etcd in etcd_clusters {
            let Some(baseline) = &etcd.baseline else {
                continue;
            };
            for member in &etcd.members {
                let Some(volume) = member.volume else {
                    continue;
                };
                if etcd.lags(member) && etcd.waits_for(member) && self.is_probe_due(member, volume)
                {
                    to_take.push(probes.new_probe(&volume.id, self.settings));
                }
                useless.extend(useless_probes(member, baseline));
            }
        }
        match self.record.way() {
            Way::Forward => call_all(to_take.into_iter().map(AwsCall::Snapshot))?,
            // An undo can end without the proof, also if EC2 refuses the snapshots of one zone.
            Way::Back => try_all(to_take)?,
        }
        probes::delete(self.observed, useless)
    }

    /// A member is probed once its volume is attached. The longer it is waited for, the less often.
    fn is_probe_due(self, member: &MemberHealth<'_>, volume: &Volume) -> bool {
        let Some(attached) = volume.attached_since else {
            return false;
        };
        if self.record.way() == Way::Back && self.observed.not_snapshotted.contains(&volume.id) {
            return false;
        }
        let Some(last) = member.probes.last() else {
            return true;
        };
        if last.is_pending() {
            return false;
        }
        let waited = self.now.duration_since(attached.max(self.waits_since));
        let pause = LEAST_BETWEEN_PROBES.max(waited / PAUSE_DIVISOR);
        self.now.duration_since(last.snapshot.started) >= pause
    }
}

/// The finished probes that prove nothing. The last one stays, because the next one may take
/// minutes, and it says why the member is waited for.
fn useless_probes(member: &MemberHealth<'_>, baseline: &Baseline) -> Vec<SnapshotId> {
    let all_but_the_last = member.finished_probes().rev().skip(1);
    all_but_the_last
        .filter(|probe| probe.advanced(baseline).is_none())
        .map(|probe| probe.snapshot.id.clone())
        .collect()
}
