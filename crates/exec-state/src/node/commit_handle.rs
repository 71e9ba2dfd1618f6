//! The handle in the error 40003, and its status (G7 and G8, docs/internals/exactly-once.md).
//!
//! A handle is a [`Subject`], sealed with a secret of the cluster: `salt · ciphertext · tag`, in hexadecimal digits. So its
//! holder can neither read the key in it, nor name a transaction that has not got this error.
//!
//! The error is made when the cluster does not answer. So each node reads the secret at its start.

use std::sync::Arc;
use std::time::Duration;

use ::jobs::{JobId, Standing};
use base::encoding::Hex;
use catalog::keys;
use datum::error::sqlstate;
use datum::{Error, Result};
use proto::BoxFuture;
use security::sealing::Secret;
use serde::{Deserialize, Serialize};
use txn::{CommitStatus, SentCommit, TxnOptions};

use txn::sql_error::UNKNOWN_COMMIT;

use crate::basics::error::{corrupt, from_repeatable};
use crate::node::Node;

/// In the DETAIL, the handle follows this.
const LABEL: &str = "Handle: ";
const SALT_BYTES: usize = 16;
/// The purpose of the key that seals one handle. A new format needs another one.
const PURPOSE: &str = "handle 1";
const SECRET_FORMAT: u8 = 1;
/// How often a node without the secret looks whether it can get it.
const LOOK_EVERY: Duration = Duration::from_millis(250);

/// What a handle asks about. Applications keep handles over an upgrade, so variants are only appended.
#[derive(Serialize, Deserialize)]
pub enum Subject {
    /// The commit of the client's transaction.
    Commit(SentCommit),
    /// The job of a schema change, which publishes the statement unless it is stopped.
    Job(JobId),
    /// The statement has taken effect.
    Committed,
    /// The client's transaction has failed before its commit.
    NotCommitted,
}

impl Node {
    /// Adds a handle to an error 40003, if the node has the secret. The error gets a hint in any case.
    pub fn with_handle(&self, mut error: Error, subject: Option<&Subject>) -> Error {
        let fields = error.fields_mut();
        let advice = match self.handle_secret.get().zip(subject) {
            Some((secret, subject)) => {
                let handle = seal(secret, subject);
                fields.detail.get_or_insert_default().push_str(&format!("\n{LABEL}{handle}"));
                format!("SELECT {}('{handle}') tells whether it has committed.", sql::COMMIT_STATUS)
            }
            None => "Check in the database whether it has taken effect.".to_owned(),
        };
        fields.hint = Some(match fields.hint.take() {
            Some(hint) => format!("{hint} {advice}"),
            None => advice,
        });
        error
    }

    /// After the commit of a client's transaction has failed: adds the handle if its outcome is unknown.
    pub fn commit_failure(&self, error: Error) -> Error {
        let Some(txn::Error::Unknown { sent, .. }) = error.cause_as() else { return error };
        let subject = sent.clone().map(|sent| Subject::Commit(*sent));
        self.with_handle(error.without_cause(), subject.as_ref())
    }

    /// Before a client gets an error. A 40003 that has no hint yet is about a commit that only served its statement, such as
    /// that of a sequence. The outcome of that commit is not the client's.
    pub fn explain_other_commit(&self, mut error: Error) -> Error {
        let fields = error.fields();
        if fields.code != sqlstate::STATEMENT_COMPLETION_UNKNOWN
            || fields.is_raised
            || fields.message != UNKNOWN_COMMIT
            || fields.hint.is_some()
        {
            return error;
        }
        let what =
            "\nThat commit was made for the statement, outside of its transaction. The statement has failed.";
        error.fields_mut().detail.get_or_insert_default().push_str(what);
        self.with_handle(error, Some(&Subject::NotCommitted))
    }

    /// holdfast_commit_status. The text is a handle, or a DETAIL that ends with one.
    pub fn commit_status<'a>(&'a self, text: &'a str) -> BoxFuture<'a, Result<CommitStatus>> {
        Box::pin(async move {
            let handle = text.rsplit(LABEL).next().unwrap_or_default().trim();
            let subject = unseal(self.load_handle_secret().await?, handle).ok_or_else(|| {
                Error::new(sqlstate::INVALID_PARAMETER_VALUE, "invalid handle of a commit")
                    .detail("It is incomplete, was changed, or comes from another cluster.")
                    .hint("Pass the handle in the DETAIL of the error 40003, or the whole DETAIL.")
            })?;
            let status = match subject {
                Subject::Commit(commit) => self.coordinator.settle(&commit).await,
                Subject::Job(id) => self.settle_job(id).await,
                Subject::Committed => Ok(CommitStatus::Committed),
                Subject::NotCommitted => Ok(CommitStatus::NotCommitted),
            };
            status.map_err(|error| from_repeatable(&error))
        })
    }

