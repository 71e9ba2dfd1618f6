//! The text with which all matches of a pattern begin.

use sql_eval::Expr;

/// The tested text and its prefix, for LIKE, `~` and `^@` with a constant. The prefix may be empty.
pub(super) fn of(cond: &Expr) -> Option<(&Expr, String)> {
    let Expr::Call { function, args, .. } = cond else { return None };
    let [text, Expr::Const(pattern, _)] = &args[..] else { return None };
    let prefix = match function.name {
        "textlike" | "bpcharlike" => of_like(pattern.as_str()?),
        "textregexeq" => of_regex(pattern.as_str()?),
        "starts_with" => pattern.as_str()?.to_owned(),
        _ => return None,
    };
    Some((text, prefix))
}

fn of_like(pattern: &str) -> String {
    let mut out = String::new();
    let mut chars = pattern.chars();
    while let Some(c) = chars.next() {
        match c {
            '%' | '_' => break,
            '\\' => out.extend(chars.next()),
            c => out.push(c),
        }
    }
    out
}

fn of_regex(pattern: &str) -> String {
    // An alternative may begin with other text.
    let Some(rest) = pattern.strip_prefix('^').filter(|rest| !rest.contains('|')) else {
        return String::new();
    };
    let (literal, rest) = rest.split_at(rest.find(|c| "\\^$.[]()*+?{}".contains(c)).unwrap_or(rest.len()));
    let mut out = literal.to_owned();
    // The last character may be optional. A comment can stand before its quantifier.
    if rest.starts_with(['*', '?', '{', '(']) {
        out.pop();
    }
    out
}

/// The smallest text that is greater than every text with this prefix, by code points.
pub(super) fn after_all_with(prefix: &str) -> Option<String> {
    let mut rest = prefix.to_owned();
    while let Some(last) = rest.pop() {
        let next = (u32::from(last) + 1..=u32::from(char::MAX)).find_map(char::from_u32);
        if let Some(next) = next {
            rest.push(next);
            return Some(rest);
        }
    }
    None
}
