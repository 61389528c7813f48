//! Why an object need not come back.

use jiff::Timestamp;
use serde_json::Value;

use super::super::catalog::{At, Item};
use super::super::report::Needless;
use super::super::seen::Live;
use super::{Halt, Judge};
use crate::Identity;
use crate::manifest::is_retained;
use crate::metadata::Begun;
use crate::object::Stored;
use crate::origin::{has_ended, is_always_of_cluster, is_automatic, items};
use crate::rules::Rule;
use etcd_backup_etcd::files::Fault;

impl Judge<'_> {
    /// Why it need not come back, whatever the cluster has.
    pub(super) fn needless(&self, at: At, identity: &Identity) -> Result<Option<Needless>, Fault> {
        let (kind, owners) = (&identity.kind, &self.catalog[at].owners);
        if is_always_of_cluster(identity) {
            return Ok(Some(Needless::Automatic));
        }
        if is_of_controller(&self.catalog[at]) {
            return Ok(Some(Needless::Owned));
        }
        // Such as a Pod's ephemeral claim, and what a network plugin notes about a Pod or a node.
        let mut is_orphan = !owners.is_empty() && !self.catalog.is_named(at);
        for owner in owners {
            is_orphan &= owner.kind().is(Rule::OfCluster)
                || self.catalog.owner(owner).map_or(Ok(false), |it| {
                    Ok::<_, Fault>(is_of_controller(&self.catalog[it]) || self.has_expired(it)?)
                })?;
        }
        if is_orphan {
            return Ok(Some(Needless::Owned));
        }
        if self.has_expired(at)? {
            return Ok(Some(Needless::Expired));
        }
        if !(kind.is(Rule::PartlyOfCluster) || kind.is(Rule::Transient)) {
            return Ok(None);
        }
        let Ok(Stored { object, .. }) = self.catalog.stored(at)? else {
            return Ok(None);
        };
        let is_scheduled = owners
            .iter()
            .any(|owner| owner.kind().built_in() == "CronJob");
        Ok(match (kind.built_in(), has_ended(kind, &object)) {
            ("Pod", true) => Some(Needless::Ended),
            ("Job", false) if is_scheduled => Some(Needless::Owned),
            _ => is_automatic(kind, &object).then_some(Needless::Automatic),
        })
    }

    /// Whether it is a Job that Kubernetes would delete again at once.
    fn has_expired(&self, at: At) -> Result<bool, Fault> {
        let job = if self.catalog[at].is("jobs") {
            self.catalog.object(at)?
        } else {
            return Ok(false);
        };
        let is_end = |one: &&Value| {
            one["status"] == "True" && (one["type"] == "Complete" || one["type"] == "Failed")
        };
        let end = items(&job["status"]["conditions"]).iter().find(is_end);
        let end = end.and_then(|end| {
            end["lastTransitionTime"]
                .as_str()?
                .parse::<Timestamp>()
                .ok()
        });
        let age = end.map(|end| self.terms.now.duration_since(end).as_secs());
        Ok(age
            .zip(job["spec"]["ttlSecondsAfterFinished"].as_i64())
            .is_some_and(|(age, limit)| age >= limit))
    }

    /// Why a missing object is right to be missing, unless somebody asks for it by name.
    pub(super) fn gone_on_purpose(&mut self, at: At) -> Result<Option<Needless>, Halt> {
        let item = &self.catalog[at];
        if self.catalog.is_named(at) {
            return Ok(None);
        }
        if item.is("persistentvolumes") {
            return Ok((!is_retained(&self.catalog.object(at)?)).then_some(Needless::DiskDeleted));
        }
        let controller = item
            .owners
            .iter()
            .find(|owner| owner.is_controller() && item.identity.kind.is(Rule::Transient));
        let Some(controller) = controller.and_then(|owner| self.catalog.owner(owner)) else {
            return Ok(None);
        };
        let goes_on = |live: &Live| !live.is_leaving && live.begun != Some(Begun::Creating);
        Ok(self
            .live(controller)?
            .filter(goes_on)
            .map(|_| Needless::Owned))
    }
}

/// Whether it is a Pod that one of Kubernetes' own controllers makes.
fn is_of_controller(item: &Item) -> bool {
    item.is("pods")
        && item
            .owners
            .iter()
            .any(|owner| owner.is_controller() && !owner.kind().is_custom())
}
