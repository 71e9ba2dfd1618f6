//! Options of databases.

use datum::error::sqlstate;
use datum::{Error, Result};

use crate::keywords::K;
use crate::lexer::Tok;
use crate::parser::Parser;

/// The options of both CREATE DATABASE and ALTER DATABASE.
const CHANGEABLE: &[&str] = &["allow_connections", "connection_limit", "is_template", "tablespace"];
/// Those of CREATE DATABASE alone.
const FIXED: &[&str] = &[
    "builtin_locale",
    "collation_version",
    "encoding",
    "icu_locale",
    "icu_rules",
    "lc_collate",
    "lc_ctype",
    "locale",
    "locale_provider",
    "location",
    "oid",
    "owner",
    "strategy",
    "template",
];

impl Parser<'_> {
    pub(super) fn database_options(&mut self, creates: bool) -> Result<Vec<(String, String)>> {
        let mut out: Vec<(String, String)> = Vec::new();
        while matches!(self.peek().tok, Tok::Word) && !self.system_time_follows() {
            let regions = self.region_options()?;
            if !regions.is_empty() {
                out.extend(regions);
                continue;
            }
            let pos = self.pos() as usize;
            let mut name = self.col_label()?.text.to_string();
            if name == "connection" {
                self.expect(K::LIMIT)?;
                name.push_str("_limit");
            }
            self.eat_op("=");
            let value = self.option_value()?;
            let is_known = CHANGEABLE.contains(&name.as_str()) || (creates && FIXED.contains(&name.as_str()));
            if !is_known {
                return Err(
                    Error::new(sqlstate::SYNTAX_ERROR, format!("option \"{name}\" not recognized")).at(pos)
                );
            }
            if out.iter().any(|(earlier, _)| *earlier == name) {
                return Err(Error::new(sqlstate::SYNTAX_ERROR, "conflicting or redundant options").at(pos));
            }
            out.push((name, value));
        }
        Ok(out)
    }
}
