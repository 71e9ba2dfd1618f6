//! pg_extension and the lists of available extensions; the schemas and names of the members of extensions.

use base::unicode;
use catalog::system_tables::pg_catalog::*;
use catalog::{CatalogView, DescriptorId, SessionCatalog, system};
use datum::extensions::{self, EXTENSIONS, Extension, PG_CRON, PLPGSQL};
use datum::{Batch, Datum, Result, Type};
use sql::deparse::quote_identifier;

use super::postgresql_18::extension_version;
use super::rows::{Rows, oid, optional, text};
use super::{VirtualContext, VirtualTable, virtual_table};

/// The tables of this file.
pub static TABLES: &[VirtualTable] = &[
    virtual_table(&PG_EXTENSION, extension),
    virtual_table(&PG_AVAILABLE_EXTENSIONS, available),
    virtual_table(&PG_AVAILABLE_EXTENSION_VERSIONS, versions),
];

/// The OID of pg_extension.
pub(super) const EXTENSION_CLASS: u32 = 3079;

/// An extension of the session's database.
pub(super) struct Installation<'a> {
    pub extension: &'static Extension,
    pub id: DescriptorId,
    pub schema: DescriptorId,
    pub owner: Option<&'a str>,
    pub comment: Option<&'a str>,
}

/// The extensions of the session's database. Each database has plpgsql.
pub(super) fn installed(catalog: &SessionCatalog) -> impl Iterator<Item = Installation<'_>> {
    EXTENSIONS.iter().filter_map(|extension| {
        if extension.name == PLPGSQL.name {
            let (id, schema) = (DescriptorId(extension.first_oid), system::PG_CATALOG);
            return Some(Installation {
                extension,
                id,
                schema,
                owner: None,
                comment: Some(extension.comment),
            });
        }
        let found = catalog.snapshot.extension(catalog.database, extension.name)?;
        let comment = catalog.snapshot.comment(found.id).map(|(_, text)| text);
        Some(Installation {
            extension,
            id: found.id,
            schema: found.schema,
            owner: Some(&found.owner),
            comment,
        })
    })
}

/// The schema of a built-in function, operator or type. `None` if it belongs to an extension that the database lacks.
pub(super) fn schema_of(catalog: &SessionCatalog, oid: u32) -> Option<DescriptorId> {
    match extensions::of_member(oid) {
        Some(extension) => catalog.extension(extension.name).map(|found| found.schema),
        None => Some(system::PG_CATALOG),
    }
}

/// The quoted schema of an extension, if the search path lacks it.
pub(super) fn schema_to_show(catalog: &SessionCatalog, extension: &Extension) -> Option<String> {
    let schema = catalog.schema_by_id(catalog.extension(extension.name)?.schema)?;
    catalog.path.iter().all(|other| other.id != schema.id).then(|| quote_identifier(&schema.name))
}

/// Whether the search path finds a member. `None` for other OIDs.
pub(super) fn is_visible(catalog: &SessionCatalog, oid: u32) -> Option<bool> {
    extensions::of_member(oid).map(|extension| schema_to_show(catalog, extension).is_none())
}

/// The name of a member as SQL, with its schema unless the search path finds it. `None` for other OIDs.
pub(super) fn member_name(catalog: &SessionCatalog, oid: u32) -> Option<String> {
    let schema = schema_to_show(catalog, extensions::of_member(oid)?);
    if let Some(operator) = sql_eval::function::all_operators().iter().find(|operator| operator.oid == oid) {
        return Some(
            schema.map_or(operator.symbol.to_owned(), |s| format!(" OPERATOR({s}.{}) ", operator.symbol)),
        );
    }
    let function = || super::procs::function_name(oid).map(quote_identifier);
    let name = Type::from_oid(oid)
        .map(|ty| ty.to_string())
        .or_else(function)
        .or_else(|| datum::search::names::object_name(Type::RegDictionary, oid))?;
    Some(schema.map_or(name.clone(), |schema| format!("{schema}.{name}")))
}

/// The OID of an extension's type, by a name that may have a schema.
pub(super) fn type_oid(catalog: &SessionCatalog, name: &str) -> Option<u32> {
    let (name, is_array) = name.trim().strip_suffix("[]").map_or((name, false), |element| (element, true));
    let name = name.strip_suffix(')').and_then(|name| name.rsplit_once('(')).map_or(name, |(name, _)| name);
    let (schema, name) = name.rsplit_once('.').map_or((None, name), |(schema, name)| (Some(schema), name));
    let part = |text: &str| catalog::names::split_identifiers(text).pop();
    let ty = extensions::type_named(&part(name)?)?;
    let own = schema_of(catalog, ty.oid())?;
    let is_found = match schema {
        Some(schema) => catalog.schema(&part(schema)?)?.id == own,
        None => catalog.path.iter().any(|schema| schema.id == own),
    };
    is_found.then_some(if is_array { ty.array_of()? } else { ty }.oid())
}

