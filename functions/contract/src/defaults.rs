//! What a field or a variable means if it is absent. The code reads these values, and the tables
//! in `docs/reference` and the terminal's help are worded from them.

/// The default of `limit`: how many entries of each etcd cluster a list has.
pub const LIMIT: u32 = 10;
/// The default of `recovery_point`: the newest point that the function can use.
pub const LATEST: &str = "latest";
/// The default of `etcd_cluster`, where it has one. kops keeps Kubernetes' objects there.
pub const ETCD_CLUSTER: &str = "main";
/// The default of `stage`.
pub const STAGE: u32 = 1;
/// The default of `cut_over`. Every other switch is off unless the event turns it on.
pub const CUT_OVER: bool = true;

/// The default of a field or a variable.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum WhenAbsent {
    /// This text, which is read as if the operator had given it.
    Value(&'static str),
    /// This number.
    Number(u32),
    /// `true` or `false`.
    Switch(bool),
    /// No value stands for it, so it is described, in Markdown: "the function's".
    Described(&'static str),
}

impl WhenAbsent {
    /// As the operator would write it. `None` if it is only described.
    #[must_use]
    pub fn value(self) -> Option<String> {
        match self {
            Self::Described(_) => None,
            _ => Some(self.in_words()),
        }
    }

    /// For a help.
    #[must_use]
    pub fn in_words(self) -> String {
        match self {
            Self::Value(words) | Self::Described(words) => words.to_owned(),
            Self::Number(number) => number.to_string(),
            Self::Switch(is_on) => is_on.to_string(),
        }
    }

    /// For a table.
    #[must_use]
    pub fn in_markdown(self) -> String {
        match self {
            Self::Value(_) | Self::Switch(_) => format!("`{}`", self.in_words()),
            Self::Number(_) | Self::Described(_) => self.in_words(),
        }
    }
}
