//! Tests that views of large accounts stay within the dashboard's size limit.

use jiff::SignedDuration;
use serde_json::json;

use super::account::{DashboardFixture, now, viewer};
use crate::console::{MAX_VIEW_BYTES, render_etcd_cluster, render_overview};
use crate::status::PointDetails;

/// Generates the given number of recovery points, 15 minutes apart, which is the shortest backup
/// interval.
fn quarter_hourly_points(newest: &PointDetails, points: i64) -> Vec<PointDetails> {
    let point = |n: i64| {
        let mut point = newest.clone();
        point.listed.recovery_point = now() - SignedDuration::from_mins(15 * n);
        point
    };
    (0..points).map(point).collect()
}

#[test]
fn large_overview_fits_and_lists_problems_first() {
    let long = "a-name-that-somebody-has-thought-about-for-a-long-time.and-a-domain-that-is-no-shorter.example.com";
    let mut account = DashboardFixture::default();
    for n in 0..200 {
        account = account.with_cluster(&format!("{n:03}.{long}"));
    }
    account = account.with_backup("2026-11-23T02:00:00Z", 0);
    account
        .volumes
        .retain(|volume| !volume.tags["Name"].contains("etcd-main.150."));
    let mut assessment = account.assessment();
    for details in &mut assessment.etcd_clusters {
        details.points = quarter_hourly_points(&details.points[0], 96);
    }
    let view = render_overview(&viewer("light", &json!({})), &assessment);
    assert!(view.len() < MAX_VIEW_BYTES, "{} bytes", view.len());
    assert!(view.contains("160 more etcd clusters"));
    let position = |cluster: &str| view.find(cluster).expect("a listed etcd cluster");
    assert!(position(&format!("150.{long}")) < position(&format!("000.{long}")));
}

#[test]
fn view_with_thousands_of_points_fits() {
    let mut main = DashboardFixture::default()
        .with_cluster("k8s.example.com")
        .with_backup("2026-11-23T02:00:00Z", 40)
        .only_etcd_cluster();
    main.points = quarter_hourly_points(&main.points[0], 5_000);
    let view = render_etcd_cluster(&viewer("light", &json!({})), Some(&main), &[]);
    assert!(view.len() < MAX_VIEW_BYTES, "{} bytes", view.len());
    assert!(view.contains("4850 older points not shown"));
}
