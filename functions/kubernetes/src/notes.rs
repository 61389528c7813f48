//! What an operator should know about the objects that she gets, and about those that she does not
//! get.

use std::collections::BTreeMap;

use etcd_backup_core::contract::advice::Text;
use etcd_backup_core::contract::warning::{Warning, WarningType};
use etcd_backup_core::model::ec2::printable;
use etcd_backup_core::text;

use super::manifest::Loss;
use super::object::{Kind, NoObject};
use super::origin::LeftOut;
use super::rules::Rule;
use etcd_backup_core::field;

/// The warning that a name may be mistyped.
pub(crate) fn nothing() -> Warning {
    let message = text![
        "no object was found. Check ",
        field!(objects.namespace),
        ", ",
        field!(objects.kind),
        " and ",
        field!(objects.name),
        ": a list of the objects shows what there is",
    ];
    Warning::new(WarningType::ObjectsLeftOut, message)
}

/// Something that an operator should know about several objects.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Note {
    Leaving,
    Unread(NoObject),
    UnknownField(String),
    Lost(Loss),
    EarlyVersion(String),
    Large,
    Secret,
    LeftOut(LeftOut),
    /// It had field managers or owners, which no file can bring back.
    Managed,
}

/// For each note, the objects that people may miss, and those that come and go anyway.
#[derive(Default)]
pub(crate) struct Notes(BTreeMap<Note, [Vec<String>; 2]>);

impl Notes {
    pub(crate) fn add(&mut self, note: Note, kind: &Kind, object: String) {
        // Almost every object has this note, which names none.
        let object = Some(object).filter(|_| note != Note::Managed);
        self.0.entry(note).or_default()
            [usize::from(kind.is(Rule::Transient) || kind.is(Rule::OfCluster))]
        .extend(object);
    }

    /// A warning names only the first objects.
    pub(crate) fn warnings(self) -> Vec<Warning> {
        self.0
            .into_iter()
            .map(|(note, objects)| note.warning(&objects.concat()))
            .collect()
    }
}

impl Note {
    fn warning(&self, objects: &[String]) -> Warning {
        let which = printable::list(objects);
        let (kind, message) = match self {
            Self::Leaving => (
                WarningType::ObjectsIncomplete,
                text![
                    "already being deleted, so take an earlier recovery point or file for what \
                     they held: {which}"
                ],
            ),
            Self::EarlyVersion(version) => (
                WarningType::ObjectsIncomplete,
                Text::from(format!(
                    "stored as {}; if your API server no longer takes that, use the plugin \
                     `kubectl convert`: {which}",
                    printable::value(version)
                )),
            ),
            Self::Large => (
                WarningType::ObjectsIncomplete,
                text!["so large that only `kubectl apply --server-side` takes them: {which}"],
            ),
            Self::Unread(why) => (WarningType::ObjectsLeftOut, text!["{why}: {which}"]),
            Self::Managed => (
                WarningType::ObjectsIncomplete,
                text![
                    "apply this with `kubectl apply --server-side --field-manager=undelete`, or \
                     the next usual apply may delete data. A file brings back neither owners nor \
                     field managers, so Helm may meet conflicts. `etcd-backup undelete` brings \
                     back both",
                ],
            ),
            Self::UnknownField(field) => (
                WarningType::ObjectsIncomplete,
                Text::from(format!(
                    "this version does not know {}, so that is missing here: {which}",
                    printable::sentence(field)
                )),
            ),
            Self::Lost(Loss::VolumeData) => (
                WarningType::ObjectsIncomplete,
                text![
                    "the data of the volume do not come back with its claim, which gets a new \
                     volume: {which}"
                ],
            ),
            Self::Lost(Loss::Binding) => (
                WarningType::ObjectsIncomplete,
                text![
                    "a claim waits for its old volume until you remove `spec.claimRef.uid` from \
                     that volume, as `etcd-backup undelete` would: {which}",
                ],
            ),
            Self::Lost(Loss::Address) => (
                WarningType::ObjectsIncomplete,
                text!["a load balancer's address and the ports on the nodes may change: {which}"],
            ),
            Self::Lost(Loss::Schema) => (
                WarningType::ObjectsIncomplete,
                text![
                    "these definitions kept unknown fields in a way that `v1` forbids, so their \
                     schemas now say `x-kubernetes-preserve-unknown-fields`. If the API server \
                     refuses a schema, take the definition from its source: {which}",
                ],
            ),
            Self::Secret => (
                WarningType::ObjectsLeftOut,
                text![
                    "Secrets are only returned with ",
                    field!(objects.secrets),
                    ": {which}"
                ],
            ),
            Self::LeftOut(LeftOut::Owned) => (
                WarningType::ObjectsLeftOut,
                text![
                    "made again by their owners, or ask for them by ",
                    field!(objects.name),
                    ": {which}"
                ],
            ),
            Self::LeftOut(LeftOut::Finished) => (
                WarningType::ObjectsLeftOut,
                text![
                    "these had finished, and would run again; if one should, ask for it by ",
                    field!(objects.name),
                    ": {which}",
                ],
            ),
            Self::LeftOut(LeftOut::MadeByCluster) => (
                WarningType::ObjectsLeftOut,
                text![
                    "a cluster makes these itself; if you made or changed one, ask for it by ",
                    field!(objects.name),
                    ": {which}",
                ],
            ),
        };
        Warning::new(kind, message)
    }
}
