//! Macros for enums with stable string names.

/// Defines an enum whose variants use the given names in events, responses, notifications and
/// metrics.
macro_rules! names {
    ($(#[$about:meta])* pub enum $type:ident { $($(#[$doc:meta])* $value:ident = $name:literal,)+ }) => {
        $(#[$about])*
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, serde::Serialize, serde::Deserialize)]
        #[cfg_attr(test, derive(schemars::JsonSchema))]
        pub enum $type {
            $($(#[$doc])* #[serde(rename = $name)] $value,)+
        }

        impl $type {
            /// All variants, in declaration order.
            pub const ALL: &[Self] = &[$(Self::$value),+];

            /// Returns the variant's serialized name.
            #[must_use]
            pub const fn name(self) -> &'static str {
                match self {
                    $(Self::$value => $name,)+
                }
            }
        }

        impl std::fmt::Display for $type {
            fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                f.write_str(self.name())
            }
        }
    };
}

/// Like `names!`, but also records Markdown text for a table in `docs/reference`. Each variant's
/// doc comment gives its meaning, and the string after `=>` gives the remedy or the related
/// function.
macro_rules! explained {
    ($(#[$about:meta])* pub enum $type:ident {
        $($(#[doc = $doc:literal])+ $value:ident = $name:literal => $more:literal,)+
    }) => {
        names! {
            $(#[$about])*
            pub enum $type { $($(#[doc = $doc])+ $value = $name,)+ }
        }

        impl $type {
            /// Each variant's name, doc comment and `=>` text.
            pub const MEANINGS: &[[&str; 3]] = &[$([$name, concat!($($doc),+), $more]),+];
        }
    };
}
