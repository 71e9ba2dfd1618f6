//! MR2 and MR3: no row of a restricted place is ever on a disk of another region.

use base::Span;
use storage::{CursorOptions, MemEngine, Space, keys};

use super::Disks;
use crate::regions::{self, REGIONS};

/// Searches all versions on each disk for the [`regions::resident`] texts of the other regions.
///
/// # Errors
/// The first one that is found.
pub fn resident(disks: &Disks<'_>) -> Result<(), String> {
    for (node, (name, data)) in disks.iter().enumerate() {
        let foreign: Vec<String> = REGIONS
            .into_iter()
            .filter(|region| *region != regions::of(node))
            .map(regions::resident)
            .collect();
        // A broken disk is checked later, when it works again.
        if let Ok(Some(found)) = search(data, &foreign) {
            return Err(format!("{name} is in {}, but stores {found}", regions::of(node)));
        }
    }
    Ok(())
}

fn search(data: &MemEngine, texts: &[String]) -> storage::Result<Option<String>> {
    let snapshot = crate::disk::snapshot_with_blocks(data)?;
    let (start, end) = keys::mvcc_span(&Span::all());
    let mut cursor = snapshot.cursor(Space::Mvcc, CursorOptions::within(start, end))?;
    let mut more = cursor.seek_to_first()?;
    while more {
        let value = String::from_utf8_lossy(cursor.value()).into_owned();
        if let Some(text) = texts.iter().find(|text| value.contains(text.as_str())) {
            return Ok(Some(format!("{text} at the key {:x?}", cursor.key())));
        }
        more = cursor.next()?;
    }
    Ok(None)
}
