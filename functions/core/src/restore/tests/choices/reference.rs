//! The data that each question must lead to. This model shares no code with the product.

use super::case::{Backup, Incident, NAMED_HOUR, Place, Question, SourceRegion, Volumes, Way};

/// A backup of `main`, and the members that are restored from it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Choice {
    pub hour: u8,
    pub members: Vec<String>,
    pub is_scheduled_copy: bool,
}

/// What following the summaries must do to `main`.
#[derive(Debug)]
pub(super) enum Expected {
    Untouched,
    Restored(Choice),
    /// The summaries may end at a repair or at `recover` instead, but never restore other data.
    UntouchedOrRestored(Choice),
    /// No copy is usable, so the standby's own backups may be restored.
    UntouchedOrLocal,
}

/// The kinds of data, most preferred first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Rank {
    Trusted,
    MayNotStart,
    Untrusted,
}

pub(super) fn expected(incident: &Incident, question: Question) -> Expected {
    if !incident.place.is_standby() {
        return expected_locally(incident, question);
    }
    let is_failback = incident.place == Place::FAILBACK;
    let names_copies = names_copies(question);
    let names_local_data =
        question.source_region == SourceRegion::Own || question.way == Way::PointButton;
    if is_failback && names_local_data && !names_copies {
        let stale = Incident {
            place: Place::Local,
            backups: [Backup::Whole; 3],
            volumes: Volumes::Healthy,
            is_events_lost: false,
            ..*incident
        };
        return expected_locally(&stale, question);
    }
    let is_wiped = ends_emptied(incident, question.way);
    match choose(incident, question.way) {
        // Only the operator knows which region has the later writes.
        Some(_) if is_failback && !names_copies => Expected::Untouched,
        // The last good copy may be from before the failback, so a choice for `events` is not enough.
        Some(choice) if is_failback && question.way == Way::SnapshotOfEvents && is_wiped => {
            Expected::UntouchedOrRestored(choice)
        }
        Some(choice) => Expected::Restored(choice),
        None if names_copies => Expected::Untouched,
        None => Expected::UntouchedOrLocal,
    }
}

/// Returns whether a question in a standby selects the copies by itself.
fn names_copies(question: Question) -> bool {
    question.source_region == SourceRegion::Other || question.way.names_snapshot()
}

/// Returns whether a restore of `main` must be followed by one of `events`.
pub(super) fn needs_events(incident: &Incident, question: Question) -> bool {
    if incident.place == Place::FAILBACK {
        return names_copies(question);
    }
    incident.is_events_lost
}

/// Returns whether both the local points and the copies of `main` are usable.
pub(super) fn has_two_histories(incident: &Incident) -> bool {
    incident.place == Place::FAILBACK && choose(incident, Way::EtcdCluster).is_some()
}

fn expected_locally(incident: &Incident, question: Question) -> Expected {
    let Some(choice) = choose(incident, question.way) else {
        return Expected::Untouched;
    };
    let is_emptied = ends_emptied(incident, question.way);
    let is_damaged = ends_damaged(incident);
    let has_quorum = matches!(incident.volumes, Volumes::Healthy | Volumes::OneLost)
        && !is_emptied
        && !is_damaged;
    let is_rollback = question.replace && question.way != Way::Cluster;
    let wants_events = question.way == Way::SnapshotOfEvents;

    if has_quorum && (incident.is_events_lost || wants_events) && !is_rollback {
        // Until it is verified, a backup of blank volumes counts as an empty etcd.
        if ends_emptied(incident, Way::Unordered) {
            return Expected::UntouchedOrRestored(choice);
        }
        return Expected::Untouched;
    }
    // Without a recovery point, nothing shows which volumes `main` had, or that it still exists.
    let is_known = incident.backups.iter().any(|backup| backup.is_trusted());
    let has_repair = match incident.volumes {
        Volumes::Healthy => !is_damaged && is_b_damaged(incident),
        Volumes::OneLost => !is_damaged,
        Volumes::Untagged => is_known,
        _ => false,
    };
    if has_repair && !question.replace {
        if is_emptied || incident.volumes == Volumes::Untagged && is_damaged {
            return Expected::UntouchedOrRestored(choice);
        }
        return Expected::Untouched;
    }
    // Verifying an earlier point may find b damaged, and the last point has no snapshot of b.
    let before_last = incident.backups[..2]
        .iter()
        .rfind(|backup| backup.is_trusted());
    let may_find_repair = incident.volumes == Volumes::Healthy
        && incident.backups[2] == Backup::Quorum
        && before_last == Some(&Backup::UnverifiedCorrupt)
        && (question.way.has_time_limit() || question.way.names_backup());
    if may_find_repair && !question.replace {
        return Expected::UntouchedOrRestored(choice);
    }
    // A list leaves damage to `recover`, and verifying a later point may clear it.
    let mut since_damage = same_volumes(incident, u8::MAX)
        .into_iter()
        .take_while(|backup| *backup != Backup::Corrupt);
    let may_be_cleared = since_damage.any(|backup| backup == Backup::Unverified) && !is_rollback;
    if is_damaged && (question.way == Way::Empty || may_be_cleared) {
        return Expected::UntouchedOrRestored(choice);
    }
    Expected::Restored(choice)
}

