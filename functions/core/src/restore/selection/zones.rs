//! Finds the Availability Zone for a snapshot that does not record one in this region.

use std::collections::{BTreeMap, BTreeSet};
use std::iter;

use etcd_backup_contract::advice::Text;
use etcd_backup_contract::fields::FieldName;
use etcd_backup_contract::restore::Event;
use etcd_backup_contract::{field, text};

use crate::model::ec2::ids::{EtcdCluster, EtcdClusterId, Member, MemberRef, Zone};
use crate::model::ec2::tags;
use crate::model::ec2::volume::Volume;
use crate::model::kops::discovery::claiming_volumes;
use crate::restore::observed::RestoreObservation;

/// The zones that nearly every region has.
const USUAL_ZONE_LETTERS: [char; 3] = ['a', 'b', 'c'];

/// The region in which volumes are created.
#[derive(Debug, Clone, Copy)]
pub struct RegionZones<'a> {
    /// Its name, if known.
    pub region: Option<&'a str>,
    /// Its Availability Zones, or none if they were not looked up.
    pub zones: &'a [Zone],
}

/// Use its guesses only in a suggested event, together with [`guessed_zone_caution`].
#[derive(Clone, Copy)]
pub(crate) struct ZoneGuesser<'a> {
    pub volumes: &'a [Volume],
    pub here: RegionZones<'a>,
}

impl<'a> ZoneGuesser<'a> {
    pub(crate) fn new(observed: &'a RestoreObservation) -> Self {
        Self {
            volumes: &observed.volumes,
            here: RegionZones {
                region: observed.region.as_deref(),
                zones: &observed.zones,
            },
        }
    }

    pub(crate) fn is_in_region(self, zone: &Zone) -> bool {
        let region = self.here.region;
        region.is_none_or(|region| zone.as_str().starts_with(region))
    }

    /// Returns the zone of the member's volume, or of its volume in another etcd cluster. Members
    /// of the same name run on the same node.
    pub(crate) fn current_zone(self, id: &EtcdClusterId, member: &Member) -> Option<&'a Zone> {
        let tagged = self
            .volumes
            .iter()
            .flat_map(|volume| tags::etcd_tags(&volume.tags));
        let names: BTreeSet<_> = tagged
            .filter_map(|(name, _)| EtcdCluster::parse(name).ok())
            .collect();
        for name in iter::once(id.name.clone()).chain(names) {
            let member_ref = MemberRef {
                etcd_cluster: EtcdClusterId { name, ..id.clone() },
                member: member.clone(),
            };
            if let Some(volume) = claiming_volumes(self.volumes, &member_ref).next() {
                return Some(&volume.zone);
            }
        }
        let waits_for_second_stage = |volume: &&Volume| {
            volume.target_member().is_some_and(|(target, _)| {
                target.etcd_cluster.cluster == id.cluster && target.member == *member
            })
        };
        Some(&self.volumes.iter().find(waits_for_second_stage)?.zone)
    }

    /// Returns the likely zone of each member whose zone is unknown or in another region. A member
    /// is missing if nothing suggests one.
    pub(crate) fn guess<'m>(
        self,
        id: &EtcdClusterId,
        zones: &BTreeMap<&'m Member, Option<&Zone>>,
    ) -> BTreeMap<&'m Member, Zone> {
        let mut guesses = BTreeMap::new();
        let mut taken = Vec::new();
        let mut unplaced = Vec::new();
        for (&member, &zone) in zones {
            if let Some(zone) = zone.filter(|zone| self.is_in_region(zone)) {
                taken.push(zone.clone());
            } else if let Some(current) = self.current_zone(id, member) {
                taken.push(current.clone());
                guesses.insert(member, current.clone());
            } else {
                unplaced.push((member, zone));
            }
        }
        for (member, original) in unplaced {
            let guess = match original {
                Some(original) => self.least_used_zone(original, &taken),
                None => self.zone_in_name(member),
            };
            taken.extend(guess.clone());
            guesses.extend(guess.map(|zone| (member, zone)));
        }
        guesses
    }

    /// Returns the zone with the fewest members, preferably the one with the original's letter.
    fn least_used_zone(self, original: &Zone, taken: &[Zone]) -> Option<Zone> {
        let mut zones = self.here.zones.to_vec();
        if zones.is_empty() {
            let usual = USUAL_ZONE_LETTERS.into_iter();
            zones.extend(usual.filter_map(|letter| self.zone_with_letter(letter)));
        }
        let letter = |zone: &Zone| zone.as_str().chars().last();
        zones.into_iter().min_by_key(|zone| {
            let members = taken.iter().filter(|other| *other == zone).count();
            (members, letter(zone) != letter(original), zone.clone())
        })
    }

    /// By default, kops names a member after its zone or its zone's letter.
    fn zone_in_name(self, member: &Member) -> Option<Zone> {
        let name = member.as_str();
        let letter = name.strip_prefix(self.here.region?).unwrap_or(name);
        self.zone_with_letter(letter.parse().ok().filter(char::is_ascii_lowercase)?)
    }

    fn zone_with_letter(self, letter: char) -> Option<Zone> {
        Zone::parse(&format!("{}{letter}", self.here.region?)).ok()
    }

    /// Adds a guess to the event, for each member without a zone in this region. Returns the
    /// caution, or `None` if a zone cannot be guessed.
    pub(crate) fn complete<'m>(
        self,
        event: &mut Event,
        id: &EtcdClusterId,
        zones: impl Iterator<Item = (&'m Member, Option<&'m Zone>)>,
    ) -> Option<Text> {
        let zones: BTreeMap<&Member, Option<&Zone>> = zones.collect();
        let guesses = self.guess(id, &zones);
        let mut field = field!(restore.zones);
        for (member, zone) in zones {
            if zone.is_some_and(|zone| self.is_in_region(zone)) {
                continue;
            }
            let guess = guesses.get(member)?.to_string();
            if event.snapshot.is_some() || event.zone.is_some() {
                field = field!(restore.zone);
                event.zone = Some(guess);
            } else {
                event
                    .zones
                    .get_or_insert_default()
                    .insert(member.to_string(), guess);
            }
        }
        Some(guessed_zone_caution(field))
    }
}

pub(crate) fn guessed_zone_caution(field: FieldName) -> Text {
    text![field, " is a guess to check in the cluster spec"]
}
