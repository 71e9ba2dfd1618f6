//! The binder: names to columns, types, overloads and coercions as PostgreSQL's parse analysis does it.
//!
//! `statement` takes each kind of statement to its part. `query`, `from`, `dml` and `expr` make the logical tree
//! ([`crate::logical`]): `scope` finds columns, `coerce` and `call` hold the rules of types and overloads. `ddl` describes
//! what CREATE, ALTER and DROP ask for. `table` binds expressions that the catalog keeps: defaults, checks, index keys.
//!
//! A subquery in an expression becomes a column: its tree waits in the level's `pending` list and is put on the
//! relation (as an Apply) before the clause that reads the column.

mod aggregate;
mod assign;
mod base_casts;
mod bound;
mod by_row;
mod call;
mod cast_call;
mod catalog_types;
mod cluster_settings;
mod coerce;
pub(crate) mod collation;
mod compatibility;
mod composite;
mod conditional_subqueries;
mod copy;
pub(crate) mod ctid;
pub(crate) mod current_of;
mod ddl;
pub(crate) mod declared_types;
mod definition;
mod definition_literals;
mod dml;
mod domain_overloads;
pub(crate) mod duplicates;
mod errors;
pub(crate) mod exactly_once;
mod explain;
mod expr;
pub(crate) mod extension;
mod from;
mod hypothetical;
mod inlining;
mod jobs;
mod join;
pub(crate) mod literals;
pub(crate) mod locking;
mod members;
mod merge;
pub(crate) mod messages;
mod mistakes;
mod named_arguments;
pub(crate) mod nested;
mod order_keys;
mod padding;
pub(crate) mod past_lookups;
pub(crate) mod plan_pins;
mod polymorphic_domains;
mod populate;
mod prepare;
mod query;
mod ranges;
mod recent;
mod repeated_subqueries;
pub(crate) mod replication;
mod result_types;
pub(crate) mod routine_body;
pub(crate) mod routine_call;
mod routine_overloads;
mod row_images;
mod row_security;
mod sample;
pub(crate) mod scope;
pub(crate) mod semantics;
pub(crate) mod set_functions;
mod sql_json;
pub(crate) mod statement;
pub(crate) mod statistics;
pub(crate) mod stored;
pub(crate) mod system_time;
pub(crate) mod table;
pub(crate) mod table_oid;
mod text_search;
pub(crate) mod trigger;
mod types;
pub(crate) mod user_aggregate;
pub(crate) mod user_casts;
mod user_operators;
pub(crate) mod uses;
pub(crate) mod variables;
mod view_text;
mod window;
pub(crate) mod writable;
mod xmin;

pub(crate) use bound::Bound;
pub use ddl::comparable as keys_comparable;
pub use ddl::index_key_name;
pub use ddl::routine_names::routine_of_text;
pub use ddl::{exclusion_operator, retype_index};
pub use types::type_of_text;
pub use view_text::{PolicyText, Renaming, ViewText};

use std::sync::Arc;

use catalog::access::Privileges;
use catalog::{CatalogView, DescriptorId, SchemaDescriptor, TableDescriptor};
use coerce::Coercion;
use datum::error::sqlstate;
use datum::semantics::Semantics;
use datum::{ColumnType, Error, Result, Type};
use scope::{Clause, Level, PendingSubquery};
use smol_str::SmolStr;
use sql_eval::Expr;

use self::errors::missing_schema;
use crate::logical::{ApplyUse, ColId, ColMeta, CteRel, Rel};
use crate::parse::ast::{self, Name, Pos};
use crate::parse::{Parsed, to_characters};
use crate::{BindContext, ExecuteArgs};

/// A common table expression in scope.
#[derive(Clone, Debug)]
pub(crate) struct CteEntry {
    pub(crate) name: SmolStr,
    pub(crate) columns: Vec<(String, ColumnType)>,
    pub(crate) kind: CteKind,
}

