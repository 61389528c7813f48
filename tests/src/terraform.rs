//! Runs the real Terraform, if installed, to validate the model in `kops_volumes::terraform`.

use std::path::Path;
use std::process::Command;

use kops_volumes::KopsVolumeSpec;
use kops_volumes::terraform::address;
use serde_json::{Map, Value, json};

use crate::{LocalAccount, REGION, wait};

/// Runs `terraform plan` for the given volumes and returns its summary line. `imported` lists the
/// resource addresses and volume IDs in the state.
pub fn plan(
    account: &LocalAccount,
    wanted: &[KopsVolumeSpec],
    imported: &[(&str, &str)],
) -> String {
    let directory = Path::new(env!("CARGO_MANIFEST_DIR"))
        .join("../target/terraform")
        .join(account.id());
    std::fs::create_dir_all(&directory).expect("the directory should be created");
    let configuration = configuration(account, wanted, imported).to_string();
    std::fs::write(directory.join("main.tf.json"), configuration)
        .expect("the file should be writable");
    run(&directory, &["init", "-no-color"]);
    let stdout = run(&directory, &["plan", "-no-color"]);
    let summary = stdout
        .lines()
        .find(|line| line.starts_with("Plan: ") || line.starts_with("No changes."));
    summary.unwrap_or_else(|| panic!("{stdout}")).to_owned()
}

fn run(directory: &Path, arguments: &[&str]) -> String {
    let mut terraform = Command::new("terraform");
    terraform.args(arguments).current_dir(directory);
    let output = wait::blocking("Terraform exits", || terraform.output())
        .expect("terraform should be on the PATH");
    let stdout = String::from_utf8_lossy(&output.stdout).into_owned();
    assert!(
        output.status.success(),
        "terraform {arguments:?}: {stdout}{}",
        String::from_utf8_lossy(&output.stderr)
    );
    stdout
}

/// Builds the configuration that kops would write, with the provider pointed at simulated AWS.
fn configuration(
    account: &LocalAccount,
    wanted: &[KopsVolumeSpec],
    imported: &[(&str, &str)],
) -> Value {
    let resource = |volume: &KopsVolumeSpec| {
        let mut attributes = json!({
            "availability_zone": volume.zone, "size": volume.size_gib, "type": volume.volume_type,
            "encrypted": volume.encrypted, "tags": volume.tags,
        });
        for (name, value) in [("iops", volume.iops), ("throughput", volume.throughput)] {
            if let Some(value) = value {
                attributes[name] = json!(value);
            }
        }
        let name = address(volume)
            .trim_start_matches("aws_ebs_volume.")
            .to_owned();
        (name, attributes)
    };
    let imported = imported
        .iter()
        .map(|(address, id)| json!({"to": address, "id": id}));
    json!({
        "terraform": {"required_providers": {"aws": {"source": "hashicorp/aws"}}},
        "provider": {"aws": {
            "region": REGION, "access_key": account.id(), "secret_key": "local", "endpoints": [{"ec2": account.url()}],
            "skip_credentials_validation": true, "skip_requesting_account_id": true, "skip_metadata_api_check": true,
        }},
        "resource": {"aws_ebs_volume": wanted.iter().map(resource).collect::<Map<_, _>>()},
        "import": imported.collect::<Vec<_>>(),
    })
}
