//! [`Command`]: the grammar of the replication protocol. As in PostgreSQL, its keywords are in upper case.

use std::iter::Peekable;
use std::vec::IntoIter;

use change_streams::Lsn;
use datum::error::sqlstate;
use datum::{Error, Result};

use crate::slots::{no_physical, no_two_phase};

/// SHOW is missing, because SQL has it.
const FIRST_WORDS: [&str; 8] = [
    "ALTER_REPLICATION_SLOT",
    "BASE_BACKUP",
    "CREATE_REPLICATION_SLOT",
    "DROP_REPLICATION_SLOT",
    "IDENTIFY_SYSTEM",
    "READ_REPLICATION_SLOT",
    "START_REPLICATION",
    "TIMELINE_HISTORY",
];
const TEXT_BYTES_MAX: usize = 1 << 20;
const NAME_BYTES_MAX: usize = 63;

type Options = Vec<(String, Option<String>)>;

/// A command of logical replication.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Command {
    IdentifySystem,
    Create { slot: String, plugin: String, is_temporary: bool, snapshot: SnapshotAction },
    Alter { slot: String },
    Drop { slot: String, waits: bool },
    Read { slot: String },
    Start { slot: String, from: Lsn, options: Options },
}

/// What becomes of the snapshot of a new slot.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum SnapshotAction {
    Export,
    Use,
    Nothing,
}

#[derive(PartialEq, Eq)]
enum Token {
    /// Also a number or a position.
    Word(String),
    Quoted(String),
    Text(String),
    Sign(char),
}

struct Parser(Peekable<IntoIter<Token>>);

impl Command {
    /// Whether a text begins as a command does.
    pub fn begins(text: &str) -> bool {
        text.trim_start()
            .split(|c: char| !is_in_word(c))
            .next()
            .is_some_and(|word| FIRST_WORDS.contains(&word))
    }

    pub fn parse(text: &str) -> Result<Command> {
        if text.len() > TEXT_BYTES_MAX {
            return Err(Error::new(sqlstate::PROGRAM_LIMIT_EXCEEDED, "replication command is too long"));
        }
        let mut parser = Parser(tokens(text)?.into_iter().peekable());
        let command = parser.command()?;
        parser.takes_sign(';');
        if parser.0.next().is_some() { Err(syntax_error()) } else { Ok(command) }
    }
}

impl Parser {
    fn command(&mut self) -> Result<Command> {
        let Some(Token::Word(first)) = self.0.next() else { return Err(syntax_error()) };
        match first.as_str() {
            "IDENTIFY_SYSTEM" => Ok(Command::IdentifySystem),
            "ALTER_REPLICATION_SLOT" => self.alter(),
            "CREATE_REPLICATION_SLOT" => self.create(),
            "DROP_REPLICATION_SLOT" => Ok(Command::Drop { slot: self.name()?, waits: self.takes("WAIT") }),
            "READ_REPLICATION_SLOT" => Ok(Command::Read { slot: self.name()? }),
            "START_REPLICATION" => self.start(),
            _ => Err(no_physical()),
        }
    }

    fn create(&mut self) -> Result<Command> {
        let (slot, is_temporary) = (self.name()?, self.takes("TEMPORARY"));
        if !self.takes("LOGICAL") {
            return Err(if self.takes("PHYSICAL") { no_physical() } else { syntax_error() });
        }
        let plugin = self.name()?;
        let mut options = self.options()?;
        if options.is_empty() {
            options.extend(std::iter::from_fn(|| self.old_option()));
        }
        let snapshot = check_slot_options("CREATE_REPLICATION_SLOT", &options)?;
        Ok(Command::Create { slot, plugin, is_temporary, snapshot })
    }

    fn alter(&mut self) -> Result<Command> {
        let slot = self.name()?;
        let options = self.options()?;
        if options.is_empty() || options.iter().any(|(name, _)| name == "snapshot") {
            return Err(syntax_error());
        }
        check_slot_options("ALTER_REPLICATION_SLOT", &options).map(|_| Command::Alter { slot })
    }

