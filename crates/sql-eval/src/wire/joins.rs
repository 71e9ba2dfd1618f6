//! The joins of a program, with their tables and key filters.

use base::encoding::{DecodeError, take_u8};
use datum::batch::Batch;
use datum::wire::{Decoded, Wire, put_list};

use crate::join::{ColumnFilter, JoinTable, KeyFilter};
use crate::program::{Joins, Probe, ProbeKind, Step};

/// More columns than any plan has.
pub(super) const WIDTH_MAX: usize = 1 << 16;
/// By their tags. Tag 0 is a filter.
const KINDS: [ProbeKind; 4] = [ProbeKind::Inner, ProbeKind::Left, ProbeKind::Semi, ProbeKind::Anti];

impl Wire for Joins {
    fn put(&self, out: &mut Vec<u8>) {
        put_list(&self.key_filters, out);
        put_list(&self.steps, out);
        self.is_counted.put(out);
        self.output.put(out);
    }

    fn take(input: &mut &[u8]) -> Decoded<Joins> {
        let (key_filters, steps, is_counted) = Wire::take(input)?;
        if input.first().is_some_and(|tag| {
            *tag >= super::program::JOINED && ![super::program::TOP, super::program::RANKED].contains(tag)
        }) {
            return Err(DecodeError("nested joins"));
        }
        let joins = Joins { key_filters, steps, is_counted, output: Wire::take(input)? };
        if joins.is_bounded() { Ok(joins) } else { Err(DecodeError("joins exceed their limits")) }
    }
}

impl Wire for Step {
    fn put(&self, out: &mut Vec<u8>) {
        match self {
            Step::Filter(condition) => {
                out.push(0);
                condition.put(out);
            }
            Step::Probe(Probe { kind, keys, residual, table }) => {
                out.push(1 + KINDS.iter().take_while(|other| *other != kind).count() as u8);
                put_list(keys, out);
                residual.put(out);
                table.put(out);
            }
        }
    }

    fn take(input: &mut &[u8]) -> Decoded<Step> {
        let Some(tag) = take_u8(input)?.checked_sub(1) else { return Wire::take(input).map(Step::Filter) };
        let kind = *KINDS.get(usize::from(tag)).ok_or(DecodeError("unknown kind of join"))?;
        let (keys, residual, table) = Wire::take(input)?;
        Ok(Step::Probe(Probe { kind, keys, residual, table }))
    }
}

/// The width of the keys, then a batch whose rows begin with their keys. The receiver builds the table again.
impl Wire for JoinTable {
    fn put(&self, out: &mut Vec<u8>) {
        let key_width = self.keys().width();
        let mut entries = Batch::with_capacity(key_width + self.rows().width(), self.rows().len());
        for (key, row) in self.entries() {
            entries.push(key.iter().chain(row).cloned());
        }
        key_width.put(out);
        entries.put(out);
    }

    fn take(input: &mut &[u8]) -> Decoded<JoinTable> {
        let (key_width, entries) = (usize::take(input)?, Batch::take(input)?);
        // Rows without columns need no bytes, so a short message could have any number of them.
        if !(1..=entries.width()).contains(&key_width) || entries.width() > WIDTH_MAX {
            return Err(DecodeError("invalid table of a join"));
        }
        let mut table = JoinTable::new(key_width, entries.width() - key_width);
        for entry in entries.rows() {
            let (key, row) = entry.split_at(key_width);
            table.insert(key, row);
        }
        Ok(table)
    }
}

impl Wire for ColumnFilter {
    fn put(&self, out: &mut Vec<u8>) {
        self.column.put(out);
        put_list(self.keys.words(), out);
    }