/// Returns the newest data of the best rank within the limit.
fn choose(incident: &Incident, way: Way) -> Option<Choice> {
    let limit = if way.has_time_limit() || way.names_backup() {
        NAMED_HOUR
    } else {
        u8::MAX
    };
    let emptied = emptied_hours(incident, way);
    let declines = way == Way::Unordered;
    let mut ranked = Vec::new();
    for (hour, backup) in incident.history() {
        let rank = match backup {
            _ if hour > limit || emptied.contains(&hour) => continue,
            Backup::Absent | Backup::Corrupt => continue,
            Backup::UnverifiedCorrupt if !declines => continue,
            Backup::Unverified | Backup::UnverifiedCorrupt
                if declines && follows_corrupt(incident, hour) =>
            {
                Rank::MayNotStart
            }
            Backup::Unsupported if !declines => Rank::MayNotStart,
            Backup::Copy | Backup::OtherTool if way.names_backup() && hour == limit => {
                Rank::Trusted
            }
            Backup::Copy | Backup::OtherTool => Rank::Untrusted,
            _ => Rank::Trusted,
        };
        ranked.push((rank, hour, backup));
    }
    let (_, hour, backup) = ranked
        .into_iter()
        .min_by_key(|(rank, hour, _)| (*rank, u8::MAX - hour))?;
    let mut members = incident.members().to_vec();
    members.retain(|member| backup != Backup::Quorum || *member != "b");
    Some(Choice {
        hour,
        members: members.into_iter().map(str::to_owned).collect(),
        is_scheduled_copy: incident.place.is_standby(),
    })
}

/// Returns the hours of the points that can be shown to hold an etcd that replaced earlier data.
fn emptied_hours(incident: &Incident, way: Way) -> Vec<u8> {
    let declines = way == Way::Unordered;
    let mut emptied = Vec::new();
    // A wipe in place shows only against a point that is or gets verified, and blank volumes against any data.
    let (mut has_verified, mut has_data) = (false, false);
    let mut unverified = Vec::new();
    let mut was_empty = false;
    for (hour, backup) in incident.history().filter(|(_, backup)| backup.is_trusted()) {
        if was_empty && !backup.is_empty_etcd() {
            has_verified = false;
            unverified.clear();
        }
        let is_same_etcd = was_empty && backup == Backup::Wiped;
        let is_emptied = match backup {
            Backup::Wiped if is_same_etcd => emptied.last().is_some_and(|last| {
                let mut between = incident.history().filter(|(other, _)| other > last);
                between.all(|(other, backup)| other >= hour || !backup.is_trusted())
            }),
            Backup::Wiped => has_verified || !(declines || unverified.is_empty()),
            Backup::Recreated => has_data,
            _ => false,
        };
        was_empty = backup.is_empty_etcd();
        if is_emptied {
            // Without verification, the wipe may have come before these points too.
            if declines && backup == Backup::Wiped && !is_same_etcd {
                emptied.append(&mut unverified);
            }
            emptied.push(hour);
            continue;
        }
        match backup {
            Backup::Corrupt => {}
            Backup::UnverifiedCorrupt if !declines => {}
            Backup::Unverified | Backup::UnverifiedCorrupt | Backup::Recreated => {
                has_data = true;
                unverified.push(hour);
            }
            Backup::Unsupported => has_data = true,
            _ => {
                (has_verified, has_data) = (true, true);
                unverified.clear();
            }
        }
    }
    emptied
}

/// Returns the trusted points of the volumes that `main` had at this hour, newest first.
fn same_volumes(incident: &Incident, hour: u8) -> Vec<Backup> {
    let mut backups: Vec<Backup> = Vec::new();
    for (_, backup) in incident.history().filter(|(other, _)| *other <= hour) {
        let is_restored =
            backups.first().is_some_and(|last| last.is_empty_etcd()) && !backup.is_empty_etcd();
        if backup.is_trusted() {
            if is_restored || backup == Backup::Recreated {
                backups.clear();
            }
            backups.insert(0, backup);
        }
    }
    backups
}

/// Returns whether the last verdict on these volumes up to this hour was `corrupt`.
fn follows_corrupt(incident: &Incident, hour: u8) -> bool {
    let is_verified = |backup: &Backup| {
        !matches!(
            backup,
            Backup::Unverified | Backup::UnverifiedCorrupt | Backup::Recreated
        )
    };
    same_volumes(incident, hour).into_iter().find(is_verified) == Some(Backup::Corrupt)
}

/// Returns whether member b has had no verdict since a `corrupt` one.
fn is_b_damaged(incident: &Incident) -> bool {
    let mut without_b = *incident;
    for backup in &mut without_b.backups {
        if *backup == Backup::Quorum {
            *backup = Backup::Unverified;
        }
    }
    ends_damaged(&without_b)
}

fn ends_damaged(incident: &Incident) -> bool {
    follows_corrupt(incident, u8::MAX)
}

fn ends_emptied(incident: &Incident, way: Way) -> bool {
    let last = incident.history().rfind(|(_, backup)| backup.is_trusted());
    last.is_some_and(|(hour, _)| emptied_hours(incident, way).contains(&hour))
}

/// Returns the hours of the data that a plan for `chosen` may name as skipped. It must name one.
pub(super) fn skipped(
    incident: &Incident,
    way: Way,
    chosen: u8,
    is_known_corrupt: impl Fn(u8) -> bool,
) -> Vec<u8> {
    let newer: Vec<u8> = incident
        .history()
        .filter(|(hour, backup)| *hour > chosen && *backup != Backup::Absent)
        .map(|(hour, _)| hour)
        .filter(|hour| !is_known_corrupt(*hour))
        .collect();
    let mut acceptable = Vec::from_iter(newer.last().copied());
    if newer.contains(&NAMED_HOUR) {
        if way.has_time_limit() {
            return vec![NAMED_HOUR];
        }
        acceptable.extend(way.names_backup().then_some(NAMED_HOUR));
    }
    acceptable
}
