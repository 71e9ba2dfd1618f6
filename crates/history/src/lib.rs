//! What a node keeps about its past on its own disk.

mod query;
mod record;
mod store;

pub use query::Query;
pub use record::{
    Blocker, Client, Event, Execution, Kind, Metrics, Record, SessionSample, StatementInterval,
};
pub use store::History;
