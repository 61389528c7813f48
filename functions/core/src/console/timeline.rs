//! The recovery point timeline. Retention thins out points by hour, day, week and month, so each
//! scale has its own lane with space for every retained point.

use std::collections::BTreeMap;
use std::fmt;

use etcd_backup_contract::restore::ListedPoint;
use jiff::Timestamp;
use maud::{Markup, html};
use serde_json::Value;

use super::action::point_event;
use super::badge::{Badge, render_pin_label};
use super::formatting::{count, format_time};
use super::functions::ViewFunction;
use super::view::ViewContext;
use crate::status::{EtcdClusterDetails, PointDetails};

const HOUR: i64 = 3_600;
const DAY: i64 = 24 * HOUR;

/// One row of the timeline. Its age range starts where the previous row's ends.
struct Lane {
    name: &'static str,
    /// The minimum age in seconds. The range extends to `to`, exclusive.
    from: i64,
    to: i64,
    /// The interval between tick marks, in seconds.
    tick: i64,
}

const LANES: [Lane; 4] = [
    Lane {
        name: "24 hours",
        from: 0,
        to: DAY,
        tick: 6 * HOUR,
    },
    Lane {
        name: "7 days",
        from: DAY,
        to: 7 * DAY,
        tick: DAY,
    },
    Lane {
        name: "5 weeks",
        from: 7 * DAY,
        to: 35 * DAY,
        tick: 7 * DAY,
    },
    Lane {
        name: "12 months",
        from: 35 * DAY,
        to: 366 * DAY,
        tick: 30 * DAY,
    },
];

impl Lane {
    /// Returns the horizontal offset for this age, or `None` if it is outside the lane.
    fn offset(&self, age: i64) -> Option<LaneOffset> {
        if !(self.from..self.to).contains(&age) {
            return None;
        }
        let from_right = (age - self.from) * LANE_POSITIONS / (self.to - self.from);
        Some(LaneOffset(LANE_POSITIONS - from_right))
    }

    fn ticks(&self) -> impl Iterator<Item = LaneOffset> {
        let ages = (1..)
            .map(|n| self.from + n * self.tick)
            .take_while(|age| *age < self.to);
        ages.filter_map(|age| self.offset(age))
    }
}

/// Returns the highest-priority dot at each position. `position_for_age` returns `None` for a dot
/// that is out of range.
fn visible_dots<P: Ord>(
    dots: &[TimelineDot],
    now: Timestamp,
    position_for_age: impl Fn(i64) -> Option<P>,
) -> BTreeMap<P, &TimelineDot> {
    let mut visible: BTreeMap<P, &TimelineDot> = BTreeMap::new();
    for dot in dots {
        let Some(position) = position_for_age(age(dot.time, now)) else {
            continue;
        };
        let current = visible.entry(position).or_insert(dot);
        if dot.outranks(current) {
            *current = dot;
        }
    }
    visible
}

/// The number of distinct positions in a lane.
const LANE_POSITIONS: i64 = 200;
/// The width and height of [`Badge::svg_content`], in SVG units.
const ICON_SIZE: i64 = 16;
/// The width of the compact timeline, in SVG units. It has one cell for each hour.
const COMPACT_WIDTH: i64 = DAY / HOUR * ICON_SIZE;

/// A position in a lane, measured from the left.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct LaneOffset(i64);

impl fmt::Display for LaneOffset {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let tenths = self.0 * 1000 / LANE_POSITIONS;
        write!(f, "{}.{}%", tenths / 10, tenths % 10)
    }
}

/// Returns a point's age in seconds, or 0 if its time is in the future.
fn age(time: Timestamp, now: Timestamp) -> i64 {
    now.duration_since(time).as_secs().max(0)
}

/// A dot on the timeline.
struct TimelineDot {
    time: Timestamp,
    badge: Badge,
    pinned: bool,
    /// The event sent when the dot is clicked.
    on_click: Option<Value>,
}

impl TimelineDot {
    /// Returns whether this dot takes priority. Pinned points come first, then the order of
    /// [`Badge`] applies.
    fn outranks(&self, other: &Self) -> bool {
        if self.pinned == other.pinned {
            self.badge < other.badge
        } else {
            self.pinned
        }
    }

    fn from_point(point: &PointDetails) -> Self {
        let ListedPoint {
            recovery_point,
            pinned,
            ..
        } = point.listed;
        Self {
            time: recovery_point,
            badge: Badge::for_point(point),
            pinned,
            on_click: None,
        }
    }
}

