//! Writes the new volumes' settings into the request, so that the `apply` event has them. An apply
//! derives nothing: it must do what its plan showed, whatever has changed since.

use etcd_backup_contract::warning::Warning;

use crate::model::volume_plan::current_settings::{
    CurrentVolume, UnmatchedSetting, add_current_capacity, add_current_key,
};
use crate::model::volume_plan::size::{size_exceeds_spec_warning, size_increase_if_full};
use crate::model::volume_plan::source::RestoreSources;
use crate::restore::observed::RestoreObservation;
use crate::restore::request::validated::RestoreRequest;

/// What the operator must know about the settings that a plan has derived.
#[derive(Default)]
pub(super) struct DerivedSettings {
    /// The warning about volumes that are larger than the cluster spec's.
    pub warning: Option<Warning>,
    /// The settings that stay the snapshots'.
    pub unmatched: Vec<UnmatchedSetting>,
}

pub(super) fn derive_settings(
    request: &mut RestoreRequest,
    sources: &RestoreSources<'_>,
    observed: &RestoreObservation,
) -> DerivedSettings {
    let mut derived = DerivedSettings::default();
    if request.apply.is_some() || !request.cut_over {
        return derived;
    }
    let volumes = &observed.volumes;
    // A restore that has started continues with the settings of the volumes that it has created.
    let mut members = created_volumes(request, sources, observed);
    if members.is_empty() {
        members = sources.current_volumes(volumes);
    }

    let overrides = &mut request.overrides;
    if let Some(size) = overrides.size {
        derived.warning = size_exceeds_spec_warning(size, sources, volumes);
    } else if let Some(increase) = size_increase_if_full(sources, volumes) {
        overrides.size = Some(increase.size_gib);
        derived.warning = Some(increase.warning);
    }
    derived.unmatched = add_current_capacity(overrides, &members);
    let unmatched_key = add_current_key(overrides, &members, observed.encryption.as_ref());
    derived.unmatched.extend(unmatched_key);
    derived
}

fn created_volumes<'a>(
    request: &RestoreRequest,
    sources: &'a RestoreSources<'a>,
    observed: &RestoreObservation,
) -> Vec<CurrentVolume<'a>> {
    let created = sources.members.iter().filter_map(|source| {
        let member_ref = sources.member_ref(source.member());
        let mut volumes = observed.volumes.iter();
        let volume = volumes.find(|it| it.awaits_cutover(&member_ref, &request.id))?;
        let volume = volume.to_recorded();
        Some(CurrentVolume {
            source,
            volume,
            is_lost: false,
        })
    });
    created.collect()
}
