//! What a node keeps about its past on its own disk.

mod record;

pub use record::{
    Blocker, Client, Event, Execution, Kind, Metrics, Record, SessionSample, StatementInterval,
};
