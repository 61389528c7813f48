//! Sets a message in lines. Each command gets a line of its own.

use etcd_backup_contract::advice::{Part, Remedy, Span, Text};
use textwrap::{Options, WordSplitter};

use super::words::shown;
use crate::suggest::{Suggester, Worded};

/// The columns of a screen. A command may be longer: it stays on one line, so that it can be
/// copied.
pub(crate) const WIDTH: usize = 80;

/// A space at which no line ends.
const GLUE: &str = "\u{a0}";

/// One or more whole lines.
#[derive(Debug)]
pub(super) enum Row {
    Words(String),
    Command(String),
}

/// The lines of a message. `number` stands before the first one, and the others are indented as
/// far.
pub(super) fn rows(text: &Text, suggester: &Suggester<'_>, number: &str) -> Vec<Row> {
    // A setting that this message names goes only into this message's commands.
    let mut suggester = suggester.clone();
    let mut paragraph = Paragraph::new(number);
    let spans = text.spans();
    let mut rest = spans.as_slice();
    while let [span, after @ ..] = rest {
        rest = after;
        // In "set this, and send that", the command gets the setting as a flag. That leaves the
        // person nothing to add.
        if let Span::Part {
            part: Part::Setting { name, value },
            ..
        } = span
            && let [Span::Words(_conjunction), next, ..] = after
            && is_request(next)
            && !suggester.options.invoke
        {
            suggester.settings.insert(name.clone(), value.clone());
            rest = &after[1..];
            continue;
        }
        paragraph.add(match span {
            Span::Words(_) | Span::Link(_) | Span::Precondition(_) | Span::NextStep => {
                Worded::Words(span.words().to_owned())
            }
            Span::Age(age) => Worded::Words(age.replace(' ', GLUE)),
            Span::Part { part, .. } => suggester.word(part),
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

/// A message while it is being set.
struct Paragraph<'a> {
    rows: Vec<Row>,
    /// The words since the last command.
    words: String,
    /// The commands that follow the message, each once.
    later: Vec<LaterCommand>,
    /// Whether the last words are about one of these commands.
    ends_in_remedy: bool,
    number: &'a str,
    indent: String,
}

struct LaterCommand {
    title: &'static str,
    command: String,
}

impl<'a> Paragraph<'a> {
    fn new(number: &'a str) -> Self {
        Self {
            rows: Vec::new(),
            words: String::new(),
            later: Vec::new(),
            ends_in_remedy: false,
            number,
            indent: " ".repeat(number.len()),
        }
    }

    fn add(&mut self, worded: Worded) {
        self.ends_in_remedy = false;
        match worded {
            Worded::Words(words) => self.add_words(&words),
            Worded::Command(words, command) => {
                self.add_remedy(words);
                self.add_command(&command);
            }
            Worded::Later {
                words,
                title,
                command,
            } => {
                self.add_remedy(&words);
                let Some(command) = command else {
                    return;
                };
                self.ends_in_remedy = true;
                if self.later.iter().all(|known| known.command != command) {
                    self.later.push(LaterCommand { title, command });
                }
            }
        }
    }

    /// Ends the words, and adds the commands that follow them. Several commands get their titles.
    fn finish(mut self) -> Vec<Row> {
        let later = std::mem::take(&mut self.later);
        let leads_to_command = self.ends_in_remedy && later.len() == 1;
        self.end_words(if leads_to_command { ':' } else { '.' });
        for LaterCommand { title, command } in &later {
            if later.len() > 1 {
                self.add_words(title);
            }
            self.add_command(command);
        }
        self.rows
    }

    /// A command has ended its sentence, so the punctuation after it is left out.
    fn add_words(&mut self, words: &str) {
        let follows_command = self.words.is_empty() && !self.rows.is_empty();
        self.words.push_str(if follows_command {
            words.trim_start_matches(['.', ',', ';', ' '])
        } else {
            words
        });
    }

    /// Adds words that get a capital letter at the beginning of a sentence.
    fn add_remedy(&mut self, words: &str) {
        let start = self.words.len();
        let begins_sentence = self.words.is_empty() || self.words.ends_with(". ");
        self.words.push_str(words);
        if begins_sentence && let Some(first_letter) = self.words.get_mut(start..=start) {
            first_letter.make_ascii_uppercase();
        }
    }

    fn add_command(&mut self, command: &str) {
        self.end_words(':');
        self.rows
            .push(Row::Command(format!("{}{}", self.indent, shown(command))));
    }

    /// Breaks the words into lines. They end with `mark`, unless they have their own.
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
            .subsequent_indent(&self.indent)
            .break_words(false)
            .word_splitter(WordSplitter::NoHyphenation);
        let lines = textwrap::fill(&with_code_glued(&words), options);
        self.rows.push(Row::Words(lines.replace(GLUE, " ")));
    }
}

/// Keeps a short command in backquotes together.
fn with_code_glued(words: &str) -> String {
    let mut stretches = Vec::new();
    for (nth, stretch) in words.split('`').enumerate() {
        let is_code = nth % 2 == 1;
        if is_code && stretch.len() < WIDTH / 2 {
            stretches.push(stretch.replace(' ', GLUE));
        } else {
            stretches.push(stretch.to_owned());
        }
    }
    stretches.join("`")
}
