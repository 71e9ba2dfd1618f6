//! [`Traffic`]: what the links of a node have carried.

use base::metrics::Counter;

/// Bytes of packets on all links, without greetings and without the overhead of TLS.
#[derive(Default, Debug)]
pub struct Traffic {
    /// To other nodes.
    pub sent_bytes: Counter,
    /// To other nodes on connections for bulk data, before compression.
    pub bulk_bytes: Counter,
    /// From other nodes.
    pub received_bytes: Counter,
    /// The calls that this node has passed on between two others.
    pub relayed_calls: Counter,
}
