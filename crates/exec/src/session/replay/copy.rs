//! COPY FROM STDIN in transactions that may be retried: the data is kept, up to the limit of the log.

use bytes::Bytes;
use datum::{Error, Result};
use exec_state::basics::api::Completion;
use exec_state::basics::error::is_retryable;

use super::log::StepKind;
use super::{NullSink, Recorder, is_outside};
use crate::session::run::cancellable;
use crate::session::{Block, Session, copied};

impl Session {
    /// Takes data of a COPY FROM STDIN (`None`: its end). Returns the number of rows so far. After an error the COPY
    /// has ended.
    pub(in crate::session) async fn take_data(&mut self, data: Option<Bytes>) -> Result<u64> {
        let last = data.is_none();
        if let Some(data) = &data
            && self.log.barred.is_none()
        {
            self.log.copied.push(data.clone());
            self.log.grow(data.len() as u64, self.node.config.replay_bytes_max, &self.memory);
        }
        let mut result = self.take(data).await;
        loop {
            let failure = match &result {
                Err(error) if is_retryable(error) => error.clone(),
                _ => break,
            };
            // The triggers of these rows fire again.
            self.shared.notices.lock().clear();
            let cancel = self.shared.cancel.clone();
            // The last step of the log is the COPY statement, so after the replay it expects its data again.
            if let Err(error) = cancellable(&cancel, None, Box::pin(self.replay(failure, None))).await {
                self.leave_replay();
                result = Err(error);
                break;
            }
            let data = self.log.copied.clone();
            result = self.take_again(&data, last).await;
        }
        self.count_copied(&result, last);
        if !last && result.is_ok() {
            return result;
        }
        let data = std::mem::take(&mut self.log.copied);
        let open = self.block != Block::None;
        let completion = result.clone().map(copied);
        let result_digest = self.digest_of(&completion).await;
        self.audit_copy(completion.as_ref().err());
        match &completion {
            Ok(_) => self.copy_ended(),
            Err(_) => self.copy_failed(),
        }
        if open && self.block != Block::None {
            let outside = completion.as_ref().is_err_and(|error| is_outside(error) || is_retryable(error));
            let what = if outside { StepKind::Failed } else { StepKind::Copied { data, last } };
            self.push_step(what, self.recorded.clone(), result_digest);
        }
        result
    }

    /// The digest of the result of a COPY and of the collected notices.
    async fn digest_of(&mut self, completion: &Result<Completion>) -> u128 {
        let mut null = NullSink;
        let mut recorder = Recorder::new(&mut null, self.node.digest_key);
        let notices = self.shared.notices.lock().clone();
        notices.send(&self.node.temp_files, &mut recorder).await;
        recorder.finish(completion)
    }

    /// Passes data to the COPY under way.
    async fn take(&mut self, data: Option<Bytes>) -> Result<u64> {
        let Some(copy) = self.copy.take() else { return Err(Error::internal("no COPY is under way")) };
        self.copy_step(copy, data).await
    }

    /// Passes all data again.
    pub(super) async fn take_again(&mut self, data: &[Bytes], last: bool) -> Result<u64> {
        let mut rows = 0;
        for data in data {
            rows = self.take(Some(data.clone())).await?;
        }
        if last { self.take(None).await } else { Ok(rows) }
    }
}
