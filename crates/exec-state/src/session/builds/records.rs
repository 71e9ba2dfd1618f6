//! The details and the checkpoint of the job of a schema change. They are stored, so fields and variants keep their order.

use base::{Key, Span, Timestamp};
use bytes::Bytes;
use catalog::IndexId;
use serde::{Deserialize, Serialize};

use crate::basics::key_sums::Sums;

/// What the job of one statement does.
#[derive(Serialize, Deserialize)]
pub struct Details {
    /// Each may read what earlier ones write.
    pub steps: Vec<Step>,
    /// The tables whose writers can change what the steps read, in the order of their ids.
    pub tables: Vec<u32>,
    /// The ids in the keys of the targets. No other job has them (S6).
    pub target_ids: Vec<u32>,
    /// A hash of the routines and types that expressions may use.
    pub definitions: u128,
    /// Published rows are copied as of this time.
    pub start: Timestamp,
    /// The descriptors that the transaction has written or removed.
    pub descriptors: Vec<(u32, Option<Bytes>)>,
    /// The descriptor that gives the targets their zones, if there are zones.
    pub reservation: Option<Bytes>,
    pub origin: Origin,
}

/// The statement of a job, and its session.
#[derive(Serialize, Deserialize)]
pub struct Origin {
    pub statement: String,
    /// The statement is a transaction of its own, and repeatable (S12). So another session may finish it.
    pub is_alone: bool,
    pub database: u32,
    /// The session user, and the role of SET ROLE.
    pub roles: (u32, Option<u32>),
    pub settings: Vec<(String, String)>,
    /// When the transaction and the statement began.
    pub times: (i64, i64),
    /// The xmin of rewritten rows.
    pub xmin: Option<u32>,
    /// The ids of the statement's new objects, each with its purpose.
    pub ids: Vec<(String, u32)>,
}

/// Work on all rows of one table. Two equal steps have the same result.
///
/// Each span is the [hull](catalog::TableSpans::hull) of one index.
#[derive(Clone, PartialEq, Serialize, Deserialize)]
pub struct Step {
    /// The table as the statement had it then, without its version.
    pub descriptor: Bytes,
    pub work: Work,
    /// The keys of its rows.
    pub source: Span,
    /// The keys that it writes. In a rewrite, the rows are followed by the columns whose large values it stores apart.
    pub targets: Vec<Span>,
    pub derived: Derived,
    /// From 1, and above those of the job's steps whose targets it reads.
    pub level: u8,
}

/// Which inputs of a step are targets of earlier steps, and not published rows.
#[derive(Clone, Copy, Default, PartialEq, Serialize, Deserialize)]
pub struct Derived {
    pub source: bool,
    /// The index in which it looks up keys.
    pub lookups: bool,
    /// The rows that a foreign key references.
    pub referenced: bool,
}

/// What a step does with each row. Descriptors and expressions are encoded.
#[derive(Clone, PartialEq, Serialize, Deserialize)]
pub enum Work {
    /// Writes it to the primary index of another storage. A value that is `None` is a new hidden key.
    Rewrite {
        into: Bytes,
        values: Vec<Option<Bytes>>,
    },
    /// Writes its entries in these indexes, one for each target.
    Indexes(Vec<IndexId>),
    /// Checks that this column has a value.
    NotNull(String),
    Check {
        name: String,
        condition: Bytes,
    },
    /// Checks that it belongs in its partition. The text is the message of the error.
    Partition(String),
    /// Compares its entry with others, in an index whose keys alone do not enforce its constraint.
    Neighbours(IndexId),
    /// Checks the only foreign key of the table. These are the referenced table with its partitions, and the keys of
    /// those that store rows.
    ForeignKey {
        tables: Vec<Bytes>,
        rows: Vec<(u32, Span)>,
    },
}

/// How far the job is.
#[derive(Serialize, Deserialize)]
pub enum Checkpoint {
    /// Only the job's runner changes this.
    Copying(Copying),
    /// Only its partner changes this.
    Following(Following),
}

/// The steps of one level are being copied.
#[derive(Clone, Serialize, Deserialize)]
pub struct Copying {
    pub level: u8,
    /// They read the targets of earlier steps at this time.
    pub derived_at: Timestamp,
    /// What each step has written, once all its pieces are done.
    pub written: Vec<(usize, Sums)>,
    pub positions: Vec<Position>,
}

/// The steps follow the changes of their inputs.
#[derive(Clone, Serialize, Deserialize)]
pub struct Following {
    pub positions: Vec<Position>,
    /// The step that has applied only a part of its round.
    pub open: Option<OpenRound>,
}

/// A step holds for its inputs at these times (S1).
#[derive(Clone, Copy, Default, Serialize, Deserialize)]
pub struct Position {
    pub source: Timestamp,
    pub referenced: Timestamp,
    /// The number of keys in its targets, without large values.
    pub keys: u64,
}

/// How far a step has applied the changes up to a time.
#[derive(Clone, Serialize, Deserialize)]
pub struct OpenRound {
    pub step: usize,
    pub upto: Timestamp,
    /// All deletions are done (S3).
    pub is_inserting: bool,
    /// The first key of the source that is not done.
    pub resume: Key,
}

#[cfg(test)]
mod tests {
    use base::encoding::Hex;

    use super::*;

    #[test]
    fn records_keep_their_bytes() {
        let (at, bytes) = (|wall| Timestamp::new(wall, 0), Bytes::from_static(b"d"));
        let span = Span::new(Key::new("a"), Key::new("b"));
        let derived = Derived { source: true, ..Derived::default() };
        let work = Work::Rewrite { into: bytes.clone(), values: vec![None] };
        let step = Step {
            descriptor: bytes.clone(),
            work,
            source: span.clone(),
            targets: vec![span],
            derived,
            level: 2,
        };
        let origin = Origin {
            statement: "s".into(),
            is_alone: true,
            database: 3,
            roles: (4, None),
            settings: vec![("n".into(), "v".into())],
            times: (1, 2),
            xmin: Some(5),
            ids: vec![(String::new(), 6)],
        };
        let details = Details {
            steps: vec![step],
            tables: vec![7],
            target_ids: vec![8],
            definitions: 9,
            start: at(10),
            descriptors: vec![(7, Some(bytes))],
            reservation: None,
            origin,
        };
        let positions = vec![Position { source: at(1), referenced: at(2), keys: 3 }];
        let written = vec![(0, Sums { hash: 5, counts: vec![6] })];
        let copying = Copying { level: 1, derived_at: at(4), written, positions: positions.clone() };
        let open = Some(OpenRound { step: 0, upto: at(7), is_inserting: true, resume: Key::new("r") });
        let records = [
            jobs::encode(&details),
            jobs::encode(&Checkpoint::Copying(copying)),
            jobs::encode(&Checkpoint::Following(Following { positions, open })),
        ];
        assert_eq!(
            records.each_ref().map(|bytes| Hex(bytes).to_string()),
            [
                "0101016400016401000161016201016101620100000201070108090a0001070101640001730103040001016e017602040105010006",
                "01000104000100050106010100020003",
                "010101010002000301000700010172",
            ]
        );
    }
}
