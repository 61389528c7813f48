//! A restore's headline and next action, shared by the Lambda summary, the CLI and the dashboard.

use std::collections::BTreeSet;

use jiff::Timestamp;

use super::StepName;
use super::{Acceptance, Event, Mode, Outcome, RestoreResult, StepState};
use crate::advice::Request;
use crate::advice::{Remedy, Text};
use crate::error::{Refusal, RefusalKind};
use crate::humanize::{etcd_clusters, members, time_with_age};
use crate::warning::Warning;
use crate::warning::WarningType;
use crate::{field, text};

/// The state of a restore, in a sentence or two.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Headline {
    /// How to highlight the text.
    pub tone: Tone,
    /// The text, without a final period.
    pub text: Text,
}

/// Whether a headline is good news.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Tone {
    /// The request succeeded.
    Good,
    /// The request succeeded, but left work to do.
    Attention,
    /// The request was refused, or failed.
    Bad,
}

/// The one thing that the operator should do next.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum NextAction<'a> {
    /// Follow this advice, which takes precedence over the steps.
    Suggestion(&'a Text),
    /// Follow the steps, up to this request if there is one.
    Steps(Option<Remedy>),
    /// Choose one of this refusal's options.
    Decide(&'a Refusal),
    /// Fix the volumes that the nodes would not find.
    FixVolumes,
}

/// What stands between a plan and its apply. Its headline begins with this.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PlanState {
    /// The plan advises other data, a repair, or no restore.
    NotRecommended,
    /// The operator must decide or fix something.
    Refused,
    /// The operator must first verify a recovery point, with the suggested `verify` event.
    NeedsVerification,
    /// The operator must plan again with the suggested event, and apply that plan instead.
    NeedsEvent,
    /// EC2 would deny the apply.
    Denied,
    /// Only attached volumes block it.
    NeedsStoppedNodes,
    /// The steps lead to its `apply`.
    Ready,
}

impl RestoreResult {
    /// Returns the state of a plan.
    #[must_use]
    pub fn plan_state(&self) -> PlanState {
        match self.next_action() {
            NextAction::Suggestion(advice) if advice.is_question() && self.apply.is_some() => {
                PlanState::NotRecommended
            }
            NextAction::Suggestion(advice) if advice.is_question() => PlanState::Refused,
            NextAction::Suggestion(_) if self.discouraged || self.suggests_other_data() => {
                PlanState::NotRecommended
            }
            NextAction::Suggestion(advice)
                if advice.requires_setting()
                    || self
                        .is_refused_for(&[RefusalKind::ZoneImpaired, RefusalKind::ZonesSplit]) =>
            {
                PlanState::Refused
            }
            NextAction::Suggestion(advice) => match advice.requests().next() {
                Some(Request::Verify(_)) => PlanState::NeedsVerification,
                Some(Request::Restore(event)) if event.mode == Some(Mode::Plan) => {
                    PlanState::NeedsEvent
                }
                _ => PlanState::Refused,
            },
            NextAction::Decide(_) | NextAction::FixVolumes => PlanState::Refused,
            NextAction::Steps(_) if is_denied(&self.warnings) => PlanState::Denied,
            NextAction::Steps(_) if self.refusals.is_empty() => PlanState::Ready,
            NextAction::Steps(_) => PlanState::NeedsStoppedNodes,
        }
    }

