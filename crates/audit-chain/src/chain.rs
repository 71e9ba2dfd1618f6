//! [`Chain`]: numbers and links the records of one run of a node (AU1).

use base::NodeId;
use parking_lot::Mutex;
use sha2::{Digest as _, Sha256};
use tokio::sync::Notify;

use crate::format::{NO_HASH, finish, time_of};

/// So many bytes of records may wait for the spool. Further ones are missing in the store (AU3).
const PENDING_BYTES_MAX: usize = 32 << 20;

/// Numbers and links the records of one run of a node.
pub struct Chain {
    id: String,
    state: Mutex<Batch>,
    is_uploaded: bool,
    appended: Notify,
}

/// The records that wait for the spool, and the end of the chain. That is ahead of them if records were dropped.
pub(crate) struct Batch {
    pub lines: String,
    pub records: u64,
    pub number: u64,
    pub last: String,
}

impl Chain {
    /// `run_ms` is the time of the start, and differs in each run of this node. With `is_uploaded`, the chain keeps its
    /// records for an [`Uploader`](crate::Uploader).
    pub fn new(node: NodeId, run_ms: u64, is_uploaded: bool) -> Chain {
        Chain {
            id: format!("{}{}-{:03}", id_prefix(node), time_of((run_ms / 1_000) as i64), run_ms % 1_000),
            state: Mutex::new(Batch {
                lines: String::new(),
                records: 0,
                number: 0,
                last: NO_HASH.to_owned(),
            }),
            is_uploaded,
            appended: Notify::new(),
        }
    }

    /// Adds the fields of the chain to a JSON object that has some already. `write` gets the lines in the order of
    /// their numbers, and must not wait.
    pub fn append(&self, mut record: String, write: impl FnOnce(String)) {
        record.pop();
        // A long statement is hashed before the lock is taken.
        let mut digest = Sha256::new_with_prefix(&record);
        let mut state = self.state.lock();
        state.number += 1;
        let link =
            format!(",\"chain\":\"{}\",\"number\":{},\"previous\":\"{}\"", self.id, state.number, state.last);
        digest.update(&link);
        record.push_str(&link);
        state.last = finish(&mut record, digest);
        if self.is_uploaded && state.lines.len() + record.len() < PENDING_BYTES_MAX {
            state.lines.extend([record.as_str(), "\n"]);
            state.records += 1;
            self.appended.notify_one();
        }
        write(record);
    }

    pub(crate) fn id(&self) -> &str {
        &self.id
    }

    /// Resolves when there may be records to take.
    pub(crate) async fn appended(&self) {
        self.appended.notified().await;
    }

    pub(crate) fn take(&self) -> Batch {
        let mut state = self.state.lock();
        let rest = Batch { lines: String::new(), records: 0, number: state.number, last: state.last.clone() };
        std::mem::replace(&mut *state, rest)
    }
}

/// How the id of each chain of a node begins.
pub(crate) fn id_prefix(node: NodeId) -> String {
    format!("node{}-", node.0)
}

impl std::fmt::Debug for Chain {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Chain({})", self.id)
    }
}
