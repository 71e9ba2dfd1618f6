//! Options of databases.

use datum::Result;

use crate::keywords::K;
use crate::lexer::Tok;
use crate::parser::Parser;

impl Parser<'_> {
    pub(super) fn database_options(&mut self) -> Result<Vec<(String, String)>> {
        let mut out = Vec::new();
        while matches!(self.peek().tok, Tok::Word) {
            let regions = self.region_options()?;
            if !regions.is_empty() {
                out.extend(regions);
                continue;
            }
            let mut name = self.col_label()?.text.to_string();
            if name == "connection" {
                self.expect(K::LIMIT)?;
                name.push_str("_limit");
            }
            self.eat_op("=");
            let value = self.option_value()?;
            out.push((name, value));
        }
        Ok(out)
    }
}
