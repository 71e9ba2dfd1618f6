//! Runs of the simulator.

mod planted;
mod scale;
mod seeds;