/// What a reference to it reads.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum CteKind {
    /// Rows of `Binder::ctes`.
    Scan(usize),
    /// Data modification without RETURNING: it may not be read.
    Silent,
    /// The rows of the last iteration of a recursive query.
    /// The second field counts the columns of SEARCH and CYCLE at the end, which `*` leaves out.
    Work(u32, usize),
}

pub(crate) struct Binder<'a> {
    pub(crate) catalog: &'a dyn CatalogView,
    pub(crate) ctx: &'a BindContext<'a>,
    pub(crate) cols: Vec<ColMeta>,
    pub(crate) params: Vec<Option<Type>>,
    /// Parameters that are text only because they are fields of ROW(…).
    pub(crate) row_params: Vec<u32>,
    /// See [`Parsed::declare_param`].
    pub(crate) param_domains: Vec<(u32, i32)>,
    pub(crate) levels: Vec<Level>,
    /// Column references with their places, for messages.
    pub(crate) seen: Vec<(ColId, Pos)>,
    /// Names can refer to LATERAL items.
    pub(crate) lateral: bool,
    /// Items of FROM that a subquery without LATERAL cannot see: for messages.
    pub(crate) masked: Vec<scope::ScopeItem>,
    pub(crate) cte_scope: Vec<CteEntry>,
    pub(crate) ctes: Vec<CteRel>,
    pub(crate) next_work: u32,
    pub(crate) depends: Vec<(DescriptorId, u64)>,
    pub(crate) writes: bool,
    /// First column id and table of each scan.
    pub(crate) scans: Vec<(ColId, Arc<TableDescriptor>)>,
    /// The search path while a view is bound; else `None`, and the session's applies.
    pub(crate) path: Option<Vec<Arc<SchemaDescriptor>>>,
    /// The statement's text.
    pub(crate) source: Arc<str>,
    /// The next SELECT may have an INTO.
    pub(crate) allow_into: bool,
    /// The address of the query of the innermost EXISTS that is being bound, or 0.
    pub(crate) exists_query: usize,
    /// What is bound is kept in the catalog as text: see [`Binder::find_type`].
    pub(crate) stored_text: bool,
    /// The statement is DDL, so it may come from a dump.
    is_ddl: bool,
    /// The stored view, policy or standard body whose text is being bound.
    definition: Option<Box<definition::Definition>>,
    /// See [`nested::RoutineNames::is_before_version_9`].
    is_before_version_9: bool,
    /// See [`crate::statement::CreateTable::own_names`].
    new_relations: Vec<String>,
    /// The meaning of what is bound now.
    pub(crate) semantics: Semantics,
    /// Collects what the text names, if the caller needs that.
    pub(crate) mentions: Option<Box<view_text::Mentions>>,
    /// What the statement needs privileges for.
    pub(crate) uses: uses::Uses,
    pub(crate) views: ViewState,
    /// The calls of [`Binder::repeating`] so far.
    repetitions: u64,
    pub(crate) policies: PolicyState,
    pub(crate) routine: RoutineState<'a>,
    /// An expression has a collation that no column shows: see [`Binder::uses_collations`].
    pub(crate) names_collation: bool,
    xmin: xmin::XminState,
}

/// The views that the statement reads or writes.
#[derive(Default)]
pub(crate) struct ViewState {
    /// How many views are being bound, one inside the other.
    depth: u32,
    /// The depth of their syntax trees, added up.
    levels: u32,
    /// How many views have been replaced by their queries.
    count: u32,
    /// Columns of written views that stand for expressions.
    computed: Vec<writable::ComputedColumn>,
    /// The operations of the MERGE whose target is being looked up.
    merge_events: Vec<catalog::TriggerEvent>,
    /// See [`Binder::query_of_view`].
    ignores_collate: bool,
    /// The version that has created the innermost of them.
    compatibility: Option<catalog::Compatibility>,
}

/// Whose policies and privileges apply, and which policies are being bound.
#[derive(Default)]
pub(crate) struct PolicyState {
    /// The owner of the view that is being bound. Its rights apply instead of the current user's.
    view_owner: Option<DescriptorId>,
    /// For scans inside of views: the first column, and the owner of the view.
    scan_owners: Vec<(ColId, DescriptorId)>,
    /// The tables whose policies are being bound.
    tables: Vec<DescriptorId>,
}

