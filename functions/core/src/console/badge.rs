//! Status labels and icons for recovery points.

use maud::{Markup, html};

use crate::model::point::recovery_point::PointState;
use crate::model::raft::verdict::Verdict;
use crate::status::PointDetails;

/// A recovery point's status, as relevant to restoring it. Variant order matters: when two points
/// are close together, the timeline draws the one listed first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Badge {
    Verified,
    TwoStage,
    Unverified,
    Damaged,
    Unreadable,
    Pending,
    Replaced,
    Partial,
    Inconsistent,
    Ignored,
    Corrupt,
    Untrusted,
}

impl Badge {
    pub(crate) fn for_point(details: &PointDetails) -> Self {
        let point = &details.listed;
        match (point.state, point.verified, &point.set.set) {
            (_, Some(Verdict::Corrupt), _) => Self::Corrupt,
            _ if point.flaw.is_some() => Self::Ignored,
            (PointState::Partial, ..) => Self::Partial,
            (PointState::Pending, ..) => Self::Pending,
            (_, _, Some(order)) if order.contradicts => Self::Inconsistent,
            (_, Some(Verdict::Unsupported), _) => Self::Unreadable,
            _ if details.has_new_etcd => Self::Replaced,
            (_, Some(Verdict::Degraded), _) => Self::Damaged,
            (_, Some(Verdict::Ok), Some(order)) if order.order.len() > 1 => Self::TwoStage,
            (_, Some(Verdict::Ok), Some(_)) => Self::Verified,
            _ => Self::Unverified,
        }
    }

