//! Tests of what the parser derives from the text of a statement.

mod fingerprint;
mod redact;
mod secrets;
mod template;