/// What a routine or a trigger gives to the text that is bound.
#[derive(Default)]
pub(crate) struct RoutineState<'a> {
    /// The variables of the routine that the statement is part of.
    variables: Option<&'a dyn variables::Variables>,
    /// In the WHEN of a trigger: the first column of OLD and of NEW, each with the column for the whole row.
    whole_rows: Vec<(ColId, ColId)>,
    /// See [`nested::RoutineNames::inlines`].
    inlines: bool,
}

impl<'a> Binder<'a> {
    pub(crate) fn new(
        catalog: &'a dyn CatalogView,
        ctx: &'a BindContext<'a>,
        source: Arc<str>,
    ) -> Binder<'a> {
        Binder {
            catalog,
            ctx,
            cols: Vec::new(),
            params: ctx.params.to_vec(),
            row_params: Vec::new(),
            param_domains: Vec::new(),
            levels: Vec::new(),
            seen: Vec::new(),
            lateral: false,
            masked: Vec::new(),
            cte_scope: Vec::new(),
            ctes: Vec::new(),
            next_work: 0,
            depends: Vec::new(),
            writes: false,
            scans: Vec::new(),
            path: None,
            source,
            allow_into: false,
            exists_query: 0,
            stored_text: false,
            is_ddl: false,
            definition: None,
            is_before_version_9: false,
            new_relations: Vec::new(),
            semantics: ctx.session.semantics(),
            mentions: None,
            uses: uses::Uses::default(),
            views: ViewState::default(),
            repetitions: 0,
            policies: PolicyState::default(),
            routine: RoutineState::default(),
            names_collation: false,
            xmin: xmin::XminState::default(),
        }
    }

    /// A new column.
    pub(crate) fn new_col(&mut self, name: impl Into<String>, ty: ColumnType) -> ColId {
        self.cols.push(ColMeta { name: name.into(), ty, origin: None, fields: None });
        (self.cols.len() - 1) as ColId
    }

    /// Gives a column the origin and record fields of another one: it has the same values under a new id.
    pub(crate) fn copy_origin(&mut self, from: ColId, to: ColId) {
        let (origin, fields) = (self.cols[from as usize].origin, self.cols[from as usize].fields.clone());
        let to = &mut self.cols[to as usize];
        (to.origin, to.fields) = (origin, fields);
    }

    /// A new column for the value of an expression. It takes over the origin and record fields, if the value has any.
    pub(crate) fn column_for(&mut self, name: impl Into<String>, value: &Expr) -> ColId {
        let id = self.new_col(name, self.column_type(value));
        match value {
            Expr::Column(source, _) => self.copy_origin(*source, id),
            value if value.ty() == Type::Record => self.cols[id as usize].fields = self.fields_of(value),
            _ => {}
        }
        id
    }

    /// New columns for the columns of a table.
    pub(crate) fn table_cols(&mut self, table: &Arc<TableDescriptor>) -> Vec<ColId> {
        let start = self.cols.len() as ColId;
        for column in &table.columns {
            let origin = column.is_addressable().then_some((table.id, column.id));
            self.cols.push(ColMeta { name: column.name.clone(), ty: column.ty, origin, fields: None });
        }
        (start..start + table.columns.len() as ColId).collect()
    }

    /// Gives a parameter a type.
    pub(crate) fn set_param(&mut self, index: u32, ty: Type) {
        let index = index as usize;
        if self.params.len() <= index {
            self.params.resize(index + 1, None);
        }
        if self.params[index].is_none() || self.params[index] == Some(Type::Unknown) {
            self.params[index] = Some(ty);
        }
    }

    pub(crate) fn level(&mut self) -> &mut Level {
        if self.levels.is_empty() {
            self.levels.push(Level::new());
        }
        let last = self.levels.len() - 1;
        &mut self.levels[last]
    }

    /// Binds with a clause set, and puts it back.
    pub(crate) fn in_clause<T>(
        &mut self,
        clause: Clause,
        f: impl FnOnce(&mut Self) -> Result<T>,
    ) -> Result<T> {
        let before = std::mem::replace(&mut self.level().clause, clause);
        let out = f(self);
        self.level().clause = before;
        out
    }

    /// Attaches the pending subqueries to a relation.
    pub(crate) fn attach(&mut self, rel: Rel) -> Rel {
        let pending = std::mem::take(&mut self.level().pending);
        attach_all(rel, pending)
    }

    pub(crate) fn depend(&mut self, table: &TableDescriptor) {
        if !self.depends.iter().any(|(id, _)| *id == table.id) {
            self.depends.push((table.id, table.version));
        }
    }

    pub(crate) fn search_path(&self) -> Vec<Arc<SchemaDescriptor>> {
        match &self.path {
            Some(path) => path.clone(),
            None => self.catalog.search_path(),
        }
    }

    /// Splits a qualified name into schema and name; a database in front must be the present one.
    pub(crate) fn split_name<'n>(&self, name: &'n [Name]) -> Result<(Option<&'n Name>, &'n Name)> {
        match name {
            [name] => Ok((None, name)),
            [schema, name] => Ok((Some(schema), name)),
            [database, schema, name] => {
                let current = self.catalog.current_database();
                if self.catalog.database(database).is_none_or(|d| d.id != current) {
                    let full = [database, schema, name].map(|n| n.text.as_str()).join(".");
                    return Err(Error::new(
                        sqlstate::FEATURE_NOT_SUPPORTED,
                        format!("cross-database references are not implemented: \"{full}\""),
                    )
                    .at(database.pos as usize));
                }
                Ok((Some(schema), name))
            }
            _ => Err(Error::new(
                sqlstate::SYNTAX_ERROR,
                format!("improper qualified name (too many dotted names): {}", ddl::full(name)),
            )
            .at(name.first().map_or(0, |n| n.pos) as usize)),
        }
    }

    /// Finds something in the schema named or along the search path.
    pub(crate) fn look_up<T>(
        &self,
        name: &[Name],
        find: impl Fn(DescriptorId, &str) -> Option<T>,
    ) -> Result<Option<T>> {
        let (schema, name) = self.split_name(name)?;
        match schema {
            Some(schema) => match self.catalog.schema(schema) {
                Some(found) => {
                    // The names in stored text were checked when it was written.
                    let is_written_now =
                        self.path.is_none() && !self.stored_text && found.temporary.is_none();
                    if let Some(rights) = self.catalog.rights().filter(|_| is_written_now) {
                        rights.require(found.id, Privileges::USAGE).map_err(|e| e.at(schema.pos as usize))?;
                    }
                    Ok(find(found.id, name))
                }
                None => Err(missing_schema(&schema.text).at(schema.pos as usize)),
            },
            None => Ok(self.search_path().iter().find_map(|s| find(s.id, name))),
        }
    }

    /// A relation: table, view, virtual table.
    pub(crate) fn find_table(&self, name: &[Name]) -> Result<Option<Arc<TableDescriptor>>> {
        // A schema that is missing makes the relation missing, as PostgreSQL reports it in queries.
        match self.look_up(name, |schema, name| self.table_in_version(schema, name)) {
            Err(e) if e.code() == sqlstate::INVALID_SCHEMA_NAME => Ok(None),
            Ok(Some(found)) => Ok(self.hidden_system_table(&found, name).or(Some(found))),
            other => other,
        }
    }

    /// The same; 42P01 if it is missing.
    pub(crate) fn table(&mut self, name: &[Name]) -> Result<Arc<TableDescriptor>> {
        match self.find_table(name)? {
            Some(table) => {
                self.depend(&table);
                Ok(table)
            }
            None => Err(missing_relation(name)),
        }
    }

    /// A type as written.
    pub(crate) fn type_of(&mut self, ty: &ast::TypeName) -> Result<ColumnType> {
        let resolved = self.resolve_type(ty)?;
        ty.collation.as_ref().map_or(Ok(resolved), |name| self.with_collation(resolved, name))
    }
}

