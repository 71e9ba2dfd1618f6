//! COPY: rows from and to the client in PostgreSQL's text, CSV and binary formats.

mod file;
pub(crate) mod from;
mod lines;
pub(crate) mod reader;
mod skipping;
pub(crate) mod to;

use datum::charset::Encoding;
use exec_state::session::SessionShared;
use sql::statement::{CopyFormat, CopyOptions};

/// The encoding of a copy's text, unless it is UTF8. The option ENCODING applies to text and CSV. Text in binary
/// values has the client's encoding.
fn encoding_of(options: &CopyOptions, session: &SessionShared) -> Option<&'static Encoding> {
    match options.encoding.filter(|_| options.format != CopyFormat::Binary) {
        Some(encoding) => encoding.converting(),
        None => session.change_settings(|settings| settings.cached().client_encoding),
    }
}
