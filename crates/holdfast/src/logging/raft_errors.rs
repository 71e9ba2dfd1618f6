//! [`RaftErrors`]: gives the errors of openraft the levels that they have for an operator.
//!
//! openraft logs an ERROR for each call that meets a stopped instance. Instances stop all the time: ranges merge, join,
//! move away and hibernate. If one stops by itself, the node stops too, and says so.

use std::fmt::{Debug, Write as _};

use tracing::field::Field;
use tracing::{Event, Level, Subscriber};
use tracing_subscriber::layer::{Context, Layer};

/// How openraft begins the record with the cause of an instance's failure.
const FAILURE: &str = "RaftCore::main error";

/// Logs that cause as WARN, and the other errors of openraft as DEBUG.
pub struct RaftErrors;

impl<S: Subscriber> Layer<S> for RaftErrors {
    fn event_enabled(&self, event: &Event<'_>, _: Context<'_, S>) -> bool {
        let metadata = event.metadata();
        if *metadata.level() != Level::ERROR || !metadata.target().starts_with("openraft") {
            return true;
        }
        let mut text = String::new();
        event.record(&mut |_: &Field, value: &dyn Debug| {
            let _ = write!(text, " {value:?}");
        });
        if text.contains(FAILURE) {
            tracing::warn!(target: "replica", "openraft:{text}");
        } else {
            tracing::debug!(target: "replica", "openraft:{text}");
        }
        false
    }
}