/// `relation "s.t" does not exist`
pub(crate) fn missing_relation(name: &[Name]) -> Error {
    Error::new(sqlstate::UNDEFINED_TABLE, format!("relation \"{}\" does not exist", ddl::full(name)))
        .at(name.first().map_or(ast::NO_POS, |n| n.pos) as usize)
}

/// The most subqueries of one query, and items of one FROM. Each makes the tree one level deeper, and `drop` recurses.
const CHAIN_MAX: usize = 20_000;

pub(crate) fn attach_all(mut rel: Rel, pending: Vec<PendingSubquery>) -> Rel {
    if pending.len() > CHAIN_MAX {
        base::interrupt::stop(base::interrupt::Interrupt::TooDeep);
    }
    for PendingSubquery { inner, kind } in pending {
        rel = Rel::Apply { input: Box::new(rel), inner: Box::new(inner), kind };
    }
    rel
}

/// Takes the subqueries that give these columns, and those that they need in turn. `used` grows by what they read.
pub(crate) fn take_needed(pending: &mut Vec<PendingSubquery>, used: &mut Vec<ColId>) -> Vec<PendingSubquery> {
    let mut taken = Vec::new();
    while let Some(at) = pending.iter().rposition(|p| apply_out(&p.kind).is_some_and(|id| used.contains(&id)))
    {
        let subquery = pending.remove(at);
        used.extend(subquery.reads());
        taken.push(subquery);
    }
    taken.reverse();
    taken
}

