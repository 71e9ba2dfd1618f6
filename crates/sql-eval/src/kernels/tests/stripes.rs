//! Programs over stripes against the evaluation row by row.

use std::sync::Arc;

use datum::row::{KeyColumn, RowLayout, ValueColumn};
use datum::{Datum, Result, Type};

use super::random::{Generator, Row, operator};
use super::{Outcome, by_rows};
use crate::program::{BatchRunner, Limits, Output, Stripe};
use crate::{Expr, Program};

/// Random rows in the order of their keys.
fn sorted_rows(random: &Generator, count: usize) -> Vec<Row> {
    let mut rows: Vec<Row> = (0..count).map(|_| random.row()).collect();
    rows.sort_by(|a, b| a.key.cmp(&b.key));
    rows.dedup_by(|a, b| a.key == b.key);
    rows
}

fn stripe_of(program: &Arc<Program>, rows: &[Row]) -> Option<Stripe> {
    let mut builder = BatchRunner::new(program.clone(), None).unwrap().stripe_builder();
    rows.iter().try_for_each(|row| builder.push(&row.key, &row.value))?;
    Some(builder.build())
}

/// Runs the program from the row `first` on. Each stripe has the columns of `other` too.
fn in_stripes(
    (program, other): (&Arc<Program>, &Arc<Program>),
    rows: &[Row],
    first: usize,
    stripe_rows: usize,
    limits: Limits,
) -> Result<Outcome> {
    let mut runner = BatchRunner::new(program.clone(), None)?;
    runner.set_limits(limits);
    for part in rows.chunks(stripe_rows) {
        let mut stripe = stripe_of(other, part).unwrap();
        stripe.add_columns_of(&stripe_of(program, part).unwrap());
        assert!(stripe.has(&runner.stripe_columns()));
        let positions = stripe.count_below(&rows[first].key)..stripe.count();
        if !runner.push_stripe(Arc::new(stripe), positions) {
            break;
        }
    }
    let last_key = runner.flush()?;
    let examined = runner.examined();
    Ok(Outcome { output: runner.finish()?, examined, passed: Vec::new(), last_key })
}

/// The first seed for which a random program has another outcome over stripes.
fn first_difference(seeds: u64) -> Option<u64> {
    (0..seeds).find(|seed| {
        let mut random = Generator::new(*seed);
        random.extremes = random.pick(&[30, 300, u64::MAX]);
        let rows = sorted_rows(&random, 400);
        (0..20).any(|_| {
            let (program, other) = (Arc::new(random.program()), Arc::new(random.program()));
            let first = random.rng.below(rows.len() as u64) as usize / 4;
            let limits =
                Limits { rows: random.pick(&[u64::MAX, 20]), bytes: random.pick(&[usize::MAX, 2_000]) };
            let expected = by_rows(&program, &rows[first..], limits);
            let expected = expected.map(|outcome| Outcome { passed: Vec::new(), ..outcome });
            let found = in_stripes((&program, &other), &rows, first, random.pick(&[3, 20, 256]), limits);
            format!("{found:?}") != format!("{expected:?}")
        })
    })
}

#[test]
fn cc5_stripes_give_the_output_the_error_and_the_last_row_of_a_scan_row_by_row() {
    assert_eq!(first_difference(25), None);
}

#[test]
fn cc5_joins_over_stripes_give_the_outcome_of_a_scan_row_by_row() {
    for seed in 0..5 {
        let mut random = Generator::new(seed);
        random.extremes = random.pick(&[300, u64::MAX]);
        let rows = sorted_rows(&random, 400);
        for _ in 0..20 {
            let program = Arc::new(super::joins::program(&mut random));
            let limits = Limits { bytes: random.pick(&[usize::MAX, 2_000]), ..Limits::NONE };
            let expected = by_rows(&program, &rows, limits).map(|it| Outcome { passed: Vec::new(), ..it });
            let found = in_stripes((&program, &program), &rows, 0, random.pick(&[20, 256]), limits);
            assert!(format!("{found:?}") == format!("{expected:?}"), "seed {seed}: {limits:?} {program:?}");
        }
    }
}

#[test]
#[cfg(debug_assertions)]
fn cc6_a_stripe_that_forgets_defaults_is_found() {
    let _bug = datum::planted::plant(datum::planted::Bug::StripeForgetsDefault);
    assert!(first_difference(25).is_some());
}

