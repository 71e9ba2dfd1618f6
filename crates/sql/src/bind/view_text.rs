//! The places in a view's text that name objects, so that the text can be changed when one of them is renamed.
//!
//! The catalog keeps a view as the text of its definition. `*` is expanded when the view is created
//! ([`Mentions::expanded`]), so columns that its tables get later do not appear in it. After a rename of a table,
//! column, type or enum value, the new name replaces the old one ([`rename`]). If an alias or output column took its
//! name from the old one, an explicit AS keeps that name.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;

use base::unicode;
use catalog::{CatalogView, ColumnId, DescriptorId, FIRST_USER_ID, TableDescriptor};
use datum::datetime::TimeZone;
use datum::{ColumnType, Error, Result, Type};
use smol_str::SmolStr;

use self::auxiliaries::operator_edits;
use self::calls::CallSite;
use self::extents::{index_at, item_end};
use self::member_predicates::Compared;
use super::Binder;
use super::definition::Definition;
use super::from::without_position;
use super::scope::{Clause, ScopeCol, ScopeItem};
use crate::BindContext;
use crate::deparse::quote_identifier;
use crate::logical::ColId;
use crate::parse::ast::{ExprKind, NO_POS, Name, Pos, SetExpr};
use crate::parse::lexer::{Tok, Token, tokens};

mod auxiliaries;
mod bodies;
mod calls;
mod extents;
mod joins;
mod labels;
pub(super) mod literals;
mod member_predicates;
pub(super) mod rows;

/// What is renamed.
#[derive(Clone, Copy, Debug)]
pub enum Renaming<'a> {
    /// A column of a table or view, or an attribute of a composite type.
    Column {
        /// Its table or type.
        table: DescriptorId,
        /// The column.
        column: ColumnId,
        /// Its new name.
        name: &'a str,
    },
    /// A table or view, or a type.
    Object {
        /// Which.
        id: DescriptorId,
        /// Its new name as SQL, with the schema if that is needed.
        name: &'a str,
    },
    /// An operator or an extension that moves.
    Home {
        /// Which.
        id: DescriptorId,
        /// The name of its new schema.
        schema: &'a str,
    },
    /// An index, or the constraint that it belongs to.
    Index {
        /// Its table.
        table: DescriptorId,
        /// Its OID.
        oid: DescriptorId,
        /// Its name.
        old: &'a str,
        /// The name of its new schema, if it moves.
        schema: Option<&'a str>,
        /// Its new name.
        name: &'a str,
    },
    /// A schema.
    Schema {
        /// Its name.
        old: &'a str,
        /// Its new name.
        name: &'a str,
    },
    /// A value of an enum.
    Label {
        /// The type.
        ty: DescriptorId,
        /// Its name.
        old: &'a str,
        /// Its new name.
        name: &'a str,
    },
}

