//! [`Recent`]: shares an expensive answer between the open pages, so that more browsers do not mean more work.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::Mutex;
use tokio::time::Instant;

/// An answer is used for this many times as long as it took, within these limits.
const KEPT_TIMES: u32 = 5;
const KEPT_MIN: Duration = Duration::from_millis(500);
const KEPT_MAX: Duration = Duration::from_secs(5);

/// The last answer, and until when it is used.
pub struct Recent<T>(Mutex<Option<(Arc<T>, Instant)>>);

impl<T> Default for Recent<T> {
    fn default() -> Recent<T> {
        Recent(Mutex::new(None))
    }
}

impl<T> Recent<T> {
    /// The last answer if it is recent, or else a new one. Other callers wait for that one.
    pub async fn get(&self, new: impl Future<Output = T>) -> Arc<T> {
        self.get_kept(KEPT_MIN, KEPT_MAX, new).await
    }

    /// The same with other limits for how long an answer is used.
    pub async fn get_kept(&self, min: Duration, max: Duration, new: impl Future<Output = T>) -> Arc<T> {
        let mut last = self.0.lock().await;
        let began = Instant::now();
        if let Some((answer, _)) = last.as_ref().filter(|(_, until)| began < *until) {
            return answer.clone();
        }
        let answer = Arc::new(new.await);
        *last = Some((
            answer.clone(),
            Instant::now() + (began.elapsed() * KEPT_TIMES).max(min).max(KEPT_MIN).min(max),
        ));
        answer
    }
}
