//! The data goes back, and the volumes' settings do not.

use scenarios::LocalAws;
use scenarios::RawVolume;
use scenarios::control_plane::{ControlPlane, Joining};
use scenarios::executions::STEP_TIMEOUT;
use scenarios::resources::SimulatedVolume;
use serde_json::json;

use super::single_node::{OLD, SingleNode, events_with};
use super::*;
use crate::recover::function::{assert_finished, start_execution};
use crate::recover::{ALL_MEMBERS, is_restored};

const KEY: &str = "arn:aws:kms:eu-central-1:123456789012:key/1234abcd-12ab-34cd-56ef-1234567890ab";

/// Returns a cluster with a point of its unencrypted volume of 20 GiB, and that point.
async fn unencrypted_site(account: &LocalAccount) -> (SingleNode<'_>, Value) {
    let site = SingleNode::create(account, &["main"]).await;
    let volume = account.change_volumes(site.cluster.volume("main", "a"));
    volume.encrypted_with(None).await;
    let point = site.back_up_after(1, OLD).await;
    (site, point)
}

async fn encrypt_and_enlarge(account: &LocalAccount, volume: &str) {
    account.change_volumes(volume).encrypted_with(KEY).await;
    let modify = account.ec2().modify_volume().volume_id(volume);
    modify.size(40).send().await.unwrap();
}

async fn member_volumes(account: &LocalAccount) -> Vec<SimulatedVolume> {
    let mut volumes = account.volumes().await;
    volumes.retain(|volume| volume.tags.contains_key("k8s.io/etcd/main"));
    volumes
}

/// Asserts that this many members have restored volumes with this key and size.
async fn assert_restored(account: &LocalAccount, members: usize, key: Option<&str>, size: u32) {
    let volumes = member_volumes(account).await;
    let settings = volumes
        .iter()
        .map(|it| (it.snapshot.is_some(), it.kms_key.as_deref(), it.size));
    assert_eq!(
        settings.collect::<Vec<_>>(),
        vec![(true, key, size); members]
    );
}

#[tokio::test]
async fn older_point_gets_the_current_key_and_size() {
    for is_lost in [false, true] {
        let account = LocalAws::account();
        let (mut site, point) = unencrypted_site(&account).await;
        encrypt_and_enlarge(&account, site.cluster.volume("main", "a")).await;
        site.back_up_after(1, OLD).await;
        if is_lost {
            site.cluster.destroy_volume("main", "a").await;
        }

        site.follow(json!({"cluster": CLUSTER, "recovery_point": point}))
            .await;

        assert_eq!(site.restored_point("main").await.as_deref(), point.as_str());
        assert_restored(&account, 1, Some(KEY), 40).await;
    }
}

#[tokio::test]
async fn blank_encrypted_replacement_passes_on_its_key() {
    let account = LocalAws::account();
    let (mut site, _) = unencrypted_site(&account).await;
    let old = site.cluster.get("main", "a").clone();
    site.cluster.destroy_volume("main", "a").await;
    scenarios::clock::skip(std::time::Duration::from_mins(10));
    let blank = RawVolume::in_zone(&old.zone)
        .tags(&old.tags)
        .create(&account)
        .await;
    account
        .change_volumes(blank.as_str())
        .encrypted_with(KEY)
        .await;

    site.follow(json!({})).await;

    assert_restored(&account, 1, Some(KEY), 20).await;
}

#[tokio::test]
async fn disabled_key_leads_to_the_snapshots_encryption() {
    let account = LocalAws::account();
    let (site, _) = unencrypted_site(&account).await;
    encrypt_and_enlarge(&account, site.cluster.volume("main", "a")).await;
    account.disable_key().await;
    let rollback = json!({"cluster": CLUSTER, "replace": true});
    let planned = site.console.restore.invoke(rollback).await.unwrap();
    // EC2's dry run passes all the same.
    assert!(super::operator::summary(&planned).contains("does not check KMS keys"));

    let error = site
        .console
        .restore
        .invoke(planned["apply"].clone())
        .await
        .unwrap_err();
    let first_line = json!(error.error_message.lines().next());
    site.follow(events_with(&first_line, "kms_key").pop().unwrap())
        .await;

    assert_restored(&account, 1, None, 40).await;
}

/// An event without settings is what 0.13 saved.
#[tokio::test]
async fn saved_events_keep_their_settings_after_the_volumes_change() {
    let account = LocalAws::account();
    let cluster = cluster_with_lost_members(&account, &[]).await;
    let LambdaConsole { plan, restore, .. } = LambdaConsole::start(&account).await;
    let planned = plan
        .invoke(json!({"cluster": CLUSTER, "replace": true}))
        .await
        .unwrap();
    assert!(planned["apply"]["size"].is_null() && planned["apply"]["kms_key"].is_null());
    let old = member_volumes(&account).await;
    for volume in cluster.volumes() {
        encrypt_and_enlarge(&account, &volume.id).await;
    }

    let first = restore.invoke(planned["apply"].clone()).await.unwrap();
    start_nodes(&account).await;
    let second = restore.invoke(first["then"].clone()).await.unwrap();
    assert_restored(&account, 3, old[0].kms_key.as_deref(), old[0].size).await;

    stop_nodes(&account).await;
    restore.invoke(second["undo"].clone()).await.unwrap();
    let ids =
        |volumes: Vec<SimulatedVolume>| volumes.into_iter().map(|it| it.id).collect::<Vec<_>>();
    assert_eq!(ids(member_volumes(&account).await), ids(old));
}

