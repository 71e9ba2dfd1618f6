//! POSIX regular expressions: the `~` operators, substring, regexp_*. [`Regex`] finds the matches.

use std::rc::Rc;

use datum::error::{Error, Result, invalid};
use datum::regexp_engine::{Captures, Match, Regex, compile};
use datum::semantics::{self, Semantics};
use datum::types::Type;
use datum::value::Datum;
use datum::value_limit::{collect_values, too_large, value_bytes_max};

use crate::functions::text::count;
use crate::functions::{gather, pattern, scalars};

scalars! {
    textregexeq(s: txt, p: txt) => compile(p, "")?.is_match(s);
    textregexne(s: txt, p: txt) => !compile(p, "")?.is_match(s)?;
    texticregexeq(s: txt, p: txt) => compile(p, "i")?.is_match(s);
    texticregexne(s: txt, p: txt) => !compile(p, "i")?.is_match(s)?;
    textregexsubstr(s: txt, p: txt) => substring(s, p);
    similar_substring(s: txt, p: txt, escape: txt) => substring(s, &pattern::similar(p, Some(escape))?);
    textregexreplace_noopt(s: txt, p: txt, with: txt) => replace(s, &*compile(p, "")?, with, 0, 1);
    textregexreplace(s: txt, p: txt, with: txt, flags: txt) => replace_flagged(s, p, with, flags);
    textregexreplace_extended(s: txt, p: txt, with: txt, start: i4, n: i4, flags: txt) => replace_from(s, p, with, start, Some(n), flags);
    textregexreplace_extended_no_flags(s: txt, p: txt, with: txt, start: i4, n: i4) => replace_from(s, p, with, start, Some(n), "");
    textregexreplace_extended_no_n(s: txt, p: txt, with: txt, start: i4) => replace_from(s, p, with, start, None, "");
    regexp_match_no_flags(s: txt, p: txt) => first_match(s, p, "");
    regexp_match(s: txt, p: txt, flags: txt) => first_match(s, p, flags);
    regexp_count_no_start(s: txt, p: txt) => match_count(s, p, 1, "");
    regexp_count_no_flags(s: txt, p: txt, start: i4) => match_count(s, p, start, "");
    regexp_count(s: txt, p: txt, start: i4, flags: txt) => match_count(s, p, start, flags);
    regexp_like_no_flags(s: txt, p: txt) => compile(p, "")?.is_match(s);
    regexp_like(s: txt, p: txt, flags: txt) => is_like(s, p, flags);
    regexp_instr_no_start(s: txt, p: txt) => instr(s, p, 1, 1, 0, "", 0);
    regexp_instr_no_n(s: txt, p: txt, start: i4) => instr(s, p, start, 1, 0, "", 0);
    regexp_instr_no_endoption(s: txt, p: txt, start: i4, n: i4) => instr(s, p, start, n, 0, "", 0);
    regexp_instr_no_flags(s: txt, p: txt, start: i4, n: i4, end: i4) => instr(s, p, start, n, end, "", 0);
    regexp_instr_no_subexpr(s: txt, p: txt, start: i4, n: i4, end: i4, flags: txt) => instr(s, p, start, n, end, flags, 0);
    regexp_instr(s: txt, p: txt, start: i4, n: i4, end: i4, flags: txt, group: i4) => instr(s, p, start, n, end, flags, group);
    regexp_substr_no_start(s: txt, p: txt) => substr(s, p, 1, 1, "", 0);
    regexp_substr_no_n(s: txt, p: txt, start: i4) => substr(s, p, start, 1, "", 0);
    regexp_substr_no_flags(s: txt, p: txt, start: i4, n: i4) => substr(s, p, start, n, "", 0);
    regexp_substr_no_subexpr(s: txt, p: txt, start: i4, n: i4, flags: txt) => substr(s, p, start, n, flags, 0);
    regexp_substr(s: txt, p: txt, start: i4, n: i4, flags: txt, group: i4) => substr(s, p, start, n, flags, group);
    regexp_split_to_array_no_flags(s: txt, p: txt) => split_array(s, p, "");
    regexp_split_to_array(s: txt, p: txt, flags: txt) => split_array(s, p, flags);
}

