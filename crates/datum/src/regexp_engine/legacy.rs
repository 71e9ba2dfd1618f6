//! [`LegacyRegex`]: regular expressions as version 0.2.0 had them, for [legacy](crate::semantics) expressions. Stored data
//! depend on its results, so its mistakes must stay.
//!
//! [`translate`] rewrites a pattern for the crate `regex`, or with back references and look-around for `fancy-regex`.
//! Both take the first alternative that matches.

use base::unicode;
use posix_regex::Groups;

use super::{bad, unknown_flag};
use crate::error::{Error, Result};

/// The size of a compiled pattern.
const SIZE_MAX: usize = 16 << 20;
/// How often one search may go back. Trying the next start position counts too.
const BACKTRACKS_MAX: usize = 10_000_000;

/// A compiled regular expression, in the linear or the backtracking engine.
pub(super) enum LegacyRegex {
    Linear(regex::Regex),
    Backtracking(fancy_regex::Regex),
}

/// How a pattern is compiled.
#[derive(Clone, Copy)]
struct Flags {
    insensitive: bool,
    dot_matches_newline: bool,
    /// `^` and `$` match at lines.
    lines: bool,
    /// The pattern has a back reference or a look-around.
    backtracks: bool,
}

fn too_complex() -> Error {
    bad("regular expression is too complex")
}

impl LegacyRegex {
    pub fn new(pattern: &str, flags: &str) -> Result<LegacyRegex> {
        build(pattern, flags)
    }

    /// Compiles a pattern in the syntax of the crates. `None` if it is malformed.
    fn of_translated(pattern: &str, flags: Flags) -> Result<Option<LegacyRegex>> {
        if flags.backtracks {
            let built = fancy_regex::RegexBuilder::new(pattern)
                .case_insensitive(flags.insensitive)
                .dot_matches_new_line(flags.dot_matches_newline)
                .multi_line(flags.lines)
                .delegate_size_limit(SIZE_MAX)
                .backtrack_limit(BACKTRACKS_MAX)
                .build();
            return match built {
                Err(fancy_regex::Error::CompileError(error)) => {
                    Err(Error::unsupported("this regular expression").detail(error.to_string()))
                }
                built => Ok(built.ok().map(LegacyRegex::Backtracking)),
            };
        }
        let built = regex::RegexBuilder::new(pattern)
            .case_insensitive(flags.insensitive)
            .dot_matches_new_line(flags.dot_matches_newline)
            .multi_line(flags.lines)
            .size_limit(SIZE_MAX)
            .build();
        match built {
            Err(regex::Error::CompiledTooBig(_)) => Err(too_complex()),
            built => Ok(built.ok().map(LegacyRegex::Linear)),
        }
    }

    pub fn is_match(&self, text: &str) -> Result<bool> {
        match self {
            LegacyRegex::Linear(regex) => Ok(regex.is_match(text)),
            LegacyRegex::Backtracking(regex) => regex.is_match(text).map_err(|_| too_complex()),
        }
    }

    /// The first match that begins at or after an offset.
    pub fn find(&self, text: &str, at: usize) -> Result<Option<Groups>> {
        Ok(match self {
            LegacyRegex::Linear(regex) => {
                regex.captures_at(text, at).map(|all| all.iter().map(|group| Some(group?.range())).collect())
            }
            LegacyRegex::Backtracking(regex) => {
                let found = regex.captures_from_pos(text, at).map_err(|_| too_complex())?;
                found.map(|all| {
                    (0..all.len()).map(|group| all.get(group).map(|m| m.start()..m.end())).collect()
                })
            }
        })
    }

    /// The number of its capturing groups.
    pub fn groups(&self) -> usize {
        match self {
            LegacyRegex::Linear(regex) => regex.captures_len() - 1,
            LegacyRegex::Backtracking(regex) => regex.captures_len() - 1,
        }
    }
}

#[derive(Clone, Copy, Default)]
struct Options {
    insensitive: bool,
    /// `.` and complements do not match a newline.
    dot_excludes_newline: bool,
    /// `^` and `$` match at lines.
    lines: bool,
    expanded: bool,
    literal: bool,
}

impl Options {
    fn set(&mut self, flag: char) -> bool {
        match flag {
            'i' => self.insensitive = true,
            'c' => self.insensitive = false,
            'm' | 'n' => (self.dot_excludes_newline, self.lines) = (true, true),
            'p' => (self.dot_excludes_newline, self.lines) = (true, false),
            's' => (self.dot_excludes_newline, self.lines) = (false, false),
            'w' => (self.dot_excludes_newline, self.lines) = (false, true),
            'x' => self.expanded = true,
            't' => self.expanded = false,
            'q' => self.literal = true,
            'e' | 'b' => {}
            _ => return false,
        }
        true
    }
}

