//! Copies the database of a snapshot into etcd-manager's backup store, and watches that store.

mod backup;
mod candidates;
mod command;
mod copy;
mod error;
mod local_copy;
mod parts;
mod run;
mod search;
mod snapshot;
mod store;
mod watch;

use etcd_backup_core::export::OnlyExported;
use etcd_backup_core::model::ec2::ids::EtcdClusterId;

use self::store::Stores;
use crate::aws::config::ExportConfig;
use crate::aws::ebs::Ebs;
use crate::aws::ec2::Ec2;

/// The operation, ready for its requests.
pub struct Export {
    /// Its settings.
    pub config: ExportConfig,
    ec2: Ec2,
    ebs: Ebs,
    /// etcd-manager's own stores.
    store: Stores,
    /// Where exports go, if that is somewhere else.
    separate: Option<Stores>,
}

impl Export {
    /// Where exports go.
    fn destination(&self) -> &Stores {
        self.separate.as_ref().unwrap_or(&self.store)
    }

    /// How an export gets into etcd-manager's store. `None` if exports go there directly.
    fn only_exported(&self, etcd_cluster: &EtcdClusterId) -> Option<OnlyExported> {
        Some(OnlyExported {
            from: self.separate.as_ref()?.place(etcd_cluster).to_string(),
            to: self.store.place(etcd_cluster).to_string(),
        })
    }
}