/// Whether the same texts match a pattern as in version 0.2.0. It is so without classes, escapes and options.
pub(crate) fn has_same_matches(pattern: &str) -> bool {
    let mut escaped = pattern.split('\\').skip(1);
    escaped.all(|rest| rest.starts_with(|c: char| c.is_ascii_punctuation() && !"<>-".contains(c)))
        && !["[:", "[.", "[=", "(?", "***", "--"].iter().any(|special| pattern.contains(special))
        && [Semantics::Current, Semantics::Legacy]
            .iter()
            .all(|each| each.scope(|| compile(pattern, "").is_ok()))
}

/// Whether it also finds the same part of each text. It is so without alternatives and groups, and with one greedy
/// quantifier at most.
pub(crate) fn has_same_first_match(pattern: &str) -> bool {
    !pattern.contains(['|', '('])
        && pattern.matches(['*', '+', '?', '{']).count() <= 1
        && has_same_matches(pattern)
}

/// Flags without `g`, and whether it was there.
fn split_flags(flags: &str) -> (String, bool) {
    (flags.chars().filter(|c| *c != 'g').collect(), flags.contains('g'))
}

fn no_global(function: &str, instead: &str) -> Error {
    let error = invalid(format!("{function}() does not support the \"global\" option"));
    if instead.is_empty() { error } else { error.hint(format!("Use the {instead} function instead.")) }
}

fn compile_local(pattern: &str, flags: &str, function: &str, instead: &str) -> Result<Rc<Regex>> {
    if flags.contains('g') {
        // A wrong letter before it is reported first.
        let before: String = flags.chars().take_while(|c| *c != 'g').collect();
        compile("", &before.replace('q', ""))?;
        return Err(no_global(function, instead));
    }
    compile(pattern, flags)
}

/// Byte offset of the character at a position from 1: past the end is `None`.
fn start_offset(s: &str, start: i32) -> Result<Option<usize>> {
    if start <= 0 {
        return Err(invalid(format!("invalid value for parameter \"start\": {start}")));
    }
    let skip = start as usize - 1;
    Ok(s.char_indices().map(|(at, _)| at).chain([s.len()]).nth(skip))
}

fn substring(s: &str, pattern: &str) -> Result<Option<String>> {
    let regex = compile(pattern, "")?;
    let Some(captures) = regex.first(s)? else { return Ok(None) };
    let group = usize::from(captures.group_count() > 1);
    Ok(captures.get(group).map(|m| m.as_str().to_string()))
}

/// Groups of a match as regexp_match gives them: the whole match if the pattern has none.
pub(crate) fn groups(captures: &Captures<'_>) -> Datum {
    let text = |m: Option<Match<'_>>| m.map_or(Datum::Null, |m| Datum::text(m.as_str()));
    let items = if captures.group_count() == 1 {
        vec![text(captures.get(0))]
    } else {
        (1..captures.group_count()).map(|group| text(captures.get(group))).collect()
    };
    Datum::array(Type::Text, items)
}

fn first_match(s: &str, pattern: &str, flags: &str) -> Result<Option<Datum>> {
    let regex = compile_local(pattern, flags, "regexp_match", "regexp_matches")?;
    Ok(regex.first(s)?.map(|c| groups(&c)))
}

/// regexp_matches: one row for each match.
pub(crate) fn all_matches(s: &str, pattern: &str, flags: &str) -> Result<Vec<Datum>> {
    let (flags, global) = split_flags(flags);
    let regex = compile(pattern, &flags)?;
    let limit = if global { usize::MAX } else { 1 };
    collect_values(regex.matches(s, 0).take(limit).map(|c| c.map(|c| groups(&c))))
}

