//! The AWS access layer: SDK client wrappers that use this project's types, error classification,
//! and configuration from the environment. It contains no decision logic.

pub mod autoscaling;
pub mod ca_bundle;
pub mod clients;
pub mod config;
pub mod credentials;
pub mod ebs;
pub mod ec2;
pub mod error;
pub mod events;
pub mod links;
pub mod profile;
pub mod s3;
pub mod state_machine;
pub(crate) mod store;
pub mod time;
pub mod truncate;