fn build(pattern: &str, flags: &str) -> Result<LegacyRegex> {
    let mut options = Options::default();
    for flag in flags.chars() {
        if !options.set(flag) {
            return Err(unknown_flag(flag));
        }
    }
    let mut pattern = pattern;
    if let Some(literal) = pattern.strip_prefix("***=") {
        options.literal = true;
        pattern = literal;
    } else if let Some(rest) = pattern.strip_prefix("***:") {
        pattern = rest;
    }
    if !options.literal
        && let Some(rest) = pattern.strip_prefix("(?")
        && rest.starts_with(|c: char| c.is_ascii_lowercase())
        && let Some(end) = rest.find(')')
    {
        for flag in rest[..end].chars() {
            if !options.set(flag) {
                return Err(bad("invalid embedded option"));
            }
        }
        pattern = &rest[end + 1..];
    }
    let (translated, backtracks) =
        if options.literal { (regex::escape(pattern), false) } else { translate(pattern, options)? };
    let flags = Flags {
        insensitive: options.insensitive,
        dot_matches_newline: !options.dot_excludes_newline,
        lines: options.lines,
        backtracks,
    };
    LegacyRegex::of_translated(&translated, flags)?.ok_or_else(|| bad(describe(pattern)))
}

/// PostgreSQL's message for a pattern that does not compile.
fn describe(pattern: &str) -> String {
    let (mut depth, mut escaped, mut class) = (0_i64, false, false);
    for c in pattern.chars() {
        if escaped {
            escaped = false;
        } else if c == '\\' {
            escaped = true;
        } else if class {
            class = c != ']';
        } else {
            match c {
                '[' => class = true,
                '(' => depth += 1,
                ')' => depth -= 1,
                _ => {}
            }
            if depth < 0 {
                break;
            }
        }
    }
    if class {
        "brackets [] not balanced".to_string()
    } else if depth != 0 {
        "parentheses () not balanced".to_string()
    } else if escaped {
        "invalid escape \\ sequence".to_string()
    } else if pattern.contains('[') {
        "invalid character range".to_string()
    } else {
        "quantifier operand invalid".to_string()
    }
}

/// A parenthesis that is open.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Open {
    /// A group with this number.
    Capturing(usize),
    Plain,
    LookAround,
}

