//! The definitions of indexes, constraints and views for one session: names include the schema only if the search path
//! does not find them.

use catalog::*;
use sql::deparse::{self, ShownNames, Style, quote_identifier};
use sql::parse::ast::Name;
use sql::{BindContext, ViewText};
use sql_eval::expr::Session;

/// The name of a relation, with its schema unless the search path finds it.
pub fn relation_name(catalog: &SessionCatalog, schema: DescriptorId, name: &str) -> String {
    let snapshot = &catalog.snapshot;
    let holds = |schema: DescriptorId| {
        snapshot.relation(schema, name).is_some() || system::table(schema, name).is_some()
    };
    let first = catalog.path.iter().find(|s| holds(s.id));
    if first.is_some_and(|s| s.id == schema) {
        return quote_identifier(name);
    }
    qualified_name(catalog, schema, name)
}

/// The name of an object with its schema.
pub fn qualified_name(catalog: &SessionCatalog, schema: DescriptorId, name: &str) -> String {
    match catalog.snapshot.schema_by_id(schema) {
        Some(schema) => deparse::qualified(&schema.name, name),
        None => quote_identifier(name),
    }
}

/// What pg_get_expr says of a stored expression.
pub fn expression_text(catalog: &SessionCatalog, stored: &str) -> String {
    let reader = Reader { catalog, session: &sql_eval::expr::NoSession, user: "" };
    deparse::reprint(datum::semantics::unmarked(stored), reader.style(false))
}

/// The session that reads a definition.
#[derive(Clone, Copy)]
pub struct Reader<'a> {
    /// The catalog, with the session's search path.
    pub catalog: &'a SessionCatalog,
    /// The session.
    pub session: &'a dyn Session,
    /// Its role.
    pub user: &'a str,
}

impl ShownNames for Reader<'_> {
    fn relation(&self, name: &str) -> Option<String> {
        let id = catalog::names::regclass(self.catalog, name)?;
        Some(catalog::names::regclass_name(self.catalog, id))
    }

    fn routine(&self, id: DescriptorId) -> Option<(String, bool)> {
        let routine = self.catalog.routine_by_id(id)?;
        let is_variadic = routine.params.iter().any(|param| param.mode == Mode::Variadic);
        Some((super::routine_text::name(self.catalog, &routine), is_variadic))
    }

    fn has_routine(&self, name: &str) -> bool {
        self.visible(name) > 0
    }

    fn collation(&self, id: DescriptorId) -> Option<String> {
        self.catalog.collation_name(id)
    }

    fn search_object(&self, ty: datum::Type, name: &str) -> Option<String> {
        let oid = datum::search::names::object_oid(ty, name)?.ok()?;
        super::functions::named_object(self.catalog, ty, &datum::Datum::Oid(oid)).as_str().map(str::to_owned)
    }

    fn extension_schema(&self, extension: &datum::extensions::Extension) -> Option<String> {
        super::extensions::schema_to_show(self.catalog, extension)
    }

    fn user_type(&self, name: &[Name]) -> Option<String> {
        // Stored expressions name types of the schema `public` without their schema.
        let (schema, name) = match name {
            // The type of an extension comes first, as it does for the binder.
            [name]
                if datum::extensions::of_type_named(name)
                    .is_some_and(|owner| self.catalog.extension(owner.name).is_some()) =>
            {
                return None;
            }
            [name] => ("public", name),
            [schema, name] => (schema.text.as_str(), name),
            _ => return None,
        };
        let found = super::user_types::oid_in(self.catalog, self.catalog.schema(schema)?.id, name)?;
        super::user_types::type_name(self.catalog, found)
    }
}

/// For the query of a view, whose names [`ViewText::explained`] has chosen already.
struct ViewNames<'a>(&'a Reader<'a>);

impl ShownNames for ViewNames<'_> {
    fn relation(&self, _name: &str) -> Option<String> {
        None
    }

    fn has_routine(&self, name: &str) -> bool {
        self.0.has_routine(name)
    }

    fn user_type(&self, _name: &[Name]) -> Option<String> {
        None
    }
}

