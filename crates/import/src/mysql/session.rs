//! [`Session`]: the settings that a dump of MySQL changes, as far as they decide how the rest of it is read.

use std::borrow::Cow;
use std::cell::Cell;
use std::collections::BTreeMap;

use anyhow::{Context as _, Result, ensure};
use encoding_rs::{Encoding, UTF_8};

use crate::dump::insert::Literals;
use crate::dump::names::Quotes;
use crate::scan::Syntax;
use crate::start::Start;

/// SQL modes in which `"…"` is a name.
const ANSI_MODES: &[&str] = &["ANSI_QUOTES", "ANSI", "POSTGRESQL", "ORACLE", "MSSQL", "DB2", "MAXDB"];

/// Stands for bytes that are not UTF-8. No text has this character.
pub const INVALID: char = '\u{ffff}';

/// The settings and variables that a dump has set so far.
#[derive(Debug)]
pub struct Session {
    /// Settings by their names in lower case, and variables with their `@`.
    values: BTreeMap<String, String>,
    /// The character set of strings and names.
    pub encoding: &'static Encoding,
    /// Whether [`Session::encoding`] is that of the dump. Otherwise only ASCII can be read.
    is_readable: bool,
    /// Whether the text has been converted to UTF-8, whatever it says.
    pub is_decoded: bool,
    /// How literals are written.
    pub literals: Literals,
    /// The offset of the time zone of TIMESTAMP values: `+00:00`. `None` if the dump does not say it.
    pub time_zone: Option<String>,
    /// For functions such as `NOW()`.
    pub start: Start,
    /// The number of rows so far.
    rows: Cell<u64>,
    /// The place of the next random value.
    place: Cell<u64>,
}

impl Session {
    /// The session at the beginning of a dump.
    pub fn new(start: Start) -> Session {
        Session {
            values: BTreeMap::new(),
            encoding: UTF_8,
            is_readable: true,
            is_decoded: false,
            literals: Literals { backslashes: true, names: Quotes::BACKQUOTES },
            time_zone: None,
            start,
            rows: Cell::new(0),
            place: Cell::new(0),
        }
    }

    /// Begins a row.
    pub fn next_row(&self) {
        self.rows.set(self.rows.get() + 1);
    }

    /// Begins a value of the row. Its random numbers depend only on its place, because the plan does not compute all
    /// values.
    pub fn begin_value(&self, at: usize) {
        self.place.set(self.rows.get() << 24 | (at as u64) << 8);
    }

    /// The place of the next random number.
    pub fn next_place(&self) -> u64 {
        self.place.replace(self.place.get() + 1)
    }

    /// Applies a SET statement.
    pub fn set(&mut self, statement: &str) {
        let assignments = statement.get("SET".len()..).unwrap_or_default().trim();
        let mut words = assignments.split_whitespace();
        if words.next().is_some_and(|word| word.eq_ignore_ascii_case("NAMES")) {
            let name = words.next().unwrap_or_default();
            self.assign("character_set_client", name.trim_matches(['\'', '"']).to_owned());
            return;
        }
        for assignment in split(assignments) {
            let Some((name, value)) = assignment.split_once('=') else { continue };
            let name = name.trim_end_matches(':').trim().to_ascii_lowercase();
            let name =
                name.trim_start_matches("@@").trim_start_matches("session").trim_start_matches(['.', ' ']);
            let value = value.trim();
            let value = match value.strip_prefix("@@") {
                Some(setting) => self.values.get(&setting.to_ascii_lowercase()).cloned().unwrap_or_default(),
                None if value.starts_with('@') => {
                    self.values.get(&value.to_ascii_lowercase()).cloned().unwrap_or_default()
                }
                None if name == "sql_mode" && value.contains('(') => self.changed_modes(value),
                None => value.trim_matches(['\'', '"']).to_owned(),
            };
            self.assign(name, value);
        }
    }

