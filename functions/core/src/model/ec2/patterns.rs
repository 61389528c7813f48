//! Cluster names with `*`, as in `EXCLUDE_CLUSTERS` and `PARKED_CLUSTERS`.

use etcd_backup_contract::error::InvalidInput;
use wildmatch::WildMatch;

use super::ids::Cluster;

/// A list of cluster names, in which `*` stands for any characters. Case is ignored.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct ClusterPatterns(Vec<WildMatch>);

// `WildMatch` holds only characters and a flag, but does not derive `Eq`.
impl Eq for ClusterPatterns {}

impl ClusterPatterns {
    pub(super) const NONE: Self = Self(Vec::new());

    /// Parses a comma-separated list, which may be empty.
    pub fn parse(text: &str) -> Result<Self, InvalidInput> {
        let patterns: Result<_, _> = entries(text).map(parse_pattern).collect();
        patterns.map(Self)
    }

    /// Like [`Self::parse`], but also refuses a pattern such as `*`, which would stop all backups.
    pub fn parse_exclusions(text: &str) -> Result<Self, InvalidInput> {
        let has_part_of_name = |entry: &str| entry.contains(char::is_alphanumeric);
        if let Some(entry) = entries(text).find(|entry| !has_part_of_name(entry)) {
            return Err(format!("`{entry}` needs a part of a name, as in `ci-*`").into());
        }
        Self::parse(text)
    }

    /// Returns whether any pattern matches the whole name.
    #[must_use]
    pub fn matches(&self, cluster: &Cluster) -> bool {
        let mut patterns = self.0.iter();
        patterns.any(|pattern| pattern.matches(cluster.as_str()))
    }
}

/// Returns the list without the patterns that `parse` refuses.
#[must_use]
pub fn salvage_valid_patterns(
    text: &str,
    parse: fn(&str) -> Result<ClusterPatterns, InvalidInput>,
) -> String {
    let valid: Vec<&str> = entries(text).filter(|entry| parse(entry).is_ok()).collect();
    valid.join(",")
}

fn entries(text: &str) -> impl Iterator<Item = &str> {
    let entries = text.split(',').map(str::trim);
    entries.filter(|entry| !entry.is_empty())
}

fn parse_pattern(entry: &str) -> Result<WildMatch, InvalidInput> {
    if Cluster::parse(&entry.replace('*', "x")).is_err() {
        return Err(format!(
            "`{entry}` is not a cluster name, with or without `*`; separate several with commas"
        )
        .into());
    }
    Ok(WildMatch::new_case_insensitive(entry))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn matches(patterns: &str, name: &str) -> bool {
        let patterns = ClusterPatterns::parse(patterns).unwrap();
        patterns.matches(&Cluster::parse(name).unwrap())
    }

    #[test]
    fn pattern_matches_whole_name() {
        for patterns in ["ci-7.example.com", "ci-*", "*.com", " prod ,\tCI-*,", "*"] {
            assert!(matches(patterns, "ci-7.example.com"), "{patterns}");
        }
        for patterns in [
            "",
            ",",
            "ci-7",
            "ci-7.example",
            "example.com",
            "ci.*",
            "*.org",
        ] {
            assert!(!matches(patterns, "ci-7.example.com"), "{patterns}");
        }
    }

    #[test]
    fn bad_exclusion_matches_nothing_and_spares_the_others() {
        let parse = ClusterPatterns::parse_exclusions;
        for bad in ["*", "**", "*.*", "ci-?", "ci-[0-9]", "a b", "a;b", "\"a\""] {
            let list = format!("ci-*,{bad},test.example.com");
            assert!(parse(&list).is_err(), "{bad}");
            assert_eq!(
                salvage_valid_patterns(&list, parse),
                "ci-*,test.example.com"
            );
        }
    }
}
