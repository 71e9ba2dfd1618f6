//! CREATE, ALTER, DROP and COMMENT ON EXTENSION. Their functions begin after the word EXTENSION.

use datum::error::sqlstate;
use datum::{Error, Result};

use crate::ast::Statement;
use crate::clause::ExtensionChange;
use crate::keywords::K;
use crate::parser::Parser;

impl Parser<'_> {
    pub(super) fn create_extension(&mut self) -> Result<Statement> {
        let (if_not_exists, name) = (self.if_not_exists(), self.plain_id()?);
        self.eat(K::WITH);
        let (mut schema, mut version) = (None, None);
        let mut cascade = false;
        loop {
            let at = self.pos() as usize;
            let before = if self.eat(K::SCHEMA) {
                schema.replace(self.plain_id()?)
            } else if self.eat(K::VERSION) {
                version.replace(self.extension_version()?)
            } else if self.eat(K::CASCADE) {
                cascade = true;
                None
            } else {
                return Ok(Statement::Extension(ExtensionChange::Create {
                    name,
                    if_not_exists,
                    schema,
                    version,
                    cascade,
                }));
            };
            if before.is_some() {
                return Err(Error::new(sqlstate::SYNTAX_ERROR, "conflicting or redundant options").at(at));
            }
        }
    }

    /// From TRUSTED, PROCEDURAL or LANGUAGE on. Without a handler, this is the old way to create an extension.
    pub(super) fn create_language(&mut self, or_replace: bool) -> Result<Statement> {
        self.eat(K::TRUSTED);
        self.eat(K::PROCEDURAL);
        self.expect(K::LANGUAGE)?;
        let name = self.plain_id()?;
        if self.is(K::HANDLER) {
            return self.refuse("CREATE LANGUAGE with a handler");
        }
        let create = ExtensionChange::Create {
            name,
            if_not_exists: or_replace,
            schema: None,
            version: None,
            cascade: false,
        };
        Ok(Statement::Extension(create))
    }

    pub(super) fn alter_extension(&mut self) -> Result<Statement> {
        let name = self.plain_id()?;
        if matches!(self.kw(), K::ADD | K::DROP) {
            return self.refuse("changing the members of an extension");
        }
        if self.eat_all(&[K::SET, K::SCHEMA]) {
            return Ok(Statement::Extension(ExtensionChange::SetSchema { name, schema: self.plain_id()? }));
        }
        self.expect(K::UPDATE)?;
        let version = if self.eat(K::TO) { Some(self.extension_version()?) } else { None };
        Ok(Statement::Extension(ExtensionChange::Update { name, version }))
    }

    pub(super) fn drop_extension(&mut self) -> Result<Statement> {
        let (if_exists, names) = (self.if_exists(), self.list(Self::plain_id)?);
        Ok(Statement::Extension(ExtensionChange::Drop { names, if_exists, cascade: self.cascade() }))
    }

    pub(super) fn comment_on_extension(&mut self) -> Result<Statement> {
        let name = self.plain_id()?;
        self.expect(K::IS)?;
        let text = if self.eat(K::NULL) { None } else { Some(self.string()?) };
        Ok(Statement::Extension(ExtensionChange::Comment { name, text }))
    }

    fn plain_id(&mut self) -> Result<String> {
        Ok(self.col_id()?.text.to_string())
    }

    fn extension_version(&mut self) -> Result<String> {
        if self.is_string() { self.string() } else { self.plain_id() }
    }
}
