//! Reads and writes the blocks of a snapshot through the EBS direct APIs, without a volume or an
//! instance.

use std::collections::BTreeMap;
use std::time::Duration;

use aws_sdk_ebs::Client;
use aws_sdk_ebs::config::Builder;
use aws_sdk_ebs::config::http::HttpResponse;
use aws_sdk_ebs::error::{ProvideErrorMetadata, SdkError};
use aws_sdk_ebs::operation::get_snapshot_block::GetSnapshotBlockError;
use aws_sdk_ebs::primitives::ByteStream;
use aws_sdk_ebs::types::{
    AccessDeniedExceptionReason, ChecksumAlgorithm, ResourceNotFoundExceptionReason, Tag,
    ValidationExceptionReason,
};
use bytes::Bytes;
use etcd_backup_core::model::ec2::ids::SnapshotId;
use etcd_backup_core::model::ec2::tags::Tags;
use ring::digest::{SHA256, digest};
use tokio::sync::Semaphore;
use tokio::time::{Instant, sleep, timeout_at};

use crate::aws::clients::timeouts;
use crate::aws::error::{AwsError, AwsErrorKind, format_error_chain};

const GET_BLOCK: &str = "GetSnapshotBlock";

/// Timeout for one attempt to fetch a block. A block usually arrives within 100 ms, but one request
/// in many hundreds may hang, and should be retried before it holds up the rest.
const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(5);
const CALL_TIMEOUT: Duration = Duration::from_secs(30);
/// A download counts as stalled if fewer bytes than this arrive within [`ATTEMPT_TIMEOUT`]. This is
/// less than one packet, so slow connections still work.
const MIN_PROGRESS_BYTES: usize = 1024;
/// Timeout for one attempt at a call that transfers a whole block or a megabyte-sized listing.
const LARGE_ATTEMPT_TIMEOUT: Duration = Duration::from_secs(30);
/// Timeout for a whole call that transfers a block or a large listing, including retries.
const LARGE_CALL_TIMEOUT: Duration = Duration::from_secs(90);
/// How long to retry while EBS reports a new snapshot as not found. This happens to writes after
/// the snapshot is started (awslabs/coldsnap#56), and to reads for up to a minute after EC2 reports
/// it completed (awslabs/coldsnap#141). The read timeout is shorter, because reading a snapshot that
/// really was deleted fails only after the whole timeout.
const WRITE_NOT_FOUND_TIMEOUT: Duration = Duration::from_mins(2);
const READ_NOT_FOUND_TIMEOUT: Duration = Duration::from_secs(75);

const KMS_READ_HINT: &str = "the caller needs `kms:DescribeKey` and `kms:Decrypt` for the \
                                    snapshot's KMS key. Add that key to the `KmsKeyArns` stack \
                                    parameter, or grant both actions to your own role. The key \
                                    policy must also allow them";
const KMS_WRITE_HINT: &str = "the caller needs `kms:DescribeKey`, `kms:CreateGrant`, \
                                     `kms:Decrypt`, `kms:GenerateDataKey*` and `kms:ReEncrypt*` \
                                     for the snapshot's KMS key. Grant them to your role. The key \
                                     policy must also allow them";

/// The client for the EBS direct APIs.
#[derive(Debug, Clone)]
pub struct EbsClient {
    client: Client,
}

/// The blocks of a snapshot. Blocks that were never written are absent.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BlockList {
    /// The size of a block in bytes.
    pub block_size: usize,
    /// The size of the snapshotted volume in bytes.
    pub volume_size: u64,
    /// The token needed to fetch each block, by block index. Tokens expire after a few days.
    pub tokens: BTreeMap<u64, String>,
}

/// Why a block could not be read.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum BlockError {
    /// The block token has expired, so the blocks must be listed again.
    Expired,
    /// Any other error.
    Failed(AwsError),
}

