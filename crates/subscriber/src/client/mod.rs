//! A small client of PostgreSQL's protocol, for connections in the mode of logical replication.
//!
//! It trusts nothing that the server sends: each length is checked, and each wait and each buffer has a limit.

mod connection;
mod connection_string;
mod login;
mod reader;

pub(crate) use connection::{Connection, Message, Row, SILENCE_MAX};
pub(crate) use connection_string::ConnectionString;
pub(crate) use login::connect;
pub(crate) use reader::{Reader, violation};
