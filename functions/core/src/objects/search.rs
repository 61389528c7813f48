//! Result messages for a backward search through the recovery points for an object.

use etcd_backup_contract::advice::{Remedy, Step, Steps, Text};
use etcd_backup_contract::error::{Refusal, RefusalKind};
use etcd_backup_contract::objects::{Event, Mode, Named};
use etcd_backup_contract::{field, text};
use jiff::Timestamp;

use crate::model::ec2::ids::EtcdClusterId;

/// Builds the refusal for an object that is in no recovery point. `read` is the number of points
/// read, and `skipped` explains why the other points could not be read.
#[must_use]
pub fn not_found(
    etcd_cluster: &EtcdClusterId,
    before: Option<Timestamp>,
    read: usize,
    skipped: &[Refusal],
) -> Refusal {
    let others = match skipped.first() {
        Some(first) => {
            let count = skipped.len();
            text![". {count} could not be read, such as ", &first.message]
        }
        None => Text::default(),
    };
    if read == 0 {
        let before = match before {
            Some(before) => format!(" before {before}"),
            None => String::new(),
        };
        let message = text![
            "{etcd_cluster} has no readable recovery point{before}",
            others
        ];
        return Refusal::new(RefusalKind::NoSuchRecoveryPoint, message);
    }
    let list = Event {
        mode: Some(Mode::List),
        cluster: Some(etcd_cluster.cluster.to_string()),
        etcd_cluster: Some(etcd_cluster.name.to_string()),
        ..Event::default()
    };
    let message = text![
        "none of the {read} readable recovery points of {etcd_cluster} contains this object",
        others,
        ". Check its ",
        field!(objects.kind),
        ", ",
        field!(objects.name),
        " and ",
        field!(objects.namespace),
        ". To list the available objects, ",
        Remedy::send(list),
    ];
    Refusal::new(RefusalKind::NoSuchObject, message)
}

/// Suggests `find` for a `get` that has matched nothing, unless `find` cannot search for that.
#[must_use]
pub fn suggest_find(get: &Event) -> Option<Text> {
    let mut find = Event {
        mode: Some(Mode::Find),
        cluster: Some(get.cluster.clone()?),
        recovery_point: None,
        snapshot: None,
        as_of: None,
        revision: None,
        secrets: None,
        as_stored: None,
        ..get.clone()
    };
    if find.name.is_none() && find.selector.is_none() {
        // Without a name, only a whole namespace can be found.
        if find.kind.is_some() {
            return None;
        }
        find.name = Some(find.namespace.take()?);
        find.kind = Some("namespace".to_owned());
    }
    Some(text![
        "the object may have been deleted. To find its last state, ",
        Remedy::send(find)
    ])
}

/// Selects the state just before a deletion in the history.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LastState {
    /// The last revision before the deletion.
    Revision(i64),
    /// The time of the deletion, because a later etcd may have reused its revision.
    Time(Timestamp),
}

/// Returns the steps that retrieve the objects that `find` has found in `point`: in their last
/// state if the history has that, or else from the point. For a namespace or CRD, the steps also
/// retrieve the namespace's contents or the CRD's custom resources, which are missing too.
#[must_use]
pub fn retrieval_steps(
    find: &Event,
    point: Timestamp,
    last_state: Option<LastState>,
    found: &[Named],
) -> Steps {
    let step = |subject: &str, selection: &Event, state: Option<LastState>| {
        let mut get = Event {
            mode: Some(Mode::Get),
            before: None,
            ..selection.clone()
        };
        match state {
            None => get.recovery_point = Some(point.to_string()),
            Some(LastState::Revision(revision)) => get.revision = u64::try_from(revision).ok(),
            Some(LastState::Time(time)) => get.as_of = Some(time.to_string()),
        }
        let origin = match state {
            None => "that recovery point",
            Some(_) => "just before the deletion",
        };
        Step::new(text!["To get {subject} from {origin}, ", Remedy::send(get)])
    };
    let contents_steps = |subject: &str, selection: &Event| {
        let mut steps = vec![step(subject, selection, last_state)];
        if last_state.is_some() {
            steps.push(step(
                "objects that were deleted before it,",
                selection,
                None,
            ));
        }
        steps
    };
    let all = Event {
        namespace: None,
        namespaces: None,
        kind: None,
        name: None,
        selector: None,
        ..find.clone()
    };
    let mut steps = Vec::new();
    for namespace in found.iter().filter(|object| object.is_namespace()) {
        let selection = Event {
            namespace: Some(namespace.name.clone()),
            ..all.clone()
        };
        steps.extend(contents_steps("the namespace and its objects", &selection));
    }
    if !found.iter().all(Named::is_namespace) {
        steps.push(step("it", find, last_state));
    }
    for definition in found.iter().filter(|object| is_crd(object)) {
        let selection = Event {
            kind: Some(definition.name.clone()),
            ..all.clone()
        };
        steps.extend(contents_steps("this CRD's objects", &selection));
    }
    steps.into_iter().collect()
}

/// Returns whether the object is a `CustomResourceDefinition`.
fn is_crd(object: &Named) -> bool {
    object.api_version.starts_with("apiextensions.k8s.io/")
}
