//! Tests of whole stores, on engines that can crash.

mod appends;
mod catch_up;
mod consistency;
mod crash;
mod expired_lease;
mod export;
mod group_model;
mod hibernation;
mod interrupted;
mod life;
mod lost_quorum;
mod many;
mod marks;
mod merge;
mod missed_split;
mod node_heartbeats;
mod quarantine;
mod quiet_scans;
mod raft_groups;
mod removal;
mod slow_syncs;
mod split;
mod three;
