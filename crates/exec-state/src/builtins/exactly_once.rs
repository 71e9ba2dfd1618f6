//! holdfast_once, holdfast_outcome and holdfast_commit_status. Their expressions wait for `operators::exactly_once`.

use base::version::Version;
use catalog::idempotency::{ONCE, OUTCOME};
use datum::{Datum, Result};

use super::{Call, SessionFunction, function};
use crate::state::AsyncOperation;

/// The functions of this file.
pub(super) static FUNCTIONS: &[SessionFunction] = &[
    function(ONCE, |call| wait(call, "holdfast_once()")),
    function(OUTCOME, |call| wait(call, "holdfast_outcome()")),
    function(sql::COMMIT_STATUS, |call| wait(call, "holdfast_commit_status()")),
];

fn wait(call: &Call<'_>, feature: &'static str) -> Result<Datum> {
    call.session.node.require_version(Version::RELEASE_0_3, feature)?;
    call.session.call_in_transaction(AsyncOperation::ExactlyOnce, call.name, call.args)
}
