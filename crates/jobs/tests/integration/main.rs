//! Jobs on several nodes over one set of ranges, with a clock that skips idle time.

mod cluster;
mod jobs;
mod schedules;
