//! Validates the fields that override the recorded volume settings.

use etcd_backup_contract::advice::{Text, field_error};
use etcd_backup_contract::field;
use etcd_backup_contract::fields::FieldName;
use etcd_backup_contract::restore::Event;

use crate::model::ec2::fields::with_field_name;
use crate::model::ec2::volume::INITIALIZATION_RATES;
use crate::model::volume_plan::overrides::VolumeOverrides;
use crate::model::volume_plan::overrides::parse_kms_key;

/// The valid EBS volume types.
const VOLUME_TYPES: [&str; 9] = [
    "gp3", "gp2", "gp3a", "io1", "io2", "io2a", "st1", "sc1", "standard",
];

pub(super) fn parse_overrides(event: &Event) -> Result<VolumeOverrides, Text> {
    if let Some(volume_type) = event.volume_type.as_deref()
        && !VOLUME_TYPES.contains(&volume_type)
    {
        return Err(field_error(
            field!(restore.volume_type),
            format!("`{volume_type}` is not one of {}", VOLUME_TYPES.join(", ")),
        ));
    }
    check_positive(field!(restore.iops), event.iops)?;
    check_positive(field!(restore.throughput), event.throughput)?;
    if let Some(rate) = event.initialization_rate
        && !INITIALIZATION_RATES.contains(&rate)
    {
        let (min, max) = INITIALIZATION_RATES.into_inner();
        return Err(field_error(
            field!(restore.initialization_rate),
            format!("is not a whole number of MiB/s from {min} to {max}"),
        ));
    }
    let kms_key = event.kms_key.as_deref().map(parse_kms_key).transpose();
    let overrides = VolumeOverrides {
        volume_type: event.volume_type.clone(),
        size: event.size,
        iops: event.iops,
        throughput: event.throughput,
        initialization_rate: event.initialization_rate,
        ..VolumeOverrides::default()
    };
    Ok(overrides.with_key_field(with_field_name(field!(restore.kms_key), kms_key)?))
}

/// Refuses 0, and a number that is too large for EC2's API, which takes an `i32`.
fn check_positive(field: FieldName, number: Option<u32>) -> Result<(), Text> {
    if let Some(number) = number
        && (number == 0 || i32::try_from(number).is_err())
    {
        return Err(field_error(field, "is not a positive integer"));
    }
    Ok(())
}
