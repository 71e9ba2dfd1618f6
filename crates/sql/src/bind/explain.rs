//! EXPLAIN.

use datum::error::{invalid, sqlstate};
use datum::{Error, Result};

use super::{Binder, Bound};
use crate::parse::Parsed;
use crate::parse::ast;
use crate::statement::{Explain, ExplainFormat, Serialization, Statement};

impl Binder<'_> {
    pub(super) fn explain(&mut self, explain: &ast::Explain, parsed: &Parsed) -> Result<Bound> {
        let mut out = Explain {
            analyze: false,
            verbose: false,
            costs: true,
            timing: true,
            summary: false,
            buffers: false,
            format: ExplainFormat::Text,
            extras: Default::default(),
            statement: Statement::Nothing("EXPLAIN"),
            kind: crate::StatementKind::Select,
        };
        let (mut timing, mut summary) = (None, None);
        out.extras.is_18 = self.catalog.compatibility().is_18();
        for (name, value, pos) in &explain.options {
            let flag = || -> Result<bool> {
                match value.as_deref().map(str::to_ascii_lowercase).as_deref() {
                    None | Some("true" | "on" | "1") => Ok(true),
                    Some("false" | "off" | "0") => Ok(false),
                    Some(_) => {
                        Err(Error::new(sqlstate::SYNTAX_ERROR, format!("{name} requires a Boolean value")))
                    }
                }
            };
            let unrecognized = || {
                let value = value.as_deref().unwrap_or_default();
                invalid(format!("unrecognized value for EXPLAIN option \"{name}\": \"{value}\""))
                    .at(*pos as usize)
            };
            match name.as_str() {
                "analyze" => out.analyze = flag()?,
                "verbose" => out.verbose = flag()?,
                "costs" => out.costs = flag()?,
                "buffers" => out.buffers = flag()?,
                "timing" => timing = Some(flag()?),
                "summary" => summary = Some(flag()?),
                "settings" => out.extras.settings = flag()?.then(Vec::new),
                "generic_plan" => out.extras.is_generic = flag()?,
                // There is no WAL, and the memory of the optimiser is not counted.
                "wal" | "memory" => {
                    flag()?;
                }
                "serialize" => {
                    out.extras.serialize = match value.as_deref() {
                        None | Some("text") => Some(Serialization::Text),
                        Some("binary") => Some(Serialization::Binary),
                        Some("none" | "off") => None,
                        _ => return Err(unrecognized()),
                    };
                }
                "format" => {
                    out.format = match value.as_deref() {
                        Some("text") => ExplainFormat::Text,
                        Some("json") => ExplainFormat::Json,
                        Some("yaml") => ExplainFormat::Yaml,
                        Some("xml") => ExplainFormat::Xml,
                        _ => return Err(unrecognized()),
                    };
                }
                other => {
                    return Err(Error::new(
                        sqlstate::SYNTAX_ERROR,
                        format!("unrecognized EXPLAIN option \"{other}\""),
                    )
                    .at(*pos as usize));
                }
            }
        }
        for (name, is_on) in [("TIMING", timing == Some(true)), ("SERIALIZE", out.extras.serialize.is_some())]
        {
            if is_on && !out.analyze {
                return Err(invalid(format!("EXPLAIN option {name} requires ANALYZE")));
            }
        }
        if out.extras.is_generic && out.analyze {
            return Err(invalid("EXPLAIN options ANALYZE and GENERIC_PLAN cannot be used together"));
        }
        out.timing = timing.unwrap_or(out.analyze);
        out.summary = summary.unwrap_or(out.analyze);
        let inner = Parsed::new(
            (*explain.statement).clone(),
            self.source.clone(),
            parsed.start,
            parsed.end,
            parsed.params() as u32,
        );
        out.kind = inner.kind();
        let bound = self.bind_statement(&explain.statement, &inner)?;
        Ok(bound.within(move |statement| Statement::Explain(Box::new(Explain { statement, ..out }))))
    }
}
