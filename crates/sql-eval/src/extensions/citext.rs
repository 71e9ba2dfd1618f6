//! The functions and operators of citext. The values are defined in [`datum::extensions::citext`].

use base::unicode;
use datum::builtin::Builtin;
use datum::error::Result;
use datum::extensions::citext::{pack, spelling};
use datum::get;
use datum::semantics::Semantics;
use datum::text::lower;
use datum::value::Datum;

use crate::expr::EvalContext;
use crate::function::ScalarFn;
use crate::functions::{arity, regexp, scalars, sets, text};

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
    let upper = from.chars().map(unicode::first_upper_char).collect();
    call(text::translate, [once.to_string(), upper, to.to_owned()], ctx)
}