/// What a query's text names, by byte offsets.
#[derive(Debug, Default)]
pub(crate) struct Mentions {
    /// `*` and `t.*`, with the columns that they stand for.
    stars: Vec<(Pos, String)>,
    /// Tables in FROM, and types: where the name begins and where its last part does; whether it has no alias.
    objects: Vec<(DescriptorId, Pos, Pos, bool)>,
    /// `(row).*`, and `parameter.*`, with their fields.
    field_stars: BTreeMap<Pos, Vec<SmolStr>>,
    /// Columns: the last part of the name. Those of a `*` have no position.
    columns: Vec<(ColId, Pos)>,
    /// The new names of columns in `t (a, b)`.
    aliases: Vec<(ColId, Name)>,
    /// The columns that are called by such a name.
    aliased: BTreeSet<Pos>,
    /// Whole rows as values: their first columns, and the names of their tables.
    rows: Vec<(ColId, Pos)>,
    /// Columns that a join is made over by name.
    merged: Vec<ColId>,
    /// What the columns in FROM are: those of tables, and the fields of the rows that functions return.
    known: BTreeMap<ColId, (DescriptorId, ColumnId)>,
    /// The columns, fields and calls that give their names to items of select lists.
    outputs: Vec<Pos>,
    /// The letters N of `N'…'`.
    national_strings: BTreeSet<Pos>,
    /// Literals with values of enums.
    labels: Vec<labels::EnumLiteral>,
    /// The fields of each ROW(…), by its position and by that of its cast.
    row_fields: BTreeMap<Pos, Vec<Pos>>,
    /// Literals of regclass that name a sequence.
    sequences: Vec<(DescriptorId, Pos)>,
    /// The tables and views that literals of regclass name.
    literal_tables: Vec<(DescriptorId, Pos)>,
    /// Literals of regclass that name an index, with the OID, and the schema and the name of that.
    literal_indexes: BTreeMap<Pos, (DescriptorId, String)>,
    /// The names of constraints in ON CONFLICT.
    arbiters: Vec<(DescriptorId, Pos)>,
    /// The primary keys that GROUP BY relies on, and the constraints that ON CONFLICT names.
    pub(super) constraints: BTreeSet<DescriptorId>,
    /// The extensions, operators and casts that it uses.
    unnamed: Vec<DescriptorId>,
    /// Users' operators, each as `OPERATOR(schema.symbol)`.
    operators: BTreeMap<Pos, String>,
    /// The OIDs of operators of extensions that need parentheses if they get a schema.
    member_operators: BTreeMap<Pos, DescriptorId>,
    /// `IN`, `BETWEEN` and `LIKE` over the type of an extension.
    member_predicates: BTreeMap<Pos, Compared>,
    /// The users' operators that have overloads, with the conversions of their operands.
    operands: BTreeMap<Pos, Vec<Option<calls::ArgumentCast>>>,
    /// Literals that name a user's text search configuration or dictionary.
    search_objects: Vec<(DescriptorId, Pos)>,
    /// For each column of the result: the column of a table or view that it shows unchanged.
    origins: Vec<Option<(DescriptorId, ColumnId)>>,
    /// Columns that are named without their table, with the name of the table there and their own.
    bare: BTreeMap<Pos, (SmolStr, SmolStr)>,
    /// Names in GROUP BY that mean an item of the select list, with its number.
    grouped_outputs: BTreeMap<Pos, (SmolStr, usize)>,
    /// Literals (true) and columns that are read as another type than their own.
    casts: BTreeMap<Pos, (Type, bool)>,
    /// Aliases of functions in FROM that name no columns, with the list of these.
    function_columns: BTreeMap<Pos, String>,
    /// Calls without a schema of built-in functions that a user's later routine would replace.
    recent_calls: BTreeSet<Pos>,
    /// SYSTEM_USER, which the parser takes for a column.
    system_users: BTreeSet<Pos>,
    /// Calls, by the last parts of their names.
    calls: BTreeMap<Pos, CallSite>,
    /// Those of them whose names are also those of items in FROM.
    naming_calls: BTreeSet<Pos>,
    /// Range types whose constructors it calls, and routines that literals name.
    chosen: Vec<DescriptorId>,
    /// All quoted literals.
    readings: Vec<literals::Reading>,
    /// Items of select lists that have no type yet.
    untyped_items: BTreeMap<ColId, Pos>,
    /// Literals that name a user's type or routine.
    literal_objects: Vec<(DescriptorId, Pos)>,
    /// Fields of rows, and the columns that INSERT and SET list.
    fields: Vec<(DescriptorId, ColumnId, Pos)>,
    /// Operators and extensions, where a name or `OPERATOR(…)` begins that has their schema.
    homes: Vec<(DescriptorId, Pos)>,
    /// The tables that statements write, by the starts of their names.
    targets: Vec<Pos>,
    /// The routine whose body it is.
    pub(super) routine: Option<DescriptorId>,
    /// The name of that routine before the name of a parameter.
    own_names: Vec<Pos>,
    /// Parameters without that name, each with its index.
    parameters: BTreeMap<Pos, (SmolStr, u32)>,
}

type Edit = (Range<usize>, String);

impl Mentions {
    /// The tables, views and sequences in FROM, and the types.
    pub(super) fn named_objects(&self) -> impl Iterator<Item = DescriptorId> {
        self.objects.iter().map(|(id, ..)| *id)
    }

    /// The part of a text as it is stored: with every `*` written out, with the name that `name` gives for an object,
    /// and with literals that no setting changes.
    pub(crate) fn qualified(
        &self,
        text: &str,
        part: Range<usize>,
        name: &dyn Fn(DescriptorId) -> Option<String>,
    ) -> Result<String> {
        let tokens = tokens(text)?;
        let ([mut edits, last], _) = self.exact_calls(text, &tokens, &|call| self.is_contested(call), name);
        edits.extend(operator_edits(text, &tokens, &self.operators)?);
        edits.extend(self.star_edits(text)?);
        edits.extend(self.object_edits(text, &tokens, name));
        edits.extend(self.value_edits(text, &tokens, None));
        edits.extend(self.index_edits(text, &tokens));
        // Version 0.5.0 would cut `NCHAR '…'` to one character.
        let typed = |pos: &Pos| (*pos as usize..*pos as usize + 1, "pg_catalog.bpchar ".to_owned());
        edits.extend(self.national_strings.iter().map(typed));
        for (range, new) in self.name_edits(text, &tokens, name) {
            let cast = self.casts.get(&(range.start as Pos));
            edits.push((range, cast.map_or_else(|| new.clone(), |(ty, _)| format!("{new}::{ty}"))));
        }
        edits.extend(last);
        edits.extend(
            self.recent_calls.iter().map(|pos| (*pos as usize..*pos as usize, "pg_catalog.".to_owned())),
        );
        Ok(splice(text, part, edits))
    }

