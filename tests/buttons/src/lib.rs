//! Reads the buttons of a dashboard page, and checks that each says what it does. The core's unit tests
//! and the scenarios apply the check to every page that they draw.

#![expect(clippy::expect_used, reason = "only tests use this crate")]

use std::sync::LazyLock;

use regex_lite::Regex;
use serde_json::Value;

/// These go on with the request that the page or the row is about.
const CONTINUATIONS: [&str; 5] = [
    "Plan again",
    "Plan anyway",
    "Try again",
    "Continue",
    "Check again",
];

/// A button that invokes a function.
#[derive(Debug, Clone, PartialEq)]
pub struct Button {
    /// The text on the button.
    pub label: String,
    /// The function's name, without the stack's prefix.
    pub function: String,
    /// The event that the button sends.
    pub event: Value,
}

/// Returns a page's buttons, in order.
#[must_use]
pub fn buttons(page: &str) -> Vec<Button> {
    let sections = page.split("<button ").skip(1);
    sections.filter_map(parse_button).collect()
}

fn parse_button(section: &str) -> Option<Button> {
    let (_, rest) = section.split_once('>')?;
    let (label, rest) = rest.split_once("</button><cwdb-action ")?;
    let (attributes, rest) = rest.split_once('>')?;
    let (_, endpoint) = attributes.split_once("endpoint=\"")?;
    let (_, function) = endpoint.split_once('"')?.0.rsplit_once('-')?;
    let (event, _) = rest.split_once("</cwdb-action>")?;
    Some(Button {
        label: label.to_owned(),
        function: function.to_owned(),
        event: serde_json::from_str(event).expect("a button's event should be JSON"),
    })
}

/// Returns the times in the labels of the buttons that plan a restore, in RFC 3339 format. Each must be
/// that of a recovery point, which only the caller can know.
///
/// # Panics
/// Panics if such a label omits an etcd cluster, or that it discards data, or if two buttons have the
/// same label and different events. A button that only opens its row's page may share its label.
pub fn check_labels(page: &str) -> Vec<String> {
    static TIME: LazyLock<Regex> = LazyLock::new(|| {
        Regex::new(r"(\d{4}-\d\d-\d\d) (\d\d:\d\d)(:\d\d)?").expect("the pattern should be valid")
    });
    let mut all = buttons(page);
    all.retain(|button| button.function != "console");
    let mut times = Vec::new();
    for button in &all {
        let Button { label, event, .. } = button;
        let namesake = all.iter().find(|it| it.label == *label && *it != button);
        assert_eq!(namesake, None, "another button has the label of {button:?}");
        if !button.plans_restore() || CONTINUATIONS.iter().any(|it| label.starts_with(it)) {
            continue;
        }

        let words: Vec<&str> = label.split([' ', ',']).collect();
        for part in [event]
            .into_iter()
            .chain(event["also"].as_array().into_iter().flatten())
        {
            let names = part["etcd_cluster"].as_str().unwrap_or("main");
            let is_named = names.split(',').all(|name| words.contains(&name));
            assert!(is_named, "the label should name {names}: {button:?}");
            let is_silent = part["replace"] == true && !words.contains(&"discards");
            assert!(
                !is_silent,
                "the label should say that it discards data: {button:?}"
            );
        }
        for time in TIME.captures_iter(label) {
            let seconds = time.get(3).map_or(":00", |it| it.as_str());
            times.push(format!("{}T{}{seconds}Z", &time[1], &time[2]));
        }
    }
    times
}

impl Button {
    /// A plain recovery does not count, because only its plan finds out which etcd clusters are lost.
    fn plans_restore(&self) -> bool {
        let has = |field: &str| !self.event[field].is_null();
        match self.function.as_str() {
            "plan" => true,
            "recover" => {
                (has("replace") || has("etcd_cluster")) && !has("id") && !has("replace_member")
            }
            _ => false,
        }
    }
}
