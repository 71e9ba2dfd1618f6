//! holdfast_once, holdfast_outcome and holdfast_commit_status. Their expressions wait for `operators::exactly_once`.

use catalog::idempotency::{ONCE, OUTCOME};
use datum::{Datum, Result};

use super::definition::{Call, SessionFunction, function};
use crate::transaction::statement::AsyncOperation;

/// The functions of this file.
pub(super) static FUNCTIONS: &[SessionFunction] =
    &[function(ONCE, wait), function(OUTCOME, wait), function(sql::COMMIT_STATUS, wait)];

fn wait(call: &Call<'_>) -> Result<Datum> {
    call.session.call_in_transaction(AsyncOperation::ExactlyOnce, call.name, call.args)
}