/// Returns a control plane that was backed up before and after its volumes were encrypted and
/// enlarged, and a time in between.
async fn upgraded_plane(account: &LocalAccount) -> (ControlPlane<'_>, Value) {
    let cluster = KopsCluster::builder(CLUSTER)
        .etcd(["main"])
        .create(account)
        .await;
    for volume in cluster.volumes() {
        account
            .change_volumes(volume.id.as_str())
            .encrypted_with(None)
            .await;
    }
    let plane = cluster.start().await;
    plane.cli().run_json("backup").await;
    scenarios::clock::skip(std::time::Duration::from_mins(10));
    let between = json!(scenarios::clock::now().to_string());
    scenarios::clock::skip(std::time::Duration::from_mins(10));
    for volume in plane.kops.volumes() {
        encrypt_and_enlarge(account, &volume.id).await;
    }
    plane.cli().run_json("backup").await;
    (plane, between)
}

#[tokio::test]
async fn recovery_of_lost_volumes_gets_their_last_key_and_size() {
    for (field, key) in [(None, Some(KEY)), (Some("snapshot"), None)] {
        let account = LocalAws::account();
        let (plane, at) = upgraded_plane(&account).await;
        plane.destroy_volumes("main", &ALL_MEMBERS).await;
        let recover = plane.recover_function().start().await;

        let event = json!({"at": at, "kms_key": field});
        let mut execution = start_execution(&account, &recover, event).await;

        assert_finished(
            &execution.finish(&recover, STEP_TIMEOUT).await,
            "recovered",
            false,
        );
        assert_restored(&account, 3, key, 40).await;
    }
}

#[tokio::test]
async fn recovery_with_a_disabled_key_leads_to_the_snapshots_encryption() {
    for is_refused_at_once in [false, true] {
        let account = LocalAws::account();
        let (plane, at) = upgraded_plane(&account).await;
        account.disable_key().await;
        if is_refused_at_once {
            let creation = account.fail_next("CreateVolume").body_contains("KmsKeyId");
            creation
                .always()
                .with_error("InvalidKMSKey.InvalidState", 400)
                .await;
        }
        let shell = plane.cli();

        let failed = shell
            .run(&format!(
                "recover --replace --at {} --yes --json",
                at.as_str().unwrap()
            ))
            .await;
        assert!(!is_restored(&account, &plane, "main").await);
        let commands = failed.stdout.split("etcd-backup ").skip(1);
        let mut commands = commands.filter_map(|text| text.split(['`', '"', '\n']).next());
        let command = commands.find(|it| it.contains("--kms-key snapshot"));
        let command = command.unwrap_or_else(|| panic!("{failed:?}"));
        shell.run(&format!("{command} --yes")).await;

        assert_restored(&account, 3, None, 40).await;
    }
}

/// Returns whether a step in one of these responses has this text.
fn has_step(responses: &[Value], text: &str) -> bool {
    responses
        .iter()
        .any(|it| it["next_steps"].to_string().contains(text))
}

/// EBS decrypts a snapshot to give its volume another key (EBS user guide, "Amazon EBS encryption
/// examples").
#[tokio::test]
async fn plan_that_changes_the_key_names_both_keys() {
    let old_key = KEY.replace("key/1234", "key/9999");
    let account = LocalAws::account();
    let site = SingleNode::create(&account, &["main"]).await;
    let volume = site.cluster.volume("main", "a");
    account
        .change_volumes(volume)
        .encrypted_with(old_key.as_str())
        .await;
    let point = site.back_up_after(1, OLD).await;
    account.change_volumes(volume).encrypted_with(KEY).await;

    let rollback = json!({"cluster": CLUSTER, "recovery_point": point, "replace": true});
    let plan = [site.console.plan.invoke(rollback).await.unwrap()];

    assert!(
        has_step(&plan, KEY) && has_step(&plan, &old_key),
        "{plan:#?}"
    );
}

/// EC2 cannot shrink a volume, so kops fails until its spec has the snapshot's size (kops#17344).
#[tokio::test]
async fn rollback_to_larger_volumes_sets_their_size_in_the_spec() {
    const STEP: &str = "volumeSize: 80";
    for uses_recover in [false, true] {
        let account = LocalAws::account();
        let cluster = KopsCluster::builder(CLUSTER).etcd(["main"]);
        let cluster = cluster.create(&account).await;
        let volumes: Vec<String> = cluster.volumes().map(|it| it.id.clone()).collect();
        let resize = async |size| {
            for volume in &volumes {
                let modify = account.ec2().modify_volume().volume_id(volume);
                modify.size(size).send().await.unwrap();
            }
        };
        resize(80).await;
        let plane = cluster.start().await;
        plane.enable_member_replacement(Joining::Automatic).await;
        let shell = plane.cli();
        shell.run_json("backup").await;
        shell.run_json("verify").await;
        // The simulated EC2 allows this, in place of a member's move to a smaller volume.
        resize(25).await;

        let responses = if uses_recover {
            vec![crate::recover::assert_recover_succeeds(&shell, "--replace", "recovered").await]
        } else {
            super::zones::scale_groups(&plane, 0).await;
            let LambdaConsole { plan, restore, .. } = LambdaConsole::start(&account).await;
            let rollback = json!({"cluster": CLUSTER, "etcd_cluster": "main", "replace": true});
            let mut planned = plan.invoke(rollback).await.unwrap();
            let mut first_stage = restore.invoke(planned["apply"].take()).await.unwrap();
            first_stage["then"]["allow_unattached"] = json!(true);
            let applied = restore.invoke(first_stage["then"].take()).await.unwrap();
            let mut status = plan.invoke(json!({})).await.unwrap();
            vec![applied, status["etcd_clusters"][0].take()]
        };

        assert_eq!(member_volumes(&account).await[0].size, 80);
        for response in responses.chunks(1) {
            assert!(has_step(response, STEP), "{response:#?}");
        }
    }
}
