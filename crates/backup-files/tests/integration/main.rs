//! Collections in memory, written from a random history and compared with it.

mod coarse;
mod damage;
mod fuzz;
mod history;
mod merges;
mod retention;
