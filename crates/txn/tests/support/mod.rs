//! Coordinators and transactions for the tests of this crate.
#![allow(dead_code)] // Each test binary uses a part.

use std::cell::Cell;
use std::sync::Arc;
use std::time::Duration;

use base::env::{Blocking, Env, PhysicalClock};
use base::memory::Account;
use base::{Key, NodeId, ProcessId};
use bytes::Bytes;
use hybrid_clock::Clock;
use proto::{KvSender, Partition};
use txn::{Coordinator, Parts, Peers, Settings, Transaction, TxnOptions};

thread_local! {
    /// The [`PhysicalClock::steps_forward`] of all coordinators on this thread.
    pub static STEPS_FORWARD: Cell<u32> = const { Cell::new(0) };
}

struct NoClock;
impl PhysicalClock for NoClock {
    fn wall(&self) -> u64 {
        0
    }
    fn monotonic(&self) -> Duration {
        Duration::ZERO
    }
    fn steps_forward(&self) -> u32 {
        STEPS_FORWARD.get()
    }
}

pub fn env(seed: u64) -> Env {
    Env::new(Arc::new(NoClock), seed, Blocking::Inline)
}

pub fn coordinator(
    node: u64,
    sender: Arc<dyn KvSender>,
    partition: Arc<dyn Partition>,
    clock: Clock,
    settings: Settings,
    peers: Option<Arc<dyn Peers>>,
) -> Arc<Coordinator> {
    Coordinator::new(Parts {
        sender,
        partition,
        clock,
        env: env(node),
        node: NodeId(node),
        process: ProcessId(1),
        settings,
        registry: base::metrics::Registry::default(),
        memory: Account::root("test", 64 << 20),
        peers,
    })
    .expect("no directory is asked for")
}

pub fn key(name: &str) -> Key {
    Key::from(name.as_bytes())
}

/// Begins a transaction and its first statement.
pub fn begin(gateway: &Arc<Coordinator>) -> Transaction {
    let mut txn = gateway.begin(TxnOptions::default()).expect("a clock");
    txn.begin_statement().expect("a snapshot");
    txn
}

/// Reads a key. A missing one reads as empty.
pub async fn get(txn: &mut Transaction, name: &str) -> Bytes {
    txn.get(&[key(name)], None).await.expect("a read").remove(0).unwrap_or_default()
}
