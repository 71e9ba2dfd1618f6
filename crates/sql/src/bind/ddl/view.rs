//! CREATE VIEW: its columns, and the text that the catalog keeps.

use catalog::{AUDIT_LOG, CHECK_OPTION, SECURITY_BARRIER, SECURITY_INVOKER, SESSION_SCHEMA, option_flag};
use datum::error::sqlstate;
use datum::{ColumnType, Error, Result};

use crate::bind::Binder;
use crate::bind::errors::duplicate_column;
use crate::bind::view_text::Mentions;
use crate::deparse::quote_identifier;
use crate::parse::ast::{self, NO_POS, Name};
use crate::statement::{CreateView, Statement};

impl Binder<'_> {
    pub(crate) fn create_view(&mut self, create: &ast::CreateView) -> Result<Statement> {
        let mut name = self.new_name(&create.name, create.temporary)?;
        let options: Vec<&str> = create.options.iter().map(|(name, _)| name.as_str()).collect();
        self.check_view_options(&options)?;
        let recursive =
            create.name.last().filter(|_| create.recursive).map(|name| RecursiveView { name, create });
        self.mentions = Some(Box::default());
        let bound = match &recursive {
            Some(view) => self.query(&view.query()),
            None => self.query(&create.query),
        };
        let mentions = self.mentions.take().unwrap_or_default();
        let mut rel = bound?;
        self.settle_unknown(&mut rel)?;
        self.settle_collations(&rel, |column| {
            format!("could not determine which collation to use for view column \"{}\"", column.name)
        })?;
        let becomes_temporary = name.schema != SESSION_SCHEMA && self.reads_temporary_relation(&mentions);
        if becomes_temporary {
            name = self.new_name(&create.name[create.name.len() - 1..], true)?;
        }
        let temporary = name.schema == SESSION_SCHEMA;
        if self.ctes.iter().any(|cte| cte.writes) {
            return Err(Error::new(
                sqlstate::FEATURE_NOT_SUPPORTED,
                "views must not contain data-modifying statements in WITH",
            ));
        }
        if create.options.iter().any(|(name, _)| name == CHECK_OPTION) {
            crate::bind::writable::allow_check_option(
                recursive.as_ref().map(RecursiveView::query).as_ref().unwrap_or(&create.query),
            )?;
        }
        let cols = rel.cols();
        if create.columns.len() > cols.len() {
            return Err(Error::new(
                sqlstate::SYNTAX_ERROR,
                "CREATE VIEW specifies more column names than columns",
            ));
        }
        let mut columns: Vec<(String, ColumnType)> = Vec::with_capacity(cols.len());
        for (i, id) in cols.iter().enumerate() {
            let meta = &self.cols[*id as usize];
            let column = create.columns.get(i).map_or_else(|| meta.name.clone(), |n| n.text.to_string());
            if columns.iter().any(|c| c.0 == column) {
                return Err(duplicate_column(&column));
            }
            if meta.ty.ty.innermost() == datum::builtin::cstring::TYPE {
                let message = format!("column \"{column}\" has pseudo-type cstring");
                return Err(Error::new(sqlstate::INVALID_TABLE_DEFINITION, message));
            }
            self.require_catalog_type(meta.ty.ty)?;
            columns.push((column, meta.ty));
        }
        // The text of the query, from WITH or SELECT on.
        let start = create.query.with.as_ref().map_or(create.query.pos as usize, |_| {
            let before = self.source.get(..create.query.pos as usize).unwrap_or("");
            with_start(before)
        });
        let end = (create.query.end as usize).min(self.source.len());
        // The search path of a permanent view has no temporary schema: a temporary table of the same name must not
        // replace a table that the view reads.
        let path = self.search_path();
        let kept: Vec<_> = path.into_iter().filter(|s| temporary || s.temporary.is_none()).collect();
        let search_path = kept.iter().map(|s| s.name.clone()).collect();
        // An object that is created later in an earlier schema of the path must not replace one either.
        let with_schema = |id| self.name_to_store(id, &kept);
        let text = mentions.qualified(&self.source, start.min(end)..end, &with_schema)?.trim().to_owned();
        let text = self.compatibility().mark(&recursive.map(|view| view.text(&text)).unwrap_or(text));
        let depends_on = self.depends.iter().map(|d| d.0).collect();
        Ok(Statement::CreateView(Box::new(CreateView {
            name,
            or_replace: create.or_replace,
            becomes_temporary,
            columns,
            query: self.with_choices(text, mentions.choices()),
            search_path,
            options: security_options(create.options.iter().map(|(name, value)| (name, Some(value))), true)?
                .into_iter()
                .filter_map(|(name, value)| Some((name, value?)))
                .collect(),
            depends_on,
        })))
    }

    /// Whether the query that was just bound reads a temporary table, view or sequence.
    fn reads_temporary_relation(&self, mentions: &Mentions) -> bool {
        let tables = self.depends.iter().filter_map(|(id, _)| self.catalog.table_by_id(*id));
        let sequences = mentions.named_objects().filter_map(|id| self.catalog.sequence_by_id(id));
        let schemas = tables.map(|table| table.schema).chain(sequences.map(|sequence| sequence.schema));
        schemas.filter_map(|id| self.catalog.schema_by_id(id)).any(|schema| schema.temporary.is_some())
    }

    /// Returns 22023 if one of the options that a view is given is unknown, or is given twice.
    pub(super) fn check_view_options(&self, names: &[&str]) -> Result<()> {
        for (at, name) in names.iter().enumerate() {
            let message = match name.split_once('.') {
                // PostgreSQL ignores them too.
                Some(("toast", _)) => continue,
                Some((space, _)) => format!("unrecognized parameter namespace \"{space}\""),
                None if ![AUDIT_LOG, CHECK_OPTION, SECURITY_BARRIER, SECURITY_INVOKER].contains(name) => {
                    format!("unrecognized parameter \"{name}\"")
                }
                None if names[..at].contains(name) && !self.ignores_mistakes() => {
                    format!("parameter \"{name}\" specified more than once")
                }
                None => continue,
            };
            return Err(Error::new(sqlstate::INVALID_PARAMETER_VALUE, message));
        }
        Ok(())
    }
}

