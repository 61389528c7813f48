//! Tests for resolving a new volume's settings.

use etcd_backup_contract::advice::Text;
use proptest::prelude::*;

use super::*;
use crate::model::ec2::recorded_volume::RecordedVolume;
use crate::model::volume_plan::encryption::{EbsDefaultEncryption, Encryption};
use crate::model::volume_plan::overrides::VolumeOverrides;
use crate::model::volume_plan::volume_settings::resolve_settings;

/// Formats settings as `type size iops throughput encrypted key`, with `-` for missing values.
fn describe_settings(settings: Result<VolumeSettings, Text>) -> String {
    let Ok(settings) = settings else {
        return settings.expect_err("an error").to_string();
    };
    let or_none = |number: Option<u32>| number.map_or("-".to_owned(), |number| number.to_string());
    format!(
        "{} {} {} {} {} {}",
        settings.volume_type,
        settings.size_gib,
        or_none(settings.iops),
        or_none(settings.throughput),
        if settings.encrypted {
            "encrypted"
        } else {
            "plain"
        },
        settings.kms_key.as_deref().unwrap_or("-")
    )
}

fn parse_recorded(text: &str) -> RecordedVolume {
    RecordedVolume::parse(&format!("id=vol-a zone=eu-central-1a {text}"))
        .expect("a recorded volume")
}

/// A snapshot of a volume of 20 GiB.
fn snapshot(kms_key: Option<&str>) -> Snapshot {
    Snapshot {
        encrypted: kms_key.is_some(),
        kms_key: kms_key.map(str::to_owned),
        ..snapshots().remove(0)
    }
}

/// Builds overrides, treating `""` and 0 as unset.
fn overrides_with(volume_type: &str, iops: u32, throughput: u32) -> VolumeOverrides {
    VolumeOverrides {
        volume_type: Some(volume_type.to_owned()).filter(|text| !text.is_empty()),
        iops: Some(iops).filter(|number| *number > 0),
        throughput: Some(throughput).filter(|number| *number > 0),
        ..VolumeOverrides::default()
    }
}

#[test]
fn recorded_settings_apply_unless_overridden() {
    let gp3 = "type=gp3 size=20 iops=4000 throughput=250";
    let io1 = "type=io1 size=20 iops=100";
    for (recorded_tag, overrides, expected) in [
        (
            "type=gp3 size=20",
            overrides_with("", 0, 0),
            "gp3 20 3000 125 plain -",
        ),
        (
            "type=io2 size=20",
            overrides_with("", 0, 0),
            "iops: is required for io2 volumes",
        ),
        // Version 0.5 recorded no IOPS for this type.
        (
            "type=io2a size=20",
            overrides_with("", 0, 0),
            "io2a 20 - - plain -",
        ),
        // A new volume is at least as large as both its snapshot and the old volume.
        (
            "type=gp2 size=8",
            overrides_with("", 0, 0),
            "gp2 20 - - plain -",
        ),
        (
            "type=gp2 size=64",
            overrides_with("", 0, 0),
            "gp2 64 - - plain -",
        ),
        (gp3, overrides_with("", 5000, 0), "gp3 20 5000 250 plain -"),
        (gp3, overrides_with("", 0, 500), "gp3 20 4000 500 plain -"),
        (gp3, overrides_with("gp3", 0, 0), "gp3 20 4000 250 plain -"),
        (io1, overrides_with("io2", 200, 0), "io2 20 200 - plain -"),
        // IOPS and throughput do not carry over to a different type.
        (gp3, overrides_with("gp2", 0, 0), "gp2 20 - - plain -"),
        (
            gp3,
            overrides_with("io2", 0, 0),
            "iops: is required for io2 volumes",
        ),
        (io1, overrides_with("gp3", 0, 0), "gp3 20 3000 125 plain -"),
        (
            io1,
            overrides_with("io2", 0, 0),
            "iops: is required for io2 volumes",
        ),
        // Without recorded settings, the kops defaults apply.
        ("", overrides_with("", 0, 0), "gp3 20 3000 125 plain -"),
        ("", overrides_with("gp2", 0, 0), "gp2 20 - - plain -"),
        (
            "",
            overrides_with("io1", 0, 0),
            "iops: is required for io1 volumes",
        ),
        // Settings that the type does not support are rejected.
        (
            "type=gp2 size=20",
            overrides_with("", 3000, 0),
            "iops: gp2 volumes have no such setting; only gp3, gp3a, io1, io2 and io2a have it",
        ),
        (
            gp3,
            overrides_with("io2", 0, 125),
            "throughput: io2 volumes have no such setting; only gp3 and gp3a have it",
        ),
    ] {
        let recorded = Some(recorded_tag)
            .filter(|text| !text.is_empty())
            .map(parse_recorded);
        let settings = resolve_settings(recorded.as_ref(), &snapshot(None), &overrides, None);
        assert_eq!(
            describe_settings(settings),
            expected,
            "{recorded_tag} {overrides:?}"
        );
    }
}

