//! The reads and writes of clients, and whether some serial order explains them.

use std::collections::BTreeMap;

/// What a transaction has read and written.
#[derive(Clone, Debug, Default)]
pub struct TxnHistory {
    pub reads: Vec<(String, Option<String>)>,
    pub writes: Vec<(String, String)>,
    pub began: usize,
    pub ended: Option<usize>,
    pub outcome: Option<Outcome>,
}

#[derive(Clone, Debug, PartialEq)]
pub enum Outcome {
    Committed,
    Refused,
    Unknown,
}

/// Whether some serial order of the committed transactions explains every read and the final state, and is consistent
/// with real time. A transaction with an unknown outcome may be part of it or not.
pub fn is_serial(seen: &[TxnHistory], last: &BTreeMap<String, Option<String>>) -> bool {
    let unknown: Vec<usize> = (0..seen.len())
        .filter(|i| !matches!(seen[*i].outcome, Some(Outcome::Committed | Outcome::Refused)))
        .collect();
    (0..1usize << unknown.len()).any(|mask| {
        let committed: Vec<usize> = (0..seen.len())
            .filter(|i| match unknown.iter().position(|u| u == i) {
                Some(bit) => mask >> bit & 1 == 1,
                None => seen[*i].outcome == Some(Outcome::Committed),
            })
            .collect();
        orders(&committed).iter().any(|order| explains(seen, order, last))
    })
}

fn orders(items: &[usize]) -> Vec<Vec<usize>> {
    if items.is_empty() {
        return vec![vec![]];
    }
    let mut out = Vec::new();
    for (i, item) in items.iter().enumerate() {
        let mut rest = items.to_vec();
        rest.remove(i);
        for mut order in orders(&rest) {
            order.insert(0, *item);
            out.push(order);
        }
    }
    out
}

fn explains(seen: &[TxnHistory], order: &[usize], last: &BTreeMap<String, Option<String>>) -> bool {
    let in_time = order.iter().enumerate().all(|(at, later)| {
        order[..at].iter().all(|earlier| seen[*later].ended.is_none_or(|ended| ended >= seen[*earlier].began))
    });
    if !in_time {
        return false;
    }
    let mut state: BTreeMap<String, String> = BTreeMap::new();
    for txn in order {
        for (what, found) in &seen[*txn].reads {
            let expected = match what.split_once("..") {
                Some((from, to)) => {
                    let rows: Vec<_> = state.range(from.to_string()..to.to_string()).collect();
                    Some(format!("{rows:?}"))
                }
                None => state.get(what).cloned(),
            };
            if *found != expected {
                return false;
            }
        }
        for (key, value) in &seen[*txn].writes {
            state.insert(key.clone(), value.clone());
        }
    }
    last.iter().all(|(key, value)| state.get(key) == value.as_ref())
}