    /// An option in the syntax before PostgreSQL 15.
    fn old_option(&mut self) -> Option<(String, Option<String>)> {
        const ALL: [(&str, &str, &str); 4] = [
            ("EXPORT_SNAPSHOT", "snapshot", "export"),
            ("NOEXPORT_SNAPSHOT", "snapshot", "nothing"),
            ("USE_SNAPSHOT", "snapshot", "use"),
            ("TWO_PHASE", "two_phase", "true"),
        ];
        let (_, name, value) = ALL.into_iter().find(|(word, ..)| self.takes(word))?;
        Some((name.to_owned(), Some(value.to_owned())))
    }

    fn start(&mut self) -> Result<Command> {
        let slot = if self.takes("SLOT") { Some(self.name()?) } else { None };
        if !self.takes("LOGICAL") {
            return Err(no_physical());
        }
        let (Some(slot), Some(Token::Word(from))) = (slot, self.0.next()) else { return Err(syntax_error()) };
        let from = Lsn::parse(&from).map_err(|_| syntax_error())?;
        Ok(Command::Start { slot, from, options: self.options()? })
    }

    /// A list in parentheses, if one follows.
    fn options(&mut self) -> Result<Options> {
        let mut options = Vec::new();
        if !self.takes_sign('(') {
            return Ok(options);
        }
        loop {
            let name = self.name()?;
            let value = match self.0.next_if(|token| !matches!(token, Token::Sign(_))) {
                Some(Token::Word(word)) => Some(word.to_ascii_lowercase()),
                Some(Token::Quoted(text) | Token::Text(text)) => Some(text),
                _ => None,
            };
            options.push((name, value));
            if self.takes_sign(')') {
                return Ok(options);
            }
            if !self.takes_sign(',') {
                return Err(syntax_error());
            }
        }
    }

    fn name(&mut self) -> Result<String> {
        let mut name = match self.0.next() {
            Some(Token::Word(word)) => word.to_ascii_lowercase(),
            Some(Token::Quoted(name)) => name,
            _ => return Err(syntax_error()),
        };
        name.truncate(name.floor_char_boundary(NAME_BYTES_MAX));
        Ok(name)
    }

    fn takes(&mut self, keyword: &str) -> bool {
        self.0.next_if(|token| matches!(token, Token::Word(word) if word == keyword)).is_some()
    }

    fn takes_sign(&mut self, sign: char) -> bool {
        self.0.next_if_eq(&Token::Sign(sign)).is_some()
    }
}

/// Returns the only choice among the options of a slot that makes a difference.
fn check_slot_options(command: &str, options: &Options) -> Result<SnapshotAction> {
    let mut snapshot = SnapshotAction::Export;
    for (at, (name, value)) in options.iter().enumerate() {
        if options[..at].iter().any(|(earlier, _)| earlier == name) {
            return Err(Error::new(sqlstate::SYNTAX_ERROR, "conflicting or redundant options"));
        }
        let value = value.as_deref().unwrap_or("true");
        match (name.as_str(), value.to_ascii_lowercase().as_str()) {
            ("snapshot", "export") => snapshot = SnapshotAction::Export,
            ("snapshot", "use") => snapshot = SnapshotAction::Use,
            ("snapshot", "nothing") => snapshot = SnapshotAction::Nothing,
            ("two_phase", "true" | "on" | "1") => return Err(no_two_phase()),
            // Each slot outlives a failover.
            ("two_phase" | "failover", "true" | "on" | "1" | "false" | "off" | "0") => {}
            ("snapshot" | "two_phase" | "failover", _) => {
                let message = format!("unrecognized value for {command} option \"{name}\": \"{value}\"");
                return Err(Error::new(sqlstate::INVALID_PARAMETER_VALUE, message));
            }
            _ => return Err(Error::new(sqlstate::SYNTAX_ERROR, format!("unrecognized option: {name}"))),
        }
    }
    Ok(snapshot)
}

