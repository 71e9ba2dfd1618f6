//! The names of the files in a collection. They alone say which moments it covers.
//!
//! ```text
//!   LATEST                                     names the manifest that was written last
//!   PROBE                                      tests the store for a standby
//!   manifests/<chain>/<end>-<tag>.full
//!   manifests/<chain>/<end>-<tag>-<start>.inc
//!   manifests/<chain>/<end>-<tag>.full.expiring   retention is deleting the layers before that full backup
//!   data/<chain>/<end>-<tag>/<file>
//! ```

use std::fmt;

use base::Timestamp;
use serde::{Deserialize, Serialize};

pub(crate) const LATEST: &str = "LATEST";
pub(crate) const PROBE: &str = "PROBE";
pub(crate) const MANIFESTS: &str = "manifests";
pub(crate) const DATA: &str = "data";
const EXPIRING: &str = ".expiring";

/// A full backup or an increment.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct LayerName {
    /// Its chain: layers of one cluster and scope, under one key. Later chains have greater names.
    pub chain: String,
    /// It has the state at this timestamp.
    pub end: Timestamp,
    /// An increment has the changes after this timestamp. `None` for a full backup.
    pub start: Option<Timestamp>,
    /// Random. It tells the files of two jobs apart.
    pub tag: u64,
}

impl LayerName {
    /// The full backup that begins a chain. All chains of one schedule have the same `owner`.
    pub fn first(end: Timestamp, owner: u64, tag: u64) -> LayerName {
        let time = utc(end).format("%Y%m%d-%H%M%S%.3f");
        LayerName { chain: format!("{time}-{owner:016x}"), end, start: None, tag }
    }

    /// The increment that follows this layer.
    pub fn increment(&self, end: Timestamp, tag: u64) -> LayerName {
        LayerName { chain: self.chain.clone(), end, start: Some(self.end), tag }
    }

    /// A full backup of the same chain, at the end of this layer.
    pub fn full(&self, tag: u64) -> LayerName {
        LayerName { start: None, tag, ..self.clone() }
    }

    /// Whether it is a full backup.
    pub fn is_full(&self) -> bool {
        self.start.is_none()
    }

    /// Whether [`LayerName::first`] has begun its chain for this owner.
    pub fn is_owned_by(&self, owner: u64) -> bool {
        is_owned_by(&self.chain, owner)
    }

    /// The `owner` that [`LayerName::first`] has got for its chain.
    pub fn owner(&self) -> Option<u64> {
        u64::from_str_radix(self.chain.rsplit_once('-')?.1, 16).ok()
    }

    /// What statements call it.
    pub fn path(&self) -> String {
        format!("{}/{}-{:016x}", self.chain, Decimal(self.end), self.tag)
    }

    /// The name of its manifest.
    pub fn manifest(&self) -> String {
        match self.start {
            None => format!("{MANIFESTS}/{}.full", self.path()),
            Some(start) => format!("{MANIFESTS}/{}-{}.inc", self.path(), Decimal(start)),
        }
    }

    /// The folder of its other files.
    pub fn folder(&self) -> String {
        format!("{DATA}/{}", self.path())
    }

    /// The inverse of [`LayerName::manifest`].
    pub(crate) fn of_manifest(name: &str) -> Option<LayerName> {
        let (chain, file) = name.strip_prefix(MANIFESTS)?.strip_prefix('/')?.split_once('/')?;
        let mut parts = file.rsplit_once('.')?.0.split('-');
        let (end, tag) = (timestamp(parts.next()?)?, u64::from_str_radix(parts.next()?, 16).ok()?);
        let start = parts.next().and_then(timestamp);
        let layer = LayerName { chain: chain.to_owned(), end, start, tag };
        (layer.manifest() == name && start.is_none_or(|start| start < end)).then_some(layer)
    }

    /// The name of the empty file that exists while retention deletes the layers before this full backup.
    pub(crate) fn expiry_mark(&self) -> String {
        self.manifest() + EXPIRING
    }

    /// The inverse of [`LayerName::expiry_mark`].
    pub(crate) fn of_expiry_mark(name: &str) -> Option<LayerName> {
        LayerName::of_manifest(name.strip_suffix(EXPIRING)?)
    }

    /// Whether retention deletes `other` when this is the oldest full backup that it keeps.
    pub(crate) fn outdates(&self, other: &LayerName) -> bool {
        self.owner() == other.owner() && other.end <= self.end && other != self
    }

    /// For a file in the folder of a layer: the chain and the end of that layer, and the folder.
    pub(crate) fn of_data(name: &str) -> Option<(&str, Timestamp, &str)> {
        let folder = name.rsplit_once('/')?.0;
        let (chain, layer) = folder.strip_prefix(DATA)?.strip_prefix('/')?.split_once('/')?;
        Some((chain, timestamp(layer.split_once('-')?.0)?, folder))
    }
}

pub(crate) fn is_owned_by(chain: &str, owner: u64) -> bool {
    chain.ends_with(&format!("-{owner:016x}"))
}

/// A timestamp as `cluster_logical_timestamp()` shows it.
struct Decimal(Timestamp);

impl fmt::Display for Decimal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{:010}", self.0.wall, self.0.logical)
    }
}

fn timestamp(decimal: &str) -> Option<Timestamp> {
    let (wall, logical) = decimal.split_once('.')?;
    Some(Timestamp::new(wall.parse().ok()?, logical.parse().ok()?))
}

fn utc(at: Timestamp) -> chrono::DateTime<chrono::Utc> {
    chrono::DateTime::from_timestamp_nanos(i64::try_from(at.wall).unwrap_or(i64::MAX))
}

/// Shows a timestamp in a form that AS OF SYSTEM TIME takes. One that is finer than a microsecond gets its decimal too.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Moment(pub Timestamp);

impl fmt::Display for Moment {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", utc(self.0).format("%Y-%m-%d %H:%M:%S%.6f+00"))?;
        match self.0.wall.is_multiple_of(1_000) && self.0.logical == 0 {
            true => Ok(()),
            false => write!(f, " ({})", Decimal(self.0)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_read_as_they_are_written() {
        let full = LayerName::first(Timestamp::new(86_400_001_000_000, 0), 0xab, 1);
        let increment = full.increment(Timestamp::new(86_410_000_000_001, 7), 2);
        assert_eq!(
            increment.manifest(),
            "manifests/19700102-000000.001-00000000000000ab/\
             86410000000001.0000000007-0000000000000002-86400001000000.0000000000.inc"
        );
        for layer in [&full, &increment] {
            assert_eq!(LayerName::of_manifest(&layer.manifest()).as_ref(), Some(layer));
            let (folder, file) = (layer.folder(), format!("{}/0-1-2", layer.folder()));
            assert_eq!(LayerName::of_data(&file), Some((&*layer.chain, layer.end, &*folder)));
        }
        let backwards = increment.increment(full.end, 3).manifest();
        for other in
            [&full.manifest().replace(".full", ".full.bak"), &backwards, "manifests/a/b.inc", "LATEST"]
        {
            assert_eq!(LayerName::of_manifest(other), None, "{other}");
        }
        assert_eq!(Moment(full.end).to_string(), "1970-01-02 00:00:00.001000+00");
        assert_eq!(
            Moment(increment.end).to_string(),
            "1970-01-02 00:00:10.000000+00 (86410000000001.0000000007)"
        );
    }
}
