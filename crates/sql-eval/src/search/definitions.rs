//! How the configurations and dictionaries of users reach the functions of text search.
//!
//! Leaseholders and indexes evaluate `to_tsvector('mine', body)` without a catalog. So the binder appends a hidden
//! argument to the call, with the definitions that it may need. A call without that argument asks its session.
//!
//! The argument is a bytea of records, and is sent between nodes. Each record has six numbers of 4 bytes, big endian:
//! the OID of the object, a kind of token, and of a dictionary the OID, the method, and the OIDs of the languages of
//! its stemmer and its stop words. Each object has one record with the kind 0.

use std::borrow::Cow;

use datum::error::{Error, Result, sqlstate};
use datum::volatility::Volatility;
use datum::{Datum, Type};

use super::config::Config;
use super::dictionary::{Dictionary, Method};
use super::language::{LANGUAGES, Language};
use crate::Expr;
use crate::expr::Session;
use crate::function::{ArgType, Function};

/// The name under which a session is asked for the definition with an OID.
pub const SESSION_FUNCTION: &str = "text search definition";

const RECORD_BYTES: usize = 24;

/// Appends the definition of a configuration.
pub fn put_config(oid: u32, config: &Config, out: &mut Vec<u8>) {
    put_record(oid, 0, &Dictionary::of(&LANGUAGES[0]), out);
    for (kind, dictionary) in &config.mapping {
        put_record(oid, *kind, dictionary, out);
    }
}

/// Appends the definition of a dictionary.
pub fn put_dictionary(dictionary: &Dictionary, out: &mut Vec<u8>) {
    put_record(dictionary.oid, 0, dictionary, out);
}

/// regconfig or regdictionary, if the function takes the hidden argument for a first one of that type.
pub fn needed_by(function: &Function) -> Option<Type> {
    match function.args {
        [ArgType::Exact(ty @ (Type::RegConfig | Type::RegDictionary)), _, ..] => {
            (function.volatility == Volatility::Immutable).then_some(*ty)
        }
        _ => None,
    }
}

/// The arguments of a call without the hidden one.
pub fn written<'a>(function: &Function, args: &'a [Expr]) -> &'a [Expr] {
    needed_by(function).and_then(|_| args.get(..function.args.len())).unwrap_or(args)
}

/// The hidden arguments of all calls in an expression, one after the other.
pub fn hidden_in(expr: &Expr) -> Vec<u8> {
    let mut all = Vec::new();
    expr.walk(&mut |part| {
        if let Expr::Call { function, args, .. } = part
            && let [Expr::Const(hidden, _)] = &args[written(function, args).len()..]
        {
            all.extend_from_slice(datum::get::bin(hidden).unwrap_or_default());
        }
    });
    all
}

/// The configuration with this OID. `hidden` is the hidden argument, if the call has it.
///
/// # Errors
/// 42704.
pub fn config(oid: u32, hidden: Option<&Datum>, session: &dyn Session) -> Result<Cow<'static, Config>> {
    if let Some(built_in) = Config::built_in(oid) {
        return Ok(Cow::Borrowed(built_in));
    }
    let mapping = records(oid, hidden, session);
    match mapping.first() {
        Some((_, first)) if first.oid != oid => Ok(Cow::Owned(Config { mapping })),
        _ => Err(missing("configuration", oid)),
    }
}

/// The same for a dictionary.
pub(super) fn dictionary(oid: u32, hidden: Option<&Datum>, session: &dyn Session) -> Result<Dictionary> {
    let of_user =
        || records(oid, hidden, session).into_iter().map(|(_, found)| found).find(|found| found.oid == oid);
    Dictionary::built_in(oid).or_else(of_user).ok_or_else(|| missing("dictionary", oid))
}

/// The values of the written arguments, and of the hidden one.
pub(super) fn split(args: &[Datum]) -> (&[Datum], Option<&Datum>) {
    match args {
        [written @ .., hidden @ Datum::Bytea(_)] => (written, Some(hidden)),
        _ => (args, None),
    }
}

fn put_record(oid: u32, kind: u8, dictionary: &Dictionary, out: &mut Vec<u8>) {
    let Dictionary { oid: own, method, stemmer, stop_words } = *dictionary;
    for number in [oid, u32::from(kind), own, method as u32, stemmer.oid, stop_words.oid] {
        out.extend(number.to_be_bytes());
    }
}

/// The records of an object. There are none if it is unknown.
fn records(oid: u32, hidden: Option<&Datum>, session: &dyn Session) -> Vec<(u8, Dictionary)> {
    let value = hidden.cloned().or_else(|| session.call(SESSION_FUNCTION, &[Datum::Oid(oid)]).ok());
    let bytes = value.as_ref().and_then(|value| datum::get::bin(value).ok()).unwrap_or_default();
    let own = bytes.chunks(RECORD_BYTES).filter(|record| record.starts_with(&oid.to_be_bytes()));
    own.map(take_record).collect::<Option<Vec<_>>>().unwrap_or_default()
}

fn take_record(record: &[u8]) -> Option<(u8, Dictionary)> {
    let number = |at: usize| record.get(4 * at..)?.first_chunk::<4>().copied().map(u32::from_be_bytes);
    let dictionary = Dictionary {
        oid: number(2)?,
        method: *[Method::Stem, Method::PassOn, Method::Unaccent].get(number(3)? as usize)?,
        stemmer: Language::with_oid(number(4)?)?,
        stop_words: Language::with_oid(number(5)?)?,
    };
    Some((u8::try_from(number(1)?).ok()?, dictionary))
}

fn missing(what: &str, oid: u32) -> Error {
    Error::new(sqlstate::UNDEFINED_OBJECT, format!("text search {what} with OID {oid} does not exist"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::search::dictionary::SIMPLE_TEMPLATE;

    #[test]
    fn definitions_keep_their_bytes() {
        let options = [("stopwords", "english"), ("accept", "false")]
            .map(|(name, value)| (name.to_owned(), value.to_owned()));
        let mut bytes = Vec::new();
        put_dictionary(&Dictionary::new(20_000, SIMPLE_TEMPLATE, &options).unwrap(), &mut bytes);
        assert_eq!(bytes, [20_000, 0, 20_000, 1, 3748, 13_164].map(u32::to_be_bytes).concat());
        assert!(take_record(&bytes).is_some() && take_record(&bytes[..23]).is_none());
    }
}
