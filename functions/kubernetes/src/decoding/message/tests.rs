//! Round-trip tests with random messages of every type.

use etcd_writers::protobuf::{bytes, number, varint};
use proptest::prelude::*;
use serde_json::{Map, Value, json};

use super::super::names::{self, Cardinality, FieldSchema, ValueType as Type};
use super::MessageDecoder;

/// Generates random messages in both protobuf and JSON, using the same name table as the decoder.
struct MessageGenerator(u64);

impl MessageGenerator {
    /// Returns a pseudorandom number below `bound`, using xorshift64.
    fn random_below(&mut self, bound: u64) -> u64 {
        self.0 ^= self.0 << 13;
        self.0 ^= self.0 >> 7;
        self.0 ^= self.0 << 17;
        self.0 % bound
    }

    fn message(&mut self, name: &str, depth: usize) -> (Vec<u8>, Map<String, Value>) {
        let (mut wire, mut json) = (Vec::new(), Map::new());
        for field in names::message_schema(name).expect("the message should have a schema") {
            if self.random_below(3) == 0 && (depth < 4 || !matches!(field.kind, Type::Message(_))) {
                self.field(field, depth, &mut wire, &mut json);
            }
        }
        (wire, json)
    }

    fn field(
        &mut self,
        field: &FieldSchema,
        depth: usize,
        wire: &mut Vec<u8>,
        json: &mut Map<String, Value>,
    ) {
        let (value, expected) = self.value(field.kind, depth);
        let tagged = |id: u64, value: &EncodedValue| match value {
            EncodedValue::Number(integer) => number(id, *integer),
            EncodedValue::Bytes(data) => bytes(id, data),
            EncodedValue::Fixed(data) => [varint(id << 3 | 1), data.to_vec()].concat(),
        };
        match field.cardinality {
            Cardinality::Single if field.name == "^" => {
                json.extend(
                    expected
                        .as_object()
                        .expect("an inlined message should be an object")
                        .clone(),
                );
            }
            Cardinality::Single
                if field.omits_zero && [json!(0), json!(""), json!(false)].contains(&expected) => {}
            Cardinality::Single => drop(json.insert(field.name.to_owned(), expected)),
            Cardinality::List => drop(json.insert(field.name.to_owned(), json!([expected]))),
            Cardinality::Map => {
                let entry = [bytes(1, b"key"), tagged(2, &value)].concat();
                json.insert(field.name.to_owned(), json!({"key": expected}));
                wire.extend(bytes(field.number, &entry));
                return;
            }
        }
        wire.extend(tagged(field.number, &value));
    }

    fn value(&mut self, kind: Type, depth: usize) -> (EncodedValue, Value) {
        let random = 1 + self.random_below(1 << 20);
        let text = format!("text {random} \u{e4}");
        match kind {
            Type::Text if random.is_multiple_of(4) => (EncodedValue::Bytes(Vec::new()), "".into()),
            Type::Text => (EncodedValue::Bytes(text.clone().into_bytes()), text.into()),
            Type::Bool => (EncodedValue::Number(random % 2), (random % 2 == 1).into()),
            Type::Number => {
                let signed = random.cast_signed() * (self.random_below(3).cast_signed() - 1);
                (EncodedValue::Number(signed.cast_unsigned()), signed.into())
            }
            Type::Float => (EncodedValue::Fixed(2.5_f64.to_le_bytes()), 2.5.into()),
            Type::Bytes => (EncodedValue::Bytes(b"abcd".to_vec()), "YWJjZA==".into()),
            Type::StringList => (
                EncodedValue::Bytes([bytes(1, b"a"), bytes(1, b"b")].concat()),
                json!(["a", "b"]),
            ),
            Type::Quantity => (EncodedValue::Bytes(bytes(1, b"5Gi")), "5Gi".into()),
            Type::IntOrString if random.is_multiple_of(2) => (
                EncodedValue::Bytes([number(1, 1), bytes(3, b"25%")].concat()),
                "25%".into(),
            ),
            Type::IntOrString => (EncodedValue::Bytes(number(2, random)), random.into()),
            Type::Time => (
                EncodedValue::Bytes(number(1, 1_700_000_000)),
                "2023-11-14T22:13:20Z".into(),
            ),
            Type::MicroTime => {
                let wire = [number(1, 1_700_000_000), number(2, 5000)].concat();
                (
                    EncodedValue::Bytes(wire),
                    "2023-11-14T22:13:20.000005Z".into(),
                )
            }
            Type::Json => (
                EncodedValue::Bytes(bytes(1, br#"{"a":[1,"b"]}"#)),
                json!({"a": [1, "b"]}),
            ),
            Type::SchemaOrBool => (EncodedValue::Bytes(number(1, 1)), true.into()),
            Type::SchemaOrStrings => (
                EncodedValue::Bytes([bytes(2, b"a"), bytes(2, b"b")].concat()),
                json!(["a", "b"]),
            ),
            Type::SchemaOrSchemas => {
                let (wire, json) = self.message("apiextensions.v1.JSONSchemaProps", depth + 2);
                (EncodedValue::Bytes(bytes(1, &wire)), json.into())
            }
            Type::Message(name) => {
                let (wire, json) = self.message(name, depth + 1);
                (EncodedValue::Bytes(wire), json.into())
            }
        }
    }
}

enum EncodedValue {
    Number(u64),
    Bytes(Vec<u8>),
    Fixed([u8; 8]),
}

proptest! {
    #[test]
    fn random_messages_round_trip(seed in any::<u64>(), index in any::<prop::sample::Index>()) {
        let lines = include_str!("../../names.txt").lines().filter(|line| !line.starts_with('#'));
        let kinds: Vec<&str> = lines.filter_map(|line| line.split(' ').next()).collect();
        let name = index.get(&kinds);
        let (wire, json) = MessageGenerator(seed | 1).message(name, 0);
        let mut decoder = MessageDecoder::default();
        let schema = names::message_schema(name).expect("the message should have a schema");
        let decoded = decoder.decode_message(&wire, name, schema);
        prop_assert_eq!(decoded, Ok(json));
        prop_assert!(decoder.unknown.is_empty());
    }
}