    pub(crate) fn label(self) -> &'static str {
        match self {
            Self::Verified => "verified",
            Self::TwoStage => "verified, two stages",
            Self::Unverified => "unverified",
            Self::Damaged => "restorable, with damage",
            Self::Unreadable => "cannot be read",
            Self::Pending => "being copied",
            Self::Replaced => "replaced data",
            Self::Partial => "incomplete",
            Self::Inconsistent => "inconsistent members",
            Self::Ignored => "ignored",
            Self::Corrupt => "corrupt",
            Self::Untrusted => "untrusted",
        }
    }

    pub(crate) fn description(self) -> &'static str {
        match self {
            Self::Verified => {
                "Every member has a verified snapshot. All members can start together."
            }
            Self::TwoStage => {
                "Every member has a verified snapshot. Some members must start before the others, \
                 so a restore takes two stages."
            }
            Self::Unverified => {
                "Every member has a snapshot, but not all have been verified yet. Verify them \
                 before you restore."
            }
            Self::Damaged => {
                "Every member has a snapshot. One has damage that does not prevent etcd from \
                 starting."
            }
            Self::Unreadable => {
                "Every member has a snapshot. One has a file system that this tool cannot read, \
                 so it is not known whether etcd would start from it."
            }
            Self::Pending => {
                "EBS is still copying the snapshots. Wait for them to complete, or choose an \
                 older point."
            }
            Self::Replaced => {
                "etcd's data was replaced before this point, and nobody has accepted that. It lacks \
                 the earlier data, and may be empty."
            }
            Self::Partial => {
                "A member has no completed snapshot. The others can be restored if they form a \
                 quorum."
            }
            Self::Inconsistent => {
                "Every snapshot is readable, but they are inconsistent with each other or voters \
                 are missing, so they would not form a working etcd cluster."
            }
            Self::Ignored => {
                "Every member has a snapshot, but the point has a flaw and is ignored as a \
                 backup. Do not rely on it."
            }
            Self::Corrupt => {
                "etcd could not start from one member's snapshot. Choose another point."
            }
            Self::Untrusted => {
                "A snapshot has this tool's tags, but they cannot be trusted. It is restored only \
                 if you specify it explicitly."
            }
        }
    }

    pub(crate) fn css_class(self) -> &'static str {
        match self {
            Self::Verified | Self::TwoStage => "good",
            Self::Unverified | Self::Pending => "wait",
            Self::Damaged
            | Self::Unreadable
            | Self::Replaced
            | Self::Partial
            | Self::Inconsistent
            | Self::Ignored
            | Self::Untrusted => "warn",
            Self::Corrupt => "bad",
        }
    }

    /// Renders the icon with its label.
    pub(crate) fn render(self) -> Markup {
        html! { span class={ "state " (self.css_class()) } { (self.icon()) span { (self.label()) } } }
    }

    /// Renders only the icon, for use where the label is shown separately.
    pub(crate) fn icon(self) -> Markup {
        self.wrap_in_svg(&self.svg_content())
    }

    /// Renders the icon with a pin on top, for a pinned point.
    pub(crate) fn pinned_icon(self) -> Markup {
        self.wrap_in_svg(&html! {
            (self.svg_content())
            (pin_shape())
        })
    }

    fn wrap_in_svg(self, drawing: &Markup) -> Markup {
        html! {
            svg class={ "mark " (self.css_class()) } viewBox="0 0 16 16" aria-hidden="true" { (drawing) }
        }
    }

    /// Returns the icon's SVG elements, on a 16 by 16 canvas.
    pub(crate) fn svg_content(self) -> Markup {
        let ring = || html! { circle cx="8" cy="8" r="5.5" fill="none" stroke="currentColor" stroke-width="2" {} };
        let disc = || html! { circle cx="8" cy="8" r="6.5" fill="currentColor" {} };
        let line = |path: &str, color: &str| {
            html! { path d=(path) fill="none" stroke=(color) stroke-width="2" stroke-linecap="round" {} }
        };
        let cutout = |path| line(path, "var(--back)");
        let outline = |path| line(path, "currentColor");
        html! {
            @match self {
                Self::Verified => { (disc()) (cutout("M5 8.2 7.2 10.4 11 6")) }
                Self::TwoStage => { (disc()) (cutout("M6.2 5.5v5M9.8 5.5v5")) }
                Self::Unverified => (ring()),
                Self::Damaged => { (ring()) (outline("M8 8h.01")) }
                Self::Unreadable => { (ring()) (outline("M8 5.6v2.6M8 10.6h.01")) }
                Self::Pending => {
                    circle cx="8" cy="8" r="5.5" fill="none" stroke="currentColor" stroke-width="2" stroke-dasharray="2.6 3.16" {}
                }
                Self::Replaced => { (ring()) (outline("M5.8 8h4.4")) }
                Self::Partial => { (ring()) path d="M8 2.5a5.5 5.5 0 0 0 0 11z" fill="currentColor" {} }
                Self::Inconsistent => (outline("M2.5 5.5h11M2.5 10.5h11M10.5 2.5l-5 11")),
                Self::Ignored => { (ring()) (outline("M4.5 11.5l7-7")) }
                Self::Corrupt => {
                    rect x="1.5" y="1.5" width="13" height="13" rx="2" fill="currentColor" {}
                    (cutout("M5.2 5.2l5.6 5.6M10.8 5.2l-5.6 5.6"))
                }
                Self::Untrusted => {
                    path d="M8 1.5 15 14H1z" fill="currentColor" stroke="currentColor" stroke-linejoin="round" {}
                    (cutout("M8 6v3.2M8 11.6h.01"))
                }
            }
        }
    }
}

/// Returns a pushpin that stands just above an icon's canvas.
fn pin_shape() -> Markup {
    html! { path d="M5-8h6v1.5h-1V-4l2 2H8.7v3H7.3v-3H4l2-2v-2.5H5z" fill="var(--soft)" {} }
}

/// Renders the pin with its label, for the timeline's legend.
pub(crate) fn render_pin_label() -> Markup {
    html! {
        span class="state plain" {
            svg class="mark" viewBox="2 -9.5 12 12" aria-hidden="true" { (pin_shape()) }
            span { "pinned" }
        }
    }
}