    fn take(input: &mut &[u8]) -> Decoded<ColumnFilter> {
        let (column, words): (usize, Vec<u64>) = Wire::take(input)?;
        let keys = KeyFilter::from_words(words).filter(|_| column < WIDTH_MAX);
        Ok(ColumnFilter { column, keys: keys.ok_or(DecodeError("invalid key filter"))?.into() })
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use crate::Expr;
    use crate::join::KeyCollector;
    use crate::program::{
        ColocatedJoin, ColocatedRunner, ColocatedScan, FAN_OUT_MAX, JoinCounts, Output, Program,
        ProgramRunner,
    };
    use datum::row::{KeyColumn, RowLayout};
    use datum::{Datum, Type};

    /// Joins a table with one integer column and `count` rows of the key 2.
    fn program(count: i32) -> Program {
        let (mut table, mut keys) = (JoinTable::new(1, 1), KeyCollector::default());
        (0..count).for_each(|n| table.insert(&[Datum::Int8(2)], &[Datum::Int4(n)]));
        keys.add(&Datum::Int8(2));
        let column = |at| Expr::Column(at, Type::Int4);
        let probe =
            Probe { kind: ProbeKind::Inner, keys: vec![column(0)], residual: None, table: table.into() };
        let joins = Joins {
            key_filters: vec![ColumnFilter { column: 0, keys: keys.finish().into() }],
            steps: vec![Step::Probe(probe)],
            output: Output::Rows(vec![column(0), column(1)]),
            is_counted: true,
        };
        let layout = RowLayout {
            prefix: Default::default(),
            shards: None,
            buckets: None,
            key: vec![KeyColumn::plain(0, Type::Int4)],
            unique_prefix: None,
            value: Vec::new(),
            width: 1,
        };
        Program { layout: layout.into(), filter: None, output: Output::Joined(joins.into()) }
    }

    fn run(program: Program) -> datum::Result<Batch> {
        let layout = self::program(0).layout;
        let mut runner = ProgramRunner::new(Arc::new(program))?;
        for n in 0..4 {
            let row = [Datum::Int4(n)];
            runner.push(&layout.encode_key(&row)?, &layout.encode_value(&row)?)?;
        }
        runner.finish()
    }

    #[test]
    fn a_received_program_joins_and_counts() {
        let received = Program::from_bytes(&program(2).to_bytes()).unwrap();
        let (rows, counts) = JoinCounts::take_from(run(received).unwrap()).unwrap();
        assert_eq!(rows.values(), [2, 0, 2, 1].map(Datum::Int4));
        assert_eq!(counts, JoinCounts { removed: 3, rows: vec![1, 2] });
    }

    #[test]
    fn a_received_colocated_join_builds_its_table() {
        let Program { layout, output: Output::Joined(probe), .. } = program(0) else { panic!("no joins") };
        let output = Output::Rows(vec![Expr::Column(0, Type::Int4); 2]);
        let build = Joins { key_filters: Vec::new(), steps: Vec::new(), output, is_counted: true };
        let spans = vec![base::Span::prefix(vec![4_u8].into())];
        let scan = |joins| ColocatedScan {
            spans: spans.clone(),
            layout: layout.clone(),
            filter: None,
            joins,
            stages: Default::default(),
        };
        let sent =
            Output::Colocated(Arc::new(ColocatedJoin { scans: vec![scan(Arc::new(build)), scan(probe)] }));
        let Ok(Output::Colocated(join)) = Output::from_bytes(&sent.to_bytes()) else {
            panic!("another output")
        };
        assert!(ColocatedRunner::default().begin_scan(&join.scans[1]).is_err());
        let mut runner = ColocatedRunner::default();
        for scan in &join.scans {
            assert_eq!(scan.spans, spans);
            let program = runner.begin_scan(scan).unwrap().unwrap();
            runner.end_scan(run(program).unwrap(), 4).unwrap();
        }
        let (rows, counts) = JoinCounts::take_from(runner.finish().unwrap()).unwrap();
        assert_eq!(rows.values(), [2, 2].map(Datum::Int4));
        assert_eq!(counts.rows, [4, 4, 4, 1, 1]);
    }

    #[test]
    fn too_many_rows_for_one_key_are_refused() {
        assert!(Program::from_bytes(&program(FAN_OUT_MAX as i32).to_bytes()).is_ok());
        assert!(Program::from_bytes(&program(FAN_OUT_MAX as i32 + 1).to_bytes()).is_err());
    }

    #[test]
    fn a_damaged_program_does_not_panic() {
        let (bytes, mut refused) = (program(2).to_bytes(), 0);
        for at in 0..bytes.len() {
            for byte in [0, 1, 2, 3, 5, 0x7f, 0xff] {
                let mut damaged = bytes.clone();
                damaged[at] = byte;
                refused +=
                    usize::from(!Program::from_bytes(&damaged).is_ok_and(|program| run(program).is_ok()));
            }
        }
        assert!(refused > 0);
    }
}
