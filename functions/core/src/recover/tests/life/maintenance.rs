//! Planned work on a healthy cluster, during which no false alarm may fire.

use etcd_backup_contract::status::Need;

use super::ClusterLifecycle;
use super::invariants::LifecycleResult;

impl ClusterLifecycle {
    /// Simulates a rolling update, with a verified recovery point during each node's replacement.
    pub(super) fn run_rolling_update(&mut self) -> LifecycleResult {
        self.log("a rolling update");
        self.create_verified_point()?;
        for member in self.sim.members.clone() {
            self.replace_node(member);
            self.check_quorum_alarm()?;
            // With a single node, the alarm waits for a second backup.
            if self.sim.members.len() > 1 {
                self.check_no_alarms()?;
            }
            self.create_verified_point()?;
            self.settle();
            self.check_no_alarms()?;
        }
        Ok(())
    }

    pub(super) fn shut_down_overnight(&mut self) -> LifecycleResult {
        self.log("the groups are scaled to 0 overnight");
        self.sim.stop_all_nodes();
        self.wait_hours(7)?;
        self.check_quorum_alarm()?;
        self.update_cluster();
        self.settle();
        for _ in 0..4 {
            self.check_no_alarms()?;
            self.wait_hours(1)?;
        }
        Ok(())
    }

    /// Simulates etcd-manager creating a new etcd cluster from one of its own backups (kops#7389).
    pub(super) fn restore_store_backup(&mut self, etcd: &str) {
        self.log(format!("etcd-manager restores a backup of {etcd}"));
        self.restored.insert(etcd.to_owned(), self.sim.now);
        self.start_empty_etcd(etcd);
        self.settle();
    }

    /// Resizes the cluster, pausing the membership change for several hours after `steps` steps.
    pub(super) fn resize_with_pause(&mut self, size: usize, steps: usize) -> LifecycleResult {
        self.log(format!("the next change pauses after {steps} steps"));
        self.etcds_mut().steps_left = Some(steps);
        let is_shrinking = size < self.sim.members.len();
        self.start_resize(size);
        if is_shrinking {
            // The members that etcd has not removed yet keep the new points restorable.
            self.good_points.clear();
        }
        self.wait_hours(7)?;

        let status = self.status();
        let main = status
            .etcd_clusters
            .iter()
            .find(|cluster| cluster.etcd_cluster == "main")
            .unwrap();
        if (main.need <= Need::Outage) == self.has_quorum("main") {
            return Err(format!(
                "`status` ({}) is wrong about the quorum",
                main.need
            ));
        }
        self.check_diagnoses_agree()?;

        self.etcds_mut().steps_left = None;
        self.settle();
        self.finish_resize();
        self.create_verified_point()?;
        self.check_no_alarms()
    }
}