    /// See [`ViewText::meanings`].
    pub(crate) fn meanings(&self) -> Vec<Option<(DescriptorId, ColumnId)>> {
        let named = self.columns.iter().map(|(id, _)| id).chain(&self.merged);
        let fields = self.fields.iter().map(|(table, column, _)| Some((*table, *column)));
        named.map(|id| self.known.get(id).copied()).chain(fields).collect()
    }

    /// Keeps the name of the item of a select list, if the token that is replaced has given it that.
    fn alias_edit(&self, text: &str, tokens: &[Token], name: &Token) -> Option<Edit> {
        let end = self.outputs.contains(&name.pos).then(|| item_end(tokens, name.pos))?? as usize;
        Some((end..end, format!(" AS {}", source(text, name))))
    }

    fn object_edits(
        &self,
        text: &str,
        tokens: &[Token],
        name: &dyn Fn(DescriptorId) -> Option<String>,
    ) -> Vec<Edit> {
        let (mut out, mut field_calls) = (Vec::new(), BTreeMap::new());
        for (id, first, last, _) in &self.objects {
            let Some(token) = tokens.iter().find(|token| token.pos == *last) else { continue };
            if follows_dot(text, tokens, *first) {
                field_calls.insert(*last, *id);
            } else {
                out.extend(name(*id).map(|name| (*first as usize..token.end as usize, name)));
            }
        }
        // In `(t).f.g`, the last call is the outermost.
        for (pos, id) in field_calls.into_iter().rev() {
            out.extend(rows::field_call_edits(text, tokens, pos, name(id)).into_iter().flatten());
        }
        out
    }

    /// `f() AS t(a, b)` for `f() AS t`.
    fn function_column_edits(&self, tokens: &[Token]) -> Vec<Edit> {
        let edit = |token: &Token| {
            let end = token.end as usize;
            self.function_columns.get(&token.pos).map(|list| (end..end, list.clone()))
        };
        tokens.iter().filter_map(edit).collect()
    }

    fn star_edits(&self, text: &str) -> Result<Vec<Edit>> {
        let tokens = tokens(text)?;
        let mut out = Vec::with_capacity(self.stars.len());
        for (pos, columns) in &self.stars {
            let first = tokens.partition_point(|token| token.pos < *pos);
            if let Some(table) =
                tokens.get(first).filter(|token| source(text, token).eq_ignore_ascii_case("table"))
            {
                out.push((*pos as usize..table.end as usize, format!("SELECT {columns} FROM")));
                continue;
            }
            let star = tokens[first..].iter().find(|token| source(text, token) == "*");
            let star = star.ok_or_else(|| Error::internal("no * at the recorded position"))?;
            out.push((*pos as usize..star.end as usize, columns.clone()));
        }
        Ok(out)
    }

    fn edits(&self, text: &str, change: Renaming<'_>) -> Result<Vec<Edit>> {
        let tokens = tokens(text)?;
        let at = |pos: Pos| {
            let found = tokens.binary_search_by_key(&pos, |token| token.pos);
            found.map(|i| tokens[i]).map_err(|_| Error::internal("no name at the recorded position"))
        };
        let (mut out, mut exact) = (self.star_edits(text)?, [Vec::new(), Vec::new()]);
        match change {
            Renaming::Column { table, column, name } => {
                let is_it = |id: &ColId| self.known.get(id) == Some(&(table, column));
                if self.merged.iter().any(|id| is_it(id) && !self.has_alias(*id)) {
                    return Err(Error::unsupported("renaming a column that a view joins by name"));
                }
                let fields = self.fields.iter().filter(|it| (it.0, it.1) == (table, column)).map(|it| it.2);
                let named = self.columns.iter().filter(|(id, _)| is_it(id)).map(|it| it.1).chain(fields);
                for pos in named.filter(|pos| *pos != NO_POS && !self.aliased.contains(pos)) {
                    let token = at(pos)?;
                    out.push((token.pos as usize..token.end as usize, quote_identifier(name)));
                    out.extend(self.alias_edit(text, &tokens, &token));
                }
            }
            Renaming::Object { id, name } => {
                let own = last_part(name)?;
                for (_, first, last, bare) in self.objects.iter().filter(|object| object.0 == id) {
                    let token = at(*last)?;
                    let alias = if *bare { format!(" AS {}", source(text, &token)) } else { String::new() };
                    let name = if follows_dot(text, &tokens, *first) { own } else { name };
                    // A policy without a subquery has the ids of its functions.
                    if source(text, &token) != crate::stored_routine_name(id) {
                        out.push((*first as usize..token.end as usize, format!("{name}{alias}")));
                    }
                }
                out.extend(self.name_edits(text, &tokens, &|it| (it == id).then(|| name.to_owned())));
                out.extend(self.call_aliases(text, &tokens, id));
                for pos in self.own_names.iter().filter(|_| self.routine == Some(id)) {
                    out.push((*pos as usize..at(*pos)?.end as usize, own.to_owned()));
                }
                // A routine can get the name of another one that the text calls.
                let is_it = |call: &CallSite| call.routine == Some(id);
                let has_name = |call: &CallSite| quote_identifier(&call.name) == own;
                if self.calls.values().any(is_it) && self.calls.values().any(|it| !is_it(it) && has_name(it))
                {
                    exact = self.exact_calls(text, &tokens, &|it| is_it(it) || has_name(it), &|_| None).0;
                }
            }
            Renaming::Index { oid, schema, name, .. } => {
                for (_, pos) in self.arbiters.iter().filter(|(own, _)| *own == oid) {
                    out.push((*pos as usize..at(*pos)?.end as usize, quote_identifier(name)));
                }
                out.extend(self.renamed_index_edits(text, &tokens, oid, schema, name));
            }
            Renaming::Home { id, schema } => out.extend(self.home_edits(text, &tokens, id, schema)),
            Renaming::Schema { old, name } => {
                out.extend(self.schema_edits(text, &tokens, old, name));
                for (_, first, ..) in self.objects.iter().filter(|(_, first, last, _)| first != last) {
                    let token = at(*first)?;
                    let found = source(text, &token);
                    if found == quote_identifier(old) || unicode::to_lowercase(found) == old {
                        out.push((token.pos as usize..token.end as usize, quote_identifier(name)));
                    }
                }
            }
            Renaming::Label { ty, old, name } => out.extend(self.label_edits(text, &tokens, ty, (old, name))),
        }
        // Text that is bound twice is recorded twice.
        out.sort_by_key(|(range, _)| (range.start, range.end));
        out.dedup();
        let [first, last] = exact;
        Ok([first, out, last].concat())
    }
}

