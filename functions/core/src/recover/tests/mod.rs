//! The rules of a recovery. Its course is tested through the SDK, against groups and members that run.

mod groups;
mod proof;
mod record;
