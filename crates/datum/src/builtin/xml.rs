//! xml: text that is well-formed XML content. The stored bytes are the text in UTF-8, as it was given.

use base::map::HashSet;
use xmlparser::{ElementEnd, Reference, Stream, Token, Tokenizer};

use super::{Builtin, Cast, Definition, damaged, facts};
use crate::binary::check_text;
use crate::cast::CastContext::{Assignment, Explicit};
use crate::error::{Error, Result, sqlstate};
use crate::settings::FormatSettings;
use crate::{ColumnType, Datum, Type, get};

const TYPE: Type = Type::Builtin(Builtin::Xml);

pub(super) static XML: Definition = Definition {
    binary_text_at: Some(0),
    casts: &[
        Cast { from: TYPE, to: Type::Text, context: Assignment, convert: to_text },
        Cast { from: TYPE, to: Type::Varchar, context: Assignment, convert: to_text },
        Cast { from: TYPE, to: Type::Bpchar, context: Assignment, convert: to_text },
        Cast { from: Type::Text, to: TYPE, context: Explicit, convert: |v, _, _| parse(get::txt(v)?, false) },
    ],
    ..Definition::new(
        facts(Builtin::Xml, "xml", 142, 143, 'U', ["xml_in", "xml_out", "xml_recv", "xml_send"]),
        |text, _| checked(text, false),
        |bytes, _, out| output(bytes, out),
        |bytes| checked(check_text(bytes)?, false),
        output,
    )
};

pub fn stored(bytes: &[u8]) -> Result<&str> {
    std::str::from_utf8(bytes).map_err(|_| damaged())
}

fn to_text(value: &Datum, _: ColumnType, _: &FormatSettings) -> Result<Datum> {
    stored(get::packed(value)?).map(Datum::text)
}

fn parse(text: &str, document: bool) -> Result<Datum> {
    checked(text, document).map(|bytes| Builtin::Xml.value(bytes))
}

/// The XML declaration, which may be empty, and the rest.
pub fn split_declaration(text: &str) -> (&str, &str) {
    let is_declared = text.strip_prefix("<?xml").is_some_and(|rest| rest.starts_with(super::is_space));
    text.split_at(text.find("?>").filter(|_| is_declared).map_or(0, |at| at + 2))
}

/// As in PostgreSQL, the encoding is not shown, nor a declaration that has only the version 1.0.
fn output(bytes: &[u8], out: &mut Vec<u8>) -> Result<()> {
    let (declaration, mut rest) = split_declaration(stored(bytes)?);
    match Tokenizer::from(declaration).next() {
        Some(Ok(Token::Declaration { version, standalone, .. }))
            if version.as_str() != "1.0" || standalone.is_some() =>
        {
            let alone =
                standalone.map_or("", |yes| if yes { " standalone=\"yes\"" } else { " standalone=\"no\"" });
            out.extend_from_slice(format!("<?xml version=\"{}\"{alone}?>", version.as_str()).as_bytes());
        }
        _ => rest = rest.strip_prefix('\n').unwrap_or(rest),
    }
    out.extend_from_slice(rest.as_bytes());
    Ok(())
}

fn checked(text: &str, document: bool) -> Result<Vec<u8>> {
    check(text, document).map_err(|detail| match document {
        true => Error::new(sqlstate::INVALID_XML_DOCUMENT, "invalid XML document").detail(detail),
        false => Error::new(sqlstate::INVALID_XML_CONTENT, "invalid XML content").detail(detail),
    })?;
    Ok(text.into())
}

/// Checks that text is well-formed. Content with a DOCTYPE must be a document. Entities are never expanded or fetched.
pub fn check(text: &str, document: bool) -> std::result::Result<(), String> {
    let mut prolog = Tokenizer::from(text).map_while(|token| token.ok());
    let first = prolog.find(|token| {
        !matches!(
            token,
            Token::Declaration { .. } | Token::Comment { .. } | Token::ProcessingInstruction { .. }
        )
    });
    let document = document || matches!(first, Some(Token::DtdStart { .. } | Token::EmptyDtd { .. }));
    let (declaration, _) = split_declaration(text);
    Tokenizer::from(declaration).next().transpose().map_err(|error| error.to_string())?;
    let tokens = match document {
        true => Tokenizer::from(text),
        false => Tokenizer::from_fragment(text, declaration.len()..text.len()),
    };
    let (mut open, mut attributes, mut entities) = (Vec::new(), HashSet::default(), HashSet::default());
    let (mut has_root, mut has_external_entities) = (false, false);
    for token in tokens {
        match token.map_err(|error| error.to_string())? {
            Token::DtdStart { external_id, .. } | Token::EmptyDtd { external_id, .. } => {
                has_external_entities = external_id.is_some();
            }
            Token::EntityDeclaration { name, .. } => entities.extend([name.as_str()]),
            Token::ElementStart { prefix, local, .. } => {
                open.push((prefix.as_str(), local.as_str()));
                attributes.clear();
                has_root = true;
            }
            Token::Attribute { prefix, local, .. }
                if !attributes.insert((prefix.as_str(), local.as_str())) =>
            {
                return Err(format!("Attribute {} redefined.", local.as_str()));
            }
            Token::Attribute { value: text, .. } | Token::Text { text } => {
                for (at, _) in text.as_str().match_indices('&') {
                    match Stream::from(&text.as_str()[at..])
                        .consume_reference()
                        .map_err(|error| error.to_string())?
                    {
                        Reference::Entity(name) if !has_external_entities && !entities.contains(name) => {
                            return Err(format!("Entity '{name}' not defined."));
                        }
                        _ => {}
                    }
                }
            }
            Token::ElementEnd { end: ElementEnd::Empty, .. } => open.truncate(open.len().saturating_sub(1)),
            Token::ElementEnd { end: ElementEnd::Close(prefix, local), .. } => {
                if open.pop() != Some((prefix.as_str(), local.as_str())) {
                    return Err(format!("Opening and ending tag mismatch: {}.", local.as_str()));
                }
            }
            _ => {}
        }
    }
    match open.last() {
        Some((_, name)) => Err(format!("Premature end of data in tag {name}.")),
        None if document && !has_root => Err("Document is empty.".to_owned()),
        None => Ok(()),
    }
}
