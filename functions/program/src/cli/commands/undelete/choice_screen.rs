//! Says why `undelete` has chosen its moment, and which other moments there are.

use etcd_backup_core::contract::advice::Text;
use etcd_backup_core::contract::fields::flag;
use etcd_backup_core::text;
use etcd_backup_kubernetes::undelete::Version;
use jiff::Timestamp;

use super::flags::{Undelete, as_objects};
use crate::aws::time;
use crate::cli::deletions::{say_deletion, undelete_at};
use crate::cli::line::Line;
use crate::cli::screen::{Screen, count, moment_text};
use crate::workflows::undelete::{Choice, Proposal};

/// The most other deletions or versions that get a command.
const MOST_OTHERS: usize = 10;

/// The part of each screen that is about the moment.
pub(super) struct Explanation {
    choice: Choice,
    as_of: Option<Timestamp>,
    /// The command as the person has typed it, without a moment.
    asked: Line,
    /// Whether this run has just taken a recovery point.
    is_fresh: bool,
}

impl Explanation {
    pub(super) fn of(proposal: &Proposal, asked: &Line, flags: &Undelete) -> Self {
        Self {
            choice: proposal.choice.clone(),
            as_of: proposal.as_of(),
            asked: asked.clone(),
            is_fresh: flags.fresh,
        }
    }

    pub(super) fn say(&self, screen: &mut Screen) {
        match &self.choice {
            Choice::Named | Choice::OldPoint => {}
            Choice::NoDeletion if self.is_fresh => {
                screen.say("The history has no matching deletion");
            }
            Choice::NoDeletion => self.offer_fresh(
                screen,
                "The history has no matching deletion. If the object was created after the newest \
                 recovery point, only a new recovery point can show it. To take one",
            ),
            Choice::Newest => self.say_newest(screen),
            Choice::BeforeGap => screen.say(
                "The deletion lies in a period whose history cannot be seen, so the objects come \
                 from the last recovery point before that period. They lack any changes between \
                 that point and the deletion",
            ),
            Choice::BeforeDeletion {
                until,
                others,
                has_all_others,
            } => {
                let mut words = text!["That is the moment before the deletion began"];
                if let Some(until) = until {
                    words.push(text![
                        ". The history ends at ",
                        moment_text(*until, time::now())
                    ]);
                }
                if !others.is_empty() {
                    words.push(format!(
                        ". It also has {}",
                        count(others.len(), "other deletion")
                    ));
                }
                screen.say(words);
                for other in others.iter().take(MOST_OTHERS) {
                    say_deletion(screen, other, &self.asked);
                }
                if !has_all_others || others.len() > MOST_OTHERS {
                    screen.command("To see all deletions of the last day", self.log());
                }
            }
            Choice::BeforeChange { changed, older } => {
                screen.say(text![
                    "That is the version before the object's last change",
                    at(*changed)
                ]);
                if !older.is_empty() {
                    screen.say("If an earlier change did the damage, take an older version");
                    self.offer_versions(screen, older);
                }
            }
            Choice::NoChange { others } => self.say_versions(screen, others),
        }
    }

    fn say_newest(&self, screen: &mut Screen) {
        let lack = match self.as_of {
            Some(as_of) => {
                let minutes = time::now().duration_since(as_of).as_mins().max(0) + 1;
                let minutes = count(usize::try_from(minutes).unwrap_or(usize::MAX), "minute");
                format!("up to {minutes} of changes")
            }
            None => "later changes".to_owned(),
        };
        let words = format!(
            "The history ends before the deletion or the change, so the objects may lack {lack}"
        );
        if self.asked.has(flag::DB) || self.is_fresh {
            screen.say(words);
        } else {
            self.offer_fresh(
                screen,
                &format!("{words}. To lose no change, take a recovery point first"),
            );
        }
    }

    fn say_versions(&self, screen: &mut Screen, others: &[Version]) {
        if others.is_empty() {
            screen.say("The history has no change of this object that could be taken back");
            return;
        }
        screen.say(
            "The object's last change only restored an earlier version, so nothing is taken back. \
             These are the object's other versions",
        );
        self.offer_versions(screen, others);
    }

    fn offer_versions(&self, screen: &mut Screen, versions: &[Version]) {
        for version in versions.iter().take(MOST_OTHERS) {
            let purpose = match version.since {
                Some(since) => text!["To get the version from ", moment_text(since, time::now())],
                None => "To get the version with which the history begins".into(),
            };
            screen.command(purpose, undelete_at(&self.asked, version.revision, None));
        }
    }

    /// Nobody can take a recovery point of the caller's files.
    fn offer_fresh(&self, screen: &mut Screen, purpose: &str) {
        if !self.asked.has(flag::DB) {
            screen.command(purpose, self.asked.clone().switch(flag::FRESH));
        }
    }

    /// `objects log` with the same choice.
    fn log(&self) -> Line {
        as_objects("objects log", &self.asked)
    }
}

/// `, at 2026-11-23 14:40:02 UTC (2m ago)`, or nothing.
fn at(time: Option<Timestamp>) -> Text {
    match time {
        Some(time) => text![", at ", moment_text(time, time::now())],
        None => Text::default(),
    }
}
