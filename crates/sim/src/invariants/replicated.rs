//! After all faults, every range has three voters again, and no learners.

use super::{Disks, newest};

/// Checks the replicas of all ranges.
///
/// # Errors
/// The first range that violates this.
pub fn replicated(disks: &Disks<'_>) -> Result<(), String> {
    let newest = newest(disks)?;
    let incomplete = newest.values().find(|range| range.voters().count() != 3 || range.replicas.len() != 3);
    incomplete.map_or(Ok(()), |range| {
        Err(format!(
            "range {} must have three voters and no learners, but has {:?}",
            range.id, range.replicas
        ))
    })
}

/// The same, and three disks have each range. A node that has lost its log is listed as a voter until it is rebuilt.
///
/// # Errors
/// The first range that violates this.
pub fn stored_thrice(disks: &Disks<'_>) -> Result<(), String> {
    replicated(disks)?;
    stored_as_listed(disks)
}

/// Each voter and non-voter of each range has its replica.
///
/// # Errors
/// The first range that violates this.
pub fn stored_as_listed(disks: &Disks<'_>) -> Result<(), String> {
    let mut stored = Vec::new();
    for (node, data) in disks {
        stored.extend(replica::descriptors(*data).map_err(|error| format!("{node}: {error}"))?);
    }
    for range in newest(disks)?.values() {
        let copies =
            stored.iter().filter(|own| own.id == range.id && own.generation == range.generation).count();
        if copies < range.replicas.len() {
            return Err(format!(
                "range {} must be on {} disks, but is on {copies}",
                range.id,
                range.replicas.len()
            ));
        }
    }
    Ok(())
}
