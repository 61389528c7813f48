//! Splits a joint event into one event for each etcd cluster, and joins such events.

use super::{Event, Mode};
use crate::defaults;

impl Event {
    /// Returns each etcd cluster's own event. A part under `also` takes from the first the mode, the
    /// cluster, the ID and each `allow_*` field that it omits.
    #[must_use]
    pub fn parts(&self) -> Vec<Self> {
        let mut first = Self {
            also: None,
            ..self.clone()
        };
        let shared = Self {
            mode: self.mode,
            cluster: self.cluster.clone(),
            id: self.id.clone(),
            ..Self::default()
        };
        let mut parts = first.for_each_name();
        for part in self.also.iter().flatten() {
            let mut part = part.clone().or(shared.clone());
            for (own, inherited) in part.overrides().into_iter().zip(first.overrides()) {
                *own = own.or(*inherited).filter(|is_allowed| *is_allowed);
            }
            parts.extend(part.for_each_name());
        }
        parts
    }

    /// Joins the events of several etcd clusters. Returns `None` if there are none.
    pub fn join(parts: impl IntoIterator<Item = Self>) -> Option<Self> {
        let mut parts = parts.into_iter();
        Some(parts.next()?.with_parts(parts))
    }

    /// Puts other etcd clusters' events under `also`. A risk that only this event accepts stays
    /// with it. A new restore is new for all parts.
    #[must_use]
    pub fn with_parts(mut self, others: impl IntoIterator<Item = Self>) -> Self {
        for mut part in others {
            if self.id.is_none() {
                part.id = None;
            }
            for (own, inherited) in part.overrides().into_iter().zip(self.overrides()) {
                if *inherited == Some(true) {
                    own.get_or_insert(false);
                }
            }
            self.also.get_or_insert_default().push(part);
        }
        self
    }

    /// Returns the form that an operator edits. A plan whose parts differ only by name lists those
    /// names, so that a field that is added to it applies to all of them.
    #[must_use]
    pub fn with_name_list(&self) -> Self {
        let parts = self.parts();
        let names: Vec<&str> = parts.iter().map(Self::part_name).collect();
        let listed = Self {
            etcd_cluster: Some(names.join(",")),
            also: None,
            ..self.clone()
        };
        if self.also.is_some() && listed.parts() == parts {
            listed
        } else {
            self.clone()
        }
    }

    /// Returns the name by which a message refers to this part.
    #[must_use]
    pub fn part_name(&self) -> &str {
        let mut listed = self.snapshots.iter().flatten().map(|(_, id)| id);
        let snapshot = self.snapshot.as_ref().or(listed.next());
        let name = self.etcd_cluster.as_ref().or(snapshot);
        name.map_or(defaults::ETCD_CLUSTER, String::as_str)
    }

    /// Returns an event for each name in `etcd_cluster`. Only a plan of recovery points may have
    /// several, because snapshots and volumes belong to one etcd cluster.
    fn for_each_name(&self) -> Vec<Self> {
        let takes_list = matches!(self.mode, None | Some(Mode::Plan))
            && self.limit.is_none()
            && self.snapshot.is_none()
            && self.snapshots.is_none();
        let Some(list) = self.etcd_cluster.as_ref().filter(|_| takes_list) else {
            return vec![self.clone()];
        };
        let part = |name: &str| Self {
            etcd_cluster: Some(name.to_owned()),
            ..self.clone()
        };
        let names = list.split(|it: char| it == ',' || it.is_whitespace());
        let parts: Vec<Self> = names.filter(|name| !name.is_empty()).map(part).collect();
        if parts.is_empty() {
            return vec![self.clone()];
        }
        parts
    }

    fn overrides(&mut self) -> [&mut Option<bool>; 9] {
        [
            &mut self.allow_partial,
            &mut self.allow_attached,
            &mut self.allow_rollback,
            &mut self.allow_unordered,
            &mut self.allow_unattached,
            &mut self.allow_foreign,
            &mut self.allow_corrupt,
            &mut self.allow_impaired_zone,
            &mut self.allow_split_zones,
        ]
    }
}
