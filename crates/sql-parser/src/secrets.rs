//! Secrets that the grammar knows: keys in the URL of a backup or a changefeed, passphrases, and passwords of roles.
//!
//! [`super::redact`] guesses from words, and takes all constants from a text. That is too much for pg_stat_activity
//! and for errors, which applications expect as in PostgreSQL. And it is too little for a text that cannot be parsed:
//! after a missing quote, a secret is no constant. So such a text is cut where its first secret may begin.

use std::borrow::Cow;
use std::ops::Range;

use datum::Error;

use super::ast::{ExprKind, Operand, Statement};
use super::clause::Argument;
use super::keywords::K;
use super::lexer::{Tok, Token, leading_tokens};
use super::redact::{by_words, without_constants};
use super::{Parsed, parse_bytes};

/// How the statements begin that name a store.
const STORE_STATEMENTS: [&str; 13] = [
    "alter cluster ",
    "backup ",
    "create changefeed ",
    "experimental changefeed ",
    "alter changefeed ",
    "restore ",
    "show backup ",
    "show backups ",
    "create schedule ",
    "create or replace schedule ",
    "create external ",
    "create or replace external ",
    "alter external ",
];
const SUBSCRIPTION_STATEMENTS: [&str; 2] = ["create subscription ", "alter subscription "];
const ROLE_STATEMENTS: [&str; 6] =
    ["create role ", "create user ", "create group ", "alter role ", "alter user ", "alter group "];
/// Each statement with a secret has one of these words. Other texts need not be cut into tokens.
const STATEMENT_WORDS: [&str; 7] =
    ["backup", "changefeed", "cluster", "restore", "schedule", "external", "password"];
/// A secret follows these wherever they stand: also in a comment, in the body of a routine, or behind a misspelled word.
const MARKERS: [&str; 7] = [
    "encryption_pass",
    "webhook_auth_header",
    "?aws_",
    "&aws_",
    "aws_secret_access_key=",
    "aws_session_token=",
    "azure_account_key=",
];
/// URLs that may have secrets wherever they stand.
const SCHEMES: [&str; 8] = [
    "s3://",
    "gs://",
    "azure://",
    "azure-blob://",
    "azure-storage://",
    "kafka://",
    "webhook-http://",
    "webhook-https://",
];
/// None of the beginnings above is longer.
const HEAD_BYTES_MAX: usize = 32;

/// The text without its secrets. It may be any text, also several statements or the first part of one. A text without
/// secrets stays as it is.
pub fn without_secrets(text: &str) -> Cow<'_, str> {
    hidden(text, Starts::of(text)).map_or(Cow::Borrowed(text), Cow::Owned)
}

/// An error in this text, without what would show a key or a passphrase. It also loses its position, because libpq adds
/// the line with that position to the message. Errors near the password of a role stay as in PostgreSQL.
pub fn error_without_secrets(mut error: Error, text: &str) -> Error {
    let fields = error.fields_mut();
    let (text, position) = match (&fields.internal_query, fields.position) {
        (Some((query, position)), _) => (query.as_str(), *position),
        (None, Some(position)) => (text, position),
        (None, None) => return error,
    };
    let starts = Starts { password: None, ..Starts::of(text) };
    if hidden(text, starts).is_none() {
        return error;
    }
    let at = text.char_indices().nth(position.saturating_sub(1)).map_or(text.len(), |(at, _)| at);
    if let Some((what, _)) = fields.message.split_once(" at or near \"")
        && !is_plain_word(text, at)
    {
        fields.message = format!("{what} at or near \"<redacted>\"");
    }
    (fields.position, fields.internal_query) = (None, None);
    fields.detail.get_or_insert_with(|| {
        format!(
            "The error is at character {position}. The text is not shown, because it may contain a secret."
        )
    });
    error
}

/// Whether a word or a sign begins at this byte that is neither a value nor the rest of a string that has ended early.
fn is_plain_word(text: &str, at: usize) -> bool {
    let mut previous: Option<Token> = None;
    for token in leading_tokens(text).take_while(|token| token.pos as usize <= at) {
        if token.pos as usize == at {
            let may_be_value = previous.is_some_and(|previous| {
                previous.end == token.pos
                    || previous.tok == Tok::Op
                    || source(text, previous).to_ascii_lowercase().contains("pass")
            });
            return matches!(token.tok, Tok::Punct(_)) || token.tok == Tok::Word && !may_be_value;
        }
        previous = Some(token);
    }
    false
}

fn source(text: &str, token: Token) -> &str {
    text.get(token.pos as usize..token.end as usize).unwrap_or_default()
}

/// The first bytes of a text from which on secrets may follow.
#[derive(Clone, Copy, Default)]
struct Starts {
    /// One of [`MARKERS`], or a URL of [`SCHEMES`] that has more than a host and a path.
    marker: Option<usize>,
    /// The first value of a statement that names a store.
    store: Option<usize>,
    /// The password of a role.
    password: Option<usize>,
}

