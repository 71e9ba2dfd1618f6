//! The backslash commands.

use std::io::{self, Write as _};

use super::listings::Listing;
use super::output::Expanded;
use super::pattern::Pattern;
use super::session::{Failure, Session, Transaction};
use super::{Next, describe, output};

const HELP: &str = r#"\d[+] NAME             show the columns, indexes and constraints of a table; + adds all other properties
\d[S+]                 list the tables, views and sequences
\dt[S+] [PATTERN]      list the tables
\di[S+] [PATTERN]      list the indexes
\dv[S+] [PATTERN]      list the views
\dm[S+] [PATTERN]      list the materialized views
\ds[S+] [PATTERN]      list the sequences
\dn[S+] [PATTERN]      list the schemas
\df[S+] [PATTERN]      list the functions and procedures
\dT[S+] [PATTERN]      list the types
\du[S+] [PATTERN]      list the roles
\dx[+] [PATTERN]       list the extensions
\dp[S] [PATTERN]       list the privileges on tables, views and sequences
\l[+] [PATTERN]        list the databases

S adds system objects, and + more columns. In a NAME or a PATTERN, such as public.order*, * is any text and ? is any
character. "Double quotes" keep upper case and signs.

\c [DATABASE [ROLE [HOST [PORT]]]]
                       connect again; - keeps a value
\c URL                 connect to a URL
\conninfo              show the database, the role and the server
\x [on|off|auto]       show each column on a line of its own
\timing [on|off]       show how long each statement takes
\getenv NAME VARIABLE  let :'NAME' in statements stand for the value of an environment variable
\?                     show this help
\q                     quit (also Ctrl-D)

Ctrl-C cancels the statement that runs, or drops the one that you type."#;

/// Why a command has failed.
enum Error {
    /// The user's mistake. It is not printed yet.
    Refused(String),
    Failed(Failure),
}

impl From<&str> for Error {
    fn from(why: &str) -> Error {
        Error::Refused(why.to_owned())
    }
}

impl From<Failure> for Error {
    fn from(failure: Failure) -> Error {
        Error::Failed(failure)
    }
}

/// Runs the command on this line. `place` is the file and the line, for errors.
pub fn run(
    session: &mut Session,
    line: &str,
    place: Option<&str>,
    is_interactive: bool,
) -> Result<Next, Failure> {
    let line = line.trim_end_matches(';');
    let (command, argument) = line.split_once(char::is_whitespace).unwrap_or((line, ""));
    let done = match (command, argument.trim()) {
        (r"\q", "") => return Ok(Next::Quit),
        (r"\?", "") => return Ok(writeln!(io::stdout(), "{HELP}").map(|()| Next::Continue)?),
        // pg_dump writes these, so that commands which a server has smuggled into a dump can reach no other server.
        (r"\restrict", key) => {
            session.restriction.get_or_insert_with(|| key.to_owned());
            Ok(())
        }
        (r"\unrestrict", key) => {
            session.restriction.take_if(|own| own == key);
            Ok(())
        }
        (r"\getenv", names) if let [name, variable] = names.split_whitespace().collect::<Vec<_>>()[..] => {
            session.variables.extend(std::env::var(variable).ok().map(|value| (name.to_owned(), value)));
            Ok(())
        }
        (r"\x", value) => expand(session, value),
        (r"\timing", value) => time(session, value),
        (r"\c" | r"\connect", arguments) => reconnect(session, arguments, is_interactive),
        (r"\conninfo", "") => Ok(session.say(&format!("You are connected to {}.", session.place()))?),
        (command, pattern) => match list(session, command, pattern) {
            Some(done) => done,
            None => Err(Error::Refused(format!("unknown command {line}\nHINT: \\? lists the commands."))),
        },
    };
    match done {
        Ok(()) => Ok(Next::Continue),
        Err(Error::Failed(failure)) => Err(failure),
        Err(Error::Refused(why)) => {
            let place = place.map(|place| format!("{place}: ")).unwrap_or_default();
            output::complain(&format!("{place}ERROR: {why}"));
            Err(Failure::Reported)
        }
    }
}

fn expand(session: &mut Session, value: &str) -> Result<(), Error> {
    let (expanded, text) = match switch(value, session.expanded != Expanded::Off) {
        Some(true) => (Expanded::On, "Expanded display is on."),
        Some(false) => (Expanded::Off, "Expanded display is off."),
        None if value.eq_ignore_ascii_case("auto") => {
            (Expanded::Auto, "Expanded display is used automatically.")
        }
        None => return Err(r"\x takes on, off or auto".into()),
    };
    session.expanded = expanded;
    Ok(session.say(text)?)
}

