//! [`KeyStages`]: the key filters of a program's joins, tested on typed columns before any row is decoded.

use std::hash::Hasher;
use std::sync::Arc;

use datum::hash::KeyHasher;
use datum::types::Type;

use super::column::{Form, Frame, Kind, Selection};
use super::compile::Compiler;
use super::keys::Typed;
use super::load::{Loader, Loads};
use super::node::Node;
use crate::expr::Expr;
use crate::join::{ColumnFilter, KeyFilter};

const WORTHWHILE: u64 = 16;

base::threshold! {
    /// A scan turns a filter of join keys off if it has rejected few of this many rows.
    TRIAL_ROWS: u64 = 4096, Count "pushdown.key_filter_trial_rows", drawn 1..=64;
    /// A filter of join keys is tried again after this many batches, because a table may be ordered by its column.
    REST_BATCHES: u32 = 128, Count "pushdown.key_filter_rest_batches", drawn 1..=4;
}

#[derive(Debug)]
pub(super) struct KeyStages {
    stages: Vec<KeyStage>,
    dropped: Selection,
}

#[derive(Debug)]
struct KeyStage {
    loads: Loads,
    column: Node,
    filter: Arc<KeyFilter>,
    tested: u64,
    dropped: u64,
    /// The batches since it has turned itself off.
    rested: u32,
}

impl KeyStages {
    /// A filter of a column without kernels is left out.
    pub fn compile(compiler: &mut Compiler<'_>, filters: &[ColumnFilter]) -> KeyStages {
        let stage = |filter: &ColumnFilter| {
            // The compiler takes the type from the layout.
            let column = Expr::Column(u32::try_from(filter.column).ok()?, Type::Int8);
            let (loads, column) = compiler.step(|compiler| compiler.value(&column))?;
            Some(KeyStage { loads, column, filter: filter.keys.clone(), tested: 0, dropped: 0, rested: 0 })
        };
        KeyStages { stages: filters.iter().filter_map(stage).collect(), dropped: Selection::first(0) }
    }

    pub fn is_empty(&self) -> bool {
        self.stages.is_empty()
    }

    /// The rows that the last run has dropped.
    pub fn dropped(&self) -> &Selection {
        &self.dropped
    }

    /// Narrows the selection. `None` if it gives up. `loads_all`: a later step relies on the columns of all stages.
    pub fn run(
        &mut self,
        loader: &mut Loader,
        frame: &mut Frame,
        selection: &mut Selection,
        loads_all: bool,
    ) -> Option<()> {
        if self.stages.is_empty() {
            return Some(());
        }
        self.dropped.clone_from(selection);
        self.stages.iter_mut().filter(|stage| !stage.is_on()).for_each(KeyStage::rest);
        let count =
            self.stages.iter().rposition(|stage| loads_all || stage.is_on()).map_or(0, |last| last + 1);
        for stage in &mut self.stages[..count] {
            if selection.is_empty() {
                break;
            }
            loader.load(&stage.loads, frame, selection)?;
            if stage.is_on() {
                stage.test(frame, selection);
            }
        }
        self.dropped.remove(selection);
        Some(())
    }
}

impl KeyStage {
    fn is_on(&self) -> bool {
        self.tested < TRIAL_ROWS.get() || self.dropped * WORTHWHILE >= self.tested
    }

    fn rest(&mut self) {
        self.rested += 1;
        if self.rested == REST_BATCHES.get() {
            (self.tested, self.dropped, self.rested) = (0, 0, 0);
        }
    }

    #[inline(never)]
    fn test(&mut self, frame: &Frame, selection: &mut Selection) {
        let (before, filter) = (selection.rows().len(), &*self.filter);
        let admits = |column: Typed<'_>, row: u8| {
            let mut hasher = KeyHasher::default();
            column.hash_into(row, &frame.rows, &mut hasher);
            !column.cell(row).is_null & filter.admits_hash(hasher.finish())
        };
        let column = Typed::of(&self.column, frame);
        match column.kind.form() {
            // All these kinds have one hash. With a constant kind, the loop does not test it.
            Form::Word => selection.retain(|row| admits(Typed { kind: Kind::Int8, ..column }, row)),
            _ => selection.retain(|row| admits(column, row)),
        }
        self.tested += before as u64;
        self.dropped += (before - selection.rows().len()) as u64;
    }
}
