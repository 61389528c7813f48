//! Histories that were once handled wrongly.
