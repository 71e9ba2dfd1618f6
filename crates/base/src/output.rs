//! Lines for the standard output and the standard error of a command.
//!
//! `println!` and `eprintln!` panic if the reader of a pipe has gone, as after `| head`. [`outln!`](crate::outln) and
//! [`errln!`](crate::errln) drop the line instead, so that the command can finish its work and clean up. The default
//! action of SIGPIPE would do neither, and would also end a node whose client has closed its socket.

use std::fmt::Arguments;
use std::io::{self, Write as _};
use std::sync::OnceLock;

static FAILURE: OnceLock<io::Error> = OnceLock::new();

/// Prints a line to standard output, as `println!` does, but never panics. See [`failure`](crate::output::failure).
#[macro_export]
macro_rules! outln {
    ($($argument:tt)+) => { $crate::output::to_stdout(format_args!($($argument)+)) };
}

/// Prints a line to standard error, as `eprintln!` does, but never panics.
#[macro_export]
macro_rules! errln {
    ($($argument:tt)+) => { $crate::output::to_stderr(format_args!($($argument)+)) };
}

/// Why a line of [`outln!`](crate::outln) was lost although it had a reader, for example on a full disk. The command
/// must then not end with success.
pub fn failure() -> Option<&'static io::Error> {
    FAILURE.get()
}

#[doc(hidden)]
pub fn to_stdout(line: Arguments<'_>) {
    if let Err(error) = writeln!(io::stdout(), "{line}")
        && error.kind() != io::ErrorKind::BrokenPipe
    {
        FAILURE.get_or_init(|| error);
    }
}

#[doc(hidden)]
pub fn to_stderr(line: Arguments<'_>) {
    // There is no place left to report this error.
    drop(writeln!(io::stderr(), "{line}"));
}
