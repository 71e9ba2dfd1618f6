//! [`OneLine`]: keeps each record of the log on one line, whatever its fields contain.
//!
//! Names and error messages come from users and from other servers. With a line break, one could pass for a record of
//! its own, and with other control characters it could redraw a terminal.

use std::fmt::Write as _;
use std::io::{Result, Write};

/// Escapes the control characters of a record as JSON does, so it fits both formats of the log. The formatter passes
/// each record in one call.
pub struct OneLine<W>(pub W);

impl<W: Write> Write for OneLine<W> {
    fn write(&mut self, record: &[u8]) -> Result<usize> {
        let text = String::from_utf8_lossy(record.strip_suffix(b"\n").unwrap_or(record));
        let mut line = String::with_capacity(record.len());
        for character in text.chars() {
            match character {
                '\n' => line.push_str("\\n"),
                '\r' => line.push_str("\\r"),
                '\t' => line.push_str("\\t"),
                // Some readers also end a line at Unicode's separators of lines and paragraphs.
                _ if character.is_control() || matches!(character, '\u{2028}' | '\u{2029}') => {
                    let _ = write!(line, "\\u{:04x}", u32::from(character));
                }
                _ => line.push(character),
            }
        }
        line.push('\n');
        self.0.write_all(line.as_bytes())?;
        Ok(record.len())
    }

    fn flush(&mut self) -> Result<()> {
        self.0.flush()
    }
}
