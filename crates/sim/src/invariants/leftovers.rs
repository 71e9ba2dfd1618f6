//! When all jobs have ended, no reservation is left, and each key of a row belongs to a table or to dropped data (J2).
//!
//! Only a node can read that, so the nodes search when they are asked.

use std::time::Duration;

use tokio::sync::watch;

const SEARCH_EVERY: Duration = Duration::from_secs(1);

/// What the nodes have found last. `None` if that was nothing, or nobody has asked. All clones share it.
#[derive(Clone)]
pub struct Leftovers(watch::Sender<Option<String>>);

impl Leftovers {
    pub fn new() -> Leftovers {
        Leftovers(watch::Sender::new(None))
    }

    /// Makes the nodes search until they find nothing.
    pub fn ask(&self) {
        self.0.send_replace(Some("no node can search for the leftovers of jobs".to_owned()));
    }

    /// # Errors
    /// What the last search has found.
    pub fn check(&self) -> Result<(), String> {
        self.0.borrow().clone().map_or(Ok(()), Err)
    }

    /// The part of one node. It never ends.
    pub async fn search(&self, node: &exec::Node) {
        let mut asked = self.0.subscribe();
        while asked.wait_for(Option::is_some).await.is_ok() {
            if let Ok(found) = exec::testing::leftovers(node).await {
                let text = format!("all jobs have ended, and have left {}", found.join(", "));
                self.0.send_replace((!found.is_empty()).then_some(text));
            }
            tokio::time::sleep(SEARCH_EVERY).await;
        }
    }
}
