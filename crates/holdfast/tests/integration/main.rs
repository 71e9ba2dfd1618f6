//! Tests of the binary, in real processes.
#![allow(clippy::disallowed_methods)] // Uses real processes, files and time.

mod process;
mod support;

mod closed_output;
mod cluster;
mod data_directory;
mod demo;
mod driver;
mod placement;
mod released;
mod repair;
mod secure;
mod split;
mod start_stop;
mod upgrade;