/// The limits come from the EC2 API reference for `CreateVolume`.
#[test]
fn size_must_be_within_type_limits() {
    for (volume_type, min, max) in [
        ("gp2", 20, 16_384),
        ("gp3", 20, 65_536),
        ("st1", 125, 16_384),
        ("standard", 20, 1024),
    ] {
        let with_size = |size| {
            let sized = VolumeOverrides {
                size: Some(size),
                ..overrides_with(volume_type, 0, 0)
            };
            describe_settings(resolve_settings(None, &snapshot(None), &sized, None))
        };
        for size in [min, max] {
            assert!(
                with_size(size).starts_with(&format!("{volume_type} {size} ")),
                "{}",
                with_size(size)
            );
        }
        for size in [0, min - 1, max + 1] {
            let refused = format!("size: {size} GiB");
            let accepted = format!("can have {min} to {max} GiB");
            assert!(
                with_size(size).starts_with(&refused) && with_size(size).ends_with(&accepted),
                "{}",
                with_size(size)
            );
        }
    }
}

/// See kubernetes/kops#10842. The ranges come from the EC2 API reference for `CreateVolume`, and
/// the ratios from the volume types section of the EBS user guide.
#[test]
fn out_of_range_iops_and_throughput_are_rejected() {
    let (gp3, fast) = (
        "type=gp3 size=20 iops=3000 throughput=125",
        "type=gp3 size=20 iops=8000 throughput=1000",
    );
    for (recorded_tag, overrides, expected) in [
        (gp3, overrides_with("", 10_000, 2000), "gp3 20 10000 2000 "),
        (
            gp3,
            overrides_with("", 10_001, 0),
            "iops: 10001 is out of range. A gp3 volume of 20 GiB can have 3000 to 10000 IOPS",
        ),
        (
            gp3,
            VolumeOverrides {
                size: Some(21),
                ..overrides_with("", 10_001, 0)
            },
            "gp3 21 10001 125 ",
        ),
        (
            gp3,
            overrides_with("", 2999, 0),
            "iops: 2999 is out of range",
        ),
        (gp3, overrides_with("", 0, 750), "gp3 20 3000 750 "),
        (
            gp3,
            overrides_with("", 0, 751),
            "throughput: 751 MiB/s is out of range. A gp3 volume with 3000 IOPS can have 125 to \
             750",
        ),
        (
            gp3,
            overrides_with("", 0, 124),
            "throughput: 124 MiB/s is out of range",
        ),
        (
            fast,
            overrides_with("", 3000, 0),
            "throughput: 1000 MiB/s is out of range",
        ),
        (gp3, overrides_with("io1", 1000, 0), "io1 20 1000 - "),
        (
            gp3,
            overrides_with("io1", 1001, 0),
            "iops: 1001 is out of range. A io1 volume of 20 GiB can have 100 to 1000 IOPS",
        ),
        (
            gp3,
            overrides_with("io2", 20_001, 0),
            "iops: 20001 is out of range",
        ),
        (
            gp3,
            overrides_with("st1", 0, 0),
            "size: 20 GiB is out of range",
        ),
        // Recorded settings are not validated, because EC2 has accepted them before.
        (
            "type=gp3 size=20 iops=99000 throughput=9000",
            overrides_with("", 0, 0),
            "gp3 20 99000 9000 ",
        ),
    ] {
        let message = describe_settings(resolve_settings(
            Some(&parse_recorded(recorded_tag)),
            &snapshot(None),
            &overrides,
            None,
        ));
        assert!(
            message.starts_with(expected),
            "{recorded_tag} {overrides:?}: {message}"
        );
    }
}

proptest! {
    /// The settings of a volume are recorded in a tag, and a new volume from its snapshot has the
    /// same ones.
    #[test]
    fn recorded_settings_round_trip(
        volume_type in prop::sample::select(vec![
            "gp3", "gp2", "io1", "io2", "st1", "sc1", "standard",
        ]),
        size_gib in 1..16_384_u32,
        iops in 1..64_000_u32,
        throughput in 1..1_000_u32,
        is_encrypted: bool,
    ) {
        let volume = Volume {
            volume_type: volume_type.to_owned(),
            size_gib,
            iops: Some(iops),
            throughput: Some(throughput),
            encrypted: is_encrypted,
            kms_key: is_encrypted.then(|| "arn:key".to_owned()),
            ..old_volume("a")
        };
        let tag = volume.to_recorded().to_string();
        let recorded = RecordedVolume::parse(&tag).expect("readable tags");
        prop_assert_eq!(&recorded.id, &VolumeId::parse("vol-a").expect("an id"));
        prop_assert_eq!(&recorded.zone, &Zone::parse("eu-central-1a").expect("a zone"));
        let snapshot = Snapshot { size_gib, ..snapshot(volume.kms_key.as_deref()) };
        let rate = VolumeOverrides { initialization_rate: Some(200), ..VolumeOverrides::default() };
        let settings = resolve_settings(Some(&recorded), &snapshot, &rate, None).expect("settings");
        prop_assert_eq!(settings, VolumeSettings {
            volume_type: volume_type.to_owned(),
            size_gib,
            iops: matches!(volume_type, "gp3" | "io1" | "io2").then_some(iops),
            throughput: (volume_type == "gp3").then_some(throughput),
            encrypted: is_encrypted,
            kms_key: volume.kms_key,
            initialization_rate: Some(200),
        });
    }
}

