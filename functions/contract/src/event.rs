//! The `event!` macro, which defines a function's event type.

/// Defines an event struct whose fields are all optional. Unknown fields are rejected. A field's
/// default follows `=`, as a [`DefaultValue`](super::defaults::DefaultValue) variant.
macro_rules! event {
    (@default) => { None };
    (@default $variant:ident($value:expr)) => {
        Some($crate::defaults::DefaultValue::$variant($value))
    };
    ($(#[$about:meta])* pub struct $event:ident {
        $(
            $(#[doc = $doc:literal])+
            $(#[serde($option:meta)])?
            $field:ident: $type:ty $(= $variant:ident($value:expr))?,
        )+
    }) => {
        $(#[$about])*
        #[derive(Debug, Clone, PartialEq, Eq, Default, serde::Deserialize, serde::Serialize)]
        #[cfg_attr(test, derive(schemars::JsonSchema))]
        #[serde(default, deny_unknown_fields)]
        pub struct $event {
            $(
                $(#[doc = $doc])+
                $(#[serde($option)])?
                #[serde(skip_serializing_if = "Option::is_none")]
                pub $field: Option<$type>,
            )+
        }

        impl $event {
            /// Metadata for each of the event's fields.
            pub const FIELDS: &[$crate::fields::EventField] = &[$($crate::fields::EventField {
                name: $crate::fields::FieldName::checked(stringify!($field)),
                kind: <$type as $crate::fields::FieldType>::KIND,
                default: event!(@default $($variant($value))?),
                about: concat!($($doc),+),
            },)+];

            /// Fills this event's unset fields from `other`.
            #[must_use]
            pub fn or(self, other: Self) -> Self {
                Self { $($field: self.$field.or(other.$field),)+ }
            }

            /// Returns the names of the fields that are set.
            pub fn present(&self) -> impl Iterator<Item = $crate::fields::FieldName> {
                let is_present = [$(self.$field.is_some(),)+];
                let fields = Self::FIELDS.iter().zip(is_present);
                fields.filter(|(_, is_present)| *is_present).map(|(field, _)| field.name)
            }
        }

        /// Formats the event as single-line JSON that an operator can send.
        impl std::fmt::Display for $event {
            fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                $crate::one_line::InlineJson(self).fmt(f)
            }
        }
    };
}
