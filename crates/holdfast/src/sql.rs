//! `holdfast sql`: a small SQL shell, for places that have no psql.
//!
//! ```text
//!   Input ──lines──► Splitter ──statements──► Session ──rows──► Printer
//!     └──► backslash commands ──────────────────┘
//! ```
//! The main thread reads and prints. One other thread drives the connection and waits for Ctrl-C.

mod commands;
pub mod connect;
mod describe;
mod input;
mod interrupt;
mod listings;
mod output;
mod pattern;
mod session;
mod terminal;

use std::io::{self, IsTerminal as _};
use std::path::PathBuf;
use std::process::ExitCode;

use anyhow::{Result, anyhow, bail};
use clap::Args;
use import::{Splitter, Statement};

use input::{Input, Line};
use output::Format;
use session::{CopyData, Failure, Session, Transaction};

/// The exit statuses that a shell reports for SIGINT and SIGPIPE.
const INTERRUPTED: u8 = 130;
const BROKEN_PIPE: u8 = 141;

/// Options of `holdfast sql`.
#[derive(Args, Debug)]
pub struct SqlOptions {
    /// Run these statements, or this backslash command, and exit. Can be repeated.
    #[arg(short, long, value_name = "SQL", conflicts_with = "file", allow_hyphen_values = true)]
    execute: Vec<String>,
    /// Run the statements of this file, and exit; - is standard input. Can be repeated.
    #[arg(short, long, value_name = "FILE")]
    file: Vec<PathBuf>,
    /// How results are printed.
    #[arg(long, value_enum, default_value = "table")]
    format: Format,
    /// A PostgreSQL URL [default: the node at HOLDFAST_SQL_ADDR, or at 127.0.0.1:5433].
    #[arg(long, env = "HOLDFAST_URL", value_name = "URL", hide_env_values = true)]
    url: Option<String>,
    /// The role to log in as [default: that of the URL, or root].
    #[arg(short = 'U', long, value_name = "ROLE")]
    user: Option<String>,
    /// The database [default: that of the URL, or holdfast].
    #[arg(short, long, value_name = "NAME")]
    database: Option<String>,
    /// For a secure cluster: a directory with ca.crt. With client.ROLE.crt and client.ROLE.key, no password is needed.
    #[arg(long, env = "HOLDFAST_CERTS_DIR", value_name = "DIR")]
    certs_dir: Option<PathBuf>,
}

/// Runs the shell. Errors of statements are printed here, and only show in the exit status.
pub fn run(options: &SqlOptions) -> Result<ExitCode> {
    // All files are opened first, so that a wrong name does not leave the work half done.
    let mut inputs = options.file.iter().map(|path| Input::file(path)).collect::<Result<Vec<_>>>()?;
    inputs.extend(options.execute.iter().map(|text| Input::argument(text)));
    let mut session = match Session::open(options) {
        Err(error) if error.is::<connect::Interrupted>() => return Ok(ExitCode::from(INTERRUPTED)),
        opened => opened?,
    };
    if inputs.is_empty() {
        inputs.push(if io::stdin().is_terminal() { Input::terminal()? } else { Input::stdin() });
    }
    let status = match run_all(&mut session, &mut inputs) {
        Ok(()) => 0,
        Err(Failure::Reported) => 1,
        Err(Failure::Interrupted) => INTERRUPTED,
        Err(Failure::Output(error)) if error.kind() == io::ErrorKind::BrokenPipe => BROKEN_PIPE,
        Err(Failure::Output(error)) => bail!("cannot write the result: {error}"),
        Err(Failure::Other(error)) => return Err(error),
    };
    session.close();
    Ok(ExitCode::from(status))
}

/// Whether the shell reads on.
#[derive(PartialEq, Eq)]
enum Next {
    Continue,
    Quit,
}

fn run_all(session: &mut Session, inputs: &mut [Input]) -> Result<(), Failure> {
    for input in &mut *inputs {
        if run_input(session, input)? == Next::Quit {
            break;
        }
    }
    if session.transaction() != Transaction::None {
        let message = "the open transaction was rolled back: COMMIT is missing";
        if !inputs.iter().any(Input::is_interactive) {
            return Err(anyhow!(message).into());
        }
        output::complain(&format!("WARNING: {message}"));
    }
    Ok(())
}

fn run_input(session: &mut Session, input: &mut Input) -> Result<Next, Failure> {
    let mut splitter = Splitter::default();
    loop {
        let prompt = session.prompt(!splitter.is_empty());
        let done = match input.line(&prompt)? {
            Line::Text(line) => run_line(session, input, &mut splitter, &line),
            Line::Interrupted => Err(Failure::Interrupted),
            Line::End => {
                // At a terminal, a statement without a semicolon may be unfinished.
                if let Some(last) = splitter.finish().filter(|_| !input.is_interactive()) {
                    run_statement(session, input, last)?;
                }
                return Ok(Next::Continue);
            }
        };
        match done {
            Ok(Next::Continue) => {}
            Ok(Next::Quit) => return Ok(Next::Quit),
            Err(Failure::Reported | Failure::Interrupted) if input.is_interactive() && session.is_open() => {
                // The rest of a pasted text may depend on the statement that failed.
                input.discard_pending();
                splitter = Splitter::default();
            }
            Err(failure) => return Err(failure),
        }
    }
}

fn run_line(
    session: &mut Session,
    input: &mut Input,
    splitter: &mut Splitter,
    line: &str,
) -> Result<Next, Failure> {
    if !splitter.is_quoted() && line.trim_start().starts_with('\\') {
        if splitter.is_empty() {
            input.remember();
        }
        let place = input.name().map(|name| format!("{name}:{}", input.line_number()));
        return commands::run(session, line.trim(), place.as_deref(), input.is_interactive());
    }
    let statements = splitter.push(line, input.line_number());
    if splitter.is_empty() {
        input.remember();
    }
    for statement in statements {
        run_statement(session, input, statement)?;
    }
    Ok(Next::Continue)
}

fn run_statement(session: &mut Session, input: &mut Input, mut statement: Statement) -> Result<(), Failure> {
    statement.interpolate(&session.variables);
    let name = input.name().map(str::to_owned);
    let data = if input.is_argument() { CopyData::Stdin } else { CopyData::Lines(input) };
    session.run(&statement, name.as_deref(), data)
}