/// Appends a replacement: `\1` to `\9`, `\&`, `\\`.
fn append_replacement(with: &str, captures: &Captures<'_>, out: &mut String) {
    let mut rest = with;
    while let Some(at) = rest.find('\\') {
        out.push_str(&rest[..at]);
        let mut after = rest[at + 1..].chars();
        match after.next() {
            Some(digit @ '1'..='9') => {
                if let Some(m) = captures.get(digit as usize - '0' as usize) {
                    out.push_str(m.as_str());
                }
            }
            Some('&') => out.push_str(captures.get(0).map_or("", |m| m.as_str())),
            Some('\\') => out.push('\\'),
            Some(other) => {
                out.push('\\');
                out.push(other);
            }
            None => {
                out.push('\\');
            }
        }
        rest = after.as_str();
    }
    out.push_str(rest);
}

/// Replaces the `n`-th match (0: all of them) from an offset on.
fn replace(s: &str, regex: &Regex, with: &str, from: usize, n: usize) -> Result<String> {
    let mut out = String::with_capacity(s.len());
    let mut copied = 0;
    for (i, captures) in regex.matches(s, from).enumerate() {
        let captures = captures?;
        if n != 0 && i + 1 < n {
            continue;
        }
        let Some(whole) = captures.get(0) else { break };
        out.push_str(&s[copied..whole.start()]);
        append_replacement(with, &captures, &mut out);
        copied = whole.end();
        if out.len() > value_bytes_max() {
            return Err(too_large());
        }
        if n != 0 {
            break;
        }
    }
    out.push_str(&s[copied..]);
    Ok(out)
}

fn replace_flagged(s: &str, pattern: &str, with: &str, flags: &str) -> Result<String> {
    if let Some(digit) = flags.chars().next().filter(char::is_ascii_digit) {
        return Err(invalid(format!("invalid regular expression option: \"{digit}\"")).hint(
            "If you meant to use regexp_replace() with a start parameter, cast the fourth argument to integer \
             explicitly.",
        ));
    }
    let (flags, global) = split_flags(flags);
    replace(s, &*compile(pattern, &flags)?, with, 0, usize::from(!global))
}

fn replace_from(
    s: &str,
    pattern: &str,
    with: &str,
    start: i32,
    n: Option<i32>,
    flags: &str,
) -> Result<String> {
    let from = start_offset(s, start)?;
    if let Some(n) = n.filter(|n| *n < 0) {
        return Err(invalid(format!("invalid value for parameter \"n\": {n}")));
    }
    let (flags, global) = split_flags(flags);
    let regex = compile(pattern, &flags)?;
    let n = n.map_or(usize::from(!global), |n| n as usize);
    match from {
        Some(from) => replace(s, &regex, with, from, n),
        None => Ok(s.to_string()),
    }
}

fn match_count(s: &str, pattern: &str, start: i32, flags: &str) -> Result<i32> {
    let from = start_offset(s, start)?;
    let regex = compile_local(pattern, flags, "regexp_count", "")?;
    from.map_or(Ok(0), |from| regex.matches(s, from).try_fold(0, |count, found| found.map(|_| count + 1)))
}

fn is_like(s: &str, pattern: &str, flags: &str) -> Result<bool> {
    compile_local(pattern, flags, "regexp_like", "")?.is_match(s)
}

/// The group of the `n`-th match from a position on.
fn nth_match<'s>(
    s: &'s str,
    regex: &Regex,
    from: Option<usize>,
    n: i32,
    group: i32,
) -> Result<Option<Match<'s>>> {
    // Without groups, the whole match is the first group.
    let group = if group == 1 && regex.groups() == 0 && !semantics::is_legacy() { 0 } else { group };
    let Some(from) = from else { return Ok(None) };
    let mut found = regex.matches(s, from).zip(1..).skip_while(|(found, i)| found.is_ok() && *i < n);
    Ok(found.next().map(|(found, _)| found).transpose()?.and_then(|c| c.get(group as usize)))
}

fn check(name: &str, value: i32, valid: bool) -> Result<()> {
    if valid { Ok(()) } else { Err(invalid(format!("invalid value for parameter \"{name}\": {value}"))) }
}