fn source<'t>(text: &'t str, token: &Token) -> &'t str {
    text.get(token.pos as usize..token.end as usize).unwrap_or_default()
}

fn follows_dot(text: &str, tokens: &[Token], pos: Pos) -> bool {
    let before = &tokens[..tokens.partition_point(|token| token.pos < pos)];
    before.last().is_some_and(|token| source(text, token) == ".")
}

/// `t` of `s.t`.
fn last_part(name: &str) -> Result<&str> {
    Ok(tokens(name)?.iter().rfind(|token| token.tok != Tok::End).map_or(name, |token| source(name, token)))
}

/// Insertions at one place keep their order, and precede a replacement that begins there.
fn splice(text: &str, part: Range<usize>, mut edits: Vec<Edit>) -> String {
    edits.sort_by_key(|(range, _)| (range.start, !range.is_empty()));
    let mut out = String::new();
    let mut at = part.start;
    for (range, new) in edits {
        if range.start < at || range.end > part.end {
            continue;
        }
        push_apart(&mut out, text.get(at..range.start).unwrap_or_default());
        // The N of `N'…'` stays at its string.
        if new.starts_with('\'') && text.get(range.clone()).is_some_and(|old| old.starts_with('\'')) {
            out.push_str(&new);
        } else {
            push_apart(&mut out, &new);
        }
        at = range.end;
    }
    push_apart(&mut out, text.get(at..part.end).unwrap_or_default());
    out
}

/// Appends tokens, with a blank if the first one would join the last one of `out`: `'a'in(c)` must not become
/// `'a'::textin(c)`.
fn push_apart(out: &mut String, tokens: &str) {
    let is_in_word = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'_' | b'$' | 0x80..);
    let joins = match (out.bytes().next_back(), tokens.bytes().next()) {
        // A name can also become the prefix of `E'…'` or `U&"…"`.
        (Some(last), Some(first)) if is_in_word(last) => is_in_word(first) || matches!(first, b'\'' | b'&'),
        (Some(last @ (b'"' | b'\'')), Some(first)) => last == first,
        _ => false,
    };
    if joins {
        out.push(' ');
    }
    out.push_str(tokens);
}

/// A view's text, and the objects that it names itself. Objects that only the views in it name are left out.
pub struct ViewText<'t> {
    pub(super) text: &'t str,
    pub(super) mentions: Box<Mentions>,
}