impl Starts {
    fn of(text: &str) -> Starts {
        let lower = text.to_ascii_lowercase();
        let has_more = |(at, scheme): &(usize, &str)| {
            let mut rest = lower[at + scheme.len()..].chars();
            rest.find(|c| c.is_whitespace() || "'?@:".contains(*c)).is_some_and(|c| "?@:".contains(c))
        };
        let urls = SCHEMES.iter().filter_map(|scheme| lower.match_indices(*scheme).find(has_more));
        let marker =
            MARKERS.iter().filter_map(|marker| lower.find(marker)).chain(urls.map(|(at, _)| at)).min();
        let marker = marker.into_iter().chain(connection_string(&lower)).min();
        let mut starts = Starts { marker, ..Starts::default() };
        if STATEMENT_WORDS.iter().chain(&["subscription"]).any(|word| lower.contains(word)) {
            starts.find_in_statements(&lower);
        }
        starts
    }

    fn find_in_statements(&mut self, lower: &str) {
        let (mut head, mut previous) = (String::new(), None::<Token>);
        // The last item is `None`. It stands for the rest of the text, unless the end came before it.
        for token in leading_tokens(lower).map(Some).chain([None]) {
            let tok = token.map(|token| token.tok);
            if tok == Some(Tok::End) {
                return;
            }
            let is_sign = matches!(tok, Some(Tok::Op | Tok::Assign | Tok::Cast | Tok::Punct(_)));
            if is_sign && matches!(head.as_str(), "backup " | "restore ") {
                // It is a variable, in a piece of a routine.
                head.insert(0, '(');
            }
            let begins = |heads: &[&str]| heads.iter().any(|known| head.starts_with(known));
            let end = previous.map_or(0, |previous| previous.end as usize);
            let names_place = begins(&STORE_STATEMENTS) || begins(&SUBSCRIPTION_STATEMENTS);
            if !matches!(tok, Some(Tok::Word | Tok::Param | Tok::Punct(_))) && names_place {
                self.store.get_or_insert(end);
            }
            if previous.is_some_and(|previous| previous.kw == K::PASSWORD)
                && token.is_none_or(|token| token.kw != K::NULL)
                && begins(&ROLE_STATEMENTS)
            {
                self.password.get_or_insert(end);
            }
            match token {
                Some(Token { tok: Tok::Punct(b';'), .. }) => head.clear(),
                Some(token) if head.len() < HEAD_BYTES_MAX => head.extend([source(lower, token), " "]),
                _ => {}
            }
            previous = token;
        }
    }
}

/// Where the connection string of a subscription may begin, also in the body of a routine.
fn connection_string(lower: &str) -> Option<usize> {
    let follows_verb =
        |at: &usize| ["create", "alter"].iter().any(|verb| lower[..*at].trim_end().ends_with(verb));
    let at = lower.match_indices("subscription").map(|(at, _)| at).find(follows_verb)?;
    Some(at + lower[at..].find("connection")? + "connection".len())
}

/// The text without its secrets; `None` if it has none.
fn hidden(text: &str, starts: Starts) -> Option<String> {
    let first = [starts.marker, starts.store, starts.password].into_iter().flatten().min()?;
    let Ok(statements) = parse_bytes(text) else {
        let before = by_words(text.get(..first).unwrap_or_default());
        return Some(format!("{} <redacted>", before.trim_end()).trim_start().to_owned());
    };
    let mut has_secret = starts.marker.or(starts.password).is_some();
    let shown = statements.iter().map(|parsed| match &*parsed.statement {
        Statement::Job(job) => {
            let replace = |operand: &Operand| Some((operand.place.clone(), hidden_operand(operand, text)?));
            let replacements: Vec<_> = job.operands.iter().filter_map(replace).collect();
            has_secret |= !replacements.is_empty();
            parsed.text_with(&replacements)
        }
        Statement::Subscription(change) => {
            has_secret |= change.has_secret();
            without_constants(parsed.text())
        }
        _ => without_constants(parsed.text()),
    });
    let shown = shown.collect::<Vec<_>>().join("; ");
    has_secret.then_some(shown)
}

/// What is shown in place of a value, if that may have a secret. Any value may be a URL, by a mistake in the order.
fn hidden_operand(operand: &Operand, text: &str) -> Option<String> {
    let written = text.get(operand.place.clone()).unwrap_or_default();
    let is_secret =
        operand.argument == Argument::Url || operand.argument.is_secret() || written.contains("://");
    if !is_secret {
        return None;
    }
    let url = match &operand.value.kind {
        ExprKind::String(url) if !operand.argument.is_secret() => url,
        _ => return Some(without_constants(written)).filter(|hidden| hidden != written),
    };
    let (place, query) = url.split_once('?').map_or((&**url, false), |(place, _)| (place, true));
    let is_plain =
        place.split_once("://").is_some_and(|(_, rest)| !rest.contains([':', '=', '&', '#', '\'']));
    match is_plain && !url.contains('@') {
        true => query.then(|| format!("'{place}?<redacted>'")),
        false => Some("'<redacted>'".to_owned()),
    }
}

impl Parsed {
    /// Its text on one line and without comments, with other texts at some places of its source.
    pub fn text_with(&self, replacements: &[(Range<usize>, String)]) -> String {
        let (mut out, mut end) = (String::new(), 0);
        for token in leading_tokens(self.text()).filter(|token| token.tok != Tok::End) {
            let at = self.start + token.pos as usize;
            let has_gap = token.pos > std::mem::replace(&mut end, token.end) && !out.is_empty();
            let shown = match replacements.iter().find(|(place, _)| place.contains(&at)) {
                Some((place, other)) if place.start == at => other.as_str(),
                Some(_) => continue,
                None => source(self.text(), token),
            };
            out.extend([if has_gap { " " } else { "" }, shown]);
        }
        out
    }
}
