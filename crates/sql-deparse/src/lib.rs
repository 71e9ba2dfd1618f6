//! Definitions as PostgreSQL shows them: the texts behind `pg_get_indexdef`, `pg_get_constraintdef`, `pg_get_expr`
//! and `pg_get_viewdef`.
//!
//! ```text
//!   bound expression ── expression() ──► text with every cast and parenthesis: what descriptors keep
//!   kept text ── parse ── reprint() ──► the same for people: pretty drops parentheses that are not needed
//! ```
//! `expression.rs` prints bound trees, `tree.rs` syntax trees, `query.rs` queries. None of it needs the binder.

mod expression;
pub mod partition;
mod query;
mod sql_json;
mod stored_names;
mod tree;

use catalog::{
    BUCKET_COUNT, CheckDescriptor, ColumnId, ForeignKeyDescriptor, IndexDescriptor, IndexKey, IndexKeyKind,
    KeyCollations, ReferentialAction, TableDescriptor,
};
use sql_parser::ast;

pub use expression::{Names, explained, expression};
pub use sql_eval::deparse::quote_string;
pub use sql_eval::functions::text::quote_identifier;
pub use stored_names::{
    DOMAIN_VALUE, TABLE_OID, id_in_name, is_table_oid, stored_collation_name, stored_id, stored_routine_name,
};
pub use tree::sql_value;

/// `schema.name`, each quoted where it needs to be.
pub fn qualified(schema: &str, name: &str) -> String {
    format!("{}.{}", quote_identifier(schema), quote_identifier(name))
}

/// Names that a session sees for objects in stored text. `None` keeps the name in the text.
pub trait ShownNames {
    /// A relation in `'name'::regclass`.
    fn relation(&self, name: &str) -> Option<String>;
    /// A user's function, and whether its last parameter is VARIADIC.
    fn routine(&self, _id: catalog::DescriptorId) -> Option<(String, bool)> {
        None
    }
    /// Whether the search path has a user's function with the name of a built-in one, which then keeps its schema.
    fn has_routine(&self, _name: &str) -> bool {
        false
    }
    /// A collation.
    fn collation(&self, _id: catalog::DescriptorId) -> Option<String> {
        None
    }
    /// A configuration or dictionary of text search in `'16400'::regconfig`.
    fn search_object(&self, _ty: datum::Type, _name: &str) -> Option<String> {
        None
    }
    /// A user's type, by the parts of its name.
    fn user_type(&self, name: &[ast::Name]) -> Option<String>;
    /// The schema of an extension, if the search path lacks it.
    fn extension_schema(&self, _extension: &datum::extensions::Extension) -> Option<String> {
        None
    }
}

/// How stored text is printed.
#[derive(Clone, Copy)]
pub struct Style<'a> {
    /// Only the parentheses that are needed (psql's `\d`).
    pub pretty: bool,
    /// Lines are broken within CASE and queries, as `pg_get_expr` does (and EXPLAIN does not).
    pub indent: bool,
    /// The names to show.
    pub names: Option<&'a dyn ShownNames>,
}

impl Style<'_> {
    /// As the pg_get_…def functions print it.
    pub fn of(pretty: bool) -> Style<'static> {
        Style { pretty, indent: true, names: None }
    }
}

/// Prints the text of an expression in this style. Text that does not parse, which would be a bug elsewhere, is
/// returned unchanged.
pub fn reprint(text: &str, style: Style<'_>) -> String {
    match sql_parser::parse_expr(text) {
        Ok(parsed) => print(&parsed, style),
        Err(_) => text.to_owned(),
    }
}

fn print(expr: &ast::Expr, style: Style<'_>) -> String {
    let mut printer = tree::Printer::new(style);
    printer.expr(expr, tree::Parent::None);
    printer.done()
}

/// A view's query as `pg_get_viewdef` shows it, semicolon included. `columns` are the view's own names of its columns.
pub fn view(text: &str, columns: &[&str], style: Style<'_>) -> String {
    if let Ok(parsed) = sql_parser::parse_query(text) {
        let mut printer = tree::Printer::new(style);
        printer.query(&parsed, columns);
        if !printer.gave_up {
            return format!("{};", printer.done());
        }
    }
    format!(" {};", catalog::Compatibility::unmarked(text).trim().trim_end_matches(';'))
}

/// Tables that a view's query names: schema, if it is said, and name. Names of common table expressions are not among
/// them.
pub fn tables_of(text: &str) -> Vec<(Option<String>, String)> {
    match sql_parser::parse_query(text) {
        Ok(parsed) => {
            let mut found = Vec::new();
            query::tables(&parsed, &mut Vec::new(), &mut found);
            found
        }
        Err(_) => Vec::new(),
    }
}

fn column_name(table: &TableDescriptor, id: ColumnId) -> String {
    table
        .columns
        .iter()
        .find(|c| c.id == id)
        .map_or_else(|| format!("\"?{id}?\""), |c| quote_identifier(&c.name))
}

fn column_list(table: &TableDescriptor, ids: impl IntoIterator<Item = ColumnId>) -> String {
    let names: Vec<String> = ids.into_iter().map(|id| column_name(table, id)).collect();
    names.join(", ")
}

