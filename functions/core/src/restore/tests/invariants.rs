//! Property tests that a restore interrupted after any call can be resumed or undone.

use proptest::collection::vec;
use proptest::prelude::*;

use super::account::{CallLimitReached, FakeRestoreAccount};
use super::*;

/// An upper bound on the number of calls in any run here.
const MAX_CALLS: usize = 40;

/// Generates accounts in which each member has up to two old volumes, with any number of custom
/// tags that fits the tag limit.
fn accounts() -> impl Strategy<Value = FakeRestoreAccount> {
    let old = (
        prop_oneof![1 => Just(0), 4 => Just(1), 1 => Just(2)],
        0..=40_usize,
    );
    vec(old, MEMBERS.len()).prop_map(|old| {
        let volumes = MEMBERS
            .iter()
            .zip(old)
            .flat_map(|(member, (volumes, custom_tags))| {
                (0..volumes).map(move |n| {
                    let volume = old_volume(member).with_id(&format!("vol-{member}{n}"));
                    (0..custom_tags).fold(volume, |volume, n| {
                        volume.with_tag(&format!("label-{n}"), "x")
                    })
                })
            });
        FakeRestoreAccount::new(volumes.collect(), snapshots())
    })
}

fn requests() -> impl Strategy<Value = RestoreRequest> {
    let two_members = replace_request()
        .with_members(&["a", "c"])
        .allow(AllowedRisk::Rollback);
    prop_oneof![3 => Just(replace_request()), 1 => Just(two_members)]
}

/// Resends the same event until it succeeds, interrupting successive attempts after the given
/// numbers of calls.
fn retry_until_done(
    mut account: FakeRestoreAccount,
    call_limits: &[usize],
    send: impl Fn(&mut FakeRestoreAccount) -> Result<(), CallLimitReached>,
) -> FakeRestoreAccount {
    for calls in call_limits.iter().copied().map(Some).chain([None]) {
        account.remaining_calls = calls;
        if send(&mut account).is_ok() {
            break;
        }
        assert!(calls.is_some(), "an uninterrupted apply should succeed");
    }
    account.remaining_calls = None;
    account
}

fn apply_with_retries(
    account: FakeRestoreAccount,
    request: &RestoreRequest,
    call_limits: &[usize],
) -> FakeRestoreAccount {
    retry_until_done(account, call_limits, |account| {
        account.apply(request).map(drop)
    })
}

fn undo_with_retries(account: FakeRestoreAccount, call_limits: &[usize]) -> FakeRestoreAccount {
    let created = account.created_ids();
    retry_until_done(account, call_limits, |account| {
        account.undo(created.clone())
    })
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(128))]

    #[test]
    fn interrupted_restore_resumes_to_same_result(
        account in accounts(), request in requests(), call_limits in vec(0..MAX_CALLS / 2, 0..3),
    ) {
        let uninterrupted = apply_with_retries(account.clone(), &request, &[]);
        let interrupted = apply_with_retries(account, &request, &call_limits);
        prop_assert_eq!(&interrupted.volumes, &uninterrupted.volumes);
        for volume in interrupted.new_volumes() {
            prop_assert_eq!(&volume.tags, &kops_tags(&volume.id.as_str()["vol-new-".len()..]));
        }
    }

    #[test]
    fn repeated_apply_makes_no_calls(account in accounts(), request in requests()) {
        let done = apply_with_retries(account, &request, &[]);
        let mut again = done.clone();
        again.remaining_calls = Some(0);
        prop_assert_eq!(again.apply(&request), Ok(done.created_ids()));
        prop_assert_eq!(again.volumes, done.volumes);
    }

    #[test]
    fn interrupted_undo_still_reinstates_old_volumes(
        account in accounts(), request in requests(), call_limits in vec(0..MAX_CALLS / 2, 0..3),
    ) {
        let before = account.old_volumes();
        let after = undo_with_retries(apply_with_retries(account, &request, &[]), &call_limits);
        prop_assert_eq!(after.old_volumes(), before);
        prop_assert!(all_undiscoverable(&after.new_volumes()));
    }

    #[test]
    fn interrupted_restore_can_be_undone(
        account in accounts(), request in requests(), call_limit in 1..MAX_CALLS,
    ) {
        let before = account.old_volumes();
        let mut started = account;
        started.remaining_calls = Some(call_limit);
        let _: Result<_, CallLimitReached> = started.apply(&request);
        let after = undo_with_retries(started, &[]);
        prop_assert_eq!(after.old_volumes(), before);
        prop_assert!(all_undiscoverable(&after.new_volumes()));
    }
}

#[test]
fn inspection_volumes_are_created_only_once() {
    let account = FakeRestoreAccount::new(old_volumes(), snapshots());
    let request = RestoreRequest::for_slot(SLOT).for_inspection();
    for call_limits in [&[][..], &[1, 0, 1]] {
        let mut done = apply_with_retries(account.clone(), &request, call_limits);
        assert_eq!(
            (done.old_volumes(), done.new_volumes().len()),
            (account.volumes.clone(), 3)
        );
        done.remaining_calls = Some(0);
        assert!(
            done.apply(&request).is_ok(),
            "a repeated apply should need no calls"
        );
    }
}

#[test]
fn lost_cluster_restores_without_old_volumes() {
    let done = apply_with_retries(
        FakeRestoreAccount::new(Vec::new(), snapshots()),
        &RestoreRequest::for_slot(SLOT),
        &[2, 1, 3],
    );
    assert_eq!(done.new_volumes().len(), 3);
    let after = undo_with_retries(done, &[1]);
    assert!(after.old_volumes().is_empty() && all_undiscoverable(&after.new_volumes()));
}
