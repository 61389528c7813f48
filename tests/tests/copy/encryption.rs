//! Copies keep their encryption state, because kops rejects a volume that differs from its spec.

use scenarios::contract::has_warning;

use super::*;

const KEY: &str = "arn:aws:kms:eu-west-1:111122223333:key/11111111-2222-4333-8444-555555555555";
const ALIAS: &str = "arn:aws:kms:eu-west-1:111122223333:alias/etcd-copies";

async fn seed_unencrypted_source(account: &LocalAccount) {
    let cluster = create_source(account).await;
    let volumes: Vec<String> = cluster.volumes().map(|volume| volume.id.clone()).collect();
    account.change_volumes(volumes).encrypted_with(None).await;
    cluster.past_point("main", POINT).await;
}

/// Copies the point. Returns the copies' common key, and whether the next run warns about them.
async fn copy_point(account: &LocalAccount, copy: &RunningFunction) -> (Option<String>, bool) {
    run_at(account, copy, FIRST_RUN).await.unwrap();
    let result = run_at(account, copy, SECOND_RUN).await.unwrap();
    let copies = standby_snapshots(account).await;
    let key = copies[0].kms_key.clone();
    assert_eq!(copies.len(), 3);
    for snapshot in &copies {
        assert_eq!(snapshot.kms_key, key);
        assert_eq!(snapshot.encrypted, key.is_some());
    }
    (key, has_warning(&result, "CopyDiffers", &[]))
}

#[tokio::test]
async fn encrypted_original_gets_standby_key_without_warning() {
    for variables in [
        &[][..],
        &[("COPY_KMS_KEY", KEY)][..],
        &[("COPY_KMS_KEY", ALIAS)][..],
    ] {
        let account = LocalAws::account();
        seed_source(&account).await;
        let copy = start_copy_with(&account, variables).await;

        let (key, warns) = copy_point(&account, &copy).await;

        assert!(key.unwrap().contains(STANDBY_REGION), "{variables:?}");
        assert!(!warns, "{variables:?}");
        for call in account.calls("CopySnapshot").await {
            let configured = variables.first().map(|(_, key)| *key);
            assert_eq!(call.param("KmsKeyId"), configured);
        }
    }
}

#[tokio::test]
async fn unencrypted_original_stays_unencrypted_despite_configured_key() {
    let account = LocalAws::account();
    seed_unencrypted_source(&account).await;
    let copy = start_copy_with(&account, &[("COPY_KMS_KEY", KEY)]).await;

    assert_eq!(copy_point(&account, &copy).await, (None, false));
    for call in account.calls("CopySnapshot").await {
        assert_eq!(call.param("PresignedUrl"), None);
    }
}

#[tokio::test]
async fn presigned_url_repeats_the_request_and_is_never_shown() {
    let account = LocalAws::account();
    seed_source(&account).await;
    let variables = [("COPY_KMS_KEY", KEY), ("AWS_LAMBDA_LOG_LEVEL", "TRACE")];
    let copy = start_copy_with(&account, &variables).await;
    account.fail_next("CopySnapshot").drop_request().await;
    expect_incomplete(run_at(&account, &copy, FIRST_RUN).await);
    let mut shown = copy.console_output();

    let mut sent = account.calls("CopySnapshot").await.remove(0).params;
    let url = sent
        .remove("PresignedUrl")
        .expect("an encrypted copy should have a URL");
    let url = url.as_str().unwrap();
    let (_, query) = url.split_once('?').unwrap();
    let signed: BTreeMap<String, String> = form_urlencoded::parse(query.as_bytes())
        .into_owned()
        .collect();
    for (name, value) in sent {
        assert_eq!(value, signed[&name], "{name}");
    }
    assert_eq!(signed["KmsKeyId"], KEY);
    assert_eq!(signed["DestinationRegion"], STANDBY_REGION);
    assert!(signed["X-Amz-Credential"].contains(REGION));

    // EC2 quotes the values that it rejects.
    let echo = format!("Value ({url}) for parameter presignedUrl is invalid");
    account
        .fail_next("CopySnapshot")
        .with_error_message("InvalidParameterValue", &echo, 400)
        .await;
    let error = expect_incomplete(run_at(&account, &copy, SECOND_RUN).await);
    assert!(
        error.summary().contains("presignedUrl is invalid"),
        "{error}"
    );
    shown.push_str(&copy.console_output());
    shown.extend(copy.logs());
    assert!(!shown.contains(&signed["X-Amz-Signature"]));
    assert!(!shown.contains("X-Amz-Security-Token"));
    assert!(account.events().await.is_empty());
}

#[tokio::test]
async fn forced_encryption_is_warned_about() {
    let account = LocalAws::account();
    seed_unencrypted_source(&account).await;
    let standby = account.in_region(STANDBY_REGION);
    let call = standby.ec2().enable_ebs_encryption_by_default();
    call.send().await.unwrap();

    let (key, warns) = copy_point(&account, &start_copy(&account).await).await;

    assert!(key.is_some() && warns);
}

#[tokio::test]
async fn copy_with_another_key_is_warned_about() {
    let account = LocalAws::account();
    seed_source(&account).await;
    let with_default_key = start_copy(&account).await;
    run_at(&account, &with_default_key, FIRST_RUN)
        .await
        .unwrap();
    let copy = start_copy_with(&account, &[("COPY_KMS_KEY", KEY)]).await;

    let result = run_at(&account, &copy, SECOND_RUN).await.unwrap();

    assert!(has_warning(&result, "CopyDiffers", &[]), "{result:#}");
    assert_eq!(result["copies"], json!([]));
}
