//! Everyday restores on the default stack, recorded as snapshots so that they can be read from start
//! to end.

mod closed_tab;
mod dashboard;
mod disasters;
mod journey;
mod left_out;
mod masks;
mod out_of_order;
mod reload;
mod replaced_data;
mod second_looks;
mod test_tab;
