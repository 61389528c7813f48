//! Label selectors, as `kubectl -l` takes them (`k8s.io/apimachinery/pkg/labels`).

use std::collections::BTreeMap;
use std::str::FromStr;

use etcd_backup_core::model::ec2::printable;

/// Requirements that an object's labels must all meet.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Selector(Vec<Requirement>);

#[derive(Debug, Clone, PartialEq, Eq)]
struct Requirement {
    key: String,
    /// `None` means any value.
    values: Option<Vec<String>>,
    is_negated: bool,
}

impl FromStr for Selector {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let mut is_in_list = false;
        let parts = text.split_inclusive(|character| {
            is_in_list = (is_in_list || character == '(') && character != ')';
            character == ',' && !is_in_list
        });
        let wrong = || {
            let forms = "key=value, key!=value, 'key in (a,b)', 'key notin (a,b)', key or '!key', \
                         with commas between them";
            format!(
                "`{}` is no label selector. Write {forms}",
                printable::value(text)
            )
        };
        let read =
            parts.map(|part| Requirement::read(part.strip_suffix(',').unwrap_or(part).trim()));
        read.collect::<Option<Vec<_>>>()
            .filter(|all| !all.is_empty())
            .map(Self)
            .ok_or_else(wrong)
    }
}

impl Selector {
    pub(crate) fn matches(&self, labels: &BTreeMap<String, String>) -> bool {
        self.0.iter().all(
            |Requirement {
                 key,
                 values,
                 is_negated,
             }| {
                let has = labels.get(key).is_some_and(|value| {
                    values.as_ref().is_none_or(|values| values.contains(value))
                });
                has != *is_negated
            },
        )
    }
}

impl Requirement {
    fn read(text: &str) -> Option<Self> {
        let (key, values, is_negated) = if let Some((head, list)) = text.split_once('(') {
            let (key, operator) = head.trim_end().rsplit_once(char::is_whitespace)?;
            let is_negated = ["in", "notin"]
                .iter()
                .position(|known| *known == operator)?
                == 1;
            (
                key,
                Some(list.strip_suffix(')')?.split(',').collect()),
                is_negated,
            )
        } else if let Some((key, value)) = text.split_once("!=") {
            (key, Some(vec![value]), true)
        } else if let Some((key, value)) = text.split_once("==").or_else(|| text.split_once('=')) {
            (key, Some(vec![value]), false)
        } else {
            text.strip_prefix('!')
                .map_or((text, None, false), |key| (key, None, true))
        };
        let word = |word: &str| {
            let word = word.trim();
            word.chars()
                .all(|c| c.is_ascii_alphanumeric() || "-_./".contains(c))
                .then(|| word.to_owned())
        };
        let values = match values {
            Some(values) => Some(values.into_iter().map(word).collect::<Option<_>>()?),
            None => None,
        };
        Some(Self {
            key: word(key).filter(|key| !key.is_empty())?,
            values,
            is_negated,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// "Labels and Selectors" in Kubernetes' documentation: `!=` and `notin` also select what lacks
    /// the label.
    #[test]
    fn it_selects_what_kubectl_selects() {
        let labels = [("app", "shop"), ("example.com/tier", "")]
            .map(|(key, value)| (key.into(), value.into()))
            .into();
        let matches = |text: &str| text.parse::<Selector>().unwrap().matches(&labels);
        for text in [
            "app=shop",
            " app == shop ",
            "app in (a, shop),!zone",
            "zone!=a",
            "zone notin (a)",
            "example.com/tier=",
        ] {
            assert!(matches(text), "{text}");
        }
        for text in [
            "app=Shop",
            "app!=shop",
            "app notin(a,shop)",
            "!app",
            "app,zone",
            "zone in (a)",
            "zone=",
        ] {
            assert!(!matches(text), "{text}");
        }
    }

    /// An empty variable in a script must not select the whole cluster.
    #[test]
    fn what_is_no_selector_is_refused() {
        for text in [
            "",
            " ",
            ",",
            "=a",
            "app: shop",
            "app in a",
            "app in (a",
            "app is (a)",
            "a=b c=d",
            "a=“b”",
        ] {
            assert!(
                text.parse::<Selector>().unwrap_err().contains("key=value"),
                "{text}"
            );
        }
    }
}
