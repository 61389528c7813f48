//! Queries the metrics that CloudWatch extracts from the functions' logs.

use aws_config::SdkConfig;
use aws_sdk_cloudwatch::Client;
use aws_sdk_cloudwatch::types::Statistic;
use aws_smithy_types::DateTime;
use etcd_backup_contract::metric::{Metric, NAMESPACE};
use etcd_backup_operations::aws::error::AwsError;
use jiff::Timestamp;

/// Returns whether the metric has a data point in the hour that starts at `since`. The start is
/// rounded down to the minute.
pub(crate) async fn has_datapoint(
    config: &SdkConfig,
    metric: Metric,
    since: Timestamp,
) -> Result<bool, AwsError> {
    let [start, end] = [0, 3600].map(|later| DateTime::from_secs(since.as_second() + later));
    let call = Client::new(config)
        .get_metric_statistics()
        .namespace(NAMESPACE)
        .metric_name(metric.name());
    let response = call
        .start_time(start)
        .end_time(end)
        .period(60)
        .statistics(Statistic::Sum)
        .send()
        .await;
    Ok(!response
        .map_err(|error| AwsError::from_sdk("GetMetricStatistics", &error))?
        .datapoints()
        .is_empty())
}