fn is_in_word(c: char) -> bool {
    c.is_ascii_alphanumeric() || matches!(c, '_' | '$' | '/') || !c.is_ascii()
}

fn tokens(text: &str) -> Result<Vec<Token>> {
    let (mut tokens, mut chars) = (Vec::new(), text.chars().peekable());
    while let Some(first) = chars.next() {
        if is_in_word(first) {
            let rest = std::iter::from_fn(|| chars.next_if(|c| is_in_word(*c)));
            tokens.push(Token::Word(std::iter::once(first).chain(rest).collect()));
        } else if matches!(first, '"' | '\'') {
            let mut inner = String::new();
            loop {
                let c = chars
                    .next()
                    .ok_or_else(|| Error::new(sqlstate::SYNTAX_ERROR, "unterminated quoted string"))?;
                if c == first && chars.next_if_eq(&first).is_none() {
                    break;
                }
                inner.push(c);
            }
            tokens.push(if first == '"' { Token::Quoted(inner) } else { Token::Text(inner) });
        } else if !first.is_ascii_whitespace() {
            tokens.push(Token::Sign(first));
        }
    }
    Ok(tokens)
}

fn syntax_error() -> Error {
    Error::new(sqlstate::SYNTAX_ERROR, "syntax error")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn both_forms_of_create_mean_the_same() {
        let (slot, plugin) = ("s".to_owned(), "pgoutput".to_owned());
        let wanted = Ok(Command::Create { slot, plugin, is_temporary: true, snapshot: SnapshotAction::Use });
        for options in ["USE_SNAPSHOT", "(SNAPSHOT 'use')", "( two_phase false, snapshot use );"] {
            assert_eq!(
                Command::parse(&format!(
                    "CREATE_REPLICATION_SLOT \"s\" TEMPORARY LOGICAL PgOutput {options}"
                )),
                wanted
            );
        }
    }

    #[test]
    fn the_options_of_a_plugin_keep_their_text() {
        let text = r#" START_REPLICATION SLOT s LOGICAL 1/0a ("Add-Tables" 'it''s "x"', flag) "#;
        let options =
            vec![("Add-Tables".to_owned(), Some(r#"it's "x""#.to_owned())), ("flag".to_owned(), None)];
        assert!(Command::begins(text) && !Command::begins("identify_system") && !Command::begins(""));
        assert_eq!(
            Command::parse(text),
            Ok(Command::Start { slot: "s".to_owned(), from: Lsn(0x1_0000_000A), options })
        );
    }

    #[test]
    fn mistakes_are_refused() {
        for (text, code) in [
            ("IDENTIFY_SYSTEM x", "42601"),
            ("DROP_REPLICATION_SLOT", "42601"),
            ("DROP_REPLICATION_SLOT \"s", "42601"),
            ("START_REPLICATION SLOT s LOGICAL 1", "42601"),
            ("START_REPLICATION SLOT s LOGICAL 0/0 (a 'b'", "42601"),
            ("START_REPLICATION 0/0", "0A000"),
            ("BASE_BACKUP", "0A000"),
            ("ALTER_REPLICATION_SLOT s", "42601"),
            ("ALTER_REPLICATION_SLOT s (FAILOVER, TWO_PHASE true)", "0A000"),
            ("CREATE_REPLICATION_SLOT s PHYSICAL", "0A000"),
            ("CREATE_REPLICATION_SLOT s LOGICAL p TWO_PHASE", "0A000"),
            ("CREATE_REPLICATION_SLOT s LOGICAL p USE_SNAPSHOT EXPORT_SNAPSHOT", "42601"),
            ("CREATE_REPLICATION_SLOT s LOGICAL p (SNAPSHOT 'x')", "22023"),
        ] {
            assert_eq!(Command::parse(text).map_err(|error| error.code()), Err(code), "{text}");
        }
    }
}
