//! For fuzzing: the parsers of what a replication client sends.

use std::sync::Arc;

use change_streams::Lsn;
use datum::Result;

use crate::command::Command;
pub use crate::feedback::Feedback;
use crate::plugins::{self, Client};

/// The options of a plugin, with their values.
pub type Options = Vec<(String, Option<String>)>;

/// Parses a command. For START_REPLICATION it returns the slot, the position and the options.
///
/// # Errors
/// Those that the client would get.
pub fn parse_command(text: &str) -> Result<Option<(String, Lsn, Options)>> {
    Ok(match Command::parse(text)? {
        Command::Start { slot, from, options } => Some((slot, from, options)),
        _ => None,
    })
}

/// Opens an output plugin. Returns the publications that its options name.
///
/// # Errors
/// Those that the client would get.
pub fn open_plugin(name: &str, options: &Options) -> Result<Option<Vec<String>>> {
    let client =
        Client { format: Arc::default(), search_path: String::new(), user: String::new(), encoding: None };
    let plugin = plugins::open(name, options, client)?;
    Ok(plugin.publications().map(<[String]>::to_vec))
}
