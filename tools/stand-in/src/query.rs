//! A request of EC2's query protocol.

use std::collections::BTreeMap;
use std::str::FromStr;

use scenarios::tags::Tags;

/// The fields of the request, flat as on the wire.
pub(super) struct Query(BTreeMap<String, String>);

impl Query {
    pub(super) fn parse(body: &str) -> Self {
        Self(
            form_urlencoded::parse(body.as_bytes())
                .into_owned()
                .collect(),
        )
    }

    pub(super) fn get(&self, name: &str) -> Option<&str> {
        self.0.get(name).map(String::as_str)
    }

    pub(super) fn number<N: FromStr>(&self, name: &str) -> Option<N> {
        self.get(name)?.parse().ok()
    }

    /// The values of the first filter, if it has this name.
    pub(super) fn filter(&self, name: &str) -> Option<Vec<&str>> {
        let is_it = self.get("Filter.1.Name") == Some(name);
        is_it.then(|| {
            (1..)
                .map_while(|number| self.get(&format!("Filter.1.Value.{number}")))
                .collect()
        })
    }

    /// The tags for a new resource.
    pub(super) fn tags(&self) -> Tags {
        let pair = |number: usize| {
            let field = |name: &str| self.get(&format!("TagSpecification.1.Tag.{number}.{name}"));
            Some((
                field("Key")?.to_owned(),
                field("Value").unwrap_or_default().to_owned(),
            ))
        };
        (1..).map_while(pair).collect()
    }

    /// The requested page, and the token of the next one. A token is the number of items before its
    /// page.
    pub(super) fn page<'a, T>(&self, items: &'a [T]) -> (&'a [T], Option<String>) {
        let start = self.number("NextToken").unwrap_or(0).min(items.len());
        let end = self
            .number("MaxResults")
            .map_or(items.len(), |most: usize| items.len().min(start + most));
        (
            &items[start..end],
            (end < items.len()).then(|| end.to_string()),
        )
    }
}
