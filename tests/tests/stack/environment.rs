//! The functions' environment. The code must read exactly what the template sets, and accept every
//! value that a parameter accepts.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};

use etcd_backup_operations::aws::config::{
    EnvConfig as _, InvalidConfiguration, RecoverConfig, RestoreConfig, SharedConfig,
};
use regex_lite::Regex;
use scenarios::TemplateStack;
use serde_json::{Value, json};

use super::{
    CLUSTER, KMS_KEY, SOURCE_REGION, STORE, STORE_KMS_KEY, stack_with_copy, stack_with_store,
};

const CODE_SIGNING_ARN: &str =
    "arn:aws:lambda:eu-central-1:123456789012:code-signing-config:csc-0123456789abcdef0";
const DOCS_URL: &str = "https://github.com/example/etcd-volume-backup/blob/v0.2.0/";

fn environment(stack: &TemplateStack, function: &str) -> BTreeMap<String, String> {
    let variables = stack.properties(function)["Environment"]["Variables"]
        .as_object()
        .unwrap();
    let text = |value: &Value| {
        value
            .as_str()
            .map_or_else(|| value.to_string(), str::to_owned)
    };
    variables
        .iter()
        .map(|(name, value)| (name.clone(), text(value)))
        .collect()
}

/// The configuration that a function of the template reads from these variables.
fn configuration(
    function: &str,
    lookup: &dyn Fn(&str) -> Option<String>,
) -> Result<String, InvalidConfiguration> {
    let name = function.trim_end_matches("Function").to_lowercase();
    let read = etcd_backup_lambda::describe_config(&name, lookup)?;
    Ok(read.unwrap_or_else(|| panic!("{function} is not in functions/lambda/src/lib.rs")))
}

/// Parses the configuration of the function that reads `variable`, with that variable set to
/// `value`.
fn config_with_variable(variable: &str, value: &str) -> Result<String, InvalidConfiguration> {
    let function = match variable {
        "COPY_FROM_REGION" | "COPY_INTERVAL" | "COPY_KMS_KEY" => "CopyFunction",
        "EXPORT" | "STORE" | "STORE_REGION" => "ExportFunction",
        "FOREIGN_SNAPSHOTS" => "RestoreFunction",
        "VERIFY" => "VerifyFunction",
        _ => "BackupFunction",
    };
    configuration(function, &|name| {
        if name == variable {
            Some(value.to_owned())
        } else {
            minimal_env(name)
        }
    })
}

/// Looks up a variable in an environment that sets only the variables without a default.
fn minimal_env(name: &str) -> Option<String> {
    match name {
        "COPY_FROM_REGION" => Some(SOURCE_REGION.to_owned()),
        "STORE" => Some(STORE.to_owned()),
        _ => None,
    }
}

/// Whether the template accepts this value of a parameter.
fn accepts(parameter: &str, value: &str) -> bool {
    let pattern =
        &TemplateStack::with_defaults().template("Parameters")[parameter]["AllowedPattern"];
    Regex::new(pattern.as_str().unwrap())
        .unwrap()
        .is_match(value)
}

#[test]
fn template_variables_match_those_read_by_code() {
    let stack = &stack_with_store(json!({"Objects": "on", "CopyFromRegion": SOURCE_REGION}));
    for (function, _) in stack.resources_of_type("AWS::Lambda::Function") {
        // All functions also read this variable, in the library that they share.
        let read = RefCell::new(BTreeSet::from(["DOCS".to_owned()]));
        let record_read = |name: &str| {
            read.borrow_mut().insert(name.to_owned());
            minimal_env(name)
        };
        configuration(function, &record_read).unwrap();
        // Only emulators lack snapshot locks, so the stack must never set this.
        read.borrow_mut().remove("SNAPSHOT_LOCKS");
        // Lambda sets this variable itself.
        read.borrow_mut().remove("AWS_REGION");
        assert_eq!(
            environment(stack, function)
                .into_keys()
                .collect::<BTreeSet<_>>(),
            read.into_inner(),
            "{function}"
        );
    }
}

