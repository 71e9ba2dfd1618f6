//! CREATE VIEW.

use datum::error::sqlstate;
use datum::{Error, Result};

use crate::ast::*;
use crate::keywords::K;
use crate::parser::Parser;

impl Parser<'_> {
    pub(super) fn create_view(&mut self, or_replace: bool, temporary: bool) -> Result<Statement> {
        let recursive = self.eat(K::RECURSIVE);
        self.expect(K::VIEW)?;
        let name = self.qname()?;
        let columns = self.opt_name_list()?;
        if recursive && columns.is_empty() {
            return Err(self.error());
        }
        let mut options = if self.eat(K::WITH) { self.relation_options()? } else { Vec::new() };
        self.expect(K::AS)?;
        let query = Box::new(self.query()?);
        if self.is(K::WITH) && (self.kw_at(1) == K::CHECK || self.kw_at(2) == K::CHECK) {
            if recursive {
                let message = "WITH CHECK OPTION not supported on recursive views";
                return Err(Error::new(sqlstate::FEATURE_NOT_SUPPORTED, message).at(self.pos() as usize));
            }
            self.next();
            let is_local = !self.eat(K::CASCADED) && self.eat(K::LOCAL);
            self.expect(K::CHECK)?;
            self.expect(K::OPTION)?;
            if options.extract_if(.., |(name, _)| name == catalog::CHECK_OPTION).count() > 0 {
                let message = "parameter \"check_option\" specified more than once";
                self.note_mistake(sqlstate::INVALID_PARAMETER_VALUE, message, NO_POS);
            }
            options.push((
                catalog::CHECK_OPTION.to_owned(),
                if is_local { "local" } else { "cascaded" }.to_owned(),
            ));
        }
        Ok(Statement::CreateView(Box::new(CreateView {
            name,
            or_replace,
            temporary,
            recursive,
            columns,
            options,
            query,
        })))
    }
}
