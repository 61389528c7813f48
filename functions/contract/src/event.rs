//! The macro that defines the event of a function.

/// Makes an event of which every field may be absent. An unknown field is refused. After `=`, a
/// field has its default: a variant of [`WhenAbsent`](super::defaults::WhenAbsent).
macro_rules! event {
    (@default) => { None };
    (@default $variant:ident($value:expr)) => {
        Some($crate::defaults::WhenAbsent::$variant($value))
    };
    ($(#[$about:meta])* pub struct $event:ident {
        $($(#[doc = $doc:literal])+ $field:ident: $type:ty $(= $variant:ident($value:expr))?,)+
    }) => {
        $(#[$about])*
        #[derive(Debug, Clone, PartialEq, Eq, Default, serde::Deserialize, serde::Serialize)]
        #[cfg_attr(test, derive(schemars::JsonSchema))]
        #[serde(default, deny_unknown_fields)]
        pub struct $event {
            $($(#[doc = $doc])+ #[serde(skip_serializing_if = "Option::is_none")] pub $field: Option<$type>,)+
        }

        impl $event {
            /// Its fields.
            pub const FIELDS: &[$crate::fields::Field] = &[$($crate::fields::Field {
                name: $crate::fields::FieldName::checked(stringify!($field)),
                default: event!(@default $($variant($value))?),
                about: concat!($($doc),+),
                kind: <$type as $crate::fields::Typed>::KIND,
            },)+];

            /// This event, with the other's fields where it has none.
            #[must_use]
            pub fn or(self, other: Self) -> Self {
                Self { $($field: self.$field.or(other.$field),)+ }
            }

            /// The names of the fields that are present.
            pub fn present(&self) -> impl Iterator<Item = $crate::fields::FieldName> {
                let is_present = [$(self.$field.is_some(),)+];
                let fields = Self::FIELDS.iter().zip(is_present);
                fields.filter(|(_, is_present)| *is_present).map(|(field, _)| field.name)
            }
        }

        /// The event as JSON, as an operator sends it.
        impl std::fmt::Display for $event {
            fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                $crate::one_line::OnOneLine(self).fmt(f)
            }
        }
    };
}
