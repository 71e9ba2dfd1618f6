//! A statement that changes most of a large table locks the table instead of each row.

use std::time::Duration;

use catalog::DescriptorId;
use datum::Result;
use exec_state::transaction::table_locks::{Fence, Locker, Mode, Wait};

use super::Cx;

/// How long a statement that holds row locks waits for the open writers of a table. Some of them may wait for it.
pub const SHORT_DRAIN: Duration = Duration::from_millis(100);

impl Cx<'_> {
    /// Keeps new writers out of a table until the transaction ends, and moves the snapshot behind those that have ended.
    pub(crate) async fn lock_instead_of_rows(&mut self, table: DescriptorId) -> Result<()> {
        let shared = self.state.session.shared.clone();
        let mut locker = Locker { node: self.node, shared: &shared, tx: &mut self.tx };
        locker.lock(&[(table, Mode::Exclusive)], Wait::Drain(SHORT_DRAIN), Fence::Never).await?;
        Ok(())
    }
}
