//! CREATE and ALTER of text search configurations and dictionaries.

use catalog::{Auxiliary, AuxiliaryKind, DescriptorId};
use datum::error::{invalid, sqlstate};
use datum::{Error, Result, Type};
use sql_eval::search::config::{Config, token_kind};
use sql_eval::search::dictionary::{Dictionary, TEMPLATES};

use super::full;
use crate::bind::Binder;
use crate::deparse::quote_identifier;
use crate::parse::ast::{DefinitionOption, MappingChange, Name, QName};

/// Each call of `to_tsvector` carries the mapping, so its length is limited.
const DICTIONARIES_MAX: usize = 100;

fn missing(what: &str, name: &[Name]) -> Error {
    Error::new(sqlstate::UNDEFINED_OBJECT, format!("{what} \"{}\" does not exist", full(name)))
}

fn required(what: &str) -> Error {
    Error::new(sqlstate::INVALID_OBJECT_DEFINITION, format!("text search {what} is required"))
}

impl Binder<'_> {
    pub(super) fn new_configuration(&self, options: &[DefinitionOption]) -> Result<Auxiliary> {
        if let Some((name, _)) = options.iter().find(|(name, _)| name != "parser" && name != "copy") {
            let message = format!("text search configuration parameter \"{name}\" not recognized");
            return Err(Error::new(sqlstate::SYNTAX_ERROR, message));
        }
        let [(option, name)] = options else {
            return Err(Error::new(sqlstate::SYNTAX_ERROR, "cannot specify both PARSER and COPY options"));
        };
        if option == "parser" {
            return match full(name).as_str() {
                "default" | "pg_catalog.default" => Ok(Auxiliary::Configuration(Vec::new())),
                _ => Err(missing("text search parser", name)),
            };
        }
        let oid = self.search_oid(AuxiliaryKind::Configuration, name)?;
        let built_in = Config::built_in(oid).map(|config| Auxiliary::Configuration(config.mapped_oids()));
        let copy = built_in.or_else(|| Some(self.catalog.auxiliary(DescriptorId(oid))?.definition.clone()));
        copy.ok_or_else(|| required("parser"))
    }

    pub(super) fn new_dictionary(&self, options: &[DefinitionOption]) -> Result<Auxiliary> {
        let (templates, others): (Vec<_>, Vec<_>) =
            options.iter().cloned().partition(|(name, _)| name == "template");
        let (_, name) = templates.last().ok_or_else(|| required("template"))?;
        let last = name.last().map_or("", |last| last.text.as_str());
        if matches!(last, "ispell" | "synonym" | "thesaurus") {
            return Err(Error::unsupported(format!("text search template \"{last}\""))
                .hint("Holdfast reads no files for text search."));
        }
        let found = TEMPLATES.into_iter().find(|(oid, known)| *known == last && self.has_function(*oid));
        let (template, _) = found.ok_or_else(|| missing("text search template", name))?;
        if !self.is_in_own_schema(name, datum::extensions::of_member(template).map(|it| it.name))? {
            return Err(missing("text search template", name));
        }
        let mut stored = Vec::new();
        set_options(template, &mut stored, &others)?;
        Ok(Auxiliary::Dictionary(template, stored))
    }

    /// Returns the notices of DROP MAPPING IF EXISTS.
    pub(super) fn change_mapping(
        &self,
        mapping: &mut Vec<(u8, u32)>,
        names: &[Name],
        how: &MappingChange,
    ) -> Result<Vec<String>> {
        let kind_of = |name: &Name| {
            token_kind(name).ok_or_else(|| invalid(format!("token type \"{}\" does not exist", name.text)))
        };
        let kinds = names.iter().map(kind_of).collect::<Result<Vec<u8>>>()?;
        let dictionary = |name: &QName| self.search_oid(AuxiliaryKind::Dictionary, name);
        let dictionaries = match how {
            MappingChange::Add(all) | MappingChange::Set(all) => {
                all.iter().map(dictionary).collect::<Result<Vec<u32>>>()?
            }
            MappingChange::Drop { .. } => Vec::new(),
            MappingChange::Replace { old, new } => {
                let (old, new) = (dictionary(old)?, dictionary(new)?);
                let chosen = mapping
                    .iter_mut()
                    .filter(|(kind, own)| *own == old && (kinds.is_empty() || kinds.contains(kind)));
                chosen.for_each(|(_, own)| *own = new);
                return Ok(Vec::new());
            }
        };
        if dictionaries.len() > DICTIONARIES_MAX {
            let message = format!("a token type cannot have more than {DICTIONARIES_MAX} dictionaries");
            return Err(Error::new(sqlstate::PROGRAM_LIMIT_EXCEEDED, message));
        }
        let mut notices = Vec::new();
        for (kind, name) in kinds.iter().zip(names) {
            let what = format!("mapping for token type \"{}\"", name.text);
            match (how, mapping.iter().any(|(own, _)| own == kind)) {
                (MappingChange::Add(_), true) => {
                    return Err(Error::new(sqlstate::UNIQUE_VIOLATION, what + " already exists"));
                }
                (MappingChange::Drop { if_exists: true }, false) => {
                    notices.push(what + " does not exist, skipping")
                }
                (MappingChange::Drop { .. }, false) => {
                    return Err(Error::new(sqlstate::UNDEFINED_OBJECT, what + " does not exist"));
                }
                _ => {}
            }
        }
        for kind in kinds {
            mapping.retain(|(own, _)| *own != kind);
            mapping.extend(dictionaries.iter().map(|oid| (kind, *oid)));
        }
        mapping.sort_by_key(|(kind, _)| *kind);
        Ok(notices)
    }

    /// The OID of a configuration or dictionary, which may be built in.
    pub(super) fn search_oid(&self, kind: AuxiliaryKind, name: &[Name]) -> Result<u32> {
        // A name with a schema needs USAGE on it.
        self.look_up(name, |_, _| Some(()))?;
        let ty = if kind == AuxiliaryKind::Dictionary { Type::RegDictionary } else { Type::RegConfig };
        let parts: Vec<String> = name.iter().map(|part| quote_identifier(part)).collect();
        let oid = catalog::text_search::find(self.catalog, &self.search_path(), ty, &parts.join("."))?;
        if self.has_function(oid) { Ok(oid) } else { Err(missing(kind.noun(), name)) }
    }
}

/// Sets and checks the options of a dictionary. One without a value is removed.
pub(super) fn set_options(
    template: u32,
    stored: &mut Vec<(String, String)>,
    options: &[DefinitionOption],
) -> Result<()> {
    for (name, value) in options {
        stored.retain(|(own, _)| own != name);
        if !value.is_empty() {
            stored.push((name.clone(), full(value)));
        }
    }
    Dictionary::new(0, template, stored).map(drop)
}
