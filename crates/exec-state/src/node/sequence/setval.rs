//! `setval` on a sequence that all nodes use. It has two steps: it stores the state, and then makes the blocks void (SQ9).
//! A call that is cancelled or fails may have done the first one, so a task then does the second.

use std::sync::Arc;

use catalog::{DescriptorId, keys};
use datum::Result;
use txn::{Transaction, TxnOptions};

use super::SequenceState;
use crate::basics::error::from_txn;
use crate::node::Node;

/// Changes the state of a sequence, and keeps all nodes from using their cached values.
pub(crate) async fn set_everywhere(
    node: &Arc<Node>,
    counter: DescriptorId,
    state: SequenceState,
) -> Result<()> {
    let mut call = Call { node, counter, is_complete: false };
    node.sequences.set(counter, state).await?;
    node.forget_sequence_elsewhere(counter).await?;
    call.is_complete = true;
    drop(call);
    Ok(())
}

struct Call<'a> {
    node: &'a Arc<Node>,
    counter: DescriptorId,
    is_complete: bool,
}

impl Drop for Call<'_> {
    fn drop(&mut self) {
        // Without a runtime, the process is ending.
        if self.is_complete || tokio::runtime::Handle::try_current().is_err() {
            return;
        }
        let (node, counter) = (self.node.clone(), self.counter);
        self.node.env.spawn("sequence", async move {
            if let Err(error) = void_blocks(&node, counter).await {
                tracing::debug!(%error, "cannot void the blocks of a sequence after an incomplete setval");
            }
        });
    }
}

async fn void_blocks(node: &Node, counter: DescriptorId) -> Result<()> {
    let sequences = &node.sequences;
    let fenced = sequences.coordinator.run(TxnOptions::default(), |txn| Box::pin(fence(txn, counter))).await;
    sequences.forget(counter).await;
    node.forget_sequence_elsewhere(counter).await?;
    fenced.map_err(|error| from_txn(&error))
}

/// Writes the record again. A commit of the call that is still on its way has read it, and so comes first or fails.
async fn fence(txn: &mut Transaction, counter: DescriptorId) -> txn::Result<()> {
    match txn.get_for_update(&[keys::sequence(counter)]).await?.pop().flatten() {
        Some(record) => txn.put(keys::sequence(counter), record),
        None => Ok(()),
    }
}
