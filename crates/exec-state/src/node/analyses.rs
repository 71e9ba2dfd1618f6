//! [`Analyses`]: what a node keeps between its rounds of [ANALYZE in the background](crate::transaction::analyzer::auto_analyze).

use base::map::HashMap;
use catalog::DescriptorId;
use parking_lot::Mutex;

/// What a node keeps between its rounds.
#[derive(Default)]
pub(crate) struct Analyses(pub(crate) Mutex<State>);

#[derive(Default)]
pub(crate) struct State {
    /// A round has looked at the changes from before the start of the node.
    pub(crate) knows_saved_changes: bool,
    /// The next round tries these again.
    pub(crate) failed: Vec<DescriptorId>,
    /// [`system_views::Counter::Changes`] of each table when it was last found to have too few rows for its first statistics.
    pub(crate) too_small: HashMap<DescriptorId, i64>,
}
