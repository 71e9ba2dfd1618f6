//! The types tsvector and tsquery. A value is stored in PostgreSQL's binary format.

use std::io::Write as _;

use super::query::TsQuery;
use super::query_parser;
use super::vector::TsVector;
use crate::answer::Answer;
use crate::builtin::{Builtin, Definition, Order, bad_binary, damaged, facts, send_as_stored};
use crate::error::{Error, Result};
use crate::get;
use crate::value::Datum;

pub(crate) static TSVECTOR: Definition = Definition {
    order: Order::Bytes,
    operator_class: Some((10071, 3626, "tsvector_ops", "tsvector_ops")),
    ..Definition::new(
        facts(
            Builtin::TsVector,
            "tsvector",
            3614,
            3643,
            'U',
            ["tsvectorin", "tsvectorout", "tsvectorrecv", "tsvectorsend"],
        ),
        |text, _| TsVector::parse(text).map(|vector| vector_bytes(&vector)),
        |bytes, _, out| show(TsVector::read(bytes), out),
        |bytes| Ok(vector_bytes(&TsVector::read(bytes).ok_or_else(|| malformed("tsvector"))?.normalized()?)),
        send_as_stored,
    )
};

pub(crate) static TSQUERY: Definition = Definition {
    operator_class: Some((10074, 3683, "tsquery_ops", "tsquery_ops")),
    order: Order::Bytes,
    ..Definition::new(
        facts(
            Builtin::TsQuery,
            "tsquery",
            3615,
            3645,
            'U',
            ["tsqueryin", "tsqueryout", "tsqueryrecv", "tsquerysend"],
        ),
        |text, _| query_parser::parse(text).map(|query| query_bytes(&query)),
        |bytes, _, out| show(TsQuery::read(bytes), out),
        |bytes| Ok(query_bytes(&TsQuery::read(bytes).ok_or_else(|| malformed("tsquery"))?)),
        send_as_stored,
    )
};

/// 22P03.
pub(crate) fn malformed(ty: &str) -> Error {
    bad_binary(format!("invalid {ty} in binary format"))
}

fn show(value: Option<impl std::fmt::Display>, out: &mut Vec<u8>) -> Result<()> {
    write!(out, "{}", value.ok_or_else(damaged)?).map_err(|error| Error::internal(error.to_string()))
}

fn vector_bytes(vector: &TsVector) -> Vec<u8> {
    let mut bytes = Vec::new();
    vector.write(&mut bytes);
    bytes
}

fn query_bytes(query: &TsQuery) -> Vec<u8> {
    let mut bytes = Vec::new();
    query.write(&mut bytes);
    bytes
}

/// The tsvector in a datum.
pub fn vector(value: &Datum) -> Result<TsVector> {
    TsVector::read(get::packed(value)?).ok_or_else(damaged)
}

/// The tsquery in a datum.
pub fn query(value: &Datum) -> Result<TsQuery> {
    TsQuery::read(get::packed(value)?).ok_or_else(damaged)
}

impl Answer for TsVector {
    fn answer(self) -> Result<Datum> {
        Ok(Builtin::TsVector.value(vector_bytes(&self)))
    }
}

impl Answer for TsQuery {
    fn answer(self) -> Result<Datum> {
        Ok(Builtin::TsQuery.value(query_bytes(&self)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cut_or_changed_bytes_are_refused_or_read_without_a_panic() {
        let query = query_bytes(&query_parser::parse("!a:*B <2> (b | c) & d").unwrap());
        let vector = vector_bytes(&TsVector::parse("a:1A,2 b").unwrap());
        for bytes in [query, vector] {
            for at in 0..bytes.len() {
                assert_eq!((TsQuery::read(&bytes[..at]), TsVector::read(&bytes[..at])), (None, None));
                for byte in 0..=255 {
                    let mut changed = bytes.clone();
                    changed[at] = byte;
                    if let Some(query) = TsQuery::read(&changed) {
                        assert_eq!(TsQuery::read(&query_bytes(&query)), Some(query));
                    }
                    if let Some(vector) = TsVector::read(&changed) {
                        assert_eq!(vector_bytes(&vector), changed);
                    }
                }
            }
        }
    }
}