/// An advanced regular expression in the syntax of the `regex` crate, and whether it needs backtracking.
fn translate(pattern: &str, options: Options) -> Result<(String, bool)> {
    let chars: Vec<char> = pattern.chars().collect();
    let mut out = String::with_capacity(pattern.len() + 8);
    let mut i = 0;
    let (mut open, mut groups, mut looks, mut backtracks) = (Vec::<Open>::new(), 0, 0, false);
    // Whether something stands before to which a quantifier can apply.
    let mut atom = false;
    while i < chars.len() {
        let c = chars[i];
        match c {
            '\\' if let Some((group, end)) = back_reference(&chars, i, groups) => {
                if group > groups || looks > 0 || open.contains(&Open::Capturing(group)) {
                    return Err(bad("invalid backreference number"));
                }
                out.push_str(&format!("(?:\\{group})"));
                (i, atom, backtracks) = (end, true, true);
                continue;
            }
            ')' => {
                atom = open.pop() != Some(Open::LookAround);
                looks -= usize::from(!atom);
                out.push(')');
            }
            '\\' => {
                i = escape(&chars, i, false, &mut out)?;
                atom = true;
                continue;
            }
            '[' => {
                let rest: String = chars[i..].iter().take(7).collect();
                if rest == "[[:<:]]" || rest == "[[:>:]]" {
                    out.push_str(if rest == "[[:<:]]" { r"\b{start}" } else { r"\b{end}" });
                    i += 7;
                    continue;
                }
                i = class(&chars, i, options, &mut out)?;
                atom = true;
                continue;
            }
            '(' => {
                let rest: String = chars[i + 1..].iter().take(3).collect();
                if rest.starts_with("?:") {
                    out.push_str("(?:");
                    open.push(Open::Plain);
                    i += 3;
                } else if rest.starts_with("?#") {
                    while i < chars.len() && chars[i] != ')' {
                        i += 1;
                    }
                    i += 1;
                    continue;
                } else if let Some(look) =
                    ["?=", "?!", "?<=", "?<!"].iter().find(|look| rest.starts_with(**look))
                {
                    out.extend(["(", *look]);
                    open.push(Open::LookAround);
                    (i, looks, backtracks) = (i + 1 + look.len(), looks + 1, true);
                } else if rest.starts_with('?') {
                    return Err(bad("quantifier operand invalid"));
                } else if looks > 0 {
                    // As in PostgreSQL, parentheses in a look-around do not capture.
                    out.push_str("(?:");
                    open.push(Open::Plain);
                    i += 1;
                } else {
                    out.push('(');
                    groups += 1;
                    open.push(Open::Capturing(groups));
                    i += 1;
                }
                atom = false;
                continue;
            }
            '*' | '+' | '?' => {
                if !atom {
                    return Err(bad("quantifier operand invalid"));
                }
                out.push(c);
                i += 1;
                if chars.get(i) == Some(&'?') {
                    out.push('?');
                    i += 1;
                }
                // Two quantifiers in a row are an error, as in PostgreSQL.
                atom = false;
                continue;
            }
            '{' if chars.get(i + 1).is_some_and(char::is_ascii_digit) => {
                let end =
                    chars[i..].iter().position(|c| *c == '}').ok_or_else(|| bad("braces {} not balanced"))?
                        + i;
                let body: String = chars[i + 1..end].iter().collect();
                let counts: Vec<&str> = body.split(',').collect();
                let parse = |s: &str| s.parse::<u32>().ok().filter(|n| *n <= 255);
                let valid = match counts.as_slice() {
                    [n] => parse(n).is_some(),
                    [n, ""] => parse(n).is_some(),
                    [n, m] => parse(n).zip(parse(m)).is_some_and(|(n, m)| n <= m),
                    _ => false,
                };
                if !valid {
                    return Err(bad("invalid repetition count(s)"));
                }
                if !atom {
                    return Err(bad("quantifier operand invalid"));
                }
                out.push('{');
                out.push_str(&body);
                out.push('}');
                i = end + 1;
                if chars.get(i) == Some(&'?') {
                    out.push('?');
                    i += 1;
                }
                atom = false;
                continue;
            }
            '{' | '}' | ']' | '&' | '~' | '-' | '#' if !(c == '#' && options.expanded) => {
                out.push('\\');
                out.push(c);
                atom = true;
            }
            '#' => {
                while i < chars.len() && chars[i] != '\n' {
                    i += 1;
                }
                continue;
            }
            c if options.expanded && c.is_whitespace() => {}
            '|' => {
                out.push('|');
                atom = false;
            }
            '^' => {
                out.push('^');
                atom = false;
            }
            '$' => {
                out.push('$');
                atom = false;
            }
            other => {
                out.push(other);
                atom = true;
            }
        }
        i += 1;
    }
    Ok((out, backtracks))
}

/// The group that the escape at `i` refers to, and the index after it. A number with several digits is an octal escape,
/// unless that many groups precede it.
fn back_reference(chars: &[char], i: usize, groups: usize) -> Option<(usize, usize)> {
    let digits: String = chars.iter().skip(i + 1).take_while(|c| c.is_ascii_digit()).collect();
    let group = digits.parse().ok().filter(|group| !digits.starts_with('0') && *group <= groups.max(9))?;
    Some((group, i + 1 + digits.len()))
}

