//! CREATE and REFRESH MATERIALIZED VIEW.

use catalog::OnCommit;
use datum::Result;

use crate::ast::*;
use crate::keywords::K;
use crate::parser::Parser;

impl Parser<'_> {
    /// Behind CREATE.
    pub(super) fn create_materialized_view(&mut self) -> Result<Statement> {
        self.expect(K::MATERIALIZED)?;
        self.expect(K::VIEW)?;
        let if_not_exists = self.if_not_exists();
        let name = self.qname()?;
        let columns = self.opt_name_list()?;
        if self.eat(K::USING) {
            self.col_id()?;
        }
        let options = if self.eat(K::WITH) { self.relation_options()? } else { Vec::new() };
        if self.eat(K::TABLESPACE) {
            self.col_id()?;
        }
        self.expect(K::AS)?;
        let query = Box::new(self.query()?);
        let (on_commit, with_data) = (OnCommit::PreserveRows, self.data_option());
        let create = CreateTableAs {
            name,
            columns,
            if_not_exists,
            temporary: false,
            on_commit,
            query,
            with_data,
            options,
        };
        Ok(Statement::CreateMaterializedView(Box::new(create)))
    }

    pub(crate) fn refresh(&mut self) -> Result<Statement> {
        self.expect(K::REFRESH)?;
        self.expect(K::MATERIALIZED)?;
        self.expect(K::VIEW)?;
        let concurrently = self.eat(K::CONCURRENTLY);
        Ok(Statement::Refresh { name: self.qname()?, concurrently, with_data: self.data_option() })
    }

    /// False for WITH NO DATA.
    pub(super) fn data_option(&mut self) -> bool {
        self.eat_all(&[K::WITH, K::DATA]) || !self.eat_all(&[K::WITH, K::NO, K::DATA])
    }
}
