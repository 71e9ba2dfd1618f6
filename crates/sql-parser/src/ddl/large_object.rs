//! ALTER LARGE OBJECT, and the numbers of large objects in other statements.

use datum::error::sqlstate;
use datum::{Error, Result};

use crate::ast::Statement;
use crate::keywords::K;
use crate::parser::Parser;

impl Parser<'_> {
    /// After ALTER LARGE.
    pub(super) fn alter_large_object(&mut self) -> Result<Statement> {
        self.expect(K::OBJECT)?;
        let oid = self.large_object_id()?;
        self.expect(K::OWNER)?;
        self.expect(K::TO)?;
        Ok(Statement::AlterLargeObject { oid, owner: self.role()? })
    }

    pub(super) fn large_object_id(&mut self) -> Result<u32> {
        let number = self.signed_integer()?;
        u32::try_from(number).map_err(|_| {
            let message = format!("value \"{number}\" is out of range for type oid");
            Error::new(sqlstate::NUMERIC_VALUE_OUT_OF_RANGE, message)
        })
    }
}
