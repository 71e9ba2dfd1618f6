//! The invariants that a leaseholder checks between the evaluation of a command and its proposal.
//!
//! The checks compare the finished effect with what the evaluation has done, whichever command it was. They read no
//! storage. They hold for any request, because a command refuses a request before it produces an effect. After a
//! violation nothing is proposed, so the other replicas never see the effect.

use base::invariant::Violation;
use base::{GroupId, Timestamp, check_invariant};
use proto::Response;
use storage::keys::{decode_mvcc_prefix, split_mvcc};
use storage::{Op, Space};

use crate::in_flight::{Command, Footprint};
use crate::proposer::Effect;
use crate::state::Thresholds;

/// What an evaluation has seen and done.
#[derive(Clone, Copy, Default)]
pub(crate) struct Facts {
    /// The thresholds before the evaluation. They only rise, so the evaluation has used these or higher ones. A later
    /// reading would prove nothing: the range may close a timestamp and then wait for this command.
    pub thresholds: Thresholds,
    /// The timestamp of the newest version that it has found at its write keys.
    pub newest_ts: Timestamp,
    /// The timestamp up to which it has validated its reads.
    pub validated_ts: Option<Timestamp>,
    /// It has looked for an earlier send of the command.
    pub has_looked: bool,
}

/// Checks the timestamp at which a command writes the versions or intents of its own transaction.
pub(super) fn check_timestamp(
    group: GroupId,
    command: &Command,
    has_reads: bool,
    facts: &Facts,
    response: &Response,
) -> Result<(), Violation> {
    let requested_ts = command.footprint().bound;
    let (write_ts, valid_ts) = match response {
        Response::Committed(commit_ts) => (*commit_ts, *commit_ts),
        Response::Updated(proto::UpdateResponse { commit_ts: Some(commit_ts), .. }) => {
            (*commit_ts, *commit_ts)
        }
        // T4: a prepare validates at the requested timestamp, even if its intents lie above it.
        Response::Prepared(prepare_ts) => (*prepare_ts, requested_ts),
        _ => return Ok(()),
    };
    let Facts { thresholds: Thresholds { closed, gc, .. }, newest_ts, validated_ts, has_looked } = *facts;
    check_invariant!(write_ts > closed, "T1: {group} writes at {write_ts}, but has closed {closed}")?;
    check_invariant!(
        write_ts > newest_ts,
        "T1: {group} writes at {write_ts}, but has a version at {newest_ts}"
    )?;
    let bound = command.bound().max(requested_ts);
    check_invariant!(
        write_ts >= bound,
        "T1: {group} writes at {write_ts}, but reads below {bound} do not wait"
    )?;
    check_invariant!(
        !has_reads || validated_ts == Some(valid_ts),
        "T2: {group} writes without having validated the reads at {valid_ts}"
    )?;
    check_invariant!(write_ts > gc, "T8: {group} writes at {write_ts}, but its GC threshold is {gc}")?;
    check_invariant!(has_looked, "T9: {group} writes without having looked for an earlier send")
}

/// Checks that an effect writes only keys that its command has registered, and that replicas can apply it.
pub(super) fn check_effect(group: GroupId, footprint: &Footprint, effect: &Effect) -> Result<(), Violation> {
    let mut user_key = Vec::new();
    let mut position = 0;
    for op in effect.writes.iter() {
        let (Op::Put { space, .. } | Op::Delete { space, .. } | Op::DeleteRange { space, .. }) = op;
        check_invariant!(space != Space::Log, "a command of {group} writes into the Raft log")?;
        // Deletions are left out, because garbage collection registers no keys.
        if let Op::Put { space: Space::Mvcc, key, .. } = op {
            user_key.clear();
            let decoded = split_mvcc(key).and_then(|(prefix, _)| decode_mvcc_prefix(prefix, &mut user_key));
            check_invariant!(
                decoded.is_ok() && covers(footprint, &user_key, &mut position),
                "T1: a command of {group} writes a key for which reads do not wait"
            )?;
        }
    }
    if let Some(split) = &effect.split {
        check_invariant!(split.fits(group), "the two sides of a split do not fit {group}")?;
    }
    if let Some(merge) = &effect.merge {
        check_invariant!(
            merge.left.id == group && merge.is_possible(),
            "M2: {group} merges with a range that is not its neighbour on the same nodes"
        )?;
    }
    Ok(())
}

/// Whether the footprint contains the key. Commands write their keys in the order of the footprint, so the search
/// begins at `position`, the place of the last match.
fn covers(footprint: &Footprint, key: &[u8], position: &mut usize) -> bool {
    if footprint.spans.iter().any(|span| span.contains(key)) {
        return true;
    }
    let mut places = (*position..footprint.keys.len()).chain(0..*position);
    let Some(found) = places.find(|at| footprint.keys[*at].as_bytes() == key) else { return false };
    *position = found;
    true
}

#[cfg(test)]
mod tests {
    use base::{Key, Span, TxnId};
    use storage::WriteBatch;
    use storage::mvcc::write::put_version;

    use super::*;

    #[test]
    fn t1_an_effect_writes_only_registered_keys_and_never_the_log() {
        base::invariant::enforce();
        let key = |text: &str| Key::from(text.as_bytes().to_vec());
        let footprint = Footprint {
            keys: [key("b"), key("a\0")].into_iter().collect(),
            spans: vec![Span::new(key("m"), key("p"))],
            ..Footprint::default()
        };
        let check = |keys: &[&str]| {
            let mut batch = WriteBatch::new();
            for key in keys {
                put_version(&mut batch, key.as_bytes(), Timestamp::new(5, 0), TxnId(1), None);
            }
            check_effect(GroupId(1), &footprint, &batch.into())
        };
        assert_eq!(check(&["a\0", "n", "b", "b"]), Ok(()));
        assert!(check(&["b", "a"]).is_err());
        assert!(check(&["p"]).is_err());
        let mut batch = WriteBatch::new();
        batch.delete(Space::Log, b"entry");
        assert!(check_effect(GroupId(1), &footprint, &batch.into()).is_err());
    }
}
