//! Nodes that leave the cluster: one record in a system key, which transactions change.

use std::collections::BTreeMap;
use std::sync::Arc;

use base::NodeId;
use datum::Error;
use serde::{Deserialize, Serialize};
use txn::{Coordinator, TxnOptions};

/// The format of the record: this byte, then the nodes as postcard writes them. A change needs a new number and a decoder
/// for the old one.
const FORMAT: u8 = 1;

/// How far a node has left the cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Departure {
    /// Its replicas move to other nodes.
    Leaving,
    /// It has no replicas any more, and can never come back.
    Left,
}

/// The nodes that leave or have left.
pub type Departures = BTreeMap<NodeId, Departure>;

fn encode(departures: &Departures) -> Result<Vec<u8>, txn::Error> {
    let stored: Vec<(u64, bool)> =
        departures.iter().map(|(node, departure)| (node.0, *departure == Departure::Left)).collect();
    postcard::to_extend(&stored, vec![FORMAT]).map_err(|error| corrupt(&error))
}

fn decode(bytes: &[u8]) -> Result<Departures, txn::Error> {
    let Some((&FORMAT, rest)) = bytes.split_first() else { return Err(corrupt(&"unknown format")) };
    let stored: Vec<(u64, bool)> = postcard::from_bytes(rest).map_err(|error| corrupt(&error))?;
    let departure = |left| if left { Departure::Left } else { Departure::Leaving };
    Ok(stored.into_iter().map(|(node, left)| (NodeId(node), departure(left))).collect())
}

fn corrupt(why: &dyn std::fmt::Display) -> txn::Error {
    txn::Error::User(Error::new("XX001", format!("the record of nodes that leave the cluster: {why}")))
}

/// Reads the record.
///
/// # Errors
/// If its range is unavailable.
pub async fn read(coordinator: &Arc<Coordinator>) -> Result<Departures, txn::Error> {
    change(coordinator, &[], None).await
}

/// Sets the state of some nodes; `None` means that they stay. A node that has left keeps that state. Returns the new
/// record.
///
/// # Errors
/// If its range is unavailable.
pub async fn change(
    coordinator: &Arc<Coordinator>,
    nodes: &[NodeId],
    to: Option<Departure>,
) -> Result<Departures, txn::Error> {
    let nodes = nodes.to_vec();
    let changed = coordinator.run(TxnOptions::default(), move |txn| {
        let nodes = nodes.clone();
        Box::pin(async move {
            let key = exec::departures_key();
            let found = txn.get(std::slice::from_ref(&key), None).await?.into_iter().next().flatten();
            let before = found.map_or_else(|| Ok(Departures::new()), |bytes| decode(&bytes))?;
            let mut after = before.clone();
            for node in nodes.iter().filter(|node| before.get(node) != Some(&Departure::Left)) {
                match to {
                    Some(departure) => after.insert(*node, departure),
                    None => after.remove(node),
                };
            }
            if after != before {
                txn.put(key, encode(&after)?.into())?;
            }
            Ok(after)
        })
    });
    changed.await
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Existing clusters contain these bytes, so all later versions must read them.
    #[test]
    fn format_1_does_not_change() {
        let departures = Departures::from([(NodeId(3), Departure::Leaving), (NodeId(300), Departure::Left)]);
        let bytes = encode(&departures).expect("encoded");
        assert_eq!(bytes, [1, 2, 3, 0, 0xac, 2, 1]);
        assert_eq!(decode(&bytes).expect("decoded"), departures);
        assert!(decode(&[2, 0]).is_err());
        assert!(decode(&[]).is_err());
    }
}