fn time(session: &mut Session, value: &str) -> Result<(), Error> {
    session.is_timed = switch(value, session.is_timed).ok_or(r"\timing takes on or off")?;
    Ok(session.say(if session.is_timed { "Timing is on." } else { "Timing is off." })?)
}

/// The new state of a switch. Without a value, it is the opposite of the present one.
fn switch(value: &str, is_on: bool) -> Option<bool> {
    match value.to_ascii_lowercase().as_str() {
        "" => Some(!is_on),
        "on" | "true" | "yes" | "1" => Some(true),
        "off" | "false" | "no" | "0" => Some(false),
        _ => None,
    }
}

/// As in psql, a person keeps the old connection after a failure. A script ends, or it would change the wrong database.
fn reconnect(session: &mut Session, arguments: &str, is_interactive: bool) -> Result<(), Error> {
    if session.restriction.is_some() {
        return Err(r"\c is not allowed between \restrict and \unrestrict with its key".into());
    }
    if !is_interactive && session.transaction() != Transaction::None {
        return Err(
            "\\c would roll back the open transaction\nHINT: End it with COMMIT or ROLLBACK first.".into()
        );
    }
    let connected = match session.target().changed(&words(arguments)?) {
        Ok(target) => session.reconnect(target),
        Err(error) => Err(Failure::Other(error)),
    };
    match connected {
        Ok(()) => Ok(session.say(&format!("You are now connected to {}.", session.place()))?),
        Err(Failure::Other(error)) => {
            let kept = if is_interactive { "\nPrevious connection kept" } else { "" };
            Err(Error::Refused(format!("{error:#}{kept}")))
        }
        Err(Failure::Interrupted) if is_interactive => {
            output::complain("Previous connection kept");
            Err(Failure::Interrupted.into())
        }
        Err(failure) => Err(failure.into()),
    }
}

/// Splits at spaces outside of quotes. Inside of quotes, two of them are one. An unquoted `-` is `None`.
fn words(text: &str) -> Result<Vec<Option<String>>, &'static str> {
    let (mut words, mut chars) = (Vec::new(), text.chars().peekable());
    while let Some(&first) = chars.peek() {
        let (mut word, mut quote) = (String::new(), None::<char>);
        while let Some(c) = chars.next() {
            match quote {
                Some(open) if c == open && chars.next_if_eq(&open).is_none() => quote = None,
                None if matches!(c, '"' | '\'') => quote = Some(c),
                None if c.is_whitespace() => break,
                _ => word.push(c),
            }
        }
        match first {
            _ if quote.is_some() => return Err("a quote is not closed"),
            '-' if word == "-" => words.push(None),
            '-' => return Err(r"\c has no options; a name that begins with - needs quotes"),
            _ if first.is_whitespace() => {}
            _ => words.push(Some(word).filter(|word| !word.is_empty())),
        }
    }
    Ok(words)
}

/// Runs a command that lists or describes objects. Returns `None` if there is no such command.
fn list(session: &mut Session, command: &str, text: &str) -> Option<Result<(), Error>> {
    let name = command.strip_prefix('\\')?.trim_end_matches(['S', '+']);
    let (with_system, with_details) = (command.contains('S'), command.contains('+'));
    if name == "d" && !text.is_empty() {
        return Some(describe_all(session, &Listing::described()?, text, with_details));
    }
    let listing = Listing::of(name)?;
    Some(Pattern::parse(text).map_err(Error::from).and_then(|pattern| {
        Ok(session.show(&listing.query(&pattern, with_system, with_details)?, &pattern.parameters())?)
    }))
}

fn describe_all(session: &mut Session, names: &Listing, text: &str, with_details: bool) -> Result<(), Error> {
    let Some(pattern) = Pattern::parse(text).ok().filter(|pattern| pattern.has_wildcards) else {
        return Ok(describe::relation(session, text, with_details)?);
    };
    let names = session.first_column(&names.query(&pattern, false, false)?, &pattern.parameters())?;
    if names.is_empty() {
        return Err(Error::Refused(format!("no relation matches {text}")));
    }
    for name in names {
        session.say(&format!("Relation {name}"))?;
        describe::relation(session, &name, with_details)?;
    }
    Ok(())
}
