//! The cost of a program for one stored row, without an engine: row by row, and in batches with typed columns.
//!
//! `cargo run --profile measure -p sql-eval --example rows_and_columns`

use std::sync::Arc;

use base::env::os::OsClock;
use base::env::{PhysicalClock as _, Rng};
use datum::row::{KeyColumn, ValueColumn};
use datum::{Batch, Datum, Numeric, Result, RowLayout, Type};
use sql_eval::aggregate::AggregateCall;
use sql_eval::expr::InList;
use sql_eval::program::{BatchRunner, Output, ProgramRunner};
use sql_eval::{Expr, Program, function};

const ROWS: usize = 100_000;
/// The fastest one counts.
const ROUNDS: usize = 7;
const MODES: [&str; 7] = ["AIR", "FOB", "MAIL", "RAIL", "REG AIR", "SHIP", "TRUCK"];
const WORDS: [&str; 8] = ["special ", "requests ", "final ", "ideas ", "sleep ", "among ", "the ", "bold "];

/// The lines of orders. The first two columns are the key.
const COLUMNS: [(&str, Type); 15] = [
    ("order", Type::Int8),
    ("line", Type::Int4),
    ("part", Type::Int8),
    ("supplier", Type::Int8),
    ("quantity", Type::Numeric),
    ("price", Type::Numeric),
    ("discount", Type::Numeric),
    ("tax", Type::Numeric),
    ("flag", Type::Text),
    ("status", Type::Text),
    ("shipped", Type::Date),
    ("promised", Type::Date),
    ("received", Type::Date),
    ("mode", Type::Text),
    ("comment", Type::Text),
];

fn layout() -> Arc<RowLayout> {
    let value =
        |at: u32| ValueColumn { ordinal: at, id: at + 1, ty: COLUMNS[at as usize].1, missing: Datum::Null };
    Arc::new(RowLayout {
        prefix: b"table/index/".to_vec().into(),
        shards: None,
        buckets: None,
        key: vec![KeyColumn::plain(0, Type::Int8), KeyColumn::plain(1, Type::Int4)],
        unique_prefix: None,
        value: (2..COLUMNS.len() as u32).map(value).collect(),
        width: COLUMNS.len() as u32,
    })
}

fn cents(mantissa: u64) -> Datum {
    Datum::Numeric(Numeric::from_i128_scaled(mantissa.into(), 2))
}

