//! [`Horizons`]: which keys may have entries in [`Space::Past`], and which reads need those.
//!
//! A horizon may be too late, and may cover keys that were never swept. That costs only time.

use std::sync::atomic::{AtomicBool, Ordering};

use base::Timestamp;
use parking_lot::RwLock;

use super::Bounds;
use crate::batch::WriteBatch;
use crate::engine::{Engine, Space};
use crate::error::{Error, Result};
use crate::keys::sweep_horizon_key;
use crate::planted::{self, Bug};

base::threshold! {
    /// The most spans for which a node remembers how far they were swept. Beyond that it joins neighbours.
    PIECES_MAX: usize = 4_096, Count "storage.sweep_horizons", drawn 2..=16;
}

/// The first byte of the stored horizon.
const FORMAT: u8 = 1;
/// Longer bounds of a piece are rounded outwards.
const KEY_BYTES_MAX: usize = 128;

/// The horizon of each encoded key. It never falls.
pub(super) struct Horizons {
    /// Some key has one. Reads and writes look at this before they take the lock.
    is_used: AtomicBool,
    state: RwLock<State>,
}

struct State {
    /// In order. The first one starts at the empty key, and each ends where the next one starts.
    pieces: Vec<Piece>,
    latest: Option<Timestamp>,
}

struct Piece {
    start: Vec<u8>,
    /// `None` if no entry of these keys has moved.
    horizon: Option<Timestamp>,
}

impl Horizons {
    /// Only the latest horizon is stored, so it holds for all keys after a start.
    pub fn load(engine: &dyn Engine) -> Result<Horizons> {
        let stored = engine.get(Space::Local, &sweep_horizon_key())?;
        let latest = stored.map(|bytes| decode(&bytes)).transpose()?;
        let state = State { pieces: vec![Piece { start: Vec::new(), horizon: latest }], latest };
        Ok(Horizons { is_used: AtomicBool::new(latest.is_some()), state: RwLock::new(state) })
    }

    pub fn is_used(&self) -> bool {
        self.is_used.load(Ordering::SeqCst)
    }

    /// The latest horizon of all keys.
    pub fn latest(&self) -> Option<Timestamp> {
        if self.is_used() { self.state.read().latest } else { None }
    }

    /// The horizon of one key.
    pub fn at(&self, key: &[u8]) -> Option<Timestamp> {
        let state = self.state.read();
        state.pieces[state.place(key)].horizon
    }

    /// Whether a cursor with these options needs [`Space::Past`]. An empty `upper` is no bound.
    pub fn is_past_needed(&self, lower: &[u8], upper: &[u8], since: Option<Timestamp>) -> bool {
        let state = self.state.read();
        state.latest > since
            && state.pieces[state.place(lower)..]
                .iter()
                .take_while(|piece| upper.is_empty() || piece.start.as_slice() < upper)
                .any(|piece| piece.horizon > since)
    }

    /// Raises the horizon of these keys, and adds what must be stored to the batch (SW3).
    pub fn raise(&self, bounds: &Bounds, horizon: Timestamp, batch: &mut WriteBatch) {
        let mut state = self.state.write();
        let first = state.cut(&bounds.lower[..bounds.lower.len().min(KEY_BYTES_MAX)]);
        let end = match round_up(&bounds.upper) {
            Some(upper) => state.cut(&upper),
            None => state.pieces.len(),
        };
        for piece in &mut state.pieces[first..end] {
            piece.horizon = piece.horizon.max(Some(horizon));
        }
        if state.pieces.len() > PIECES_MAX.get() {
            state.join_pairs();
        }
        let latest = state.latest.map_or(horizon, |latest| latest.max(horizon));
        state.latest = Some(latest);
        self.is_used.store(true, Ordering::SeqCst);
        if !planted::on(Bug::HorizonNotStored) {
            batch.put_parts(Space::Local, &sweep_horizon_key(), &[&[FORMAT], &latest.to_bytes()]);
        }
    }
}

impl State {
    /// The place of the piece with this key.
    fn place(&self, key: &[u8]) -> usize {
        self.pieces.partition_point(|piece| piece.start.as_slice() <= key) - 1
    }

    /// Makes a piece start at this key, and returns its place.
    fn cut(&mut self, key: &[u8]) -> usize {
        let at = self.place(key);
        if self.pieces[at].start == key {
            return at;
        }
        self.pieces.insert(at + 1, Piece { start: key.to_vec(), horizon: self.pieces[at].horizon });
        at + 1
    }

    fn join_pairs(&mut self) {
        let mut joins = false;
        self.pieces.dedup_by(|next, piece| {
            joins = !joins;
            if joins {
                piece.horizon = piece.horizon.max(next.horizon);
            }
            joins
        });
    }
}

/// A short key at or above this one, if there is one.
fn round_up(key: &[u8]) -> Option<Vec<u8>> {
    if key.len() <= KEY_BYTES_MAX {
        return Some(key.to_vec());
    }
    let last = key[..KEY_BYTES_MAX].iter().rposition(|byte| *byte < 0xff)?;
    Some([&key[..last], &[key[last] + 1]].concat())
}

fn decode(stored: &[u8]) -> Result<Timestamp> {
    let bytes = stored.strip_prefix(&[FORMAT]).and_then(|rest| rest.try_into().ok());
    let unknown = || Error::Corrupt("the horizon of sweeps has an unknown format".into());
    bytes.map(Timestamp::from_bytes).ok_or_else(unknown)
}

#[cfg(test)]
mod tests {
    use base::env::Rng;

    use super::*;
    use crate::MemEngine;

    #[test]
    fn the_stored_horizon_keeps_its_bytes() {
        let engine = MemEngine::new();
        let mut batch = WriteBatch::new();
        let bounds = Bounds { lower: vec![1], upper: vec![2] };
        Horizons::load(&engine).unwrap().raise(&bounds, Timestamp::new(258, 3), &mut batch);
        engine.write(&batch).unwrap();
        let stored = Vec::from([1, 0, 0, 0, 0, 0, 0, 1, 2, 0, 0, 0, 3]);
        assert_eq!(engine.dump(Space::Local), [(vec![7].into(), stored.into())]);
        assert_eq!(Horizons::load(&engine).unwrap().at(&[9]), Some(Timestamp::new(258, 3)));
        assert!(decode(&[2; 13]).is_err() && decode(&[1; 12]).is_err());
    }

    #[test]
    fn joined_and_rounded_pieces_lower_no_horizon() {
        let rng = Rng::new(1);
        let horizons = Horizons::load(&MemEngine::new()).unwrap();
        let mut raised = Vec::new();
        for _ in 0..PIECES_MAX.get() {
            let mut lower = rng.next_u64().to_be_bytes().to_vec();
            lower.resize(8 + rng.below(2 * KEY_BYTES_MAX as u64) as usize, 0xff);
            let bounds = Bounds { upper: [&lower[..], &[1]].concat(), lower };
            let horizon = Timestamp::new(rng.next_u64(), 0);
            horizons.raise(&bounds, horizon, &mut WriteBatch::new());
            raised.push((bounds.lower, horizon));
        }
        assert!(raised.iter().all(|(key, horizon)| horizons.at(key) >= Some(*horizon)));
        let pieces = &horizons.state.read().pieces;
        assert!(pieces.len() <= PIECES_MAX.get());
        assert!(pieces.iter().all(|piece| piece.start.len() <= KEY_BYTES_MAX));
    }
}
