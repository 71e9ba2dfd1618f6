//! pg_logical_emit_message: writes a message as notes for change streams.

use std::hash::Hasher as _;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use catalog::streams::notes::Message;
use datum::{Datum, Error, Result};
use exec_state::basics::error::from_txn;
use exec_state::session::read_only;
use proto::BoxFuture;
use siphasher::sip128::{Hasher128 as _, SipHasher13};
use txn::TxnOptions;

use super::Cx;

/// Makes the call that an expression waits for, and records that for the next evaluation of the row.
pub(super) fn emit<'a>(cx: &'a mut Cx<'_>) -> BoxFuture<'a, Result<()>> {
    Box::pin(async move {
        let session = cx.session().clone();
        let (call, _) = session.recorded.take_pending_call().unwrap_or_default();
        let [name, is_transactional, prefix, content, ..] = call.as_slice() else {
            return Err(Error::internal("no message is pending"));
        };
        let message = Message::new(is_transactional.as_bool() == Some(true), prefix, content)?;
        let (database, tx) = (session.shared.database, cx.tx.tx());
        let is_exported = session.shared.is_read_only() && tx.snapshot.is_exported.load(Ordering::Relaxed);
        // A build evaluates a row several times. After this error its statement runs in the blocking way.
        if tx.is_detached || message.is_transactional && (tx.is_as_of() || is_exported) {
            return Err(read_only::refused("pg_logical_emit_message()"));
        }
        if message.is_transactional {
            tx.emit_message(database, &message)?;
        } else if !session.recorded.was_emitted(digest(&message)) {
            let emitting = session.node.coordinator.run(TxnOptions::default(), |txn| {
                let keys = message.keys(database, txn.id(), 0);
                Box::pin(async move { keys.into_iter().try_for_each(|key| txn.delete(key)) })
            });
            emitting.await.map_err(|error| from_txn(&error))?;
            session.recorded.note_emitted(digest(&message));
        }
        session.recorded.note_called(name.clone(), Arc::from([Datum::Null]));
        Ok(())
    })
}

/// A replay repeats no message, but it may have another one.
fn digest(message: &Message) -> u128 {
    let mut hasher = SipHasher13::new();
    hasher.write_usize(message.prefix.len());
    hasher.write(message.prefix.as_bytes());
    hasher.write(&message.content);
    hasher.finish128().as_u128()
}
