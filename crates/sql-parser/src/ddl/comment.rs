//! COMMENT ON.

use datum::Result;

use crate::ast::*;
use crate::keywords::K;
use crate::parser::Parser;

impl Parser<'_> {
    pub(crate) fn comment(&mut self) -> Result<Statement> {
        self.expect(K::COMMENT)?;
        self.expect(K::ON)?;
        if let Some(kind) = self.auxiliary_kind() {
            return self.comment_on_auxiliary(kind);
        }
        let t = self.next();
        let on = match t.kw {
            K::TABLE => CommentOn::Object(ObjectKind::Table, self.qname()?),
            K::VIEW => CommentOn::Object(ObjectKind::View, self.qname()?),
            K::MATERIALIZED if self.eat(K::VIEW) => {
                CommentOn::Object(ObjectKind::MaterializedView, self.qname()?)
            }
            K::INDEX => CommentOn::Object(ObjectKind::Index, self.qname()?),
            K::SEQUENCE => CommentOn::Object(ObjectKind::Sequence, self.qname()?),
            K::TYPE => CommentOn::Object(ObjectKind::Type, self.qname()?),
            K::DOMAIN => CommentOn::Object(ObjectKind::Domain, self.qname()?),
            K::COLLATION => CommentOn::Object(ObjectKind::Collation, self.qname()?),
            K::SCHEMA => CommentOn::Object(ObjectKind::Schema, vec![self.col_id()?]),
            K::DATABASE => CommentOn::Object(ObjectKind::Database, vec![self.col_id()?]),
            K::ROLE => CommentOn::Object(ObjectKind::Role, vec![self.col_id()?]),
            K::COLUMN => CommentOn::Column(self.qname()?),
            K::LARGE if self.eat(K::OBJECT) => CommentOn::LargeObject(self.large_object_id()?),
            K::TRIGGER => return self.comment_on_trigger(),
            K::PUBLICATION => return self.comment_on_publication(),
            K::CONSTRAINT => {
                let name = self.col_id()?;
                self.expect(K::ON)?;
                if self.is(K::DOMAIN) && self.kw_at(1) != K::IS {
                    self.next();
                    CommentOn::DomainConstraint(name, self.qname()?)
                } else {
                    CommentOn::Constraint(name, self.qname()?)
                }
            }
            K::FUNCTION | K::PROCEDURE | K::ROUTINE | K::AGGREGATE => return self.comment_on_routine(t.kw),
            K::EXTENSION => return self.comment_on_extension(),
            K::IDENT => return Err(self.error_at(t)),
            _ => {
                self.refuse("comment")?;
                return Ok(Statement::Comment {
                    on: CommentOn::Unsupported("COMMENT ON this kind of object"),
                    text: None,
                });
            }
        };
        self.expect(K::IS)?;
        let text = if self.eat(K::NULL) { None } else { Some(self.string()?) };
        Ok(Statement::Comment { on, text })
    }
}
