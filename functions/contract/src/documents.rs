//! Generates the JSON Schemas in `docs/reference/schemas` and the tables in `docs/reference` from
//! this crate's types.

use std::path::Path;

use schemars::generate::SchemaSettings;
use schemars::{JsonSchema, Schema};
use serde_json::Value;

use crate::alarm::Alarm;
use crate::defaults::DefaultValue;
use crate::error::{FailureKind, RefusalKind};
use crate::fields::{EventField, FIELD_ALIASES, strip_links};
use crate::metric::Metric;
use crate::summary::Summary;
use crate::warning::WarningType;
use crate::{
    backup, console, copy, export, notification, objects, readiness, recover, restore, status,
    verify,
};

/// Returns the schema of the event `T`, including the aliases of its fields.
fn input_schema<T: JsonSchema>() -> Schema {
    let mut schema = SchemaSettings::default()
        .for_deserialize()
        .into_generator()
        .into_root_schema_for::<T>();
    let properties = schema
        .get_mut("properties")
        .expect("the event schema should have properties");
    for (alias, field) in FIELD_ALIASES {
        if let Some(mut property) = properties.get(field.as_str()).cloned() {
            property["description"] = format!("Another name for `{}`.", field.as_str()).into();
            properties[alias] = property;
        }
    }
    schema
}

/// Returns the schema for serializing `T`.
fn output_schema<T: JsonSchema>() -> Schema {
    SchemaSettings::default()
        .for_serialize()
        .into_generator()
        .into_root_schema_for::<T>()
}

/// Returns the schema of a function's response, including the summary fields that CLI output omits.
fn response_schema<T: JsonSchema>() -> Schema {
    let mut schema = output_schema::<T>();
    let summary = output_schema::<Summary>().to_value();
    let properties = schema
        .ensure_object()
        .entry("properties")
        .or_insert(Value::Null);
    for (name, property) in summary["properties"]
        .as_object()
        .expect("the summary schema should have properties")
    {
        // Do not overwrite existing fields: `recover` defines its own `then`.
        if properties.get(name).is_none() {
            properties[name] = property.clone();
        }
    }
    schema
}

/// Asserts that a generated file is up to date, or rewrites it if `WRITE` is set.
#[track_caller]
fn assert_up_to_date(name: &str, generate: impl FnOnce(&str) -> String) {
    let path = Path::new(env!("CARGO_MANIFEST_DIR"))
        .join("../../docs/reference")
        .join(name);
    let current = std::fs::read_to_string(&path).unwrap_or_default();
    let text = generate(&current);
    if std::env::var_os("WRITE").is_some() {
        std::fs::write(&path, &text).expect("docs/reference should be writable");
    } else {
        assert!(
            current == text,
            "docs/reference/{name} differs from the types. If the change is intended, run `make \
             tables`, and commit the result"
        );
    }
}

macro_rules! schemas {
    ($($function:ident)+) => {
        [$(
            (concat!(stringify!($function), "-event"), input_schema::<$function::Event>()),
            (concat!(stringify!($function), "-answer"), response_schema::<$function::Response>()),
        )+]
    };
}

macro_rules! fields {
    ($($function:ident)+) => { [$((stringify!($function), $function::Event::FIELDS)),+] };
}

#[test]
fn schemas_match_types() {
    let others = [
        ("console-event", input_schema::<console::Event>()),
        ("check-event", input_schema::<readiness::Event>()),
        ("check-answer", response_schema::<readiness::Response>()),
        ("status", response_schema::<status::Status>()),
        (
            "notifications",
            output_schema::<notification::Notification>(),
        ),
    ];
    for (name, mut schema) in for_each_function!(schemas).into_iter().chain(others) {
        // This schema's name comes from the CLI command, which predates the function.
        let name = if name == "recover-answer" {
            "recover"
        } else {
            name
        };
        schema.insert("title".to_owned(), name.into());
        let schema = serde_json::to_string_pretty(&schema).expect("JSON");
        assert_up_to_date(&format!("schemas/{name}.json"), |_| {
            format!("{}\n", strip_links(&schema))
        });
    }
}

/// Formats a doc comment as a table cell, collapsing whitespace such as each line's leading space.
fn table_cell(doc: &str) -> String {
    doc.split_whitespace()
        .collect::<Vec<_>>()
        .join(" ")
        .trim_end_matches('.')
        .to_owned()
}

/// Replaces the rows of the table in `page` that starts with `header`.
fn replace_table_rows<const N: usize>(
    page: &str,
    header: &str,
    rows: impl Iterator<Item = [String; N]>,
) -> String {
    let (before, table) = page
        .split_once(header)
        .unwrap_or_else(|| panic!("expected a table that begins with {header}"));
    let after: String = table
        .split_inclusive('\n')
        .skip_while(|line| line.starts_with('|'))
        .collect();
    let rows = rows
        .map(|cells| format!("| {} |\n", cells.join(" | ")))
        .collect::<Vec<_>>()
        .concat();
    format!("{before}{header}{}|\n{rows}{after}", "|---".repeat(N))
}

/// Returns the table rows for the given enums' variants, sorted by name.
fn variant_rows(types: &[&[[&str; 3]]]) -> impl Iterator<Item = [String; 3]> {
    let mut rows = types.concat();
    rows.sort_unstable();
    rows.into_iter().map(|[name, description, remedy]| {
        [
            format!("`{name}`"),
            table_cell(description),
            remedy.to_owned(),
        ]
    })
}

fn field_row(field: &EventField) -> [String; 3] {
    let default = field.default.map(DefaultValue::to_markdown);
    [
        format!("`{}`", field.name.as_str()),
        default.unwrap_or_default(),
        table_cell(field.about),
    ]
}

#[test]
fn tables_match_types() {
    for (name, fields) in for_each_function!(fields) {
        assert_up_to_date(&format!("{name}.md"), |page| {
            let header = "| field | default | meaning |\n";
            replace_table_rows(page, header, fields.iter().map(field_row))
        });
    }
    assert_up_to_date("monitoring.md", |page| {
        let alarms = Alarm::MEANINGS.iter().map(|[name, description, function]| {
            [
                format!("`…-{name}`"),
                format!("`{function}`"),
                table_cell(description),
            ]
        });
        let metrics = Metric::MEANINGS
            .iter()
            .map(|[name, description, function]| {
                [
                    format!("`{name}`"),
                    format!("`{function}`"),
                    table_cell(description),
                ]
            });
        let page = replace_table_rows(page, "| alarm | function | what happened |\n", alarms);
        replace_table_rows(&page, "| metric | function | meaning |\n", metrics)
    });
    let remedy_header = |kind: &str| format!("| {kind} | meaning | what to do |\n");
    assert_up_to_date("warnings.md", |page| {
        replace_table_rows(
            page,
            &remedy_header("warning"),
            variant_rows(&[WarningType::MEANINGS]),
        )
    });
    let errors = [RefusalKind::MEANINGS, FailureKind::MEANINGS];
    assert_up_to_date("errors.md", |page| {
        replace_table_rows(page, &remedy_header("error"), variant_rows(&errors))
    });
}
