//! Tracks EC2's clock. EC2 sets a snapshot's start time, so its clock determines which slot the
//! snapshot can belong to.

use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};

use aws_sdk_ec2::config::interceptors::BeforeDeserializationInterceptorContextRef;
use aws_sdk_ec2::config::{ConfigBag, Intercept, RuntimeComponents};
use aws_sdk_ec2::error::BoxError;
use aws_smithy_types::DateTime;
use aws_smithy_types::date_time::Format;
use jiff::{SignedDuration, Timestamp};

/// The number of seconds by which EC2's clock is ahead of the local clock, from the `Date` header
/// of the latest response. The header is truncated to whole seconds, so the estimate is never ahead
/// of EC2's actual time.
#[derive(Debug, Clone, Default)]
pub(super) struct Ec2Clock(Arc<AtomicI64>);

impl Ec2Clock {
    pub(super) fn now(&self) -> Timestamp {
        let offset = SignedDuration::from_secs(self.0.load(Ordering::Relaxed));
        Timestamp::now()
            .checked_add(offset)
            .unwrap_or_else(|_| Timestamp::now())
    }

    fn update_offset(&self, date: &str) {
        if let Ok(date) = DateTime::from_str(date, Format::HttpDate) {
            self.0.store(
                date.secs() - Timestamp::now().as_second(),
                Ordering::Relaxed,
            );
        }
    }
}

impl Intercept for Ec2Clock {
    fn name(&self) -> &'static str {
        "Ec2Clock"
    }

    fn read_before_deserialization(
        &self,
        context: &BeforeDeserializationInterceptorContextRef<'_>,
        _: &RuntimeComponents,
        _: &mut ConfigBag,
    ) -> Result<(), BoxError> {
        if let Some(date) = context.response().headers().get("date") {
            self.update_offset(date);
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn clock_follows_date_header() {
        let clock = Ec2Clock::default();
        let samples = [Timestamp::now(), clock.now(), Timestamp::now()];
        assert!(
            samples.is_sorted(),
            "the clock should use local time until it sees a Date header"
        );
        clock.update_offset("Tue, 15 Nov 1994 08:12:31 GMT");
        let header_time: Timestamp = "1994-11-15T08:12:31Z".parse().unwrap();
        assert!((0..60).contains(&clock.now().duration_since(header_time).as_secs()));
        clock.update_offset("yesterday");
        assert!(
            clock.now() < "1995-01-01T00:00:00Z".parse().unwrap(),
            "an invalid Date header should leave the offset unchanged"
        );
    }
}
