//! Rate limits, retries and deletions, which `backup` and `copy` share.

mod delete;
mod rate_limiter;
mod wait;

pub(crate) use delete::delete;
pub(crate) use rate_limiter::RateLimiter;
pub(crate) use wait::{SNAPSHOT_INTERVAL, early_retry_deadline, ec2_backoff, sleep_before_retry};
