//! Values, expressions and programs as version 4 sends them to other nodes: this version reads and writes the same bytes.

use std::fmt::Debug;
use std::sync::Arc;

use datum::row::{KeyColumn, RowLayout};
use datum::wire::Wire;
use datum::{Batch, Datum, Error, Type};
use golden::messages::Recorded;
use sql_eval::aggregate::AggregateCall;
use sql_eval::program::{
    ColocatedJoin, ColocatedScan, Joins, Output, Rank, Ranking, Stage, TopN, WindowStage,
};
use sql_eval::window::{Frame, FrameBound, FrameExclude, FrameUnit, WindowCall, WindowFunctionKind};
use sql_eval::{Expr, Program, RowUpdate};

/// Fields that were added later, with the values that released messages must give them.
const LATER_FIELDS: [&str; 7] = [
    ", shards: None",
    ", collation: None",
    ", order: None",
    ", composite: None",
    ", internal_query: None",
    ", is_raised: false",
    ", cause: Cause(None)",
];

fn check<T: Wire + Debug>(recorded: &mut Recorded, kind: &str) {
    for line in recorded.take(kind) {
        let value = T::from_bytes(&line.bytes).unwrap_or_else(|e| panic!("{kind} {:02x?}: {e}", line.bytes));
        let mut shown = format!("{value:?}");
        // An error knows the line of code that made it. That is not part of the message.
        while let Some((before, origin)) = shown.split_once(", origin: Origin(Some(") {
            shown = format!("{before}{}", origin.split_once("}))").expect("its end").1);
        }
        let meaning = LATER_FIELDS.iter().fold(shown, |shown, field| shown.replace(field, ""));
        line.expect(&meaning, &value.to_bytes());
    }
}

#[test]
fn values_and_programs_of_version_4_keep_their_bytes() {
    let recorded = &mut Recorded::read("testdata/messages-4.txt");
    check::<Type>(recorded, "type");
    check::<Datum>(recorded, "value");
    check::<Batch>(recorded, "batch");
    check::<Error>(recorded, "error");
    check::<Expr>(recorded, "expression");
    check::<Program>(recorded, "program");
    check::<RowUpdate>(recorded, "update");
}

/// The tags 5 and 6, of cluster versions 7 and 8.
#[test]
fn first_rows_and_first_ranks_keep_their_bytes() {
    // One column, one descending key with NULLs last, and the limit.
    let fields: &[u8] = &[1, 1, 2, 0, 0x17, 1, 1, 1, 0, 0x17, 1, 0, 3];
    let message = |tag: u8, end: &[u8]| [&[tag][..], fields, end].concat();
    for (partition_keys, rank, bytes) in [
        (0, Rank::RowNumber, message(5, &[])),
        (1, Rank::RowNumber, message(6, &[1, 0])),
        (0, Rank::Sparse, message(6, &[0, 1])),
        (1, Rank::Dense, message(6, &[1, 2])),
    ] {
        let keys = vec![(Expr::Column(1, Type::Int4), true, false)];
        let top = TopN { keys, limit: 3, ranking: Ranking { partition_keys, rank } };
        let output = Output::Top(vec![Expr::Column(2, Type::Int4)], top.into());
        assert_eq!(output.to_bytes(), bytes);
        assert_eq!(format!("{:?}", Output::from_bytes(&bytes).unwrap()), format!("{output:?}"));
    }
    assert!(Output::from_bytes(&message(6, &[2, 0])).is_err(), "more partition keys than keys");
    assert!(Output::from_bytes(&message(6, &[1, 3])).is_err(), "an unknown rank");
}

/// The tag 8, of cluster version 9.
#[test]
fn estimates_keep_their_bytes() {
    let (output, bytes) = (Output::Estimates(vec![5, 6].into()), [8, 2, 5, 6]);
    assert_eq!(output.to_bytes(), bytes);
    assert_eq!(format!("{:?}", Output::from_bytes(&bytes).unwrap()), format!("{output:?}"));
}

