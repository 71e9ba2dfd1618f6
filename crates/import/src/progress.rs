//! [`Progress`]: a progress bar on a terminal.

use std::io::{self, Read};

use indicatif::{ProgressBar, ProgressDrawTarget, ProgressStyle};

/// A progress bar for one pass over a file. Invisible if standard error is not a terminal.
#[derive(Clone)]
pub struct Progress(ProgressBar);

impl Progress {
    /// A bar with this text before it.
    pub fn new(what: &str) -> Progress {
        let bar = ProgressBar::with_draw_target(Some(0), ProgressDrawTarget::stderr_with_hz(5));
        let template = "{prefix} {wide_bar} {bytes} of {total_bytes}, {eta} left {msg}";
        bar.set_style(
            ProgressStyle::with_template(template).unwrap_or_else(|_| ProgressStyle::default_bar()),
        );
        bar.set_prefix(what.to_owned());
        Progress(bar)
    }

    /// Begins a pass over this many bytes.
    pub fn begin(&self, total: u64) {
        self.0.reset();
        self.0.set_length(total);
    }

    /// The bytes of the present pass.
    pub fn total(&self) -> u64 {
        self.0.length().unwrap_or(0)
    }

    /// Moves the bar by this many bytes.
    pub fn advance(&self, bytes: u64) {
        self.0.inc(bytes);
    }

    /// Moves the bar by the bytes that are read.
    pub fn count<R: Read>(&self, reader: R) -> Counted<R> {
        Counted { reader, progress: self.clone() }
    }

    /// Prints a line above the bar, on standard error.
    pub fn println(&self, line: &str) {
        self.0.suspend(|| base::errln!("{line}"));
    }

    /// Removes the bar.
    pub fn finish(&self) {
        self.0.finish_and_clear();
    }
}

/// A reader that moves a progress bar.
pub struct Counted<R> {
    reader: R,
    progress: Progress,
}

impl<R: Read> Read for Counted<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = self.reader.read(buffer)?;
        self.progress.advance(count as u64);
        Ok(count)
    }
}
