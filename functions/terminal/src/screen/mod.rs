//! Human-readable output, with the headline first and the suggested command last.

mod formatting;
mod paragraph;

use anstyle::{AnsiColor, Style};
use comfy_table::{Table, presets};
use etcd_backup_contract::advice::{Step, Text};
use etcd_backup_contract::text;
use etcd_backup_contract::warning::{Warning, merge_warnings};

pub(super) use self::formatting::{
    age_string, count, describe_revision, sanitize, time_string, time_with_age, volume_count,
};
use self::paragraph::ScreenRow;
pub(super) use self::paragraph::WIDTH;
use super::command_line::CommandLine;
use super::suggest::Suggester;

/// Terminal output made of paragraphs, tables and commands, separated by blank lines.
#[derive(Debug, Default)]
pub(super) struct Screen(Vec<ScreenBlock>);

/// The severity of a headline, which determines its color.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum HeadlineTone {
    Good,
    Attention,
    Bad,
}

/// Whether output uses colors and bold text.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ColorMode {
    On,
    Off,
}

#[derive(Debug)]
enum ScreenBlock {
    Headline(HeadlineTone, Text),
    Paragraph(Text),
    Table(Option<String>, Box<Table>),
    /// A title and lines that are not wrapped.
    Lines(String, Vec<String>),
    Steps(String, Vec<Text>),
    Command(Text, CommandLine),
    /// A command that is omitted if the preceding block ends in a command.
    FallbackCommand(Text, CommandLine),
}

impl Screen {
    pub(super) fn new(tone: HeadlineTone, headline: impl Into<Text>) -> Self {
        Self(vec![ScreenBlock::Headline(tone, headline.into())])
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(super) fn paragraph(&mut self, paragraph: impl Into<Text>) {
        self.0.push(ScreenBlock::Paragraph(paragraph.into()));
    }

    pub(super) fn warn<'a>(&mut self, warnings: impl IntoIterator<Item = &'a Warning>) {
        for warning in merge_warnings(warnings) {
            self.paragraph(text!["Warning: ", &warning.message]);
        }
    }

    /// Appends a table, omitting empty columns. Does nothing if there are no rows.
    pub(super) fn table<const N: usize>(
        &mut self,
        title: Option<String>,
        columns: [&str; N],
        rows: impl IntoIterator<Item = [String; N]>,
    ) {
        let rows: Vec<[String; N]> = rows.into_iter().collect();
        if rows.is_empty() {
            return;
        }
        let filled: Vec<usize> = (0..N)
            .filter(|index| rows.iter().any(|row| !row[*index].is_empty()))
            .collect();
        let mut table = Table::new();
        table
            .load_preset(presets::NOTHING)
            .set_header(filled.iter().map(|index| columns[*index]));
        table.add_rows(rows.iter().map(|row| {
            filled
                .iter()
                .map(|index| formatting::sanitize(&row[*index]))
        }));
        for column in table.column_iter_mut() {
            column.set_padding((0, 2));
        }
        self.0.push(ScreenBlock::Table(title, Box::new(table)));
    }

    /// Appends unwrapped lines under a title. Does nothing if there are no lines.
    pub(super) fn lines(&mut self, title: String, lines: Vec<String>) {
        if !lines.is_empty() {
            self.0.push(ScreenBlock::Lines(title, lines));
        }
    }

    /// Appends numbered steps, including their details if `with_details` is set.
    pub(super) fn steps(&mut self, title: impl Into<String>, steps: &[Step], with_details: bool) {
        if steps.is_empty() {
            return;
        }
        let texts = if with_details {
            steps.iter().map(Step::full_text).collect()
        } else {
            steps.iter().map(|step| step.what.clone()).collect()
        };
        self.0.push(ScreenBlock::Steps(title.into(), texts));
    }

    /// Appends a suggested command, preceded by its purpose.
    pub(super) fn command(&mut self, purpose: impl Into<Text>, line: CommandLine) {
        self.0.push(ScreenBlock::Command(purpose.into(), line));
    }

    /// Appends a suggested command, unless the screen already ends in one.
    pub(super) fn fallback_command(&mut self, purpose: impl Into<Text>, line: CommandLine) {
        self.0
            .push(ScreenBlock::FallbackCommand(purpose.into(), line));
    }

    /// Returns the number of lines in a terminal of [`WIDTH`] columns, including wrapped commands.
    pub(super) fn height(&self, suggester: &Suggester<'_>) -> usize {
        let text = self.render(suggester, ColorMode::Off);
        let lines_in_terminal = |line: &str| line.chars().count().div_ceil(WIDTH).max(1);
        text.lines().map(lines_in_terminal).sum()
    }

    /// Renders the screen as terminal text.
    pub(super) fn render(&self, suggester: &Suggester<'_>, colors: ColorMode) -> String {
        let mut blocks = Vec::new();
        let mut ends_in_command = false;
        for block in &self.0 {
            if ends_in_command && matches!(block, ScreenBlock::FallbackCommand(..)) {
                continue;
            }
            let rows = block.rows(suggester);
            ends_in_command = matches!(rows.last(), Some(ScreenRow::Command(_)));
            blocks.push(block.render(&rows, colors));
        }
        blocks.join("\n")
    }
}

impl ScreenBlock {
    fn rows(&self, suggester: &Suggester<'_>) -> Vec<ScreenRow> {
        match self {
            Self::Headline(_, text) | Self::Paragraph(text) => {
                paragraph::layout(text, suggester, "")
            }
            Self::Table(title, table) => {
                let mut rows = Vec::new();
                if let Some(title) = title {
                    rows.push(ScreenRow::Text(formatting::sanitize(title)));
                }
                rows.push(ScreenRow::Text(table.trim_fmt()));
                rows
            }
            Self::Lines(title, lines) => {
                let all = [title].into_iter().chain(lines);
                all.map(|line| ScreenRow::Text(formatting::sanitize(line)))
                    .collect()
            }
            Self::Steps(title, steps) => {
                let mut rows = paragraph::layout(&text!["{title}:"], suggester, "");
                for (step, number) in steps.iter().zip(1..) {
                    rows.extend(paragraph::layout(step, suggester, &format!("{number}. ")));
                }
                rows
            }
            Self::Command(purpose, line) | Self::FallbackCommand(purpose, line) => {
                let mut rows = paragraph::layout(&text![purpose, ":"], suggester, "");
                rows.push(ScreenRow::Command(formatting::sanitize(
                    &suggester.format_command(line),
                )));
                rows
            }
        }
    }

    /// Joins the rows, making commands bold and coloring a headline's first row.
    fn render(&self, rows: &[ScreenRow], colors: ColorMode) -> String {
        let mut lines = Vec::new();
        for (index, row) in rows.iter().enumerate() {
            let style = match (self, row) {
                _ if colors == ColorMode::Off => Style::new(),
                (_, ScreenRow::Command(_)) => Style::new().bold(),
                (Self::Headline(tone, _), ScreenRow::Text(_)) if index == 0 => tone.style(),
                (_, ScreenRow::Text(_)) => Style::new(),
            };
            let (ScreenRow::Text(text) | ScreenRow::Command(text)) = row;
            lines.push(format!("{style}{text}{style:#}\n"));
        }
        lines.concat()
    }
}

impl HeadlineTone {
    fn style(self) -> Style {
        let color = match self {
            Self::Good => AnsiColor::Green,
            Self::Attention => AnsiColor::Yellow,
            Self::Bad => AnsiColor::Red,
        };
        color.on_default().bold()
    }
}