/// `recover` is tested separately, because it shares the configuration readers of `backup` and
/// `restore`, which also read variables that a recovery does not use.
#[test]
fn recover_gets_declared_variables_and_needs_no_store() {
    let stack = TemplateStack::with_parameters(
        &json!({"Recover": "on", "SnapshotTags": "for=snapshots", "VolumeTags": "for=volumes"}),
    );
    let env = environment(&stack, "RecoverFunction");
    let variables = RecoverConfig::VARIABLES
        .iter()
        .chain(SharedConfig::VARIABLES);
    let declared: BTreeSet<&str> = variables
        .map(|variable| variable.name)
        .chain(["DOCS"])
        .collect();
    assert_eq!(declared, env.keys().map(String::as_str).collect());

    let config = RecoverConfig::read(|name| env.get(name).cloned()).unwrap();
    assert_eq!(config.store, None);
    assert_eq!(config.backup.required_tags["for"], "snapshots");
    assert_eq!(config.restore.settings.required_tags["for"], "volumes");
}

#[test]
fn template_defaults_match_code_defaults() {
    let stack = &stack_with_copy(json!({}));
    for function in [
        "BackupFunction",
        "CopyFunction",
        "ExportFunction",
        "RestoreFunction",
        "VerifyFunction",
    ] {
        let mut env = environment(stack, function);
        if matches!(function, "CopyFunction" | "ExportFunction") {
            assert_eq!(
                env.remove("EVENT_BUS").as_deref(),
                Some(""),
                "EVENT_BUS should be empty, because the function publishes no events"
            );
        }
        let by_template = configuration(function, &|name| env.get(name).cloned());
        assert_eq!(
            by_template.unwrap(),
            configuration(function, &minimal_env).unwrap()
        );
    }
}

#[test]
fn read_only_functions_share_settings_without_event_bus() {
    let stack = TemplateStack::with_parameters(&json!({
        "Clusters": CLUSTER, "Slot": "6h", "Retention": "keep-daily=3", "Prune": "off", "EventBus": "ops",
        "MaxSkew": "1m", "ForeignSnapshots": "account", "VolumeTags": "a=b", "CopyLabels": "off",
    }));
    for (reader, writer) in [
        ("ConsoleFunction", "BackupFunction"),
        ("PlanFunction", "RestoreFunction"),
    ] {
        let [mut reader_env, mut writer_env] =
            [reader, writer].map(|function| environment(&stack, function));
        let buses = (
            reader_env.remove("EVENT_BUS"),
            writer_env.remove("EVENT_BUS"),
        );
        assert_eq!(buses, (Some(String::new()), Some("ops".to_owned())));
        if reader == "PlanFunction" {
            assert_eq!(writer_env.remove("MODES").as_deref(), Some("all"));
        } else {
            assert_eq!(reader_env.remove("RECOVER_FUNCTION").as_deref(), Some(""));
            assert_eq!(reader_env.remove("STATE_MACHINE").as_deref(), Some(""));
        }
        assert_eq!(reader_env, writer_env);
        assert_eq!(
            stack.properties(reader)["Code"],
            stack.properties(writer)["Code"],
            "both functions should use the same binary"
        );
    }
}