    /// Stops the job unless it is decided, as its session has tried to.
    async fn settle_job(&self, id: JobId) -> txn::Result<CommitStatus> {
        if self.durable_jobs.abandon(id, None).await? == Standing::Committed {
            return Ok(CommitStatus::Committed);
        }
        // A job whose record has expired stands like a stopped one.
        match self.durable_jobs.status(id).await {
            Ok(_) => Ok(CommitStatus::NotCommitted),
            Err(txn::Error::User(error)) if error.code() == sqlstate::UNDEFINED_OBJECT => {
                Ok(CommitStatus::Unknown)
            }
            Err(error) => Err(error),
        }
    }

    /// Reads the secret, if a full disk has kept the node from getting it at its start.
    pub fn await_handle_secret(self: Arc<Self>) -> BoxFuture<'static, ()> {
        Box::pin(async move {
            while self.load_handle_secret().await.is_err() {
                tokio::time::sleep(LOOK_EVERY).await;
            }
        })
    }

    /// The secret of the cluster. The first node that asks for it makes it.
    pub(crate) async fn load_handle_secret(&self) -> Result<&Secret> {
        if let Some(secret) = self.handle_secret.get() {
            return Ok(secret);
        }
        let loading = self.coordinator.run(TxnOptions::default(), |txn| {
            let new = self.new_secret();
            Box::pin(async move {
                match txn.get(&[keys::handle_secret()], None).await?.pop().flatten() {
                    Some(stored) => Ok(stored),
                    None => txn.put(keys::handle_secret(), new.clone()).map(|()| new),
                }
            })
        });
        let stored = loading.await.map_err(|error| from_repeatable(&error))?;
        let bytes = stored.strip_prefix(&[SECRET_FORMAT]).and_then(|bytes| <[u8; 32]>::try_from(bytes).ok());
        let bytes = bytes.ok_or_else(|| corrupt("the secret for handles has an unknown format"))?;
        Ok(self.handle_secret.get_or_init(|| Secret::from_bytes(bytes)))
    }

    /// The stored form of a new secret.
    fn new_secret(&self) -> bytes::Bytes {
        let mut stored = vec![SECRET_FORMAT];
        stored.extend([(); 2].into_iter().flat_map(|()| self.env.secret_rng().next_u128().to_be_bytes()));
        stored.into()
    }
}

fn seal(secret: &Secret, subject: &Subject) -> String {
    let mut data = ::jobs::encode(subject).to_vec();
    // Two subjects never get the same salt, and so never the same key.
    let digest = secret.derive(&data, "salt of a handle");
    let salt = &digest.as_bytes()[..SALT_BYTES];
    secret.derive(salt, PURPOSE).seal(0, &[], &mut data);
    format!("{}{}", Hex(salt), Hex(&data))
}

/// `None` unless the text comes from [`seal`] with this secret.
fn unseal(secret: &Secret, handle: &str) -> Option<Subject> {
    let digit = |byte: &u8| char::from(*byte).to_digit(16);
    let byte = |pair: &[u8]| match pair {
        [high, low] => u8::try_from(digit(high)? * 16 + digit(low)?).ok(),
        _ => None,
    };
    let bytes: Vec<u8> = handle.as_bytes().chunks(2).map(byte).collect::<Option<_>>()?;
    let (salt, data) = bytes.split_at_checked(SALT_BYTES)?;
    let mut data = data.to_vec();
    secret.derive(salt, PURPOSE).open(0, &[], &mut data).ok()?;
    ::jobs::decode(&data).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_unchanged_handle_of_the_same_cluster_opens() {
        let secret = Secret::from_bytes([7; 32]);
        let handle = seal(&secret, &Subject::Job(JobId(42)));
        assert!(matches!(unseal(&secret, &handle), Some(Subject::Job(JobId(42)))));
        assert!(unseal(&Secret::from_bytes([8; 32]), &handle).is_none());
        for at in 0..handle.len() {
            let other = if handle[at..].starts_with('0') { "1" } else { "0" };
            let changed = [&handle[..at], other, &handle[at + 1..]].concat();
            assert!(unseal(&secret, &changed).is_none() && unseal(&secret, &handle[..at]).is_none(), "{at}");
        }
        assert!(unseal(&secret, &"é".repeat(40)).is_none());
    }
}
