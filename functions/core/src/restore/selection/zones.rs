//! Guesses the Availability Zone for a snapshot that does not record one in this region.

use std::collections::BTreeSet;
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

/// Use its guesses only in a suggested event, together with [`guessed_zone_caution`].
#[derive(Clone, Copy)]
pub(crate) struct ZoneGuesser<'a> {
    pub volumes: &'a [Volume],
    pub region: Option<&'a str>,
}

impl<'a> ZoneGuesser<'a> {
    pub(crate) fn new(observed: &'a RestoreObservation) -> Self {
        Self {
            volumes: &observed.volumes,
            region: observed.region.as_deref(),
        }
    }

    pub(crate) fn is_in_region(self, zone: &Zone) -> bool {
        self.region
            .is_none_or(|region| zone.as_str().starts_with(region))
    }

    /// Returns the zone in which the member's node most likely runs. `original` is its zone in
    /// another region.
    pub(crate) fn guess(
        self,
        id: &EtcdClusterId,
        member: &Member,
        original: Option<&Zone>,
    ) -> Option<Zone> {
        // The member of that name in another etcd cluster runs on the same node.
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
                return Some(volume.zone.clone());
            }
        }
        let region = self.region?;
        let letter = if let Some(zone) = original {
            zone.as_str().chars().last()?
        } else {
            // By default, kops names a member after its zone or its zone's letter.
            let name = member.as_str();
            name.strip_prefix(region)
                .unwrap_or(name)
                .parse()
                .ok()
                .filter(char::is_ascii_lowercase)?
        };
        Zone::parse(&format!("{region}{letter}")).ok()
    }

    /// Adds a guess to an event that names snapshots, for each member without a zone in this
    /// region. Returns the caution, or `None` if a zone cannot be guessed.
    pub(crate) fn complete<'m>(
        self,
        event: &mut Event,
        id: &EtcdClusterId,
        zones: impl Iterator<Item = (&'m Member, Option<&'m Zone>)>,
    ) -> Option<Text> {
        let mut field = field!(restore.zones);
        for (member, zone) in zones {
            if zone.is_some_and(|zone| self.is_in_region(zone)) {
                continue;
            }
            let guess = self.guess(id, member, zone)?.to_string();
            if event.snapshot.is_some() {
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
    text![field, " is a guess: check the cluster spec"]
}
