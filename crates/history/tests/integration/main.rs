//! The history on real files. Time is paused, and does not pass while a thread works on the disk.

mod damage;
mod disk;
mod encryption;
mod reads;
mod support;
