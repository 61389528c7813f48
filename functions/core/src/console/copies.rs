//! The scheduled copies from other regions, in the overview.

use etcd_backup_contract::copy::CopyStatus;
use jiff::Timestamp;
use maud::{Markup, html};

use super::formatting::format_age;
use crate::model::ec2::slot::Slot;

pub(super) fn render_row(copies: &CopyStatus, now: Timestamp) -> Markup {
    let age = |time: Option<Timestamp>| format_age(time.map(Slot::at), now);
    html! {
        li {
            div {
                (copies.etcd_cluster) " " span class="soft" { (copies.cluster) }
                div {
                    "Copied from " (copies.source_region)
                    @if copies.stale { " " span class="warn" { "stale" } }
                }
            }
            dl {
                div { dt { "Newest copy" } dd { (age(copies.newest)) } }
                div { dt { "Last verified" } dd { (age(copies.verified)) } }
                div { dt { "Recovery points" } dd { (copies.points) } }
            }
        }
    }
}