/// A colocated join of one scan.
fn colocated(stages: Vec<Stage>) -> Output {
    let layout = RowLayout {
        prefix: Default::default(),
        shards: None,
        buckets: None,
        key: vec![KeyColumn::plain(0, Type::Int4)],
        unique_prefix: None,
        value: Vec::new(),
        width: 1,
    };
    let output = Output::Rows(Vec::new());
    let joins = Arc::new(Joins { key_filters: Vec::new(), steps: Vec::new(), output, is_counted: true });
    let scan = ColocatedScan {
        spans: Vec::new(),
        layout: Arc::new(layout),
        filter: None,
        joins,
        stages: stages.into(),
    };
    Output::Colocated(Arc::new(ColocatedJoin { scans: vec![scan] }))
}

/// The tag 7, of cluster version 8.
#[test]
fn stages_keep_their_bytes() {
    const COLUMN: &[u8] = &[1, 2, 0, 0x17];
    const COUNT: &[u8] = b"\x05count\0\0\0\0\0\0\0\x14";
    let column = || Expr::Column(2, Type::Int4);
    let function = sql_eval::function::aggregate("count", &[]).unwrap();
    let count = AggregateCall {
        function,
        args: Vec::new(),
        distinct: false,
        filter: None,
        order_by: Vec::new(),
        ty: Type::Int8,
    };
    let (start, end) = (FrameBound::Preceding(column()), FrameBound::UnboundedFollowing);
    let frame = Frame { unit: FrameUnit::Groups, start, end, exclude: FrameExclude::Ties };
    let call = |function, args, frame| WindowCall { function, args, filter: None, frame, ty: Type::Int8 };
    let calls = vec![
        call(WindowFunctionKind::Window("lag"), vec![column()], Frame::default()),
        call(WindowFunctionKind::Aggregate(count.clone()), Vec::new(), frame),
    ];
    let keys = vec![(column(), true, false)];
    let top =
        TopN { keys: keys.clone(), limit: 3, ranking: Ranking { partition_keys: 1, rank: Rank::Dense } };
    let window: Vec<&[u8]> = vec![
        &[6, 1],
        COLUMN,
        &[1],
        COLUMN,
        b"\x01\0\x02\0\x03lag\x01",
        COLUMN,
        &[1, 0, 0, 2, 0, 0x14, 1],
        COUNT,
        &[2, 3, 1],
        COLUMN,
        &[4, 0, 0x14],
    ];
    let cases: [(Stage, Vec<&[u8]>); 7] = [
        (Stage::Filter(column()), vec![&[0], COLUMN]),
        (Stage::Rows(vec![column()]), vec![&[1, 1], COLUMN]),
        (Stage::Partial(vec![column()], vec![count.clone()]), vec![&[2, 1], COLUMN, &[1], COUNT]),
        (Stage::Groups(vec![column()], vec![count.clone()]), vec![&[3, 1], COLUMN, &[1], COUNT]),
        (Stage::Merge(2, vec![count]), vec![&[4, 2, 1], COUNT]),
        (Stage::Top(vec![column()], Arc::new(top)), vec![&[5, 1], COLUMN, &[1], COLUMN, &[1, 0, 3, 1, 2]]),
        (Stage::Window(WindowStage { partition_by: vec![column()], order_by: keys, calls }), window),
    ];
    let plain = colocated(Vec::new()).to_bytes();
    assert_eq!(plain[0], 3, "a join without stages keeps its tag");
    for (stage, parts) in cases {
        let bytes = [vec![7], plain[1..].to_vec(), vec![1], parts.concat()].concat();
        let output = colocated(vec![stage]);
        assert_eq!(output.to_bytes(), bytes);
        assert_eq!(format!("{:?}", Output::from_bytes(&bytes).unwrap()), format!("{output:?}"));
    }
}