#[test]
fn parameters_are_passed_to_functions() {
    let stack = stack_with_store(json!({
        "Clusters": "a.example.com,b.example.com", "Slot": "30m", "Retention": "keep-daily=3", "Prune": "off",
        "MaxPrune": "7", "MaxSkew": "1m", "Concurrency": "3", "SnapshotRate": "400/20", "EventBus": "ops",
        "SnapshotTags": "CostCenter=42,team=x", "VolumeTags": "CostCenter=43", "CopyLabels": "off", "Docs": DOCS_URL,
        "ExcludeClusters": "ci-*,*.test", "ParkedClusters": "dev-*",
        "Verify": "daily", "Export": "daily", "StoreRegion": "eu-west-1", "StoreKmsKeyArn": STORE_KMS_KEY,
    }));
    let backup_env = json!({
        "CLUSTERS": "a.example.com,b.example.com", "SLOT": "30m", "RETENTION": "keep-daily=3", "PRUNE": "off",
        "MAX_PRUNE": "7", "MAX_SKEW": "1m", "CONCURRENCY": "3", "SNAPSHOT_RATE": "400/20", "EVENT_BUS": "ops",
        "SNAPSHOT_TAGS": "CostCenter=42,team=x", "COPY_LABELS": "off", "DOCS": DOCS_URL,
        "COPY_FROM_REGION": "", "VERIFY": "daily", "EXCLUDE_CLUSTERS": "ci-*,*.test", "PARKED_CLUSTERS": "dev-*",
    });
    assert_eq!(json!(environment(&stack, "BackupFunction")), backup_env);
    let export_env = json!({
        "CLUSTERS": "a.example.com,b.example.com", "CONCURRENCY": "3", "DOCS": DOCS_URL, "EVENT_BUS": "",
        "EXPORT": "daily", "STORE": STORE, "STORE_KMS_KEY": STORE_KMS_KEY, "STORE_REGION": "eu-west-1",
        "EXPORT_STORE": "", "EXPORT_STORE_KMS_KEY": "", "EXCLUDE_CLUSTERS": "ci-*,*.test", "PARKED_CLUSTERS": "dev-*",
    });
    assert_eq!(json!(environment(&stack, "ExportFunction")), export_env);
    let restore_env = environment(&stack, "RestoreFunction");
    let restore = RestoreConfig::read(|name| restore_env.get(name).cloned())
        .unwrap()
        .settings;
    assert_eq!(
        (
            restore.required_tags["CostCenter"].as_str(),
            restore.copy_custom_tags
        ),
        ("43", false)
    );
    assert_eq!(environment(&stack, "VerifyFunction")["VERIFY"], "daily");
    for function in ["BackupFunction", "ExportFunction"] {
        let env = environment(&stack, function);
        configuration(function, &|name| env.get(name).cloned()).unwrap();
    }
}

#[test]
fn copy_parameters_are_passed_to_functions() {
    let stack = stack_with_copy(json!({
        "CopyInterval": "2h", "CopyRetention": "keep-daily=3", "CopyKmsKeyArn": KMS_KEY, "Prune": "off",
        "MaxPrune": "7", "SnapshotRate": "400/20", "SnapshotTags": "team=x", "Verify": "daily",
    }));
    let expected = json!({
        "CLUSTERS": "*", "CONCURRENCY": "16", "DOCS": "", "EVENT_BUS": "", "COPY_FROM_REGION": SOURCE_REGION,
        "COPY_INTERVAL": "2h", "COPY_RETENTION": "keep-daily=3", "COPY_KMS_KEY": KMS_KEY, "PRUNE": "off",
        "MAX_PRUNE": "7", "SNAPSHOT_RATE": "400/20", "SNAPSHOT_TAGS": "team=x", "VERIFY": "daily",
        "EXCLUDE_CLUSTERS": "", "PARKED_CLUSTERS": "",
    });
    assert_eq!(json!(environment(&stack, "CopyFunction")), expected);
    for function in ["BackupFunction", "ConsoleFunction"] {
        let env = environment(&stack, function);
        assert_eq!(env["COPY_FROM_REGION"], SOURCE_REGION, "{function}");
    }
}