impl<'t> ViewText<'t> {
    /// Binds the query of a view in the catalog as the view sees it.
    ///
    /// # Errors
    /// Those of binding.
    pub fn new(
        view: &'t TableDescriptor,
        catalog: &dyn CatalogView,
        context: &BindContext<'_>,
    ) -> Result<ViewText<'t>> {
        let text = crate::StoredDefinition::View(view).text();
        ViewText::bind(text, Definition::of_view(view), catalog, context)
    }

    pub(super) fn bind(
        text: &'t str,
        definition: Definition,
        catalog: &dyn CatalogView,
        context: &BindContext<'_>,
    ) -> Result<ViewText<'t>> {
        let query = crate::parse::parse_query(text).map_err(without_position)?;
        let mut binder = Binder::for_view(text, definition, catalog, context);
        binder.mentions = Some(Box::default());
        let result = binder.query(&query).map_err(without_position)?.cols();
        if let Some(mentions) = &mut binder.mentions {
            mentions.origins = result.iter().map(|id| binder.cols[*id as usize].origin).collect();
        }
        // Strings whose type nothing determines are text.
        if let SetExpr::Select(select) = &query.body {
            for item in select.items.iter().filter(|item| matches!(item.expr.kind, ExprKind::String(_))) {
                binder.note_cast(item.expr.pos, Type::Text, true);
            }
        }
        Ok(ViewText { text, mentions: binder.mentions.take().unwrap_or_default() })
    }

    /// The text as it is stored.
    pub fn text(&self) -> &'t str {
        self.text
    }

    pub(super) fn calls(&self) -> impl Iterator<Item = &CallSite> {
        self.mentions.calls.values()
    }

    /// The text after several renames at once.
    ///
    /// # Errors
    /// 0A000 where a name cannot be replaced.
    pub fn renamed(&self, changes: &[Renaming<'_>]) -> Result<String> {
        let mut edits = Vec::new();
        for change in changes {
            edits.extend(self.mentions.edits(self.text, *change)?);
        }
        Ok(splice(self.text, 0..self.text.len(), edits))
    }

    /// Tables, views, sequences and types, those of literals too.
    pub fn objects(&self) -> BTreeSet<DescriptorId> {
        let literals = self.mentions.labels.iter().flat_map(|literal| &literal.enums).copied();
        self.mentions
            .objects
            .iter()
            .map(|object| object.0)
            .chain(literals)
            .chain(self.mentions.sequences.iter().chain(&self.mentions.search_objects).map(|(id, _)| *id))
            .chain(self.mentions.literal_objects.iter().map(|(id, _)| *id))
            .chain(self.mentions.unnamed.clone())
            .collect()
    }

    /// The tables and views that it names in literals, such as `'orders'::regclass`.
    pub fn literal_tables(&self) -> BTreeSet<DescriptorId> {
        self.mentions.literal_tables.iter().map(|(id, _)| *id).collect()
    }

    /// The OIDs of the constraints without which the text is invalid: `SELECT name … GROUP BY id` needs the primary key.
    pub fn constraints(&self) -> &BTreeSet<DescriptorId> {
        &self.mentions.constraints
    }

    /// For each column of the result: the column of a table or view that it shows unchanged.
    pub fn origins(&self) -> &[Option<(DescriptorId, ColumnId)>] {
        &self.mentions.origins
    }

    /// The columns of tables and views, and the attributes of types, that it names.
    pub fn columns(&self) -> BTreeSet<(DescriptorId, ColumnId)> {
        self.meanings().into_iter().flatten().collect()
    }

    /// Whether it names a table, a view or a type, or reads the fields of its rows.
    pub fn uses(&self, id: DescriptorId) -> bool {
        self.objects().contains(&id)
            || self.mentions.known.values().any(|(table, _)| *table == id)
            || self.mentions.fields.iter().any(|(table, ..)| *table == id)
    }

    /// The column that each name in the text means, if that is one of a table, a view or a type.
    pub fn meanings(&self) -> Vec<Option<(DescriptorId, ColumnId)>> {
        self.mentions.meanings()
    }

    /// The text in which the columns with these names have their tables, GROUP BY has numbers in place of
    /// them, and `*` is written out. So a new column with one of the names does not change it.
    ///
    /// # Errors
    /// Those of reading the text, which has been read before.
    pub fn pinned(&self, names: &[&str]) -> Result<String> {
        let mut edits = self.mentions.star_edits(self.text)?;
        for (pos, (owner, name)) in &self.mentions.bare {
            if names.contains(&name.as_str()) {
                edits.push((*pos as usize..*pos as usize, format!("{}.", quote_identifier(owner))));
            }
        }
        let tokens = tokens(self.text)?;
        edits.extend(self.mentions.parameter_edits(self.text, &tokens, names));
        for token in tokens {
            if let Some((name, number)) = self.mentions.grouped_outputs.get(&token.pos)
                && names.contains(&name.as_str())
            {
                edits.push((token.pos as usize..token.end as usize, number.to_string()));
            }
        }
        Ok(splice(self.text, 0..self.text.len(), edits))
    }

    /// The text as PostgreSQL shows it, with the tables and casts that binding has found. `names` gives the name to
    /// show for an object. It ends with the object's own name: `shop.orders` for `orders`. `visible` counts the routines
    /// of a name in the reader's search path, and `zone` is the reader's.
    ///
    /// # Errors
    /// Those of reading the text, which has been read before.
    pub fn explained(
        &self,
        name: &dyn Fn(DescriptorId) -> Option<String>,
        visible: &dyn Fn(&str) -> usize,
        zone: &TimeZone,
    ) -> Result<String> {
        let (text, mentions, tokens) = (self.text, &self.mentions, tokens(self.text)?);
        let ([mut edits, last], cast) = mentions.unclear_edits(text, &tokens, visible, name)?;
        let [opening, closing] = mentions.member_operator_edits(text, &tokens, name)?;
        let last = [closing, last].concat();
        edits.extend(opening);
        edits.extend(mentions.object_edits(text, &tokens, name));
        edits.extend(mentions.name_edits(text, &tokens, name));
        edits.extend(mentions.value_edits(text, &tokens, Some(zone)));
        for token in tokens.iter().filter(|token| mentions.system_users.contains(&token.pos)) {
            edits.push((token.pos as usize..token.end as usize, "pg_catalog.system_user()".to_owned()));
        }
        let all = 0..self.text.len();
        let named = splice(self.text, all.clone(), [edits.clone(), last.clone()].concat());
        edits.extend(self.column_edits(&tokens, &cast, name));
        edits.extend(last);
        let explained = splice(self.text, all, edits);
        // A column of USING may have neither table nor cast.
        let edited = if crate::parse::parse_query(&explained).is_ok() { explained } else { named };
        mentions.with_member_predicates(text, edited, name)
    }

    /// The text as it is written, but with the names that `name` gives, and with calls that fit exactly where they are
    /// unclear to a reader.
    pub(super) fn for_reader(
        &self,
        name: &dyn Fn(DescriptorId) -> Option<String>,
        visible: &dyn Fn(&str) -> usize,
    ) -> Result<String> {
        let (text, mentions, tokens) = (self.text, &self.mentions, tokens(self.text)?);
        let ([first, last], _) = mentions.unclear_edits(text, &tokens, visible, &|_| None)?;
        let [opening, closing] = mentions.member_operator_edits(text, &tokens, name)?;
        let (objects, literals) =
            (mentions.object_edits(text, &tokens, name), mentions.name_edits(text, &tokens, name));
        // Only earlier releases have stored `N'…'`, in which it is a plain string.
        let prefixes = tokens.iter().filter(|token| token.is_national_prefix());
        let plain: Vec<Edit> =
            prefixes.map(|token| (token.pos as usize..token.end as usize, String::new())).collect();
        let edits = [first, opening, objects, literals, plain, closing, last].concat();
        mentions.with_member_predicates(text, splice(text, 0..text.len(), edits), name)
    }

    /// `t.a` for `a`, `(t.a)::numeric` where it is compared with a numeric, `'x'::text` for `'x'`. The operands at
    /// `cast` have their casts already.
    fn column_edits(
        &self,
        tokens: &[Token],
        cast: &BTreeSet<Pos>,
        name: &dyn Fn(DescriptorId) -> Option<String>,
    ) -> Vec<Edit> {
        let mut out = Vec::new();
        let mentions = &self.mentions;
        let mut bare = mentions.bare.clone();
        for (pos, (ty, literal)) in mentions.casts.iter().filter(|(pos, _)| !cast.contains(pos)) {
            let Ok(first) = tokens.binary_search_by_key(pos, |token| token.pos) else { continue };
            let Some(end) = self.operand_end(&tokens[first..], *literal) else { continue };
            // The casts that give both sides of a UNION one type have the position of the UNION.
            let is_column = || mentions.columns.iter().any(|(_, at)| (*pos..end).contains(at));
            if !literal && !is_column() {
                continue;
            }
            let range = *pos as usize..end as usize;
            let operand = self.text.get(range.clone()).unwrap_or_default();
            let users = Some(DescriptorId(ty.oid()))
                .filter(|id| id.0 >= FIRST_USER_ID || datum::extensions::of_member(id.0).is_some())
                .and_then(name);
            let ty = users.unwrap_or_else(|| ColumnType::plain(*ty).to_string());
            out.push(match bare.remove(pos) {
                Some((owner, _)) => (range, format!("({}.{operand})::{ty}", quote_identifier(&owner))),
                // Another edit may replace the string itself.
                None if operand.ends_with('\'') => (range.end..range.end, format!("::{ty}")),
                None => (range, format!("({operand})::{ty}")),
            });
        }
        let prefix = |(pos, (owner, _)): (Pos, (SmolStr, SmolStr))| {
            (pos as usize..pos as usize, format!("{}.", quote_identifier(&owner)))
        };
        out.extend(bare.into_iter().map(prefix));
        out.extend(mentions.function_column_edits(tokens));
        out
    }

    /// The end of the literal or column name at the start of the tokens.
    fn operand_end(&self, tokens: &[Token], literal: bool) -> Option<Pos> {
        let is_name = |token: &Token| matches!(token.tok, Tok::Word | Tok::Quoted);
        let (first, rest) = tokens.split_first()?;
        if literal {
            let is_literal = matches!(first.tok, Tok::String | Tok::Escape | Tok::Integer | Tok::Decimal);
            return is_literal.then_some(first.end);
        }
        if !is_name(first) {
            return None;
        }
        let parts = rest
            .chunks(2)
            .take_while(|pair| matches!(pair, [dot, part] if source(self.text, dot) == "." && is_name(part)));
        Some(parts.last().map_or(first.end, |pair| pair[1].end))
    }
}

