//! [`ReadSources`]: which replicas have answered the reads of one statement.
//!
//! The router notes each answer for the future that is being polled, as [`crate::trace`] does with spans. So neither
//! requests nor the layers between session and router carry anything for it. A note takes no lock, and allocates only
//! for more replicas than an earlier statement had.

use std::cell::RefCell;
use std::pin::Pin;
use std::task::{Context, Poll};

use crate::{GroupId, Key, NodeId, Timestamp};

thread_local! {
    static CURRENT: RefCell<ReadSources> = const { RefCell::new(ReadSources::new()) };
}

/// The replicas that have answered some reads.
#[derive(Debug, Default)]
pub struct ReadSources {
    /// Only keys that begin with at least this byte count. `None`: nobody collects.
    prefix: Option<u8>,
    read_ts: Timestamp,
    replicas: Vec<(GroupId, NodeId)>,
    /// The node of the statement, once [`ReadSources::begin_count`] was called.
    here: Option<NodeId>,
    answers: AnswerCounts,
}

/// How many reads were answered, by where the replica is.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct AnswerCounts {
    /// By replicas on the node of the statement.
    pub local: u64,
    /// By replicas on other nodes.
    pub remote: u64,
}

impl ReadSources {
    const fn new() -> ReadSources {
        let answers = AnswerCounts { local: 0, remote: 0 };
        ReadSources { prefix: None, read_ts: Timestamp::ZERO, replicas: Vec::new(), here: None, answers }
    }

    /// Forgets earlier answers, and notes those that a future gets for keys from this first byte on. Reads of the tasks
    /// that it starts do not count.
    pub fn collect<F: Future + Unpin>(&mut self, prefix: u8, future: F) -> Collecting<'_, F> {
        (self.prefix, self.read_ts) = (Some(prefix), Timestamp::ZERO);
        self.replicas.clear();
        self.here = None;
        Collecting { sources: self, future }
    }

    /// A replica has answered a read that begins at this key.
    #[inline]
    pub fn note(key: &Key, read_ts: Timestamp, group: GroupId, node: NodeId) {
        CURRENT.with_borrow_mut(|sources| {
            if sources.prefix.is_none() || sources.prefix.as_ref() > key.as_bytes().first() {
                return;
            }
            sources.read_ts = sources.read_ts.max(read_ts);
            if let Err(at) = sources.replicas.binary_search(&(group, node)) {
                sources.replicas.insert(at, (group, node));
            }
            match sources.here {
                None => {}
                Some(here) if here == node => sources.answers.local += 1,
                Some(_) => sources.answers.remote += 1,
            }
        });
    }

    /// Counts the further answers that the current future gets. It runs on the node `here`.
    pub fn begin_count(here: NodeId) {
        CURRENT.with_borrow_mut(|sources| {
            (sources.here, sources.answers) = (Some(here), AnswerCounts::default())
        });
    }

    /// The answers since [`ReadSources::begin_count`].
    pub fn current_counts() -> AnswerCounts {
        CURRENT.with_borrow(|sources| sources.answers)
    }

    /// The latest timestamp of the reads.
    pub fn read_ts(&self) -> Timestamp {
        self.read_ts
    }

    /// Each Raft group with the node that has answered for it, in ascending order.
    pub fn replicas(&self) -> &[(GroupId, NodeId)] {
        &self.replicas
    }
}

/// See [`ReadSources::collect`].
#[must_use = "a future does nothing unless it is polled"]
pub struct Collecting<'a, F> {
    sources: &'a mut ReadSources,
    future: F,
}

impl<F: Future + Unpin> Future for Collecting<'_, F> {
    type Output = F::Output;

    #[inline]
    fn poll(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<F::Output> {
        let Collecting { sources, future } = self.get_mut();
        let _entered = SourcesGuard::new(sources);
        Pin::new(future).poll(cx)
    }
}

/// Exchanges sources with the current ones until it is dropped.
struct SourcesGuard<'a>(&'a mut ReadSources);

impl SourcesGuard<'_> {
    fn new(sources: &mut ReadSources) -> SourcesGuard<'_> {
        CURRENT.with_borrow_mut(|current| std::mem::swap(current, sources));
        SourcesGuard(sources)
    }
}

impl Drop for SourcesGuard<'_> {
    fn drop(&mut self) {
        CURRENT.with_borrow_mut(|current| std::mem::swap(current, self.0));
    }
}

#[cfg(test)]
mod tests {
    use std::pin::pin;
    use std::task::Waker;

    use super::*;

    fn note(key: &'static [u8], wall: u64, range: u64) {
        ReadSources::note(&Key::from(key), Timestamp::new(wall, 0), GroupId(range), NodeId(1));
    }

    #[test]
    fn only_reads_of_the_future_from_the_prefix_on_count() {
        let mut sources = ReadSources::default();
        note(b"a", 9, 9);
        let reading = pin!(async {
            note(b"ax", 2, 7);
            note(b"A", 8, 8);
            note(b"by", 3, 5);
            note(b"az", 1, 7);
        });
        let polled =
            Pin::new(&mut sources.collect(b'a', reading)).poll(&mut Context::from_waker(Waker::noop()));
        assert!(polled.is_ready());
        note(b"a", 9, 9);
        assert_eq!(sources.replicas(), [(GroupId(5), NodeId(1)), (GroupId(7), NodeId(1))]);
        assert_eq!(sources.read_ts(), Timestamp::new(3, 0));
    }

    #[test]
    fn answers_are_counted_from_the_request_on() {
        let mut sources = ReadSources::default();
        let reading = pin!(async {
            note(b"a", 1, 1);
            ReadSources::begin_count(NodeId(1));
            note(b"a", 1, 1);
            note(b"b", 1, 1);
            ReadSources::note(&Key::from(&b"c"[..]), Timestamp::new(1, 0), GroupId(2), NodeId(2));
            ReadSources::current_counts()
        });
        let polled =
            Pin::new(&mut sources.collect(b'a', reading)).poll(&mut Context::from_waker(Waker::noop()));
        assert_eq!(polled, Poll::Ready(AnswerCounts { local: 2, remote: 1 }));
    }
}
