//! [`Checker`]: follows the lines of one chain, and names what does not fit.
//!
//! After a problem it goes on from what the next intact line says, so one change is reported once.

use crate::format::{FORMAT, Kind, Link, MARK_START, Mark, NO_HASH, SegmentName, intact_hash};
use crate::planted::{self, Bug};

pub(crate) struct Checker {
    chain: String,
    /// The number of the last record. `None` if the lines before were not read.
    pub number: Option<u64>,
    /// The hashes of the last record and of the last mark, unless these are missing or changed.
    record_hash: Option<String>,
    mark_hash: Option<String>,
    /// The intact records.
    pub records: u64,
    /// The first mark of the chain, and the last mark of the last segment.
    pub start: Option<Mark>,
    pub end: Option<Mark>,
    pub problems: Vec<String>,
}

impl Checker {
    pub fn new(chain: &str, is_from_start: bool) -> Checker {
        let hash = is_from_start.then(|| NO_HASH.to_owned());
        Checker {
            chain: chain.to_owned(),
            number: is_from_start.then_some(0),
            record_hash: hash.clone(),
            mark_hash: hash,
            records: 0,
            start: None,
            end: None,
            problems: Vec::new(),
        }
    }

    /// The next segment does not follow the last one.
    pub fn skip_marks(&mut self) {
        self.mark_hash = None;
    }

    pub fn check_segment(&mut self, name: &SegmentName, text: &str) {
        let segment = name.segment;
        if self.end.take().is_some_and(|end| end.mark != Kind::Close) {
            self.problems.push(format!("segment {segment} follows the end of the chain"));
        }
        let (mut is_open, mut is_closed) = (false, false);
        for (at, line) in text.split_inclusive('\n').enumerate() {
            if is_closed {
                self.problems.push(format!("segment {segment} has lines after its end"));
                return;
            }
            let Some(line) = line.strip_suffix('\n') else { break };
            if line.starts_with(MARK_START) {
                self.check_mark(name, line, at == 0);
                is_open |= at == 0;
                is_closed = at > 0;
            } else {
                self.check_record(line);
            }
        }
        if !is_open {
            self.problems.push(format!("segment {segment} lacks its first line"));
        }
        if !is_closed {
            self.problems.push(format!("segment {segment} is cut off"));
            self.skip_marks();
        }
    }

    fn check_mark(&mut self, name: &SegmentName, line: &str, is_first: bool) {
        let segment = name.segment;
        let previous = self.mark_hash.take();
        let read = intact_hash(line).zip(serde_json::from_str::<Mark>(line).ok()).filter(|(_, mark)| {
            mark.chain == self.chain && mark.segment == segment && (mark.mark == Kind::Open) == is_first
        });
        let Some((hash, mark)) = read else {
            let which = if is_first { "first" } else { "last" };
            self.problems.push(format!("the {which} line of segment {segment} was changed"));
            return;
        };
        if mark.format != FORMAT {
            self.problems.push(format!("segment {segment} has format {}: use a newer holdfast", mark.format));
        }
        if previous.is_some_and(|previous| previous != mark.previous) {
            self.problems
                .push(format!("segment {segment} does not fit what is before it: one of them was rewritten"));
        }
        if let Some(number) = self.number.filter(|number| *number > mark.number) {
            self.problems.push(format!("{} added", records(mark.number + 1, number, "was", "were")));
        } else {
            self.reach(mark.number, &mark.last);
        }
        self.number = Some(mark.number);
        self.record_hash = Some(mark.last.clone());
        self.mark_hash = Some(hash.to_owned());
        if let Some(dropped) = mark.dropped {
            self.problems.push(format!("the node had no room for {dropped} records of segment {segment}"));
        }
        if !is_first {
            self.end = Some(mark);
        } else if segment == 1 {
            self.start = Some(mark);
        }
    }

    pub fn check_record(&mut self, line: &str) {
        let link = serde_json::from_str::<Link>(line)
            .ok()
            .filter(|link| link.chain == self.chain && link.number > 0);
        let Some((hash, link)) = intact_hash(line).zip(link) else {
            self.number = self.number.map(|number| number.saturating_add(1));
            self.record_hash = None;
            self.problems.push(match self.number {
                Some(number) => format!("record {number} was changed"),
                None => "a record was changed".to_owned(),
            });
            return;
        };
        if self.number.is_some_and(|number| link.number <= number) {
            self.problems.push(format!("record {} is repeated, or out of order", link.number));
            return;
        }
        self.reach(link.number - 1, &link.previous);
        self.number = Some(link.number);
        self.record_hash = Some(hash.to_owned());
        self.records += 1;
    }

    /// An intact line says that the record before it has this number and hash.
    fn reach(&mut self, number: u64, hash: &str) {
        if planted::on(Bug::RecordsUnlinked) {
            return;
        }
        match self.number {
            Some(seen) if seen < number => {
                self.problems.push(format!("{} missing", records(seen + 1, number, "is", "are")));
            }
            _ if self.record_hash.as_deref().is_some_and(|seen| seen != hash) => {
                self.problems
                    .push(format!("record {number} was changed: the next line has another hash for it"));
            }
            _ => {}
        }
    }
}

fn records(first: u64, last: u64, singular: &str, plural: &str) -> String {
    if first == last {
        format!("record {first} {singular}")
    } else {
        format!("records {first} to {last} {plural}")
    }
}