/// The condition of a policy, and the objects that it names.
pub struct PolicyText<'t> {
    /// The text and its names.
    pub names: ViewText<'t>,
    table: DescriptorId,
    /// The ids of the columns of the policy's own row.
    own: Range<ColId>,
}

impl<'t> PolicyText<'t> {
    /// Binds a stored condition of a policy of this table.
    ///
    /// # Errors
    /// Those of binding.
    pub fn new(
        text: &'t str,
        table: &TableDescriptor,
        catalog: &dyn CatalogView,
        context: &BindContext<'_>,
    ) -> Result<PolicyText<'t>> {
        PolicyText::bind(text, table, Definition::of_policy(text, table, catalog), catalog, context)
    }

    pub(super) fn bind(
        text: &'t str,
        table: &TableDescriptor,
        definition: Definition,
        catalog: &dyn CatalogView,
        context: &BindContext<'_>,
    ) -> Result<PolicyText<'t>> {
        let mut binder = Binder::new(catalog, context, Arc::from(text));
        binder.definition = Some(Box::new(definition));
        (binder.mentions, binder.path) = (Some(Box::default()), Some(binder.policy_path()));
        let bound = crate::parse::parse_expr(text).and_then(|expr| binder.over_policy_row(table, &expr));
        let first = bound.map_err(without_position)?.first;
        let names = ViewText { text, mentions: binder.mentions.take().unwrap_or_default() };
        Ok(PolicyText { names, table: table.id, own: first..first + table.columns.len() as ColId })
    }

    /// The text after several renames at once. The new name of a table must have its schema.
    ///
    /// # Errors
    /// 0A000 where the name cannot be replaced.
    pub fn renamed(&self, changes: &[Renaming<'_>]) -> Result<String> {
        let mut edits = Vec::new();
        for change in changes {
            edits.extend(self.edits(*change)?);
        }
        Ok(splice(self.names.text, 0..self.names.text.len(), edits))
    }

    fn edits(&self, change: Renaming<'_>) -> Result<Vec<Edit>> {
        let ViewText { text, mentions } = &self.names;
        let mut edits = mentions.edits(text, change)?;
        let tokens = tokens(text)?;
        let is_own = |(id, pos): &&(ColId, Pos)| self.own.contains(id) && *pos != NO_POS;
        if let Renaming::Object { id, name } = change
            && id == self.table
        {
            let name = last_part(name)?;
            for (_, pos) in mentions.rows.iter().filter(is_own) {
                let token = tokens.get(index_at(&tokens, *pos));
                edits.extend(token.map(|token| (token.pos as usize..token.end as usize, name.to_owned())));
            }
        }
        for (_, pos) in mentions.columns.iter().filter(is_own) {
            // The policy's own table stands in no FROM, where an alias could keep its old name.
            let column = tokens.partition_point(|token| token.pos < *pos);
            let qualifiers =
                tokens[..column].rchunks_exact(2).take_while(|pair| source(text, &pair[1]) == ".");
            let new = match change {
                Renaming::Object { id, name } if id == self.table => Some(last_part(name)?),
                Renaming::Schema { .. } => column.checked_sub(2).map(|table| source(text, &tokens[table])),
                _ => None,
            };
            if let (Some(first), Some(new)) = (qualifiers.last(), new) {
                edits.push((first[0].pos as usize..*pos as usize, format!("{new}.")));
            }
        }
        Ok(edits)
    }
}

