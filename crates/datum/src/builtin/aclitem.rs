//! aclitem: an item of an access control list, `grantee=privileges/grantor`. The grantee of PUBLIC is empty, and `*`
//! after a privilege is its grant option.
//!
//! The stored bytes are those of the text, so a value has the names of its roles and not their OIDs. They are also the
//! bytes of the `text` that stood for this type in the stored rows of system tables up to version 0.5.0.
//! The session checks that the roles exist: see [`crate::text::objects`].

use std::fmt::{self, Write};

use super::{Builtin, Definition, Order, damaged, facts, is_space, send_as_stored};
use crate::binary::check_text;
use crate::error::{Error, Result, invalid, sqlstate};
use crate::types::TypeFacts;
use crate::{Datum, Type, get};

/// The type.
pub const TYPE: Type = Type::Builtin(Builtin::AclItem);
/// The type of an access control list.
pub const LIST: Type = Type::Array(&TYPE);
/// The type of a list before cluster version 9, and in the definitions of that time.
pub const TEXTS: Type = Type::Array(&Type::Text);

/// The letters of the privileges, in the order of the text.
const LETTERS: &str = "arwdDxtXUCTcsAm";
const NAME_BYTES_MAX: usize = 63;

/// PostgreSQL has no binary format for it. A client that asks for one gets the text.
pub(super) static ACLITEM: Definition = Definition {
    // GROUP BY and DISTINCT need an order here.
    order: Order::Bytes,
    binary_text_at: Some(0),
    stable_text: true,
    ..Definition::new(
        TypeFacts {
            len: 12,
            storage: 'p',
            ..facts(Builtin::AclItem, "aclitem", 1033, 1034, 'U', ["aclitemin", "aclitemout", "-", "-"])
        },
        |text, _| input(text),
        |bytes, _, out| send_as_stored(bytes, out),
        |bytes| input(check_text(bytes)?),
        send_as_stored,
    )
};

/// The parts of an item.
#[derive(Debug, PartialEq, Eq)]
pub struct Item {
    /// Empty for PUBLIC.
    pub grantee: String,
    /// The role that has granted the privileges. Empty if the text does not name it.
    pub grantor: String,
    /// The letter of each privilege, and its grant option.
    pub privileges: Vec<(char, bool)>,
}

impl Item {
    /// Reads the text format.
    ///
    /// # Errors
    /// 22P02 if the text is no item, 42622 for a name that is too long.
    pub fn parse(text: &str) -> Result<Item> {
        let (grantee, rest) = split_grantee(text)?;
        let end = rest.find(|c: char| !c.is_ascii_alphabetic() && c != '*').unwrap_or(rest.len());
        let (letters, rest) = rest.split_at(end);
        if letters.contains(|c: char| c != '*' && !LETTERS.contains(c)) {
            return Err(malformed(format!("invalid mode character: must be one of \"{LETTERS}\"")));
        }
        let (grantor, rest) = match rest.strip_prefix('/').map(split_name).transpose()? {
            Some((name, _)) if name.is_empty() => return Err(no_grantor()),
            Some(found) => found,
            None => (String::new(), rest),
        };
        if !rest.chars().all(is_space) {
            return Err(malformed("extra garbage at the end of the ACL specification"));
        }
        let is_grantable = |letter: char| letters.contains(&format!("{letter}*"));
        let held = LETTERS.chars().filter(|letter| letters.contains(*letter));
        Ok(Item { grantee, grantor, privileges: held.map(|letter| (letter, is_grantable(letter))).collect() })
    }

    /// The parts of a value of this type, or of a text.
    ///
    /// # Errors
    /// 22004 for NULL, and those of [`Item::parse`].
    pub fn of(value: &Datum) -> Result<Item> {
        match value {
            Datum::Null => {
                Err(Error::new(sqlstate::NULL_VALUE_NOT_ALLOWED, "ACL arrays must not contain null values"))
            }
            Datum::Text(text) => Item::parse(text)?.complete(),
            _ => Item::parse(std::str::from_utf8(get::packed(value)?).map_err(|_| damaged())?),
        }
    }

    /// It as a value. Equal items have the same bytes.
    pub fn value(&self) -> Datum {
        Builtin::AclItem.value(self.to_string())
    }

    /// Whether it has the roles of the other one, and all its privileges and grant options.
    pub fn contains(&self, other: &Item) -> bool {
        let has = |(letter, grantable): &(char, bool)| {
            self.privileges.contains(&(*letter, true)) || self.privileges.contains(&(*letter, *grantable))
        };
        self.grantee == other.grantee && self.grantor == other.grantor && other.privileges.iter().all(has)
    }