impl EbsClient {
    /// Wraps the SDK's client.
    #[must_use]
    pub fn new(config: &aws_config::SdkConfig) -> Self {
        let config = Builder::from(config)
            .timeout_config(timeouts(ATTEMPT_TIMEOUT, CALL_TIMEOUT))
            .build();
        Self {
            client: Client::from_conf(config),
        }
    }

    /// Creates an encrypted snapshot from the given blocks, leaving all others empty. Uses the
    /// account's default KMS key if none is given. If interrupted, it leaves a snapshot with this
    /// description that never completes.
    pub async fn write_snapshot(
        &self,
        gib: i64,
        description: &str,
        tags: &Tags,
        kms_key: Option<&str>,
        blocks: &BTreeMap<i32, Bytes>,
    ) -> Result<SnapshotId, AwsError> {
        const START_SNAPSHOT: &str = "StartSnapshot";
        let call = self
            .client
            .start_snapshot()
            .volume_size(gib)
            .description(description)
            .encrypted(true)
            .set_kms_key_arn(kms_key.map(str::to_owned));
        let call = tags.iter().fold(call, |call, (key, value)| {
            call.tags(Tag::builder().key(key).value(value).build())
        });
        let started = call
            .send()
            .await
            .map_err(|error| convert_error(START_SNAPSHOT, error, KMS_WRITE_HINT))?;
        let id = started
            .snapshot_id()
            .and_then(|id| SnapshotId::parse(id).ok());
        let id = id.ok_or_else(|| AwsError::invalid_response(START_SNAPSHOT, "no snapshot id"))?;
        for (index, block) in blocks {
            let put = || async {
                let call = self
                    .client
                    .put_snapshot_block()
                    .snapshot_id(id.as_str())
                    .block_index(*index);
                let call = call.data_length(i32::try_from(block.len()).unwrap_or(i32::MAX));
                let call = call.checksum_algorithm(ChecksumAlgorithm::ChecksumAlgorithmSha256);
                let call = call.checksum(aws_smithy_types::base64::encode(digest(&SHA256, block)));
                let call = call.block_data(ByteStream::from(block.clone()));
                let written = call
                    .customize()
                    .config_override(large_transfer_config())
                    .send()
                    .await;
                written.map_err(|error| convert_error("PutSnapshotBlock", error, KMS_WRITE_HINT))
            };
            retry_while_not_found(WRITE_NOT_FOUND_TIMEOUT, put).await?;
        }
        let count = i32::try_from(blocks.len()).unwrap_or(i32::MAX);
        let call = self
            .client
            .complete_snapshot()
            .snapshot_id(id.as_str())
            .changed_blocks_count(count);
        call.send()
            .await
            .map_err(|error| AwsError::from_sdk("CompleteSnapshot", &error))?;
        Ok(id)
    }

    /// Lists a snapshot's blocks page by page. Stops once the given maximum is exceeded, because a
    /// full 64 TiB volume has 134 million blocks.
    pub async fn list_blocks(
        &self,
        snapshot: &SnapshotId,
        max_blocks: usize,
    ) -> Result<BlockList, AwsError> {
        const CALL: &str = "ListSnapshotBlocks";
        let mut list = BlockList {
            block_size: 0,
            volume_size: 0,
            tokens: BTreeMap::new(),
        };
        // Paginate manually, because the SDK's paginator cannot override the timeout.
        let mut page = None;
        loop {
            let call = self
                .client
                .list_snapshot_blocks()
                .snapshot_id(snapshot.as_str())
                .max_results(10_000);
            let call = call.set_next_token(page);
            let send = || async {
                let listed = call
                    .clone()
                    .customize()
                    .config_override(large_transfer_config())
                    .send()
                    .await;
                listed.map_err(|error| convert_error(CALL, error, KMS_READ_HINT))
            };
            let response = retry_while_not_found(READ_NOT_FOUND_TIMEOUT, send).await?;
            let missing = |detail| AwsError::invalid_response(CALL, detail);
            let size = response
                .block_size()
                .and_then(|size| usize::try_from(size).ok())
                .filter(|size| *size > 0);
            list.block_size = size.ok_or_else(|| missing("no block size"))?;
            let gib = response
                .volume_size()
                .and_then(|gib| u64::try_from(gib).ok())
                .filter(|gib| *gib <= 64 * 1024);
            list.volume_size = gib.ok_or_else(|| missing("no volume size"))? << 30;
            for block in response.blocks() {
                let index = block
                    .block_index()
                    .and_then(|index| u64::try_from(index).ok());
                let (Some(index), Some(token)) = (index, block.block_token()) else {
                    return Err(missing("a block without index or token"));
                };
                list.tokens.insert(index, token.to_owned());
            }
            page = response
                .next_token()
                .filter(|token| !token.is_empty())
                .map(str::to_owned);
            if page.is_none() || list.tokens.len() > max_blocks {
                return Ok(list);
            }
        }
    }

