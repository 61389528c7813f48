//! The functions `restore` and `plan`.

use etcd_backup_core::console;
use etcd_backup_core::contract::fields::Field;
use etcd_backup_core::contract::restore::{Answer, Event, Mode};
use etcd_backup_core::restore::accepts;
use serde_json::Value;

use super::event::{accepted, read};
use super::run::{Call, Function};
use crate::aws::config::Modes;
use crate::aws::fit::answer;
use crate::operations::restore::Restore;
use crate::operations::{Done, Operation, Stopped};

impl Function for Restore {
    const UNTOUCHED: &str = ". Nothing was changed";

    fn accepted(&self) -> String {
        let (modes, how): (&[Mode], _) = match self.config.modes {
            Modes::All => (
                Mode::ALL,
                ". For an apply, send the `apply` of a plan's response; for an undo, the `undo` \
                 of an apply's",
            ),
            Modes::ReadOnly => (&[Mode::List, Mode::Plan], ""),
        };
        let is_accepted = |field: &&Field| modes.iter().any(|mode| accepts(*mode, field.name));
        let fields = Event::FIELDS
            .iter()
            .filter(is_accepted)
            .filter(|field| field.name != "mode");
        let names: Vec<&str> = modes.iter().map(|mode| mode.name()).collect();
        accepted(
            fields,
            &format!("; `mode` is one of {}{how}", names.join(", ")),
        )
    }

    /// If a dashboard has sent the event, the answer is a view, also for an error, because a
    /// dashboard has no other place for it. Only `list` always answers with JSON: no button sends
    /// it.
    async fn handle(&self, mut event: Value, call: Call<'_>) -> Result<Value, Stopped> {
        let viewer = call.viewer(&mut event);
        let answered = async { self.answer(read(event)?, call.run).await }.await;
        match (answered, viewer) {
            (Ok(Answer::Restore(result)), Some(viewer)) => {
                Ok(console::restore(&viewer, &result).into())
            }
            (Err(stopped), Some(viewer)) => {
                let sentence = self.logged(&stopped);
                Ok(match stopped.done.as_deref() {
                    Some(Done::Restore(result)) => {
                        console::interrupted(&viewer, &stopped.message, result).into()
                    }
                    _ => console::refused(&viewer, &sentence).into(),
                })
            }
            (answered, _) => answered.map(|result| answer(&result)),
        }
    }
}