/// The built-in functions of a name that may have a schema, as far as the session finds them.
pub(super) fn functions_found(catalog: &SessionCatalog, name: &str) -> Vec<&'static super::procs::Proc> {
    let part = |text: &str| unicode::to_lowercase(text.trim().trim_matches('"'));
    let (schema, name) =
        name.rsplit_once('.').map_or((None, part(name)), |(schema, name)| (Some(part(schema)), part(name)));
    let is_searched = |own: DescriptorId| match &schema {
        Some(schema) => catalog.schema(schema).is_some_and(|schema| schema.id == own),
        None => catalog.path.iter().any(|schema| schema.id == own),
    };
    super::procs::PROCS
        .iter()
        .filter(|p| p.name == name && schema_of(catalog, p.oid).is_some_and(is_searched))
        .collect()
}

/// A built-in function by `name(type, …)`, if the session finds it.
pub(super) fn procedure(catalog: &SessionCatalog, text: &str) -> Option<u32> {
    if let Some(found) = super::functions::procedure(text).filter(|oid| extensions::of_member(*oid).is_none())
    {
        return Some(found);
    }
    let (name, args) = text.trim().strip_suffix(')')?.split_once('(')?;
    let types = args.split(',').filter(|ty| !ty.trim().is_empty());
    let types: Vec<u32> =
        types.map(|ty| super::functions::type_oid(catalog, &Datum::text(ty))).collect::<Option<_>>()?;
    functions_found(catalog, name).iter().find(|function| function.args == types).map(|function| function.oid)
}

/// The members of an extension: the OID of their catalog, and their own.
pub(super) fn members(extension: &Extension) -> impl Iterator<Item = (u32, u32)> {
    let functions = super::procs::PROCS.iter().map(|function| (1255, function.oid));
    let operators = sql_eval::function::all_operators().iter().map(|operator| (2617, operator.oid));
    let types = extension.types().flat_map(|ty| [Some(ty), ty.array_of()]);
    let types = types.flatten().map(|ty| (1247, ty.oid()));
    let dictionary = [
        (3600, datum::search::names::DICTIONARY_OID),
        (3764, sql_eval::search::dictionary::UNACCENT_TEMPLATE),
    ];
    functions.chain(operators).chain(types).chain(dictionary).filter(|(_, oid)| extension.has(*oid))
}

fn extension(ctx: &VirtualContext<'_>) -> Result<Batch> {
    let mut rows = Rows::new(&PG_EXTENSION);
    for found in installed(ctx.catalog) {
        let is_cron = found.extension.name == PG_CRON.name;
        let dumped = is_cron.then(|| ctx.catalog.snapshot.cron_dumped(found.schema));
        let for_dumped = |ty: Type, value: fn(DescriptorId) -> Datum| {
            dumped
                .as_ref()
                .map_or(Datum::Null, |ids| Datum::array(ty, ids.iter().copied().map(value).collect()))
        };
        rows.push([
            ("oid", oid(found.id)),
            ("extname", text(found.extension.name)),
            ("extowner", found.owner.map_or(oid(system::ROOT), |owner| ctx.role(owner))),
            ("extnamespace", oid(if is_cron { system::PG_CATALOG } else { found.schema })),
            ("extrelocatable", Datum::Bool(!is_fixed(found.extension))),
            ("extconfig", for_dumped(Type::Oid, oid)),
            ("extcondition", for_dumped(Type::Text, |_| text(""))),
            ("extversion", text(extension_version(ctx.catalog, found.extension))),
        ]);
    }
    Ok(rows.done())
}

/// Whether it is always in pg_catalog.
fn is_fixed(extension: &Extension) -> bool {
    [PLPGSQL.name, PG_CRON.name].contains(&extension.name)
}

fn is_installed(ctx: &VirtualContext<'_>, extension: &Extension) -> bool {
    installed(ctx.catalog).any(|found| found.extension.name == extension.name)
}

fn available(ctx: &VirtualContext<'_>) -> Result<Batch> {
    let mut rows = Rows::new(&PG_AVAILABLE_EXTENSIONS);
    for extension in EXTENSIONS {
        rows.push([
            ("name", text(extension.name)),
            ("default_version", text(extension_version(ctx.catalog, extension))),
            (
                "installed_version",
                optional(is_installed(ctx, extension).then_some(extension_version(ctx.catalog, extension))),
            ),
            ("comment", text(extension.comment)),
        ]);
    }
    Ok(rows.done())
}

fn versions(ctx: &VirtualContext<'_>) -> Result<Batch> {
    let mut rows = Rows::new(&PG_AVAILABLE_EXTENSION_VERSIONS);
    for extension in EXTENSIONS {
        let is_fixed = is_fixed(extension);
        rows.push([
            ("name", text(extension.name)),
            ("version", text(extension_version(ctx.catalog, extension))),
            ("installed", Datum::Bool(is_installed(ctx, extension))),
            ("superuser", Datum::Bool(true)),
            ("trusted", Datum::Bool(extension.is_trusted)),
            ("relocatable", Datum::Bool(!is_fixed)),
            (
                "requires",
                extension.requires.map_or(Datum::Null, |name| Datum::array(Type::Name, vec![text(name)])),
            ),
            ("schema", optional(is_fixed.then_some("pg_catalog"))),
            ("comment", text(extension.comment)),
        ]);
    }
    Ok(rows.done())
}
