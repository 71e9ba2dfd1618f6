//! Tests of whole nodes. They are one program, because each test program is compiled and linked on its own.

mod commit_wait;
mod disk_full;
mod drain;
mod fuzz;
mod garbage;
mod moves;
mod recovery;
mod released_messages;
mod repair;
mod standby;
mod start;
mod support;
mod upgrade;
