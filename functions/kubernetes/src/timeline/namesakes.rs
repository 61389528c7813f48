//! Finds the deleted objects that had the name of one that comes back, and other contents. The
//! person may have meant those.

use std::collections::HashMap;

use etcd_backup_contract::objects::Moment;

use super::Timeline;
use super::changes::What;
use super::judgement::JudgedRemoval;
use super::removal::WantedObject;
use super::taken_back::Revisions;
use crate::decoding::id::Id;
use crate::kinds::identity::Identity;

/// Another deleted object of the same name.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Namesake {
    /// The name that both had.
    pub object: Identity,
    /// The last moment before its deletion.
    pub moment: Moment,
    /// Whether it came after the one that comes back. Otherwise that one had replaced it.
    pub is_later: bool,
    /// Its volume, if it is a claim.
    pub volume: Option<String>,
}

/// One life of a name, which has ended.
struct Life<'t> {
    /// The revision in which the cause of its deletion began.
    began: i64,
    object: &'t WantedObject,
}

impl Timeline {
    /// The namesakes of the objects that were deleted in this period, or after the history if the
    /// period reaches up to now.
    #[must_use]
    pub fn namesakes(&self, period: Revisions) -> Vec<Namesake> {
        let judgement = self.judge();
        let mut lives = HashMap::<Id, Vec<Life<'_>>>::new();
        for JudgedRemoval {
            removal,
            cause,
            verdict,
        } in &judgement.removals
        {
            if let (Some(object), Some(began)) = (&removal.wanted_object, cause.began)
                && self.counts(*verdict)
                && period.last.is_none_or(|last| began <= last)
            {
                let life = Life { began, object };
                lives.entry(removal.key).or_default().push(life);
            }
        }
        let mut creations = HashMap::<Id, Vec<_>>::new();
        for kept in &self.changes {
            if kept.change.what == What::Created && lives.contains_key(&kept.key) {
                creations.entry(kept.key).or_default().push(&kept.change);
            }
        }

        let mut namesakes = Vec::new();
        for (key, lives) in &lives {
            let (earlier, inside) =
                lives.split_at(lives.partition_point(|life| life.began < period.first));
            if let [first, .., last] = inside
                && first.object.contents != last.object.contents
            {
                namesakes.push(self.namesake(last, true));
            }
            // What `undelete` has brought back is no replacement, so its first contents count.
            if let Some(replaced) = earlier.last()
                && (!inside.is_empty() || period.last.is_none())
                && let Some(creations) = creations.get(key)
                && let Some(next) = creations.iter().find(|next| next.revision > replaced.began)
                && replaced.object.contents.is_some()
                && next.contents != replaced.object.contents
            {
                namesakes.push(self.namesake(replaced, false));
            }
        }
        namesakes.sort_by(|one, other| {
            (&one.object, one.is_later).cmp(&(&other.object, other.is_later))
        });
        namesakes
    }

    fn namesake(&self, life: &Life<'_>, is_later: bool) -> Namesake {
        Namesake {
            object: life.object.identity.clone(),
            moment: self.clock.moment(life.began - 1),
            is_later,
            volume: life.object.volume.clone(),
        }
    }
}