    fn complete(self) -> Result<Item> {
        if self.grantor.is_empty() { Err(no_grantor()) } else { Ok(self) }
    }
}

impl fmt::Display for Item {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write_name(&self.grantee, f)?;
        f.write_char('=')?;
        for letter in LETTERS.chars() {
            if self.privileges.contains(&(letter, true)) {
                write!(f, "{letter}*")?;
            } else if self.privileges.contains(&(letter, false)) {
                f.write_char(letter)?;
            }
        }
        f.write_char('/')?;
        write_name(&self.grantor, f)
    }
}

/// The items of an access control list.
///
/// # Errors
/// 22023 if it has several dimensions, and those of [`Item::of`].
pub fn items(list: &Datum) -> Result<Vec<Item>> {
    let Some(array) = list.as_array() else { return Ok(Vec::new()) };
    if !array.inner.is_empty() {
        return Err(invalid("ACL arrays must be one-dimensional"));
    }
    array.items.iter().map(Item::of).collect()
}

/// Whether a value may be an older list. It fills a field of a row without a written cast, because the row types of
/// system tables always have [`LIST`].
pub fn is_older_list(given: Type, wanted: Type) -> bool {
    wanted == LIST && given == TEXTS
}

fn input(text: &str) -> Result<Vec<u8>> {
    Ok(Item::parse(text)?.complete()?.to_string().into_bytes())
}

fn write_name(name: &str, f: &mut fmt::Formatter<'_>) -> fmt::Result {
    if name.chars().all(is_plain) {
        f.write_str(name)
    } else {
        write!(f, "\"{}\"", name.replace('"', "\"\""))
    }
}

fn is_plain(c: char) -> bool {
    c.is_ascii_alphanumeric() || c == '_'
}

/// The grantee, which may follow the word `group` or `user`, and the text after its `=`.
fn split_grantee(text: &str) -> Result<(String, &str)> {
    let (word, rest) = split_name(text)?;
    if let Some(rest) = rest.strip_prefix('=') {
        return Ok((word, rest));
    }
    if word != "group" && word != "user" {
        let error = malformed(format!("unrecognized key word: \"{word}\""));
        return Err(error.hint("ACL key word must be \"group\" or \"user\"."));
    }
    let (name, rest) = split_name(rest)?;
    if name.is_empty() {
        return Err(malformed("missing name").hint("A name must follow the \"group\" or \"user\" key word."));
    }
    Ok((name, rest.strip_prefix('=').ok_or_else(|| malformed("missing \"=\" sign"))?))
}

/// The name at the start of a text, and the rest of the text. White space around the name does not count.
fn split_name(text: &str) -> Result<(String, &str)> {
    let mut name = String::new();
    let mut is_quoted = false;
    let mut rest = text.trim_start_matches(is_space);
    while let Some(c) =
        rest.chars().next().filter(|c| is_quoted || *c == '"' || is_plain(*c) || !c.is_ascii())
    {
        rest = &rest[c.len_utf8()..];
        if c != '"' {
            name.push(c);
        } else if is_quoted && let Some(after) = rest.strip_prefix('"') {
            name.push(c);
            rest = after;
        } else {
            is_quoted = !is_quoted;
        }
        if name.len() > NAME_BYTES_MAX {
            let error = Error::new(sqlstate::NAME_TOO_LONG, "identifier too long");
            return Err(error.detail("Identifier must be less than 64 characters."));
        }
    }
    Ok((name, rest.trim_start_matches(is_space)))
}

fn malformed(message: impl Into<String>) -> Error {
    Error::new(sqlstate::INVALID_TEXT_REPRESENTATION, message)
}

fn no_grantor() -> Error {
    malformed("a name must follow the \"/\" sign")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quoted_names_may_contain_the_separators() {
        let text = r#""a=""b"=r*w/"c/d""#;
        let privileges = vec![('r', true), ('w', false)];
        let item = Item { grantee: "a=\"b".to_owned(), grantor: "c/d".to_owned(), privileges };
        assert_eq!(item.to_string(), text);
        assert_eq!(Item::parse(text), Ok(item));
    }

    #[test]
    fn malformed_items_are_refused() {
        for text in ["", "a", "a=r", "a=r/", "a=z/b", "\"a=r/b", "a=r/b c", "a=r /b", "user a"] {
            let code = input(text).map_err(|error| error.code());
            assert_eq!(code, Err(sqlstate::INVALID_TEXT_REPRESENTATION), "{text}");
        }
    }
}
