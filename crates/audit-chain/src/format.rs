//! The lines of a segment, and its name.
//!
//! ```text
//!   {"mark":"open","format":1,…,"number":7,"last":R7,"previous":M,"hash":M1}
//!   {"time":…,"chain":…,"number":8,"previous":R7,"hash":R8}
//!   {"mark":"close",…,"number":8,"last":R8,"previous":M1,"hash":M2}
//! ```
//! Records link to records and marks to marks, so the audit file, which has no marks, is a whole chain too. The hash of a
//! line is the SHA-256 of its bytes before `,"hash":`.

use base::encoding::Hex;
use chrono::{DateTime, NaiveDateTime};
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};

pub(crate) const FORMAT: u32 = 1;
/// What the first record and the first mark of a chain link to.
pub(crate) const NO_HASH: &str = "0000000000000000000000000000000000000000000000000000000000000000";
pub(crate) const MARK_START: &str = "{\"mark\":";
const HASH_FIELD: &str = ",\"hash\":\"";
const TIME_FORMAT: &str = "%Y%m%dT%H%M%SZ";
const SUFFIX: &str = ".jsonl";

/// The fields that the chain adds to a record, without its hash.
#[derive(Deserialize)]
pub(crate) struct Link {
    pub chain: String,
    pub number: u64,
    pub previous: String,
}

/// The first or the last line of a segment.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Mark {
    pub mark: Kind,
    pub format: u32,
    pub chain: String,
    pub segment: u64,
    pub time: String,
    /// The number of the last record before it, and the hash of that.
    pub number: u64,
    pub last: String,
    /// The hash of the mark before it.
    pub previous: String,
    /// In the first mark of a chain: the chain of the node's run before.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub follows: Option<String>,
    /// That run has not stopped in order.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub after_crash: bool,
    /// In a closing mark: the records for which the node had no room.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub dropped: Option<u64>,
}

#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Kind {
    Open,
    /// Another segment follows.
    Close,
    /// The node has stopped in order.
    Stop,
    /// The next run has found the segment open.
    Crash,
}

impl Mark {
    /// Its line with the line end, and its hash.
    pub fn line(&self) -> (String, String) {
        let mut line = serde_json::to_string(self).expect("JSON takes all of its types");
        line.pop();
        let digest = Sha256::new_with_prefix(&line);
        let hash = finish(&mut line, digest);
        line.push('\n');
        (line, hash)
    }

    /// A mark of the same segment after this one, whose hash is `previous`.
    pub fn followed_by(&self, mark: Kind, previous: &str) -> Mark {
        Mark {
            mark,
            previous: previous.to_owned(),
            follows: None,
            after_crash: false,
            dropped: None,
            ..self.clone()
        }
    }
}

/// Closes an object whose bytes so far are in `digest`, and returns its hash.
pub(crate) fn finish(line: &mut String, digest: Sha256) -> String {
    let hash = Hex(&digest.finalize()).to_string();
    line.extend([HASH_FIELD, hash.as_str(), "\"}"]);
    hash
}

/// The hash of a line, if it is the right one.
pub(crate) fn intact_hash(line: &str) -> Option<&str> {
    let (content, hash) = line.strip_suffix("\"}")?.rsplit_once(HASH_FIELD)?;
    (Hex(&Sha256::digest(content)).to_string() == hash).then_some(hash)
}

/// The name of a segment in its store: `CLUSTER/CHAIN/NUMBER-TIME.jsonl`.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct SegmentName {
    pub cluster: String,
    pub chain: String,
    /// From 1.
    pub segment: u64,
    /// Seconds since 1970.
    pub opened: i64,
}

impl SegmentName {
    pub fn parse(name: &str) -> Option<SegmentName> {
        let (cluster, rest) = name.split_once('/')?;
        let (chain, file) = rest.split_once('/')?;
        let (segment, opened) = file.strip_suffix(SUFFIX)?.split_once('-')?;
        let parsed = SegmentName {
            cluster: cluster.to_owned(),
            chain: chain.to_owned(),
            segment: segment.parse().ok().filter(|segment: &u64| *segment > 0)?,
            opened: seconds_of(opened)?,
        };
        (parsed.to_string() == name).then_some(parsed)
    }
}

impl std::fmt::Display for SegmentName {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}/{}/{:010}-{}{SUFFIX}", self.cluster, self.chain, self.segment, time_of(self.opened))
    }
}

/// A time in the basic format of ISO 8601, which can stand in the name of a file.
pub(crate) fn time_of(seconds: i64) -> String {
    DateTime::from_timestamp(seconds, 0).unwrap_or_default().format(TIME_FORMAT).to_string()
}

pub(crate) fn seconds_of(time: &str) -> Option<i64> {
    Some(NaiveDateTime::parse_from_str(time, TIME_FORMAT).ok()?.and_utc().timestamp())
}