/// One key of an index without its direction: an expression that is more than a call is in parentheses.
fn index_key(table: &TableDescriptor, key: &IndexKey, style: Style<'_>) -> String {
    match &key.what {
        IndexKeyKind::Column(id) => column_name(table, *id),
        IndexKeyKind::Expression(text, _) => key_expression(text, style),
    }
}

/// A stored expression as a key of an index or of a statistics object.
pub fn key_expression(text: &str, style: Style<'_>) -> String {
    match sql_parser::parse_expr(text) {
        Ok(parsed) => {
            let printed = print(&parsed, style);
            if tree::looks_like_a_call(&parsed) { printed } else { format!("({printed})") }
        }
        Err(_) => format!("({text})"),
    }
}

/// ` COLLATE name`, if a key has another collation than its column or expression.
fn collate_clause(collations: &KeyCollations, at: usize, style: Style<'_>) -> String {
    let Some(oid) = collations.written(at).map(|own| own.oid()) else { return String::new() };
    let shown = style.names.and_then(|names| names.collation(catalog::DescriptorId(oid)));
    format!(" COLLATE {}", shown.unwrap_or_else(|| stored_collation_name(oid)))
}

/// What `pg_get_indexdef(oid, n, pretty)` says of its n-th column, from 1; `None` beyond the last.
pub fn index_column(
    table: &TableDescriptor,
    index: &IndexDescriptor,
    n: usize,
    style: Style<'_>,
) -> Option<String> {
    let at = n.checked_sub(1)?;
    match index.keys.get(at) {
        Some(key) => Some(index_key(table, key, style)),
        None => index.include.get(at - index.keys.len()).map(|id| column_name(table, *id)),
    }
}

/// The direction of a key of an index or ORDER BY, without what is the default.
pub fn direction(desc: bool, nulls_first: bool) -> &'static str {
    match (desc, nulls_first) {
        (false, false) => "",
        (false, true) => " NULLS FIRST",
        (true, true) => " DESC",
        (true, false) => " DESC NULLS LAST",
    }
}

/// `CREATE UNIQUE INDEX t_pkey ON public.t USING btree (a)`. `on` is the table's name as it is to be shown.
pub fn index(table: &TableDescriptor, index: &IndexDescriptor, on: &str, style: Style<'_>) -> String {
    let keys: Vec<String> = index
        .keys
        .iter()
        .enumerate()
        .map(|(at, key)| {
            index_key(table, key, style)
                + &collate_clause(&index.method.collations, at, style)
                + &class_clause(index.method.class(at), style)
                + index.method.class_options(at)
                + direction(key.desc, key.nulls_first)
        })
        .collect();
    let only = if table.is_partitioned() { "ONLY " } else { "" };
    let mut out = format!(
        "CREATE {}INDEX {} ON {only}{on} USING {} ({})",
        if index.is_declared_unique() || index.rules.without_overlaps { "UNIQUE " } else { "" },
        quote_identifier(&index.name),
        index.method.shown(),
        keys.join(", ")
    );
    if !index.include.is_empty() {
        out.push_str(&format!(" INCLUDE ({})", column_list(table, index.include.iter().copied())));
    }
    if index.rules.nulls_not_distinct {
        out.push_str(" NULLS NOT DISTINCT");
    }
    out.push_str(&storage_parameters(index));
    if let Some(predicate) = &index.predicate {
        out.push_str(&format!(" WHERE {}", reprint(predicate, style)));
    }
    out
}

/// The storage parameters of an index, with their values. `pg_dump` writes them back.
pub fn index_options(index: &IndexDescriptor) -> Vec<(String, String)> {
    // `USING hash` alone stands for the default number.
    let buckets = index
        .buckets
        .filter(|_| index.method.name != "hash")
        .map(|count| (BUCKET_COUNT.to_owned(), count.to_string()));
    buckets.into_iter().chain(index.method.parameters.iter().cloned()).collect()
}

fn storage_parameters(index: &IndexDescriptor) -> String {
    let options = index_options(index);
    let shown: Vec<String> = options.iter().map(|(name, value)| format!("{name}='{value}'")).collect();
    if shown.is_empty() { String::new() } else { format!(" WITH ({})", shown.join(", ")) }
}

/// The operator class of a key after a space, with the schema of its extension if the reader needs that.
fn class_clause(class: &str, style: Style<'_>) -> String {
    if class.is_empty() {
        return String::new();
    }
    let known = catalog::OPERATOR_CLASSES.iter().find(|known| known.name == class);
    let extension = known.and_then(|known| datum::extensions::named(known.extension?));
    let schema = extension.and_then(|extension| style.names?.extension_schema(extension));
    schema.map_or_else(|| format!(" {class}"), |schema| format!(" {schema}.{class}"))
}

