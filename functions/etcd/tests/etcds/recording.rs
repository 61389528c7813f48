//! Records the events of a watch on all keys, starting at the first revision.

use std::collections::BTreeMap;

use etcd_backup_etcd::history::History;
use serde_json::json;

use crate::cluster::LocalEtcdCluster;
use crate::gateway::{decode_base64, encode_base64, parse_i64};

#[derive(Debug, PartialEq, Eq)]
struct RecordedKeyEvent {
    revision: i64,
    key: Vec<u8>,
    /// The new value, or `None` for a deletion.
    value: Option<Vec<u8>>,
}

#[derive(Default)]
pub(crate) struct WatchRecording {
    events: Vec<RecordedKeyEvent>,
}

impl WatchRecording {
    /// Returns the last recorded revision.
    pub(crate) fn revision(&self) -> i64 {
        self.events.last().map_or(1, |event| event.revision)
    }

    /// Records events up to the cluster's current revision.
    pub(crate) fn catch_up(&mut self, cluster: &LocalEtcdCluster) {
        let read = cluster.call_ok("kv/range", &json!({"key": encode_base64("any")}));
        let current = parse_i64(&read["header"]["revision"]);
        let all_keys = json!({"key": encode_base64("\0"), "range_end": encode_base64("\0"), "start_revision": self.revision() + 1});
        let mut watch = cluster
            .gateway(0)
            .stream("watch", &json!({"create_request": all_keys}));
        while self.revision() < current {
            let response = watch.next().expect("the watch should stay open");
            for event in response["result"]["events"]
                .as_array()
                .into_iter()
                .flatten()
            {
                let is_put = event["type"] != "DELETE";
                self.events.push(RecordedKeyEvent {
                    revision: parse_i64(&event["kv"]["mod_revision"]),
                    key: decode_base64(&event["kv"]["key"]),
                    value: is_put.then(|| decode_base64(&event["kv"]["value"])),
                });
            }
        }
    }

    pub(crate) fn has_value(&self, text: &str) -> bool {
        self.events
            .iter()
            .any(|event| event.value.as_deref() == Some(text.as_bytes()))
    }

    /// Asserts that `history` matches the recording at every revision, by comparing the initial
    /// state and each later change.
    pub(crate) fn assert_equals(&self, history: &History) {
        let coverage = history.coverage();
        let mut versions = Vec::new();
        let result = history.for_each_version(coverage.last, &mut |version| {
            let reread = history.read(version.location)?;
            assert_eq!(reread.key, version.key);
            assert_eq!(reread.value, version.value.unwrap_or_default());
            versions.push(RecordedKeyEvent {
                revision: version.revision,
                key: reread.key,
                value: version.value.map(<[u8]>::to_vec),
            });
            Ok(())
        });
        result.expect("the versions should be readable");
        let (replayed_before, replayed_after) = split(&versions, coverage.first);
        let (recorded, _) = split(&self.events, coverage.last);
        let (recorded_before, recorded_after) = split(recorded, coverage.first);
        assert_eq!(
            final_state(replayed_before),
            final_state(recorded_before),
            "{coverage:?}"
        );
        for (replayed, recorded) in replayed_after.iter().zip(recorded_after) {
            assert_eq!(replayed, recorded, "{coverage:?}");
        }
        assert_eq!(replayed_after.len(), recorded_after.len(), "{coverage:?}");
    }
}

/// Splits the events into those up to `revision` and those after it.
fn split(events: &[RecordedKeyEvent], revision: i64) -> (&[RecordedKeyEvent], &[RecordedKeyEvent]) {
    events.split_at(events.partition_point(|event| event.revision <= revision))
}

/// Returns the last event of each key that still exists after `events`.
fn final_state(events: &[RecordedKeyEvent]) -> BTreeMap<&[u8], &RecordedKeyEvent> {
    let mut state: BTreeMap<_, _> = events.iter().map(|event| (&*event.key, event)).collect();
    state.retain(|_, event| event.value.is_some());
    state
}
