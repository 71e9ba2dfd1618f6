//! pg_logical_emit_message. It needs the transaction, so its expression waits for `operators::messages`.

use catalog::streams::Lsn;
use catalog::streams::notes::EMIT_MESSAGE;
use datum::builtin::Builtin;
use datum::{Datum, Result};

use super::definition::{Call, SessionFunction, function};
use crate::basics::time::from_postgres;
use crate::transaction::statement::AsyncOperation;

/// The functions of this file.
pub(super) static FUNCTIONS: &[SessionFunction] = &[function(EMIT_MESSAGE, emit_message)];

/// A message gets its position from its commit. So this returns one that is not after it.
fn emit_message(call: &Call<'_>) -> Result<Datum> {
    let session = call.session;
    let now = session.recorded.clock(|| session.node.now());
    session.call_in_transaction(AsyncOperation::Message, call.name, call.args)?;
    Ok(Builtin::Lsn.value(Lsn::below(from_postgres(now)).0.to_be_bytes()))
}
