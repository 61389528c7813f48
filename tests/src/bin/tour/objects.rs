//! Somebody has deleted a namespace. Its objects come out of the last snapshot that has them.

use scenarios::disk::of_objects;
use scenarios::terminal::Terminal;
use scenarios::{Kops, LocalAws};

use crate::Demo;
use crate::text::{item, paragraph, promise};

const CLUSTER: &str = "shop.example.com";
const BEFORE: &str = "2026-11-23T14:00:00Z";
const AFTER: &str = "2026-11-23T15:00:00Z";

pub(crate) async fn show() -> Demo {
    let account = LocalAws::account();
    let cluster = Kops::cluster(CLUSTER)
        .etcd(["main"])
        .single_master()
        .create(&account)
        .await;
    for (slot, when) in [(BEFORE, "before"), (AFTER, "after")] {
        for snapshot in cluster.past_point("main", slot).await.values() {
            account.put_disk(snapshot, &of_objects(when)).await;
        }
    }
    account.forget_calls().await;
    let shell = Terminal::of(&account).beside_this();
    let run = async |arguments: String| {
        paragraph(&format!("$ etcd-backup {arguments}"));
        let ran = shell.run(&arguments).await;
        if ran.code == 0 {
            Ok(ran.out)
        } else {
            Err(format!("{arguments}: {}", ran.err))
        }
    };
    let found = run(format!(
        "objects find --cluster {CLUSTER} --kind namespace --name payments"
    ))
    .await?;
    promise(
        found.contains(BEFORE),
        &format!("the recovery point of {BEFORE} still has it"),
    )?;
    println!();
    let get = format!(
        "objects get --cluster {CLUSTER} --recovery-point {BEFORE} --namespace payments --secrets"
    );
    let yaml = run(get).await?;
    println!();
    for object in yaml.split("---\n").skip(1) {
        let line = |name: &str| {
            object
                .lines()
                .find_map(|line| line.trim_start().strip_prefix(name))
                .unwrap_or_default()
        };
        item("-", &format!("{} {}", line("kind: "), line("name: ")));
    }
    println!();
    promise(
        yaml.contains("kind: Deployment"),
        "`kubectl apply` would make all of them again",
    )?;
    promise(
        account.writes().await.is_empty(),
        "nothing was changed in AWS, and no control-plane node was stopped",
    )
}
