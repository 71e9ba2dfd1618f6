//! Orders simultaneous updates of one table for a change stream, so that no unique key is violated between them (N5).
//!
//! An update that takes a value must follow the one that gives it up. Rows
//! that have swapped values form a cycle, and one of them is *split* into a delete, before all updates, and an insert.

use base::map::HashMap;

use crate::basics::planted::{self, Bug};

/// The values of unique keys that an update gives up, and those that it takes.
#[derive(Default)]
pub struct KeyMoves {
    pub gives: Vec<Vec<u8>>,
    pub takes: Vec<Vec<u8>>,
    /// It also changes a key whose conflicts are not known.
    pub is_opaque: bool,
}

/// Positions in a list of updates. Each is in one of the two lists.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Order {
    pub updates: Vec<usize>,
    pub split: Vec<usize>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Visit {
    New,
    Open,
    Done,
}

/// Updates that are not in each other's way keep their order.
pub fn order(all: &[KeyMoves]) -> Order {
    if planted::on(Bug::UpdatesInKeyOrder) {
        return Order { updates: (0..all.len()).collect(), split: Vec::new() };
    }
    let mut givers: HashMap<&[u8], usize> = HashMap::default();
    for (at, moves) in all.iter().enumerate() {
        givers.extend(moves.gives.iter().map(|value| (value.as_slice(), at)));
    }
    let (mut order, mut visits) = (Order::default(), vec![Visit::New; all.len()]);
    // One of them may stay an update, because the others are out of its way.
    order.split.extend((0..all.len()).filter(|at| all[*at].is_opaque).skip(1));
    order.split.iter().for_each(|at| visits[*at] = Visit::Done);
    for start in 0..all.len() {
        let mut path = vec![start];
        while let Some(&at) = path.last() {
            if visits[at] == Visit::Done {
                path.pop();
                continue;
            }
            visits[at] = Visit::Open;
            let mut before = all[at].takes.iter().filter_map(|value| givers.get(value.as_slice()).copied());
            match before.find(|giver| visits[*giver] != Visit::Done) {
                Some(giver) if visits[giver] == Visit::New => path.push(giver),
                Some(giver) => {
                    visits[giver] = Visit::Done;
                    base::sometimes!("a change stream has split an update");
                    order.split.push(giver);
                }
                None => {
                    visits[at] = Visit::Done;
                    order.updates.push(at);
                }
            }
        }
    }
    order
}

#[cfg(test)]
mod tests {
    use base::env::Rng;

    use super::*;

    fn moving(from: &[u8], to: &[u8]) -> KeyMoves {
        let values = |all: &[u8]| (0..).zip(all).map(|(index, value)| vec![index, *value]).collect();
        KeyMoves { gives: values(from), takes: values(to), is_opaque: false }
    }

    #[test]
    fn a_chain_needs_no_split_and_a_swap_one() {
        let chain = [moving(&[1], &[2]), moving(&[2], &[3]), moving(&[3], &[4])];
        assert_eq!(order(&chain), Order { updates: vec![2, 1, 0], split: vec![] });
        assert_eq!(
            order(&[moving(&[1], &[2]), moving(&[2], &[1])]),
            Order { updates: vec![1], split: vec![0] }
        );
    }

    #[test]
    fn no_value_is_taken_before_it_is_free() {
        let rng = Rng::new(1);
        let shuffled = || {
            let mut values: Vec<u8> = (0..12).collect();
            (1..12).for_each(|at| values.swap(at, rng.below(at as u64 + 1) as usize));
            values
        };
        for _ in 0..200 {
            let (first, second) = (shuffled(), shuffled());
            let all: Vec<KeyMoves> =
                (0..10).map(|at| moving(&[at as u8, at as u8], &[first[at], second[at]])).collect();
            let Order { updates, split } = order(&all);
            assert_eq!(updates.len() + split.len(), all.len());
            let mut held: Vec<&Vec<u8>> = updates.iter().flat_map(|at| &all[*at].gives).collect();
            for moves in updates.iter().map(|at| &all[*at]) {
                held.retain(|value| !moves.gives.contains(value));
                assert!(moves.takes.iter().all(|value| !held.contains(&value)));
            }
        }
    }
}
