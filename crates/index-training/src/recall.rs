//! [`Probe`]: measures the recall of an index with the queries that an application would send, in one snapshot.
//!
//! Some rows of the table serve as targets. After their searches in the index, one scan finds the true neighbours of
//! all: only a row that is nearer than the last one of an answer can have been missed. So few rows travel.

use catalog::{IndexKeyKind, Snapshot};
use datum::error::sqlstate;
use datum::{Datum, Error, Result, Type};
use vector_codes::Metric;

use crate::policy::Candidate;
use crate::session::Maintenance;

/// With so many, a recall of 0.95 has a standard error of about 0.015.
const TARGETS: usize = 50;
/// Ten neighbours, and the target's own row, which does not count.
const ANSWER_ROWS: usize = 11;
/// If the answers have missed more rows than this, the result is only an upper bound.
const NEARER_ROWS_MAX: usize = 10_000;

/// The queries on the rows of one index.
pub(crate) struct Probe<'a> {
    session: &'a mut Maintenance,
    metric: Metric,
    /// With the schema of the extension, which is not in the search path.
    operator: String,
    ty: Type,
    /// The indexed expression, in parentheses.
    key: String,
    /// `FROM … WHERE …`, for the rows that the index has.
    rows: String,
}

impl<'a> Probe<'a> {
    pub(crate) async fn new(
        session: &'a mut Maintenance,
        catalog: &Snapshot,
        candidate: &Candidate<'_>,
    ) -> Result<Probe<'a>> {
        let (table, index) = (candidate.table, candidate.index);
        let ty = match index.keys.first().map(|key| &key.what) {
            Some(IndexKeyKind::Column(id)) => table.column_ordinal(*id).map(|at| table.columns[at].ty.ty),
            Some(IndexKeyKind::Expression(_, ty)) => Some(ty.ty),
            None => None,
        };
        let definition = format!(
            "SELECT pg_get_indexdef(indexrelid, 1, false), coalesce(pg_get_expr(indpred, indrelid), 'true') \
             FROM pg_index WHERE indexrelid = {}",
            index.oid.0
        );
        let found = session.query(&definition, Vec::new()).await?;
        let text = |at: usize| found.first()?.get(at)?.as_str();
        let (Some(ty), Some(key), Some(predicate)) = (ty, text(0), text(1)) else {
            return Err(Error::new(sqlstate::UNDEFINED_OBJECT, "the index does not exist"));
        };
        let rows = format!("FROM ONLY {} WHERE ({predicate})", crate::qualified(catalog, table, &table.name));
        let metric = candidate.cells.codebook.metric();
        let symbol = match metric {
            Metric::L2 => "<->",
            Metric::InnerProduct => "<#>",
            Metric::Cosine => "<=>",
            Metric::Hamming => "<~>",
        };
        let schema =
            catalog.extension(table.database, "vector").and_then(|it| catalog.schema_by_id(it.schema));
        let schema = sql::deparse::quote_identifier(schema.map_or("public", |schema| schema.name.as_str()));
        let operator = format!("OPERATOR({schema}.{symbol})");
        Ok(Probe { session, metric, operator, ty, key: format!("({key})"), rows })
    }

    /// The rows that a search can find.
    pub(crate) async fn count_rows(&mut self) -> Result<u64> {
        let counted =
            self.session.query(&format!("SELECT count(*) {}", self.rows_in_cells()), Vec::new()).await?;
        Ok(counted.first().and_then(|row| row.first()?.as_i64()).unwrap_or(0).cast_unsigned())
    }

    /// The share of the true neighbours that searches find. 1 if there are none.
    pub(crate) async fn recall(&mut self) -> Result<f64> {
        let search = format!("SELECT {} {} ORDER BY 1 LIMIT {ANSWER_ROWS}", self.distance("$1"), self.rows);
        let (mut answers, mut params) = (Vec::new(), Vec::new());
        let (mut columns, mut conditions) = (Vec::new(), Vec::new());
        for target in self.targets().await? {
            let answer = distances(&self.session.query(&search, vec![(self.ty, target.clone())]).await?, 0);
            let [_, .., last] = answer[..] else { continue };
            let distance = self.distance(&format!("${}", params.len() + 1));
            conditions.push(format!("{distance} < ${}", params.len() + 2));
            columns.push(distance);
            params.extend([(self.ty, target), (Type::Float8, Datum::Float8(last))]);
            answers.push(answer);
        }
        if answers.is_empty() {
            return Ok(1.0);
        }
        let (columns, conditions) = (columns.join(", "), conditions.join(" OR "));
        let scan = format!("SELECT {columns} {} AND ({conditions}) LIMIT {NEARER_ROWS_MAX}", self.rows);
        let nearer = self.session.query(&scan, params).await?;
        let (mut found, mut wanted) = (0, 0);
        for (at, answer) in answers.iter().enumerate() {
            // A row counts if it is as near as the last true neighbour.
            let bound = distances(&nearer, at).get(answer.len() - 1).copied().unwrap_or(f64::INFINITY);
            found += answer.iter().filter(|distance| **distance <= bound).count().saturating_sub(1);
            wanted += answer.len() - 1;
        }
        Ok(found as f64 / wanted as f64)
    }

    /// The vectors with the lowest hashes. Leaseholders can choose these, and most stay the same until the next
    /// measurement, so that a change of the result is seldom chance.
    async fn targets(&mut self) -> Result<Vec<Datum>> {
        let all = format!("SELECT {} {}", self.key, self.rows_in_cells());
        let (hash, params) = if self.metric == Metric::Hamming {
            (format!("hashint8(crc32c(bit_send({})))", self.key), Vec::new())
        } else {
            // The distance from any one vector stands for the elements.
            let any =
                self.session.query(&format!("{all} LIMIT 1"), Vec::new()).await?.into_iter().flatten().next();
            let Some(any) = any else { return Ok(Vec::new()) };
            (format!("hashfloat8({})", self.distance("$1")), vec![(self.ty, any)])
        };
        let chosen = self.session.query(&format!("{all} ORDER BY {hash} LIMIT {TARGETS}"), params).await?;
        Ok(chosen.into_iter().flatten().collect())
    }

    /// Without NULL, and without the zero vector whose cosine distance is NaN.
    fn rows_in_cells(&self) -> String {
        format!("{} AND {} < 'Infinity'", self.rows, self.distance(&self.key))
    }

    fn distance(&self, to: &str) -> String {
        format!("({} {} {to})", self.key, self.operator)
    }
}

/// The numbers of a column, ascending.
fn distances(rows: &[Vec<Datum>], column: usize) -> Vec<f64> {
    let mut all: Vec<f64> =
        rows.iter().filter_map(|row| row.get(column)?.as_f64()).filter(|it| !it.is_nan()).collect();
    all.sort_by(f64::total_cmp);
    all
}
