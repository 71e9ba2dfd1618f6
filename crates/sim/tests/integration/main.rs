//! Runs of the simulator.

mod planted;
mod seeds;
