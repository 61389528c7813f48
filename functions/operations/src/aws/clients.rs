//! Settings shared by all AWS clients: endpoint, timeouts and retries.

use std::time::Duration;

pub use aws_config::SdkConfig;
use aws_config::environment::EnvironmentVariableRegionProvider;
use aws_config::identity::IdentityCache;
use aws_config::imds::region::ImdsRegionProvider;
use aws_config::meta::region::RegionProviderChain;
use aws_config::profile::{ProfileFileCredentialsProvider, ProfileFileRegionProvider};
use aws_config::provider_config::ProviderConfig;
use aws_config::retry::RetryConfig;
use aws_config::timeout::TimeoutConfig;
use aws_config::{BehaviorVersion, ConfigLoader, Region};
use aws_sdk_ec2::config::SharedHttpClient;
use aws_smithy_http_client::proxy::ProxyConfig;
use aws_smithy_http_client::tls::rustls_provider::CryptoMode;
use aws_smithy_http_client::tls::{Provider, TlsContext, TrustStore};
use aws_smithy_http_client::{Builder, Connector, pool};
use etcd_backup_contract::advice::Text;

use crate::aws::credentials;
use crate::aws::error::format_error_chain;
use crate::aws::profile::Profile;

/// Timeout for one attempt at an EC2 call. EC2 usually responds within a second or two, or several
/// seconds when listing a thousand snapshots.
const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(15);
/// Timeout for a whole call, including retries and backoff.
const CALL_TIMEOUT: Duration = Duration::from_mins(1);
const MAX_ATTEMPTS: u32 = 5;
const CONNECT_TIMEOUT: Duration = Duration::from_secs(3);
/// Timeout for loading credentials. It is short because Lambda provides them in the environment,
/// and other sources are local.
const CREDENTIALS_TIMEOUT: Duration = Duration::from_secs(5);
/// Idle time before TCP keepalive probes start. A NAT gateway drops connections that are idle for
/// 350 s, and a function may take longer than that to respond.
const TCP_KEEPALIVE: Duration = Duration::from_mins(1);

/// Loads the SDK configuration from the environment, including the region, credentials,
/// `AWS_ENDPOINT_URL` (for a local AWS) and `HTTPS_PROXY`.
///
/// The timeouts suit EC2, and other clients override them. Non-idempotent calls disable retries
/// individually.
pub async fn load() -> SdkConfig {
    config_loader(http_client(), CREDENTIALS_TIMEOUT)
        .load()
        .await
}

/// Loads the SDK configuration for the CLI, with the user's profile, region and trust store.
///
/// The credentials timeout is longer, because credentials may come from a helper program or a
/// remote service. Fails with an explanation if anything needed for the first call is missing.
pub async fn load_for_cli(
    profile: &Profile,
    region: Option<&str>,
    trust_store: TrustStore,
) -> Result<SdkConfig, Text> {
    let http = keepalive_http_client(trust_store)
        .map_err(|error| format!("Cannot connect: {}", format_error_chain(error.as_ref())))?;
    let config = ProviderConfig::without_region().with_http_client(http.clone());
    // Build the region provider chain manually, because the SDK's default chain would query
    // instance metadata without an HTTP client.
    let profile_region = profile.name().into_iter().fold(
        ProfileFileRegionProvider::builder(),
        aws_config::profile::region::Builder::profile_name,
    );
    let regions =
        RegionProviderChain::first_try(region.map(|region| Region::new(region.to_owned())))
            .or_else(EnvironmentVariableRegionProvider::new())
            .or_else(profile_region.build())
            .or_else(ImdsRegionProvider::builder().configure(&config).build());
    let region = regions.region().await;
    let mut loader = config_loader(http, CALL_TIMEOUT).region(region.clone());
    if let Some(name) = profile.name() {
        loader = loader.profile_name(name);
    }
    if let Profile::FromFlag(name) = profile {
        // Prefer an explicit profile to credentials in the environment, as the AWS CLI does.
        let credentials =
            ProfileFileCredentialsProvider::builder().configure(&config.with_region(region));
        loader = loader.credentials_provider(credentials.profile_name(name).build());
    }
    let sdk_config = credentials::prefetch(loader.load().await, profile).await?;
    if sdk_config.region().is_none() {
        let reason =
            "No region is configured: add --region, or set AWS_REGION or the profile's region";
        return Err(reason.into());
    }
    Ok(sdk_config)
}

/// Builds an HTTP client with TCP keepalive, so that connections survive long waits. Only the SDK's
/// connection pool exposes this option.
fn keepalive_http_client(
    trust_store: TrustStore,
) -> Result<SharedHttpClient, Box<dyn std::error::Error>> {
    let pool = pool::ConnectionPool::builder()
        .proxy_config(ProxyConfig::from_env())
        .tcp_keepalive(TCP_KEEPALIVE);
    let tls = TlsContext::builder()
        .with_trust_store(trust_store)
        .build()?;
    let pool = pool
        .tls_provider(Provider::Rustls(CryptoMode::Ring))
        .tls_context(tls)
        .build_https()?;
    Ok(SharedHttpClient::new(pool::Client::new(&pool)?))
}

/// Returns the caller's AWS account ID. Requires no IAM permissions.
pub async fn account_id(config: &SdkConfig) -> Option<String> {
    aws_sdk_sts::Client::new(config)
        .get_caller_identity()
        .send()
        .await
        .ok()?
        .account
}

fn config_loader(http: SharedHttpClient, credentials_timeout: Duration) -> ConfigLoader {
    aws_config::defaults(BehaviorVersion::latest())
        .http_client(http)
        .retry_config(RetryConfig::standard().with_max_attempts(MAX_ATTEMPTS))
        .timeout_config(timeouts(ATTEMPT_TIMEOUT, CALL_TIMEOUT))
        .identity_cache(
            IdentityCache::lazy()
                .load_timeout(credentials_timeout)
                .build(),
        )
}

/// Builds an HTTP client equivalent to the SDK's default.
#[must_use]
pub fn http_client() -> SharedHttpClient {
    Builder::new().build_with_connector_fn(|settings, components| {
        let mut connector = Connector::builder().proxy_config(ProxyConfig::from_env());
        connector.set_connector_settings(settings.cloned());
        if let Some(components) = components {
            connector.set_sleep_impl(components.sleep_impl());
        }
        connector
            .tls_provider(Provider::Rustls(CryptoMode::Ring))
            .build()
    })
}

/// Builds a timeout configuration from the limits for one attempt and for a whole call with
/// retries. Neither covers reading a streamed body.
#[must_use]
pub fn timeouts(attempt: Duration, call: Duration) -> TimeoutConfig {
    TimeoutConfig::builder()
        .connect_timeout(CONNECT_TIMEOUT)
        .operation_attempt_timeout(attempt)
        .operation_timeout(call)
        .build()
}
