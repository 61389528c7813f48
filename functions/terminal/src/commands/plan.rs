//! The `etcd-backup plan` command.

use std::path::Path;

use clap::Args;
use etcd_backup_contract::field;
use etcd_backup_contract::fields::flag;
use etcd_backup_contract::restore::{Event, Mode, ResolvedRequest, Response};
use etcd_backup_core::model::ec2::ids::{Cluster, EtcdCluster, Member, SnapshotId, Zone};
use etcd_backup_core::model::ec2::slot::Slot;
use etcd_backup_core::model::event_input::parse_unambiguous_json;
use etcd_backup_core::model::point::time_limit::check_rollback_time;
use etcd_backup_operations::aws::time;

use etcd_backup_core::model::restore_tags::id::RestoreId;
use etcd_backup_core::model::time_input::format_as_typed;
use etcd_backup_operations::OperationError;
use etcd_backup_operations::aws::config::RestoreConfig;
use etcd_backup_operations::restore::RestoreService;

use super::restore_common::related::plan_follow_ups;
use super::restore_common::risks::RiskFlags;
use super::restore_common::screens::{RefusalExitPolicy, render_response};
use crate::command::CliCommand;
use crate::command_line::CommandLine;
use crate::flags::{
    EventFileFlag, RecoveryPointFlags, SourceRegionFlag, member_pair_parser, parse_etcd_cluster,
    parse_zone, string_parser, to_field, to_member_map, trimmed,
};
use crate::input_file::{InputJson, parse_event};
use crate::output::CliOutput;
use crate::resolve::resolve_saved_time;
use crate::session::CliSession;
use crate::settings::{SettingOverrides, SettingsFlags};
use crate::times::check_rollback_flag;

/// The help heading for the partial restore flags.
const PARTIAL_RESTORE_HEADING: &str = "Restoring only some members, or from other snapshots";

/// Shows what a restore would do, without changing anything
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  etcd-backup plan --save plan.json                       # The volumes are lost
  etcd-backup plan --etcd-cluster main,events             # Both, as one restore
  etcd-backup plan --at 19:00 --replace --save plan.json  # Roll back
  etcd-backup plan --members a --cut-over=false           # A volume to inspect")]
