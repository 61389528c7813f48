//! Warns if another deleted object had the name of one that comes back.

use std::collections::BTreeSet;

use etcd_backup_contract::objects::Named;
use etcd_backup_contract::printable;
use etcd_backup_kubernetes::timeline::Namesake;
use etcd_backup_kubernetes::undelete::Report;

use crate::accidents::in_words;

/// The most objects that a warning names.
const MOST_NAMED: usize = 50;

/// The namesakes of the objects that this report writes.
pub(super) fn of_written(mut namesakes: Vec<Namesake>, report: &Report) -> Vec<Namesake> {
    let written = report.created.iter().chain(&report.replaced);
    let written: BTreeSet<String> = written.map(in_words).collect();
    namesakes.retain(|namesake| written.contains(&in_words(&named(namesake))));
    namesakes
}

pub(super) fn named(namesake: &Namesake) -> Named {
    namesake.object.clone().into()
}

/// One for those that came earlier, and one for those that came later.
pub(super) fn warnings(namesakes: &[Namesake]) -> Vec<String> {
    let meanings = [
        (
            false,
            "these objects had replaced a deleted object with different contents. You may want \
             that earlier one",
        ),
        (
            true,
            "these objects were deleted more than once. Those that existed at the start are \
             restored as they were before their first deletion. You may want the later version",
        ),
    ];
    let mut warnings = Vec::new();
    for (is_later, meaning) in meanings {
        let these = namesakes
            .iter()
            .filter(|namesake| namesake.is_later == is_later);
        let names: Vec<String> = these.map(described).collect();
        if !names.is_empty() {
            warnings.push(format!(
                "{meaning}: {}",
                printable::first_of(&names, MOST_NAMED, ", ")
            ));
        }
    }
    warnings
}

/// `PersistentVolumeClaim shop/data (at the revision 4711, with the volume pv-1)`.
fn described(namesake: &Namesake) -> String {
    let (object, revision) = (&namesake.object, namesake.moment.revision);
    let words = match &namesake.volume {
        Some(volume) => format!("{object} (at revision {revision}, with volume {volume})"),
        None => format!("{object} (at revision {revision})"),
    };
    printable::sentence(&words).to_string()
}
