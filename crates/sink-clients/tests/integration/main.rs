//! The clients against servers in memory.

mod fuzz;
