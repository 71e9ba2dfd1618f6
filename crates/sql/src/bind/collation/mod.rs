//! Collations: their names, and the step that applies them to what is bound.
//!
//! Binding itself only marks each COLLATE. When a statement or a stored expression is complete, [`Lowering`] derives the
//! collation of each part by PostgreSQL's rules, and rewrites whatever depends on one to work on
//! [collation keys](datum::collation::key). So the optimiser and the operators need not know collations. A statement
//! that has none skips this step.

mod derivation;
mod expressions;
mod relations;

use std::sync::Arc;

use base::map::HashMap;
use catalog::{CatalogView, CollationDescriptor, DescriptorId, TableDescriptor, system};
use datum::collation::{Collation, DEFAULT_OID};
use datum::error::sqlstate;
use datum::semantics::Semantics;
use datum::{ColumnType, Error, Result, Type};
use sql_eval::Expr;
use sql_eval::collation::calls;

use self::derivation::Derivation;
pub(super) use self::expressions::over_keys;
use super::Binder;
use super::ddl::full;
use crate::deparse::stored_id;
use crate::logical::{ColId, ColMeta, CteRel, Rel, same_expr};
use crate::parse::ast::{self, Name, Pos};

/// Derives and applies the collations of one statement or expression.
struct Lowering<'b> {
    catalog: &'b dyn CatalogView,
    /// See [`CatalogView::default_collation`].
    default: Option<Collation>,
    cols: &'b mut Vec<ColMeta>,
    ctes: &'b mut [CteRel],
    /// The columns that expressions compute. Those of tables have the collation of their type.
    computed: HashMap<ColId, Derivation>,
    /// Those of them that come out of a select list.
    projected: base::map::HashSet<ColId>,
    /// The columns of common table expressions, and of the recursive queries around the present place.
    cte_columns: HashMap<usize, Vec<Derivation>>,
    work_columns: HashMap<u32, relations::WorkColumns>,
    /// The volatile operand of the present CASE.
    operand: Derivation,
}

impl<'b> Lowering<'b> {
    fn new(catalog: &'b dyn CatalogView, cols: &'b mut Vec<ColMeta>, ctes: &'b mut [CteRel]) -> Lowering<'b> {
        Lowering {
            catalog,
            default: catalog.default_collation(),
            cols,
            ctes,
            computed: HashMap::default(),
            projected: Default::default(),
            cte_columns: HashMap::default(),
            work_columns: HashMap::default(),
            operand: Derivation::None,
        }
    }
}

impl Binder<'_> {
    /// A collation by name; `None` if there is none.
    pub(super) fn find_collation(&self, name: &[Name]) -> Result<Option<Arc<CollationDescriptor>>> {
        if let Some(found) = stored_id(name).and_then(|id| self.catalog.collation_by_id(id)) {
            return Ok(Some(found));
        }
        if let ([name], true) = (name, self.stored_text) {
            return Ok(self.catalog.collation(system::PG_CATALOG, name));
        }
        match self.look_up(name, |schema, name| self.catalog.collation(schema, name)) {
            Err(error) if error.code() == sqlstate::INVALID_SCHEMA_NAME => Ok(None),
            Ok(Some(found)) if name.len() == 1 && !self.hides_built_in(found.id, &found.owner) => {
                Ok(self.catalog.collation(system::PG_CATALOG, &found.name).or(Some(found)))
            }
            other => other,
        }
    }

    /// The same; 42704 if it is missing.
    pub(super) fn named_collation(&self, name: &[Name]) -> Result<Arc<CollationDescriptor>> {
        self.find_collation(name)?.ok_or_else(|| missing_collation(name))
    }

    /// The collation of a COLLATE clause. `None` where it has no effect: in what an earlier release has stored.
    pub(super) fn used_collation(&mut self, name: &[Name]) -> Result<Option<Collation>> {
        let found = self.named_collation(name)?;
        if self.semantics == Semantics::Legacy || self.views.ignores_collate {
            return Ok(None);
        }
        if found.schema != system::PG_CATALOG {
            self.note_object(found.id, name, false);
            self.note_chosen(found.id);
            self.depend_on_type(found.id);
        }
        match found.id.0 {
            DEFAULT_OID => Ok(self.catalog.default_collation().or(Collation::of_type(Type::Text))),
            _ => found.collation().map(Some),
        }
    }

    /// `type COLLATE name`
    pub(crate) fn with_collation(&mut self, ty: ColumnType, name: &[Name]) -> Result<ColumnType> {
        let pos = name.first().map_or(ast::NO_POS, |first| first.pos) as usize;
        match self.used_collation(name).map_err(|error| error.at(pos))? {
            None => Ok(ty),
            Some(_) if !ty.ty.is_collatable() => Err(not_collatable(ty.ty).at(pos)),
            collation => Ok(ty.collated(collation)),
        }
    }

    /// `inner COLLATE name`
    pub(super) fn collate(&mut self, inner: &ast::Expr, name: &[Name], pos: Pos) -> Result<Expr> {
        let value = self.expr(inner)?;
        let value = self.resolve_unknown(value)?;
        if !value.ty().is_collatable() {
            return Err(not_collatable(value.ty()).at(pos as usize));
        }
        Ok(match self.used_collation(name).map_err(|error| error.at(pos as usize))? {
            Some(collation) => calls::collated(value, collation, true),
            None => value,
        })
    }

