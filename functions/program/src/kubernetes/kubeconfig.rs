//! Finds the cluster and the credentials where kubectl finds them.

use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::{env, fs};

use http::HeaderValue;
use kube::Config;
use kube::config::{KubeConfigOptions, Kubeconfig, KubeconfigError, NamedContext};
use secrecy::ExposeSecret;

/// A context of the kubeconfig.
pub(super) struct Context {
    pub(super) name: String,
    pub(super) config: Config,
}

/// The context with this name, or the current one. The error quotes nothing of a file.
///
/// A Pod's own service account is never used: it belongs to a cluster that nobody has named.
pub(super) async fn load(file: Option<&Path>, context: Option<&str>) -> Result<Context, String> {
    let files = match file {
        Some(file) => vec![file.to_owned()],
        None => usual_files()?,
    };
    let kubeconfig = merged(&files)?;
    let name = context
        .or(kubeconfig.current_context.as_deref())
        .unwrap_or_default()
        .to_owned();
    let Some(chosen) = kubeconfig
        .contexts
        .iter()
        .find(|context| context.name == name)
    else {
        return Err(no_such_context(&kubeconfig, &name));
    };
    let has_own_proxy = own_proxy(&kubeconfig, chosen).is_some();

    let options = KubeConfigOptions {
        context: Some(name.clone()),
        ..KubeConfigOptions::default()
    };
    let about_context = |why: String| format!("the context `{name}` of the kubeconfig: {why}");
    let config = Config::from_custom_kubeconfig(kubeconfig, &options).await;
    let mut config = config.map_err(|error| about_context(error.to_string()))?;
    mend(&mut config).map_err(about_context)?;
    // Go's `ProxyFromEnvironment` passes over this machine, where a tunnel to the cluster may
    // begin.
    if !has_own_proxy && config.cluster_url.host().is_some_and(is_this_machine) {
        config.proxy_url = None;
    }
    Ok(Context { name, config })
}

fn merged(files: &[PathBuf]) -> Result<Kubeconfig, String> {
    let mut merged = Kubeconfig::default();
    for path in files {
        merged = Kubeconfig::read_from(path)
            .and_then(|more| merged.merge(more))
            .map_err(|error| about_file(path, error))?;
    }
    Ok(merged)
}

fn about_file(path: &Path, error: KubeconfigError) -> String {
    let path = path.display();
    match error {
        // The parser would show the lines around the mistake, with their tokens.
        KubeconfigError::Parse(error) => match error.location() {
            Some(location) => format!("{path} is no kubeconfig (line {})", location.line()),
            None => format!("{path} is no kubeconfig"),
        },
        KubeconfigError::ReadConfig(error, _) => format!("{path}: {error}"),
        error => format!("{path}: {error}"),
    }
}

/// The name is empty if neither a flag nor a file names a context.
fn no_such_context(kubeconfig: &Kubeconfig, name: &str) -> String {
    let which = if name.is_empty() {
        "current context".to_owned()
    } else {
        format!("context `{name}`")
    };
    let names: Vec<&str> = kubeconfig
        .contexts
        .iter()
        .map(|context| context.name.as_str())
        .collect();
    format!(
        "the kubeconfig has no {which}. --context takes one of these: {}",
        names.join(", ")
    )
}

/// The proxy that the kubeconfig itself names for this context, and not the environment.
fn own_proxy<'k>(kubeconfig: &'k Kubeconfig, context: &NamedContext) -> Option<&'k str> {
    let name = &context.context.as_ref()?.cluster;
    let named = kubeconfig
        .clusters
        .iter()
        .find(|cluster| cluster.name == *name)?;
    named.cluster.as_ref()?.proxy_url.as_deref()
}

/// Takes a token without the line end after it, as kubectl does, and refuses what would make `kube`
/// panic.
fn mend(config: &mut Config) -> Result<(), String> {
    if config.cluster_url.scheme().is_none() {
        return Err("its `server` must begin with https://".to_owned());
    }
    let user = &mut config.auth_info;
    let token = match (user.token_file.take(), user.token.take()) {
        (Some(path), _) => fs::read_to_string(&path).map_err(|error| format!("{path}: {error}"))?,
        (None, Some(token)) => token.expose_secret().to_owned(),
        (None, None) => return Ok(()),
    };
    let token = token.trim();
    if HeaderValue::from_str(token).is_err() {
        return Err("its token has a line end or another control character".to_owned());
    }
    if !token.is_empty() {
        user.token = Some(token.into());
    }
    Ok(())
}

/// The files of `$KUBECONFIG`, or else the one in the home folder. kubectl passes over those that
/// do not exist.
fn usual_files() -> Result<Vec<PathBuf>, String> {
    let all: Vec<PathBuf> = match env::var_os("KUBECONFIG") {
        Some(list) if !list.is_empty() => env::split_paths(&list).collect(),
        _ => Vec::from_iter(env::home_dir().map(|home| home.join(".kube/config"))),
    };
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