    /// Reads one block and verifies its checksum. Retries once if the download is corrupt,
    /// truncated or stalled.
    ///
    /// `in_flight` limits concurrency. Its permit is released before hashing, so that the next
    /// request can start.
    pub async fn read_block(
        &self,
        snapshot: &SnapshotId,
        index: u64,
        token: &str,
        in_flight: &Semaphore,
    ) -> Result<Bytes, BlockError> {
        match self
            .read_block_once(snapshot, index, token, in_flight)
            .await?
        {
            Ok(bytes) => Ok(bytes),
            Err(_) => self
                .read_block_once(snapshot, index, token, in_flight)
                .await?
                .map_err(BlockError::Failed),
        }
    }

    async fn read_block_once(
        &self,
        snapshot: &SnapshotId,
        index: u64,
        token: &str,
        in_flight: &Semaphore,
    ) -> Result<Result<Bytes, AwsError>, BlockError> {
        let number = i32::try_from(index)
            .map_err(|_| BlockError::Failed(block_error("no such index".to_owned())))?;
        let permit = in_flight.acquire().await;
        let permit =
            permit.map_err(|_| BlockError::Failed(block_error("reading has ended".to_owned())))?;
        let call = self
            .client
            .get_snapshot_block()
            .snapshot_id(snapshot.as_str())
            .block_index(number);
        let response = call.block_token(token).send().await.map_err(|error| {
            let is_expired = error.as_service_error().is_some_and(is_expired);
            if is_expired {
                BlockError::Expired
            } else {
                BlockError::Failed(convert_error(GET_BLOCK, error, KMS_READ_HINT))
            }
        })?;
        let checksum = response.checksum().map(str::to_owned);
        let bytes = match read_body(response.block_data).await {
            Ok(bytes) => bytes,
            Err(error) => return Ok(Err(error)),
        };
        drop(permit);
        // Hash on a blocking thread, so that the async runtime's thread can keep receiving blocks.
        let hashed = bytes.clone();
        let hashed = tokio::task::spawn_blocking(move || digest(&SHA256, &hashed)).await;
        let actual = aws_smithy_types::base64::encode(
            hashed.map_err(|error| BlockError::Failed(block_error(error.to_string())))?,
        );
        Ok(match checksum {
            Some(expected) if expected == actual => Ok(bytes),
            Some(expected) => Err(block_error(format!(
                "its SHA-256 is {actual}, not {expected}"
            ))),
            None => Err(block_error("no checksum".to_owned())),
        })
    }
}

/// Returns the error for a block that did not arrive intact.
fn block_error(detail: String) -> AwsError {
    AwsError::invalid_response(GET_BLOCK, detail)
}

fn large_transfer_config() -> Builder {
    Builder::new().timeout_config(timeouts(LARGE_ATTEMPT_TIMEOUT, LARGE_CALL_TIMEOUT))
}