impl Binder<'_> {
    /// The record of names. `None` while a view in the text is bound.
    fn noted(&mut self) -> Option<&mut Mentions> {
        if self.is_noting() { self.mentions.as_deref_mut() } else { None }
    }

    /// Whether the names of the text that is being bound are recorded.
    pub(super) fn is_noting(&self) -> bool {
        self.mentions.is_some() && self.views.depth == 0 && !self.stored_text
    }

    /// A member of an extension, and the first and last part of its name.
    pub(super) fn note_member(&mut self, extension: DescriptorId, oid: u32, name: Option<(Pos, Pos)>) {
        if let Some(mentions) = self.noted() {
            mentions.unnamed.push(extension);
            mentions.homes.extend(name.filter(|(first, last)| first != last).map(|it| (extension, it.0)));
            mentions.objects.extend(name.map(|(first, last)| (DescriptorId(oid), first, last, false)));
        }
    }

    pub(super) fn note_column(&mut self, id: ColId, name: &Name) {
        if let Some(mentions) = self.noted() {
            mentions.columns.push((id, name.pos));
            if mentions.aliases.iter().any(|(own, alias)| *own == id && alias.text == name.text) {
                mentions.aliased.insert(name.pos);
            }
        }
    }

    /// A column without its table: PostgreSQL shows it with that.
    pub(super) fn note_bare(&mut self, id: ColId, column: &Name) {
        // The columns of ON CONFLICT cannot have a table.
        if self.is_noting()
            && self.level().clause != Clause::IndexExpr
            && let Some(owner) = self.owner_of(id, &column.text)
            && let Some(mentions) = self.noted()
        {
            mentions.bare.insert(column.pos, (owner, column.text.clone()));
        }
    }

    /// An operand or argument that is read as another type.
    pub(super) fn note_cast(&mut self, pos: Pos, ty: Type, literal: bool) {
        // The number of rows is one whatever its type.
        let counts = self.levels.last().is_some_and(|l| matches!(l.clause, Clause::Limit | Clause::Offset));
        if let Some(mentions) = self.noted().filter(|_| pos != NO_POS && !counts) {
            mentions.casts.insert(pos, (ty, literal));
        }
    }

    /// The name in this query of the table that a column belongs to, unless another table hides it.
    fn owner_of(&self, id: ColId, name: &str) -> Option<SmolStr> {
        let mut nearer: Vec<&SmolStr> = Vec::new();
        for level in self.levels.iter().rev() {
            let items = || level.items.iter().filter(|item| item.rel_visible);
            nearer.extend(items().filter_map(|item| item.name.as_ref()));
            if let Some(owner) = items().find(|item| item.cols.iter().any(|c| c.id == id && c.name == name)) {
                return owner
                    .name
                    .clone()
                    .filter(|own| nearer.iter().filter(|other| **other == own).count() == 1);
            }
        }
        None
    }

    /// A name in GROUP BY that means the item of the select list at this index.
    pub(super) fn note_grouped_output(&mut self, name: &Name, index: usize) {
        if let Some(mentions) = self.noted() {
            mentions.grouped_outputs.insert(name.pos, (name.text.clone(), index + 1));
        }
    }

    /// The alias of a function: PostgreSQL shows it with its columns.
    pub(super) fn note_function_columns(&mut self, alias: Pos, cols: &[ScopeCol]) {
        if let Some(mentions) = self.noted().filter(|_| !cols.is_empty()) {
            let names: Vec<String> = cols.iter().map(|col| quote_identifier(&col.name)).collect();
            mentions.function_columns.insert(alias, format!("({})", names.join(", ")));
        }
    }

    pub(super) fn note_recent_call(&mut self, pos: Pos) {
        if let Some(mentions) = self.noted().filter(|_| pos != NO_POS) {
            mentions.recent_calls.insert(pos);
        }
    }

    pub(super) fn note_system_user(&mut self, pos: Pos) {
        if let Some(mentions) = self.noted() {
            mentions.system_users.insert(pos);
        }
    }

    pub(super) fn note_merged(&mut self, ids: [ColId; 2]) {
        if let Some(mentions) = self.noted() {
            mentions.merged.extend(ids);
        }
    }

    pub(super) fn note_output(&mut self, name: Option<&Name>) {
        if let Some(mentions) = self.noted() {
            mentions.outputs.extend(name.map(|name| name.pos));
        }
    }

    pub(super) fn note_constraint(&mut self, oid: DescriptorId) {
        if let Some(mentions) = self.noted() {
            mentions.constraints.insert(oid);
        }
    }

    /// The constraint that ON CONFLICT names.
    pub(super) fn note_arbiter(&mut self, oid: DescriptorId, name: &Name) {
        self.note_constraint(oid);
        if let Some(mentions) = self.noted() {
            mentions.arbiters.push((oid, name.pos));
        }
    }

    pub(super) fn note_object(&mut self, id: DescriptorId, name: &[Name], bare: bool) {
        if let (Some(mentions), [first, ..], Some(last)) = (self.noted(), name, name.last()) {
            mentions.objects.push((id, first.pos, last.pos, bare));
        }
    }

    /// Records a table of FROM.
    pub(super) fn note_table(&mut self, table: &TableDescriptor, item: &ScopeItem) {
        if let Some(mentions) = self.noted() {
            let columns = item.cols.iter().zip(&table.columns);
            mentions.known.extend(columns.map(|(col, column)| (col.id, (table.id, column.id))));
        }
    }

    /// A `*` of a select list. Its columns are written with their tables, as PostgreSQL shows them.
    pub(super) fn note_star(&mut self, pos: Pos, cols: &[ScopeCol]) {
        if self.noted().is_none() {
            return;
        }
        let names: Vec<String> = cols
            .iter()
            .map(|col| match self.owner_of(col.id, &col.name) {
                Some(owner) => format!("{}.{}", quote_identifier(&owner), quote_identifier(&col.name)),
                None => quote_identifier(&col.name),
            })
            .collect();
        if let Some(mentions) = self.noted() {
            mentions.stars.push((pos, names.join(", ")));
        }
        self.note_listed(cols);
    }
}
