//! The keys of jobs, below [`catalog::keys::jobs`].
//!
//! ```text
//!   i                 the last id of a job or schedule
//!   e <job>           a job that has ended
//!   l h <node>        the heartbeat of a node
//!   l j <job>         a job that has not ended
//!   l p <job> <n>     a piece
//!   l s <schedule>    a schedule
//!   p <owner>         a protection that belongs to no job
//!   x <job> a         when its partner was last alive
//!   x <job> c         the checkpoint of a job
//!   x <job> d         its details
//!   x <job> i <n>     the input of a piece
//!   x <job> o <n>     the checkpoint of a piece, and at last its output
//! ```
//! Each node reads all of `l` with one scan. What may be large lies in `x`.

use base::{Key, NodeId, Span};

use crate::records::{JobId, ScheduleId};

fn key(parts: &[&[u8]]) -> Key {
    let mut key = catalog::keys::jobs().as_bytes().to_vec();
    parts.iter().for_each(|part| key.extend_from_slice(part));
    Key::from(key)
}

pub fn last_id() -> Key {
    key(&[b"i"])
}

pub fn ended(job: JobId) -> Key {
    key(&[b"e", &job.0.to_be_bytes()])
}

pub fn all_ended() -> Span {
    Span::prefix(key(&[b"e"]))
}

pub fn all_live() -> Span {
    Span::prefix(key(&[b"l"]))
}

pub fn heartbeat(node: NodeId) -> Key {
    key(&[b"lh", &node.0.to_be_bytes()])
}

pub fn all_heartbeats() -> Span {
    Span::prefix(key(&[b"lh"]))
}

pub fn job(job: JobId) -> Key {
    key(&[b"lj", &job.0.to_be_bytes()])
}

pub fn all_jobs() -> Span {
    Span::prefix(key(&[b"lj"]))
}

pub fn piece(job: JobId, number: u32) -> Key {
    key(&[b"lp", &job.0.to_be_bytes(), &number.to_be_bytes()])
}

pub fn pieces(job: JobId) -> Span {
    Span::prefix(key(&[b"lp", &job.0.to_be_bytes()]))
}

pub fn all_pieces() -> Span {
    Span::prefix(key(&[b"lp"]))
}

pub fn schedule(schedule: ScheduleId) -> Key {
    key(&[b"ls", &schedule.0.to_be_bytes()])
}

pub fn all_schedules() -> Span {
    Span::prefix(key(&[b"ls"]))
}

pub fn protection(owner: &str) -> Key {
    key(&[b"p", owner.as_bytes()])
}

pub fn all_protections() -> Span {
    Span::prefix(key(&[b"p"]))
}

pub fn attendance(job: JobId) -> Key {
    key(&[b"x", &job.0.to_be_bytes(), b"a"])
}

pub fn checkpoint(job: JobId) -> Key {
    key(&[b"x", &job.0.to_be_bytes(), b"c"])
}

pub fn details(job: JobId) -> Key {
    key(&[b"x", &job.0.to_be_bytes(), b"d"])
}

pub fn input(job: JobId, number: u32) -> Key {
    key(&[b"x", &job.0.to_be_bytes(), b"i", &number.to_be_bytes()])
}

pub fn output(job: JobId, number: u32) -> Key {
    key(&[b"x", &job.0.to_be_bytes(), b"o", &number.to_be_bytes()])
}

pub fn outputs(job: JobId) -> Span {
    Span::prefix(key(&[b"x", &job.0.to_be_bytes(), b"o"]))
}
