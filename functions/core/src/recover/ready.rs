//! The checks that a recovery and its undo have in common: the nodes, the stores, and the calls
//! that AWS must allow.

use super::action::{Action, Call};
use super::nodes::Nodes;
use super::probe::{self, Probes, Taken};
use super::propose::{Halt, Proposal, Proposed, Proposing, by_hand, refuse};
use super::versions::Versions;
use super::volumes::Volumes;
use super::{report, store};
use crate::contract::error::{Refusal, RefusalKind};
use crate::contract::recover::{Answer, Recover, Way};
use crate::contract::warning::Warning;
use crate::model::recovery::record::{Mark, Record};
use crate::text;

impl Proposing<'_> {
    /// Checks the nodes and the stores, as far as they still matter. `record` is as it will be when
    /// the run has begun.
    pub(super) fn ready(
        &self,
        record: Record,
        mut asked: Vec<Call>,
        begin: Vec<Call>,
        mut warnings: Vec<Warning>,
    ) -> Result<Proposed, Halt> {
        let Self {
            observed,
            settings,
            now,
            ..
        } = *self;
        let (nodes, volumes) = (
            Nodes {
                observed,
                record: &record,
            },
            Volumes {
                observed,
                record: &record,
                settings,
                now,
            },
        );
        let touches_nodes = record.undo.is_none() || nodes.are_touched_by_an_undo(volumes);
        // Such an undo only gives the groups their sizes back. Nothing about the nodes can make
        // that worse.
        let stops_nodes = record.undo.is_none() || !volumes.are_as_found();
        if let (None, Err(Action::Stop(why, _))) = (&record.undo, volumes.untouched()) {
            let message = text![
                why,
                ". To do that, ",
                Recover::going(&record.cluster, Way::Back)
            ];
            return Err(Refusal::new(RefusalKind::VolumeAttached, message).into());
        }
        if touches_nodes && !record.has(Mark::Started) {
            let mut refusals = self.against_the_stores(&record)?;
            if stops_nodes {
                refusals = self.against_the_nodes(nodes, &record, refusals);
                warnings.extend(
                    nodes
                        .warnings()
                        .into_iter()
                        .chain(observed.status_checks.warning()),
                );
                asked.extend(nodes.to_ask());
                let probes = Probes {
                    observed,
                    record: &record,
                    way: record.way(),
                    taken: Taken::After,
                };
                let volume = record.volumes().find_map(|id| observed.volume(id));
                asked.extend(
                    volume.map(|volume| Call::Snapshot(probes.new_one(&volume.id, settings))),
                );
            }
            refuse(refusals)?;
            warnings.extend(
                Versions {
                    observed,
                    record: &record,
                }
                .upgrades(),
            );
        }
        if record.undo.is_none() && record.made.is_none() {
            let blueprints = volumes.blueprints().map_err(|stop| match stop {
                Action::Stop(why, _) => Refusal::new(RefusalKind::NoSuchRecoveryPoint, why),
                _ => Refusal::new(
                    RefusalKind::NoSuchRecoveryPoint,
                    "the recovery point is gone",
                ),
            })?;
            asked.extend(
                blueprints
                    .into_values()
                    .map(|blueprint| Call::Create(Box::new(blueprint.new))),
            );
        }
        asked.push(record.write_mark(Mark::Ended, now, &[]));
        let has_begun = self
            .records
            .iter()
            .any(|known| known.id == record.id && known.way() == record.way());
        let answer = report::planned(observed, &record, (has_begun, touches_nodes), warnings);
        let answer = Answer {
            stops_nodes: stops_nodes && !answer.groups.is_empty(),
            ..answer
        };
        Ok(Proposed::Ready(Box::new(Proposal {
            record,
            answer,
            asked,
            begin,
        })))
    }

    fn against_the_stores(&self, record: &Record) -> Result<Vec<Refusal>, Halt> {
        let observed = self.observed;
        if let Err(Action::Read(snapshots)) =
            probe::read(observed, Versions { observed, record }.to_read())
        {
            return Err(Halt::Read(snapshots));
        }
        let mut refusals = store::refusals(observed, record);
        if self.request.lacks_store {
            let message = "nothing says where etcd-manager's store is, and a wrong file there \
                           destroys the restored data. Set KOPS_STATE_STORE, or add --store. If \
                           you have checked it, or etcd-manager does not run, add \
                           --skip-store-check";
            refusals.push(Refusal::new(RefusalKind::StoreNotEtcdManagers, message));
        }
        Ok(refusals)
    }

    /// Adds to the refusals why the nodes cannot be replaced.
    fn against_the_nodes(
        &self,
        nodes: Nodes<'_>,
        record: &Record,
        mut refusals: Vec<Refusal>,
    ) -> Vec<Refusal> {
        let observed = self.observed;
        let zones = |name| {
            let sources = record
                .entries_of(name)
                .into_iter()
                .filter_map(|entry| observed.snapshot(entry.snapshot)?.ours());
            sources
                .map(|ours| ours.volume.zone.clone())
                .collect::<Vec<_>>()
        };
        let zones = record
            .intent
            .etcd
            .keys()
            .map(zones)
            .max_by_key(Vec::len)
            .unwrap_or_default();
        let mut against = nodes.cannot_start(&zones.iter().collect::<Vec<_>>());
        let cannot_act =
            !against.is_empty() && record.way() == Way::Forward && !record.has_come_to_the_nodes();
        against.splice(..0, nodes.cannot_stop());
        refusals.extend(
            against
                .into_iter()
                .map(|why| Refusal::new(RefusalKind::NodesNotReplaceable, why)),
        );
        if let Some(last) = refusals.pop() {
            refusals.push(last.and(cannot_act.then(|| by_hand(record))));
        }
        refusals
    }
}
