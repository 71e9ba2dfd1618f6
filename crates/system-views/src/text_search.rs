//! The catalogs of text search: the parser, templates, dictionaries and configurations.

use catalog::system_tables::pg_catalog::*;
use catalog::{Auxiliary, AuxiliaryKind, CatalogView, system};
use datum::{Batch, Datum, Result};
use sql_eval::search::PARSER_OID;
use sql_eval::search::config::Config;
use sql_eval::search::dictionary::{SIMPLE_TEMPLATE, SNOWBALL_TEMPLATE, TEMPLATES, UNACCENT_TEMPLATE};
use sql_eval::search::language::{LANGUAGES, Language};

use super::rows::{Rows, oid, optional, text};
use super::{VirtualContext, VirtualTable, virtual_table};

/// The tables of this file.
pub static TABLES: &[VirtualTable] = &[
    virtual_table(&PG_TS_CONFIG, configs),
    virtual_table(&PG_TS_CONFIG_MAP, mappings),
    virtual_table(&PG_TS_DICT, dictionaries),
    virtual_table(&PG_TS_PARSER, parsers),
    virtual_table(&PG_TS_TEMPLATE, templates),
];

/// The comment on a configuration.
pub(super) fn description(config: &Language) -> String {
    match config.name {
        "simple" => "simple configuration".to_owned(),
        language => format!("configuration for {language} language"),
    }
}

fn configs(ctx: &VirtualContext<'_>) -> Result<Batch> {
    let mut rows = Rows::new(&PG_TS_CONFIG);
    for config in &LANGUAGES {
        rows.push([
            ("oid", Datum::Oid(config.oid)),
            ("cfgname", text(config.name)),
            ("cfgnamespace", oid(system::PG_CATALOG)),
            ("cfgowner", oid(system::ROOT)),
            ("cfgparser", Datum::Oid(PARSER_OID)),
        ]);
    }
    for object in ctx.catalog.auxiliaries(AuxiliaryKind::Configuration, None) {
        rows.push([
            ("oid", oid(object.id)),
            ("cfgname", text(&object.name)),
            ("cfgnamespace", object.schema.map_or(Datum::Null, oid)),
            ("cfgowner", ctx.role(&object.owner)),
            ("cfgparser", Datum::Oid(PARSER_OID)),
        ]);
    }
    Ok(rows.done())
}

fn mappings(ctx: &VirtualContext<'_>) -> Result<Batch> {
    let mut rows = Rows::new(&PG_TS_CONFIG_MAP);
    let mut push = |config: u32, mapping: &[(u8, u32)]| {
        for ((kind, dictionary), number) in
            mapping.chunk_by(|a, b| a.0 == b.0).flat_map(|own| own.iter().zip(1..))
        {
            rows.push([
                ("mapcfg", Datum::Oid(config)),
                ("maptokentype", Datum::Int4(i32::from(*kind))),
                ("mapseqno", Datum::Int4(number)),
                ("mapdict", Datum::Oid(*dictionary)),
            ]);
        }
    };
    for language in &LANGUAGES {
        push(language.oid, &Config::built_in(language.oid).map(Config::mapped_oids).unwrap_or_default());
    }
    for object in ctx.catalog.auxiliaries(AuxiliaryKind::Configuration, None) {
        if let Auxiliary::Configuration(mapping) = &object.definition {
            push(object.id.0, mapping);
        }
    }
    Ok(rows.done())
}

fn dictionaries(ctx: &VirtualContext<'_>) -> Result<Batch> {
    let mut rows = Rows::new(&PG_TS_DICT);
    for config in &LANGUAGES {
        let (name, stems) = (config.name, config.name != "simple");
        let stop_words =
            if config.has_stop_words() { format!(", stopwords = '{name}'") } else { String::new() };
        rows.push([
            ("oid", Datum::Oid(config.dictionary_oid)),
            ("dictname", text(config.dictionary_name())),
            ("dictnamespace", oid(system::PG_CATALOG)),
            ("dictowner", oid(system::ROOT)),
            ("dicttemplate", Datum::Oid(if stems { SNOWBALL_TEMPLATE } else { SIMPLE_TEMPLATE })),
            ("dictinitoption", optional(stems.then(|| format!("language = '{name}'{stop_words}")))),
        ]);
    }
    if let Some(schema) = super::extensions::schema_of(ctx.catalog, datum::search::names::DICTIONARY_OID) {
        rows.push([
            ("oid", Datum::Oid(datum::search::names::DICTIONARY_OID)),
            ("dictname", text("unaccent")),
            ("dictnamespace", oid(schema)),
            ("dictowner", oid(system::ROOT)),
            ("dicttemplate", Datum::Oid(UNACCENT_TEMPLATE)),
            ("dictinitoption", text("rules = 'unaccent'")),
        ]);
    }
    for object in ctx.catalog.auxiliaries(AuxiliaryKind::Dictionary, None) {
        let Auxiliary::Dictionary(template, options) = &object.definition else { continue };
        let options: Vec<String> = options
            .iter()
            .map(|(name, value)| format!("{name} = {}", sql::deparse::quote_string(value)))
            .collect();
        rows.push([
            ("oid", oid(object.id)),
            ("dictname", text(&object.name)),
            ("dictnamespace", object.schema.map_or(Datum::Null, oid)),
            ("dictowner", ctx.role(&object.owner)),
            ("dicttemplate", Datum::Oid(*template)),
            ("dictinitoption", optional((!options.is_empty()).then(|| options.join(", ")))),
        ]);
    }
    Ok(rows.done())
}

fn parsers(_: &VirtualContext<'_>) -> Result<Batch> {
    let mut rows = Rows::new(&PG_TS_PARSER);
    rows.push([
        ("oid", Datum::Oid(PARSER_OID)),
        ("prsname", text("default")),
        ("prsnamespace", oid(system::PG_CATALOG)),
    ]);
    Ok(rows.done())
}

fn templates(ctx: &VirtualContext<'_>) -> Result<Batch> {
    let mut rows = Rows::new(&PG_TS_TEMPLATE);
    for (id, name) in TEMPLATES {
        let Some(schema) = super::extensions::schema_of(ctx.catalog, id) else { continue };
        rows.push([("oid", Datum::Oid(id)), ("tmplname", text(name)), ("tmplnamespace", oid(schema))]);
    }
    Ok(rows.done())
}
