//! The configurations and dictionaries of text search: their names, and their definitions for expressions.

use std::sync::Arc;

use datum::search::names::{DICTIONARY_OID, object_oid};
use datum::{Error, Result, Type};
use sql_eval::search::config::Config;
use sql_eval::search::definitions;
use sql_eval::search::dictionary::Dictionary;

use crate::access::Privileges;
use crate::descriptor::*;
use crate::names::name_parts;
use crate::{CatalogView, corrupt};

/// The OID for the text of a regconfig or regdictionary. Built-in objects come before those in `path`.
///
/// # Errors
/// 42704; 0A000 if only PostgreSQL has it.
pub fn find(catalog: &dyn CatalogView, path: &[Arc<SchemaDescriptor>], ty: Type, text: &str) -> Result<u32> {
    let Some((kind, built_in)) = AuxiliaryKind::named_by(ty).zip(object_oid(ty, text)) else {
        return Err(Error::internal(format!("{ty} names no object of text search")));
    };
    // The dictionary of the extension unaccent is found under any schema, so a user's namesake comes first.
    if built_in.as_ref().is_ok_and(|oid| *oid != DICTIONARY_OID) {
        return built_in;
    }
    let found = match name_parts(text).as_slice() {
        [name] => path.iter().find_map(|schema| catalog.auxiliary_in(schema.id, kind, name)),
        [schema, name] => {
            catalog.schema(schema).and_then(|schema| catalog.auxiliary_in(schema.id, kind, name))
        }
        _ => None,
    };
    found.map_or(built_in, |found| Ok(found.id.0))
}

/// Checks that the current user may look into the schema that the text of a regconfig or regdictionary names.
///
/// # Errors
/// 42501.
pub fn require_usage(catalog: &dyn CatalogView, text: &str) -> Result<()> {
    let parts = name_parts(text);
    let ([.., schema, _], Some(rights)) = (parts.as_slice(), catalog.rights()) else { return Ok(()) };
    let schema = catalog.schema(schema).filter(|schema| schema.temporary.is_none());
    schema.map_or(Ok(()), |schema| rights.require(schema.id, Privileges::USAGE))
}

/// The definitions of users' configurations or dictionaries, in the format of [`definitions`].
///
/// # Errors
/// XX001 if a dictionary is missing.
pub fn encode(catalog: &dyn CatalogView, objects: &[Arc<AuxiliaryDescriptor>]) -> Result<Vec<u8>> {
    let mut bytes = Vec::new();
    for object in objects {
        match &object.definition {
            Auxiliary::Configuration(stored) => {
                let mut mapping = Vec::with_capacity(stored.len());
                for (kind, oid) in stored {
                    mapping.push((*kind, dictionary(catalog, *oid)?));
                }
                definitions::put_config(object.id.0, &Config { mapping }, &mut bytes);
            }
            Auxiliary::Dictionary(..) => {
                definitions::put_dictionary(&dictionary(catalog, object.id.0)?, &mut bytes)
            }
            _ => {}
        }
    }
    Ok(bytes)
}

fn dictionary(catalog: &dyn CatalogView, oid: u32) -> Result<Dictionary> {
    if let Some(built_in) = Dictionary::built_in(oid) {
        return Ok(built_in);
    }
    match catalog.auxiliary(DescriptorId(oid)).as_ref().map(|found| &found.definition) {
        Some(Auxiliary::Dictionary(template, options)) => Dictionary::new(oid, *template, options),
        _ => Err(corrupt(format!("text search dictionary {oid} does not exist"))),
    }
}
