//! Members that have their volumes and do not work. `status`, the dashboard and `recover` take the
//! judgement and the remedy from here, so that they agree.

mod member;
mod steps;

use std::collections::BTreeSet;

use etcd_backup_contract::status::{Need, TroubleKind};
pub(crate) use member::Signs;
pub use member::Trouble;
pub(crate) use steps::read_a_new_point;

use crate::model::ec2::ids::{EtcdClusterId, Member};
use crate::model::ec2::volume::Volume;
use crate::model::point::lost::Lost;
use crate::model::raft::quorum;

/// The troubles of one etcd cluster.
pub(crate) struct Troubles<'a> {
    pub etcd_cluster: &'a EtcdClusterId,
    /// The members that it should have.
    pub members: BTreeSet<Member>,
    pub lost: Option<&'a Lost>,
    /// Those of the members that are not lost.
    pub all: Vec<Trouble>,
    /// The volumes of all etcd clusters.
    pub volumes: &'a [Volume],
}

impl Troubles<'_> {
    /// The most urgent thing to do, if the members that have their data are a quorum.
    pub(crate) fn need(&self) -> Option<Need> {
        use TroubleKind::{Damaged, DatabaseFull, Full, Impaired, Stalled, Stopped, Unstartable};

        let has = |kinds: &[TroubleKind]| !self.of_kinds(kinds).is_empty();
        if has(&[Stopped]) {
            Some(Need::Start)
        } else if self.lacks_quorum() {
            Some(Need::Outage)
        } else if self.lost.is_some() {
            Some(Need::Rejoin)
        } else if has(&[Full]) {
            Some(Need::Enlarge)
        } else if has(&[DatabaseFull]) {
            Some(Need::Compact)
        } else if has(&[Impaired]) {
            Some(Need::Impaired)
        } else if has(&[Damaged, Stalled, Unstartable]) {
            Some(Need::Repair)
        } else {
            None
        }
    }

    fn of_kinds(&self, kinds: &[TroubleKind]) -> Vec<&Trouble> {
        self.all
            .iter()
            .filter(|trouble| kinds.contains(&trouble.kind()))
            .collect()
    }

    /// The troubles that take a member out of the quorum. With a full volume or a full database, it
    /// may still run.
    fn out_of_order(&self) -> Vec<&Trouble> {
        self.all
            .iter()
            .filter(|trouble| {
                !matches!(
                    trouble.kind(),
                    TroubleKind::Full | TroubleKind::DatabaseFull
                )
            })
            .collect()
    }

    /// Whether the members that are neither lost nor out of order are too few for a quorum.
    fn lacks_quorum(&self) -> bool {
        let mut down: BTreeSet<&Member> = BTreeSet::new();
        if let Some(lost) = self.lost {
            down.extend(&lost.members);
        }
        for trouble in self.out_of_order() {
            down.insert(&trouble.member);
        }
        let working = self.members.iter().filter(|member| !down.contains(member));
        !down.is_empty() && working.count() < quorum(self.members.len())
    }
}
