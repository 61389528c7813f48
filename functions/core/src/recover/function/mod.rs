//! What the function `recover` decides, besides the recovery itself. Its plan, its `apply` and each
//! step of its execution are invocations of their own, and any of them can come late or twice.

mod asked;
mod confirmation;
mod execution;
mod known;
mod limit;

pub use asked::Asked;
pub use confirmation::Confirmation;
pub use execution::{Standing, end_without_result, nodes, running, standing, worked_on};
pub use known::Known;
pub use limit::{check_size, out_of_time};
