//! Kernels against the evaluation row by row. Values are compared as `Debug` shows them, so scales and signs count.

mod joins;
mod random;
mod stripes;

use std::sync::Arc;

use base::Key;
use datum::hash::hash_key;
use datum::{Batch, Datum, Result, Type};

use self::random::{Generator, Row, operator};
use super::compile::Compiler;
use super::keys::{Keys, Typed};
use super::{KeyReader, Selection};
use crate::aggregate::Accumulator;
use crate::program::{BatchRunner, Limits, Output, ProgramRunner};
use crate::{EvalContext, Expr, Program};

#[test]
fn a_kernel_gives_the_value_of_each_row_or_gives_up() {
    let (mut worked, mut gave_up) = (0, 0);
    for seed in 0..60 {
        let mut random = Generator::new(seed);
        random.extremes = random.pick(&[3, 20, 1_000]);
        let rows: Vec<Row> = (0..60).map(|_| random.row()).filter(|row| row.value.len() < 1_500).collect();
        for _ in 0..50 {
            let expr = random.expr(random.pick(&[Type::Bool, random.ty()]), random.pick(&[1, 1, 2, 3]));
            let mut compiler = Compiler::new(&random.layout);
            let Some((loads, node)) = compiler.step(|compiler| compiler.value(&expr)) else { continue };
            let (mut frame, mut loader) = compiler.finish(KeyReader::new(None), true);
            for batch in rows.chunks(6) {
                frame.rows.restart(batch.len());
                batch.iter().for_each(|row| _ = frame.rows.push(&row.key, &row.value));
                let mut selection = Selection::first(batch.len());
                selection.retain(|row| row != 1);
                loader.restart();
                if loader
                    .load(&loads, &mut frame, &selection)
                    .and_then(|()| node.evaluate(&mut frame, &selection))
                    .is_none()
                {
                    gave_up += 1;
                    continue;
                }
                worked += 1;
                let columns = [Typed::of(&node, &frame)];
                let keys = Keys { columns: &columns, texts: &frame.rows, rows: selection.rows() };
                for (&row, hash) in selection.rows().iter().zip(keys.hashes()) {
                    let values = &batch[usize::from(row)].values;
                    let found = node.kind.datum(frame.columns[node.column][usize::from(row)], &frame.rows);
                    assert_eq!(hash, hash_key(std::slice::from_ref(&found)));
                    assert!(keys.has(row, std::slice::from_ref(&found)));
                    let (found, expected) = (Result::Ok(found), expr.eval(values, &EvalContext::none()));
                    assert_eq!(
                        format!("{found:?}"),
                        format!("{expected:?}"),
                        "seed {seed}: {expr:?} of {values:?}"
                    );
                }
            }
        }
    }
    assert!(worked > 15_000 && gave_up > 1_000, "{worked} batches have worked, and {gave_up} have not");
}

#[test]
fn a_call_with_a_wrong_type_gives_the_value_of_its_function() {
    let mut random = Generator::new(0);
    random.extremes = u64::MAX;
    let rows: Vec<Row> = (0..300).map(|_| random.row()).collect();
    let function = crate::function::function("extract", &[Type::Text, Type::Date]).unwrap();
    let args =
        vec![Expr::Const(Datum::text("year"), Type::Text), Expr::Const(Datum::Date(-2_000_000), Type::Date)];
    let mut key = Expr::call(function, args);
    let Expr::Call { ty, .. } = &mut key else { unreachable!("it is a call") };
    *ty = Type::Text;
    let output = Output::Partial { group_by: vec![key], aggregates: vec![] };
    let program = Arc::new(Program { layout: random.layout.clone(), filter: None, output });
    let (found, has_kernels) = in_batches(&program, &rows, Limits::NONE, false).unwrap();
    assert!(has_kernels);
    assert_eq!(found.output.values(), by_rows(&program, &rows, Limits::NONE).unwrap().output.values());
}

/// What a scan has come to.
#[derive(Debug, Default)]
struct Outcome {
    output: Batch,
    examined: u64,
    passed: Vec<Key>,
    last_key: Option<Key>,
}

fn by_rows(program: &Arc<Program>, rows: &[Row], limits: Limits) -> Result<Outcome> {
    let (mut runner, mut outcome) = (ProgramRunner::new(program.clone())?, Outcome::default());
    for row in rows {
        outcome.examined += 1;
        if runner.push(&row.key, &row.value)? {
            outcome.passed.push(Key::from(&row.key[..]));
            if outcome.passed.len() as u64 == limits.rows || runner.bytes() >= limits.bytes {
                outcome.last_key = outcome.passed.last().cloned();
                break;
            }
        }
    }
    Ok(Outcome { output: runner.finish()?, ..outcome })
}

