//! End-to-end scenarios that run the functions as Lambda does, against simulated AWS. Each module
//! covers one topic.

#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    reason = "a test fails by panicking"
)]

mod attacks;
mod backup;
mod cleanup;
mod cleanup_marks;
mod cli;
mod console;
mod copy;
mod credentials;
mod demo;
mod etcds;
mod export;
mod failing_actions;
mod hang_detection;
mod hung;
mod ignored_snapshots;
mod invalid_settings;
mod lambda_console;
mod latest_data;
mod local_aws;
mod missing_evidence;
mod model;
mod moto;
mod networks;
mod objects;
mod protokube;
mod readme;
mod recorded_aws;
mod recover;
mod released;
mod restore;
mod restore_model;
mod saving;
mod schedule_gaps;
mod screens;
mod sequences;
mod several_clusters;
mod simulated_clock;
mod stack;
mod stale_backups;
mod trial;
mod undelete;
mod unsupported;
mod verify;
mod verify_model;
