//! Replaces the IDs and times in a transcript with readable ones that are the same in every run.

use std::collections::BTreeMap;

use jiff::civil::DateTime;
use jiff::tz::TimeZone;
use jiff::{SignedDuration, Timestamp};
use regex_lite::{Captures, Regex};
use scenarios::tags::TagMap;
use scenarios::{LocalAccount, clock};

/// The time at which every journey appears to start.
const START: &str = "2027-01-04T15:10:00Z";

/// The readable name of each volume and snapshot.
#[derive(Default)]
pub(super) struct Names(BTreeMap<String, String>);

impl Names {
    /// Names the account's resources after their members. Call it before any is deleted or retired.
    pub(super) async fn learn(&mut self, account: &LocalAccount) {
        let mut members = BTreeMap::new();
        for volume in account.volumes().await {
            if let Some(member) = kops_member(&volume.tags).filter(|_| volume.snapshot.is_none()) {
                self.0.entry(volume.id).or_insert(format!("vol-{member}"));
            }
        }
        for snapshot in account.snapshots().await {
            let member = self.0[&snapshot.volume].replace("vol-", "");
            let time = (snapshot.start_time + shift()).strftime("%H%M");
            self.0
                .insert(snapshot.id.clone(), format!("snap-{member}-{time}"));
            members.insert(snapshot.id, member);
        }
        for volume in account.volumes().await {
            if let Some(snapshot) = &volume.snapshot {
                let name = format!("vol-{}-restored", members[snapshot]);
                self.0.insert(volume.id, name);
            }
        }
    }

    pub(super) fn mask(&self, text: &str) -> String {
        let text = replace(text, r"\b(vol|snap)-[0-9a-f]{17}\b", |id| {
            self.0[&id[0]].clone()
        });
        // The product sorts lists by ID.
        let list = r#"vol-[\w-]+((,? |",")vol-[\w-]+)+"#;
        let text = replace(&text, list, |list| {
            let mut names: Vec<&str> = list[0].split(&list[2]).collect();
            names.sort_unstable();
            names.join(&list[2])
        });
        let text = replace(&text, r"\bi-[0-9a-f]{17}\b", |_| "i-NODE".to_owned());
        let text = replace(&text, r"\b[1-9]\d{11}\b", |_| "123456789012".to_owned());
        let restore_id = r"\d{8}T\d{6}\.\d{3}Z-[0-9a-f]{8}";
        let text = replace(&text, restore_id, |_| "RESTORE-ID".to_owned());
        let text = replace(&text, r"\b[0-9a-f]{32}\b", |_| "DIGEST".to_owned());
        let time = r"(\d{4}-\d\d-\d\d)([T ])(\d\d:\d\d)(:\d\d(\.\d+)?)?";
        replace(&text, time, mask_time)
    }
}

fn kops_member(tags: &TagMap) -> Option<String> {
    tags.iter().find_map(|(key, value)| {
        let etcd = key.strip_prefix("k8s.io/etcd/")?;
        Some(format!("{etcd}-{}", value.split('/').next()?))
    })
}

fn shift() -> SignedDuration {
    let start: Timestamp = START.parse().unwrap();
    start.duration_since(clock::start_time())
}

/// Seconds depend on the SDK's random delays, so they are hidden unless they are zero.
fn mask_time(found: &Captures<'_>) -> String {
    let time: DateTime = format!("{}T{}", &found[1], &found[3]).parse().unwrap();
    let time = time.to_zoned(TimeZone::UTC).unwrap() + shift();
    let seconds = match found.get(4).map(|seconds| seconds.as_str()) {
        None => "",
        Some(":00") => ":00",
        Some(_) => ":xx",
    };
    format!(
        "{}{}{}{seconds}",
        time.date(),
        &found[2],
        time.strftime("%H:%M")
    )
}

fn replace(text: &str, pattern: &str, new: impl Fn(&Captures<'_>) -> String) -> String {
    let pattern = Regex::new(pattern).unwrap();
    pattern.replace_all(text, new).into_owned()
}