/// Also returns whether kernels were in use at the end. The runner gets the keys in reverse, so it must unpack them.
fn in_batches(
    program: &Arc<Program>,
    rows: &[Row],
    limits: Limits,
    with_keys: bool,
) -> Result<(Outcome, bool)> {
    let unpack = |key: &[u8], out: &mut Vec<u8>| {
        out.extend(key.iter().rev());
        Ok(())
    };
    let (mut runner, mut last_key) = (BatchRunner::new(program.clone(), Some(unpack))?, None);
    if with_keys {
        runner.collect_keys();
    }
    for turn in rows.chunks(450) {
        runner.set_limits(Limits { rows: limits.rows - runner.passed(), ..limits });
        let _ = turn
            .iter()
            .all(|row| runner.push(&row.key.iter().rev().copied().collect::<Vec<u8>>(), &row.value));
        last_key = runner.flush()?;
        if last_key.is_some() {
            break;
        }
    }
    let (examined, passed, has_kernels) = (runner.examined(), runner.take_keys(), runner.kernels().is_some());
    Ok((Outcome { output: runner.finish()?, examined, passed, last_key }, has_kernels))
}

/// The output, without a decoder and without a hash table.
fn by_definition(program: &Program, rows: &[Row]) -> Result<Vec<Vec<Datum>>> {
    let ctx = EvalContext::none();
    let mut out: Vec<(Vec<Datum>, Vec<Accumulator>)> = Vec::new();
    let (exprs, calls) = match &program.output {
        Output::Rows(exprs) => (exprs, None),
        Output::Partial { group_by, aggregates } => (group_by, Some(aggregates)),
        Output::Joined(_)
        | Output::Colocated(_)
        | Output::Sample(_)
        | Output::Estimates(_)
        | Output::Top(..) => {
            unreachable!("no random program has this output")
        }
    };
    let states = || calls.into_iter().flatten().map(Accumulator::new).collect();
    if exprs.is_empty() && calls.is_some() {
        out.push((Vec::new(), states()));
    }
    for Row { values, .. } in rows {
        if !program.filter.as_ref().map_or(Ok(true), |filter| filter.eval_bool(values, &ctx))? {
            continue;
        }
        let key = exprs.iter().map(|expr| expr.eval(values, &ctx)).collect::<Result<Vec<Datum>>>()?;
        let at = calls.and_then(|_| out.iter().position(|(known, _)| *known == key)).unwrap_or(out.len());
        if at == out.len() {
            out.push((key, states()));
        }
        for (state, call) in out[at].1.iter_mut().zip(calls.into_iter().flatten()) {
            state.update(call, values, &ctx)?;
        }
    }
    let row = |(mut row, states): (Vec<Datum>, Vec<Accumulator>)| {
        states.iter().try_for_each(|state| state.append_partial(&mut row)).map(|()| row)
    };
    out.into_iter().map(row).collect()
}

#[test]
fn batches_give_the_output_the_error_and_the_last_row_of_a_scan_row_by_row() {
    let (mut with_kernels, mut ended_in_batch, mut failed_in_batch) = (0, 0, 0);
    for seed in 0..10 {
        let mut random = Generator::new(seed);
        // Few programs should fail before they are compiled.
        random.extremes = u64::MAX;
        let mut rows: Vec<Row> = (0..200).map(|_| random.row()).collect();
        random.extremes = random.pick(&[30, 300, 3_000]);
        rows.extend((0..500).map(|_| random.row()));
        for _ in 0..25 {
            let program = Arc::new(random.program());
            let whole = by_rows(&program, &rows, Limits::NONE);
            let output = whole.as_ref().map(|whole| whole.output.clone().into_rows().collect::<Vec<_>>());
            assert_eq!(
                format!("{output:?}"),
                format!("{:?}", by_definition(&program, &rows)),
                "{seed}: {program:?}"
            );

            // A limit that one of the later rows reaches.
            let mut runner = ProgramRunner::new(program.clone()).unwrap();
            let part = rows[..200 + random.rng.below(500) as usize].iter();
            let passed =
                part.map_while(|row| runner.push(&row.key, &row.value).ok()).filter(|is| *is).count();
            let by_count = Limits { rows: passed.max(1) as u64, ..Limits::NONE };
            for limits in [Limits::NONE, by_count, Limits { bytes: runner.bytes(), ..Limits::NONE }] {
                let with_keys = random.rng.below(5) == 0;
                let expected = by_rows(&program, &rows, limits).map(|mut outcome| {
                    outcome.passed.retain(|_| with_keys);
                    outcome
                });
                let found = in_batches(&program, &rows, limits, with_keys);
                if let Ok((outcome, true)) = &found {
                    with_kernels += 1;
                    ended_in_batch += usize::from(outcome.last_key.is_some());
                }
                failed_in_batch +=
                    usize::from(found.is_err() && by_rows(&program, &rows[..200], limits).is_ok());
                let found = found.map(|(outcome, _)| outcome);
                assert!(
                    format!("{found:?}") == format!("{expected:?}"),
                    "seed {seed}: {limits:?} {program:?}"
                );
            }
        }
    }
    let counts = [with_kernels, ended_in_batch, failed_in_batch];
    assert!(with_kernels > 150 && ended_in_batch > 60 && failed_in_batch > 3, "{counts:?}");
}