    /// Notes whether the top of a bound expression brings a collation, or asks for one.
    pub(super) fn note_collation(&mut self, bound: &Expr) {
        self.names_collation = self.names_collation
            || ColumnType::from(bound.ty()).has_collations()
            || matches!(bound, Expr::Call { function, .. } if matches!(function.name, "collate" | "pg_collation_for"))
            || domain_collation(bound, self.catalog).is_some();
    }

    /// Whether something that is bound so far may have another collation than that of the database.
    pub(super) fn has_own_collations(&self) -> bool {
        self.names_collation || self.cols.iter().any(|column| column.ty.has_collations())
    }

    /// Whether the bytes of some text may not give its order.
    fn uses_collations(&self) -> bool {
        self.has_own_collations() || self.catalog.default_collation().is_some()
    }

    /// A value that takes the place of a column in an expression. It gets the collation of the column.
    pub(super) fn as_column(&self, value: Expr, column: ColumnType) -> Expr {
        if !column.ty.is_collatable() || !self.uses_collations() {
            return value;
        }
        match column.collation_in(self.catalog.default_collation()).or(Collation::of_type(column.ty)) {
            Some(collation) => calls::collated(value, collation, false),
            None => value,
        }
    }

    /// Applies the collations of a complete statement.
    pub(super) fn apply_collations(&mut self, rel: &mut Rel) -> Result<()> {
        if self.uses_collations() {
            let mut lowering = Lowering::new(self.catalog, &mut self.cols, &mut self.ctes);
            lowering.statement(rel)?;
            // The fields of a record variable get the collations of the result.
            for id in rel.cols() {
                let own = lowering.of_column(id).collation().filter(|own| !own.is_default());
                if own.is_some() {
                    let ty = &mut lowering.cols[id as usize].ty;
                    *ty = ty.collated(own.filter(|own| own.oid() != ty.ty.facts().collation));
                }
            }
        }
        Ok(())
    }

    /// Binds the query of a view. If its collations conflict, it is from a release that ignored COLLATE, because
    /// [`Binder::settle_collations`] refuses such a view. Then COLLATE still has no effect in it.
    pub(super) fn query_of_view(&mut self, query: &ast::Query) -> Result<Rel> {
        let bind = |binder: &mut Self| -> Result<Rel> {
            let mut rel = binder.query(query)?;
            binder.settle_unknown(&mut rel)?;
            Ok(rel)
        };
        let known = self.ctes.len();
        let rel = bind(self)?;
        if !self.names_collation || self.views.ignores_collate || !self.has_conflict(&rel) {
            return Ok(rel);
        }
        self.ctes.truncate(known);
        self.views.ignores_collate = true;
        let rel = bind(self);
        self.views.ignores_collate = false;
        rel
    }

    fn has_conflict(&self, rel: &Rel) -> bool {
        let (mut cols, mut ctes) = (self.cols.clone(), self.ctes.clone());
        let mut lowering = Lowering::new(self.catalog, &mut cols, &mut ctes);
        if let Err(error) = lowering.rel(&mut rel.clone()) {
            return matches!(error.code(), sqlstate::COLLATION_MISMATCH | sqlstate::INDETERMINATE_COLLATION);
        }
        rel.cols().into_iter().any(|id| matches!(lowering.of_column(id), Derivation::Conflict(..)))
    }

    /// What an item of ORDER BY sorts by. `USING ~<~` and `~>~` compare bytes in each collation.
    pub(super) fn sorted_value(&self, value: Expr, item: &ast::OrderItem) -> Expr {
        match Collation::of_type(Type::Name) {
            Some(bytes) if self.ignores_collation(&value, item) => calls::collated(value, bytes, false),
            _ => super::row_images::ordered_image(value, item),
        }
    }

    /// Whether an item of ORDER BY compares the bytes of a value that may have another order.
    pub(super) fn ignores_collation(&self, value: &Expr, item: &ast::OrderItem) -> bool {
        let is_bytewise = item.using.as_ref().is_some_and(|op| op.symbol.starts_with('~'));
        is_bytewise && value.ty().is_collatable() && self.uses_collations()
    }

    /// Gives the types of a query's columns their collations, for a table or a view with these columns. `unknown` is
    /// the message for a column that has none.
    pub(super) fn settle_collations(&mut self, rel: &Rel, unknown: fn(&ColMeta) -> String) -> Result<()> {
        if !self.uses_collations() {
            return Ok(());
        }
        let (mut cols, mut ctes) = (self.cols.clone(), self.ctes.clone());
        let mut lowering = Lowering::new(self.catalog, &mut cols, &mut ctes);
        lowering.statement(&mut rel.clone())?;
        for id in rel.cols() {
            let column = &mut self.cols[id as usize];
            if column.ty.ty.is_collatable() {
                let collation =
                    lowering.of_column(id).collation().ok_or_else(|| indeterminate(unknown(column)))?;
                let is_implied = collation.oid() == column.ty.ty.facts().collation;
                column.ty.collation = (!is_implied).then_some(collation);
            }
        }
        Ok(())
    }

