//! pg_logical_slot_get_changes and its relatives.

use std::sync::Arc;
use std::time::Duration;

use base::memory::Reservation;
use change_streams::{Event, Lsn};
use datum::error::sqlstate;
use datum::{Datum, Error, Result, Type};
use exec::publisher::Caller;

use crate::Service;
use crate::decoder::{Decoder, Request, give_up, position_after};
use crate::hold::{Ending, Progress};
use crate::plugins::Output;
use crate::position::boundary_from;

/// The rows of one call.
struct Collector {
    is_binary: bool,
    /// Only transactions whose commit lies below this are taken.
    upto: Lsn,
    /// No transaction begins after so many rows.
    rows_max: Option<i64>,
    rows: Vec<Datum>,
    memory: Reservation,
}

/// Returns an array of the rows.
pub(crate) async fn call(
    service: &Arc<Service>,
    caller: &Caller,
    function: &str,
    args: &[Datum],
) -> Result<Datum> {
    let [slot, upto, rows_max, options @ ..] = args else {
        return Err(Error::internal(format!("{function} has too few arguments")));
    };
    let slot = slot.as_str().ok_or_else(|| null("slot name"))?;
    let options = pairs(options)?;
    let (is_peek, is_binary) = (function.contains("_peek_"), function.contains("_binary_"));
    let upto = Lsn::from_datum(upto).filter(|upto| *upto != Lsn(0)).unwrap_or(Lsn(u64::MAX));
    let upto = service.at_most_present(upto).await?;
    let request = Request {
        slot,
        options: &options,
        from: Lsn(0),
        until: Some(boundary_from(upto)),
        delay: Duration::ZERO,
        is_peek,
        sender: None,
        text_function: (!is_binary).then_some(function),
    };
    let (hold, mut decoder) = Decoder::open(service, caller, &request).await?;
    // The statement must have room for the rows too, because they are consumed before it gets them.
    let memory = service.node.memory.child("changes of a slot", service.node.config.session_bytes_max / 2);
    let rows_max = rows_max.as_i64().filter(|rows| *rows != 0);
    let mut collector =
        Collector { is_binary, upto, rows_max, rows: Vec::new(), memory: memory.reservation() };
    let collected = tokio::select! {
        biased;
        error = hold.fenced() => Err(error),
        collected = collector.collect(&mut decoder) => collected,
    };
    hold.report(Progress { totals: decoder.totals, ..Progress::default() });
    drop(decoder);
    match collected {
        Ok(position) => hold.release(if is_peek { Ending::Keep } else { Ending::Confirm(position) }).await?,
        Err(error) => return Err(give_up(&hold, error).await),
    }
    Ok(Datum::array(Type::Record, collector.rows))
}

impl Collector {
    /// Returns a position below which it has all commits, and no others.
    async fn collect(&mut self, decoder: &mut Decoder) -> Result<Lsn> {
        while let Some(events) = decoder.next().await? {
            for event in &events {
                let is_beyond = match event {
                    Event::Begin(commit) => commit.commit_lsn >= self.upto,
                    Event::Message { lsn, message } => !message.is_transactional && *lsn > self.upto,
                    _ => false,
                };
                if is_beyond {
                    return Ok(self.upto);
                }
                self.add(decoder.encode(event)?)?;
                if let Some(position) = position_after(event)
                    && self.rows_max.is_some_and(|max| self.rows.len() as i64 >= max)
                {
                    return Ok(position.min(self.upto));
                }
            }
        }
        Ok(self.upto)
    }

    fn add(&mut self, outputs: Vec<Output>) -> Result<()> {
        // An output without a position prepares the last one of its event.
        let of_event = outputs.last().map(|output| output.lsn).unwrap_or_default();
        for Output { lsn, xid, data } in outputs {
            let (data, ty) = match self.is_binary {
                true => (Datum::bytea(data), Type::Bytea),
                // A message may have any bytes.
                false => (Datum::text(String::from_utf8_lossy(&data).replace('\0', "\u{fffd}")), Type::Text),
            };
            let lsn = if lsn == Lsn(0) { of_event } else { lsn };
            let row =
                Datum::record(vec![lsn.to_datum(), Datum::Oid(xid), data], vec![Lsn::TYPE, Type::Xid, ty]);
            self.memory.grow(row.memory_size() as u64).map_err(|error| {
                Error::new(sqlstate::OUT_OF_MEMORY, error.to_string())
                    .hint("Nothing was consumed. Limit the rows with upto_nchanges, or use a replication connection.")
            })?;
            self.rows.push(row);
        }
        Ok(())
    }
}

/// The names and values of the options: the further arguments, or one array.
fn pairs(args: &[Datum]) -> Result<Vec<(String, Option<String>)>> {
    let refused = |message: &str| Error::new(sqlstate::FEATURE_NOT_SUPPORTED, message);
    let items = match args {
        [Datum::Array(array)] => &array.items[..],
        [Datum::Null] => return Err(null("options array")),
        _ => args,
    };
    let texts: Option<Vec<&str>> = items.iter().map(Datum::as_str).collect();
    let texts = texts.ok_or_else(|| refused("array must not contain nulls"))?;
    let (pairs, odd) = texts.as_chunks::<2>();
    if !odd.is_empty() {
        return Err(refused("array must have even number of elements"));
    }
    Ok(pairs.iter().map(|[name, value]| ((*name).to_owned(), Some((*value).to_owned()))).collect())
}

fn null(what: &str) -> Error {
    Error::new(sqlstate::NULL_VALUE_NOT_ALLOWED, format!("{what} must not be null"))
}