/// Translates the escape at `i`; gives the index after it.
fn escape(chars: &[char], i: usize, in_class: bool, out: &mut String) -> Result<usize> {
    let wrong = || bad("invalid escape \\ sequence");
    let Some(&c) = chars.get(i + 1) else { return Err(wrong()) };
    let push = |out: &mut String, code: u32| -> Result<()> {
        let c = char::from_u32(code).ok_or_else(wrong)?;
        out.push_str(&regex::escape(&c.to_string()));
        if matches!(c, '&' | '~' | '-') && in_class && !out.ends_with(&format!("\\{c}")) {
            out.pop();
            out.push('\\');
            out.push(c);
        }
        Ok(())
    };
    let hex = |from: usize, len: usize| -> Result<u32> {
        let digits: String = chars.get(from..from + len).ok_or_else(wrong)?.iter().collect();
        u32::from_str_radix(&digits, 16).map_err(|_| wrong())
    };
    match c {
        'd' | 'w' | 's' | 'D' | 'W' | 'S' => {
            out.push('\\');
            out.push(c);
        }
        'm' | 'M' | 'y' | 'Y' | 'A' | 'Z' if !in_class => out.push_str(match c {
            'm' => r"\b{start}",
            'M' => r"\b{end}",
            'y' => r"\b",
            'Y' => r"\B",
            'A' => r"\A",
            _ => r"\z",
        }),
        'a' => push(out, 7)?,
        'b' => push(out, 8)?,
        'B' => push(out, u32::from('\\'))?,
        'e' => push(out, 27)?,
        'f' => push(out, 12)?,
        'n' => out.push_str("\\n"),
        'r' => out.push_str("\\r"),
        't' => out.push_str("\\t"),
        'v' => push(out, 11)?,
        'c' => {
            let Some(&x) = chars.get(i + 2) else { return Err(wrong()) };
            push(out, u32::from(x) & 0x1f)?;
            return Ok(i + 3);
        }
        'u' => {
            push(out, hex(i + 2, 4)?)?;
            return Ok(i + 6);
        }
        'U' => {
            push(out, hex(i + 2, 8)?)?;
            return Ok(i + 10);
        }
        'x' => {
            let end =
                chars[i + 2..].iter().position(|c| !c.is_ascii_hexdigit()).map_or(chars.len(), |n| i + 2 + n);
            let digits: String = chars[i + 2..end].iter().collect();
            push(out, u32::from_str_radix(&digits, 16).map_err(|_| wrong())?)?;
            return Ok(end);
        }
        '0'..='7' if c == '0' || chars.get(i + 2).is_some_and(char::is_ascii_digit) => {
            let end = (i + 2..chars.len().min(i + 4)).find(|&j| !('0'..='7').contains(&chars[j]));
            let end = end.unwrap_or(chars.len().min(i + 4));
            let digits: String = chars[i + 1..end].iter().collect();
            push(out, u32::from_str_radix(&digits, 8).map_err(|_| wrong())?)?;
            return Ok(end);
        }
        c if unicode::is_alphanumeric(c) => return Err(wrong()),
        c => {
            out.push('\\');
            if c.is_ascii_punctuation() {
                out.push(c);
            } else {
                out.pop();
                out.push(c);
            }
        }
    }
    Ok(i + 2)
}

/// Translates the bracket expression at `i`; gives the index after it.
fn class(chars: &[char], mut i: usize, options: Options, out: &mut String) -> Result<usize> {
    let unbalanced = || bad("brackets [] not balanced");
    out.push('[');
    i += 1;
    if chars.get(i) == Some(&'^') {
        out.push('^');
        i += 1;
        if options.dot_excludes_newline {
            out.push_str("\\n");
        }
    }
    let mut first = true;
    loop {
        let Some(&c) = chars.get(i) else { return Err(unbalanced()) };
        match c {
            ']' if !first => {
                out.push(']');
                return Ok(i + 1);
            }
            '[' if matches!(chars.get(i + 1), Some(':' | '.' | '=')) => {
                let kind = chars[i + 1];
                let end = (i + 2..chars.len().saturating_sub(1))
                    .find(|&j| chars[j] == kind && chars[j + 1] == ']')
                    .ok_or_else(unbalanced)?;
                let name: String = chars[i + 2..end].iter().collect();
                if kind == ':' {
                    out.push_str(match name.as_str() {
                        "alpha" => r"\p{Alphabetic}",
                        "alnum" => r"\p{Alphabetic}\p{Nd}",
                        "digit" => "0-9",
                        "lower" => r"\p{Lowercase}",
                        "upper" => r"\p{Uppercase}",
                        "space" => r"\s",
                        "blank" => r" \t",
                        "punct" => "[:punct:]",
                        "cntrl" => r"\p{Cc}",
                        "graph" => r"[^\s\p{Cc}\p{Cn}]",
                        "print" => r"[^\p{Cc}\p{Cn}]",
                        "xdigit" => "0-9A-Fa-f",
                        "word" => r"\w",
                        _ => return Err(bad("invalid character class")),
                    });
                    if name == "punct" {
                        out.truncate(out.len() - "[:punct:]".len());
                        out.push_str("[[:punct:]]");
                    }
                } else {
                    let mut parts = name.chars();
                    match (parts.next(), parts.next()) {
                        (Some(one), None) => out.push_str(&class_char(one)),
                        _ => return Err(bad("invalid collating element")),
                    }
                }
                i = end + 2;
            }
            '\\' => i = escape(chars, i, true, out)?,
            '-' => {
                // A range only between two members.
                let range = !first && !matches!(chars.get(i + 1), Some(']') | None);
                out.push_str(if range { "-" } else { "\\-" });
                i += 1;
            }
            c => {
                out.push_str(&class_char(c));
                i += 1;
            }
        }
        first = false;
    }
}

fn class_char(c: char) -> String {
    if matches!(c, '[' | ']' | '\\' | '^' | '-' | '&' | '~') { format!("\\{c}") } else { c.to_string() }
}
