//! Sends change streams to the consumers of PostgreSQL's logical replication.

mod plugins;
