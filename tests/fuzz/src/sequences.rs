//! `sequences`: DDL, DML and catalog queries, one after the other on one database.
//!
//! The bytes choose among the rules of `sequences.txt`, so nearly all statements are well formed. They meet objects
//! that earlier ones have changed, and that refer to each other in circles.
//!
//! Wrong is: a panic, an error of class XX, a statement that cannot be stopped or that overflows the stack or the
//! memory, and a catalog that cannot be listed afterwards.

use std::collections::BTreeMap;
use std::pin::pin;
use std::sync::{LazyLock, Once};
use std::time::Duration;

use base::env::PhysicalClock as _;
use base::env::os::OsClock;
use base::long_polls::Ticker;
use datum::error::sqlstate;
use exec::Session;
use storage::MemEngine;

use super::check::judge;
use super::world::{self, Answers, BUSY_MAX, bounded};

/// Each statement has bytes of its own, so a change of one leaves the others as they are.
const STATEMENT_BYTES: usize = 24;
const STATEMENTS_MAX: usize = 32;
const NESTING_MAX: usize = 40;
const TICK: Duration = Duration::from_millis(20);

static RULES: LazyLock<BTreeMap<&str, Vec<&str>>> = LazyLock::new(|| {
    let (mut rules, mut name) = (BTreeMap::<_, Vec<_>>::new(), "");
    for line in
        include_str!("sequences.txt").lines().filter(|line| !line.is_empty() && !line.starts_with('#'))
    {
        match line.strip_suffix(':') {
            Some(next) => name = next,
            None => rules.entry(name).or_default().push(line),
        }
    }
    rules
});

static FILLED: LazyLock<MemEngine> = LazyLock::new(|| world::filled(&RULES["schema"].join(";")));

/// Runs one input. Returns the SQLSTATE of each statement.
pub fn run(data: &[u8]) -> Vec<&'static str> {
    start_ticks();
    world::with_node_over(&FILLED, async |node| {
        let mut session = world::open(&node).await;
        let mut codes = Vec::new();
        for statement in statements(data) {
            codes.push(execute(&mut session, &statement).await);
        }
        session.close().await;
        let mut other = world::open(&node).await;
        let listed = execute(&mut other, RULES["catalog_query"][0]).await;
        assert!(
            [SUCCESS, sqlstate::QUERY_CANCELED].contains(&listed),
            "listing the tables fails with {listed}"
        );
        other.close().await;
        codes
    })
}

/// The SQLSTATE of a statement that has not failed.
pub const SUCCESS: &str = "00000";

async fn execute(session: &mut Session, statement: &str) -> &'static str {
    if std::env::var_os("HOLDFAST_FUZZ_SHOW").is_some() {
        eprintln!("{statement};");
    }
    let (cancel, clock, mut answers) = (session.cancel_handle(), OsClock::new(), Answers);
    // `bounded` stops a statement that waits, and this one that computes.
    let cancel_if_late = || {
        if clock.monotonic() > BUSY_MAX {
            cancel.cancel();
        }
        None
    };
    let running = pin!(bounded(|| cancel.cancel(), session.simple(statement, &mut answers)));
    let done = base::interrupt::watch(&cancel_if_late, running).await;
    done.inspect_err(judge).map_or_else(|error| error.code(), |_| SUCCESS)
}

/// Computations look for a cancel only after a tick.
fn start_ticks() {
    static STARTED: Once = Once::new();
    STARTED.call_once(|| {
        let ticker = Ticker::new(1, 1);
        let ticking = move || {
            loop {
                std::thread::park_timeout(TICK);
                ticker.tick(Duration::ZERO);
            }
        };
        std::thread::Builder::new().spawn(ticking).expect("a thread can be started");
    });
}

/// The statements of an input.
pub fn statements(data: &[u8]) -> impl Iterator<Item = String> {
    data.chunks(STATEMENT_BYTES).take(STATEMENTS_MAX).map(|mut choices| expand("<statement>", &mut choices))
}

/// Replaces the names of rules. Any other `<` is an operator.
fn expand(text: &str, choices: &mut &[u8]) -> String {
    let mut parts = text.split('<');
    let mut out = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let (name, rest) = part.split_once('>').unwrap_or_default();
        let Some(alternatives) = RULES.get(name.trim_end_matches('*')) else {
            out.extend(["<", part]);
            continue;
        };
        let chosen = expand(alternatives[choose(choices, alternatives.len())], choices);
        if name.ends_with('*') {
            let levels = 1 + choose(choices, NESTING_MAX);
            out += &(0..levels).fold("a".to_owned(), |inner, _| chosen.replace('@', &inner));
        } else {
            out += &chosen;
        }
        out += rest;
    }
    out
}

fn choose(choices: &mut &[u8], count: usize) -> usize {
    choices.split_off_first().map_or(0, |byte| usize::from(*byte) % count)
}