pub(crate) struct PlanCommand {
    /// The kops cluster [default: `$KOPS_CLUSTER_NAME`, or the only cluster]
    #[arg(long, value_name = "NAME", value_parser = trimmed(Cluster::parse))]
    cluster: Option<Cluster>,
    /// The etcd clusters to restore together, such as main,events [default: main]
    #[arg(long, value_name = "NAME,...", value_delimiter = ',')]
    #[arg(value_parser = trimmed(parse_etcd_cluster))]
    etcd_cluster: Vec<EtcdCluster>,
    /// The events of other etcd clusters to restore with this one, if their options differ
    #[arg(long, value_name = "JSON", value_parser = string_parser(), hide_short_help = true)]
    also: Option<String>,
    #[command(flatten)]
    when: RecoveryPointFlags,
    #[command(flatten)]
    source: SourceRegionFlag,
    /// Uses the newest recovery point with an `ok` verdict
    #[arg(long, hide_short_help = true, conflicts_with = "at")]
    verified: Option<bool>,
    /// The --at of the plan that is suggested for the next etcd cluster. --at takes precedence
    #[arg(long, value_name = "TIME", value_parser = string_parser(), hide_short_help = true)]
    next_at: Option<String>,
    /// Replaces the members' current volumes. The old volumes are kept, so that you can undo the
    /// restore
    #[arg(long)]
    replace: Option<bool>,
    /// Exits with 1 if the plan is refused, or EC2 would deny it
    #[arg(long)]
    exit_code: bool,
    /// With --invoke: sends the plan to the `restore` function instead of `plan`. That function
    /// also asks EC2 whether an IAM policy or an AWS Organizations policy would deny the restore
    #[arg(long, hide_short_help = true)]
    check_policies: bool,
    /// Only shows the state of the unfinished restore with this id
    #[arg(long, value_parser = trimmed(RestoreId::parse), hide_short_help = true)]
    id: Option<RestoreId>,
    /// Restores only these members
    #[arg(long, value_name = "NAME,...", value_delimiter = ',')]
    #[arg(value_parser = trimmed(Member::parse))]
    #[arg(help_heading = PARTIAL_RESTORE_HEADING, hide_short_help = true)]
    members: Option<Vec<Member>>,
    /// Also retires (untags) the volumes of members not in --members. You then replace those
    /// members with blank ones. The members in --members must form a quorum
    #[arg(long, value_name = "empty", value_parser = string_parser(), help_heading = PARTIAL_RESTORE_HEADING)]
    #[arg(hide_short_help = true)]
    others: Option<String>,
    /// --cut-over=false only creates volumes that you can mount and inspect. The members keep their
    /// current volumes
    #[arg(long, value_name = "false", help_heading = PARTIAL_RESTORE_HEADING, hide_short_help = true)]
    cut_over: Option<bool>,
    /// Restores a single member from this EBS snapshot, which another tool may have taken
    #[arg(long, value_name = "ID", value_parser = trimmed(SnapshotId::parse))]
    #[arg(help_heading = PARTIAL_RESTORE_HEADING, hide_short_help = true)]
    snapshot: Option<SnapshotId>,
    /// With --snapshot: the member, if the snapshot's tags do not name it. Specify the full value
    /// of kops' etcd tag, such as a/a,b,c
    #[arg(long, value_name = "TAG", value_parser = string_parser(), help_heading = PARTIAL_RESTORE_HEADING)]
    #[arg(hide_short_help = true)]
    member: Option<String>,
    /// When a single member is restored: creates its volume in this availability zone instead of
    /// its current one
    #[arg(long, value_parser = trimmed(parse_zone), help_heading = PARTIAL_RESTORE_HEADING, hide_short_help = true)]
    zone: Option<Zone>,
    /// Restores these snapshots together, one for each member. They can be copies of a recovery
    /// point's snapshots, even from another region. They can also be snapshots that other tools
    /// took
    #[arg(long, value_name = "MEMBER=ID,...", value_delimiter = ',')]
    #[arg(value_parser = member_pair_parser(SnapshotId::parse))]
    #[arg(conflicts_with = "at", help_heading = PARTIAL_RESTORE_HEADING, hide_short_help = true)]
    snapshots: Option<Vec<(Member, SnapshotId)>>,
    /// The availability zone of each member, if it is not its current one
    #[arg(long, value_name = "MEMBER=ZONE,...", value_delimiter = ',')]
    #[arg(value_parser = member_pair_parser(parse_zone))]
    #[arg(help_heading = PARTIAL_RESTORE_HEADING, hide_short_help = true)]
    zones: Option<Vec<(Member, Zone)>>,
    #[command(flatten)]
    volumes: NewVolumeFlags,
    #[command(flatten)]
    risks: RiskFlags,
    #[command(flatten)]
    settings: SettingsFlags<RestoreConfig>,
    #[command(flatten)]
    file: EventFileFlag,
}

#[derive(Debug, Args)]
#[command(next_help_heading = "New volume settings (default: the members' current ones)")]
struct NewVolumeFlags {
    /// The EBS type of the new volumes, such as gp3 or io2
    #[arg(long, value_name = "TYPE", value_parser = string_parser(), hide_short_help = true)]
    volume_type: Option<String>,
    /// The size of the new volumes. If an original volume was full, the default is twice its size
    #[arg(long, value_name = "GIB", hide_short_help = true)]
    size: Option<u32>,
    /// The provisioned IOPS of the new volumes
    #[arg(long, value_name = "NUMBER", hide_short_help = true)]
    iops: Option<u32>,
    /// The provisioned throughput of the new volumes
    #[arg(long, value_name = "MIB/S", hide_short_help = true)]
    throughput: Option<u32>,
    /// The KMS key that encrypts the new volumes, or `snapshot` to keep the snapshots' encryption
    #[arg(long, value_name = "KEY", value_parser = string_parser(), hide_short_help = true)]
    kms_key: Option<String>,
    /// Makes EBS load all blocks of the new volumes right away, at this rate of 100 to 300 MiB/s.
    /// AWS charges a fee for it
    #[arg(long, value_name = "MIB/S", hide_short_help = true)]
    initialization_rate: Option<u32>,
}

