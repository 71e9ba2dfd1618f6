//! pg_snapshot and txid_snapshot: which transactions a snapshot sees, as `xmin:xmax:running,…`.
//!
//! The stored bytes are the binary format: the number of running ids (4 bytes), then xmin, xmax and these ids (8 bytes
//! each), all big endian.

use super::{Builtin, Definition, at_end, bad_binary, damaged, facts, is_space, send_as_stored, take};
use crate::error::Result;
use crate::settings::FormatSettings;
use crate::text::invalid_syntax;
use crate::types::TypeFacts;
use crate::{Datum, get};

const PG_FUNCTIONS: [&str; 4] = ["pg_snapshot_in", "pg_snapshot_out", "pg_snapshot_recv", "pg_snapshot_send"];
const TXID_FUNCTIONS: [&str; 4] =
    ["txid_snapshot_in", "txid_snapshot_out", "txid_snapshot_recv", "txid_snapshot_send"];

pub(super) static PG_SNAPSHOT: Definition =
    definition(facts(Builtin::PgSnapshot, "pg_snapshot", 5038, 5039, 'U', PG_FUNCTIONS));
pub(super) static TXID_SNAPSHOT: Definition =
    definition(facts(Builtin::TxidSnapshot, "txid_snapshot", 2970, 2949, 'U', TXID_FUNCTIONS));

const fn definition(mut facts: TypeFacts) -> Definition {
    facts.align = 'd';
    Definition::new(facts, input, output, receive, send_as_stored)
}

/// A snapshot, described by the ids of transactions.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct IdSnapshot {
    /// All transactions below this id have ended.
    pub xmin: u64,
    /// No transaction from this id on counts as ended.
    pub xmax: u64,
    /// The ids in between that were running, ascending.
    pub running: Vec<u64>,
}

impl IdSnapshot {
    /// Reads a value of one of the two types.
    pub fn of(value: &Datum) -> Result<IdSnapshot> {
        decode(get::packed(value)?).map_err(|_| damaged())
    }

    /// The bytes of a value.
    pub fn encode(&self) -> Vec<u8> {
        let mut bytes = (self.running.len() as u32).to_be_bytes().to_vec();
        for id in [self.xmin, self.xmax].iter().chain(&self.running) {
            bytes.extend_from_slice(&id.to_be_bytes());
        }
        bytes
    }

    /// Whether this transaction had ended.
    pub fn sees(&self, id: u64) -> bool {
        id < self.xmax && self.running.binary_search(&id).is_err()
    }

    fn checked(xmin: u64, xmax: u64, mut running: Vec<u64>) -> Option<IdSnapshot> {
        running.dedup();
        let is_valid = 0 < xmin
            && xmin <= xmax
            && running.is_sorted()
            && running.iter().all(|id| (xmin..xmax).contains(id));
        is_valid.then_some(IdSnapshot { xmin, xmax, running })
    }
}

fn decode(mut bytes: &[u8]) -> Result<IdSnapshot> {
    let count = u32::from_be_bytes(take(&mut bytes)?);
    let xmin = u64::from_be_bytes(take(&mut bytes)?);
    let xmax = u64::from_be_bytes(take(&mut bytes)?);
    let mut running = Vec::new();
    for _ in 0..count {
        running.push(u64::from_be_bytes(take(&mut bytes)?));
    }
    at_end(bytes)?;
    IdSnapshot::checked(xmin, xmax, running).ok_or_else(|| bad_binary("invalid external pg_snapshot data"))
}

fn receive(bytes: &[u8]) -> Result<Vec<u8>> {
    Ok(decode(bytes)?.encode())
}

fn parse(text: &str) -> Option<IdSnapshot> {
    let number = |digits: &str| digits.trim_start_matches(is_space).parse::<u64>().ok();
    let (xmin, rest) = text.split_once(':')?;
    let (xmax, list) = rest.split_once(':')?;
    let running: Option<Vec<u64>> = list.split_terminator(',').map(number).collect();
    IdSnapshot::checked(number(xmin)?, number(xmax)?, running?)
}

fn input(text: &str, _: &FormatSettings) -> Result<Vec<u8>> {
    parse(text).map(|snapshot| snapshot.encode()).ok_or_else(|| invalid_syntax("pg_snapshot", text))
}

fn output(bytes: &[u8], _: &FormatSettings, out: &mut Vec<u8>) -> Result<()> {
    let IdSnapshot { xmin, xmax, running } = decode(bytes)?;
    let running: Vec<String> = running.iter().map(u64::to_string).collect();
    out.extend_from_slice(format!("{xmin}:{xmax}:{}", running.join(",")).as_bytes());
    Ok(())
}
