//! Shows a plan, and asks whether it may begin.

use std::io::{self, IsTerminal, Write};

use etcd_backup_contract::advice::Text;
use etcd_backup_contract::error::{Refusal, RefusalKind};
use etcd_backup_contract::recover::{Outcome, Response};
use etcd_backup_operations::aws::time;

use super::screen;
use crate::output::{ask, print};
use crate::screen::{Screen, Tone};
use crate::session::Session;

/// What the flags say about beginning.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Consent {
    /// `--dry-run`
    OnlyShow,
    /// `--yes`
    Given,
    MustAsk,
}

impl Consent {
    pub(super) fn can_be_had(self) -> bool {
        match self {
            Self::OnlyShow => false,
            Self::Given => true,
            Self::MustAsk => io::stdin().is_terminal(),
        }
    }

    /// The result of a plan for which it cannot be had.
    pub(super) fn withheld(self, plan: Response) -> Response {
        if self == Self::OnlyShow {
            return plan;
        }
        let refusal = Refusal::new(
            RefusalKind::NotConfirmed,
            "cannot ask for confirmation without a terminal",
        );
        Response {
            outcome: Outcome::Refused,
            refusals: vec![refusal],
            ..plan
        }
    }

    /// Shows the plan, and asks for the cluster's name if it must.
    pub(super) async fn obtain(self, plan: &Response, session: &Session) -> Result<(), Refusal> {
        // The recovery goes on if nobody reads this.
        drop(show(plan, session));
        if self == Self::Given {
            return Ok(());
        }
        let typed = ask("To continue, type the cluster's name: ").await;
        if !typed.eq_ignore_ascii_case(&plan.cluster) {
            return Err(Refusal::new(
                RefusalKind::NotConfirmed,
                "that is not the cluster's name",
            ));
        }
        Ok(())
    }
}

fn show(plan: &Response, session: &Session) -> io::Result<()> {
    session.spinner.clear();
    print(
        &mut io::stderr(),
        &screen::proposal(plan, time::now()),
        session,
    )?;
    writeln!(io::stderr())
}

/// Shows advice while the command works.
pub(super) fn advise(session: &Session, advice: Text) {
    session.spinner.clear();
    // The recovery goes on if nobody reads this.
    drop(print(
        &mut io::stderr(),
        &Screen::new(Tone::Attention, advice),
        session,
    ));
}
