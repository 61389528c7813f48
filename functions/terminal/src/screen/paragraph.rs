//! Wraps a message into lines, with each command on its own line.

use etcd_backup_contract::advice::{Part, Remedy, Span, Text};
use textwrap::{Options, WordSplitter};

use super::formatting::sanitize;
use crate::suggest::{RenderedPart, Suggester};

/// The output width in columns. Commands are never wrapped, so that they can be copied.
pub(crate) const WIDTH: usize = 80;

/// A non-breaking space.
const NBSP: &str = "\u{a0}";

/// One or more complete lines of output.
#[derive(Debug)]
pub(super) enum ScreenRow {
    Text(String),
    Command(String),
}

/// Wraps a message into rows. `number` prefixes the first line, and later lines are indented to
/// match.
pub(super) fn layout(text: &Text, suggester: &Suggester<'_>, number: &str) -> Vec<ScreenRow> {
    // Clone the suggester, so that a setting mentioned here affects only this message's commands.
    let mut suggester = suggester.clone();
    let mut paragraph = ParagraphBuilder::new(number);
    let spans = text.spans();
    let mut rest = spans.as_slice();
    while let [span, after @ ..] = rest {
        rest = after;
        // When advice says to change a setting and then send a request, merge the two into one
        // command with the setting as a flag, so that the user can run it as is.
        if let Span::Part {
            part: Part::Setting { name, value },
            ..
        } = span
            && let [Span::Plain(_conjunction), next, ..] = after
            && is_request(next)
            && !suggester.options.invoke
        {
            suggester.settings.insert(name.clone(), value.clone());
            rest = &after[1..];
            continue;
        }
        paragraph.push(match span {
            Span::Plain(_)
            | Span::Link(_)
            | Span::Subjects { .. }
            | Span::Precondition(_)
            | Span::NextStep
            | Span::Answers => RenderedPart::Text(span.as_str().to_owned()),
            Span::Age(age) => RenderedPart::Text(age.replace(' ', NBSP)),
            Span::Part { part, .. } => suggester.render_part(part),
        });
    }
    paragraph.finish()
}

fn is_request(span: &Span<'_>) -> bool {
    matches!(
        span,
        Span::Part {
            part: Part::Do(Remedy::Send(_)),
            ..
        }
    )
}

/// Accumulates a message's text and commands into wrapped rows.
struct ParagraphBuilder<'a> {
    rows: Vec<ScreenRow>,
    /// The text added since the last command.
    pending_text: String,
    /// The distinct commands to print after the message.
    deferred: Vec<DeferredCommand>,
    /// Whether the text ends with a reference to a deferred command.
    ends_in_remedy: bool,
    number: &'a str,
    indent: String,
}

struct DeferredCommand {
    title: &'static str,
    command: String,
}

impl<'a> ParagraphBuilder<'a> {
    fn new(number: &'a str) -> Self {
        Self {
            rows: Vec::new(),
            pending_text: String::new(),
            deferred: Vec::new(),
            ends_in_remedy: false,
            number,
            indent: " ".repeat(number.len()),
        }
    }

    fn push(&mut self, part: RenderedPart) {
        self.ends_in_remedy = false;
        match part {
            RenderedPart::Text(text) => self.add_text(&text),
            RenderedPart::Command(text, command) => {
                self.add_remedy(text);
                self.add_command(&command);
            }
            RenderedPart::Deferred {
                text,
                title,
                command,
            } => {
                self.add_remedy(&text);
                let Some(command) = command else {
                    return;
                };
                self.ends_in_remedy = true;
                if self.deferred.iter().all(|known| known.command != command) {
                    self.deferred.push(DeferredCommand { title, command });
                }
            }
        }
    }

    /// Flushes the text and appends the deferred commands, with titles if there are several.
    fn finish(mut self) -> Vec<ScreenRow> {
        let deferred = std::mem::take(&mut self.deferred);
        let leads_to_command = self.ends_in_remedy && deferred.len() == 1;
        self.flush_text(if leads_to_command { ':' } else { '.' });
        for DeferredCommand { title, command } in &deferred {
            if deferred.len() > 1 {
                self.add_text(title);
            }
            self.add_command(command);
        }
        self.rows
    }

    /// Appends text. Leading punctuation is dropped after a command, which already ends the
    /// sentence.
    fn add_text(&mut self, text: &str) {
        let follows_command = self.pending_text.is_empty() && !self.rows.is_empty();
        self.pending_text.push_str(if follows_command {
            text.trim_start_matches(['.', ',', ';', ' '])
        } else {
            text
        });
    }

    /// Appends a remedy's text, capitalized if it starts a sentence.
    fn add_remedy(&mut self, text: &str) {
        let start = self.pending_text.len();
        let begins_sentence = self.pending_text.is_empty() || self.pending_text.ends_with(". ");
        self.pending_text.push_str(text);
        if begins_sentence && let Some(first_letter) = self.pending_text.get_mut(start..=start) {
            first_letter.make_ascii_uppercase();
        }
    }

    fn add_command(&mut self, command: &str) {
        self.flush_text(':');
        self.rows.push(ScreenRow::Command(format!(
            "{}{}",
            self.indent,
            sanitize(command)
        )));
    }

    /// Wraps the pending text into a row, appending `mark` unless it already ends in punctuation.
    fn flush_text(&mut self, mark: char) {
        let mut text = sanitize(std::mem::take(&mut self.pending_text).trim_end());
        if text.is_empty() {
            return;
        }
        if !text.ends_with(['.', ':', '?']) {
            text.push(mark);
        }
        let first = if self.rows.is_empty() {
            self.number
        } else {
            &self.indent
        };
        let options = Options::new(WIDTH)
            .initial_indent(first)
            .subsequent_indent(&self.indent)
            .break_words(false)
            .word_splitter(WordSplitter::NoHyphenation);
        let lines = textwrap::fill(&protect_code_spans(&text), options);
        self.rows.push(ScreenRow::Text(lines.replace(NBSP, " ")));
    }
}

/// Uses non-breaking spaces inside code spans, so that they can be copied from one line.
fn protect_code_spans(text: &str) -> String {
    let backticks = text.matches('`').count();
    let mut segments = Vec::new();
    for (index, segment) in text.split('`').enumerate() {
        let is_code = index % 2 == 1 && index < backticks;
        if is_code {
            segments.push(segment.replace(' ', NBSP));
        } else {
            segments.push(segment.to_owned());
        }
    }
    segments.join("`")
}
