//! The catalogs of text search: the built-in parser, dictionaries and configurations.

use catalog::system;
use catalog::system_tables::pg_catalog::*;
use datum::{Batch, Datum, Result};
use sql_eval::search::PARSER_OID;
use sql_eval::search::config::{CONFIGS, Config};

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

const SIMPLE_TEMPLATE: u32 = 3727;
const SNOWBALL_TEMPLATE: u32 = 13_150;

/// The comment on a configuration.
pub(super) fn description(config: &Config) -> String {
    match config.name {
        "simple" => "simple configuration".to_owned(),
        language => format!("configuration for {language} language"),
    }
}

fn configs(_: &VirtualContext<'_>) -> Result<Batch> {
    let mut rows = Rows::new(&PG_TS_CONFIG);
    for config in &CONFIGS {
        rows.push([
            ("oid", Datum::Oid(config.oid)),
            ("cfgname", text(config.name)),
            ("cfgnamespace", oid(system::PG_CATALOG)),
            ("cfgowner", oid(system::ROOT)),
            ("cfgparser", Datum::Oid(PARSER_OID)),
        ]);
    }
    Ok(rows.done())
}

fn mappings(_: &VirtualContext<'_>) -> Result<Batch> {
    let mut rows = Rows::new(&PG_TS_CONFIG_MAP);
    for config in &CONFIGS {
        for (kind, dictionary) in config.mapping() {
            rows.push([
                ("mapcfg", Datum::Oid(config.oid)),
                ("maptokentype", Datum::Int4(kind)),
                ("mapseqno", Datum::Int4(1)),
                ("mapdict", Datum::Oid(dictionary)),
            ]);
        }
    }
    Ok(rows.done())
}

fn dictionaries(ctx: &VirtualContext<'_>) -> Result<Batch> {
    let mut rows = Rows::new(&PG_TS_DICT);
    for config in &CONFIGS {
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

fn templates(_: &VirtualContext<'_>) -> Result<Batch> {
    let mut rows = Rows::new(&PG_TS_TEMPLATE);
    for (id, name) in [(SIMPLE_TEMPLATE, "simple"), (SNOWBALL_TEMPLATE, "snowball")] {
        rows.push([
            ("oid", Datum::Oid(id)),
            ("tmplname", text(name)),
            ("tmplnamespace", oid(system::PG_CATALOG)),
        ]);
    }
    Ok(rows.done())
}
