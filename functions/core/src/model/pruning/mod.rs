//! Decides which snapshots to delete. `backup` and `copy` delete no backup for any other reason.
//!
//! A recovery point stays if any pass gives it a [`KeepReason`], and no pass takes one away. So a
//! finding of `verify` never causes an earlier deletion. A point that stays can still lose its
//! surplus and failed snapshots, in pass 8.
//!
//! # The passes
//!
//! `plan_prune` in `plan.rs` runs these in order. Passes 1 to 6 are `keep_reasons` in `keep.rs`.
//!
//! | | pass | the loss that it prevents |
//! |---|---|---|
//! | 1 | The retention policy, on the complete points | The history that the operator asked for, and the last point of a replaced volume |
//! | 2 | Each point's own state and tags | A point that is unfinished, pinned or locked, that a restore is using, or that records an operator's decision |
//! | 3 | The policy again, without the volumes of removed members | Points that only look incomplete or flawed because of a leftover volume |
//! | 4 | The points as a restore sees them | The last good data before damage or a wipe, a usable quorum in an incomplete point, and the points that date such events |
//! | 5 | The last snapshots of survivors | Writes that only a member that outlived its peers had |
//! | 6 | A hold after a quorum got blank volumes | The point that the lost volumes were restored from, if no backup recorded that restore |
//! | 7 | While too few volumes are attached, passes 1 to 6 again, without the last two hours | The point of a rollback whose nodes have just been stopped |
//! | 8 | Each point's snapshots | A surplus snapshot that may be the good one, and a failed one that shows why backups fail |
//! | 9 | A pause, and the limit `MAX_PRUNE` | Old points that nothing would replace, or many at once after a mistake |
//!
//! # Where each reason comes from
//!
//! Paths are under `core/src/model`. The rules outside `pruning` belong to a lower layer, or need
//! what only the caller knows. `copy` adds the points that its next run needs, and the one that a
//! failover restored (`plan` in `core/src/copy/prune.rs`).
//!
//! | pass | reason | file | function |
//! |---|---|---|---|
//! | 1, 3 | `keep-last`, `keep-hourly`, `keep-daily`, `keep-weekly`, `keep-monthly`, `keep-yearly` | `point/retention/evaluate.rs` | `apply_counts` |
//! | 1, 3 | `keep-within` | `point/retention/evaluate.rs` | `apply_within` |
//! | 1, 3 | `newest-complete` | `point/retention/evaluate.rs` | `run_pass` |
//! | 1, 3 | `newest-verified`, `would-stay-if-sound` | `point/retention/evaluate.rs` | `keep_newest_verified` |
//! | 1, 3 | `volume-replaced` | `point/retention/evaluate.rs` | `keep_last_before_replacement` |
//! | 1, 3 | `replacement-volume` | `point/retention/evaluate.rs` | `keep_first_after_replacement` |
//! | 1, 3 | `would-stay-if-sound` | `point/retention/evaluate.rs` | `invalid_point_reasons` |
//! | 1, 3 | `by-hand` | `point/retention/evaluate.rs` | `keep_manual` |
//! | 2 | `pending`, `no-complete-point`, `recent-partial` | `pruning/keep.rs` | `incomplete_keep_reason` |
//! | 2 | `accepts-deletion` | `pruning/keep.rs` | `records_recent_deletion` |
//! | 2 | `this-run` | `pruning/keep.rs` | `keep_reasons` |
//! | 2 | `history` | `point/fresh.rs` | `history_slots` |
//! | 2 | `accepts-members` | `pruning/keep.rs` | `confirms_member_removal` |
//! | 2 | `pinned`, `locked`, `restore-under-way` | `pruning/keep.rs` | `add_reasons` |
//! | 2 | `shows-damage` | `point/divergence.rs` | `evidence` |
//! | 2 | `recovery` | `recovery/history.rs` | `retained_slots` |
//! | 4 | `may-be-last-good` | `point/last_good.rs` | `candidates`, `inspected_before_damage` |
//! | 4 | `may-be-last-good` | `lineage/retention.rs` | `points_around_setbacks` |
//! | 4 | `shows-damage` | `point/last_good.rs` | `damage_evidence` |
//! | 4 | `data-replaced`, `volume-replaced` | `lineage/retention.rs` | `points_before_moves` |
//! | 4 | `would-stay-if-sound`, and the policy's reasons | `pruning/restorable.rs` | `kept_quorums`, `add_keep_reasons` |
//! | 4 | `may-be-last-good` | `pruning/restorable.rs` | `restore_candidates` |
//! | 4 | `replacement-data`, `replacement-volume` | `lineage/retention.rs` | `points_after_setbacks` |
//! | 4 | `replacement-volume` | `pruning/restorable.rs` | `starts_of_outages` |
//! | 4 | `replacement-volume` | `lineage/retention.rs` | `start_of_restored_run` |
//! | 5 | `volume-replaced` | `point/survivor.rs` | `last_points_of_survivors` |
//! | 6 | `before-blank-volumes` | `pruning/blank_volumes.rs` | `held_points` |
//! | 7 | `cluster-stopped` | `pruning/lag.rs` | `split_at_lag` |
//! | 8 | `not-deletable` | `pruning/plan.rs` | `plan_prune` |
//! | 9 | `member-failed`, `prune-off`, `doubtful-snapshots`, `locks-unknown` | `inventory/state.rs` | `prune_pause_reason` |
//! | 9 | `max-prune` | `pruning/plan.rs` | `delete_oldest_first` |
//!
//! [`KeepReason`]: etcd_backup_contract::backup::KeepReason

mod blank_volumes;
mod deletion;
mod expired;
mod keep;
mod lag;
mod plan;
mod restorable;

pub use self::deletion::{DeletionOutcome, PruneReason, SnapshotDeletion};
pub(crate) use self::keep::PruneProtections;
pub(crate) use self::plan::plan_prune;
pub use self::plan::{PointRetention, PrunePlan};

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;
    use std::fs;
    use std::path::Path;

    use etcd_backup_contract::backup::KeepReason;

    fn quoted(cell: &str) -> impl Iterator<Item = &str> {
        cell.split('`').skip(1).step_by(2)
    }

    #[test]
    fn table_leads_from_every_reason_to_a_function() {
        let model = Path::new(env!("CARGO_MANIFEST_DIR")).join("src/model");
        let (_, table) = include_str!("mod.rs").split_once("| function |").unwrap();
        let rows = table.lines().skip(2).take_while(|row| row.contains('|'));
        let mut listed = BTreeSet::new();
        for row in rows {
            let cells: Vec<&str> = row.split('|').collect();
            listed.extend(quoted(cells[2]));
            let file = model.join(quoted(cells[3]).next().unwrap());
            let code = fs::read_to_string(file).unwrap();
            for function in quoted(cells[4]) {
                assert!(code.contains(&format!("fn {function}")), "{row}");
            }
        }
        assert_eq!(listed, KeepReason::ALL.iter().map(|it| it.name()).collect());
    }
}
