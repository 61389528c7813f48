//! The flags by which `plan` and `apply` take a risk.

use clap::Args;
use etcd_backup_core::contract::restore::Event;

#[derive(Debug, Args)]
#[command(next_help_heading = "Risks, each against one refusal")]
pub(in crate::cli) struct Risks {
    /// Restores the members that have a snapshot, although others have none
    #[arg(long = "allow-partial", hide_short_help = true)]
    partial: Option<bool>,
    /// Retires volumes although they are attached
    #[arg(long = "allow-attached", hide_short_help = true)]
    attached: Option<bool>,
    /// Lets restored members meet live ones that are ahead of them
    #[arg(long = "allow-rollback", hide_short_help = true)]
    rollback: Option<bool>,
    /// Tags all members at once, although their safe order is not known
    #[arg(long = "allow-unordered", hide_short_help = true)]
    unordered: Option<bool>,
    /// Applies the next stage although the volumes of the first are not attached
    #[arg(long = "allow-unattached", hide_short_help = true)]
    unattached: Option<bool>,
    /// Restores a snapshot that this tool did not take, or that somebody has changed
    #[arg(long = "allow-foreign", hide_short_help = true)]
    foreign: Option<bool>,
    /// Restores a snapshot that was found corrupt
    #[arg(long = "allow-corrupt", hide_short_help = true)]
    corrupt: Option<bool>,
    #[arg(long = "allow-skew", hide = true)]
    skew: Option<bool>,
}

impl Risks {
    /// An event with only these fields.
    pub(in crate::cli) fn event(&self) -> Event {
        Event {
            allow_partial: self.partial,
            allow_attached: self.attached,
            allow_rollback: self.rollback,
            allow_unordered: self.unordered,
            allow_unattached: self.unattached,
            allow_foreign: self.foreign,
            allow_corrupt: self.corrupt,
            allow_skew: self.skew,
            ..Event::default()
        }
    }
}
