//! Flags shared by several commands, and their value parsers.

use std::collections::BTreeMap;
use std::fmt::Display;
use std::path::PathBuf;

use clap::Args;
use etcd_backup_contract::error::InvalidInput;
use etcd_backup_contract::{defaults, field};
use etcd_backup_core::model::ec2::ids::{Cluster, EtcdCluster, InvalidId, Member, Region, Zone};
use etcd_backup_core::model::ec2::slot::Slot;
use etcd_backup_core::model::event_input::{normalize_case, normalize_text};
use etcd_backup_core::model::time_input::parse_absolute_time;
use etcd_backup_core::objects::PointSelector;

/// The etcd cluster that a command needs.
#[derive(Debug, Args)]
#[command(about = None, long_about = None)]
pub(super) struct ClusterFlags {
    /// The kops cluster [default: `$KOPS_CLUSTER_NAME`, or the only cluster]
    #[arg(long, value_name = "NAME", value_parser = trimmed(Cluster::parse))]
    pub(super) cluster: Option<Cluster>,
    /// The etcd cluster, such as events [default: main]
    #[arg(long, value_name = "NAME", value_parser = trimmed(parse_etcd_cluster))]
    pub(super) etcd_cluster: Option<EtcdCluster>,
}

/// The etcd clusters of a command that takes all by default.
#[derive(Debug, Args)]
#[command(about = None, long_about = None)]
pub(super) struct ClusterFilterFlags {
    /// Only this kops cluster
    #[arg(long, value_name = "NAME", value_parser = trimmed(Cluster::parse))]
    pub(super) cluster: Option<Cluster>,
    /// Only this etcd cluster, such as main or events
    #[arg(long, value_name = "NAME", value_parser = trimmed(parse_etcd_cluster))]
    pub(super) etcd_cluster: Option<EtcdCluster>,
}

/// The recovery point.
#[derive(Debug, Args)]
#[command(about = None, long_about = None)]
pub(super) struct RecoveryPointFlags {
    /// Uses the last recovery point at or before this time: 19:00, '2h ago', 'yesterday 14:00',
    /// '2026-12-25 19:00'. A time without a UTC offset is local time
    #[arg(long, value_name = "TIME", conflicts_with_all = ["recovery_point", "snapshot"])]
    pub(super) at: Option<String>,
    /// Uses this exact recovery point, by its time as shown by `list` [default: latest]
    #[arg(long, value_name = "POINT", value_parser = parse_point, hide_short_help = true)]
    recovery_point: Option<PointSelector>,
}

impl RecoveryPointFlags {
    /// Returns the value for the event's `recovery_point` field.
    pub(super) fn recovery_point(&self) -> Option<String> {
        self.recovery_point.map(format_point)
    }
}

/// The region whose data a command uses.
#[derive(Debug, Args)]
#[command(about = None, long_about = None)]
pub(super) struct SourceRegionFlag {
    /// In a standby region: uses the scheduled copies from this region
    #[arg(long, value_name = "REGION", value_parser = trimmed(parse_region), hide_short_help = true)]
    pub(super) source_region: Option<Region>,
}

fn parse_region(text: &str) -> Result<Region, InvalidInput> {
    Region::parse(&text.to_ascii_lowercase()).map_err(|reason| reason.to_string().into())
}

/// A request from a file.
#[derive(Debug, Args)]
#[command(about = None, long_about = None)]
pub(super) struct EventFileFlag {
    /// Reads the request from a JSON file, which has the format of an event for the Lambda
    /// function. Flags override the fields in the file
    #[arg(
        long = "event",
        value_name = "FILE",
        hide_short_help = true,
        help_heading = "AWS and output"
    )]
    pub(super) path: Option<PathBuf>,
}

/// Converts an optional flag value to an event field.
pub(super) fn to_field(value: Option<impl Display>) -> Option<String> {
    value.map(|value| value.to_string())
}

/// Converts `member=value` pairs to an event field.
pub(super) fn to_member_map(
    pairs: Option<Vec<(Member, impl Display)>>,
) -> Option<BTreeMap<String, String>> {
    pairs.map(|pairs| {
        pairs
            .into_iter()
            .map(|(member, value)| (member.to_string(), value.to_string()))
            .collect()
    })
}

/// Wraps a parser so that it ignores surrounding whitespace, which pasted values often have.
pub(super) fn trimmed<T, E>(
    parse: fn(&str) -> Result<T, E>,
) -> impl Fn(&str) -> Result<T, E> + Clone {
    move |text| parse(normalize_text(text))
}

pub(super) fn parse_etcd_cluster(text: &str) -> Result<EtcdCluster, InvalidId> {
    EtcdCluster::parse(&normalize_case(field!(restore.etcd_cluster), text))
}

pub(super) fn parse_zone(text: &str) -> Result<Zone, InvalidId> {
    Zone::parse(&normalize_case(field!(restore.zone), text))
}

/// Returns a parser that accepts any string, for values that are validated later.
pub(super) fn string_parser() -> impl Fn(&str) -> Result<String, std::convert::Infallible> + Clone {
    trimmed(str::parse)
}

/// Returns a parser for `member=value`.
pub(super) fn member_pair_parser<T, E: Display>(
    parse: fn(&str) -> Result<T, E>,
) -> impl Fn(&str) -> Result<(Member, T), InvalidInput> + Clone {
    move |text| {
        let (member, value) = text
            .split_once('=')
            .ok_or("expected member=value, such as a=…")?;
        let member = Member::parse(member.trim()).map_err(|reason| reason.to_string())?;
        Ok((
            member,
            parse(normalize_text(value)).map_err(|reason| reason.to_string())?,
        ))
    }
}

/// Parses a recovery point name: a slot or `latest`.
pub(super) fn parse_point(text: &str) -> Result<PointSelector, &'static str> {
    match text.trim() {
        word if word.eq_ignore_ascii_case(defaults::LATEST) => Ok(PointSelector::Latest),
        time => Slot::parse(time).or(parse_absolute_time(time, None).map(Slot::at)).map(PointSelector::Slot).ok_or(
            "this is not the name of a recovery point\n\n  tip: write `latest`, or a time as `list` shows it: 2026-11-23T02:00:00Z\n  tip: --at takes any time, and finds the last point up to it",
        ),
    }
}

/// Formats a recovery point name.
pub(super) fn format_point(point: PointSelector) -> String {
    match point {
        PointSelector::Latest => defaults::LATEST.to_owned(),
        PointSelector::Slot(slot) => slot.to_string(),
    }
}
