//! The scheduled copies from other regions, in the overview.

use etcd_backup_contract::copy::CopyStatus;
use etcd_backup_contract::restore::{Event, Mode};
use jiff::Timestamp;
use maud::{Markup, html};

use super::action::ButtonStyle;
use super::formatting::format_age;
use super::view::ViewContext;
use crate::model::ec2::slot::Slot;

pub(super) fn render_row(viewer: &ViewContext, copies: &CopyStatus) -> Markup {
    let age = |time: Option<Timestamp>| format_age(time.map(Slot::at), viewer.now);
    let plan = Event {
        mode: Some(Mode::Plan),
        cluster: Some(copies.cluster.clone()),
        etcd_cluster: Some(copies.etcd_cluster.clone()),
        source_region: Some(copies.source_region.clone()),
        ..Event::default()
    };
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
            div class="actions" { (viewer.plan_button(&plan, ButtonStyle::Normal)) }
        }
    }
}
