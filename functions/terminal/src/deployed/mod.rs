//! Clients for a deployed stack's functions and metrics.

mod client;
mod invoke;
pub(crate) mod metrics;

pub(crate) use self::client::{FunctionConfigError, LambdaClient};
pub(crate) use self::invoke::{invoke, parse_response};
