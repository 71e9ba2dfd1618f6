//! [`Input`]: the lines of a file, of an argument, of standard input, or of a terminal.

use std::fs::File;
use std::io::{self, BufRead, BufReader, Cursor};
use std::path::Path;

use anyhow::{Context as _, Result, bail};

use super::terminal::Terminal;

/// A source of lines of SQL, which counts the lines that it has given.
pub struct Input {
    source: Source,
    /// The number of lines that were read.
    line_number: usize,
}

enum Source {
    Argument(Cursor<String>),
    File(String, BufReader<File>),
    Stdin,
    Terminal(Box<Terminal>),
}

/// The result of reading.
pub enum Line<T = String> {
    /// A line, with its line end.
    Text(T),
    /// Ctrl-C at the prompt.
    Interrupted,
    /// There are no more lines.
    End,
}

impl Input {
    /// The value of `-e`.
    pub fn argument(text: &str) -> Input {
        Input::new(Source::Argument(Cursor::new(text.to_owned())))
    }

    /// The value of `-f`.
    pub fn file(path: &Path) -> Result<Input> {
        if path == Path::new("-") {
            return Ok(Input::stdin());
        }
        let name = path.display().to_string();
        let file = File::open(path).with_context(|| format!("cannot read {name}"))?;
        Ok(Input::new(Source::File(name, BufReader::new(file))))
    }

    /// Standard input, without a prompt.
    pub fn stdin() -> Input {
        Input::new(Source::Stdin)
    }

    /// The terminal, with a prompt and a history.
    pub fn terminal() -> Result<Input> {
        Ok(Input::new(Source::Terminal(Box::new(Terminal::open()?))))
    }

    fn new(source: Source) -> Input {
        Input { source, line_number: 0 }
    }

    /// The next line of SQL.
    pub fn line(&mut self, prompt: &str) -> Result<Line> {
        let bytes = match self.bytes(prompt)? {
            Line::Text(bytes) => bytes,
            Line::Interrupted => return Ok(Line::Interrupted),
            Line::End => return Ok(Line::End),
        };
        let Some(mut line) = String::from_utf8(bytes).ok().filter(|line| !line.contains('\0')) else {
            bail!("line {} of {} is not text in UTF-8", self.line_number, self.name().unwrap_or("the input"));
        };
        if self.line_number == 1 && line.starts_with('\u{feff}') {
            line.remove(0);
        }
        if let Source::Terminal(terminal) = &mut self.source {
            terminal.extend_entry(&line);
        }
        Ok(Line::Text(line))
    }

    /// The next line in any encoding. It does not enter the history.
    pub fn bytes(&mut self, prompt: &str) -> Result<Line<Vec<u8>>> {
        self.line_number += 1;
        let mut line = Vec::new();
        let read = match &mut self.source {
            Source::Terminal(terminal) => return terminal.line(prompt),
            Source::Argument(text) => text.read_until(b'\n', &mut line),
            Source::File(_, file) => file.read_until(b'\n', &mut line),
            Source::Stdin => io::stdin().lock().read_until(b'\n', &mut line),
        };
        read.with_context(|| format!("cannot read {}", self.name().unwrap_or("the input")))?;
        Ok(if line.is_empty() { Line::End } else { Line::Text(line) })
    }

    /// The lines since the last call are one entry of the history.
    pub fn remember(&mut self) {
        if let Source::Terminal(terminal) = &mut self.source {
            terminal.finish_entry();
        }
    }

    /// Drops the unfinished statement, and the lines that were pasted and not read yet.
    pub fn discard_pending(&mut self) {
        if let Source::Terminal(terminal) = &mut self.source {
            terminal.discard_pending();
        }
    }

    /// The name of a script, for messages.
    pub fn name(&self) -> Option<&str> {
        match &self.source {
            Source::File(name, _) => Some(name),
            Source::Stdin => Some("<stdin>"),
            Source::Argument(_) | Source::Terminal(_) => None,
        }
    }

    /// The number of the last line that was read.
    pub fn line_number(&self) -> usize {
        self.line_number
    }

    /// Whether a person types.
    pub fn is_interactive(&self) -> bool {
        matches!(self.source, Source::Terminal(_))
    }

    /// Whether this is the value of `-e`.
    pub fn is_argument(&self) -> bool {
        matches!(self.source, Source::Argument(_))
    }
}
