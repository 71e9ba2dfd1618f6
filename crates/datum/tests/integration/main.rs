//! Tests of values, functions and their encodings.

mod any_input;
mod eval;
mod functions;
mod fuzz;
mod keys_and_rows;
mod postgres;
mod released_messages;
mod stored_bytes;
