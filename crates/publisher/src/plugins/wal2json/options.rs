//! [`Options`]: those of wal2json.

use datum::error::sqlstate;
use datum::{Error, Result};

use crate::plugins::change::Actions;
use crate::plugins::options::{flag, unknown, unparsable};

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Format {
    /// An object for each transaction.
    One,
    /// An object for each change.
    Two,
}

/// The options whose names begin with `include-`.
#[derive(Default)]
pub(super) struct Includes {
    pub transaction: bool,
    pub xids: bool,
    pub timestamp: bool,
    pub origin: bool,
    pub lsn: bool,
    pub schemas: bool,
    pub types: bool,
    pub type_oids: bool,
    pub typmod: bool,
    pub domain_data_type: bool,
    pub column_positions: bool,
    pub not_null: bool,
    pub default: bool,
    pub pk: bool,
}

pub(super) struct Options {
    pub format: Format,
    pub includes: Includes,
    pub is_pretty: bool,
    pub writes_in_chunks: bool,
    pub quotes_numbers: bool,
    pub actions: Actions<()>,
    pub sends_truncate: bool,
    pub filtered_origins: Vec<u32>,
    added_tables: Vec<Pattern>,
    filtered_tables: Vec<Pattern>,
    added_prefixes: Vec<String>,
    filtered_prefixes: Vec<String>,
}

/// `schema.table`. `None` stands for `*`.
#[derive(Debug, PartialEq, Eq)]
struct Pattern {
    schema: Option<String>,
    table: Option<String>,
}

impl Options {
    pub fn parse(given: &[(String, Option<String>)]) -> Result<Options> {
        let includes =
            Includes { transaction: true, schemas: true, types: true, typmod: true, ..Includes::default() };
        let mut options = Options {
            format: Format::One,
            includes,
            is_pretty: false,
            writes_in_chunks: false,
            quotes_numbers: false,
            actions: Actions { insert: Some(()), update: Some(()), delete: Some(()) },
            sends_truncate: true,
            filtered_origins: Vec::new(),
            added_tables: vec![Pattern { schema: None, table: None }],
            filtered_tables: Vec::new(),
            added_prefixes: Vec::new(),
            filtered_prefixes: Vec::new(),
        };
        for (name, value) in given {
            options.set(name, value.as_deref())?;
        }
        Ok(options)
    }

    pub fn wants_table(&self, schema: &str, table: &str) -> bool {
        let matches = |pattern: &Pattern| {
            pattern.schema.as_deref().is_none_or(|name| name == schema)
                && pattern.table.as_deref().is_none_or(|name| name == table)
        };
        self.added_tables.iter().any(matches) && !self.filtered_tables.iter().any(matches)
    }

    pub fn wants_message(&self, prefix: &str) -> bool {
        let is_in = |prefixes: &[String]| prefixes.iter().any(|it| it == prefix);
        (self.added_prefixes.is_empty() || is_in(&self.added_prefixes)) && !is_in(&self.filtered_prefixes)
    }

    fn set(&mut self, name: &str, value: Option<&str>) -> Result<()> {
        if let Some(switch) = self.switch(name) {
            *switch = flag(name, value)?;
            return Ok(());
        }
        let text = value.unwrap_or_default();
        let malformed = || unparsable(sqlstate::INVALID_NAME, name, text);
        let list = || items(text).ok_or_else(malformed);
        let patterns = || -> Result<Vec<Pattern>> {
            list()?.iter().map(|item| Pattern::parse(item).ok_or_else(malformed)).collect()
        };
        match name {
            "format-version" => self.format = value.map_or(Ok(Format::Two), |text| format_of(name, text))?,
            "actions" if value.is_none() => {}
            "actions" => self.set_actions(&list()?)?,
            "add-tables" => self.added_tables = patterns()?,
            "filter-tables" => self.filtered_tables.extend(patterns()?),
            "add-msg-prefixes" => self.added_prefixes.extend(list()?),
            "filter-msg-prefixes" => self.filtered_prefixes.extend(list()?),
            // As in wal2json, what is no number matches no origin.
            "filter-origins" => {
                self.filtered_origins.extend(text.split(',').filter_map(|id| id.trim().parse::<u32>().ok()))
            }
            "include-unchanged-toast" => {
                return Err(Error::new(
                    sqlstate::INVALID_NAME,
                    format!("parameter \"{name}\" was deprecated"),
                ));
            }
            _ => return Err(unknown(name, value)),
        }
        Ok(())
    }

