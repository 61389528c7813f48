//! Finds the cluster and the credentials where kubectl finds them.

use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::{env, fs};

use http::HeaderValue;
use kube::Config;
use kube::config::{KubeConfigOptions, Kubeconfig, KubeconfigError};
use secrecy::ExposeSecret;

/// The name of the context, and its settings. The error quotes nothing of a file.
///
/// A Pod's own service account is never used: it belongs to a cluster that nobody has named.
pub(super) async fn load(
    file: Option<&Path>,
    context: Option<&str>,
) -> Result<(String, Config), String> {
    let mut merged = Kubeconfig::default();
    for path in file.map_or_else(usual_files, |file| Ok(vec![file.to_owned()]))? {
        let of_file = |error| match error {
            // The parser would show the lines around the mistake, with their tokens.
            KubeconfigError::Parse(error) => {
                let line = error
                    .location()
                    .map(|at| format!(" (line {})", at.line()))
                    .unwrap_or_default();
                format!("{} is no kubeconfig{line}", path.display())
            }
            KubeconfigError::ReadConfig(error, _) => format!("{}: {error}", path.display()),
            error => format!("{}: {error}", path.display()),
        };
        merged = Kubeconfig::read_from(&path)
            .and_then(|more| merged.merge(more))
            .map_err(of_file)?;
    }
    let name = context
        .or(merged.current_context.as_deref())
        .unwrap_or_default()
        .to_owned();
    let Some(chosen) = merged.contexts.iter().find(|one| one.name == name) else {
        let names: Vec<&str> = merged
            .contexts
            .iter()
            .map(|one| one.name.as_str())
            .collect();
        let which = if name.is_empty() {
            "current context".to_owned()
        } else {
            format!("context `{name}`")
        };
        return Err(format!(
            "the kubeconfig has no {which}. --context takes one of these: {}",
            names.join(", ")
        ));
    };
    let cluster = merged.clusters.iter().find(|one| {
        chosen
            .context
            .as_ref()
            .is_some_and(|it| it.cluster == one.name)
    });
    let has_own_proxy = cluster
        .and_then(|one| one.cluster.as_ref()?.proxy_url.as_ref())
        .is_some();
    let options = KubeConfigOptions {
        context: Some(name.clone()),
        ..KubeConfigOptions::default()
    };
    let config = Config::from_custom_kubeconfig(merged, &options).await;
    let mut config =
        config.map_err(|error| format!("the context `{name}` of the kubeconfig: {error}"))?;
    mend(&mut config).map_err(|why| format!("the context `{name}` of the kubeconfig: {why}"))?;
    // Go's `ProxyFromEnvironment` passes over this machine, where a tunnel to the cluster may
    // begin.
    if !has_own_proxy && config.cluster_url.host().is_some_and(is_this_machine) {
        config.proxy_url = None;
    }
    Ok((name, config))
}

/// Takes a token without the line end after it, as kubectl does, and refuses what would make `kube`
/// panic.
fn mend(
    Config {
        cluster_url,
        auth_info: user,
        ..
    }: &mut Config,
) -> Result<(), String> {
    if cluster_url.scheme().is_none() {
        return Err("its `server` must begin with https://".to_owned());
    }
    let in_file = user
        .token_file
        .take()
        .map(|path| fs::read_to_string(&path).map_err(|error| format!("{path}: {error}")));
    let token = in_file
        .transpose()?
        .or_else(|| Some(user.token.as_ref()?.expose_secret().to_owned()));
    let token = token
        .as_deref()
        .map(str::trim)
        .filter(|token| !token.is_empty());
    if token.is_some_and(|token| HeaderValue::from_str(token).is_err()) {
        return Err("its token has a line end or another control character".to_owned());
    }
    user.token = token.map(Into::into);
    Ok(())
}

/// kubectl passes over those that do not exist.
fn usual_files() -> Result<Vec<PathBuf>, String> {
    let listed = env::var_os("KUBECONFIG")
        .filter(|list| !list.is_empty())
        .map(|it| env::split_paths(&it).collect());
    let all: Vec<PathBuf> = listed.unwrap_or_else(|| {
        env::home_dir()
            .iter()
            .map(|it| it.join(".kube/config"))
            .collect()
    });
    let found: Vec<PathBuf> = all.iter().filter(|path| path.exists()).cloned().collect();
    if found.is_empty() {
        let tried: Vec<String> = all.iter().map(|path| path.display().to_string()).collect();
        let tried = tried.join(", ");
        return Err(format!(
            "there is no kubeconfig in {tried}. Name one with --kubeconfig, or run `kops export \
             kubeconfig --admin`"
        ));
    }
    Ok(found)
}

fn is_this_machine(host: &str) -> bool {
    host == "localhost"
        || host
            .trim_matches(['[', ']'])
            .parse::<IpAddr>()
            .is_ok_and(|address| address.is_loopback())
}
