//! Places outside of the cluster.
