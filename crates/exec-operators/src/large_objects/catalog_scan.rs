//! The stored rows of system tables: pg_largeobject, pg_largeobject_metadata, and the comments in pg_description.

use base::Key;
use catalog::{DescriptorId, Snapshot, TableDescriptor};
use datum::{Batch, Datum, Result};
use exec_state::basics::error::out_of_memory;
use exec_state::node::pushdown::fold;
use exec_state::transaction::large_object_store::{Metadata, Part, next_entries, numbers};
use sql_eval::Expr;
use sql_eval::function::Comparison;
use txn::{ScanOptions, ScanStream};

use crate::{BoxOperator, Cx, Next, Operator, batch_bytes};

/// The id of pg_largeobject.
const CLASS: DescriptorId = DescriptorId(2613);

/// Adds the stored rows of a system table, if it has any, to those that are `computed`. `condition`: the filter above.
pub(crate) fn with_stored_rows<'p>(
    table: &TableDescriptor,
    condition: Option<&'p Expr>,
    computed: BoxOperator<'p>,
) -> BoxOperator<'p> {
    let part = match table.name.as_str() {
        "pg_largeobject_metadata" => Part::Metadata,
        "pg_largeobject" => Part::Pages,
        "pg_description" => Part::Comment,
        _ => return computed,
    };
    Box::new(CatalogScan { part, condition, computed: Some(computed), scan: None })
}

struct CatalogScan<'p> {
    part: Part,
    condition: Option<&'p Expr>,
    /// `None` after its last row.
    computed: Option<BoxOperator<'p>>,
    scan: Option<ScanStream>,
}

impl CatalogScan<'_> {
    fn start(&mut self, oid: Option<u32>, cx: &mut Cx<'_>) {
        let session = cx.session();
        let span =
            self.part.span(session.catalog.snapshot.large_object_storage(session.shared.database), oid);
        self.scan = Some(cx.tx.scan(span, ScanOptions { plain: true, ..ScanOptions::default() }));
    }

    async fn next_stored(&mut self, cx: &mut Cx<'_>) -> Result<Option<Batch>> {
        let Some(scan) = &mut self.scan else { return Ok(None) };
        while let Some(entries) = next_entries(&mut cx.tx, scan).await? {
            let mut batch = Batch::new(if self.part == Part::Comment { 4 } else { 3 });
            for (key, value) in entries {
                batch.push(row(self.part, &key, &value, &cx.session().catalog.snapshot)?);
            }
            if !batch.is_empty() {
                return Ok(Some(batch));
            }
        }
        self.scan = None;
        Ok(None)
    }

    /// A statement reads them once, because tools look into pg_description for each of their rows.
    async fn all_comments(&mut self, cx: &mut Cx<'_>) -> Result<Batch> {
        if let Some((known, _)) = &cx.state.catalog_scans.get_or_insert_default().object_comments {
            return Ok(known.clone());
        }
        self.start(None, cx);
        let mut all = Batch::new(4);
        while let Some(batch) = self.next_stored(cx).await? {
            (0..batch.len()).for_each(|at| all.push(batch.row(at).iter().cloned()));
        }
        let memory = cx.state.memory.reserve(batch_bytes(&all)).map_err(out_of_memory)?;
        cx.state.catalog_scans.get_or_insert_default().object_comments = Some((all.clone(), memory));
        Ok(all)
    }
}

impl Operator for CatalogScan<'_> {
    fn next<'a>(&'a mut self, cx: &'a mut Cx<'_>) -> Next<'a> {
        Box::pin(async move {
            if let Some(computed) = &mut self.computed {
                if let Some(batch) = computed.next(cx).await? {
                    return Ok(Some(batch));
                }
                self.computed = None;
                if self.part == Part::Comment {
                    return Ok(Some(self.all_comments(cx).await?).filter(|all| !all.is_empty()));
                }
                let condition = self.condition.map(|condition| fold(condition, &cx.eval())).transpose()?;
                self.start(condition.as_ref().and_then(required_oid), cx);
            }
            self.next_stored(cx).await
        })
    }
}

/// The OID that a folded condition requires in the first column.
fn required_oid(condition: &Expr) -> Option<u32> {
    match condition {
        Expr::And(parts) => parts.iter().find_map(required_oid),
        Expr::Call { function, args, .. } if function.comparison == Some(Comparison::Eq) => match &args[..] {
            [Expr::Column(0, _), Expr::Const(Datum::Oid(oid), _)]
            | [Expr::Const(Datum::Oid(oid), _), Expr::Column(0, _)] => Some(*oid),
            _ => None,
        },
        _ => None,
    }
}

fn row(part: Part, key: &Key, value: &[u8], catalog: &Snapshot) -> Result<Vec<Datum>> {
    let (oid, page) = numbers(key)?;
    Ok(match part {
        Part::Metadata => {
            let Metadata { owner, acl, .. } = Metadata::decode(oid, value)?;
            let acl = acl.map_or(Datum::Null, |acl| system_views::shown_acl(catalog, &acl));
            vec![Datum::Oid(oid), Datum::Oid(owner.0), acl]
        }
        Part::Pages => vec![Datum::Oid(oid), Datum::Int4(page.cast_signed()), Datum::bytea(value)],
        Part::Comment => {
            let text = Datum::text(String::from_utf8_lossy(value));
            vec![Datum::Oid(oid), Datum::Oid(CLASS.0), Datum::Int4(0), text]
        }
    })
}