    /// Returns what the operator should do next.
    #[must_use]
    pub fn next_action(&self) -> NextAction<'_> {
        if self.has_broken_volumes() {
            return NextAction::FixVolumes;
        }
        if let Some(suggestion) = &self.suggestion {
            return NextAction::Suggestion(suggestion);
        }
        match self.main_refusal() {
            Some(refusal) if refusal.kind != RefusalKind::VolumeAttached => {
                NextAction::Decide(refusal)
            }
            _ => NextAction::Steps(self.next_request()),
        }
    }

    /// Returns whether the suggestion leads away from any etcd cluster or recovery point of this
    /// plan.
    #[must_use]
    pub fn suggests_other_data(&self) -> bool {
        self.parts().any(|part| self.advises_against(part))
    }

    /// Returns whether the suggestion leaves out this part's etcd cluster or recovery point.
    #[must_use]
    pub fn advises_against(&self, part: &Self) -> bool {
        let suggested = match self.suggestion.iter().flat_map(Text::requests).next() {
            Some(Request::Restore(event)) => event.parts(),
            Some(Request::Verify(event)) => match &event.plan {
                // The point may be verified only to compare it with that plan's.
                Some(plan) => plan.parts(),
                None => vec![Event {
                    etcd_cluster: event.etcd_cluster.clone(),
                    recovery_point: event.recovery_point.clone(),
                    ..Event::default()
                }],
            },
            _ => return false,
        };
        let own = part.recovery_point.or(part.data_time);
        !suggested.iter().any(|event| {
            let (name, point) = (event.etcd_cluster.as_ref(), event.recovery_point.as_ref());
            name.is_none_or(|name| *name == part.etcd_cluster)
                && point.is_none_or(|point| point.parse().ok() == own)
        })
    }

    /// Returns whether planning again must not name this plan's point, which would choose it.
    #[must_use]
    pub fn leaves_data_open(&self) -> bool {
        self.is_refused_for(&[
            RefusalKind::AmbiguousHistory,
            RefusalKind::NotRecommended,
            RefusalKind::ChoiceRequired,
        ])
    }

    fn is_refused_for(&self, kinds: &[RefusalKind]) -> bool {
        self.refusals.iter().any(|it| kinds.contains(&it.kind))
    }

    /// Returns whether this run has created, retired or tagged one of this etcd cluster's volumes.
    #[must_use]
    pub fn has_changed_volumes(&self) -> bool {
        self.steps.iter().any(|step| {
            step.state == StepState::Done && !matches!(step.step, StepName::Wait | StepName::Accept)
        })
    }

    /// Returns the request that the steps lead up to, if any.
    #[must_use]
    pub fn next_request(&self) -> Option<Remedy> {
        if is_denied(&self.warnings) {
            Some(Remedy::AskRestore)
        } else if !self.refusals.is_empty() {
            Some(Remedy::plan_again())
        } else if self.outcome == Outcome::Planned {
            Some(Remedy::Apply)
        } else if self.then.is_some() && self.unfinished_stages().is_some() {
            Some(Remedy::NextStage)
        } else {
            None
        }
    }

    /// Describes the state of the restore.
    #[must_use]
    pub fn headline(&self, now: Timestamp) -> Headline {
        let names = etcd_clusters(self.parts().map(|part| &part.etcd_cluster));
        let etcd = format!("{names} of {}", self.cluster);
        let source = self.describe_sources(now);
        let (tone, text) = match self.outcome {
            Outcome::Interrupted => (
                Tone::Bad,
                text!["Failed: the operation on {etcd} did not finish"],
            ),
            _ if self.has_broken_volumes() => (
                Tone::Bad,
                text![
                    "Done, but {etcd} would not start correctly with these volumes. Do not start \
                     any node until you have fixed that"
                ],
            ),
            Outcome::Planned => self.describe_plan(&etcd, source),
            Outcome::Applied => self.describe_apply(&etcd, source),
            Outcome::Undone => self.describe_undo(&etcd),
        };
        let is_accepted = self.acceptances().all(Acceptance::is_ok);
        if is_accepted || tone == Tone::Bad || !self.refusals.is_empty() {
            return Headline { tone, text };
        }
        let caveat = if self.starts_etcd() {
            "etcd can start from the volumes, but read the warnings before you run kops"
        } else {
            "The nodes would not find the right volumes"
        };
        Headline {
            tone: Tone::Attention,
            text: text.and(Some(caveat)),
        }
    }

    /// Names the data once if all parts have the same, and otherwise each part's.
    fn describe_sources(&self, now: Timestamp) -> Text {
        let own = self.describe_source(now);
        if self
            .also
            .iter()
            .all(|part| part.describe_source(now) == own)
        {
            return own;
        }
        let sources = self.parts().map(|part| {
            let name = &part.etcd_cluster;
            text![part.describe_source(now), " for ", etcd_clusters([name])]
        });
        Text::join(sources, " and ")
    }

    fn describe_source(&self, now: Timestamp) -> Text {
        let mut source = match self.recovery_point.or(self.data_time) {
            Some(point) => time_with_age(point, now),
            None => "the named snapshots".into(),
        };
        if let Some(region) = &self.source_region {
            source.push(text![" from {region}"]);
        }
        let (restored, left_out): (Vec<_>, Vec<_>) =
            self.members.iter().partition(|it| it.snapshot.is_some());
        if !restored.is_empty() && !left_out.is_empty() {
            source.push(text![
                " on only ",
                members(restored.iter().map(|it| &it.member))
            ]);
        }
        source
    }

    /// Returns the last applied stage and the number of stages, if any part has another.
    fn unfinished_stages(&self) -> Option<(usize, usize)> {
        let mut stages = self
            .parts()
            .filter_map(|part| part.stage.zip(part.of_stages));
        stages.find(|(stage, count)| stage < count)
    }

    fn acceptances(&self) -> impl Iterator<Item = &Acceptance> {
        self.parts().filter_map(|part| part.acceptance.as_ref())
    }

    fn starts_etcd(&self) -> bool {
        self.acceptances().all(Acceptance::starts_etcd)
    }

    fn has_broken_volumes(&self) -> bool {
        self.outcome != Outcome::Planned && !self.starts_etcd()
    }

    /// Returns the refusal to deal with first. Every rollback has to retire volumes and stop nodes,
    /// which is pointless while anything else blocks it.
    fn main_refusal(&self) -> Option<&Refusal> {
        self.refusals
            .iter()
            .min_by_key(|refusal| match refusal.kind {
                RefusalKind::VolumeAttached => 2,
                RefusalKind::MemberClaimed => 1,
                _ => 0,
            })
    }

    fn describe_plan(&self, etcd: &str, source: Text) -> (Tone, Text) {
        let text = match self.plan_state() {
            PlanState::Ready => return self.describe_ready_plan(etcd, source),
            PlanState::Refused => {
                let reason = self.describe_obstacle();
                let text = text![
                    "Refused: {etcd} cannot be restored to ",
                    source,
                    " {reason}. Nothing was changed"
                ];
                return (Tone::Bad, text);
            }
            PlanState::NotRecommended => text!["Not recommended: restoring {etcd} to ", source],
            PlanState::NeedsVerification => text![
                "Not ready yet: restoring {etcd} to ",
                source,
                " needs a verification"
            ],
            PlanState::NeedsEvent => text![
                "Not ready yet: restoring {etcd} to ",
                source,
                " needs another plan"
            ],
            PlanState::Denied => {
                text!["Not ready yet: EC2 would deny restoring {etcd} to ", source]
            }
            PlanState::NeedsStoppedNodes => text![
                "Not ready yet: once the nodes have stopped, {etcd} can be restored to ",
                source,
                ", which loses all later writes"
            ],
        };
        (Tone::Attention, text)
    }

    fn describe_obstacle(&self) -> &'static str {
        if self.suggestion.iter().any(Text::is_question) {
            return "until you choose the data";
        }
        match self.main_refusal().map(|refusal| refusal.kind) {
            Some(RefusalKind::RestoreInProgress) => "while another restore is unfinished",
            Some(RefusalKind::PositionUnknown) => "without a safe start order",
            Some(RefusalKind::AmbiguousHistory) => "until you choose a region",
            Some(RefusalKind::ZoneImpaired) => "while a zone may be down",
            Some(RefusalKind::ZonesSplit) => "with a node's volumes in two zones",
            _ => "as requested",
        }
    }

    fn describe_ready_plan(&self, etcd: &str, source: Text) -> (Tone, Text) {
        // Inspection volumes are never handed to kops, so their plan has no acceptance check.
        let text = if self.acceptance.is_none() {
            text![
                "Ready: inspection volumes for {etcd} can be restored to ",
                source,
                ". No node has to stop"
            ]
        } else {
            text![
                "Ready: {etcd} can be restored to ",
                source,
                ", which loses all later writes"
            ]
        };
        let mut steps = self.parts().flat_map(|part| &part.steps);
        if steps.any(|step| step.state == StepState::Already) {
            return (
                Tone::Good,
                text![text, ". This restore has already started"],
            );
        }
        (Tone::Good, text![text, ". Nothing has changed yet"])
    }

    fn describe_apply(&self, etcd: &str, source: Text) -> (Tone, Text) {
        // Only a restore for inspection has no stages.
        if self.stage.is_none() {
            return (
                Tone::Good,
                text!["The volumes for inspecting {etcd} are ready"],
            );
        }
        let is_repeated = !self.parts().any(Self::has_changed_volumes);
        // The first stage's event may have been sent again after the second.
        if let Some((stage, stages)) = self.unfinished_stages().filter(|_| self.then.is_some()) {
            let is = if self.also.is_empty() { "is" } else { "are" };
            let done = if is_repeated {
                "was already done"
            } else {
                "is done"
            };
            let text = text![
                "Stage {stage} of {stages} {done}: {etcd} {is} being restored to ",
                source
            ];
            return (Tone::Attention, text);
        }
        if is_repeated {
            let text = text![
                "Nothing was changed: this event has already restored {etcd} to ",
                source,
                ". Any writes since then remain, and only a new plan discards them"
            ];
            return (Tone::Attention, text);
        }
        (
            Tone::Good,
            text!["Restored: the volumes of {etcd} are back to ", source],
        )
    }

    fn describe_undo(&self, etcd: &str) -> (Tone, Text) {
        let (is, has, its) = if self.also.is_empty() {
            ("is as it was", "has", "its")
        } else {
            ("are as they were", "have", "their")
        };
        let without_volume: BTreeSet<&String> = self
            .parts()
            .flat_map(|part| &part.members)
            .filter(|member| member.old_volume.is_none())
            .map(|member| &member.member)
            .collect();
        if without_volume.is_empty() {
            return (
                Tone::Good,
                text!["Undone: {etcd} {has} {its} old volumes again"],
            );
        }
        let names = members(without_volume);
        let text = text!["Undone: {etcd} {is} before the restore, with no volume for {names}"];
        (Tone::Attention, text)
    }
}

/// Returns the sentence that must accompany a suggested event with `allow_foreign`.
#[must_use]
pub fn foreign_snapshot_caution() -> Text {
    text![
        "Use ",
        field!(restore.allow_foreign),
        " only if you trust the snapshots' creator"
    ]
}

/// Returns whether a plan's warnings say that EC2 has denied one of its calls in a dry run.
#[must_use]
pub fn is_denied(warnings: &[Warning]) -> bool {
    let mut kinds = warnings.iter().map(|warning| warning.kind);
    kinds.any(|kind| kind == WarningType::ApplyWouldFail)
}
