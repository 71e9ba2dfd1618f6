//! How expressions and programs are sent to other nodes: their implementations of [`datum::wire::Wire`].
//!
//! A function is sent as its name and its parameter types. So nodes of different versions understand each other if
//! both have the function.

mod colocated;
mod expr;
mod joins;
mod program;
mod stages;