impl CliCommand for PlanCommand {
    fn name(&self) -> &'static str {
        "plan"
    }

    fn settings(&self) -> SettingOverrides {
        self.settings.overrides.clone()
    }

    fn input(&self) -> Option<&Path> {
        self.file.path.as_deref()
    }

    async fn run(
        self,
        session: &mut CliSession,
        mut saved: InputJson,
    ) -> Result<CliOutput, OperationError> {
        session.needs_parsed_response = self.exit_code;
        let if_refused = if self.exit_code {
            RefusalExitPolicy::Fail
        } else {
            RefusalExitPolicy::Succeed
        };
        let invokes_restore_function = self.check_policies && session.options.invoke;
        let at = self.when.at.clone();
        let save = session.options.save.clone();

        if let Some(also) = &self.also {
            let parts = parse_unambiguous_json(also)
                .map_err(|error| OperationError::invalid(format!("--also is not JSON: {error}")))?;
            saved.insert(field!(restore.also).as_str().to_owned(), parts);
        }
        let mut saved: Event = parse_event(saved, Event::FIELDS)?;
        let saved_at = resolve_saved_time(saved.at.as_deref(), &self.when)?;
        let typed_at = std::mem::replace(&mut saved.at, saved_at);
        // Every plan is a dry run, so suggested commands have no flag for it.
        saved.dry_run = None;
        // A flag takes precedence over the same field in the file.
        if let Some(input) = &self.next_at {
            let time = session.parse_time(field!(restore.next_at), input, time::now())?;
            saved.next_at = Some(format_as_typed(input, time));
        }
        let mut event = self.into_event().or(saved);
        if event.at.is_some() && is_new_cutover(&event) {
            check_rollback_time(typed_at.as_deref(), time::now())
                .map_err(OperationError::invalid)?;
        }
        // Set this first, so that an error while resolving the recovery point can suggest the
        // command.
        session.related.current = CommandLine::from_request(event.clone()).save_to(save.as_deref());
        session.source_region.clone_from(&event.source_region);
        let named_etcd_cluster = event.etcd_cluster.clone();
        let names_snapshots = event.snapshot.is_some() || event.snapshots.is_some();
        if !names_snapshots || at.is_some() {
            session
                .resolve_names(&mut event.cluster, &mut event.etcd_cluster, at.as_deref())
                .await?;
        }
        if let Some(at) = &at {
            // The listing gives EC2's clock, to which a relative time refers.
            let (_, time) = session.list_up_to(&event.parts()[0], flag::AT, at).await?;
            if is_new_cutover(&event) {
                check_rollback_flag(at, time::now())?;
            }
            event.at = Some(format_as_typed(at, Slot::at(time).time()));
            (event.recovery_point, event.next_at) = (None, None);
        }
        session.related =
            plan_follow_ups(CommandLine::from_request(event.clone()), save.as_deref());

        // Leave `main` implied, so that the plan can lead to another etcd cluster.
        let as_typed = Event {
            etcd_cluster: named_etcd_cluster,
            ..event.clone()
        };
        let response = if invokes_restore_function {
            session.invoke_typed("restore", &as_typed).await?
        } else {
            session.run_operation::<RestoreService>(as_typed).await?
        };
        if let Response::Restore(result) = &response.response {
            let pinned = ResolvedRequest::from_plan(&event, result).plan();
            session.related = plan_follow_ups(CommandLine::from_request(pinned), save.as_deref());
        }
        render_response(response, session, if_refused)
    }
}

fn is_new_cutover(event: &Event) -> bool {
    event.id.is_none() && event.cut_over != Some(false)
}

impl PlanCommand {
    /// Converts the flags into a `restore` event.
    fn into_event(self) -> Event {
        let names: Vec<&str> = self.etcd_cluster.iter().map(EtcdCluster::as_str).collect();
        Event {
            mode: Some(Mode::Plan),
            cluster: to_field(self.cluster),
            etcd_cluster: (!names.is_empty()).then(|| names.join(",")),
            source_region: to_field(self.source.source_region),
            recovery_point: self.when.recovery_point(),
            verified: self.verified,
            replace: self.replace,
            id: to_field(self.id),
            members: self
                .members
                .map(|members| members.iter().map(Member::to_string).collect()),
            others: self.others,
            cut_over: self.cut_over,
            snapshot: to_field(self.snapshot),
            member: self.member,
            zone: to_field(self.zone),
            snapshots: to_member_map(self.snapshots),
            zones: to_member_map(self.zones),
            volume_type: self.volumes.volume_type,
            size: self.volumes.size,
            iops: self.volumes.iops,
            throughput: self.volumes.throughput,
            kms_key: self.volumes.kms_key,
            initialization_rate: self.volumes.initialization_rate,
            ..self.risks.event()
        }
    }
}
