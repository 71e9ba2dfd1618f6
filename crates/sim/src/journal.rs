//! [`Journal`]: the events of a run, one line each, for reading and for comparing two runs.

use std::cell::RefCell;
use std::fmt;
use std::hash::{DefaultHasher, Hasher};
use std::rc::Rc;

use tracing_subscriber::EnvFilter;
use tracing_subscriber::fmt::format::Writer;
use tracing_subscriber::fmt::time::FormatTime;

use crate::time;

/// The events of a run.
#[derive(Default)]
pub struct Journal {
    lines: Rc<RefCell<Vec<String>>>,
    /// Stands before each subject.
    prefix: String,
}

impl Journal {
    /// The same journal, for the events of one of several clusters.
    pub fn of_site(&self, name: &str) -> Journal {
        Journal { lines: self.lines.clone(), prefix: format!("{name} ") }
    }

    /// Adds an event with the current time. `subject` is a node or a client.
    pub fn note(&self, subject: &str, event: impl fmt::Display) {
        let (now, prefix) = (time::now().as_secs_f64(), &self.prefix);
        self.lines.borrow_mut().push(format!("{now:>9.3}  {prefix}{subject:<6} {event}"));
    }

    /// Prints all events.
    pub fn print(&self) {
        println!("  seconds         event");
        for line in &*self.lines.borrow() {
            println!("{line}");
        }
    }

    /// A hash of all events, to compare two runs.
    pub fn digest(&self) -> u64 {
        // This hasher has fixed keys.
        let mut hasher = DefaultHasher::new();
        for line in &*self.lines.borrow() {
            hasher.write(line.as_bytes());
        }
        hasher.finish()
    }
}

struct SimulatedTime;

impl FormatTime for SimulatedTime {
    fn format_time(&self, w: &mut Writer<'_>) -> fmt::Result {
        write!(w, "{:>9.3}", time::now().as_secs_f64())
    }
}

/// Prints the log messages of the nodes that match this filter.
pub fn print_logs(filter: &str) {
    tracing_subscriber::fmt()
        .with_env_filter(EnvFilter::new(filter))
        .with_timer(SimulatedTime)
        .with_ansi(false)
        .init();
}
