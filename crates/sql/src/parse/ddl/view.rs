//! CREATE VIEW.

use datum::{Error, Result};

use crate::parse::ast::*;
use crate::parse::keywords::K;
use crate::parse::parser::Parser;

impl Parser<'_> {
    pub(super) fn create_view(&mut self, or_replace: bool, temporary: bool) -> Result<Statement> {
        let name = self.qname()?;
        let columns = self.opt_name_list()?;
        let options = if self.eat(K::WITH) { self.relation_options()? } else { Vec::new() };
        self.expect(K::AS)?;
        let query = Box::new(self.query()?);
        if self.is(K::WITH) {
            let pos = self.pos();
            if self.kw_at(1) == K::CHECK || self.kw_at(2) == K::CHECK {
                return Err(Error::unsupported("WITH CHECK OPTION").at(pos as usize));
            }
        }
        Ok(Statement::CreateView(Box::new(CreateView {
            name,
            or_replace,
            temporary,
            columns,
            options,
            query,
        })))
    }
}
