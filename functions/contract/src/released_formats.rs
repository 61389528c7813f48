//! Checks that events, responses and notifications keep their released JSON form.

use recorded_formats::assert_round_trip;

use crate::{
    backup, console, copy, export, notification, objects, readiness, recover, restore, status,
    summary, verify,
};

#[test]
fn events_round_trip() {
    assert_round_trip::<backup::Event>("backup-event");
    assert_round_trip::<copy::Event>("copy-event");
    assert_round_trip::<export::Event>("export-event");
    assert_round_trip::<objects::Event>("objects-event");
    assert_round_trip::<recover::Event>("recover-event");
    assert_round_trip::<restore::Event>("restore-event");
    assert_round_trip::<verify::Event>("verify-event");
    assert_round_trip::<console::Event>("console-event");
    assert_round_trip::<readiness::Event>("check-event");
    assert_round_trip::<backup::ScheduledTime>("scheduled-time");
    assert_round_trip::<verify::Delivery>("sqs-delivery");
    assert_round_trip::<verify::Notification>("snapshot-notification");
}

#[test]
fn responses_round_trip() {
    assert_round_trip::<backup::Response>("backup-response");
    assert_round_trip::<copy::Response>("copy-response");
    assert_round_trip::<export::Response>("export-response");
    assert_round_trip::<objects::Response>("objects-response");
    assert_round_trip::<recover::Response>("recover-response");
    assert_round_trip::<restore::Response>("restore-response");
    assert_round_trip::<verify::Response>("verify-response");
    assert_round_trip::<readiness::Response>("check-response");
    assert_round_trip::<status::Status>("status");
    assert_round_trip::<summary::Summary>("summary");
}

#[test]
fn notifications_round_trip() {
    assert_round_trip::<notification::Notification>("notifications");
}
