//! Renders an etcd cluster's diagnosis.

use etcd_backup_contract::diagnosis::Diagnosis;
use maud::{Markup, html};

use super::badge::Badge;
use crate::status::Need;

/// Renders a diagnosis as an icon with a short label.
pub(crate) fn render_diagnosis(diagnosis: Diagnosis) -> Markup {
    let (badge, css_class) = match diagnosis.need {
        Need::FinishRestore => (Badge::Pending, "bad"),
        Need::Restore | Need::Start | Need::Attach | Need::Outage => (Badge::Corrupt, "bad"),
        Need::Rejoin | Need::Enlarge | Need::Compact | Need::Impaired | Need::Repair => {
            (Badge::Partial, "bad")
        }
        Need::CorrectStore | Need::Compare => (Badge::Untrusted, "bad"),
        Need::Mend | Need::Backup | Need::Migrate | Need::Correct | Need::Recount => {
            (Badge::Untrusted, "warn")
        }
        Need::Verify => (Badge::Unverified, "wait"),
        Need::Nothing => (Badge::Verified, "good"),
        Need::Deleted => (Badge::Ignored, "plain"),
    };
    html! {
        span class={ "state " (css_class) } {
            svg class="mark" viewBox="0 0 16 16" aria-hidden="true" { (badge.svg_content()) }
            span { (diagnosis.label()) }
        }
    }
}