fn row(at: usize, rng: &Rng) -> Vec<Datum> {
    let pick = |among: &[&'static str]| among[rng.below(among.len() as u64) as usize];
    let shipped = rng.below(2_500) as i32;
    vec![
        Datum::Int8(at as i64 / 4),
        Datum::Int4(at as i32 % 4),
        Datum::Int8(rng.below(20_000) as i64),
        Datum::Int8(rng.below(1_000) as i64),
        cents(100 * (1 + rng.below(50))),
        cents(rng.below(10_000_000)),
        cents(rng.below(11)),
        cents(rng.below(9)),
        Datum::text(pick(&["A", "N", "R"])),
        Datum::text(pick(&["F", "O"])),
        Datum::Date(shipped),
        Datum::Date(shipped + rng.below(120) as i32 - 60),
        Datum::Date(shipped + rng.below(30) as i32),
        Datum::text(pick(&MODES)),
        Datum::text((0..2 + rng.below(5)).map(|_| pick(&WORDS)).collect::<String>()),
    ]
}

fn column(name: &str) -> Expr {
    let at = COLUMNS.iter().position(|column| column.0 == name).expect("a column of the table");
    Expr::Column(at as u32, COLUMNS[at].1)
}

fn op(left: Expr, symbol: &str, right: Expr) -> Expr {
    let found = function::operator(symbol, Some(left.ty()), right.ty()).expect("a built-in operator");
    Expr::call(found.function, vec![left, right])
}

fn aggregate(name: &str, args: Vec<Expr>) -> AggregateCall {
    let types: Vec<Type> = args.iter().map(Expr::ty).collect();
    let function = function::aggregate(name, &types).expect("a built-in aggregate");
    let ty = function::return_type(function.ret, function.args, &types).expect("a type");
    AggregateCall { function, args, distinct: false, filter: None, order_by: Vec::new(), ty }
}

fn programs() -> Vec<(&'static str, Vec<Expr>, Output)> {
    let number = |mantissa| Expr::Const(cents(mantissa), Type::Numeric);
    let date = |days| Expr::Const(Datum::Date(days), Type::Date);
    let text = |text| Expr::Const(Datum::text(text), Type::Text);
    let sum = |arg| aggregate("sum", vec![arg]);
    let groups = |keys: &[&str], aggregates| Output::Partial {
        group_by: keys.iter().map(|name| column(name)).collect(),
        aggregates,
    };
    let columns = |names: &[&str]| Output::Rows(names.iter().map(|name| column(name)).collect());
    let net = || op(column("price"), "*", op(number(100), "-", column("discount")));
    let mut report = vec![sum(net()), sum(op(net(), "*", op(number(100), "+", column("tax"))))];
    report.extend(["quantity", "price"].map(|name| sum(column(name))));
    report.extend(["quantity", "price", "discount"].map(|name| aggregate("avg", vec![column(name)])));
    report.push(aggregate("count", vec![]));
    let ranges = vec![
        op(column("shipped"), ">=", date(730)),
        op(column("shipped"), "<", date(1_095)),
        op(column("discount"), ">=", number(5)),
        op(column("discount"), "<=", number(7)),
        op(column("quantity"), "<", number(2_400)),
    ];
    let list = Arc::new(InList::new(vec![text("MAIL"), text("SHIP")]));
    let late = vec![
        Expr::In { left: Box::new(column("mode")), list },
        op(column("promised"), "<", column("received")),
        op(column("shipped"), "<", column("promised")),
    ];
    vec![
        ("count(*)", vec![], groups(&[], vec![aggregate("count", vec![])])),
        (
            "five comparisons, one sum",
            ranges,
            groups(&[], vec![sum(op(column("price"), "*", column("discount")))]),
        ),
        (
            "six groups, eight aggregates",
            vec![op(column("shipped"), "<=", date(2_400))],
            groups(&["flag", "status"], report),
        ),
        ("a group for each four rows", vec![], groups(&["order"], vec![sum(column("quantity"))])),
        ("IN and two comparisons", late, columns(&["order", "mode"])),
        ("LIKE", vec![op(column("comment"), "~~", text("%special%requests%"))], columns(&["order", "part"])),
        ("four columns, no filter", vec![], columns(&["order", "supplier", "price", "discount"])),
    ]
}

/// Nanoseconds for a row, and the output.
fn measure(run: impl Fn() -> Result<Batch>) -> Result<(f64, Batch)> {
    let (clock, mut least, mut output) = (OsClock::new(), f64::MAX, Batch::default());
    for _ in 0..ROUNDS {
        let began = clock.monotonic();
        let made = run()?;
        least = least.min((clock.monotonic() - began).as_secs_f64() * 1e9 / ROWS as f64);
        output = made;
    }
    Ok((least, output))
}

fn main() -> Result<()> {
    let (layout, rng, mut stored) = (layout(), Rng::new(1), Vec::new());
    for at in 0..ROWS {
        let row = row(at, &rng);
        stored.push((layout.encode_key(&row)?, layout.encode_value(&row)?));
    }
    println!("{:32} {:>8} {:>8}", "ns for a row", "rows", "columns");
    for (name, conditions, output) in programs() {
        let filter = (!conditions.is_empty()).then_some(Expr::And(conditions));
        let program = Arc::new(Program { layout: layout.clone(), filter, output });
        let (by_rows, expected) = measure(|| {
            let mut runner = ProgramRunner::new(program.clone())?;
            stored.iter().try_for_each(|(key, value)| runner.push(key, value).map(drop))?;
            runner.finish()
        })?;
        let (by_columns, found) = measure(|| {
            let mut runner = BatchRunner::new(program.clone(), None)?;
            let _ = stored.iter().all(|(key, value)| runner.push(key, value));
            runner.finish()
        })?;
        assert!(found.rows().eq(expected.rows()), "{name}: the outputs differ");
        println!("{name:32} {by_rows:8.0} {by_columns:8.0}");
    }
    Ok(())
}
