//! [`RowMapper`]: computes the rows of a table that is rewritten.

use std::sync::Arc;

use catalog::TableDescriptor;
use datum::{Datum, Result};
use exec_operators::dml::existing_rows::contains_nulls;
use exec_operators::{AsOwner, Cx, eval_rows};
use sql_eval::Expr;

/// Turns old rows into rows of a table in another format.
pub struct RowMapper {
    table: Arc<TableDescriptor>,
    values: Vec<Option<Expr>>,
    generated: Vec<(usize, Expr)>,
}

impl RowMapper {
    /// Each value is an expression over the old row (`None`: a new hidden key). Generated columns are computed again.
    pub fn new(table: &Arc<TableDescriptor>, values: Vec<Option<Expr>>, cx: &Cx<'_>) -> Result<RowMapper> {
        let generated = sql::bind_generated(table, &cx.session().catalog)?;
        Ok(RowMapper { table: table.clone(), values, generated })
    }

    /// Fills `rows`, which is empty. After an error its length is the position of the input that has failed.
    pub async fn map(&self, inputs: &[&[Datum]], rows: &mut Vec<Vec<Datum>>, cx: &mut Cx<'_>) -> Result<()> {
        let (session, node) = (cx.session().clone(), cx.node);
        let taking = session.take_values_ahead(self.values.iter().flatten(), inputs.len());
        if let Some(taking) = taking {
            taking.await?;
        }
        eval_rows(cx, |eval| {
            while let Some(input) = inputs.get(rows.len()) {
                let mut row = Vec::with_capacity(self.values.len());
                for value in &self.values {
                    row.push(match value {
                        Some(expr) => expr.eval(input, eval)?,
                        None => Datum::Int8(node.next_rowid()),
                    });
                }
                session.row_done();
                rows.push(row);
            }
            Ok(())
        })
        .await?;
        if !self.generated.is_empty() {
            self.generate(rows, cx).await?;
        }
        let null_in = |row: &Vec<Datum>| {
            self.table.columns.iter().zip(row).position(|(column, value)| value.is_null() && !column.nullable)
        };
        let found = rows.iter().enumerate().find_map(|(at, row)| Some((at, null_in(row)?)));
        let Some((at, column)) = found else { return Ok(()) };
        rows.truncate(at);
        Err(contains_nulls(&self.table, &self.table.columns[column].name, cx))
    }

    /// Computes the generated columns as the owner, who has chosen their expressions. After an error, `rows` ends before
    /// the row that has failed.
    async fn generate(&self, rows: &mut Vec<Vec<Datum>>, cx: &mut Cx<'_>) -> Result<()> {
        let mut owner = AsOwner::restricted(&self.table, cx);
        let session = owner.cx().session().clone();
        let mut done: usize = 0;
        let computed = eval_rows(owner.cx(), |eval| {
            while let Some(row) = rows.get_mut(done) {
                for (at, expr) in &self.generated {
                    let value = expr.eval(row, eval)?;
                    row[*at] = value;
                }
                session.row_done();
                done += 1;
            }
            Ok(())
        })
        .await;
        rows.truncate(done);
        computed
    }
}
