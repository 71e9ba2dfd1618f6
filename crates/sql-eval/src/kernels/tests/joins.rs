//! Joins and totals on columns, against the evaluation row by row.

use std::sync::Arc;

use datum::Type::{Bool, Date, Float8, Int2, Int4, Int8, Numeric, Text, Uuid};
use datum::{Datum, Type};

use super::random::{Generator, Row};
use super::{by_rows, in_batches};
use crate::join::JoinTable;
use crate::program::{
    BatchRunner, Joins, Limits, Output, Probe, ProbeKind, ProgramRunner, Ranking, Step, TopN,
};
use crate::{Expr, Program};

const KEY_TYPES: [Type; 9] = [Int8, Int4, Int4, Int2, Text, Date, Numeric, Float8, Uuid];
const COLUMN_TYPES: [Type; 7] = [Int4, Int8, Numeric, Text, Float8, Date, Bool];

/// A probe whose table begins at `width` in the program's row.
fn probe(random: &mut Generator, width: &mut u32) -> Probe {
    let kinds = [ProbeKind::Inner, ProbeKind::Inner, ProbeKind::Left, ProbeKind::Semi, ProbeKind::Anti];
    let kind = random.pick(&kinds);
    let key_types: Vec<Type> = (0..random.pick(&[1, 1, 2])).map(|_| random.pick(&KEY_TYPES)).collect();
    let keys = key_types.iter().map(|ty| random.expr(*ty, random.pick(&[0, 0, 1]))).collect();
    let types = random.some(3, || random.pick(&COLUMN_TYPES));
    let values = |types: &[Type]| types.iter().map(|ty| random.value(*ty)).collect::<Vec<Datum>>();
    let mut table = JoinTable::new(key_types.len(), types.len());
    let is_unique = random.one_in(3);
    for _ in 0..random.pick(&[0, 4, 20, 20]) {
        let key = values(&key_types);
        if !is_unique || !table.keys().rows().any(|known| known == key) {
            table.insert(&key, &values(&types));
        }
    }
    let before = random.joined.len();
    // Each is there three times, so that expressions often choose it.
    random.joined.extend((*width..).zip(types.iter().copied()).flat_map(|column| [column; 3]));
    *width += types.len() as u32;
    let residual = random.one_in(3).then(|| random.expr(Bool, 1));
    if kind.is_semi() {
        random.joined.truncate(before);
    }
    Probe { kind, keys, residual, table: Arc::new(table) }
}

fn output(random: &Generator) -> Output {
    let ty = || random.pick(&COLUMN_TYPES);
    let exprs = |most: u64| random.some(most, || random.expr(ty(), random.pick(&[0, 0, 1])));
    match random.rng.below(4) {
        0 => Output::Rows(exprs(3)),
        1 => {
            let keys = (0..2).map(|_| (random.column(ty()), random.one_in(2), random.one_in(2))).collect();
            let ranking = Ranking { partition_keys: random.pick(&[0, 1]), ..Ranking::default() };
            Output::Top(exprs(2), Arc::new(TopN { keys, limit: random.pick(&[1, 5, 40]), ranking }))
        }
        _ => Output::Partial { group_by: exprs(2), aggregates: random.some(3, || random.aggregate()) },
    }
}

pub fn program(random: &mut Generator) -> Program {
    random.joined.clear();
    let filter = random.one_in(3).then(|| random.expr(Bool, 1));
    let mut width = random.layout.width;
    let mut steps = Vec::new();
    for at in 0..random.pick(&[1, 1, 2, 3]) {
        steps.push(match at > 0 && random.one_in(3) {
            true => Step::Filter(random.expr(Bool, 1)),
            false => Step::Probe(probe(random, &mut width)),
        });
    }
    let joins = Joins { key_filters: Vec::new(), steps, output: output(random), is_counted: true };
    Program { layout: random.layout.clone(), filter, output: Output::Joined(Arc::new(joins)) }
}

/// Whether the kernels of the output are still in use after these rows.
fn runs_on_columns(program: &Arc<Program>, rows: &[Row]) -> bool {
    let mut runner = BatchRunner::new(program.clone(), None).unwrap();
    rows.iter().all(|row| runner.push(&row.key, &row.value))
        && runner.flush().is_ok()
        && runner.kernels().is_some_and(|kernels| kernels.makes_output())
}

/// Compares both ways without limits, and with limits that a later row reaches. Returns whether the program fails.
fn compare(random: &Generator, program: &Arc<Program>, rows: &[Row]) -> bool {
    let mut runner = ProgramRunner::new(program.clone()).unwrap();
    let part = rows[..150 + random.rng.below(rows.len() as u64 - 150) as usize].iter();
    let passed = part.map_while(|row| runner.push(&row.key, &row.value).ok()).filter(|is| *is).count();
    let by_count = Limits { rows: passed.max(1) as u64, ..Limits::NONE };
    let mut fails = false;
    for limits in [Limits::NONE, by_count, Limits { bytes: runner.bytes(), ..Limits::NONE }] {
        let expected = by_rows(program, rows, limits).map(|it| (it.output, it.examined, it.last_key));
        let found =
            in_batches(program, rows, limits, false).map(|(it, _)| (it.output, it.examined, it.last_key));
        assert!(format!("{found:?}") == format!("{expected:?}"), "{limits:?} {program:?}");
        fails |= found.is_err();
    }
    fails
}

/// Few programs should fail before they are compiled, so only the later rows have extreme values.
fn rows(random: &mut Generator, extremes: u64) -> Vec<Row> {
    random.extremes = u64::MAX;
    let mut rows: Vec<Row> = (0..150).map(|_| random.row()).collect();
    random.extremes = extremes;
    rows.extend((0..350).map(|_| random.row()));
    random.extremes = u64::MAX;
    rows
}

#[test]
fn joins_give_the_output_the_counts_the_error_and_the_last_row_of_a_scan_row_by_row() {
    let (mut on_columns, mut failed) = (0, 0);
    for seed in 0..8 {
        let mut random = Generator::new(seed);
        let rows = rows(&mut random, [200, 3_000][seed as usize % 2]);
        for _ in 0..20 {
            let program = Arc::new(program(&mut random));
            failed += usize::from(compare(&random, &program, &rows));
            on_columns += usize::from(runs_on_columns(&program, &rows));
        }
    }
    assert!(on_columns > 40 && failed > 3, "{on_columns} have run on columns, and {failed} have failed");
}

#[test]
fn few_groups_get_the_states_of_a_scan_row_by_row() {
    let mut on_columns = 0;
    for seed in 0..6 {
        let mut random = Generator::new(seed);
        let rows = rows(&mut random, [40, 3_000][seed as usize % 2]);
        for _ in 0..10 {
            let mut aggregates = random.some(2, || random.aggregate());
            // Its terms have one scale, and the other aggregates mostly have not.
            let term = Expr::Cast { expr: Box::new(random.column(Int8)), to: Numeric.into(), explicit: true };
            let mut sum = random.aggregate();
            sum.function = crate::function::aggregate("sum", &[Numeric]).unwrap();
            (sum.args, sum.ty) = (vec![term], Numeric);
            aggregates.push(sum);
            let group_by = random.some(1, || random.column(random.pick(&[Bool, Text, Int4])));
            let output = Output::Partial { group_by, aggregates };
            let program = Arc::new(Program { layout: random.layout.clone(), filter: None, output });
            compare(&random, &program, &rows);
            on_columns += usize::from(runs_on_columns(&program, &rows));
        }
    }
    assert!(on_columns > 20, "{on_columns}");
}
