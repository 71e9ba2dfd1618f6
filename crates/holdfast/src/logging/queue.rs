//! The lines on their way to standard error. One thread writes them, so nothing else waits for the reader of the log.
//!
//! ```text
//!   any thread ── push ──► queue ──► the thread of the log ──► standard error
//!                  └─► no room: the line is dropped and counted
//! ```
//!
//! The lines keep their order. Each [`Class`] has room of its own, so a flood of one drops no line of another.

use std::backtrace::{Backtrace, BacktraceStatus};
use std::collections::VecDeque;
use std::io::{self, Write};
use std::panic::PanicHookInfo;
use std::time::Duration;

use base::metrics::{Counter, Registry};
use parking_lot::{Condvar, Mutex};
use tracing::{Level, Metadata};

/// How long the process waits for the last lines before it ends.
const EXIT_WAIT: Duration = Duration::from_secs(3);
/// How long a panic waits for its message to be written. The process may abort next.
const PANIC_WAIT: Duration = Duration::from_millis(500);

static STATE: Mutex<State> = Mutex::new(State::new());
static PUSHED: Condvar = Condvar::new();
static WRITTEN: Condvar = Condvar::new();

/// What a line is.
#[derive(Clone, Copy)]
pub enum Class {
    Audit,
    /// An error, a panic, or why the process ends.
    Error,
    Other,
}

impl Class {
    const ALL: [Class; 3] = [Class::Audit, Class::Error, Class::Other];

    pub fn of(event: &Metadata<'_>) -> Class {
        match event.target() {
            "audit" => Class::Audit,
            _ if *event.level() == Level::ERROR => Class::Error,
            _ => Class::Other,
        }
    }

    fn name(self) -> &'static str {
        match self {
            Class::Audit => "audit",
            Class::Error => "error",
            Class::Other => "other",
        }
    }

    /// A line is dropped if so many bytes of its class wait. Its own size does not count, or a long one would never fit.
    fn bytes_max(self) -> usize {
        match self {
            Class::Audit => 16 << 20,
            Class::Error => 1 << 20,
            Class::Other => 4 << 20,
        }
    }
}

struct State {
    is_started: bool,
    lines: VecDeque<(Class, Box<[u8]>)>,
    /// By class: the bytes that wait, and the lines that were dropped.
    bytes: [usize; 3],
    dropped: [u64; 3],
    counters: Option<[Counter; 3]>,
    /// The lines that have entered the queue, and those of them whose write has ended.
    pushed: u64,
    written: u64,
    /// The value of `written` at which a wait has given up. Nobody waits again until it has grown.
    stalled_at: Option<u64>,
}

impl State {
    const fn new() -> State {
        State {
            is_started: false,
            lines: VecDeque::new(),
            bytes: [0; 3],
            dropped: [0; 3],
            counters: None,
            pushed: 0,
            written: 0,
            stalled_at: None,
        }
    }

    fn count_dropped(&mut self, class: Class) {
        self.dropped[class as usize] += 1;
        if let Some(counters) = &self.counters {
            counters[class as usize].inc();
        }
    }
}

/// Starts the thread of the log. From now on the messages of panics pass through the queue too.
pub fn start() -> io::Result<()> {
    std::thread::Builder::new().name("holdfast-log".to_owned()).spawn(write_lines)?;
    STATE.lock().is_started = true;
    std::panic::set_hook(Box::new(report_panic));
    Ok(())
}

/// Shows the dropped lines as a metric, also the earlier ones.
pub fn count_in(metrics: &Registry) {
    let help = "Lines of the log that were dropped, because standard error did not take them.";
    let counter = |class: Class| metrics.counter("log_dropped_lines_total", &[("class", class.name())], help);
    let counters = Class::ALL.map(counter);
    let mut state = STATE.lock();
    counters.iter().zip(state.dropped).for_each(|(counter, lines)| counter.add(lines));
    state.counters = Some(counters);
}

/// Waits until the lines so far are written, but only briefly if nobody reads them.
pub fn flush() {
    flush_within(EXIT_WAIT);
}

/// Says why the process ends, after all lines of its log.
pub fn write_last(line: &str) {
    let is_started = STATE.lock().is_started;
    if is_started {
        push(Class::Error, format!("{line}\n").as_bytes());
    } else {
        base::errln!("{line}");
    }
}

/// Takes one line in each call, and never waits or fails.
pub struct Writer(pub Class);

impl Write for Writer {
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        push(self.0, line);
        Ok(line.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

fn push(class: Class, line: &[u8]) {
    let line: Box<[u8]> = line.into();
    let mut state = STATE.lock();
    if state.bytes[class as usize] >= class.bytes_max() {
        state.count_dropped(class);
        return;
    }
    state.bytes[class as usize] += line.len();
    state.pushed += 1;
    state.lines.push_back((class, line));
    drop(state);
    PUSHED.notify_one();
}

fn flush_within(wait: Duration) {
    let mut state = STATE.lock();
    let pushed = state.pushed;
    if state.stalled_at != Some(state.written)
        && WRITTEN.wait_while_for(&mut state, |state| state.written < pushed, wait).timed_out()
    {
        state.stalled_at = Some(state.written);
    }
}

fn write_lines() {
    let mut reported = [0_u64; 3];
    loop {
        let (class, line) = next_line();
        let is_written = io::stderr().write_all(&line).is_ok();
        let mut state = STATE.lock();
        if !is_written {
            state.count_dropped(class);
        }
        state.written += 1;
        let has_caught_up = is_written && state.lines.is_empty();
        let dropped = state.dropped;
        drop(state);
        WRITTEN.notify_all();
        if has_caught_up && dropped != reported {
            let [audit, errors, others] = Class::ALL.map(|it| dropped[it as usize] - reported[it as usize]);
            tracing::warn!(
                audit,
                errors,
                others,
                "lines were dropped, because standard error did not take them"
            );
            reported = dropped;
        }
    }
}

fn next_line() -> (Class, Box<[u8]>) {
    let mut state = STATE.lock();
    loop {
        if let Some((class, line)) = state.lines.pop_front() {
            state.bytes[class as usize] -= line.len();
            return (class, line);
        }
        PUSHED.wait(&mut state);
    }
}

/// The default hook would wait for standard error without a limit, while its task keeps all that it holds.
fn report_panic(panic: &PanicHookInfo<'_>) {
    let mut text = format!("thread '{}' {panic}\n", std::thread::current().name().unwrap_or("<unnamed>"));
    let backtrace = Backtrace::capture();
    if backtrace.status() == BacktraceStatus::Captured {
        text += &format!("stack backtrace:\n{backtrace}");
    }
    push(Class::Error, text.as_bytes());
    flush_within(PANIC_WAIT);
}
