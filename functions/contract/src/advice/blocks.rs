//! Splits a message into paragraphs and commands, for the dashboard and for emails.

use std::mem;

use super::part::{Part, Remedy};
use super::text::{Span, Text};

/// A piece of a message that starts on a new line.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum MessageBlock {
    /// One or more sentences.
    Paragraph(Text),
    /// A command or an event, exactly as the operator pastes it.
    Command(String),
}

/// A command or event for the operator to copy.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CopyableCommand {
    /// The text that introduces the command. May be empty.
    pub intro: String,
    /// The command or the event.
    pub line: String,
}

impl CopyableCommand {
    /// Returns the part's command or event, or `None` if it has neither.
    #[must_use]
    pub fn from_part(part: &Part) -> Option<Self> {
        let (intro, line) = match part {
            Part::Run(command) => (String::new(), command.to_string()),
            Part::Do(Remedy::Recover(command)) => ("run".to_owned(), command.to_string()),
            Part::Do(Remedy::Send(request)) => (
                format!("send this event to the `{}` function", request.function()),
                request.to_string(),
            ),
            _ => return None,
        };
        Some(Self { intro, line })
    }
}

impl Text {
    /// Splits the message into paragraphs and commands. Parts for which `copyable` returns `None`
    /// stay inline.
    pub fn blocks(&self, copyable: impl Fn(&Part) -> Option<CopyableCommand>) -> Vec<MessageBlock> {
        let mut blocks = Vec::new();
        let mut paragraph = Self::default();
        for span in self.spans() {
            match span {
                Span::Part { part, rendered } if let Some(mut copy) = copyable(part) => {
                    if rendered.starts_with(char::is_uppercase)
                        && let Some(first_letter) = copy.intro.get_mut(..1)
                    {
                        first_letter.make_ascii_uppercase();
                    }
                    paragraph.push(copy.intro);
                    blocks.extend(finish_paragraph(":", &mem::take(&mut paragraph)));
                    blocks.push(MessageBlock::Command(copy.line));
                }
                Span::NextStep | Span::Answers => {
                    blocks.extend(finish_paragraph(".", &mem::take(&mut paragraph)));
                }
                // A command ends its sentence, so drop the punctuation that follows it.
                Span::Plain(plain) if paragraph.is_empty() && !blocks.is_empty() => {
                    paragraph.push(plain.trim_start_matches(['.', ',', ';', ' ']));
                }
                other => paragraph.add(other),
            }
        }
        if !paragraph.is_empty() {
            blocks.push(MessageBlock::Paragraph(paragraph));
        }
        blocks
    }
}

fn finish_paragraph(punctuation: &str, paragraph: &Text) -> Option<MessageBlock> {
    let mut paragraph = paragraph.truncated(paragraph.trim_end().chars().count());
    if paragraph.is_empty() {
        return None;
    }
    if !paragraph.ends_with([':', '.']) {
        paragraph.push(punctuation);
    }
    Some(MessageBlock::Paragraph(paragraph))
}
