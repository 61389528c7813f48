//! Documentation links used in messages. A link is a repository path, which is expanded for display
//! by a caller that knows the documentation URL.

/// The pages that messages link to.
const PAGES: [DocLink; 13] = [
    DocLink("docs/deploy.md"),
    DocLink("docs/disasters.md"),
    DocLink("docs/other-restores.md"),
    DocLink("docs/recover.md"),
    DocLink("docs/reference/backup.md"),
    DocLink("docs/reference/export.md"),
    DocLink("docs/reference/recover.md"),
    DocLink("docs/repairs.md"),
    DocLink("docs/restore.md"),
    DocLink("docs/security.md"),
    DocLink("docs/standby.md"),
    DocLink("docs/undelete.md"),
    DocLink("docs/upgrade.md"),
];

/// A link to a documentation page or section. It does not implement `Display`, so that a format
/// string cannot flatten it to plain text. Pass it to [`text!`](crate::text) as a separate part.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct DocLink(&'static str);

impl DocLink {
    /// Returns the repository path, including any anchor.
    #[must_use]
    pub fn path(self) -> &'static str {
        self.0
    }

    /// Returns this link without its anchor.
    pub(super) fn page(self) -> Self {
        self.0
            .split_once('#')
            .map_or(self, |(page, _anchor)| Self(page))
    }

    /// Finds the first known page path in a string, and returns its byte offset and link.
    pub(super) fn find_first_page(text: &str) -> Option<(usize, Self)> {
        let matches = PAGES
            .into_iter()
            .filter_map(|page| Some((text.find(page.0)?, page)));
        matches.min_by_key(|(start, _)| *start)
    }
}

/// `docs/disasters.md#roll-back-a-failed-etcd-upgrade`
pub const FAILED_ETCD_UPGRADE: DocLink =
    DocLink("docs/disasters.md#roll-back-a-failed-etcd-upgrade");
/// `docs/disasters.md#restore-a-deleted-cluster`
pub const DELETED_CLUSTER: DocLink = DocLink("docs/disasters.md#restore-a-deleted-cluster");
/// `docs/deploy.md#enable-automated-recovery`
pub const ENABLE_RECOVER: DocLink = DocLink("docs/deploy.md#enable-automated-recovery");
/// `docs/recover.md#if-etcd-manager-has-a-newer-backup`
pub const NEWER_STORE_BACKUP: DocLink =
    DocLink("docs/recover.md#if-etcd-manager-has-a-newer-backup");

/// `docs/reference/backup.md#snapshot-locks`
pub const SNAPSHOT_LOCKS: DocLink = DocLink("docs/reference/backup.md#snapshot-locks");
/// `docs/reference/recover.md#permissions`
pub const RECOVER_PERMISSIONS: DocLink = DocLink("docs/reference/recover.md#permissions");
/// `docs/reference/export.md#restore-a-backup`
pub const RESTORE_BACKUP: DocLink = DocLink("docs/reference/export.md#restore-a-backup");
/// `docs/restore.md`
pub const RESTORE: DocLink = DocLink("docs/restore.md");
/// `docs/repairs.md#voters-are-missing`
pub const MISSING_VOTERS: DocLink = DocLink("docs/repairs.md#voters-are-missing");
/// `docs/repairs.md#volumes-are-detached`
pub const DETACHED_VOLUMES: DocLink = DocLink("docs/repairs.md#volumes-are-detached");
/// `docs/repairs.md#a-node-is-not-running`
pub const NODE_NOT_RUNNING: DocLink = DocLink("docs/repairs.md#a-node-is-not-running");
/// `docs/repairs.md#an-availability-zone-is-down`
pub const ZONE_LOST: DocLink = DocLink("docs/repairs.md#an-availability-zone-is-down");
/// `docs/repairs.md#the-database-is-full`
pub const DATABASE_FULL: DocLink = DocLink("docs/repairs.md#the-database-is-full");
/// `docs/repairs.md#etcd-filled-its-volume`
pub const VOLUME_FULL: DocLink = DocLink("docs/repairs.md#etcd-filled-its-volume");
/// `docs/restore.md#etcd-is-empty-or-has-old-data`
pub const EMPTY_OR_STALE_ETCD: DocLink = DocLink("docs/restore.md#etcd-is-empty-or-has-old-data");
/// `docs/repairs.md#etcd-manager-does-not-start-etcd`
pub const ETCD_NOT_STARTING: DocLink = DocLink("docs/repairs.md#etcd-manager-does-not-start-etcd");
/// `docs/repairs.md#run-etcdctl`
pub const ETCDCTL_ON_NODE: DocLink = DocLink("docs/repairs.md#run-etcdctl");
/// `docs/restore.md#if-the-members-do-not-become-healthy`
pub const UNHEALTHY_MEMBERS: DocLink =
    DocLink("docs/restore.md#if-the-members-do-not-become-healthy");
/// `docs/other-restores.md#inspect-a-volume`
pub const INSPECT_VOLUME: DocLink = DocLink("docs/other-restores.md#inspect-a-volume");
/// `docs/other-restores.md#build-a-standalone-etcd-from-one-member`
pub const REBUILD_FROM_ONE_MEMBER: DocLink =
    DocLink("docs/other-restores.md#build-a-standalone-etcd-from-one-member");
/// `docs/repairs.md#replace-a-lost-member`
pub const ONE_MEMBER_LOST: DocLink = DocLink("docs/repairs.md#replace-a-lost-member");
/// `docs/other-restores.md#restore-under-a-new-cluster-name`
pub const RENAMED_CLUSTER: DocLink =
    DocLink("docs/other-restores.md#restore-under-a-new-cluster-name");
/// `docs/restore.md#move-a-single-member-to-another-zone`
pub const SINGLE_MEMBER_ZONE_LOST: DocLink =
    DocLink("docs/restore.md#move-a-single-member-to-another-zone");
/// `docs/standby.md#fail-over`
pub const FAIL_OVER: DocLink = DocLink("docs/standby.md#fail-over");
/// `docs/restore.md#restore-procedure`
pub const RESTORE_STEPS: DocLink = DocLink("docs/restore.md#restore-procedure");
/// `docs/restore.md#check-the-backup-store`
pub const DESTRUCTIVE_ACTIONS: DocLink = DocLink("docs/restore.md#check-the-backup-store");
/// `docs/other-restores.md#use-etcd-manager-ctl`
pub const RESTORE_WITHOUT_STACK: DocLink = DocLink("docs/other-restores.md#use-etcd-manager-ctl");
/// `docs/security.md#snapshots-with-kops-tags`
pub const SNAPSHOTS_WITH_KOPS_TAGS: DocLink = DocLink("docs/security.md#snapshots-with-kops-tags");
/// `docs/undelete.md#encrypted-objects`
pub const ENCRYPTED_OBJECTS: DocLink = DocLink("docs/undelete.md#encrypted-objects");
/// `docs/upgrade.md#from-01`
pub const UPGRADE_FROM_0_1: DocLink = DocLink("docs/upgrade.md#from-01");
