//! Closed lists of names.

/// Makes an enum whose values have these names in events, answers, notifications and metrics.
macro_rules! names {
    ($(#[$about:meta])* pub enum $type:ident { $($(#[$doc:meta])* $value:ident = $name:literal,)+ }) => {
        $(#[$about])*
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, serde::Serialize, serde::Deserialize)]
        #[cfg_attr(test, derive(schemars::JsonSchema))]
        pub enum $type {
            $($(#[$doc])* #[serde(rename = $name)] $value,)+
        }

        impl $type {
            /// All of them.
            pub const ALL: &[Self] = &[$(Self::$value),+];

            /// Its name.
            #[must_use]
            pub const fn name(self) -> &'static str {
                match self {
                    $(Self::$value => $name,)+
                }
            }
        }

        impl $crate::fields::Typed for $type {
            const KIND: $crate::fields::Kind = $crate::fields::Kind::Name(&[$($name),+]);
        }

        impl std::fmt::Display for $type {
            fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                f.write_str(self.name())
            }
        }
    };
}

/// The same, with the texts of a table in docs/reference: what each name means, and after `=>` what to do, or the page that
/// lists it. The texts are in Markdown.
macro_rules! explained {
    ($(#[$about:meta])* pub enum $type:ident {
        $($(#[doc = $doc:literal])+ $value:ident = $name:literal => $more:literal,)+
    }) => {
        names! {
            $(#[$about])*
            pub enum $type { $($(#[doc = $doc])+ $value = $name,)+ }
        }

        impl $type {
            /// Of each its name, what it means, and the text after `=>`.
            pub const MEANINGS: &[[&str; 3]] = &[$([$name, concat!($($doc),+), $more]),+];
        }
    };
}
