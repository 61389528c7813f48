//! Decides in which stages a restore tags its members.

use std::collections::BTreeSet;
use std::fmt;

use crate::contract::advice::{Remedy, about, join};
use crate::contract::error::{Refusal, RefusalKind};
use crate::contract::warning::{Warning, WarningType};
use crate::model::ec2::ids::Member;
use crate::model::point::advice::{verify_event, ways_out};
use crate::model::raft::set::Set;
use crate::restore::request::accepted::{Allow, Apply, RestoreRequest};
use crate::restore::selection::source::Sources;
use crate::{field, text};

/// The members of each stage, in the order in which they are tagged. Never empty.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Stages(pub(crate) Vec<Vec<Member>>);

impl Stages {
    /// All members in one stage.
    fn one(sources: &Sources<'_>) -> Self {
        Self(vec![
            sources
                .members
                .iter()
                .map(|source| source.membership.member.clone())
                .collect(),
        ])
    }

    /// The stage of a member, from 1. A member without a stage would wait for the last one.
    pub(crate) fn of(&self, member: &Member) -> usize {
        self.0
            .iter()
            .position(|stage| stage.contains(member))
            .map_or(self.0.len(), |before| before + 1)
    }

    fn is_same(&self, named: &[BTreeSet<Member>]) -> bool {
        let own = self
            .0
            .iter()
            .map(|stage| stage.iter().cloned().collect::<BTreeSet<Member>>());
        own.eq(named.iter().cloned())
    }
}

/// The stage of a volume, as its private tag contains it: `1/2`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Mark {
    pub(crate) stage: usize,
    pub(crate) stages: usize,
}

impl Mark {
    /// `None` if there is only one stage, because it needs no mark.
    pub(crate) fn new(stages: &Stages, member: &Member) -> Option<Self> {
        (stages.0.len() > 1).then(|| Self {
            stage: stages.of(member),
            stages: stages.0.len(),
        })
    }
}

impl fmt::Display for Mark {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.stage, self.stages)
    }
}

/// The stages of a restore, and the refusals. After the restore has begun, the stages are those of
/// its event.
pub(crate) struct Decided {
    pub(crate) stages: Stages,
    pub(crate) refusals: Vec<Refusal>,
    pub(crate) warnings: Vec<Warning>,
}

/// Decides the stages. It is an error if the event names stages that its plan cannot have named.
pub(crate) fn decide(request: &RestoreRequest, sources: &Sources<'_>) -> Result<Decided, Refusal> {
    let mut decided = by_positions(request, sources);
    let Some(apply) = request.apply.as_ref().filter(|_| request.cut_over) else {
        return Ok(decided);
    };
    if apply.stages.is_empty() {
        if sources.members.len() > 1 {
            decided.refusals.push(Refusal::invalid(about(
                field!(restore.stages),
                "is missing; plan first",
            )));
        }
        return Ok(decided);
    }
    let named: BTreeSet<&Member> = apply.stages.iter().flatten().collect();
    let restored: BTreeSet<&Member> = sources
        .members
        .iter()
        .map(|source| &source.membership.member)
        .collect();
    if named != restored && sources.refusals.is_empty() {
        let message = about(
            field!(restore.stages),
            text![
                format!(
                    "the plan names {}, but this restore has the members {}; ",
                    join(named),
                    join(restored)
                ),
                Remedy::plan_again(),
            ],
        );
        return Err(Refusal::invalid(message));
    }
    if decided.refusals.is_empty() && !decided.stages.is_same(&apply.stages) {
        decided.refusals.push(Refusal::new(
            RefusalKind::PlanChanged,
            text![
                "`verify` has read more since the plan, and the members would now start in \
                 another order: ",
                Remedy::plan_again(),
            ],
        ));
    }
    decided.stages = named_stages(apply);
    Ok(decided)
}

fn named_stages(apply: &Apply) -> Stages {
    Stages(
        apply
            .stages
            .iter()
            .map(|stage| stage.iter().cloned().collect())
            .collect(),
    )
}

fn by_positions(request: &RestoreRequest, sources: &Sources<'_>) -> Decided {
    let mut decided = Decided {
        stages: Stages::one(sources),
        refusals: Vec::new(),
        warnings: Vec::new(),
    };
    let Some(set) = sources.set.as_ref().filter(|_| request.cut_over) else {
        return decided;
    };
    match set {
        Set::Contradicts(contradiction) => {
            let ways = sources
                .slot
                .map(|slot| ways_out(&sources.etcd_cluster, slot, contradiction, request.replace));
            decided.refusals.push(Refusal::new(
                RefusalKind::SetContradicts,
                text![
                    "the snapshots of the members contradict each other: {contradiction}. \
                     Together they would not form one sound etcd cluster. ",
                    ways.unwrap_or_default(),
                ],
            ));
        }
        // If the order is known it is used, even if `allow_unordered` is set.
        Set::Ordered(order) => decided.stages = Stages(order.stages.clone()),
        Set::Unknown { .. } if request.allows(Allow::Unordered) => {
            decided.warnings.push(sources.etcd_cluster.warning(
                WarningType::RefusalOverridden,
                text![
                    field!(restore.allow_unordered),
                    ": all members are tagged at once. If one of them starts without entries that \
                     another one knows to be committed, the other one can stay stuck for ever, \
                     without an error",
                ],
            ))
        }
        Set::Unknown { why, unread } => {
            let slot = sources.slot.filter(|_| *unread);
            let instead = slot.map_or("Take another point".into(), |slot| {
                text![
                    "Better have the point read, and then make a new plan. To read it, ",
                    Remedy::send(verify_event(&sources.etcd_cluster, slot))
                ]
            });
            decided.refusals.push(Refusal::new(
                RefusalKind::PositionUnknown,
                text![
                    "the order in which the members can safely start is not known: {why}. Only \
                     with ",
                    field!(restore.allow_unordered),
                    " are they all tagged at once. ",
                    instead,
                ],
            ));
        }
    }
    decided
}
