//! [`Address`]: an object as event triggers see it, with PostgreSQL's name for its kind and its full name.

use catalog::*;
use datum::composite::{ROW_ARRAY_BITS, ROW_TYPE_BIT};
use datum::{Datum, Type};
use sql::deparse::quote_identifier;

use super::depend::{ATTRDEF, CLASS, CONSTRAINT, NAMESPACE, POLICY, PROC, REWRITE, TYPE};
use super::publications::{MEMBER_CLASS, PUBLICATION_CLASS, SCHEMA_MEMBER_CLASS};
use super::rows::{shown_columns, shown_indexes};

/// An object, or a part of one.
#[derive(Clone, Debug, Default)]
pub struct Address {
    /// The OID of its system table, its own OID, and the number of a column or 0.
    pub key: (u32, u32, u32),
    /// `table`, `table column`, `index` …
    pub kind: &'static str,
    /// Its schema, or that of its table. A temporary one is `pg_temp`.
    pub schema: Option<String>,
    /// Whether its own name is enough to find it in its schema or database.
    pub has_unique_name: bool,
    /// Its full name as SQL: `t_pkey on public.t`.
    pub identity: String,
    /// The parts of its name, without quotes.
    pub names: Vec<String>,
    /// The types of its arguments.
    pub args: Vec<String>,
}

/// The object of a descriptor, and then its parts. A descriptor with privileges has only its policies.
pub fn addresses(catalog: &SessionCatalog, id: DescriptorId) -> Vec<Address> {
    let snapshot = &*catalog.snapshot;
    let Some(descriptor) = snapshot.get(id) else { return Vec::new() };
    let own = |class: u32| Address::of(snapshot, class, id);
    match descriptor {
        Descriptor::Table(table) => of_table(table, &own(CLASS)),
        Descriptor::Type(ty) => of_type(ty, &own(TYPE)),
        Descriptor::Sequence(_) => vec![own(CLASS)],
        Descriptor::Schema(schema) if schema.temporary.is_none() => vec![own(NAMESPACE)],
        Descriptor::Extension(_) => vec![own(super::extensions::EXTENSION_CLASS)],
        Descriptor::Collation(_) => vec![own(super::collations::COLLATION_CLASS)],
        Descriptor::Routine(routine) => {
            vec![own(PROC).with_args(routine.inputs().map(|param| type_name(catalog, param.ty)).collect())]
        }
        Descriptor::Auxiliary(object) => vec![of_auxiliary(catalog, object, own(object.kind() as u32))],
        Descriptor::Publication(publication) => {
            let member = |class: u32, oid: DescriptorId, kind: &'static str, of: Address| Address {
                key: (class, oid.0, 0),
                kind,
                identity: format!("{} in publication {}", of.identity, publication.name),
                names: of.names,
                args: vec![publication.name.clone()],
                ..Address::default()
            };
            let mut all = vec![own(PUBLICATION_CLASS)];
            for (table, listed) in &publication.tables {
                all.push(member(
                    MEMBER_CLASS,
                    listed.oid,
                    "publication relation",
                    Address::of(snapshot, CLASS, *table),
                ));
            }
            for (schema, oid) in &publication.schemas {
                all.push(member(
                    SCHEMA_MEMBER_CLASS,
                    *oid,
                    "publication namespace",
                    Address::of(snapshot, NAMESPACE, *schema),
                ));
            }
            all
        }
        Descriptor::Access(of, access) => {
            let table = Address::of(snapshot, CLASS, *of);
            access
                .policies
                .iter()
                .map(|policy| table.part(POLICY, policy.id, "policy", &policy.name))
                .collect()
        }
        _ => Vec::new(),
    }
}

impl Address {
    /// The last part of its name.
    pub fn name(&self) -> &str {
        self.names.last().map_or("", String::as_str)
    }

    /// The parts of its name, and its arguments, as PostgreSQL lists them.
    pub fn as_arrays(&self) -> [Datum; 2] {
        let names =
            if self.kind == "type" { std::slice::from_ref(&self.identity) } else { self.names.as_slice() };
        [names, self.args.as_slice()]
            .map(|all| Datum::array(Type::Text, all.iter().map(Datum::text).collect()))
    }

    /// The object with a key. A part without an index to its holder takes a pass over the database's descriptors.
    pub(crate) fn find(catalog: &SessionCatalog, key: (u32, u32, u32)) -> Option<Address> {
        let (snapshot, id) = (&*catalog.snapshot, DescriptorId(key.1));
        let within = |holder: DescriptorId| {
            let descriptor = snapshot.get(holder)?;
            let object = descriptor.attached_to().map_or(Some(descriptor), |of| snapshot.get(of))?;
            object.database().filter(|database| *database == catalog.database)?;
            addresses(catalog, holder).into_iter().find(|address| address.key == key)
        };
        let near = within(id).or_else(|| within(snapshot.index_by_oid(id)?.0.id));
        if near.is_some() || key.1 < FIRST_USER_ID {
            return near;
        }
        snapshot.descriptors().find_map(|(holder, _)| within(holder))
    }

    fn of(snapshot: &Snapshot, class: u32, id: DescriptorId) -> Address {
        let Some(object) = snapshot.object(id) else { return Address::default() };
        let schema = object.schema.and_then(|id| snapshot.schema_by_id(id));
        let schema =
            schema.map(|it| if it.temporary.is_some() { "pg_temp".to_owned() } else { it.name.clone() });
        Address { schema, ..Address::default() }.beside(class, id.0, object.noun, object.name)
    }

