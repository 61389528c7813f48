//! The warnings in a replacement's plan.

use etcd_backup_contract::warning::WarningType;

use super::*;
use crate::model::volume_plan::encryption::EbsDefaultEncryption;

fn warnings(sim: &mut RecoverySimulation) -> Vec<WarningType> {
    plan(sim)
        .shown
        .warnings
        .iter()
        .map(|warning| warning.kind)
        .collect()
}

#[test]
fn default_encryption_warns_only_if_the_old_volume_was_unencrypted() {
    let mut sim = damaged_member();
    sim.aws.encryption = Some(EbsDefaultEncryption {
        is_enabled: true,
        key: None,
    });
    sim.volume(OLD_VOLUME).encrypted = true;
    assert_eq!(warnings(&mut sim), []);
    sim.volume(OLD_VOLUME).encrypted = false;
    assert_eq!(warnings(&mut sim), [WarningType::EncryptionChanges]);
}

#[test]
fn second_volume_that_kops_would_find_warns() {
    let mut sim = damaged_member();
    add_kops_volume(&mut sim);
    sim.volume(KOPS_VOLUME).tags.remove("k8s.io/etcd/main");
    assert_eq!(warnings(&mut sim), [WarningType::VolumesNotAccepted]);
}

#[test]
fn running_member_that_would_not_restart_is_in_the_plan_and_the_result() {
    let mut sim = damaged_member();
    etcds(&mut sim).latent_damage.insert(volume_id(OLD_VOLUME));
    sim.lose_volumes("events", &["b"]);
    assert_eq!(warnings(&mut sim), [WarningType::NodesAffected]);

    let response = sim.replace_member(&request());
    assert_eq!(response.outcome, Outcome::Recovered);
    assert!(response.next_steps[0].what.contains("main"), "{response:?}");
}

#[test]
fn running_member_with_empty_state_file_warns() {
    let mut sim = healthy_cluster(THREE);
    sim.lose_volumes("events", &["b"]);
    sim.inspect_members(&request()).unwrap();
    for snapshot in &sim.aws.snapshots {
        if snapshot.volume.as_str() == OLD_VOLUME && snapshot.to_managed().is_none() {
            sim.snapshot_contents
                .get_mut(&snapshot.id)
                .unwrap()
                .unstartable = true;
        }
    }
    assert_eq!(warnings(&mut sim), [WarningType::NodesAffected]);
}
