//! The advice for an apply that an undo has overtaken while it removed the old volumes' tags.

use etcd_backup_contract::advice::{Remedy, Text};
use etcd_backup_contract::text;

use crate::model::ec2::commands;
use crate::model::ec2::volume::Volume;
use crate::model::restore_tags::retirement::{TagChange, discovery_tags};
use crate::restore::plan::restore_plan::RestorePlan;

impl RestorePlan {
    /// Says how to put back the tags that `retirements` removed. The undo deletes their saved
    /// copies, so only this run still knows them.
    ///
    /// Every volume gets a command, which does nothing if it has its tags. The listing cannot tell
    /// which ones need it, because the undo may still be running.
    #[must_use]
    pub fn overtaken_advice(&self, retirements: &[TagChange], volumes: &[Volume]) -> Text {
        let commands = retirements.iter().filter_map(|change| {
            let removed = discovery_tags(&change.remove);
            (!removed.is_empty()).then(|| commands::create_tags(&change.volume, &removed))
        });
        let mut advice = text![
            "someone undid this restore while it was removing the old volumes' tags, so they may \
             have none. Do not run `kops update cluster` or start a node yet. "
        ];
        // The undo comes first, so that old and new volumes never have the tags together.
        if volumes.iter().any(|volume| self.is_left_to_undo(volume)) {
            advice.push(text!["To finish the undo, ", Remedy::Undo, ". Then put"]);
        } else {
            advice.push("Put");
        }
        text![advice, " the tags back: ", Text::join(commands, ", ")]
    }

    fn is_left_to_undo(&self, volume: &Volume) -> bool {
        let id = self.id.as_str();
        let is_waiting = volume
            .target_member()
            .is_some_and(|(_, tags)| tags.restore == id);
        is_waiting || volume.role().replaced_by_restore(id).is_some()
    }
}
