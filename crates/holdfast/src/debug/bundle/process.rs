//! What `holdfast start` notes about its process for debug bundles.

use serde_json::{Value, json};
use server::telemetry::ProcessFacts;

use crate::machine::Machine;
use crate::options::StartOptions;

/// The flags whose texts a bundle shows. Other texts are paths, URLs and hosts outside of the cluster.
const SHOWN_FLAGS: &[&str] = &[
    "advertise-addr",
    "check-interval",
    "clock-lead",
    "clock-step-wait",
    "compatibility",
    "data-key-lifetime",
    "dead-after",
    "drain-quorum-timeout",
    "drain-timeout",
    "drain-wait",
    "gc-ttl",
    "http-addr",
    "join",
    "locality",
    "log-min-duration-statement",
    "max-offset",
    "merge-after",
    "rpc-addr",
    "size-check-interval",
    "sql-addr",
];

/// The version, the machine, and the options that were given as flags, as variables or in the file.
pub fn process_facts(options: &StartOptions) -> ProcessFacts {
    let Machine { cores, memory_bytes, cgroup_bytes } = Machine::detect();
    let machine = json!({
        "architecture": std::env::consts::ARCH,
        "cores": cores,
        "memory_bytes": memory_bytes,
        "cgroup_bytes": cgroup_bytes,
    });
    let flags: Value = match serde_json::to_value(options) {
        Ok(Value::Object(all)) => all.into_iter().filter_map(shown).collect(),
        // A path is not UTF-8.
        _ => Value::Null,
    };
    ProcessFacts { version: env!("HOLDFAST_VERSION_TEXT"), machine, flags }
}

/// A flag as a bundle shows it; `None` if it was not given.
fn shown((name, value): (String, Value)) -> Option<(String, Value)> {
    let is_shown = match &value {
        Value::Null | Value::Bool(false) => return None,
        Value::Array(list) if list.is_empty() => return None,
        Value::Bool(true) | Value::Number(_) => true,
        _ => SHOWN_FLAGS.contains(&name.as_str()),
    };
    Some((name, if is_shown { value } else { Value::from("hidden") }))
}
