//! Checks that events keep their released JSON form.

use recorded_formats::assert_round_trip;

use crate::{backup, console, copy, export, objects, readiness, recover, restore, verify};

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
