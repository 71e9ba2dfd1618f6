//! Causality tokens: the settings `last_commit_timestamp` and `read_after`. A token is a timestamp, in the format of
//! `cluster_logical_timestamp()`.

use base::Timestamp;
use datum::error::sqlstate;
use datum::{Error, Result};

use crate::basics::error::from_txn;
use crate::basics::planted::{self, Bug};
use crate::basics::time::{from_decimal, to_decimal};
use crate::node::Node;
use crate::session::settings::READ_AFTER;

/// Whether no node can have given out a timestamp yet. One that is less far ahead may come from a faster clock.
pub fn is_in_future(node: &Node, at: Timestamp) -> bool {
    let clock = node.coordinator.clock();
    at > clock.last().max(Timestamp::new(clock.physical(), u32::MAX)).add(clock.max_offset())
}

/// Returns 22023 if a client gives `read_after` a token from the future, and 0A000 for any token on a standby. The
/// settings themselves refuse other text.
pub fn check_token(node: &Node, name: &str, value: Option<&str>) -> Result<()> {
    let token = value.filter(|_| name.eq_ignore_ascii_case(READ_AFTER)).map(str::trim).and_then(from_decimal);
    if token.is_some() && node.is_standby() {
        // Its clock passes a token of the primary before it has that commit.
        return Err(Error::unsupported(format!("{READ_AFTER} on a standby")));
    }
    token.map_or(Ok(()), |token| refuse_future(node, token))
}

fn refuse_future(node: &Node, token: Timestamp) -> Result<()> {
    if !is_in_future(node, token) {
        return Ok(());
    }
    let clock = node.coordinator.clock();
    let ahead_ms = token.wall.saturating_sub(clock.physical()).div_ceil(1_000_000);
    let message = format!("{READ_AFTER} is in the future: \"{}\"", to_decimal(token));
    Err(Error::new(sqlstate::INVALID_PARAMETER_VALUE, message)
        .detail(format!(
            "It is {ahead_ms} ms ahead of this node's clock, and clocks may differ by {} ms.",
            clock.max_offset().as_millis()
        ))
        .hint("Use a value of last_commit_timestamp from this cluster."))
}

/// Waits until the node's clock has passed a token (G2, G2a).
pub async fn wait_for_token(node: &Node, token: Timestamp) -> Result<()> {
    // The clock may have been set back since the token was accepted.
    refuse_future(node, token)?;
    if planted::on(Bug::TokenNotAwaited) {
        return Ok(());
    }
    node.coordinator.wait_for_token(token).await.map_err(|error| from_txn(&error))
}

/// The error 22023 for a read at an exact time before the token: one of the two would be ignored.
pub fn before_token(read_ts: Timestamp, token: Timestamp) -> Error {
    Error::new(sqlstate::INVALID_PARAMETER_VALUE, format!("cannot read at a time before {READ_AFTER}"))
        .detail(format!("The time is {}, and the token is {}.", to_decimal(read_ts), to_decimal(token)))
        .hint("Use follower_read_timestamp() or with_max_staleness(), or RESET read_after.")
}
