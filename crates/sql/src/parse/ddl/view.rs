//! CREATE VIEW.

use datum::Result;

use crate::parse::ast::*;
use crate::parse::keywords::K;
use crate::parse::parser::Parser;

impl Parser<'_> {
    pub(super) fn create_view(&mut self, or_replace: bool, temporary: bool) -> Result<Statement> {
        let name = self.qname()?;
        let columns = self.opt_name_list()?;
        let mut options = if self.eat(K::WITH) { self.relation_options()? } else { Vec::new() };
        self.expect(K::AS)?;
        let query = Box::new(self.query()?);
        if self.is(K::WITH) && (self.kw_at(1) == K::CHECK || self.kw_at(2) == K::CHECK) {
            self.next();
            let is_local = !self.eat(K::CASCADED) && self.eat(K::LOCAL);
            self.expect(K::CHECK)?;
            self.expect(K::OPTION)?;
            options.retain(|(name, _)| name != catalog::CHECK_OPTION);
            options.push((
                catalog::CHECK_OPTION.to_owned(),
                if is_local { "local" } else { "cascaded" }.to_owned(),
            ));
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