#[test]
fn kms_key_depends_on_snapshot_owner() {
    let on = EbsDefaultEncryption {
        is_enabled: true,
        key: Some("arn:default".to_owned()),
    };
    let off = EbsDefaultEncryption {
        is_enabled: false,
        ..on.clone()
    };
    let key_override = || VolumeOverrides {
        kms_key: Some("arn:named".to_owned()),
        ..VolumeOverrides::default()
    };
    let foreign = |key| Snapshot {
        is_owned_by_account: false,
        ..snapshot(Some(key))
    };
    let own = |key| Snapshot {
        is_owned_by_account: true,
        ..snapshot(key)
    };
    let unencrypted = || Encryption {
        is_encrypted: false,
        key: None,
    };
    let encrypted = |key: Option<&str>| Encryption {
        is_encrypted: true,
        key: key.map(str::to_owned),
    };
    let no_override = VolumeOverrides::default;
    for (snapshot, overrides, default, expected) in [
        (own(None), no_override(), Some(&off), unencrypted()),
        (own(None), no_override(), None, unencrypted()),
        (
            own(None),
            no_override(),
            Some(&on),
            encrypted(Some("arn:default")),
        ),
        (
            own(Some("arn:own")),
            no_override(),
            Some(&on),
            encrypted(Some("arn:own")),
        ),
        (
            foreign("arn:theirs"),
            no_override(),
            Some(&off),
            encrypted(Some("arn:default")),
        ),
        (foreign("arn:theirs"), no_override(), None, encrypted(None)),
        (
            foreign("arn:theirs"),
            key_override(),
            Some(&off),
            encrypted(Some("arn:named")),
        ),
        (
            own(Some("arn:own")),
            key_override(),
            None,
            encrypted(Some("arn:named")),
        ),
        (
            own(None),
            key_override(),
            Some(&off),
            encrypted(Some("arn:named")),
        ),
    ] {
        // The old volume's recorded encryption has no effect.
        let recorded = parse_recorded("type=gp2 size=20 encrypted=true kms=arn:recorded");
        let settings =
            resolve_settings(Some(&recorded), &snapshot, &overrides, default).expect("settings");
        let actual = Encryption {
            is_encrypted: settings.encrypted,
            key: settings.kms_key,
        };
        assert_eq!(actual, expected, "{snapshot:?} {overrides:?} {default:?}");
    }
}

/// In kubernetes/kops#9141, gp2 was changed to io2, and a rollback silently reverted it to gp2.
#[test]
fn new_volumes_get_the_settings_that_all_members_have_now() {
    let upgraded = |volume| Volume {
        size_gib: 200,
        volume_type: "io2".to_owned(),
        iops: Some(50_000),
        throughput: None,
        ..volume
    };
    let all: Vec<Volume> = old_volumes().into_iter().map(upgraded).collect();
    let mut only_one = old_volumes();
    only_one[0] = all[0].clone();
    let chosen = |size, volume_type: Option<&str>| VolumeOverrides {
        size,
        volume_type: volume_type.map(str::to_owned),
        ..VolumeOverrides::default()
    };

    // The last number counts the steps about settings that stay the snapshots'.
    for (volumes, overrides, expected) in [
        (&all, chosen(None, None), ("io2", 200, Some(50_000), 0)),
        (&all, chosen(Some(300), None), ("io2", 300, Some(50_000), 0)),
        (&all, chosen(None, Some("gp2")), ("gp2", 200, None, 0)),
        // So small a volume cannot have that many IOPS.
        (&all, chosen(Some(20), None), ("gp3", 20, Some(3000), 1)),
        (&only_one, chosen(None, None), ("gp3", 20, Some(3000), 2)),
    ] {
        let request = RestoreRequest {
            overrides,
            ..replace_request()
        };
        let plan = plan_restore(&request, volumes.clone(), snapshots());
        let steps = plan.advice.cutover.unwrap().settings.len();
        for member in &plan.members {
            let new = &member.new.settings;
            let actual = (new.volume_type.as_str(), new.size_gib, new.iops, steps);
            assert_eq!(actual, expected, "{:?}", request.overrides);
        }
    }
}
