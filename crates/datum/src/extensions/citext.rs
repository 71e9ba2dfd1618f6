//! citext: text that is compared without case. A value has its lower case as its key, and keeps its spelling.

use crate::builtin::{Builtin, Cast, Definition, Order, damaged, facts, keyed, split_keyed};
use crate::cast::CastContext::{self, Assignment, Implicit};
use crate::error::Result;
use crate::expr::EvalContext;
use crate::function::ScalarFn;
use crate::functions::{arity, get, regexp, scalars, sets, text};
use crate::search::config::lower;
use crate::semantics::Semantics;
use crate::settings::FormatSettings;
use crate::types::{ColumnType, Type, TypeFacts};
use crate::value::Datum;

const TYPE: Type = Type::Builtin(Builtin::Citext);

pub(crate) static CITEXT: Definition = Definition {
    order: Order::Keyed,
    binary_text_at: Some(0),
    operator_class: Some((14_497, 14_496, "citext_ops", "citext_ops")),
    casts: &[
        to(Type::Text, Implicit),
        to(Type::Varchar, Implicit),
        to(Type::Bpchar, Assignment),
        from(Type::Text),
        from(Type::Varchar),
        from(Type::Bpchar),
        from(Type::Bool),
    ],
    ..Definition::new(
        TypeFacts {
            collation: crate::collation::DEFAULT_OID,
            ..facts(
                Builtin::Citext,
                "citext",
                14_498,
                14_499,
                'S',
                ["citextin", "citextout", "citextrecv", "citextsend"],
            )
        },
        |text, _| Ok(pack(text)),
        |bytes, _, out| write(bytes, out),
        |bytes| Ok(pack(crate::binary::from_binary(bytes, Type::Text)?.as_str().unwrap_or_default())),
        write,
    )
};

const fn to(to: Type, context: CastContext) -> Cast {
    fn convert(value: &Datum, _: ColumnType, _: &FormatSettings) -> Result<Datum> {
        Ok(Datum::text(spelling(get::packed(value)?)?))
    }
    Cast { from: TYPE, to, context, convert }
}

const fn from(from: Type) -> Cast {
    fn convert(value: &Datum, _: ColumnType, _: &FormatSettings) -> Result<Datum> {
        Ok(Builtin::Citext.value(match value {
            Datum::Bool(truth) => pack(&truth.to_string()),
            _ => pack(get::txt(value)?),
        }))
    }
    fn unpadded(value: &Datum, _: ColumnType, _: &FormatSettings) -> Result<Datum> {
        Ok(Builtin::Citext.value(pack(get::bp(value)?)))
    }
    Cast {
        from,
        to: TYPE,
        context: Assignment,
        convert: if matches!(from, Type::Bpchar) { unpadded } else { convert },
    }
}

pub(crate) fn pack(text: &str) -> Vec<u8> {
    keyed(lower(text).as_bytes(), text.as_bytes())
}

/// The text of a value, as it was written.
pub(crate) fn spelling(bytes: &[u8]) -> Result<String> {
    let (key, rest) = split_keyed(bytes)?;
    String::from_utf8(if rest.is_empty() { key } else { rest }.to_vec()).map_err(|_| damaged())
}

fn write(bytes: &[u8], out: &mut Vec<u8>) -> Result<()> {
    out.extend_from_slice(spelling(bytes)?.as_bytes());
    Ok(())
}

/// The arguments, with text in place of citext.
fn as_text(args: &[Datum]) -> Result<Vec<Datum>> {
    let convert = |arg: &Datum| match arg {
        Datum::Text(_) => Ok(arg.clone()),
        other => spelling(get::packed(other)?).map(Datum::text),
    };
    args.iter().map(convert).collect()
}

/// The arguments for a function of regular expressions with so many parameters. The last one, the flags, gets `i`.
fn insensitive(args: &[Datum], count: usize) -> Result<Vec<Datum>> {
    let mut args = as_text(args)?;
    let flags = if args.len() == count { args.pop() } else { None };
    // A later `c` overrides it.
    args.push(Datum::text(format!("i{}", flags.as_ref().map_or(Ok(""), get::txt)?)));
    Ok(args)
}

macro_rules! as_for_text {
    ($($name:ident -> $result:ty = $function:path, $convert:expr;)*) => { $(
        pub(crate) fn $name(args: &[Datum], ctx: &EvalContext<'_>) -> Result<$result> {
            $function(&$convert(args)?, ctx)
        }
    )* };
}

as_for_text! {
    like -> Datum = crate::functions::pattern::texticlike, as_text;
    not_like -> Datum = crate::functions::pattern::texticnlike, as_text;
    matches -> Datum = regexp::texticregexeq, as_text;
    not_matches -> Datum = regexp::texticregexne, as_text;
    regexp_match -> Datum = regexp::regexp_match, |args| insensitive(args, 3);
    regexp_replace -> Datum = regexp::textregexreplace, |args| insensitive(args, 4);
    regexp_split_to_array -> Datum = regexp::regexp_split_to_array, |args| insensitive(args, 3);
    regexp_matches -> Vec<Vec<Datum>> = sets::regexp_matches, |args| insensitive(args, 3);
    regexp_split_to_table -> Vec<Vec<Datum>> = sets::regexp_split_to_table, |args| insensitive(args, 3);
}

scalars! {
    of_text(text: txt) => Builtin::Citext.value(pack(text));
    strpos[ctx](s: packed, part: packed) => call(text::textpos, [lower(&spelling(s)?), lower(&spelling(part)?)], ctx);
    replace[ctx](s: packed, part: packed, with: packed) => replaced(spelling(s)?, &spelling(part)?, spelling(with)?, ctx);
    split_part(s: packed, separator: packed, n: i4) => part(&spelling(s)?, &spelling(separator)?, n);
    translate[ctx](s: packed, from: packed, to: txt) => translated(spelling(s)?, &spelling(from)?, to, ctx);
}

fn call<const N: usize>(function: ScalarFn, args: [String; N], ctx: &EvalContext<'_>) -> Result<Datum> {
    function(&args.map(Datum::text), ctx)
}

/// A regular expression that matches this text. It needs no choice of a match, so it stays with the legacy engine, on
/// whose folding of case stored data may depend.
fn literal(text: &str) -> String {
    format!("***={text}")
}

fn replaced(s: String, part: &str, with: String, ctx: &EvalContext<'_>) -> Result<Datum> {
    Semantics::Legacy.scope(|| call(regexp::textregexreplace, [s, literal(part), with, "gi".to_owned()], ctx))
}

fn part(s: &str, separator: &str, n: i32) -> Result<Option<Datum>> {
    let parts = Semantics::Legacy.scope(|| regexp::split(s, &literal(separator), "i", "split_part"))?;
    Ok(usize::try_from(n).ok().and_then(|n| parts.into_iter().nth(n.checked_sub(1)?)))
}

fn translated(s: String, from: &str, to: &str, ctx: &EvalContext<'_>) -> Result<Datum> {
    let Datum::Text(once) = call(text::translate, [s, lower(from), to.to_owned()], ctx)? else {
        return Err(arity("translate"));
    };
    let upper = from.chars().map(|c| c.to_uppercase().next().unwrap_or(c)).collect();
    call(text::translate, [once.to_string(), upper, to.to_owned()], ctx)
}