/// Reads a block's body. Tolerates a slow transfer, but fails if it stalls.
async fn read_body(mut block: ByteStream) -> Result<Bytes, AwsError> {
    const BLOCK_BYTES: usize = 512 << 10;
    let mut bytes = Vec::with_capacity(BLOCK_BYTES);
    // The deadline resets whenever enough bytes have arrived.
    let mut deadline = Instant::now() + ATTEMPT_TIMEOUT;
    let mut len_at_reset = 0;
    loop {
        match timeout_at(deadline, block.try_next()).await {
            Ok(Ok(Some(chunk))) => bytes.extend_from_slice(&chunk),
            Ok(Ok(None)) => return Ok(bytes.into()),
            Ok(Err(error)) => {
                return Err(block_error(format!(
                    "cut off: {}",
                    format_error_chain(&error)
                )));
            }
            Err(_) => {
                return Err(block_error(format!(
                    "the block has stalled for {} s",
                    ATTEMPT_TIMEOUT.as_secs()
                )));
            }
        }
        if bytes.len() - len_at_reset >= MIN_PROGRESS_BYTES {
            deadline = Instant::now() + ATTEMPT_TIMEOUT;
            len_at_reset = bytes.len();
        }
    }
}

/// Retries a call while EBS reports the snapshot as not found, up to a timeout.
async fn retry_while_not_found<T, F>(timeout: Duration, call: impl Fn() -> F) -> Result<T, AwsError>
where
    F: Future<Output = Result<T, AwsError>>,
{
    let deadline = Instant::now() + timeout;
    loop {
        match Box::pin(call()).await {
            Err(AwsError {
                kind: AwsErrorKind::NotFound,
                ..
            }) if Instant::now() < deadline => {
                sleep(Duration::from_secs(3)).await;
            }
            response => return response,
        }
    }
}

/// Converts an SDK error. An error caused by the snapshot's KMS key gets the given remedy.
fn convert_error<E>(
    call: &'static str,
    error: SdkError<E, HttpResponse>,
    key_remedy: &str,
) -> AwsError
where
    E: ProvideErrorMetadata + std::error::Error + 'static,
    aws_sdk_ebs::Error: From<SdkError<E, HttpResponse>>,
{
    let aws_error = AwsError::from_sdk(call, &error);
    let error = aws_sdk_ebs::Error::from(error);
    if is_kms_error(&error) {
        return aws_error.reclassify(AwsErrorKind::Denied, call, error.meta(), key_remedy);
    }
    if is_rejected_by_kms(&error) {
        let remedy = format!(
            "enable the snapshot's KMS key, or cancel its deletion. A restore needs the same key. \
             If it is enabled, {key_remedy}"
        );
        return aws_error.reclassify(AwsErrorKind::KeyUnusable, call, error.meta(), &remedy);
    }
    aws_error
}

fn is_kms_error(error: &aws_sdk_ebs::Error) -> bool {
    match error {
        aws_sdk_ebs::Error::AccessDeniedException(exception) => {
            exception.reason() == &AccessDeniedExceptionReason::DependencyAccessDenied
        }
        // EBS returns "KMS key not found" if the caller may not describe the key. That response may
        // lack a reason code.
        aws_sdk_ebs::Error::ResourceNotFoundException(exception) => {
            exception.reason() == Some(&ResourceNotFoundExceptionReason::DependencyResourceNotFound)
                || exception
                    .message()
                    .is_some_and(|message| message.contains("KMS key"))
        }
        _ => false,
    }
}

/// EBS gives this reason for a disabled key, and for a new snapshot whose data key is denied.
fn is_rejected_by_kms(error: &aws_sdk_ebs::Error) -> bool {
    matches!(error, aws_sdk_ebs::Error::ValidationException(exception)
        if exception.reason() == Some(&ValidationExceptionReason::InvalidDependencyRequest))
}

fn is_expired(error: &GetSnapshotBlockError) -> bool {
    matches!(error, GetSnapshotBlockError::ValidationException(exception)
        if exception.reason() == Some(&ValidationExceptionReason::InvalidBlockToken))
}

impl std::fmt::Display for BlockError {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Expired => f.write_str("GetSnapshotBlock: the block's token has expired"),
            Self::Failed(error) => error.fmt(f),
        }
    }
}