fn instr(s: &str, pattern: &str, start: i32, n: i32, end: i32, flags: &str, group: i32) -> Result<i32> {
    let from = start_offset(s, start)?;
    check("n", n, n > 0)?;
    check("endoption", end, end == 0 || end == 1)?;
    check("subexpr", group, group >= 0)?;
    let regex = compile_local(pattern, flags, "regexp_instr", "")?;
    Ok(nth_match(s, &regex, from, n, group)?
        .map_or(0, |m| count(&s[..if end == 1 { m.end() } else { m.start() }]) + 1))
}

fn substr(s: &str, pattern: &str, start: i32, n: i32, flags: &str, group: i32) -> Result<Option<String>> {
    let from = start_offset(s, start)?;
    check("n", n, n > 0)?;
    check("subexpr", group, group >= 0)?;
    let regex = compile_local(pattern, flags, "regexp_substr", "")?;
    Ok(nth_match(s, &regex, from, n, group)?.map(|m| m.as_str().to_string()))
}

/// The pieces between matches. Empty matches at the ends and next to another match do not split.
pub(crate) fn split(s: &str, pattern: &str, flags: &str, function: &str) -> Result<Vec<Datum>> {
    let regex = compile_local(pattern, flags, function, "")?;
    let mut copied = 0;
    let mut failure = None;
    let mut pieces = gather(regex.matches(s, 0).filter_map(|captures| {
        let m = captures.map_err(|error| failure = Some(error)).ok()?.get(0)?;
        if m.start() >= s.len() || m.end() <= copied {
            return None;
        }
        let piece = Datum::text(&s[copied..m.start()]);
        copied = m.end();
        Some(piece)
    }))?;
    pieces.push(Datum::text(&s[copied..]));
    failure.map_or(Ok(pieces), Err)
}

fn split_array(s: &str, pattern: &str, flags: &str) -> Result<Datum> {
    Ok(Datum::array(Type::Text, split(s, pattern, flags, "regexp_split_to_array")?))
}

#[cfg(test)]
mod tests {
    use base::env::Rng;
    use datum::regexp_engine::compile;
    use datum::semantics::Semantics;

    use super::{has_same_first_match, has_same_matches};

    fn random(rng: &Rng, pieces: &str, count: u64) -> String {
        let pieces: Vec<&str> = pieces.split('~').collect();
        (0..rng.next_u64() % count).map(|_| pieces[rng.next_u64() as usize % pieces.len()]).collect()
    }

    /// The shortcuts rely on this: the crate `regex` for `~`, and old indexes for patterns that count as unchanged.
    #[test]
    fn the_engines_agree_where_one_stands_in_for_another() {
        let (rng, mut unchanged) = (Rng::new(1), 0);
        for round in 0..1500 {
            let pattern = random(
                &rng,
                r"a~a~b~é~.~*~+~?~|~(~)~(a|b)~^~$~[~]~[^a]~[a-é]~-~{1,2}~{~\.~\<~\d~\W~\y~\Y~\m~&&",
                6,
            );
            let flags = ["", "", "i", "n"][round % 4];
            let Ok(regex) = compile(&pattern, flags) else { continue };
            for _ in 0..6 {
                let text = random(&rng, "a~a~b~A~é~É~.~-~<~&~]~{~1~٣~ ~\n", 7);
                let found: Vec<_> = regex.matches(&text, 0).collect();
                assert_eq!(regex.is_match(&text), Ok(!found.is_empty()), "{pattern:?} {flags} in {text:?}");
                if flags.is_empty() && has_same_matches(&pattern) {
                    let legacy = Semantics::Legacy.scope(|| compile(&pattern, "")).expect("it is unchanged");
                    assert_eq!(legacy.is_match(&text), Ok(!found.is_empty()), "{pattern:?} in {text:?}");
                    if has_same_first_match(&pattern) {
                        assert_eq!(legacy.matches(&text, 0).collect::<Vec<_>>(), found, "{pattern:?}");
                        unchanged += 1;
                    }
                }
            }
        }
        assert!(unchanged > 500, "{unchanged}");
    }
}
