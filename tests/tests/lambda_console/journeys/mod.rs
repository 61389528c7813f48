//! Everyday restores on the default stack, recorded as snapshots so that they can be read from start
//! to end.

mod dashboard;
mod journey;
mod masks;
mod test_tab;
