//! Tests of the recovery logic. The end-to-end scenarios test the AWS calls through the SDK.

// A simulated cluster, and the operator who runs `recover` in it.
mod operator;
mod simulation;

mod actions;
mod baseline;
mod executions;
mod groups;
mod life;
mod newer_backups;
mod outages;
mod proposals;
mod protokube;
mod released_formats;
mod replacement;
mod survivors;
mod timeouts;
mod unhealthy;
mod unstartable;
mod versions;
mod volume_settings;
