//! Tests of whole stores, on engines that can crash.

mod crash;
mod life;
mod many;
mod merge;
mod quarantine;
mod removal;
mod split;
mod three;
