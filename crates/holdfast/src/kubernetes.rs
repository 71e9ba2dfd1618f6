//! What a node in a pod learns from the API server of Kubernetes: where it runs ([`locality`]), and whether its
//! StatefulSet was scaled in or stopped ([`Pod`]). The node only reads, with the service account of its pod.
//!
//! A node with data starts and stops also while the API server is down.

mod api;
mod locality;
#[cfg(test)]
mod mock;
mod scale_in;

pub use api::Api;
pub use locality::locality;
pub use scale_in::Pod;
