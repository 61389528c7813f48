//! Locates and runs real etcd binaries.

use std::path::{Path, PathBuf};
use std::process::{Child, Command};
use std::sync::atomic::{AtomicU16, Ordering};

use crate::gateway::{GatewayClient, host};

#[derive(Clone)]
pub(crate) struct EtcdBinary {
    path: PathBuf,
    /// The minor version of etcd 3.
    pub(crate) minor: u8,
}

impl EtcdBinary {
    /// Returns the etcd 3 binary that `make test-etcd` provides for this minor version.
    pub(crate) fn for_minor_version(minor: u8) -> Self {
        let variable = match minor {
            4 => "ETCD".to_owned(),
            _ => format!("ETCD_3_{minor}"),
        };
        let path = std::env::var_os(variable).expect("`make test-etcd` should set etcd's path");
        Self {
            path: path.into(),
            minor,
        }
    }

    pub(crate) fn command(&self, data_dir: &Path, ports: EtcdPorts) -> Command {
        let (client, peer) = (url(ports.client), url(ports.peer));
        let mut command = Command::new(&self.path);
        command
            // etcd treats every environment variable that starts with `ETCD_` as an option.
            .env_clear()
            .arg("--data-dir")
            .arg(data_dir)
            .args(["--listen-client-urls", &client])
            .args(["--advertise-client-urls", &client])
            .args(["--listen-peer-urls", &peer])
            .args(["--initial-advertise-peer-urls", &peer]);
        command
    }

    /// Returns a command for the `etcdutl` binary in the same directory, which ships since 3.5.
    pub(crate) fn etcdutl(&self) -> Command {
        Command::new(self.path.with_file_name("etcdutl"))
    }

    pub(crate) fn gateway(&self, ports: EtcdPorts) -> GatewayClient {
        GatewayClient {
            port: ports.client,
            api: if self.minor < 4 { "v3alpha" } else { "v3" },
        }
    }
}

#[derive(Clone, Copy)]
pub(crate) struct EtcdPorts {
    pub(crate) client: u16,
    pub(crate) peer: u16,
}

impl EtcdPorts {
    /// Allocates ports that no other test uses, so that etcd can restart on them.
    pub(crate) fn allocate() -> Self {
        static NEXT_PORT: AtomicU16 = AtomicU16::new(20_000);
        let client = NEXT_PORT.fetch_add(2, Ordering::Relaxed);
        Self {
            client,
            peer: client + 1,
        }
    }
}

pub(crate) fn url(port: u16) -> String {
    format!("http://{}:{port}", host())
}

pub(crate) fn signal(process: &Child, signal: &str) {
    let command = format!("kill -{signal} {}", process.id());
    let status = Command::new("sh").args(["-c", &command]).status();
    assert!(status.expect("the shell should start").success());
}
