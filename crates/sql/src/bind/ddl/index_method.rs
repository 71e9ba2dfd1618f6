//! USING and the operator classes of CREATE INDEX.

use catalog::{
    CatalogView, INDEX_METHODS, IndexEntries, IndexMethod, OperatorClass, is_scalar_key, is_vector_method,
};
use datum::error::sqlstate;
use datum::{Error, Result, Type};
use sql_eval::inverted::TermClass;

use crate::bind::Binder;
use crate::bind::table::alone;
use crate::parse::ast;

/// Whether `USING hash (key)` stores hashes, because a B-tree could not hold long values. The forms that PostgreSQL
/// refuses stay B-trees with buckets.
pub(super) fn stores_hashes(create: &ast::CreateIndex, types: &[Type], method: &IndexMethod) -> bool {
    matches!(types, [ty] if ty.len() < 0)
        && is_shown_as_hash(create)
        && method.collations.get(0).is_none_or(|collation| collation.is_deterministic())
}

/// Whether a B-tree with buckets keeps the name `hash`, so that PostgreSQL accepts its definition in a dump.
pub(super) fn is_shown_as_hash(create: &ast::CreateIndex) -> bool {
    create.keys.len() == 1 && create.include.is_empty() && check_features("hash", create).is_ok()
}

impl Binder<'_> {
    /// The method of an index whose keys have these types.
    pub(super) fn index_method(&self, create: &ast::CreateIndex, types: &[Type]) -> Result<IndexMethod> {
        let name = create.method.as_ref().map_or("btree", |method| method.text.as_str());
        let extension = |oid: u32| datum::extensions::of_member(oid).map(|extension| extension.name);
        if !INDEX_METHODS.iter().any(|(known, oid)| *known == name && self.has_classes(extension(*oid))) {
            let message = format!("access method \"{name}\" does not exist");
            return Err(Error::new(sqlstate::UNDEFINED_OBJECT, message));
        }
        // USING hash makes a B-tree with buckets, unless `stores_hashes` says otherwise.
        let name = if name == "hash" { "btree" } else { name };
        check_features(name, create)?;
        let mut method = IndexMethod::default();
        for (key, ty) in create.keys.iter().zip(types) {
            let written =
                key.opclass.as_ref().and_then(|class| class.last()).map_or("", |class| class.text.as_str());
            if let Some(class) = &key.opclass {
                self.check_schema_of_class(name, class, *ty)?;
            }
            let class = self.operator_class(name, written, *ty)?;
            method.classes.push(with_options(written, &key.options)?.unwrap_or_else(|| class.to_owned()));
        }
        if method.classes.iter().all(String::is_empty) {
            method.classes.clear();
        }
        if name == "btree" {
            return Ok(method);
        }
        method.name = name.to_owned();
        if is_vector_method(name) {
            method.parameters = super::vector_index::parameters(name, &create.parameters)?;
        }
        method.entries = entries(&method, types);
        Ok(method)
    }

    /// The class to store for a key: as it is written, or empty for the default.
    pub(super) fn operator_class<'n>(&self, method: &str, written: &'n str, ty: Type) -> Result<&'n str> {
        // All B-tree classes of a type have the same order here, so one that does not fit is ignored.
        let applies = |class: &&OperatorClass| {
            self.has_classes(class.extension) && (method != "btree" || class.accepts(ty))
        };
        if let Some(class) = OperatorClass::find(method, written, ty).filter(applies) {
            if !class.accepts(ty) {
                return Err(not_accepted(written, ty));
            }
            return Ok(if class.is_default { "" } else { class.name });
        }
        let is_special =
            catalog::OPERATOR_CLASSES.iter().any(|class| class.name == written && class.method != "spgist");
        let (has_default, is_known) = match method {
            "btree" => {
                let is_inverted = written.starts_with("gin_")
                    || written.starts_with("gist_")
                    || written == "jsonb_path_ops";
                (datum::key::is_indexable(ty), written.ends_with("_ops") && !is_inverted)
            }
            "gin" => (
                is_scalar_key(ty) && self.has_classes(Some("btree_gin")),
                written.ends_with("_ops") && !is_special,
            ),
            "gist" => (
                is_scalar_key(ty) && self.has_classes(Some("btree_gist")),
                written.starts_with("gist_") && !is_special,
            ),
            "brin" => {
                let kinds = ["_minmax_ops", "_minmax_multi_ops", "_bloom_ops", "_inclusion_ops"];
                (is_scalar_key(ty), kinds.iter().any(|kind| written.ends_with(kind)))
            }
            _ => (false, false),
        };
        if has_default && (written.is_empty() || is_known) {
            let is_kept = method == "brin" && !written.ends_with("_minmax_ops");
            return Ok(if is_kept { written } else { "" });
        }
        if !written.is_empty() {
            let message =
                format!("operator class \"{written}\" does not exist for access method \"{method}\"");
            return Err(Error::new(sqlstate::UNDEFINED_OBJECT, message));
        }
        let message = format!("data type {ty} has no default operator class for access method \"{method}\"");
        Err(Error::new(sqlstate::UNDEFINED_OBJECT, message).hint(
            "You must specify an operator class for the index or define a default operator class for the data type.",
        ))
    }

    /// Returns 42704 if an operator class is written with a schema that does not have it.
    fn check_schema_of_class(&self, method: &str, name: &[ast::Name], ty: Type) -> Result<()> {
        let last = name.last().map_or("", |last| last.text.as_str());
        let of_type = datum::extensions::of_member(ty.oid()).map(|extension| extension.name);
        let extension = match (OperatorClass::find(method, last, ty), method) {
            (Some(class), _) => class.extension,
            (None, "gin") => Some("btree_gin"),
            (None, "gist") => Some("btree_gist"),
            (None, _) => of_type.filter(|_| last.contains(ty.facts().name)),
        };
        if self.is_in_own_schema(name, extension)? {
            return Ok(());
        }
        let name = super::full(name);
        let message = format!("operator class \"{name}\" does not exist for access method \"{method}\"");
        Err(Error::new(sqlstate::UNDEFINED_OBJECT, message))
    }

    /// Whether the operator classes of an extension exist.
    fn has_classes(&self, extension: Option<&str>) -> bool {
        extension.is_none_or(|name| self.catalog.extension(name).is_some())
    }
}