/// The column that an Apply appends.
pub(crate) fn apply_out(kind: &ApplyUse) -> Option<ColId> {
    match kind {
        ApplyUse::Scalar(id)
        | ApplyUse::Exists(id)
        | ApplyUse::Any { out: id, .. }
        | ApplyUse::Lazy { out: id, .. }
        | ApplyUse::Array(id, _) => Some(*id),
        ApplyUse::Lateral { .. } => None,
    }
}

pub(crate) fn statement(
    parsed: &Parsed,
    catalog: &dyn CatalogView,
    ctx: &BindContext<'_>,
    variables: Option<&dyn variables::Variables>,
) -> Result<(Bound, uses::Uses)> {
    let mut binder = Binder::new(catalog, ctx, parsed.source.clone());
    binder.routine.variables = variables;
    binder.xmin = xmin::XminState::of(parsed.text());
    binder.param_domains.clone_from(&parsed.param_domains);
    let bound =
        binder.bind_statement(&parsed.statement, parsed).map_err(|e| to_characters(e, &parsed.source))?;
    Ok((bound, binder.finish_uses()))
}

pub(crate) fn execute_arguments(
    args: &ExecuteArgs,
    name: &str,
    types: &[Type],
    catalog: &dyn CatalogView,
    ctx: &BindContext<'_>,
) -> Result<Vec<Expr>> {
    if args.args.len() != types.len() {
        return Err(Error::new(
            sqlstate::SYNTAX_ERROR,
            format!("wrong number of parameters for prepared statement \"{name}\""),
        )
        .detail(format!("Expected {} parameters but got {}.", types.len(), args.args.len())));
    }
    let mut binder = Binder::new(catalog, ctx, args.source.clone());
    binder.level().clause = Clause::Execute;
    args.args
        .iter()
        .zip(types)
        .enumerate()
        .map(|(i, (arg, ty))| {
            let bound = binder.expr(arg)?;
            let from = bound.ty();
            match binder.try_coerce(bound, arg.pos, ColumnType::plain(*ty), Coercion::Assignment)? {
                Some(found) => binder.evaluated(found, []),
                None => Err(Error::new(
                    sqlstate::DATATYPE_MISMATCH,
                    format!(
                        "parameter ${} of type {from} cannot be coerced to the expected type {ty}",
                        i + 1
                    ),
                )
                .hint("You will need to rewrite or cast the expression.")
                .at(arg.pos as usize)),
            }
        })
        .collect::<Result<Vec<Expr>>>()
        .map_err(|e| to_characters(e, &args.source))
}
