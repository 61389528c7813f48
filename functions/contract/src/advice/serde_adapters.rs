//! Serde adapters for fields that do not use the default JSON representation of a message.

use std::borrow::Borrow;

use serde::Serializer;

use super::text::{Message, Piece, Text, known};

/// Serializes a verdict's optional reason, with the base URL applied to its links.
pub(crate) fn serialize_stored<S: Serializer>(
    reason: &impl Borrow<Option<String>>,
    serializer: S,
) -> Result<S::Ok, S::Error> {
    let Some(reason) = reason.borrow() else {
        return serializer.serialize_none();
    };
    serializer.serialize_some(Text::from_stored(reason).for_json().as_str())
}

/// Serde adapter that represents a message as a plain JSON string.
pub(crate) mod as_words {
    use serde::{Deserialize, Deserializer, Serializer};

    use super::Text;

    pub(crate) fn serialize<S: Serializer>(text: &Text, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(text.for_json().as_str())
    }

    pub(crate) fn deserialize<'de, D: Deserializer<'de>>(
        deserializer: D,
    ) -> Result<Text, D::Error> {
        String::deserialize(deserializer).map(Text::from)
    }
}

/// Serde adapter that stores an optional message in the `error` field.
pub(crate) mod as_error {
    use serde::{Deserialize, Deserializer, Serialize, Serializer};

    use super::{Message, Piece, Text, known};

    #[derive(Serialize, Deserialize)]
    #[cfg_attr(test, derive(schemars::JsonSchema))]
    pub(crate) struct Error {
        /// The error message.
        #[serde(skip_serializing_if = "Option::is_none")]
        error: Option<String>,
        /// The message in structured form, if it names a field or suggests an action.
        #[serde(
            default,
            skip_serializing_if = "Vec::is_empty",
            deserialize_with = "known"
        )]
        advice: Vec<Piece>,
    }

    #[expect(clippy::ref_option, reason = "serde passes the field by reference")]
    pub(crate) fn serialize<S: Serializer>(
        text: &Option<Text>,
        serializer: S,
    ) -> Result<S::Ok, S::Error> {
        let text = text.as_ref().map(Text::for_json);
        let advice = text.as_ref().map(Text::advice).unwrap_or_default();
        Error {
            error: text.as_deref().map(str::to_owned),
            advice,
        }
        .serialize(serializer)
    }

    pub(crate) fn deserialize<'de, D: Deserializer<'de>>(
        deserializer: D,
    ) -> Result<Option<Text>, D::Error> {
        let Error { error, advice } = Error::deserialize(deserializer)?;
        Ok(error.map(|message| Message { message, advice }.into()))
    }
}
