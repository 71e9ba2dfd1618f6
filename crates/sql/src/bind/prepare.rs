//! PREPARE.

use datum::Result;

use super::Binder;
use crate::parse::Parsed;
use crate::parse::ast::{self, Name, TypeName};
use crate::parse::keywords::K;
use crate::parse::lexer::{Tok, tokens};
use crate::statement::Statement;

impl Binder<'_> {
    pub(super) fn prepare(
        &mut self,
        name: &Name,
        types: &[TypeName],
        statement: &ast::Statement,
        parsed: &Parsed,
    ) -> Result<Statement> {
        let mut given = Vec::with_capacity(types.len());
        for ty in types {
            let unknown = ty.name.last().is_some_and(|n| n.text == "unknown");
            given.push(if unknown { None } else { Some(self.type_of(ty)?) });
        }
        let mut inner = Parsed::new(
            statement.clone(),
            self.source.clone(),
            statement_start(parsed),
            parsed.end,
            parsed.params() as u32,
        );
        for (index, ty) in given.iter().enumerate() {
            ty.iter().for_each(|ty| inner.declare_param(index, *ty));
        }
        let given = given.into_iter().map(|ty| ty.map(|ty| ty.ty)).collect();
        Ok(Statement::Prepare { name: name.text.to_string(), types: given, statement: Box::new(inner) })
    }
}

/// Where the statement of a PREPARE begins: after AS.
fn statement_start(parsed: &Parsed) -> usize {
    let mut depth = 0usize;
    if let Ok(tokens) = tokens(parsed.text()) {
        for pair in tokens.windows(2) {
            match pair[0].tok {
                Tok::Punct(b'(') => depth += 1,
                Tok::Punct(b')') => depth = depth.saturating_sub(1),
                _ if depth == 0 && pair[0].kw == K::AS => return parsed.start + pair[1].pos as usize,
                _ => {}
            }
        }
    }
    parsed.start
}
