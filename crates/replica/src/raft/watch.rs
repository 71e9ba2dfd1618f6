//! The watch channel that openraft uses.
//!
//! openraft publishes its progress about twelve times for each log entry, mostly to no receiver that waits. tokio's
//! channel is made for many receivers, and locks eight lists of them at each send. This one has one list.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};

use openraft::rt::watch::{RecvError, SendError};
use openraft::rt::{OptionalSend, OptionalSync, WatchReceiver, WatchSender};
use parking_lot::{RwLock, RwLockReadGuard};
use tokio::sync::Notify;

/// A watch channel for openraft, with a single list of waiting receivers.
pub struct Watch;

struct Shared<T> {
    value: RwLock<T>,
    /// The number of changes. It grows while `value` is locked for writing.
    version: AtomicU64,
    senders: AtomicUsize,
    receivers: AtomicUsize,
    /// Notified after each change, and when the last sender is dropped.
    changed: Notify,
}

/// Changes the value.
pub struct Sender<T>(Arc<Shared<T>>);

/// Waits for changes of the value.
pub struct Receiver<T> {
    shared: Arc<Shared<T>>,
    seen: u64,
}

impl openraft::rt::Watch for Watch {
    type Sender<T: OptionalSend + OptionalSync> = Sender<T>;
    type Receiver<T: OptionalSend + OptionalSync> = Receiver<T>;
    type Ref<'a, T: OptionalSend + 'a> = RwLockReadGuard<'a, T>;

    fn channel<T: OptionalSend + OptionalSync>(init: T) -> (Sender<T>, Receiver<T>) {
        let shared = Arc::new(Shared {
            value: RwLock::new(init),
            version: AtomicU64::new(0),
            senders: AtomicUsize::new(1),
            receivers: AtomicUsize::new(0),
            changed: Notify::new(),
        });
        let receiver = Receiver::new(&shared, 0);
        (Sender(shared), receiver)
    }
}

impl<T: OptionalSend + OptionalSync> WatchSender<Watch, T> for Sender<T> {
    fn send(&self, mut value: T) -> Result<(), SendError<T>> {
        if self.0.receivers.load(Ordering::SeqCst) == 0 {
            return Err(SendError(value));
        }
        // The old value is dropped after the lock is released.
        self.send_if_modified(|old| {
            std::mem::swap(old, &mut value);
            true
        });
        Ok(())
    }

    fn send_if_modified<F: FnOnce(&mut T) -> bool>(&self, modify: F) -> bool {
        let mut value = self.0.value.write();
        if !modify(&mut value) {
            return false;
        }
        self.0.version.fetch_add(1, Ordering::SeqCst);
        drop(value);
        self.0.changed.notify_waiters();
        true
    }

    fn borrow_watched(&self) -> RwLockReadGuard<'_, T> {
        self.0.value.read()
    }

    fn subscribe(&self) -> Receiver<T> {
        Receiver::new(&self.0, self.0.version.load(Ordering::SeqCst))
    }
}

impl<T> Clone for Sender<T> {
    fn clone(&self) -> Sender<T> {
        self.0.senders.fetch_add(1, Ordering::SeqCst);
        Sender(self.0.clone())
    }
}

impl<T> Drop for Sender<T> {
    fn drop(&mut self) {
        if self.0.senders.fetch_sub(1, Ordering::SeqCst) == 1 {
            self.0.changed.notify_waiters();
        }
    }
}

impl<T> Receiver<T> {
    fn new(shared: &Arc<Shared<T>>, seen: u64) -> Receiver<T> {
        shared.receivers.fetch_add(1, Ordering::SeqCst);
        Receiver { shared: shared.clone(), seen }
    }

    async fn wait(&mut self) -> Result<(), RecvError> {
        loop {
            // It receives each notification from now on, also before it is polled.
            let changed = self.shared.changed.notified();
            // In this order: the last change of the last sender must not be lost.
            let is_closed = self.shared.senders.load(Ordering::SeqCst) == 0;
            let version = self.shared.version.load(Ordering::SeqCst);
            if std::mem::replace(&mut self.seen, version) != version {
                return Ok(());
            }
            if is_closed {
                return Err(RecvError(()));
            }
            changed.await;
        }
    }
}

impl<T: OptionalSend + OptionalSync> WatchReceiver<Watch, T> for Receiver<T> {
    async fn changed(&mut self) -> Result<(), RecvError> {
        tokio::task::coop::cooperative(self.wait()).await
    }

    fn borrow_watched(&self) -> RwLockReadGuard<'_, T> {
        self.shared.value.read()
    }

    fn borrow_and_update(&mut self) -> RwLockReadGuard<'_, T> {
        let value = self.shared.value.read();
        self.seen = self.shared.version.load(Ordering::SeqCst);
        value
    }
}

impl<T> Clone for Receiver<T> {
    fn clone(&self) -> Receiver<T> {
        Receiver::new(&self.shared, self.seen)
    }
}

impl<T> Drop for Receiver<T> {
    fn drop(&mut self) {
        self.shared.receivers.fetch_sub(1, Ordering::SeqCst);
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt as _;
    use openraft::rt::Watch as _;
    use openraft::rt::testing::Suite;

    use super::*;
    use crate::raft::runtime::{Runtime, scope};

    #[tokio::test(start_paused = true)]
    async fn it_passes_the_tests_of_openraft() {
        type Tests = Suite<Runtime>;
        scope(1, async {
            Tests::test_watch_init_value().await;
            Tests::test_watch_overwrite_init_value().await;
            Tests::test_watch_send_error_no_receiver().await;
            Tests::test_watch_send_if_modified().await;
            Tests::test_watch_wait_until_ge().await;
            Tests::test_watch_wait_until().await;
            Tests::test_watch_changed_marks_as_seen().await;
            Tests::test_watch_borrow_and_update_marks_seen().await;
            Tests::test_watch_changed_returns_immediately_when_unseen().await;
            Tests::test_watch_changed_reports_final_value_before_close().await;
            Tests::test_watch_multiple_borrow_then_changed().await;
            Tests::test_watch_wait_loop_pattern().await;
            Tests::test_watch_multiple_receivers().await;
            Tests::test_watch_subscribe().await;
            Tests::test_watch_send_if_different().await;
            Tests::test_watch_send_if_greater().await;
        })
        .await;
    }

    #[tokio::test]
    async fn it_closes_with_its_last_sender_after_the_last_change() {
        let (first, mut receiver) = Watch::channel(0);
        let second = first.clone();
        drop(first);
        assert!(receiver.changed().now_or_never().is_none());
        assert!(second.send(1).is_ok());
        drop(second);
        assert!(receiver.changed().await.is_ok());
        assert!(receiver.changed().await.is_err());
    }

    #[test]
    fn no_change_from_another_thread_is_missed() {
        const ROUNDS: u32 = 20_000;
        let ((ping, mut pinged), (pong, mut ponged)) = (Watch::channel(0), Watch::channel(0));
        let runtime = || tokio::runtime::Builder::new_current_thread().build().unwrap();
        let answering = async move {
            while pinged.changed().await.is_ok() {
                pong.send_if_greater(*pinged.borrow_and_update());
            }
        };
        let asking = async move {
            for round in 1..=ROUNDS {
                ping.send_if_greater(round);
                assert_eq!(ponged.wait_until_ge(&round).await.ok(), Some(round));
            }
        };
        std::thread::scope(|scope| {
            scope.spawn(|| runtime().block_on(answering));
            runtime().block_on(asking);
        });
    }
}
