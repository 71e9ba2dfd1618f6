//! [`verify`]: reads the chains in a store, and names each gap, missing end and changed record.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, BufRead};
use std::time::Duration;

use base::NodeId;
use bytes::Bytes;
use external_storage::{Error, Store, Versions};
use futures::{StreamExt as _, stream};

use crate::chain::id_prefix;
use crate::checker::Checker;
use crate::format::{Kind, Link, Mark, SegmentName, seconds_of};

const READS_AT_ONCE: usize = 8;

/// What [`verify`] expects.
pub struct VerifyOptions {
    /// Seconds since 1970.
    pub now: i64,
    /// A chain that has not ended must have a segment of at most this age.
    pub lag_max: Duration,
    /// Only the segments of this last time are read.
    pub last: Option<Duration>,
    /// These chains may lack their ends, or be missing altogether.
    pub lost: Vec<String>,
    /// Each cluster in the store must have a segment of at most `lag_max` from each of these nodes.
    pub nodes: Vec<NodeId>,
}

impl VerifyOptions {
    fn is_recent(&self, end: &Mark) -> bool {
        seconds_of(&end.time) >= Some(self.now.saturating_sub_unsigned(self.lag_max.as_secs()))
    }
}

/// What was found. Its texts may have names that anybody who can write to the store has chosen.
#[derive(Debug, Default)]
pub struct Report {
    /// What is missing or changed.
    pub problems: Vec<String>,
    /// One line for each chain.
    pub chains: Vec<String>,
    /// The intact records.
    pub records: u64,
    /// The segments whose earlier versions the store does not keep, or cannot list.
    pub unversioned: u64,
}

/// A segment as the store has it.
struct Stored {
    /// `None` if only a delete marker is left.
    first: Option<Bytes>,
    is_overwritten: bool,
}

/// Checks all chains in a store, by the first version of each segment.
///
/// # Errors
/// If the store fails.
pub async fn verify(store: &dyn Store, options: &VerifyOptions) -> Result<Report, Error> {
    let mut report = Report::default();
    let mut chains: BTreeMap<(String, String), Vec<(SegmentName, Versions)>> = BTreeMap::new();
    for file in store.list_versions().await? {
        match SegmentName::parse(&file.name) {
            Some(name) => {
                chains.entry((name.cluster.clone(), name.chain.clone())).or_default().push((name, file))
            }
            None if file.is_deleted => {}
            None => report.problems.push(format!("{} is no segment", file.name)),
        }
    }
    let since = options.last.map_or(i64::MIN, |last| options.now.saturating_sub_unsigned(last.as_secs()));
    let mut checked = Vec::new();
    for ((cluster, chain), mut segments) in chains {
        segments.sort_by(|a, b| a.0.cmp(&b.0));
        // The last segment that was opened before that time may have later records.
        let earlier = segments.iter().take_while(|(name, _)| name.opened <= since).count();
        let segments = &segments[earlier.saturating_sub(1)..];
        report.unversioned +=
            segments.iter().filter(|(_, file)| file.ids.first() == Some(&None)).count() as u64;
        let checker = check_chain(store, &chain, segments, earlier == 0).await?;
        checked.push((cluster, chain, checker));
    }
    report.problems.extend(silent_nodes(&checked, options));
    let present: BTreeSet<String> = checked.iter().map(|(_, chain, _)| chain.clone()).collect();
    let followed: BTreeSet<String> =
        checked.iter().filter_map(|(_, _, checker)| checker.start.as_ref()?.follows.clone()).collect();
    for (cluster, chain, mut checker) in checked {
        let start = checker.start.as_ref().filter(|start| seconds_of(&start.time) > Some(since));
        if let Some(earlier) = start.and_then(|start| start.follows.as_ref())
            && !present.contains(earlier)
            && !options.lost.contains(earlier)
        {
            report.problems.push(format!("chain {earlier} is missing: chain {chain} follows it"));
        }
        let state = match &checker.end {
            Some(Mark { mark: Kind::Stop, time, .. }) => format!("stopped at {time}"),
            Some(Mark { mark: Kind::Crash, time, .. }) => format!("crashed after {time}"),
            Some(end) if options.is_recent(end) && !followed.contains(&chain) => {
                format!("running at {}", end.time)
            }
            end => {
                let time = end.as_ref().map_or(String::new(), |end| format!(", at {}", end.time));
                let after = format!("after record {}{time}", checker.number.unwrap_or_default());
                if !options.lost.contains(&chain) {
                    checker.problems.push(format!("its end is missing {after}"));
                }
                format!("no end {after}")
            }
        };
        let has_crashed = checker.start.as_ref().is_some_and(|start| start.after_crash);
        let began = if has_crashed { "began after a crash, " } else { "" };
        report
            .chains
            .push(format!("chain {chain} of cluster {cluster}: {} records, {began}{state}", checker.records));
        report.add(&chain, checker);
    }
    Ok(report)
}

