//! The common settings of all clients: the endpoint, the time-outs and the number of attempts.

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
use crate::aws::error::causes;
use crate::aws::profile::Profile;

/// How long EC2 may take for one attempt. It usually answers within a second or two, and within
/// some seconds if it lists a thousand snapshots.
const ATTEMPT: Duration = Duration::from_secs(15);
/// How long all attempts of a call may take together, including the pauses between them.
const CALL: Duration = Duration::from_mins(1);
const ATTEMPTS: u32 = 5;
const CONNECT: Duration = Duration::from_secs(3);
/// Lambda provides credentials in the environment. Other sources are on the same machine.
const CREDENTIALS: Duration = Duration::from_secs(5);
/// After this silence, TCP asks whether the other side is still there. A NAT gateway drops a
/// connection that is silent for 350 s, and a function may take longer to answer.
const KEEP_ALIVE: Duration = Duration::from_mins(1);

/// Region, credentials and endpoint come from the environment, so `AWS_ENDPOINT_URL` can direct
/// everything to a local AWS, and `HTTPS_PROXY` through a proxy. The time-outs are those for EC2;
/// the other clients set their own. Calls that must not be repeated blindly switch off retries
/// themselves.
pub async fn load() -> SdkConfig {
    settings(http(), CREDENTIALS).load().await
}

/// The same for a person, with the profile and the region that she names, and the authorities that
/// she trusts. Her credentials can come from a program or from another service, which takes longer.
/// The error says what is missing for the first call.
pub async fn load_for(
    profile: &Profile,
    region: Option<&str>,
    trusted: TrustStore,
) -> Result<SdkConfig, Text> {
    let http = patient_http(trusted)
        .map_err(|error| format!("Cannot connect: {}", causes(error.as_ref())))?;
    let config = ProviderConfig::without_region().with_http_client(http.clone());
    // The SDK's own chain would ask the instance without any HTTP client.
    let of_profile = profile.name().into_iter().fold(
        ProfileFileRegionProvider::builder(),
        aws_config::profile::region::Builder::profile_name,
    );
    let regions =
        RegionProviderChain::first_try(region.map(|region| Region::new(region.to_owned())))
            .or_else(EnvironmentVariableRegionProvider::new())
            .or_else(of_profile.build())
            .or_else(ImdsRegionProvider::builder().configure(&config).build());
    let region = regions.region().await;
    let mut settings = settings(http, CALL).region(region.clone());
    if let Some(name) = profile.name() {
        settings = settings.profile_name(name);
    }
    if let Profile::OfFlag(name) = profile {
        // Otherwise the credentials of the environment would come first. The AWS CLI prefers the
        // profile too.
        let credentials =
            ProfileFileCredentialsProvider::builder().configure(&config.with_region(region));
        settings = settings.credentials_provider(credentials.profile_name(name).build());
    }
    let loaded = credentials::fetch(settings.load().await, profile).await?;
    if loaded.region().is_none() {
        let why =
            "No region is configured: add --region, or set AWS_REGION or the profile's region";
        return Err(why.into());
    }
    Ok(loaded)
}

/// Connections that survive a long wait. Only the SDK's pool can ask for that.
fn patient_http(trusted: TrustStore) -> Result<SharedHttpClient, Box<dyn std::error::Error>> {
    let pool = pool::ConnectionPool::builder()
        .proxy_config(ProxyConfig::from_env())
        .tcp_keepalive(KEEP_ALIVE);
    let tls = TlsContext::builder().with_trust_store(trusted).build()?;
    let pool = pool
        .tls_provider(Provider::Rustls(CryptoMode::Ring))
        .tls_context(tls)
        .build_https()?;
    Ok(SharedHttpClient::new(pool::Client::new(&pool)?))
}

/// The account of the credentials. Everybody may ask for it.
pub async fn account(config: &SdkConfig) -> Option<String> {
    aws_sdk_sts::Client::new(config)
        .get_caller_identity()
        .send()
        .await
        .ok()?
        .account
}

fn settings(http: SharedHttpClient, credentials: Duration) -> ConfigLoader {
    aws_config::defaults(BehaviorVersion::latest())
        .http_client(http)
        .retry_config(RetryConfig::standard().with_max_attempts(ATTEMPTS))
        .timeout_config(timeouts(ATTEMPT, CALL))
        .identity_cache(IdentityCache::lazy().load_timeout(credentials).build())
}

/// The connections, as the SDK would make them by default.
#[must_use]
pub fn http() -> SharedHttpClient {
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

/// How long a client waits for one attempt, and for a whole call with its retries. The time for a
/// streamed body is not included.
pub(crate) fn timeouts(attempt: Duration, call: Duration) -> TimeoutConfig {
    TimeoutConfig::builder()
        .connect_timeout(CONNECT)
        .operation_attempt_timeout(attempt)
        .operation_timeout(call)
        .build()
}
