//! The tags that kops and `backup` write. They are defined independently of the production code, so
//! that tests catch any change to them.

use std::collections::BTreeMap;

use sha2::{Digest, Sha256};

/// Tags by key.
pub type TagMap = BTreeMap<String, String>;

/// Returns the tags that kops puts on an etcd volume.
pub fn kops(cluster: &str, etcd: &str, member: &str, members: &[String]) -> TagMap {
    from_pairs([
        ("Name", format!("{member}.etcd-{etcd}.{cluster}").as_str()),
        ("KubernetesCluster", cluster),
        (
            &format!("k8s.io/etcd/{etcd}"),
            &format!("{member}/{}", members.join(",")),
        ),
        ("k8s.io/role/master", "1"),
        ("k8s.io/role/control-plane", "1"),
        (&format!("kubernetes.io/cluster/{cluster}"), "owned"),
    ])
}

/// Returns the tags of a scheduled snapshot: the backup tags, which encode the volume's tags, plus
/// the volume's `Name` and custom tags.
///
/// `volume` is the volume description, e.g. `id=vol-… type=gp3 …`.
pub fn snapshot(volume_tags: &TagMap, slot: &str, volume: &str) -> TagMap {
    let is_kops = |key: &str| {
        key == "KubernetesCluster" || key.contains("k8s.io/") || key.contains("kubernetes.io/")
    };
    let etcd = volume_tags
        .iter()
        .find_map(|(key, value)| Some((key.strip_prefix("k8s.io/etcd/")?, value)));
    let (etcd, member) = etcd.expect("the volume should have an etcd tag");
    let mut tags = volume_tags.clone();
    tags.retain(|key, _| !is_kops(key));
    tags.extend(from_pairs([
        (
            "etcd-backup/cluster",
            volume_tags["KubernetesCluster"].as_str(),
        ),
        ("etcd-backup/etcd-cluster", etcd),
        ("etcd-backup/member", member),
        ("etcd-backup/recovery-point", slot),
        ("etcd-backup/volume", volume),
        ("etcd-backup/trigger", "schedule"),
    ]));
    tags.extend(encode_volume_tags(volume_tags));
    tags
}

/// Encodes a volume's tags as they are stored on its snapshots.
pub fn encode_volume_tags(volume_tags: &TagMap) -> TagMap {
    let plain = |byte: u8| byte.is_ascii_graphic() && !b"%;=".contains(&byte);
    let escaped = |text: &str| -> String {
        text.bytes()
            .map(|byte| {
                if plain(byte) {
                    char::from(byte).to_string()
                } else {
                    format!("%{byte:02X}")
                }
            })
            .collect()
    };
    let encoded: Vec<String> = volume_tags
        .iter()
        .map(|(key, value)| format!("{}={}", escaped(key), escaped(value)))
        .collect();
    let encoded = encoded.join(";");
    let chunks = encoded
        .as_bytes()
        .chunks(256)
        .map(|part| str::from_utf8(part).expect("the value should be ASCII"));
    (1..)
        .zip(chunks)
        .map(|(n, part)| (format!("etcd-backup/tags/{n}"), part.to_owned()))
        .collect()
}

/// Returns the snapshot description that `backup` writes for the given tags and Lambda request ID.
pub fn description(tags: &TagMap, request: &str) -> String {
    let is_backup_tag = |key: &str| {
        let suffixes = [
            "cluster",
            "etcd-cluster",
            "member",
            "recovery-point",
            "volume",
            "trigger",
        ];
        key.strip_prefix("etcd-backup/")
            .is_some_and(|rest| suffixes.contains(&rest) || rest.starts_with("tags/"))
    };
    let names = ["cluster", "etcd-cluster"].map(|suffix| {
        tags.get(&format!("etcd-backup/{suffix}"))
            .map_or("", |value| value)
    });
    let tags = tags
        .iter()
        .filter(|(key, _)| is_backup_tag(key))
        .flat_map(|(key, value)| [key.as_str(), value]);
    format!(
        "etcd-volume-backup request={request} etcd-cluster={} marks={}",
        digest(names),
        digest(tags)
    )
}

fn digest<'a>(texts: impl IntoIterator<Item = &'a str>) -> String {
    let mut hash = Sha256::new();
    texts
        .into_iter()
        .for_each(|text| hash.update([text.as_bytes(), &[0xff]].concat()));
    let digest = hash.finalize();
    let [high, low] = [0, 8].map(|at| u64::from_be_bytes(std::array::from_fn(|n| digest[at + n])));
    format!("{high:016x}{low:016x}")
}

/// Builds a tag map from key-value pairs.
pub fn from_pairs<'a>(pairs: impl IntoIterator<Item = (&'a str, &'a str)>) -> TagMap {
    pairs
        .into_iter()
        .map(|(key, value)| (key.to_owned(), value.to_owned()))
        .collect()
}