/// A template parameter, its environment variable, values that both the template and the code
/// accept, and values that the template rejects before anything is deployed.
type ParameterCase<'a> = (&'a str, &'a str, &'a [&'a str], &'a [&'a str]);

/// Valid and invalid values for each parameter. For `Store`, the template also rejects some values
/// that the code would accept, because the role needs each placeholder exactly once.
const PARAMETER_CASES: [ParameterCase<'static>; 12] = [
    (
        "CopyFromRegion",
        "COPY_FROM_REGION",
        &["eu-west-1", "us-gov-east-1"],
        &["Frankfurt", "eu-west-1a", "eu-west"],
    ),
    (
        "CopyKmsKeyArn",
        "COPY_KMS_KEY",
        &["", KMS_KEY],
        &["alias/etcd"],
    ),
    (
        "Clusters",
        "CLUSTERS",
        &["*", "k8s.example.com", "k8s.local", "a"],
        &["", "k8s.*", "K8s", "a b", "-a", "a."],
    ),
    (
        "ExcludeClusters",
        "EXCLUDE_CLUSTERS",
        &[
            "",
            "k8s.example.com",
            "ci-*",
            "*.ci.example.com",
            "*-pr-*",
            "a",
        ],
        &[
            "*", "**", "*.*", "CI-*", "ci-?", "ci-[0-9]", "a b", "-a", "a.",
        ],
    ),
    (
        "ParkedClusters",
        "PARKED_CLUSTERS",
        &["", "*", "k8s.example.com", "dev-*", "*.dev.example.com"],
        &["Dev-*", "dev-?", "a b", "-a", "a."],
    ),
    (
        "Retention",
        "RETENTION",
        &[
            "keep-last=1",
            "keep-last=3,keep-hourly=24,keep-yearly=2,keep-within=1y2m3d4h",
            "keep-within=7d",
            " keep-last=3, keep-daily=7 ,keep-weekly=4 ",
        ],
        &[
            "",
            "keep-last",
            "keep-last=-1",
            "keep-last=1,",
            "keep-within=7",
            "last=3",
            "keep-last=1 keep-daily=1",
        ],
    ),
    (
        "MaxSkew",
        "MAX_SKEW",
        &["500ms", "5s", "1m", "0s"],
        &["", "5", "-1s", "5 s", "1h30m"],
    ),
    (
        "SnapshotRate",
        "SNAPSHOT_RATE",
        &["100/5", "1/1", "99999/999"],
        &["", "100", "0/5", "100/0", "100/5/s", "1e3/5"],
    ),
    (
        "SnapshotTags",
        "SNAPSHOT_TAGS",
        &[
            "",
            "CostCenter=42",
            "CostCenter=42,team=",
            "url=https://a.example.com/?b=c,a b=c d",
            " a = 1, b=2,",
            "a=1 b=2",
            "a=1;b=2",
            "a='1,2'",
            r#"a=\"1,2\""#,
            "a=“1,2”",
            r#""a,b"=1"#,
            "[{Key=a,Value=1}, {Key=b,Value=2}]",
        ],
        &["CostCenter", "=42", "a=1,2", r#"{"a": "1"}"#],
    ),
    (
        "EventBus",
        "EVENT_BUS",
        &[
            "",
            "default",
            "ops/etcd.bus_1-a",
            "arn:aws:events:eu-central-1:123456789012:event-bus/ops",
        ],
        &[
            "a bus",
            "arn:aws:sns:eu-central-1:123456789012:x",
            "arn:aws:events:eu-central-1:1:event-bus/ops",
        ],
    ),
    (
        "Store",
        "STORE",
        &[
            STORE,
            "s3://b.1/{cluster}/{etcd_cluster}",
            "s3://bucket/a/b-c/x.{etcd_cluster}_y/of/{cluster}/z",
        ],
        &[
            "s3://backups",
            "s3://ab/{cluster}/{etcd_cluster}",
            "s3://Backups/{cluster}/{etcd_cluster}",
            "https://backups/{cluster}/{etcd_cluster}",
            "s3://backups{cluster}/{etcd_cluster}",
            "s3://backups/{cluster}/main",
            "s3://backups/{etcd_cluster}",
            "s3://backups/{cluster}-{etcd_cluster}",
            "s3://backups/{cluster}/{etcd_cluster}/{cluster}",
            "s3://backups/{cluster}/../{etcd_cluster}",
            "s3://backups/{cluster}//{etcd_cluster}",
            "s3://backups/{cluster}/{etcd_cluster}/",
            "s3://backups/*/{cluster}/{etcd_cluster}",
            "s3://backups/${cluster}/{etcd_cluster}",
            "s3://backups/{cluster}/{etcd_cluster} ",
        ],
    ),
    (
        "StoreRegion",
        "STORE_REGION",
        &["eu-west-1", "us-gov-east-1"],
        &["Frankfurt", "eu-west-1a", "eu-west"],
    ),
];

#[test]
fn code_accepts_all_values_that_template_accepts() {
    for (parameter, variable, good, bad) in PARAMETER_CASES {
        for value in good {
            assert!(
                accepts(parameter, value),
                "{parameter} should accept `{value}`"
            );
            config_with_variable(variable, value).unwrap();
        }
        assert!(
            !bad.iter().any(|value| accepts(parameter, value)),
            "{parameter}: {bad:?}"
        );
    }
    let parameters = TemplateStack::with_defaults().template("Parameters");
    assert_eq!(
        parameters["VolumeTags"]["AllowedPattern"],
        parameters["SnapshotTags"]["AllowedPattern"]
    );
    assert_eq!(
        parameters["CopyRetention"]["AllowedPattern"],
        parameters["Retention"]["AllowedPattern"]
    );
    for (parameter, variable) in [
        ("CopyInterval", "COPY_INTERVAL"),
        ("CopyLabels", "COPY_LABELS"),
        ("Export", "EXPORT"),
        ("ForeignSnapshots", "FOREIGN_SNAPSHOTS"),
        ("Prune", "PRUNE"),
        ("Slot", "SLOT"),
        ("Verify", "VERIFY"),
    ] {
        for value in parameters[parameter]["AllowedValues"].as_array().unwrap() {
            config_with_variable(variable, value.as_str().unwrap()).unwrap();
        }
        let refused = config_with_variable(variable, "weekly")
            .unwrap_err()
            .to_string();
        assert!(refused.starts_with(&format!("{variable}: ")), "{refused}");
    }
    for (parameter, variable) in [("MaxPrune", "MAX_PRUNE"), ("Concurrency", "CONCURRENCY")] {
        for (limit, beyond) in [("MinValue", -1), ("MaxValue", 1)] {
            let bound = parameters[parameter][limit].as_i64().unwrap();
            assert!(
                config_with_variable(variable, &bound.to_string()).is_ok(),
                "{parameter} {bound}"
            );
            assert!(
                config_with_variable(variable, &(bound + beyond).to_string()).is_err(),
                "{parameter}"
            );
        }
    }
}

#[test]
fn template_accepts_every_retention_rule() {
    let refused = config_with_variable("RETENTION", "keep")
        .unwrap_err()
        .to_string();
    let all = refused
        .split("is not one of ")
        .nth(1)
        .unwrap()
        .replace("=N, ", "=3,");
    assert!(
        config_with_variable("RETENTION", &all).is_ok() && accepts("Retention", &all),
        "{all}"
    );
}

/// In `Slot` and `MaxSkew`, the same letter means minutes.
#[test]
fn retention_description_explains_the_unit_m() {
    let retention = &TemplateStack::with_defaults().template("Parameters")["Retention"];
    assert!(
        retention["Description"]
            .to_string()
            .contains("m means months")
    );
}

#[test]
fn code_signing_applies_to_all_functions_when_configured() {
    let signed = stack_with_copy(json!({"CodeSigningConfigArn": CODE_SIGNING_ARN}));
    for (stack, expected) in [
        (&signed, json!(CODE_SIGNING_ARN)),
        (&stack_with_copy(json!({})), Value::Null),
    ] {
        for (function, properties) in stack.resources_of_type("AWS::Lambda::Function") {
            assert_eq!(properties["CodeSigningConfigArn"], expected, "{function}");
        }
    }
}

#[test]
fn patterns_reject_malformed_arns_and_addresses() {
    let key = "arn:aws:kms:eu-central-1:123456789012:key/mrk-1234";
    for (parameter, good, bad) in [
        (
            "AlarmEmail",
            ["", "on.call@example.com"],
            ["on call@example.com", "example.com"],
        ),
        (
            "AlarmTopicArn",
            ["", "arn:aws-cn:sns:cn-north-1:123456789012:on_call-1"],
            ["oncall", key],
        ),
        (
            "KmsKeyArns",
            ["", key],
            [
                "alias/etcd",
                "arn:aws:kms:eu-central-1:123456789012:alias/etcd",
            ],
        ),
        (
            "StoreKmsKeyArn",
            ["", key],
            [
                "alias/etcd",
                "arn:aws:kms:eu-central-1:123456789012:alias/etcd",
            ],
        ),
        (
            "PermissionsBoundaryArn",
            ["", "arn:aws:iam::aws:policy/PowerUserAccess"],
            ["bound", key],
        ),
        (
            "CodeSigningConfigArn",
            ["", CODE_SIGNING_ARN],
            ["csc-0123456789abcdef0", key],
        ),
        ("NamePrefix", ["etcd-volume-backup", "e"], ["", "2nd"]),
        ("Docs", ["", DOCS_URL], ["https://example.com", "docs/"]),
        ("Store", ["", STORE], ["backups", "s3://"]),
    ] {
        assert!(
            good.iter().all(|value| accepts(parameter, value)),
            "{parameter}: {good:?}"
        );
        assert!(
            !bad.iter().any(|value| accepts(parameter, value)),
            "{parameter}: {bad:?}"
        );
    }
}
