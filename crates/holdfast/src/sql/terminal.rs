//! The terminal: line editing, the history file, and the prompt for a password.

use std::collections::VecDeque;
use std::fs::{File, OpenOptions, Permissions};
use std::io::{self, Read as _, Write as _};
use std::os::fd::AsRawFd as _;
use std::os::unix::fs::{OpenOptionsExt as _, PermissionsExt as _};
use std::path::PathBuf;

use anyhow::{Context as _, Result};
use rustyline::error::ReadlineError;
use rustyline::{Behavior, Config, DefaultEditor};

use super::input::Line;
use super::output::complain;

const HISTORY_ENTRIES: usize = 1_000;

/// A line editor with a history.
pub struct Terminal {
    editor: DefaultEditor,
    /// `None` if there is no file that can be written. The history then lasts for this session.
    history: Option<PathBuf>,
    /// A pasted text, or an entry of the history, can have several lines.
    pending: VecDeque<String>,
    /// The lines of the next entry of the history.
    entry: String,
}

impl Terminal {
    /// Loads the history, and greets.
    pub fn open() -> Result<Terminal> {
        let config = Config::builder().behavior(Behavior::PreferTerm).max_history_size(HISTORY_ENTRIES)?;
        let mut editor = DefaultEditor::with_config(config.build()).context("cannot use the terminal")?;
        let history = history_file().filter(|path| editor.load_history(path).is_ok());
        complain(r"End each statement with a semicolon. \? shows help, and \q quits.");
        Ok(Terminal { editor, history, pending: VecDeque::new(), entry: String::new() })
    }

    /// The next line.
    pub fn line(&mut self, prompt: &str) -> Result<Line<Vec<u8>>> {
        loop {
            if let Some(line) = self.pending.pop_front() {
                return Ok(Line::Text(line.into_bytes()));
            }
            match self.editor.readline(prompt) {
                Ok(text) => self.pending.extend(text.split('\n').map(|line| format!("{line}\n"))),
                Err(ReadlineError::Interrupted) => return Ok(Line::Interrupted),
                Err(ReadlineError::Eof) => return Ok(Line::End),
                Err(ReadlineError::Io(error)) if error.kind() == io::ErrorKind::InvalidData => {
                    complain("ERROR: the input is not text in UTF-8");
                    return Ok(Line::Interrupted);
                }
                Err(error) => return Err(error).context("cannot read from the terminal"),
            }
        }
    }

    /// Adds a line to the next entry of the history.
    pub fn extend_entry(&mut self, line: &str) {
        self.entry.push_str(line);
    }

    /// Adds the entry to the history, unless it may contain a password, a passphrase or a key.
    pub fn finish_entry(&mut self) {
        let entry = std::mem::take(&mut self.entry);
        let has_url = |line: &str| line.trim_start().starts_with('\\') && line.contains("://");
        if entry.to_ascii_lowercase().contains("password")
            || entry.lines().any(has_url)
            || sql_parser::without_secrets(&entry) != entry
        {
            return;
        }
        if let (Ok(true), Some(path)) = (self.editor.add_history_entry(entry.trim()), &self.history)
            && let Err(error) = self.editor.append_history(path)
        {
            complain(&format!("WARNING: cannot write the history to {}: {error}", path.display()));
            self.history = None;
        }
    }

    /// Drops the unfinished entry, and the lines that were not read yet.
    pub fn discard_pending(&mut self) {
        self.entry.clear();
        self.pending.clear();
    }
}

/// The history file, created if needed, and readable only by its owner.
fn history_file() -> Option<PathBuf> {
    let path = match std::env::var_os("HOLDFAST_HISTORY") {
        Some(path) => PathBuf::from(path),
        None => {
            PathBuf::from(std::env::var_os("HOME").filter(|home| !home.is_empty())?).join(".holdfast_history")
        }
    };
    // The mode of a file such as /dev/null must not change.
    if path.metadata().is_ok_and(|found| !found.is_file()) {
        return None;
    }
    let file = OpenOptions::new().append(true).create(true).mode(0o600).open(&path).ok()?;
    file.set_permissions(Permissions::from_mode(0o600)).ok()?;
    Some(path)
}

/// Asks for a password without showing it. `None` if the process has no terminal.
pub fn password(prompt: &str) -> Option<Line<Vec<u8>>> {
    let mut tty = File::options().read(true).write(true).open("/dev/tty").ok()?;
    // SAFETY: `termios` consists of integers, so zeros are a valid value.
    let mut before: libc::termios = unsafe { std::mem::zeroed() };
    // SAFETY: the descriptor is open, and the pointer is valid during the call.
    if unsafe { libc::tcgetattr(tty.as_raw_fd(), &raw mut before) } != 0 {
        return None;
    }
    // SAFETY: as above.
    let set = |tty: &File, settings: &libc::termios| unsafe {
        libc::tcsetattr(tty.as_raw_fd(), libc::TCSANOW, settings) == 0
    };
    // Ctrl-C ends the line instead of the process, so that the echo is always turned on again.
    let (mut hidden, interrupt) = (before, before.c_cc[libc::VINTR]);
    hidden.c_lflag &= !(libc::ECHO | libc::ISIG);
    hidden.c_cc[libc::VEOL] = interrupt;
    if !set(&tty, &hidden) {
        return None;
    }
    // A terminal returns one line for each read, and a line has at most this length.
    let mut line = [0; 4096];
    let length = tty.write_all(prompt.as_bytes()).and_then(|()| tty.read(&mut line));
    set(&tty, &before);
    drop(tty.write_all(b"\n"));
    Some(match line[..length.ok()?].split_last() {
        Some((b'\n', password)) => Line::Text(password.to_vec()),
        Some((last, _)) if *last == interrupt => Line::Interrupted,
        _ => Line::End,
    })
}
