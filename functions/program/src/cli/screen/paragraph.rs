//! Sets a message in lines. Each command gets a line of its own.

use etcd_backup_core::contract::advice::{Piece, Text};
use textwrap::{Options, WordSplitter};

use super::WIDTH;
use super::words::shown;
use crate::cli::suggest::{Suggester, Worded};

/// One or more whole lines.
#[derive(Debug)]
pub(super) enum Row {
    Words(String),
    Command(String),
}

/// The lines of a message. `number` stands before the first one, and the others are indented as
/// far.
pub(super) fn rows(text: &Text, suggester: &Suggester<'_>, number: &str) -> Vec<Row> {
    let mut suggester = suggester.clone();
    let mut set = Set {
        rows: Vec::new(),
        words: String::new(),
        number,
        indent: " ".repeat(number.len()),
    };
    let (mut later, mut ends_in_remedy) = (Vec::new(), false);
    for piece in text.pieces() {
        let worded = match piece {
            Piece::Words(words) => Worded::Words(words),
            Piece::Part(part) => suggester.word(&part),
        };
        ends_in_remedy = matches!(
            worded,
            Worded::Later {
                command: Some(_),
                ..
            }
        );
        match worded {
            Worded::Words(words) => set.add(&words),
            Worded::Command(words, command) => {
                set.add_remedy(words);
                set.command(&command);
            }
            Worded::Later {
                words,
                title,
                command,
            } => {
                set.add_remedy(&words);
                later.extend(
                    command
                        .filter(|new| later.iter().all(|(_, old)| old != new))
                        .map(|new| (title, new)),
                );
            }
        }
    }
    set.end_words(if ends_in_remedy && later.len() == 1 {
        ':'
    } else {
        '.'
    });
    for (title, command) in &later {
        set.add(if later.len() > 1 { title } else { "" });
        set.command(command);
    }
    set.rows
}

struct Set<'a> {
    rows: Vec<Row>,
    /// The words since the last command.
    words: String,
    number: &'a str,
    indent: String,
}

impl Set<'_> {
    /// A command has ended its sentence, so the punctuation after it is left out.
    fn add(&mut self, words: &str) {
        let follows_command = self.words.is_empty() && !self.rows.is_empty();
        self.words.push_str(if follows_command {
            words.trim_start_matches(['.', ',', ';', ' '])
        } else {
            words
        });
    }

    fn add_remedy(&mut self, words: &str) {
        let (at, begins_sentence) = (
            self.words.len(),
            self.words.is_empty() || self.words.ends_with(". "),
        );
        self.words.push_str(words);
        self.words
            .get_mut(at..=at)
            .filter(|_| begins_sentence)
            .map(str::make_ascii_uppercase);
    }

    fn command(&mut self, command: &str) {
        self.end_words(':');
        self.rows
            .push(Row::Command(format!("{}{}", self.indent, shown(command))));
    }

    fn end_words(&mut self, mark: char) {
        let mut words = shown(std::mem::take(&mut self.words).trim_end());
        if words.is_empty() {
            return;
        }
        if !words.ends_with(['.', ':', '?']) {
            words.push(mark);
        }
        let first = if self.rows.is_empty() {
            self.number
        } else {
            &self.indent
        };
        let options = Options::new(WIDTH)
            .initial_indent(first)
            .subsequent_indent(&self.indent);
        let options = options
            .break_words(false)
            .word_splitter(WordSplitter::NoHyphenation);
        self.rows.push(Row::Words(
            textwrap::fill(&glued(&words), options).replace(GLUE, " "),
        ));
    }
}

/// A space at which no line ends.
const GLUE: &str = "\u{a0}";

/// Keeps an age together, and also a short command in backquotes.
fn glued(words: &str) -> String {
    let glue = |(nth, span): (usize, &str)| match nth % 2 {
        1 if span.len() < WIDTH / 2 => span.replace(' ', GLUE),
        _ => span
            .replace(" ago", &format!("{GLUE}ago"))
            .replace("just now", &format!("just{GLUE}now")),
    };
    words
        .split('`')
        .enumerate()
        .map(glue)
        .collect::<Vec<_>>()
        .join("`")
}