/// `EXCLUDE USING gist (a WITH =, b WITH &&) WHERE (c)`.
pub fn exclusion_constraint(table: &TableDescriptor, index: &IndexDescriptor, style: Style<'_>) -> String {
    let keys = index.keys.iter().zip(&index.method.exclusion).enumerate().map(|(at, (key, symbol))| {
        let class = class_clause(index.method.class(at), style);
        let order = direction(key.desc, key.nulls_first);
        let collate = collate_clause(&index.method.collations, at, style);
        let options = index.method.class_options(at);
        // Without its schema, the `&&` of intarray would be that of all arrays.
        let is_of_intarray = symbol == "&&"
            && index
                .key_types(table)
                .is_some_and(|types| types.get(at) == Some(&datum::Type::Array(&datum::Type::Int4)));
        let names = style.names.filter(|_| is_of_intarray);
        let schema = names.and_then(|names| names.extension_schema(&datum::extensions::INTARRAY));
        let symbol = schema.map_or_else(|| symbol.clone(), |schema| format!("OPERATOR({schema}.{symbol})"));
        format!("{}{collate}{class}{options}{order} WITH {symbol}", index_key(table, key, style))
    });
    let mut out = format!("EXCLUDE USING {} ({})", index.method.shown(), keys.collect::<Vec<_>>().join(", "));
    if !index.include.is_empty() {
        out.push_str(&format!(" INCLUDE ({})", column_list(table, index.include.iter().copied())));
    }
    if let Some(predicate) = &index.predicate {
        out.push_str(&format!(" WHERE ({})", reprint(predicate, style)));
    }
    out + deferrability(index.rules.deferrable, index.rules.initially_deferred)
}

/// `PRIMARY KEY (a)` or `UNIQUE (a, b) INCLUDE (c)`.
pub fn key_constraint(table: &TableDescriptor, index: &IndexDescriptor) -> String {
    let keys = index.keys.iter().filter_map(|key| match key.what {
        IndexKeyKind::Column(id) => Some(id),
        IndexKeyKind::Expression(..) => None,
    });
    let word = if index.primary { "PRIMARY KEY" } else { "UNIQUE" };
    let nulls = if index.rules.nulls_not_distinct { " NULLS NOT DISTINCT" } else { "" };
    let period = if index.rules.without_overlaps { " WITHOUT OVERLAPS" } else { "" };
    let mut out = format!("{word}{nulls} ({}{period})", column_list(table, keys));
    if !index.include.is_empty() {
        out.push_str(&format!(" INCLUDE ({})", column_list(table, index.include.iter().copied())));
    }
    out.push_str(&storage_parameters(index));
    out + deferrability(index.rules.deferrable, index.rules.initially_deferred)
}

/// The end of a constraint's definition, which says when it is checked.
pub fn deferrability(deferrable: bool, initially_deferred: bool) -> &'static str {
    match (deferrable, initially_deferred) {
        (_, true) => " DEFERRABLE INITIALLY DEFERRED",
        (true, false) => " DEFERRABLE",
        (false, false) => "",
    }
}

/// `CHECK ((price > (0)::numeric))`, pretty: `CHECK (price > 0::numeric)`.
pub fn check_constraint(check: &CheckDescriptor, style: Style<'_>) -> String {
    format!("CHECK ({})", reprint(&check.expr, style))
}

/// `CHECK ((VALUE > 0))`, a constraint of a domain.
pub fn domain_constraint(check: &CheckDescriptor, style: Style<'_>) -> String {
    let mut text = check_constraint(check, style);
    let mut after_dot = false;
    for token in sql_parser::lexer::tokens(&text).unwrap_or_default() {
        let Some(word) = text.get_mut(token.pos as usize..token.end as usize) else { continue };
        if word == DOMAIN_VALUE && !after_dot {
            word.make_ascii_uppercase();
        }
        after_dot = word == "." || word == "::";
    }
    text
}

/// `FOREIGN KEY (a) REFERENCES b(c) ON DELETE CASCADE`. `name` is the target's name as it is to be shown.
pub fn foreign_key(
    table: &TableDescriptor,
    key: &ForeignKeyDescriptor,
    target: &TableDescriptor,
    name: &str,
) -> String {
    let side = |table: &TableDescriptor, columns: &[u32]| match columns {
        [others @ .., last] if key.period => format!(
            "{}, PERIOD {}",
            column_list(table, others.iter().copied()),
            column_list(table, std::iter::once(*last))
        ),
        _ => column_list(table, columns.iter().copied()),
    };
    let mut out = format!(
        "FOREIGN KEY ({}) REFERENCES {name}({})",
        side(table, &key.columns),
        side(target, &key.target_columns)
    );
    if key.match_full {
        out.push_str(" MATCH FULL");
    }
    for (event, action) in [("UPDATE", key.on_update), ("DELETE", key.on_delete)] {
        let action = match action {
            ReferentialAction::NoAction => continue,
            ReferentialAction::Restrict => "RESTRICT",
            ReferentialAction::Cascade => "CASCADE",
            ReferentialAction::SetNull => "SET NULL",
            ReferentialAction::SetDefault => "SET DEFAULT",
        };
        out.push_str(&format!(" ON {event} {action}"));
    }
    if !key.delete_columns.is_empty() {
        out.push_str(&format!(" ({})", column_list(table, key.delete_columns.iter().copied())));
    }
    out + deferrability(key.deferrable, key.initially_deferred)
}
