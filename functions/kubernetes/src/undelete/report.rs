//! What has become of each object, or what would, and what a person should know.

use std::collections::BTreeSet;
use std::fmt;

use etcd_backup_contract::objects::{Moment, Named};
use etcd_backup_contract::printable;
use serde::Serialize;

use super::outcome::{Caution, Cautions, ObjectOutcome, Obstacle, Outcome, SkipReason};

/// The most objects that a warning names.
const MOST_NAMED: usize = 50;

/// The result of `undelete`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct Report {
    /// Created by this run, or begun by an earlier one.
    pub created: Vec<Named>,
    /// Replaced, because of `--overwrite`.
    pub replaced: Vec<Named>,
    /// The cluster has them, and they were not touched.
    pub existing: Vec<Named>,
    /// They need not come back.
    pub left_out: Vec<Explained>,
    /// They should come back, and have not.
    pub failed: Vec<Explained>,
    /// What does not come back as it was.
    pub warnings: Vec<String>,
    /// The volumes with the reclaim policy `Delete` that a deletion under way would release.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub volumes_at_risk: Vec<String>,
    /// The writes by which this run has replaced objects.
    #[serde(skip)]
    pub overwritten: Vec<Overwritten>,
    /// Whether a change of the time range was left in place.
    #[serde(skip)]
    pub leaves_changes: bool,
}

/// The write that has replaced an object.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Overwritten {
    /// The object.
    pub object: Named,
    /// The revision of etcd that the write has made.
    pub revision: i64,
    /// Our field manager. The API server notes none for a write that only removes fields.
    pub manager: Option<&'static str>,
}

/// An object, and why it has not come back.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Explained {
    /// The object.
    #[serde(flatten)]
    pub object: Named,
    /// The reason, and the way on.
    pub why: String,
    /// The moment of its old version, if only a command for this one object brings that back.
    #[serde(flatten)]
    pub moment: Option<Moment>,
    /// The arguments of the `kubectl` command that does what `undelete` refuses to do.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub kubectl: Vec<String>,
}

impl Report {
    /// Each list has its objects in the order of a file for `kubectl apply`.
    pub(super) fn new(
        mut outcomes: Vec<ObjectOutcome>,
        cautions: &Cautions,
        volumes_at_risk: &BTreeSet<String>,
    ) -> Self {
        outcomes
            .sort_by_cached_key(|object| (object.identity.kind.rank(), object.identity.clone()));
        let mut report = Self {
            volumes_at_risk: volumes_at_risk.iter().cloned().collect(),
            ..Self::default()
        };
        for ObjectOutcome { identity, outcome } in outcomes {
            let object = Named::from(identity);
            match outcome {
                Outcome::Created => report.created.push(object),
                Outcome::Replaced => report.replaced.push(object),
                Outcome::Existing => report.existing.push(object),
                Outcome::LeftOut(why @ SkipReason::CreatedInRange(moment)) => {
                    report.left_out.push(Explained {
                        moment,
                        ..Explained::new(object, why)
                    });
                }
                Outcome::LeftOut(why) => report.left_out.push(Explained::new(object, why)),
                Outcome::Failed(why) => report.failed.push(Explained {
                    moment: why.own_moment(),
                    kubectl: match &why {
                        Obstacle::DeletesClaims { kubectl } => kubectl.clone(),
                        _ => Vec::new(),
                    },
                    ..Explained::new(object, why)
                }),
            }
        }
        for (caution, objects) in cautions.iter() {
            report.leaves_changes |= matches!(caution, Caution::FieldsLeft | Caution::Spared);
            let names: Vec<String> = objects.iter().map(made_printable).collect();
            let names = printable::first_of(&names, MOST_NAMED, ", ");
            report
                .warnings
                .push(format!("{}: {names}", made_printable(caution)));
        }
        report
    }
}

impl Explained {
    fn new(object: Named, why: impl fmt::Display) -> Self {
        Self {
            object,
            why: made_printable(why),
            moment: None,
            kubectl: Vec::new(),
        }
    }
}

/// Names and reasons may have the words of others, such as those of a webhook.
fn made_printable(words: impl fmt::Display) -> String {
    printable::sentence(&words.to_string()).to_string()
}