/// Checks the records of an audit file. It has no marks, so a missing beginning or end does not show.
///
/// # Errors
/// If it cannot be read.
pub fn verify_file(file: &mut dyn BufRead) -> io::Result<Report> {
    let mut report = Report::default();
    let mut checkers: BTreeMap<String, Checker> = BTreeMap::new();
    for (at, line) in file.split(b'\n').enumerate() {
        let line = line?;
        let line = String::from_utf8_lossy(&line);
        match serde_json::from_str::<Link>(&line) {
            Ok(Link { chain, .. }) => {
                checkers
                    .entry(chain)
                    .or_insert_with_key(|chain| Checker::new(chain, false))
                    .check_record(&line);
            }
            // Releases before 0.6 did not chain their records.
            Err(_) if checkers.is_empty() && serde_json::from_str::<serde::de::IgnoredAny>(&line).is_ok() => {
            }
            Err(_) => report.problems.push(format!("line {} is in no chain", at + 1)),
        }
    }
    for (chain, checker) in checkers {
        let last = checker.number.unwrap_or_default();
        report.chains.push(format!("chain {chain}: {} records, up to record {last}", checker.records));
        report.add(&chain, checker);
    }
    Ok(report)
}

impl Report {
    fn add(&mut self, chain: &str, checker: Checker) {
        self.records += checker.records;
        self.problems.extend(checker.problems.iter().map(|problem| format!("chain {chain}: {problem}")));
    }
}

/// No chain names the newest one of a node, so only the time of the node's last mark shows that it was removed.
fn silent_nodes(checked: &[(String, String, Checker)], options: &VerifyOptions) -> Vec<String> {
    let clusters: BTreeSet<&String> = checked.iter().map(|(cluster, ..)| cluster).collect();
    let mut problems = Vec::new();
    for cluster in clusters {
        for node in &options.nodes {
            let prefix = id_prefix(*node);
            let own = checked.iter().filter(|(of, chain, _)| of == cluster && chain.starts_with(&prefix));
            let ends = own.filter_map(|(.., checker)| checker.end.as_ref());
            let lack = match ends.max_by_key(|end| seconds_of(&end.time)) {
                Some(end) if options.is_recent(end) => continue,
                Some(end) => format!("no segment after {}", end.time),
                None => "no segment".to_owned(),
            };
            problems.push(format!("node {} of cluster {cluster} has {lack}", node.0));
        }
    }
    problems
}

async fn check_chain(
    store: &dyn Store,
    chain: &str,
    segments: &[(SegmentName, Versions)],
    is_from_start: bool,
) -> Result<Checker, Error> {
    let mut checker = Checker::new(chain, is_from_start);
    let mut last = is_from_start.then_some(0_u64);
    let mut reads = stream::iter(segments).map(|(_, file)| read(store, file)).buffered(READS_AT_ONCE);
    for (name, file) in segments {
        let Some(stored) = reads.next().await else { break };
        let Stored { first: Some(first), is_overwritten } = stored? else { continue };
        let segment = name.segment;
        if last == Some(segment) {
            checker.problems.push(format!("segment {segment} exists twice: also as {name}"));
            continue;
        }
        if let Some(next) = last.map(|last| last + 1).filter(|next| *next < segment) {
            checker.problems.push(match next + 1 == segment {
                true => format!("segment {next} is missing"),
                false => format!("segments {next} to {} are missing", segment - 1),
            });
            checker.skip_marks();
        }
        last = Some(segment);
        for (applies, what) in [(is_overwritten, "overwritten"), (file.is_deleted, "deleted")] {
            if applies {
                checker.problems.push(format!("segment {segment} was {what}; its first version is checked"));
            }
        }
        checker.check_segment(name, &String::from_utf8_lossy(&first));
    }
    Ok(checker)
}

async fn read(store: &dyn Store, file: &Versions) -> Result<Stored, Error> {
    let mut stored = Stored { first: None, is_overwritten: false };
    for id in &file.ids {
        let content = match store.get_version(&file.name, id.as_deref()).await {
            // It has expired since the listing.
            Err(Error::NotFound(_)) => continue,
            content => content?,
        };
        // A node repeats an upload whose answer was lost.
        if *stored.first.get_or_insert_with(|| content.clone()) != content {
            stored.is_overwritten = true;
            break;
        }
    }
    Ok(stored)
}
