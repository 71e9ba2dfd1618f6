//! Deadlocks among the waits of several nodes.