/// Renders the timeline of an etcd cluster's points and untrusted snapshots. The adjacent table has
/// the same information as text, and is keyboard accessible.
pub(crate) fn render_timeline(viewer: &ViewContext, details: &EtcdClusterDetails) -> Markup {
    let points = details.points.iter().map(|point| TimelineDot {
        on_click: Some(point_event(&details.health.etcd_cluster, point)),
        ..TimelineDot::from_point(point)
    });
    let untrusted = details.untrusted.iter().map(|snapshot| TimelineDot {
        time: snapshot.started,
        badge: Badge::Untrusted,
        pinned: false,
        on_click: None,
    });
    let dots: Vec<TimelineDot> = points.chain(untrusted).collect();
    let older = dots
        .iter()
        .filter(|dot| age(dot.time, viewer.now) >= LANES[3].to)
        .count();
    let mut badges: Vec<Badge> = dots.iter().map(|dot| dot.badge).collect();
    badges.sort_unstable();
    badges.dedup();
    let has_pin = dots.iter().any(|dot| dot.pinned);
    html! {
        div class="time" aria-hidden="true" {
            @for lane in &LANES {
                div class="soft" { (lane.name) }
                div class="lane" {
                    @for tick in lane.ticks() { span class="tick" style={ "left:" (tick) } {} }
                    @for (offset, dot) in visible_dots(&dots, viewer.now, |seconds| lane.offset(seconds)) { (render_dot(viewer, dot, offset)) }
                }
            }
        }
        @if older > 0 { p class="soft" { (count(older, "older point")) " in the list below." } }
        ul class="legend" {
            @for badge in badges { li title=(badge.description()) { (badge.render()) } }
            @if has_pin { li title="Retention does not delete a pinned point." { (render_pin_label()) } }
        }
    }
}

fn render_dot(viewer: &ViewContext, dot: &TimelineDot, offset: LaneOffset) -> Markup {
    let title = format!(
        "{}: {}{}",
        format_time(dot.time),
        dot.badge.label(),
        if dot.pinned { ", pinned" } else { "" }
    );
    let icon = if dot.pinned {
        dot.badge.pinned_icon()
    } else {
        dot.badge.icon()
    };
    html! {
        @match &dot.on_click {
            Some(event) if viewer.functions.is_some() => {
                button type="button" class="dot" tabindex="-1" title=(title) style={ "left:" (offset) } { (icon) }
                (viewer.action(ViewFunction::Console, event, None))
            },
            _ => span class="dot" title=(title) style={ "left:" (offset) } { (icon) },
        }
    }
}

/// Returns the left edge of the compact timeline's cell for this age.
fn hour_cell(age: i64) -> Option<i64> {
    (age < DAY).then(|| COMPACT_WIDTH - (age / HOUR + 1) * ICON_SIZE)
}

/// Renders a compact timeline of the last 24 hours. It scales as one image, so its icons cannot
/// overlap at any width.
pub(crate) fn render_last_day(points: &[PointDetails], now: Timestamp) -> Markup {
    let is_recent = |point: &&PointDetails| age(point.listed.recovery_point, now) < DAY;
    let dots: Vec<TimelineDot> = points
        .iter()
        .take_while(is_recent)
        .map(TimelineDot::from_point)
        .collect();
    let bad = dots.iter().filter(|dot| dot.badge > Badge::Pending).count();
    let summary = format!("{}, {bad} unreliable", count(dots.len(), "point"));
    html! {
        svg class="day" viewBox={ "0 0 " (COMPACT_WIDTH) " " (ICON_SIZE) } role="img" aria-label=(summary) {
            title { (summary) }
            rect width="100%" height="100%" rx="4" fill="var(--panel)" {}
            @for (left, dot) in visible_dots(&dots, now, hour_cell) {
                g transform={ "translate(" (left) ")" } class=(dot.badge.css_class()) {
                    (dot.badge.svg_content())
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lanes_cover_one_year_without_overlap() {
        for age in (0..366 * DAY).step_by(1_799) {
            assert_eq!(
                LANES
                    .iter()
                    .filter(|lane| lane.offset(age).is_some())
                    .count(),
                1,
                "{age}"
            );
        }
        assert!(LANES.iter().all(|lane| lane.offset(366 * DAY).is_none()));
    }

    #[test]
    fn frequent_points_get_one_cell_per_hour() {
        let now = Timestamp::UNIX_EPOCH;
        let dots: Vec<TimelineDot> = (0..100)
            .map(|n| TimelineDot {
                time: now - jiff::SignedDuration::from_mins(7 + 15 * n),
                badge: Badge::Verified,
                pinned: false,
                on_click: None,
            })
            .collect();
        let cells: Vec<i64> = visible_dots(&dots, now, hour_cell).into_keys().collect();
        let adjacent: Vec<i64> = (0..24).map(|hour| hour * ICON_SIZE).collect();
        assert_eq!(cells, adjacent);
    }

    #[test]
    fn newest_point_is_rightmost() {
        let offset = |age| LANES[0].offset(age).map(|offset| offset.to_string());
        assert_eq!(
            (offset(0).as_deref(), offset(12 * HOUR).as_deref()),
            (Some("100.0%"), Some("50.0%"))
        );
        assert_eq!(
            LANES[0]
                .ticks()
                .map(|tick| tick.to_string())
                .collect::<Vec<_>>(),
            ["75.0%", "50.0%", "25.0%"]
        );
    }
}
