//! The `--allow-*` flags that override refusals in `plan` and `apply`.

use clap::Args;
use etcd_backup_contract::restore::Event;

#[derive(Debug, Args)]
#[command(next_help_heading = "Accepting a risk (each flag overrides one refusal)")]
pub(crate) struct RiskFlags {
    /// Restores the members that have a snapshot, even if other members have none
    #[arg(long = "allow-partial", hide_short_help = true)]
    partial: Option<bool>,
    /// Retires (untags) the members' old volumes even if they are still attached to instances
    #[arg(long = "allow-attached", hide_short_help = true)]
    attached: Option<bool>,
    /// Restores members even if they may connect to running members that have newer data
    #[arg(long = "allow-rollback", hide_short_help = true)]
    rollback: Option<bool>,
    /// Gives all members their volumes at once, even if the safe order for starting them is not
    /// known
    #[arg(long = "allow-unordered", hide_short_help = true)]
    unordered: Option<bool>,
    /// Applies the next stage even if the volumes of the first stage are not attached
    #[arg(long = "allow-unattached", hide_short_help = true)]
    unattached: Option<bool>,
    /// Restores a snapshot that this tool did not take, or whose tags were modified
    #[arg(long = "allow-foreign", hide_short_help = true)]
    foreign: Option<bool>,
    /// Restores a snapshot that `verify` found corrupt
    #[arg(long = "allow-corrupt", hide_short_help = true)]
    corrupt: Option<bool>,
    /// Creates volumes in an availability zone that seems to be down
    #[arg(long = "allow-impaired-zone", hide_short_help = true)]
    impaired_zone: Option<bool>,
    /// Moves a member to another zone than its node's other etcd volumes
    #[arg(long = "allow-split-zones", hide_short_help = true)]
    split_zones: Option<bool>,
}

impl RiskFlags {
    /// Returns an event with only the `allow_*` fields set.
    pub(crate) fn event(&self) -> Event {
        Event {
            allow_partial: self.partial,
            allow_attached: self.attached,
            allow_rollback: self.rollback,
            allow_unordered: self.unordered,
            allow_unattached: self.unattached,
            allow_foreign: self.foreign,
            allow_corrupt: self.corrupt,
            allow_impaired_zone: self.impaired_zone,
            allow_split_zones: self.split_zones,
            ..Event::default()
        }
    }
}
