//! The functions and operators of xml. The values are defined in [`datum::builtin::xml`].

use datum::builtin::Builtin;
use datum::builtin::xml::{check, split_declaration, stored};
use datum::error::{Error, Result, sqlstate};
use datum::{Datum, get};

use crate::functions::scalars;

scalars! {
    xml_is_well_formed(text: txt) => check(text, false).is_ok();
    xml_is_well_formed_content(text: txt) => check(text, false).is_ok();
    xml_is_well_formed_document(text: txt) => check(text, true).is_ok();
    xmlcomment(text: txt) => comment(text);
    xmltext(text: txt) => Builtin::Xml.value(escaped(text));
    xmlconcat2(a: any, b: any) => concatenated(&[a.clone(), b.clone()]);
}

/// `xmlagg`: the values one after the other, without their declarations. NULLs are left out.
pub(crate) fn concatenated(values: &[Datum]) -> Result<Datum> {
    let mut out = Vec::new();
    for value in values.iter().filter(|value| !value.is_null()) {
        out.extend_from_slice(split_declaration(stored(get::packed(value)?)?).1.as_bytes());
    }
    Ok(if values.iter().all(Datum::is_null) { Datum::Null } else { Builtin::Xml.value(out) })
}

fn comment(text: &str) -> Result<Datum> {
    if text.contains("--") || text.ends_with('-') {
        return Err(Error::new(sqlstate::INVALID_XML_COMMENT, "invalid XML comment"));
    }
    Ok(Builtin::Xml.value(format!("<!--{text}-->")))
}

fn escaped(text: &str) -> String {
    let entities = [('&', "&amp;"), ('<', "&lt;"), ('>', "&gt;"), ('"', "&quot;"), ('\r', "&#13;")];
    let is_forbidden =
        |c: char| (c < ' ' && !matches!(c, '\t' | '\n')) || matches!(c, '\u{fffe}' | '\u{ffff}');
    entities
        .into_iter()
        .fold(text.to_owned(), |text, (character, entity)| text.replace(character, entity))
        .replace(is_forbidden, "&#xFFFD;")
}
