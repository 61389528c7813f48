//! What a person sees: the verdict first, and the next command last.

mod paragraph;
mod words;

use anstyle::{AnsiColor, Style};
use comfy_table::{Table, presets};
use etcd_backup_core::contract::advice::{Step, Text};
use etcd_backup_core::contract::warning::Warning;
use etcd_backup_core::text;

use self::paragraph::Row;
pub(super) use self::words::{age, count, moment, shown};
use super::line::Line;
use super::suggest::Suggester;

/// The columns of a screen. A command may be longer: it stays on one line, so that it can be
/// copied.
pub(super) const WIDTH: usize = 80;

/// Paragraphs, tables and commands, with empty lines between them.
#[derive(Debug, Default)]
pub(super) struct Screen(Vec<Block>);

/// How good a verdict is.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Tone {
    Good,
    Attention,
    Bad,
}

#[derive(Debug)]
enum Block {
    Verdict(Tone, Text),
    Paragraph(Text),
    Table(Option<String>, Box<Table>),
    Steps(String, Vec<Text>),
    Command(String, Line),
    /// The same, unless the screen already ends in a command.
    Otherwise(String, Line),
}

impl Screen {
    pub(super) fn new(tone: Tone, verdict: impl Into<Text>) -> Self {
        Self(vec![Block::Verdict(tone, verdict.into())])
    }

    pub(super) fn say(&mut self, paragraph: impl Into<Text>) {
        self.0.push(Block::Paragraph(paragraph.into()));
    }

    pub(super) fn warn<'a>(&mut self, warnings: impl IntoIterator<Item = &'a Warning>) {
        for warning in warnings {
            self.say(text!["Warning: ", &warning.message]);
        }
    }

    /// A column that is empty in all rows is left out, and so is a table without rows.
    pub(super) fn table<const N: usize>(
        &mut self,
        title: Option<String>,
        columns: [&str; N],
        rows: impl IntoIterator<Item = [String; N]>,
    ) {
        let rows: Vec<[String; N]> = rows.into_iter().collect();
        let filled: Vec<usize> = (0..N)
            .filter(|at| rows.iter().any(|row| !row[*at].is_empty()))
            .collect();
        let mut table = Table::new();
        table
            .load_preset(presets::NOTHING)
            .set_header(filled.iter().map(|at| columns[*at]));
        table.add_rows(
            rows.iter()
                .map(|row| filled.iter().map(|at| words::shown(&row[*at]))),
        );
        for column in table.column_iter_mut() {
            column.set_padding((0, 2));
        }
        self.0
            .extend((!rows.is_empty()).then(|| Block::Table(title, Box::new(table))));
    }

    /// Numbered steps, with their details if the person wants all.
    pub(super) fn steps(&mut self, title: impl Into<String>, steps: &[Step], in_full: bool) {
        let steps: Vec<Text> = steps
            .iter()
            .map(|one| {
                if in_full {
                    one.whole()
                } else {
                    one.what.clone()
                }
            })
            .collect();
        self.0
            .extend((!steps.is_empty()).then(|| Block::Steps(title.into(), steps)));
    }

    /// A command, after what it is for.
    pub(super) fn command(&mut self, purpose: impl Into<String>, line: Line) {
        self.0.push(Block::Command(purpose.into(), line));
    }

    /// The same, unless the screen already ends in a command.
    pub(super) fn otherwise(&mut self, purpose: impl Into<String>, line: Line) {
        self.0.push(Block::Otherwise(purpose.into(), line));
    }

    /// The text for a terminal.
    pub(super) fn shown(&self, suggester: &Suggester<'_>, in_colour: bool) -> String {
        let style = |style: Style| if in_colour { style } else { Style::new() };
        let (mut blocks, mut ends_in_command) = (Vec::new(), false);
        for block in &self.0 {
            let rows = match block {
                Block::Otherwise(..) if ends_in_command => continue,
                Block::Verdict(_, text) | Block::Paragraph(text) => {
                    paragraph::rows(text, suggester, "")
                }
                Block::Table(title, table) => title
                    .iter()
                    .map(|title| words::shown(title))
                    .chain([table.trim_fmt()])
                    .map(Row::Words)
                    .collect(),
                Block::Steps(title, steps) => {
                    let rows = |(step, nth)| paragraph::rows(step, suggester, &format!("{nth}. "));
                    let title = paragraph::rows(&text!["{title}:"], suggester, "");
                    title
                        .into_iter()
                        .chain(steps.iter().zip(1..).flat_map(rows))
                        .collect()
                }
                Block::Command(purpose, line) | Block::Otherwise(purpose, line) => {
                    let mut rows = paragraph::rows(&text!["{purpose}:"], suggester, "");
                    rows.push(Row::Command(words::shown(&suggester.command(line))));
                    rows
                }
            };
            ends_in_command = matches!(rows.last(), Some(Row::Command(_)));
            let verdict = if let Block::Verdict(tone, _) = block {
                tone.style()
            } else {
                Style::new()
            };
            let (verdict, bold) = (style(verdict), style(Style::new().bold()));
            let line = |(nth, row): (usize, &Row)| match row {
                Row::Words(words) if nth == 0 => format!("{verdict}{words}{verdict:#}\n"),
                Row::Words(words) => format!("{words}\n"),
                Row::Command(command) => format!("{bold}{command}{bold:#}\n"),
            };
            blocks.push(
                rows.iter()
                    .enumerate()
                    .map(line)
                    .collect::<Vec<_>>()
                    .concat(),
            );
        }
        blocks.join("\n")
    }
}

impl Tone {
    fn style(self) -> Style {
        let colour = match self {
            Self::Good => AnsiColor::Green,
            Self::Attention => AnsiColor::Yellow,
            Self::Bad => AnsiColor::Red,
        };
        colour.on_default().bold()
    }
}
