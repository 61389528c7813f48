//! An unmodified `moto_server`, as people use to try an AWS tool without an account.

use std::process::Stdio;
use std::sync::atomic::{AtomicU64, Ordering};

use tokio::io::{AsyncBufReadExt, BufReader};
use tokio::process::{Child, Command};

use crate::local_aws::python;
use crate::{LocalAccount, wait};

/// A server that runs in real time until it is dropped.
pub struct MotoServer {
    /// The server's only account. moto has no control API, so only SDK calls work.
    pub account: LocalAccount,
    _process: Child,
}

impl MotoServer {
    /// Starts a server on a free port.
    pub async fn start() -> Self {
        // moto ignores the access key, but each `TestShell` names its directory after it.
        static NEXT_KEY: AtomicU64 = AtomicU64::new(1);
        // `-I` keeps this repository's Python modules off the import path.
        let mut process = Command::new(python())
            .args([
                "-I",
                "-m",
                "moto.server",
                "--host",
                "127.0.0.1",
                "--port",
                "0",
            ])
            .stdout(Stdio::null())
            .stderr(Stdio::piped())
            .kill_on_drop(true)
            .spawn()
            .expect("Python should start");
        let mut log = BufReader::new(process.stderr.take().expect("stderr should be piped"));
        let url = wait::with_timeout("moto has started", async {
            let mut output = String::new();
            loop {
                let bytes = log
                    .read_line(&mut output)
                    .await
                    .expect("the log should be UTF-8");
                assert!(bytes > 0, "moto should start, but it exited: {output}");
                if let Some((_, url)) = output.split_once("Running on ") {
                    return url.trim().to_owned();
                }
            }
        })
        .await;
        // moto logs every request, and would block on a full pipe.
        tokio::spawn(async move { tokio::io::copy(&mut log, &mut tokio::io::sink()).await });
        let key = format!("moto{}", NEXT_KEY.fetch_add(1, Ordering::Relaxed));
        Self {
            account: LocalAccount::new(&url, &key),
            _process: process,
        }
    }
}
