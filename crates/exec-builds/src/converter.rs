//! [`Converter`]: turns stored rows into the entries of a target, where that needs no session.
//!
//! It decodes only the columns that it needs, into one row that it reuses, and may run in any thread. Its entries are
//! those of [`Task::entries`](crate::task::Task::entries), which also words the error if it gives up (IB3).

use std::collections::BTreeSet;
use std::sync::Arc;

use base::Key;
use bytes::Bytes;
use catalog::{Generated, IndexId, TableLayout};
use datum::row::Decoder;
use datum::{Datum, RowLayout};
use sql_eval::{EvalContext, Expr};
use txn::{Entries, WantedValues};
use vector_codes::Codebook;

pub(super) struct Converter {
    decoder: Decoder,
    targets: Vec<Target>,
}

/// One index that gets entries.
struct Target {
    /// Over the stored row, followed by the values of `computed`.
    layout: Arc<RowLayout>,
    computed: Vec<Expr>,
    /// Gives the last computed value its cell and its code, which follow it.
    codebook: Option<Arc<Codebook>>,
    predicate: Option<Expr>,
    /// The positions in that longer row which must have a value.
    not_null: Vec<usize>,
    xmin: Option<u32>,
}

impl Converter {
    /// For these secondary indexes of a table. `None` if one of them is inverted, or needs a session.
    pub fn for_indexes(table: &TableLayout, ids: &[IndexId]) -> Option<Converter> {
        let target = |id: &IndexId| {
            table.index(*id).map(|index| Target {
                layout: index.layout.clone(),
                computed: index.exprs.clone(),
                codebook: index.codebook.clone(),
                predicate: index.predicate.clone(),
                not_null: Vec::new(),
                xmin: None,
            })
        };
        Converter::new(&table.primary, ids.iter().map(target).collect::<Option<_>>()?)
    }

    /// For the rows of `new`, whose columns have these values over a row of `old`.
    pub fn for_rewrite(
        old: &TableLayout,
        new: &TableLayout,
        values: Vec<Option<Expr>>,
        xmin: Option<u32>,
    ) -> Option<Converter> {
        let mut computed = Vec::new();
        let mut positions: Vec<u32> = Vec::new();
        let mut not_null = Vec::new();
        for (value, column) in values.into_iter().zip(&new.table.columns) {
            let position = match value? {
                _ if matches!(column.generated, Generated::Stored { .. }) => return None,
                Expr::Column(position, _) => position,
                value => {
                    computed.push(value);
                    old.primary.width + computed.len() as u32 - 1
                }
            };
            positions.push(position);
            not_null.extend((!column.nullable).then_some(position as usize));
        }
        let mut layout = RowLayout::clone(&new.primary);
        let of_key = layout.key.iter_mut().map(|column| &mut column.ordinal);
        for ordinal in of_key.chain(layout.value.iter_mut().map(|column| &mut column.ordinal)) {
            *ordinal = *positions.get(*ordinal as usize)?;
        }
        let target =
            Target { layout: Arc::new(layout), computed, codebook: None, predicate: None, not_null, xmin };
        Converter::new(&old.primary, vec![target])
    }

    fn new(source: &RowLayout, targets: Vec<Target>) -> Option<Converter> {
        let mut needed: BTreeSet<u32> = BTreeSet::new();
        for target in &targets {
            for expr in target.computed.iter().chain(&target.predicate) {
                if !expr.is_immutable() || expr.calls_routine() {
                    return None;
                }
                needed.extend(expr.columns());
            }
            needed.extend(target.layout.key.iter().map(|column| column.ordinal));
            needed.extend(target.layout.value.iter().map(|column| column.ordinal));
        }
        let decoder =
            source.decoder_into(source.width as usize, |column| needed.contains(&column).then_some(column));
        Some(Converter { decoder, targets })
    }

    /// The large values that it reads in rows with this layout.
    pub fn wanted(&self, source: &RowLayout) -> WantedValues {
        WantedValues::new(source, |column| self.decoder.needs_column(column), &[])
    }

    /// The entries of these rows. `None` after any error.
    pub fn convert(&self, rows: &[(Key, Bytes)]) -> Option<Entries> {
        let eval = EvalContext::none();
        let width = self.decoder.width();
        let mut row = vec![Datum::Null; width];
        let mut entries = Entries::default();
        let mut encoded = Vec::new();
        for (key, value) in rows {
            self.decoder.decode_over(key.as_bytes(), value, &mut row).ok()?;
            for target in &self.targets {
                if let Some(predicate) = &target.predicate
                    && !predicate.eval_bool(&row, &eval).ok()?
                {
                    continue;
                }
                for expr in &target.computed {
                    let value = expr.eval(&row, &eval).ok()?;
                    row.push(value);
                }
                if let Some(codebook) = &target.codebook {
                    catalog::push_cell_and_code(codebook, &mut row).ok()?;
                }
                if target.not_null.iter().any(|position| row[*position].is_null()) {
                    return None;
                }
                encoded.clear();
                target.layout.encode_key_into(&row, &mut encoded).ok()?;
                let key_len = encoded.len();
                target.layout.encode_value_into(&row, &mut encoded).ok()?;
                if let Some(xmin) = target.xmin {
                    target.layout.append_to_value(catalog::XMIN_ID, &Datum::Oid(xmin), &mut encoded);
                }
                entries.push(&encoded[..key_len], &encoded[key_len..]);
                row.truncate(width);
            }
        }
        Some(entries)
    }
}