/// A GiST class of ltree or intarray with its option, if that is given. The options of other classes are not stored.
fn with_options(class: &str, options: &[(String, String)]) -> Result<Option<String>> {
    if !matches!(class, "gist_ltree_ops" | "gist__ltree_ops" | "gist__int_ops" | "gist__intbig_ops") {
        return Ok(None);
    }
    let Some((name, value)) = super::vector_index::parameters(class, options)?.pop() else { return Ok(None) };
    if class == "gist_ltree_ops" && value.parse::<u32>().is_ok_and(|bytes| !bytes.is_multiple_of(4)) {
        return Err(Error::new(sqlstate::INVALID_PARAMETER_VALUE, "siglen value must be a multiple of 4"));
    }
    Ok(Some(format!("{class} ({name}='{value}')")))
}

/// What an index with another method than `btree` stores for keys of these types.
fn entries(method: &IndexMethod, types: &[Type]) -> IndexEntries {
    let terms: Option<Vec<TermClass>> =
        types.iter().enumerate().map(|(at, ty)| method.terms(at, *ty)).collect();
    match terms {
        Some(terms) if method.name == "gin" || terms.iter().any(|class| *class != TermClass::Scalar) => {
            IndexEntries::Inverted
        }
        // A B-tree cannot hold long values, which these methods accept.
        Some(_) if types.iter().all(|ty| ty.len() > 0) => IndexEntries::Ordered,
        _ => IndexEntries::None,
    }
}

/// Makes the method of an index what CREATE INDEX would give for the new types of its keys.
///
/// # Errors
/// 42804 if the class of a key does not accept its new type, 42704 if that type has no default class.
pub fn retype_index(
    method: &mut IndexMethod,
    old: &[Type],
    new: &[Type],
    catalog: &dyn CatalogView,
) -> Result<()> {
    let name = if method.name == "hash" { "btree" } else { method.shown() }.to_owned();
    let mut classes = Vec::with_capacity(new.len());
    for (at, (old, new)) in old.iter().zip(new).enumerate() {
        let written = method.class(at);
        // The names of BRIN's classes begin with their type.
        let is_for_old = || written.starts_with(&*old.pg_name()) && *new != Type::Varchar;
        classes.push(match old == new {
            true => written.to_owned() + method.class_options(at),
            false if name == "brin" && is_for_old() => return Err(not_accepted(written, *new)),
            false => alone(catalog, |binder| binder.operator_class(&name, written, *new))?.to_owned(),
        });
    }
    method.classes = if classes.iter().all(String::is_empty) { Vec::new() } else { classes };
    let has_entries = matches!(method.entries, IndexEntries::Ordered | IndexEntries::Inverted);
    if name != "btree" && has_entries {
        method.entries = entries(method, new);
    }
    Ok(())
}

fn not_accepted(class: &str, ty: Type) -> Error {
    Error::new(
        sqlstate::DATATYPE_MISMATCH,
        format!("operator class \"{class}\" does not accept data type {ty}"),
    )
}

/// Returns 0A000 for a clause that only B-trees support.
fn check_features(method: &str, create: &ast::CreateIndex) -> Result<()> {
    let missing = match method {
        "btree" => return Ok(()),
        _ if create.unique => "unique indexes",
        "gin" | "brin" | "hnsw" | "ivfflat" if !create.include.is_empty() => "included columns",
        "spgist" | "hnsw" | "ivfflat" if create.keys.len() > 1 => "multicolumn indexes",
        _ if create.keys.iter().any(|key| key.desc) => "ASC/DESC options",
        _ if create.keys.iter().any(|key| key.nulls_first.is_some()) => "NULLS FIRST/LAST options",
        _ if create.buckets.is_some() => "buckets",
        _ => return Ok(()),
    };
    let message = format!("access method \"{method}\" does not support {missing}");
    Err(Error::new(sqlstate::FEATURE_NOT_SUPPORTED, message))
}
