//! `etcd-backup objects`.

mod flags;
mod screen;

use std::io::{self, IsTerminal};
use std::path::{Path, PathBuf};

use etcd_backup_core::contract::advice::about;
use etcd_backup_core::contract::objects::{Event, Mode, Source};
use etcd_backup_core::model::ec2::scope::ClusterSet;
use etcd_backup_kubernetes::Keys;
use serde::Deserialize;
use serde_json::{Value, json};

pub(crate) use self::flags::Objects;
use self::flags::Wanted;
use super::Command;
use crate::aws::time;
use crate::cli::choose::named;
use crate::cli::filter::keys;
use crate::cli::line::Line;
use crate::cli::output::{Each, Shown};
use crate::cli::saved::{Saved, typed};
use crate::cli::screen::moment;
use crate::cli::session::Session;
use crate::cli::settings::Given;
use crate::lambda::read_answer;
use crate::operations::objects::{self, Asked, Databases, Found, Input, Opened};
use crate::operations::sink::Progress;
use crate::operations::{Operation, Sink, Stopped};
use etcd_backup_core::contract::fields::flag;
use etcd_backup_core::field;

impl Command for Objects {
    fn name(&self) -> &'static str {
        self.parts().0
    }

    fn settings(&self) -> Given {
        self.parts().1.settings.given.clone()
    }

    fn input(&self) -> Option<&Path> {
        self.parts().1.file.path.as_deref()
    }

    async fn run(self, session: &mut Session, saved: Saved) -> Result<Shown, Stopped> {
        let wanted = self.wanted();
        let Wanted {
            files,
            encryption,
            at,
            to_at,
            exit_code,
            ..
        } = &wanted;
        session.must_judge = *exit_code;
        let mut event = wanted.event.clone().or(typed(saved, Event::FIELDS)?);
        let line = |event: &Event| {
            let [db, to_db] = files
                .each_ref()
                .map(|file| file.as_deref().map(Path::display));
            let encryption = encryption.as_deref().map(Path::display);
            Line::of(event.clone())
                .flag("db", db)
                .flag("to_db", to_db)
                .flag("encryption_config", encryption)
        };
        session.related.asked = line(&event).flag("to_at", to_at.as_ref());
        if at.is_some() && event.snapshot.is_some() {
            return Err(Stopped::invalid(about(
                flag::AT,
                "cannot be combined with the `snapshot` in the file",
            )));
        }
        if session.options.invoke && encryption.is_some() {
            return Err(Stopped::invalid(
                "--invoke: your keys are never sent to the deployed function. Leave one of the \
                 two out",
            ));
        }
        let keys = keys(encryption.as_deref())?;
        if files[0].is_none() && event.snapshot.is_none() {
            session.choose(named!(event), at.as_deref()).await?;
        }
        if let Some(to_at) = to_at {
            let cluster = event
                .cluster
                .clone()
                .ok_or_else(|| Stopped::invalid(about(field!(objects.cluster), "is missing")))?;
            let name = event.etcd_cluster.as_deref().unwrap_or("main");
            event.to = Some(session.point_at(&cluster, name, ("to_at", to_at)).await?);
        }
        session.related.asked = line(&event);
        let tell = |source: Option<&Source>| {
            let is_wanted =
                session.options.format().is_none() && (at.is_some() || io::stderr().is_terminal());
            if let Some(source) = source.filter(|_| is_wanted) {
                session.spinner.note(&format!(
                    "From the recovery point {}.",
                    moment(source.recovery_point, time::now())
                ));
            }
        };
        let (answer, json) = if session.options.invoke {
            if files.iter().any(Option::is_some) {
                return Err(Stopped::invalid(
                    "--invoke: the deployed function cannot read your files",
                ));
            }
            let json = session.invoke("objects", &event).await?;
            if event.mode == Some(Mode::Get) {
                tell(Source::deserialize(&json).ok().as_ref());
                return Ok(Shown::Objects {
                    each: each_of(json),
                    needs_one: *exit_code,
                });
            }
            (read_answer(&json)?, json)
        } else {
            match Box::pin(read(event.clone(), files, keys, session)).await? {
                Found::Whole(answer) => (answer.clone(), json!(answer)),
                Found::Objects(got) => {
                    tell(got.source());
                    return Ok(Shown::Objects {
                        each: Box::new(move |take| got.each(take)),
                        needs_one: *exit_code,
                    });
                }
            }
        };
        let (screen, is_trouble) = screen::of(&answer, &session.related.asked);
        Ok(Shown::Result {
            screen,
            json,
            is_trouble: is_trouble && *exit_code,
        })
    }
}

/// Reads with the caller's own permissions. If she has all databases as files, it asks nothing of
/// AWS.
async fn read(
    event: Event,
    files: &[Option<PathBuf>; 2],
    keys: Keys,
    session: &Session,
) -> Result<Found, Stopped> {
    let inputs = files.clone().map(|file| file.map(Input::from));
    if inputs.iter().all(|input| *input == Some(Input::Stdin)) {
        return Err(Stopped::invalid(
            "--to-db: --db already reads standard input",
        ));
    }
    let has = (inputs[0].is_some(), inputs[1].is_some());
    let has_all = has.0 && (has.1 || (event.to.is_none() && event.to_snapshot.is_none()));
    let (mut asked, aws) = session.accept_objects(event, has, has_all).await?;
    asked.wanted.keys = keys;
    let [from, to] = inputs;
    let have = Databases {
        from: session.open(from).await?,
        to: session.open(to).await?,
    };
    Ok(Box::pin(asked.answer(have, aws.as_ref().map(|aws| (aws, session.run())))).await?)
}

impl Session {
    /// Checks the event. Unless the caller `has_all` databases as files, it also returns the way to
    /// the snapshots.
    pub(super) async fn accept_objects(
        &self,
        event: Event,
        files: (bool, bool),
        has_all: bool,
    ) -> Result<(Asked, Option<objects::Objects>), Stopped> {
        let aws = if has_all {
            None
        } else {
            Some(objects::Objects::new(
                self.config("objects", false).await?,
                self.sdk().await?,
            ))
        };
        let clusters = aws
            .as_ref()
            .map_or(&ClusterSet::All, |aws| &aws.config.clusters);
        Ok((
            Asked::accept(event, clusters, files).map_err(Stopped::invalid)?,
            aws,
        ))
    }

    /// Finds the database that the caller has named.
    pub(super) async fn open(&self, input: Option<Input>) -> Result<Option<Opened>, Stopped> {
        let Some(input) = input else { return Ok(None) };
        let sdk = if matches!(input, Input::InS3(_)) {
            Some(self.sdk().await?)
        } else {
            None
        };
        self.spinner
            .progress(Progress::Doing("Reading the database"));
        Box::pin(input.open(sdk))
            .await
            .map(Some)
            .map_err(Stopped::invalid)
    }
}

/// The objects in a function's answer. They are moved out of it, because they may be too deep to be
/// copied.
fn each_of(mut answer: Value) -> Each {
    Box::new(move |take| {
        let items = answer
            .pointer_mut("/list/items")
            .and_then(Value::as_array_mut)
            .into_iter()
            .flatten();
        items
            .filter_map(Value::as_object_mut)
            .map(std::mem::take)
            .try_for_each(take)?;
        Ok(Deserialize::deserialize(&answer["warnings"]).unwrap_or_default())
    })
}
