//! Evaluates the alarms in `infra/alerts.yaml` as CloudWatch does.
//!
//! See "How alarm state is evaluated when data is missing" in the CloudWatch user guide. Windows
//! slide. CloudWatch retrieves more periods than it evaluates, and applies `TreatMissingData` only
//! if too few of them have data.

use std::collections::BTreeMap;

use serde_json::{Value, json};

const MINUTE: i64 = 60;
pub(super) const HOUR: i64 = 3600;
pub(super) const DAY: i64 = 24 * HOUR;
/// Periods that CloudWatch retrieves beyond the evaluated ones, as in the user guide's examples.
const EXTRA_PERIODS: i64 = 2;

/// The data points of each metric, by Unix time. A key is the metric's name, followed by the value
/// of its last dimension if it has any.
pub(super) type MetricSeries = BTreeMap<String, BTreeMap<i64, f64>>;

/// An alarm's properties, with all references resolved.
#[derive(Clone)]
pub(super) struct AlarmDefinition(Value);

/// The alarms of a stack with `Schedule=on`, `Recover=on` and a store. It is a standby if it has
/// a copy interval.
pub(super) fn alarms(
    slot: &str,
    verify: &str,
    copy_interval: Option<&str>,
) -> Vec<AlarmDefinition> {
    // The parser drops CloudFormation's tags, so `!Ref` leaves a name and `!If` a list.
    let parse = |yaml| serde_saphyr::from_str::<Value>(yaml).unwrap();
    let stack = parse(include_str!(concat!(
        env!("CARGO_MANIFEST_DIR"),
        "/../../template.yaml"
    )));
    let alerts = parse(include_str!(concat!(
        env!("CARGO_MANIFEST_DIR"),
        "/../../infra/alerts.yaml"
    )));
    let mappings = &stack["Mappings"];
    let copy_slots = &mappings["Slots"][copy_interval.unwrap_or_default()];
    let parameters = json!({
        "CopyIntervalSeconds": copy_slots["Seconds"],
        "TwoCopyIntervals": copy_slots["TwoSlots"],
        "SlotSeconds": mappings["Slots"][slot]["Seconds"],
        "ThreeSlots": mappings["Slots"][slot]["ThreeSlots"],
        "VerifiedAge": mappings["VerifiedAges"][slot][verify],
        "StoreBackupMaxAgeMinutes": stack["Parameters"]["StoreBackupMaxAgeMinutes"]["Default"],
    });

    let mut alarms = Vec::new();
    for resource in alerts["Resources"].as_object().unwrap().values() {
        let is_omitted = (resource["Condition"] == "IsVerifyEnabled" && verify == "off")
            || (resource["Condition"] == "IsCopyEnabled" && copy_interval.is_none());
        if resource["Type"] != "AWS::CloudWatch::Alarm" || is_omitted {
            continue;
        }
        let mut properties = resource["Properties"].clone();
        for value in properties.as_object_mut().unwrap().values_mut() {
            if let Some(parameter) = value.as_str().and_then(|name| parameters.get(name)) {
                *value = parameter.clone();
            } else if value[0] == "ExpectsBackups" {
                *value = value[1].take();
            }
        }
        properties["Condition"] = resource["Condition"].clone();
        alarms.push(AlarmDefinition(without_metric_math(properties)));
    }
    alarms
}

/// Rewrites a metric math alarm as a plain one. The only expression in use converts seconds to
/// minutes.
fn without_metric_math(mut alarm: Value) -> Value {
    if let Some(metrics) = alarm.get("Metrics").cloned() {
        assert_eq!(metrics[0]["Expression"], "age / 60");
        let input = &metrics[1]["MetricStat"];
        alarm["MetricName"] = input["Metric"]["MetricName"].clone();
        alarm["Period"] = input["Period"].clone();
        alarm["Statistic"] = input["Stat"].clone();
        alarm["Threshold"] = json!(alarm["Threshold"].as_i64().unwrap() * MINUTE);
    }
    alarm
}