impl<'a> Reader<'a> {
    /// The style for stored expressions.
    pub fn style(&'a self, pretty: bool) -> Style<'a> {
        Style { names: Some(self), ..Style::of(pretty) }
    }

    /// The text of CREATE INDEX. With `pretty`, the schema is omitted if the search path finds the table.
    pub fn index(&self, table: &TableDescriptor, index: &IndexDescriptor, pretty: bool) -> String {
        let name = if pretty { relation_name } else { qualified_name };
        deparse::index(table, index, &name(self.catalog, table.schema, &table.name), self.style(pretty))
    }

    /// The query of a view; `None` for other relations.
    pub fn view(&self, table: &TableDescriptor, pretty: bool) -> Option<String> {
        let (query, _) = table.query()?;
        let columns: Vec<&str> =
            table.columns.iter().filter(|c| !c.hidden).map(|c| c.name.as_str()).collect();
        let zone = &self.session.format_settings().timezone;
        let explained =
            |text: ViewText<'_>| text.explained(&|id| self.object(id), &|name| self.visible(name), zone);
        let shown = self.view_text(table).and_then(|text| explained(text).ok());
        let style = Style { names: Some(&ViewNames(self)), ..Style::of(pretty) };
        Some(deparse::view(shown.as_ref().unwrap_or(query), &columns, style))
    }

    /// The parsed query of a view with the objects that it names; `None` if it cannot be bound.
    pub fn view_text(&self, view: &'a TableDescriptor) -> Option<ViewText<'a>> {
        let (_, search_path) = view.query()?;
        let catalog = self.catalog.of_view(view, search_path, self.user);
        ViewText::new(view, &catalog, &self.bind_context()).ok()
    }

    /// The condition of a policy, or the standard body of a routine.
    pub fn definition(&self, stored: sql::StoredDefinition<'_>) -> String {
        let catalog = SessionCatalog { rights: None, ..self.catalog.clone() };
        let member = |id: DescriptorId| super::extensions::member_name(self.catalog, id.0);
        stored.shown(&catalog, &self.bind_context(), &|name| self.visible(name), &member)
    }

    /// The number of the users' routines that a name without a schema finds.
    fn visible(&self, name: &str) -> usize {
        self.catalog.path.iter().map(|schema| self.catalog.routines(schema.id, name).len()).sum()
    }

    /// The context in which this session binds a stored text.
    pub(crate) fn bind_context(&self) -> BindContext<'a> {
        let settings = self.session.format_settings();
        BindContext { params: &[], settings, session: self.session, user: self.user }
    }

    /// The name of a relation, a user-defined type or a collation.
    fn object(&self, id: DescriptorId) -> Option<String> {
        if let Some((name, _)) = self.routine(id) {
            return Some(name);
        }

        if let Some(object) = self.catalog.auxiliary(id) {
            return Some(super::auxiliaries::name(self.catalog, &object));
        }
        if let Some(member) = super::extensions::member_name(self.catalog, id.0) {
            return Some(member);
        }
        if let Some(sequence) = self.catalog.snapshot.sequence_by_id(id) {
            return Some(relation_name(self.catalog, sequence.schema, &sequence.name));
        }
        match self.catalog.table_by_id(id) {
            Some(table) => Some(relation_name(self.catalog, table.schema, &table.name)),
            None => {
                super::user_types::type_name(self.catalog, id.0).or_else(|| self.catalog.collation_name(id))
            }
        }
    }

    /// A constraint's definition by its OID.
    pub fn constraint(&self, id: DescriptorId, pretty: bool) -> Option<String> {
        let snapshot = &self.catalog.snapshot;
        if let Some((table, index)) = snapshot.index_by_oid(id) {
            if index.is_exclusion() && !index.rules.without_overlaps {
                return Some(deparse::exclusion_constraint(table, index, self.style(pretty)));
            }
            return (index.constraint || index.primary).then(|| deparse::key_constraint(table, index));
        }
        if let Some((_, not_null)) = super::postgresql_18::not_null_by_oid(self.catalog, id) {
            return Some(not_null.definition());
        }
        let mark = |not_valid| if not_valid { " NOT VALID" } else { "" };
        let owners = snapshot.owners(self.catalog.database, &[id]);
        for domain in owners.types().filter_map(|ty| ty.domain()) {
            if let Some(check) = domain.checks.iter().find(|check| check.oid == id) {
                return Some(deparse::domain_constraint(check, self.style(pretty)) + mark(check.not_valid));
            }
        }
        for table in owners.tables() {
            if let Some(check) = table.checks.iter().find(|check| check.oid == id) {
                let suffix = if table.inheritance.private_checks.contains(&id) { " NO INHERIT" } else { "" };
                let state = if check.kind == CheckKind::NotEnforced {
                    " NOT ENFORCED"
                } else {
                    mark(check.not_valid)
                };
                return Some(deparse::check_constraint(check, self.style(pretty)) + suffix + state);
            }
            if let Some(found) = table.triggers.list.iter().filter_map(|t| t.constraint).find(|c| c.oid == id)
            {
                return Some(format!(
                    "TRIGGER{}",
                    deparse::deferrability(found.deferrable, found.initially_deferred)
                ));
            }
            if let Some(key) = table.foreign_keys.iter().find(|key| key.oid == id) {
                let target = snapshot.table_by_id(key.target)?;
                let name = relation_name(self.catalog, target.schema, &target.name);
                let state = if key.not_enforced { " NOT ENFORCED" } else { mark(key.not_valid) };
                return Some(deparse::foreign_key(table, key, target, &name) + state);
            }
        }
        None
    }
}
