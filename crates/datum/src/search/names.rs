//! The names of text search configurations and dictionaries: the text format of regconfig and regdictionary.

/// The OID of the text search dictionary `unaccent`.
pub const DICTIONARY_OID: u32 = 14_399;

use crate::error::{Error, Result, sqlstate};
use crate::types::Type;

/// Configurations of PostgreSQL for which there is no stemmer here.
const MISSING: [&str; 10] = [
    "armenian",
    "basque",
    "catalan",
    "hindi",
    "indonesian",
    "irish",
    "lithuanian",
    "nepali",
    "serbian",
    "yiddish",
];

/// A name without the schema `pg_catalog`, and without quotes or else in lower case.
pub fn plain_name(name: &str) -> String {
    let part = |part: &str| match part.trim().strip_prefix('"').and_then(|rest| rest.strip_suffix('"')) {
        Some(quoted) => quoted.to_owned(),
        None => part.trim().to_ascii_lowercase(),
    };
    match name.split_once('.') {
        Some((schema, name)) if part(schema) == "pg_catalog" => part(name),
        _ => part(name),
    }
}

/// The name and the OID of each configuration. Stored values of the type regconfig contain the OID.
pub const CONFIG_OIDS: [(&str, u32); 19] = [
    ("simple", SIMPLE_OID),
    ("arabic", 13152),
    ("danish", 13160),
    ("dutch", 13162),
    ("english", 13164),
    ("finnish", 13166),
    ("french", 13168),
    ("german", 13170),
    ("greek", 13172),
    ("hungarian", 13176),
    ("italian", 13182),
    ("norwegian", 13188),
    ("portuguese", 13190),
    ("romanian", 13192),
    ("russian", 13194),
    ("spanish", 13198),
    ("swedish", 13200),
    ("tamil", 13202),
    ("turkish", 13204),
];

/// The OID of the configuration `simple`, which has no stemmer.
pub const SIMPLE_OID: u32 = 3748;

/// The OID of the configuration with this name.
///
/// # Errors
/// 42704 if there is none; 0A000 if only PostgreSQL has it.
pub fn config_oid(name: &str) -> Result<u32> {
    let name = plain_name(name);
    CONFIG_OIDS.iter().find(|(known, _)| *known == name).map(|(_, oid)| *oid).ok_or_else(|| {
        let what = format!("text search configuration \"{name}\"");
        match MISSING.contains(&name.as_str()) {
            true => Error::unsupported(what),
            false => Error::new(sqlstate::UNDEFINED_OBJECT, format!("{what} does not exist")),
        }
    })
}

/// The OID of the dictionary that a configuration uses for words.
pub const fn dictionary_oid(config: u32) -> u32 {
    if config == SIMPLE_OID { 3765 } else { config - 1 }
}

/// The name of the dictionary that a configuration uses for words.
pub fn dictionary_name(config: &str) -> String {
    if config == "simple" { config.to_owned() } else { format!("{config}_stem") }
}

/// The OID for the name of a configuration (regconfig) or a dictionary (regdictionary). `None` for other types.
pub fn object_oid(ty: Type, name: &str) -> Option<Result<u32>> {
    let number = name.parse::<u32>().ok().or((name == "-").then_some(0));
    match ty {
        Type::RegConfig | Type::RegDictionary if number.is_some() => number.map(Ok),
        Type::RegConfig => Some(config_oid(name)),
        Type::RegDictionary => {
            let name = plain_name(name);
            let found = CONFIG_OIDS.iter().find(|(config, _)| dictionary_name(config) == name);
            // The dictionary of the extension unaccent is found in any schema.
            let unaccent = (name.rsplit('.').next() == Some("unaccent")).then_some(DICTIONARY_OID);
            Some(found.map(|(_, config)| dictionary_oid(*config)).or(unaccent).ok_or_else(|| {
                let message = format!("text search dictionary \"{name}\" does not exist");
                Error::new(sqlstate::UNDEFINED_OBJECT, message)
            }))
        }
        _ => None,
    }
}

/// The inverse of [`object_oid`].
pub fn object_name(ty: Type, oid: u32) -> Option<String> {
    let mut configs = CONFIG_OIDS.into_iter();
    match ty {
        Type::RegConfig => configs.find(|(_, config)| *config == oid).map(|(name, _)| name.to_owned()),
        Type::RegDictionary if oid == DICTIONARY_OID => Some("unaccent".to_owned()),
        Type::RegDictionary => {
            configs.find(|(_, config)| dictionary_oid(*config) == oid).map(|(name, _)| dictionary_name(name))
        }
        _ => None,
    }
}
