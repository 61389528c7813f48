//! Prints how a command has ended, and saves its result.

use std::env;
use std::fs::File;
use std::io::{self, BufWriter, IsTerminal, Write};
use std::path::Path;

use etcd_backup_core::contract::warning::Warning;
use etcd_backup_kubernetes::Object;
use serde_json::{Value, json};

use super::arguments::Format;
use super::failure;
use super::manifests::Manifests;
use super::save::{self, Save};
use super::screen::Screen;
use super::session::Session;
use crate::blocks::blocking;
use crate::operations::{Cause, Done, Stopped, objects};

/// The exit code for a call that cannot be meant, as of clap's own errors.
pub(super) const WRONG_CALL: u8 = 2;

/// How a command has ended.
pub(super) enum Shown {
    /// A result. With `is_trouble`, the exit code is 1.
    Result {
        screen: Screen,
        json: Value,
        is_trouble: bool,
    },
    /// Kubernetes' objects, for kubectl. With `needs_one`, the exit code is 1 if there are none.
    Objects { each: Each, needs_one: bool },
    /// A text for another program.
    Script(Vec<u8>),
}

/// Passes on each object, and returns what the operator should know.
pub(super) type Each = Box<dyn FnOnce(Take<'_>) -> Result<Vec<Warning>, objects::Failed> + Send>;
type Take<'t> = &'t mut dyn FnMut(Object) -> Result<(), objects::Failed>;

/// Where a result goes, besides standard output.
#[derive(Default)]
pub(super) struct Output {
    save: Option<Save>,
}

impl Output {
    /// Moves an earlier plan aside, unless it is this input. Fails if a result could not be saved.
    pub(super) fn begin(path: Option<&Path>, input: Option<&Path>) -> Result<Self, Stopped> {
        let save = path.map(|path| {
            let moved = if input.is_some_and(|input| save::is_same(input, path)) {
                Ok(())
            } else {
                save::move_aside(path)
            };
            moved
                .and_then(|()| Save::begin(path))
                .map_err(|error| format!("{}: {error}", path.display()))
        });
        Ok(Self {
            save: save.transpose().map_err(Stopped::invalid)?,
        })
    }

    /// Returns the exit code.
    pub(super) async fn show(&mut self, shown: Shown, session: &Session) -> Result<u8, Stopped> {
        session.spinner.clear();
        let (written, is_trouble) = match shown {
            Shown::Result {
                screen,
                json,
                is_trouble,
            } => (self.result(&json, Some(&screen), session), is_trouble),
            Shown::Objects { each, needs_one } => {
                let (written, count) = self.objects(each, session).await?;
                (written, needs_one && count == 0)
            }
            Shown::Script(script) => (io::stdout().write_all(&script), false),
        };
        written.or_else(not_written).map(|()| u8::from(is_trouble))
    }

    /// Prints the error on standard error. What was done before is a result too. Returns the exit
    /// code.
    pub(super) fn show_failure(&mut self, stopped: &Stopped, session: &Session) -> u8 {
        session.spinner.clear();
        // Nobody can be told if this fails.
        let say = |why: &Stopped| {
            drop(print(
                &mut io::stderr(),
                &failure::screen(why, &session.related.asked),
                session,
            ))
        };
        let done = stopped.done.as_deref();
        if let Some(Err(unwritten)) = done.map(|done| {
            self.result(&json!(done), None, session)
                .or_else(not_written)
        }) {
            say(&unwritten);
        }
        if let (Cause::Outside, Some(Done::Other(answer))) = (stopped.cause, done) {
            // The function has succeeded, and only its answer has another form.
            drop(
                session
                    .options
                    .format()
                    .is_none()
                    .then(|| writeln!(io::stdout(), "{answer:#}")),
            );
            if !session.must_judge {
                return 0;
            }
        }
        drop(
            session
                .options
                .save
                .as_deref()
                .map(save::move_objects_aside),
        );
        say(stopped);
        if failure::is_wrong_call(stopped.cause) {
            WRONG_CALL
        } else {
            1
        }
    }

    fn result(
        &mut self,
        json: &Value,
        screen: Option<&Screen>,
        session: &Session,
    ) -> io::Result<()> {
        let saved = self.save.take().map_or(Ok(()), |save| {
            save.file()?.write_all(format!("{json:#}\n").as_bytes())?;
            save.finish()
        });
        // If it could not be saved, it must at least be seen.
        let shown = match (
            session
                .options
                .format()
                .or(saved.is_err().then_some(Format::Json)),
            screen,
        ) {
            (Some(Format::Json), _) => writeln!(io::stdout(), "{json:#}"),
            (Some(Format::Yaml), _) => serde_saphyr::to_string(json)
                .map_err(io::Error::other)
                .and_then(|yaml| write!(io::stdout(), "{yaml}")),
            (None, Some(screen)) => print(&mut io::stdout(), screen, session),
            (None, None) => Ok(()),
        };
        saved.and(shown)
    }

    /// The objects alone are for kubectl, so people get the warnings on standard error. Returns how
    /// many there are.
    async fn objects(
        &mut self,
        each: Each,
        session: &Session,
    ) -> Result<(io::Result<()>, usize), Stopped> {
        let format = session.options.format().unwrap_or(Format::Yaml);
        let file = self
            .save
            .as_ref()
            .map(Save::file)
            .transpose()
            .map_err(|error| Stopped::outside(error.to_string()))?;
        let written = blocking(move || written(format, file, each)).await;
        match written.map_err(|panicked| Stopped::outside(panicked.why))? {
            Ok(Written {
                warnings,
                count,
                shown,
            }) => {
                let mut screen = Screen::default();
                screen.warn(&warnings);
                drop(print(&mut io::stderr(), &screen, session));
                Ok((
                    self.save.take().map_or(Ok(()), Save::finish).and(shown),
                    count,
                ))
            }
            Err(objects::Failed::NotTaken(error)) => Ok((Err(error), 1)),
            Err(failed) => Err(failed.into()),
        }
    }
}

/// Prints a screen, in colour on a terminal (<https://no-color.org>).
pub(super) fn print(
    to: &mut (impl Write + IsTerminal),
    screen: &Screen,
    session: &Session,
) -> io::Result<()> {
    let is_plain = env::var_os("NO_COLOR").is_some_and(|value| !value.is_empty());
    let in_colour =
        to.is_terminal() && !is_plain && env::var_os("TERM").is_none_or(|term| term != "dumb");
    to.write_all(screen.shown(&session.suggester(), in_colour).as_bytes())
}

/// Asks the person, and returns what she types.
pub(super) async fn ask(question: &str) -> String {
    // Nobody has to read it.
    drop(write!(io::stderr(), "{question}"));
    let typed = tokio::task::spawn_blocking(|| io::stdin().lines().next()?.ok())
        .await
        .ok()
        .flatten();
    drop(writeln!(io::stderr()));
    typed.unwrap_or_default().trim().to_owned()
}

struct Written {
    warnings: Vec<Warning>,
    count: usize,
    /// Whether standard output took all: the file is still wanted if nobody reads on.
    shown: io::Result<()>,
}

/// Writes each object to standard output and into the file.
fn written(format: Format, file: Option<File>, each: Each) -> Result<Written, objects::Failed> {
    let mut shown = Ok(Manifests::new(
        BufWriter::with_capacity(1 << 16, io::stdout()),
        format,
    ));
    let mut saved = file.map(|file| Manifests::new(BufWriter::new(file), Format::Json));
    let mut count = 0;
    let warnings = each(&mut |object| {
        count += 1;
        let failed = shown
            .as_mut()
            .ok()
            .and_then(|shown| shown.add(&object).err());
        let Some(saved) = &mut saved else {
            return failed.map_or(Ok(()), |error| Err(objects::Failed::NotTaken(error)));
        };
        if let Some(error) = failed {
            shown = Err(error);
        }
        saved.add(&object).map_err(objects::Failed::NotTaken)
    })?;
    saved
        .map_or(Ok(()), Manifests::finish)
        .map_err(objects::Failed::NotTaken)?;
    Ok(Written {
        warnings,
        count,
        shown: shown.and_then(Manifests::finish),
    })
}

#[allow(clippy::needless_pass_by_value, reason = "it is the end of an error")]
fn not_written(error: io::Error) -> Result<(), Stopped> {
    // Whoever read the output has seen enough, such as `head`.
    if error.kind() == io::ErrorKind::BrokenPipe {
        Ok(())
    } else {
        Err(Stopped::outside(format!(
            "the result could not be written: {error}"
        )))
    }
}
