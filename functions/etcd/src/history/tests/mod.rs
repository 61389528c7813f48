//! Histories of small databases and logs. `tests/etcds` checks the same rules against real etcds.

mod ancestry;
mod building;
mod databases;
mod hostile;
mod logs;
mod proofs;
mod requests;
mod rules;
mod survivors;
