//! Tests of values, functions and their encodings.

mod characters;
mod eval;
mod functions;
mod fuzz;
mod released_messages;
mod terms;