    /// The result of `CONCAT(@@sql_mode, ',A')` or `REPLACE(@@sql_mode, 'A', '')`.
    fn changed_modes(&self, call: &str) -> String {
        let old = self.values.get("sql_mode").map(|modes| modes.to_ascii_uppercase()).unwrap_or_default();
        let call = call.to_ascii_uppercase();
        let named: Vec<&str> =
            call.split(['\'', '"']).skip(1).step_by(2).flat_map(|text| text.split(',')).collect();
        let mut modes: Vec<&str> = old.split(',').filter(|mode| !named.contains(mode)).collect();
        if !call.contains("REPLACE") {
            modes.extend(named);
        }
        modes.join(",")
    }

    /// Makes a scanner read quotes as the server would now.
    pub fn adapt(&self, syntax: &mut Syntax) {
        syntax.backslashes = self.literals.backslashes;
        syntax.ansi_quotes = self.literals.names == Quotes::ANSI;
        syntax.is_lead_byte = match &self.character_set().to_ascii_lowercase()[..] {
            "big5" | "gbk" | "gb18030" => Some(|byte| byte > 0x80),
            "sjis" | "cp932" => Some(|byte| matches!(byte, 0x81..=0x9f | 0xe0..=0xfc)),
            _ => None,
        };
    }

    /// Checks that a statement can be read.
    ///
    /// # Errors
    /// If it has characters of an unknown character set, or of one whose characters can contain the byte of a backslash.
    pub fn check_character_set(&self, statement: &[u8]) -> Result<()> {
        ensure!(
            self.is_readable || statement.is_ascii(),
            "dumps in the character set {} cannot be read. Dump again with --default-character-set=utf8mb4",
            self.character_set()
        );
        Ok(())
    }

    fn assign(&mut self, name: &str, value: String) {
        match name {
            "character_set_client" if self.is_decoded => return,
            "character_set_client" => {
                let found = encoding(&value);
                (self.encoding, self.is_readable) = (found.unwrap_or(UTF_8), found.is_some());
            }
            "sql_mode" => {
                let upper = value.to_ascii_uppercase();
                let has = |mode: &str| upper.split(',').any(|part| part.trim() == mode);
                let is_ansi = ANSI_MODES.iter().any(|mode| has(mode));
                self.literals.names = if is_ansi { Quotes::ANSI } else { Quotes::BACKQUOTES };
                self.literals.backslashes = !has("NO_BACKSLASH_ESCAPES");
            }
            "time_zone" => {
                let is_offset = value.starts_with(['+', '-']);
                self.time_zone = match &value[..] {
                    _ if is_offset => Some(value.clone()),
                    "UTC" => Some("+00:00".to_owned()),
                    _ => None,
                };
            }
            _ => {}
        }
        self.values.insert(name.to_owned(), value);
    }

    /// Whether 0 stays 0 in an AUTO_INCREMENT column. Otherwise it stands for the next number.
    pub fn stores_zero(&self) -> bool {
        let mode = self.values.get("sql_mode").map_or("", String::as_str);
        mode.to_ascii_uppercase().contains("NO_AUTO_VALUE_ON_ZERO")
    }

    /// The same session for text that has been decoded.
    pub fn with_utf8(&self) -> Session {
        Session { time_zone: self.time_zone.clone(), ..Session::new(self.start) }
    }

    /// The name of the character set in MySQL.
    pub fn character_set(&self) -> &str {
        self.values.get("character_set_client").map_or("utf8mb4", String::as_str)
    }

