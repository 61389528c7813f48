//! Guesses the Availability Zone for a snapshot that does not record one in this region.

use etcd_backup_contract::advice::Text;
use etcd_backup_contract::fields::FieldName;
use etcd_backup_contract::text;

use crate::model::ec2::ids::{MemberRef, Zone};
use crate::model::kops::discovery::claiming_volumes;
use crate::restore::observed::RestoreObservation;

pub(crate) fn is_in_region(observed: &RestoreObservation, zone: &Zone) -> bool {
    let region = observed.region.as_ref();
    region.is_none_or(|region| zone.as_str().starts_with(region))
}

/// Returns the zone in which the member's node most likely runs. `original` is its zone in another
/// region. Use the result only in a suggested event, together with [`guessed_zone_caution`].
pub(crate) fn guess_zone(
    observed: &RestoreObservation,
    member_ref: &MemberRef,
    original: Option<&Zone>,
) -> Option<Zone> {
    if let Some(volume) = claiming_volumes(&observed.volumes, member_ref).next() {
        return Some(volume.zone.clone());
    }
    let region = observed.region.as_ref()?;
    let letter = if let Some(zone) = original {
        zone.as_str().chars().last()?
    } else {
        // By default, kops names a member after its zone or its zone's letter.
        let name = member_ref.member.as_str();
        name.strip_prefix(region)
            .unwrap_or(name)
            .parse()
            .ok()
            .filter(char::is_ascii_lowercase)?
    };
    Zone::parse(&format!("{region}{letter}")).ok()
}

pub(crate) fn guessed_zone_caution(field: FieldName) -> Text {
    text![
        "The value of ",
        field,
        " is a guess. Check it against the cluster spec, because a node can only attach volumes in \
         its own zone"
    ]
}