#[test]
fn cc6_a_stripe_serves_other_defaults_but_no_other_layout_of_the_key() {
    let random = Generator::new(0);
    let rows = sorted_rows(&random, 100);
    let output = Output::Rows(vec![Expr::Column(0, Type::Int8), Expr::Column(6, Type::Int4)]);
    let program = Arc::new(Program { layout: random.layout.clone(), filter: None, output });
    let stripe = Arc::new(stripe_of(&program, &rows).unwrap());

    let mut layout = (*random.layout).clone();
    layout.value.iter_mut().filter(|column| column.ordinal == 6).for_each(|it| it.missing = Datum::Int4(77));
    let altered = Arc::new(Program { layout: Arc::new(layout.clone()), ..(*program).clone() });
    let mut runner = BatchRunner::new(altered.clone(), None).unwrap();
    assert!(stripe.has(&runner.stripe_columns()) && runner.push_stripe(stripe.clone(), 0..rows.len()));
    let found = runner.finish().unwrap();
    assert!(found.values().contains(&Datum::Int4(77)));
    assert_eq!(found.values(), by_rows(&altered, &rows, Limits::NONE).unwrap().output.values());

    layout.key[0].desc ^= true;
    let reversed = Arc::new(Program { layout: Arc::new(layout), ..(*program).clone() });
    assert!(!stripe.has(&BatchRunner::new(reversed, None).unwrap().stripe_columns()));
}

#[test]
fn skipped_stripes_have_no_row_that_passes() {
    let mut random = Generator::new(1);
    random.extremes = 50;
    let rows = sorted_rows(&random, 200);
    let columns = [(0, Type::Int8), (5, Type::Int4), (6, Type::Int4)];
    for symbol in ["=", "<>", "<", "<=", ">", ">="] {
        for (ordinal, ty) in columns {
            for constant in [-3, 2, 5] {
                let constant = Expr::Const(Datum::Int4(constant), Type::Int4);
                let filter = operator(symbol, Expr::Column(ordinal, ty), constant);
                assert!(filter.is_some());
                let output = Output::Rows(vec![Expr::Column(ordinal, ty)]);
                let program = Arc::new(Program { layout: random.layout.clone(), filter, output });
                let found = in_stripes((&program, &program), &rows, 0, 3, Limits::NONE).unwrap();
                let expected = by_rows(&program, &rows, Limits::NONE).unwrap();
                assert_eq!(found.output.values(), expected.output.values(), "{program:?}");
                assert_eq!(found.examined, expected.examined);
            }
        }
    }
}

#[test]
fn a_builder_refuses_a_wide_column_early_but_takes_the_narrow_one_behind_it() {
    let column = |ordinal, ty| ValueColumn { ordinal, id: ordinal + 1, ty, missing: Datum::Null };
    let layout = Arc::new(RowLayout {
        prefix: vec![b't'].into(),
        shards: None,
        buckets: None,
        key: vec![KeyColumn::plain(0, Type::Int8)],
        unique_prefix: None,
        value: vec![column(1, Type::Text), column(2, Type::Int8)],
        width: 3,
    });
    let rows_taken = |column: Expr| {
        let program = Program { layout: layout.clone(), filter: None, output: Output::Rows(vec![column]) };
        let mut builder = BatchRunner::new(Arc::new(program), None).unwrap().stripe_builder();
        let push = |id: i64| {
            let row = [Datum::Int8(id), Datum::text(format!("{id:2000}")), Datum::Int8(id)];
            builder.push(&layout.encode_key(&row).unwrap(), &layout.encode_value(&row).unwrap())
        };
        (0..300).map_while(push).count()
    };
    assert_eq!(rows_taken(Expr::Column(1, Type::Text)), 4);
    assert_eq!(rows_taken(Expr::Column(2, Type::Int8)), Stripe::ROWS_MAX);
}

#[test]
fn a_damaged_row_is_refused_or_fails_as_it_does_row_by_row() {
    let (mut refused, mut failed) = (0, 0);
    let mut random = Generator::new(2);
    random.extremes = u64::MAX;
    for _ in 0..400 {
        let mut rows = sorted_rows(&random, 12);
        let value = &mut rows[0].value;
        let at = random.rng.below(value.len() as u64) as usize;
        value[at] = random.rng.next_u64() as u8;
        let output = Output::Partial { group_by: vec![random.column(random.ty())], aggregates: vec![] };
        let program = Arc::new(Program { layout: random.layout.clone(), filter: None, output });
        if stripe_of(&program, &rows).is_none() {
            refused += 1;
            continue;
        }
        let expected = by_rows(&program, &rows, Limits::NONE).map(|outcome| outcome.output);
        let found =
            in_stripes((&program, &program), &rows, 0, 12, Limits::NONE).map(|outcome| outcome.output);
        assert_eq!(format!("{found:?}"), format!("{expected:?}"), "{program:?} {:?}", rows[0].value);
        failed += usize::from(found.is_err());
    }
    assert!(refused > 0 && failed > 0, "{refused} {failed}");
}
