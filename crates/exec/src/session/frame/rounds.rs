//! What a [`Frame`] does for the [`RoundsAhead`] of a loop.

use std::sync::Arc;

use datum::{Datum, Result};
use exec_operators::RoundsAhead;

use super::Frame;

impl Frame<'_> {
    /// A loop begins. If this returns something, pass it to [`Frame::end_rounds`].
    pub fn begin_rounds(&self) -> Option<Box<RoundsAhead>> {
        RoundsAhead::begin(self.session.tx.as_ref()?)
    }

    /// See [`RoundsAhead::before_round`].
    pub fn before_round(&mut self, ahead: &mut RoundsAhead, has_later: bool) -> bool {
        self.session.tx.as_mut().is_some_and(|tx| ahead.before_round(has_later, tx))
    }

    /// After a round with this row: ends its window, or reads and locks for the rounds with the later rows.
    pub async fn prepare_rounds(
        &mut self,
        ahead: &mut RoundsAhead,
        row: &[Datum],
        later: &mut (dyn Iterator<Item = Vec<Datum>> + Send),
    ) -> Result<()> {
        let (tx, _) = self.session.parts()?;
        let Some(count) = ahead.rounds_wanted(tx).await else { return Ok(()) };
        if self.volatile {
            tx.end_shared_snapshot();
        }
        let later: Vec<Vec<Datum>> = later.take(count).collect();
        let later: Vec<&[Datum]> = later.iter().map(Vec::as_slice).collect();
        self.begin_statement()?;
        let mut state = self.session.statement_state(Arc::from([]))?;
        let mut cx = self.session.cx(&mut state)?;
        let result = ahead.read_ahead(row, &later, &mut cx).await;
        self.followed(result).await
    }

    /// See [`RoundsAhead::end`].
    pub async fn end_rounds(&mut self, ahead: &mut RoundsAhead, has_failed: bool) {
        if let Some(tx) = &mut self.session.tx {
            ahead.end(has_failed, tx).await;
        }
    }
}