/// A recursive view stands for `WITH RECURSIVE name (columns) AS (query) SELECT columns FROM name`.
struct RecursiveView<'v> {
    name: &'v Name,
    create: &'v ast::CreateView,
}

impl RecursiveView<'_> {
    fn query(&self) -> ast::Query {
        let unplaced = |name: &Name| Name { text: name.text.clone(), pos: NO_POS };
        let cte = ast::CteDef {
            name: unplaced(self.name),
            columns: self.create.columns.clone(),
            materialized: None,
            body: ast::CteBody::Query(self.create.query.clone()),
            search: None,
            cycle: None,
        };
        let item = |column| ast::SelectItem {
            expr: ast::Expr { kind: ast::ExprKind::Column(vec![unplaced(column)]), pos: NO_POS },
            alias: None,
        };
        let select = ast::Select {
            items: self.create.columns.iter().map(item).collect(),
            from: vec![ast::TableRef::Relation {
                name: vec![unplaced(self.name)],
                only: false,
                alias: None,
                sample: None,
            }],
            ..ast::Select::default()
        };
        ast::Query {
            with: Some(Box::new(ast::With { recursive: true, ctes: vec![cte] })),
            body: ast::SetExpr::Select(Box::new(select)),
            order_by: Vec::new(),
            limit: None,
            offset: None,
            with_ties: false,
            locking: Vec::new(),
            pos: NO_POS,
            end: NO_POS,
        }
    }

    fn text(&self, query: &str) -> String {
        let columns: Vec<String> =
            self.create.columns.iter().map(|name| quote_identifier(&name.text)).collect();
        let (name, columns) = (quote_identifier(&self.name.text), columns.join(", "));
        format!("WITH RECURSIVE {name} ({columns}) AS ({query}) SELECT {columns} FROM {name}")
    }
}

/// Those options of a view or table that concern its security, with their values checked.
pub(super) fn security_options<'o>(
    options: impl Iterator<Item = (&'o String, Option<&'o String>)>,
    is_view: bool,
) -> Result<Vec<(String, Option<String>)>> {
    let mut out = Vec::new();
    for (name, value) in options {
        match name.as_str() {
            SECURITY_BARRIER | SECURITY_INVOKER if is_view => {
                if let Some(value) = value.filter(|value| option_flag(value).is_none()) {
                    let message = format!("invalid value for boolean option \"{name}\": {value}");
                    return Err(Error::new(sqlstate::INVALID_PARAMETER_VALUE, message));
                }
            }
            CHECK_OPTION if is_view => {
                let is_known =
                    |value: &str| ["local", "cascaded"].iter().any(|known| known.eq_ignore_ascii_case(value));
                if let Some(value) = value.filter(|value| !is_known(value)) {
                    let message = format!("invalid value for enum option \"{name}\": {value}");
                    return Err(Error::new(sqlstate::INVALID_PARAMETER_VALUE, message)
                        .detail("Valid values are \"local\" and \"cascaded\"."));
                }
            }
            AUDIT_LOG => {}
            _ => continue,
        }
        out.push((name.clone(), value.cloned()));
    }
    Ok(out)
}

/// Where the WITH of a view's query begins, in the text before its body: after `AS`.
fn with_start(before: &str) -> usize {
    use crate::parse::keywords::K;
    let Ok(tokens) = crate::parse::lexer::tokens(before) else { return before.len() };
    let mut depth = 0usize;
    let mut after_as = false;
    for token in &tokens {
        match token.tok {
            crate::parse::lexer::Tok::Punct(b'(') => depth += 1,
            crate::parse::lexer::Tok::Punct(b')') => depth = depth.saturating_sub(1),
            _ => {}
        }
        if depth == 0 && after_as && token.kw == K::WITH {
            return token.pos as usize;
        }
        after_as = token.kw == K::AS;
    }
    before.len()
}