    /// The text of a statement that changes the schema, where the default of a binary column may be any bytes. Those that
    /// are no text become [`INVALID`].
    ///
    /// # Errors
    /// If it is not in the character set of the session.
    pub fn decode_schema<'a>(&self, statement: &'a [u8]) -> Result<Cow<'a, str>> {
        self.check_character_set(statement)?;
        if self.encoding != UTF_8 || std::str::from_utf8(statement).is_ok() {
            return self.decode(statement);
        }
        let mut text = String::new();
        for chunk in statement.utf8_chunks() {
            text.push_str(chunk.valid());
            text.extend((!chunk.invalid().is_empty()).then_some(INVALID));
        }
        Ok(Cow::Owned(text))
    }

    /// The text of a statement.
    ///
    /// # Errors
    /// If it is not in the character set of the session.
    pub fn decode<'a>(&self, statement: &'a [u8]) -> Result<Cow<'a, str>> {
        let text = self.encoding.decode_without_bom_handling_and_without_replacement(statement);
        text.with_context(|| {
            let name = self.encoding.name();
            format!("the text is not valid {name}. Write the right character set into SET NAMES, before it")
        })
    }
}

/// Splits at commas outside of quotes and parentheses.
fn split(text: &str) -> Vec<&str> {
    let (mut parts, mut begin, mut quote, mut depth) = (Vec::new(), 0, None, 0);
    for (at, c) in text.char_indices() {
        match (quote, c) {
            (None, '\'' | '"') => quote = Some(c),
            (Some(open), c) if c == open => quote = None,
            (None, '(') => depth += 1,
            (None, ')') => depth -= 1,
            (None, ',') if depth == 0 => {
                parts.push(&text[begin..at]);
                begin = at + 1;
            }
            _ => {}
        }
    }
    parts.push(&text[begin..]);
    parts
}

/// An encoding by its name in MySQL.
fn encoding(name: &str) -> Option<&'static Encoding> {
    let name = name.to_ascii_lowercase();
    let label = match &name[..] {
        "" | "default" | "binary" | "utf8" | "utf8mb3" | "utf8mb4" => "utf-8",
        "latin1" | "ascii" => "windows-1252",
        "latin2" => "iso-8859-2",
        "latin5" => "iso-8859-9",
        "latin7" => "iso-8859-13",
        "greek" => "iso-8859-7",
        "hebrew" => "iso-8859-8",
        "koi8r" => "koi8-r",
        "koi8u" => "koi8-u",
        "tis620" => "windows-874",
        "ujis" | "eucjpms" => "euc-jp",
        "euckr" => "euc-kr",
        "gb2312" => "gb2312",
        "macroman" => "macintosh",
        "cp866" => "ibm866",
        "cp1250" => "windows-1250",
        "cp1251" => "windows-1251",
        "cp1256" => "windows-1256",
        "cp1257" => "windows-1257",
        _ => "",
    };
    Encoding::for_label(label.as_bytes())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn restores_settings_from_variables() {
        let mut session = Session::new(Start::fixed());
        for statement in [
            "SET NAMES latin1",
            "SET @saved_cs_client     = @@character_set_client",
            "SET character_set_client = utf8mb4",
            "SET @OLD_SQL_MODE=@@SQL_MODE, SQL_MODE='NO_AUTO_VALUE_ON_ZERO,ANSI'",
            "SET TIME_ZONE='+02:00'",
        ] {
            session.set(statement);
        }
        assert_eq!(session.encoding, UTF_8);
        assert_eq!(session.literals.names, Quotes::ANSI);
        assert_eq!(session.time_zone.as_deref(), Some("+02:00"));
        session.set("SET character_set_client = @saved_cs_client");
        session.set("SET SQL_MODE=@OLD_SQL_MODE");
        assert_eq!(session.encoding.name(), "windows-1252");
        assert_eq!(session.literals.names, Quotes::BACKQUOTES);
        assert_eq!(session.decode(b"\xfc").unwrap(), "ü");
    }

    #[test]
    fn refuses_ambiguous_character_sets() {
        let mut session = Session::new(Start::fixed());
        session.set("SET NAMES gbk");
        let error = session.check_character_set(b"'\xbf\x5c'").unwrap_err().to_string();
        assert!(error.contains("--default-character-set=utf8mb4"), "{error}");
    }
}
