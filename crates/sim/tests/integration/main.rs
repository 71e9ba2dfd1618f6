//! Runs of the simulator.

mod outages;
mod planted;
mod scale;
mod seeds;
