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
        let text = text_of(event);
        if text.contains(FAILURE) {
            tracing::warn!(target: "replica", "openraft:{text}");
        } else {
            tracing::debug!(target: "replica", "openraft:{text}");
        }
        false
    }
}

/// The values of all fields, each after a space.
fn text_of(event: &Event<'_>) -> String {
    let mut text = String::new();
    event.record(&mut |_: &Field, value: &dyn Debug| {
        let _ = write!(text, " {value:?}");
    });
    text
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc::{Sender, channel};

    use tracing_subscriber::layer::SubscriberExt as _;

    use super::*;

    struct Lines(Sender<String>);

    impl<S: Subscriber> Layer<S> for Lines {
        fn on_event(&self, event: &Event<'_>, _: Context<'_, S>) {
            let metadata = event.metadata();
            let _ = self.0.send(format!("{} {}:{}", metadata.level(), metadata.target(), text_of(event)));
        }
    }

    #[test]
    fn only_the_errors_of_openraft_get_lower_levels() {
        let (sender, received) = channel();
        // Global, as in a node: the subscriber of a thread gets no event that is logged while it handles one.
        let subscriber = tracing_subscriber::registry().with(RaftErrors).with(Lines(sender));
        tracing::subscriber::set_global_default(subscriber).unwrap();
        tracing::error!(target: "openraft::raft", "raft stopped in r7");
        tracing::error!(target: "openraft::core::raft_core", "RaftCore::main error: no disk in r7");
        tracing::warn!(target: "openraft::raft", "slow in r7");
        tracing::error!(target: "replica", "raft stopped in r7");
        // Other tests may log too.
        let lines: Vec<String> = received.try_iter().filter(|line| line.ends_with("in r7")).collect();
        let expected = [
            "DEBUG replica: openraft: raft stopped in r7",
            "WARN replica: openraft: RaftCore::main error: no disk in r7",
            "WARN openraft::raft: slow in r7",
            "ERROR replica: raft stopped in r7",
        ];
        assert_eq!(lines, expected);
    }
}