fn without_prefix(name: &Value) -> &str {
    name.as_str().unwrap().trim_start_matches("${Prefix}-")
}

impl AlarmDefinition {
    pub(super) fn name(&self) -> &str {
        without_prefix(&self.0["AlarmName"])
    }

    pub(super) fn is_in_default_stack(&self) -> bool {
        let condition = self.0["Condition"].as_str();
        matches!(condition, None | Some("ExpectsBackups" | "IsVerifyEnabled"))
    }

    /// Returns the times at which the alarm enters the ALARM state, if it is created at `from`.
    pub(super) fn email_times(&self, metrics: &MetricSeries, from: i64, until: i64) -> Vec<i64> {
        let no_data = BTreeMap::new();
        let series = metrics.get(&self.metric_key()).unwrap_or(&no_data);
        let period = self.0["Period"].as_i64().unwrap();
        let periods = self.0["EvaluationPeriods"].as_i64().unwrap();
        let evaluated = usize::try_from(periods).unwrap();
        let needed = self.0["DatapointsToAlarm"]
            .as_u64()
            .map_or(evaluated, |count| usize::try_from(count).unwrap());
        let missing_data = self.0["TreatMissingData"].as_str().unwrap();
        let has_breaching_value = series.values().any(|value| self.is_breached_by(&[*value]));
        if missing_data != "breaching" && !has_breaching_value {
            return Vec::new();
        }
        // An alarm that spans more than a day is evaluated hourly.
        let step = if period * periods > DAY { HOUR } else { MINUTE };

        let earliest = from - (periods + EXTRA_PERIODS) * period;
        let mut windows = Vec::new();
        let mut emails = Vec::new();
        let mut was_firing = false;
        for now in (earliest / step..=until / step).map(|steps| steps * step) {
            let values: Vec<f64> = series
                .range(now - period..now)
                .map(|(_, value)| *value)
                .collect();
            windows.push((!values.is_empty()).then(|| self.is_breached_by(&values)));
            if now < from {
                continue;
            }
            let retrieved = windows
                .iter()
                .rev()
                .step_by(usize::try_from(period / step).unwrap())
                .take(usize::try_from(periods + EXTRA_PERIODS).unwrap());
            let present: Vec<bool> = retrieved.flatten().take(evaluated).copied().collect();
            let breaching = present.iter().filter(|breaches| **breaches).count();
            let missing = evaluated - present.len();
            let is_firing = match missing_data {
                "breaching" => breaching + missing >= needed,
                "ignore" if missing > 0 => was_firing,
                "ignore" | "notBreaching" => breaching >= needed,
                other => panic!("{other} is not simulated"),
            };
            if is_firing && !was_firing {
                emails.push(now);
            }
            was_firing = is_firing;
        }
        emails
    }

    fn metric_key(&self) -> String {
        let name = self.0["MetricName"].as_str().unwrap();
        match self.0["Dimensions"]
            .as_array()
            .and_then(|dimensions| dimensions.last())
        {
            Some(dimension) => format!("{name} {}", without_prefix(&dimension["Value"])),
            None => name.to_owned(),
        }
    }

    fn is_breached_by(&self, values: &[f64]) -> bool {
        let values = values.iter().copied();
        let statistic = match self.0["Statistic"].as_str().unwrap() {
            "Maximum" => values.fold(f64::MIN, f64::max),
            "Minimum" => values.fold(f64::MAX, f64::min),
            "Sum" => values.sum(),
            "SampleCount" => values.map(|_| 1.0).sum(),
            other => panic!("{other} is not simulated"),
        };
        let threshold = self.0["Threshold"].as_f64().unwrap();
        match self.0["ComparisonOperator"].as_str().unwrap() {
            "GreaterThanThreshold" => statistic > threshold,
            "GreaterThanOrEqualToThreshold" => statistic >= threshold,
            "LessThanThreshold" => statistic < threshold,
            other => panic!("{other} is not simulated"),
        }
    }
}