    fn switch(&mut self, name: &str) -> Option<&mut bool> {
        Some(match name {
            "include-transaction" => &mut self.includes.transaction,
            "include-xids" => &mut self.includes.xids,
            "include-timestamp" => &mut self.includes.timestamp,
            "include-origin" => &mut self.includes.origin,
            "include-lsn" => &mut self.includes.lsn,
            "include-schemas" => &mut self.includes.schemas,
            "include-types" => &mut self.includes.types,
            "include-type-oids" => &mut self.includes.type_oids,
            "include-typmod" => &mut self.includes.typmod,
            "include-domain-data-type" => &mut self.includes.domain_data_type,
            "include-column-positions" => &mut self.includes.column_positions,
            "include-not-null" => &mut self.includes.not_null,
            "include-default" => &mut self.includes.default,
            "include-pk" => &mut self.includes.pk,
            "pretty-print" => &mut self.is_pretty,
            "write-in-chunks" => &mut self.writes_in_chunks,
            "numeric-data-types-as-string" => &mut self.quotes_numbers,
            _ => return None,
        })
    }

    fn set_actions(&mut self, names: &[String]) -> Result<()> {
        self.actions = Actions { insert: None, update: None, delete: None };
        self.sends_truncate = false;
        for name in names {
            match name.as_str() {
                "insert" => self.actions.insert = Some(()),
                "update" => self.actions.update = Some(()),
                "delete" => self.actions.delete = Some(()),
                "truncate" => self.sends_truncate = true,
                _ => return Err(unparsable(sqlstate::INVALID_PARAMETER_VALUE, "actions", name)),
            }
        }
        Ok(())
    }
}

fn format_of(name: &str, text: &str) -> Result<Format> {
    let version: i32 =
        text.trim_ascii().parse().map_err(|_| unparsable(sqlstate::INVALID_PARAMETER_VALUE, name, text))?;
    let bound = match version {
        1 => return Ok(Format::One),
        2 => return Ok(Format::Two),
        3.. => "2 or lower",
        _ => "1 or higher",
    };
    let message = format!("client sent format_version={version} but we only support format {bound}");
    Err(Error::new(sqlstate::FEATURE_NOT_SUPPORTED, message))
}

/// Splits a text before the first of these characters that does not follow a backslash.
fn split_before(text: &str, is_end: impl Fn(char) -> bool) -> (&str, &str) {
    let mut is_escaped = false;
    let end = text.find(|c: char| {
        let was_escaped = is_escaped;
        is_escaped = !was_escaped && c == '\\';
        !was_escaped && is_end(c)
    });
    text.split_at(end.unwrap_or(text.len()))
}

/// The items of a list with commas. They keep their backslashes.
fn items(list: &str) -> Option<Vec<String>> {
    let (mut items, mut rest) = (Vec::new(), list.trim_ascii_start());
    while !rest.is_empty() {
        if !items.is_empty() {
            rest = rest.strip_prefix(',')?.trim_ascii_start();
        }
        let (item, after) = split_before(rest, |c| c == ',' || c.is_ascii_whitespace());
        if item.is_empty() {
            return None;
        }
        items.push(item.to_owned());
        rest = after.trim_ascii_start();
    }
    Some(items)
}

impl Pattern {
    fn parse(text: &str) -> Option<Pattern> {
        let (schema, rest) = split_before(text, |c| c == '.');
        let part = |text: &str| (text != "*").then(|| unescaped(text));
        Some(Pattern { schema: part(schema), table: part(rest.strip_prefix('.')?) })
    }
}

fn unescaped(text: &str) -> String {
    let (mut name, mut chars) = (String::new(), text.chars());
    while let Some(c) = chars.next() {
        name.extend(if c == '\\' { chars.next() } else { Some(c) });
    }
    name
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_backslash_escapes_any_character_of_a_pattern() {
        let list = items(r" *.a\ b , s\.\,\\.\*").unwrap();
        let patterns: Vec<Pattern> = list.iter().map(|item| Pattern::parse(item).unwrap()).collect();
        let name = |text: &str| Some(text.to_owned());
        let expected = [
            Pattern { schema: None, table: name("a b") },
            Pattern { schema: name(r"s.,\"), table: name("*") },
        ];
        assert_eq!(patterns, expected);
        assert_eq!(Pattern::parse(r"a\.b"), None);
        for bad in ["a b", "a,", ",a"] {
            assert_eq!(items(bad), None, "{bad}");
        }
    }
}