#[test]
fn a_guard_keeps_the_kernels_of_a_division_at_work() {
    let mut random = Generator::new(1);
    random.extremes = u64::MAX;
    let rows: Vec<Row> = (0..3_000).map(|_| random.row()).collect();
    let (divisor, int) = (Expr::Column(5, Type::Int4), |int| Expr::Const(Datum::Int4(int), Type::Int4));
    let guard = operator("<>", divisor.clone(), int(0)).unwrap();
    let test = operator(">", operator("/", int(6), divisor.clone()).unwrap(), int(1)).unwrap();
    let case = Expr::Case { whens: vec![(guard.clone(), test.clone())], otherwise: None, ty: Type::Bool };
    let either = Expr::Or(vec![Expr::Not(Box::new(guard.clone())), test.clone()]);
    for filter in [Expr::And(vec![guard, test]), case, either] {
        let output = Output::Rows(vec![divisor.clone()]);
        let program = Arc::new(Program { layout: random.layout.clone(), filter: Some(filter), output });
        let (outcome, has_kernels) = in_batches(&program, &rows, Limits::NONE, false).unwrap();
        assert!(has_kernels && outcome.output.len() > 500, "{program:?}");
    }
}

#[test]
fn short_scans_are_not_compiled_and_kernels_that_keep_giving_up_are_dropped() {
    let mut random = Generator::new(2);
    let filter = Expr::IsNull(Box::new(Expr::Column(8, Type::Numeric)));
    let program =
        Program { layout: random.layout.clone(), filter: Some(filter), output: Output::Rows(vec![]) };
    let program = Arc::new(program);
    for (count, extremes, expected) in [(100, u64::MAX, false), (2_000, u64::MAX, true), (2_000, 10, false)] {
        random.extremes = extremes;
        let rows = std::iter::repeat_with(|| random.row()).filter(|row| row.value.len() < 1_500);
        let rows: Vec<Row> = rows.take(count).collect();
        assert_eq!(
            in_batches(&program, &rows, Limits::NONE, false).unwrap().1,
            expected,
            "{count} {extremes}"
        );
    }
}

#[test]
fn damaged_rows_fail_as_they_do_row_by_row() {
    let mut failed = 0;
    for seed in 0..4 {
        let mut random = Generator::new(seed);
        random.extremes = u64::MAX;
        let mut rows: Vec<Row> = (0..150).map(|_| random.row()).collect();
        for _ in 0..100 {
            let mut row = random.row();
            let at = random.rng.below(row.value.len() as u64) as usize;
            match random.rng.below(3) {
                0 => row.value.truncate(at),
                _ => row.value[at] = random.rng.next_u64() as u8,
            }
            rows[140] = row;
            let output = Output::Partial { group_by: vec![random.column(random.ty())], aggregates: vec![] };
            let program = Arc::new(Program { layout: random.layout.clone(), filter: None, output });
            let expected = by_rows(&program, &rows, Limits::NONE).map(|outcome| outcome.output);
            let found = in_batches(&program, &rows, Limits::NONE, false).map(|(outcome, _)| outcome.output);
            assert_eq!(format!("{found:?}"), format!("{expected:?}"), "{program:?} {:?}", rows[140].value);
            failed += usize::from(found.is_err());
        }
    }
    assert!(failed > 30, "{failed}");
}

#[test]
fn decimal_expressions_give_what_their_functions_give() {
    fn by_calls(expr: &Expr, row: &[Datum]) -> Result<Datum> {
        let ctx = EvalContext::none();
        match expr {
            Expr::Call { function, args, .. } => {
                let values = args.iter().map(|arg| by_calls(arg, row)).collect::<Result<Vec<Datum>>>()?;
                function.call(&values, &args.iter().map(Expr::ty).collect::<Vec<Type>>(), &ctx)
            }
            other => other.eval(row, &ctx),
        }
    }
    let (mut random, mut short) = (Generator::new(3), 0);
    random.extremes = 6;
    for _ in 0..2_000 {
        let (part, row) = (|| random.expr(Type::Numeric, random.pick(&[0, 1, 2])), random.row().values);
        let expr = operator(random.pick(&["+", "-", "*"]), part(), part()).unwrap();
        let (found, expected) = (expr.eval(&row, &EvalContext::none()), by_calls(&expr, &row));
        assert_eq!(format!("{found:?}"), format!("{expected:?}"), "{expr:?} of {row:?}");
        short += usize::from(expr.eval_decimal(&row).is_some());
    }
    assert!(short > 100, "{short}");
}