    /// Another object in the same schema.
    fn beside(&self, class: u32, oid: u32, kind: &'static str, name: &str) -> Address {
        let names: Vec<String> = self.schema.iter().cloned().chain([name.to_owned()]).collect();
        let identity = names.iter().map(|part| quote_identifier(part)).collect::<Vec<_>>().join(".");
        Address {
            key: (class, oid, 0),
            kind,
            schema: self.schema.clone(),
            has_unique_name: true,
            identity,
            names,
            args: Vec::new(),
        }
    }

    /// A part that is named as `name on object`.
    fn part(&self, class: u32, oid: DescriptorId, kind: &'static str, name: &str) -> Address {
        let mut part = Address { key: (class, oid.0, 0), kind, has_unique_name: false, ..self.clone() };
        part.identity = format!("{} on {}", quote_identifier(name), self.identity);
        part.names.push(name.to_owned());
        part
    }

    fn column(&self, id: ColumnId, kind: &'static str, name: &str) -> Address {
        let identity = format!("{}.{}", self.identity, quote_identifier(name));
        Address { key: (CLASS, self.key.1, id), identity, ..self.part(CLASS, DescriptorId(0), kind, name) }
    }

    fn array_type(&self, oid: u32) -> Address {
        Address {
            identity: format!("{}[]", self.identity),
            ..self.beside(TYPE, oid, "type", &format!("_{}", self.name()))
        }
    }

    fn with_args(self, args: Vec<String>) -> Address {
        Address {
            identity: format!("{}({})", self.identity, args.join(",")),
            has_unique_name: false,
            args,
            ..self
        }
    }
}

fn of_table(table: &TableDescriptor, own: &Address) -> Vec<Address> {
    let row_type = own.beside(TYPE, ROW_TYPE_BIT | table.id.0, "type", &table.name);
    let mut all = vec![own.clone(), row_type, own.array_type(ROW_ARRAY_BITS | table.id.0)];
    let column_kind = match own.kind {
        "view" => "view column",
        "materialized view" => "materialized view column",
        _ => "table column",
    };
    for column in shown_columns(table) {
        let address = own.column(column.id, column_kind, &column.name);
        all.push(address.clone());
        if column.default.is_some() || matches!(column.generated, Generated::Stored { .. }) {
            let identity = format!("for {}", address.identity);
            all.push(Address {
                key: (ATTRDEF, table.default_oid(column.id).0, 0),
                kind: "default value",
                identity,
                ..address
            });
        }
    }
    let constraint = |oid: DescriptorId, name: &str| own.part(CONSTRAINT, oid, "table constraint", name);
    all.extend(table.checks.iter().map(|check| constraint(check.oid, &check.name)));
    for index in shown_indexes(table) {
        all.extend((index.constraint || index.primary).then(|| constraint(index.oid, &index.name)));
        all.push(own.beside(CLASS, index.oid.0, "index", &index.name));
    }
    all.extend(table.foreign_keys.iter().map(|key| constraint(key.oid, &key.name)));
    all.extend(
        table
            .triggers
            .list
            .iter()
            .map(|it| own.part(super::triggers::TRIGGER_CLASS, it.oid, "trigger", &it.name)),
    );
    if table.query().is_some() {
        let rule = own.part(REWRITE, DescriptorId(super::functions::rule_oid(table)), "rule", "_RETURN");
        all.push(Address { schema: None, ..rule });
    }
    all
}

fn of_type(ty: &TypeDescriptor, own: &Address) -> Vec<Address> {
    let mut all = vec![own.clone(), own.array_type(ty.array_id.0)];
    if let Some(composite) = ty.composite() {
        let relation = own.beside(CLASS, composite.relation.0, "composite type", &ty.name);
        all.extend(
            composite
                .fields
                .iter()
                .map(|field| relation.column(field.id, "composite type column", &field.name)),
        );
        all.push(relation);
    }
    let checks = ty.domain().into_iter().flat_map(|domain| &domain.checks);
    all.extend(checks.map(|check| Address {
        names: vec![own.identity.clone()],
        args: vec![check.name.clone()],
        ..own.part(CONSTRAINT, check.oid, "domain constraint", &check.name)
    }));
    all
}

fn of_auxiliary(catalog: &SessionCatalog, object: &AuxiliaryDescriptor, own: Address) -> Address {
    let mut types: Vec<String> = object.types().iter().map(|ty| type_name(catalog, *ty)).collect();
    match object.kind() {
        AuxiliaryKind::Cast => {
            let identity = format!("({})", types.join(" AS "));
            Address { identity, has_unique_name: false, args: types.split_off(1), names: types, ..own }
        }
        AuxiliaryKind::Operator => {
            let schema = quote_identifier(own.schema.as_deref().unwrap_or_default());
            let left = if types.len() == 1 { "NONE," } else { "" };
            let identity = format!("{schema}.{}({left}{})", object.name, types.join(","));
            Address { identity, ..own.with_args(types) }
        }
        _ => own,
    }
}

/// The name of a type with its schema, unless the SQL standard has a name for it.
fn type_name(catalog: &SessionCatalog, ty: RoutineType) -> String {
    let name =
        super::routine_text::type_name(&SessionCatalog { path: Default::default(), ..catalog.clone() }, ty);
    let is_standard =
        |ty: Type| ty.facts().name != ty.facts().sql_name || matches!(ty, Type::Numeric | Type::Interval);
    if name.contains('.') || ty.exact().is_some_and(|ty| is_standard(ty.innermost())) {
        name
    } else {
        format!("pg_catalog.{name}")
    }
}