    /// An expression that is evaluated by itself, over a row of these types, with its collations applied. It can still
    /// be turned into its text.
    pub(super) fn evaluated(&self, bound: Expr, row: impl IntoIterator<Item = ColumnType>) -> Result<Expr> {
        if !self.uses_collations() {
            return Ok(bound);
        }
        let (lowered, _) = Lowering::new(self.catalog, &mut columns(row), &mut []).expr(&bound)?;
        Ok(if same_expr(&lowered, &bound) { bound } else { calls::with_written(lowered, bound) })
    }

    /// Applies the collations within the arguments of CALL, and gives the procedure their collation.
    pub(super) fn collate_call(&self, args: &mut [Expr]) -> Result<()> {
        if !self.uses_collations() {
            return Ok(());
        }
        let (mut cols, mut ctes) = (Vec::new(), Vec::new());
        let mut lowering = Lowering::new(self.catalog, &mut cols, &mut ctes);
        let mut inputs = args.iter_mut().map(|arg| lowering.lower(arg)).collect::<Result<Vec<_>>>()?;
        lowering.pass_collation(sql_eval::routine::NAME, args, &mut inputs)
    }

    /// The collation of a key over a row of these types, unless it is [`Collation::of_type`]. 42P22 if it has none.
    pub(super) fn own_collation(
        &self,
        key: &Expr,
        row: impl IntoIterator<Item = ColumnType>,
    ) -> Result<Option<Collation>> {
        if !self.uses_collations() {
            return Ok(None);
        }
        let (_, derivation) = Lowering::new(self.catalog, &mut columns(row), &mut []).expr(key)?;
        if !key.ty().is_collatable() {
            return Ok(None);
        }
        let unknown = || indeterminate("could not determine which collation to use for index expression");
        let collation = derivation.collation().ok_or_else(unknown)?;
        let is_of_type = collation.oid() == key.ty().facts().collation;
        Ok(if is_of_type {
            ColumnType::from(key.ty()).collation_in(self.catalog.default_collation())
        } else {
            Some(collation)
        })
    }
}

/// The collation of a stored expression that is the key of an index, as [`catalog::KeyCollations`] has it.
///
/// # Errors
/// Those of binding, and 42P22 if it has none.
pub fn key_collation(
    text: &str,
    table: &TableDescriptor,
    catalog: &dyn CatalogView,
) -> Result<Option<Collation>> {
    super::table::alone(catalog, |binder| {
        let key = binder.stored(text, table)?;
        binder.own_collation(&key, column_types(table))
    })
}

/// Whether the column of a child table has the collation of its parent's. Earlier releases have not kept a parent's
/// `COLLATE "C"`, so a child may name what a parent leaves out, as long as the order is that of the bytes.
pub fn fits_parent(parent: ColumnType, child: ColumnType) -> bool {
    parent.collation_oid() == child.collation_oid()
        || (parent.collation.is_none() && child.collation.is_some_and(Collation::is_bytewise))
}

/// Whether a parent may have been declared with the collation of this child's column, by a release that did not keep
/// it. The child then gets the parent's, and this is the warning.
pub fn yields_to_parent(name: &str, parent: ColumnType, child: ColumnType) -> Option<Error> {
    let own = CollationDescriptor::predefined_by_id(DescriptorId(child.collation?.oid()))?;
    let differs_in_it = parent == child.collated(None) && !fits_parent(parent, child);
    differs_in_it.then(|| {
        let message =
            format!("column \"{name}\" gets the collation of its parent instead of \"{}\"", own.name);
        Error::new(sqlstate::WARNING, message)
    })
}

pub(super) fn column_types(table: &TableDescriptor) -> impl Iterator<Item = ColumnType> {
    table.columns.iter().map(|column| column.ty)
}

fn columns(row: impl IntoIterator<Item = ColumnType>) -> Vec<ColMeta> {
    row.into_iter().map(|ty| ColMeta { name: String::new(), ty, origin: None, fields: None }).collect()
}

/// The collation of the domain that a value is cast to.
fn domain_collation(cast: &Expr, catalog: &dyn CatalogView) -> Option<Collation> {
    let domain = sql_eval::domains::as_check_call(cast)?.to.named_domain()?;
    catalog.type_by_id(DescriptorId(domain))?.domain()?.base.collation
}

pub(super) fn missing_collation(name: &[Name]) -> Error {
    let message = format!("collation \"{}\" for encoding \"UTF8\" does not exist", full(name));
    Error::new(sqlstate::UNDEFINED_OBJECT, message)
}

pub(super) fn not_collatable(ty: Type) -> Error {
    Error::new(sqlstate::DATATYPE_MISMATCH, format!("collations are not supported by type {ty}"))
}

fn indeterminate(message: impl Into<String>) -> Error {
    Error::new(sqlstate::INDETERMINATE_COLLATION, message.into())
        .hint("Use the COLLATE clause to set the collation explicitly.")
}
