//! CREATE AGGREGATE.

use datum::{Error, Result};

use crate::ast::*;
use crate::keywords::K;
use crate::lexer::Tok;
use crate::parser::Parser;

/// Options that only tell how the same result can be computed faster. They are accepted and not stored.
const OPTIMISATIONS: [&str; 15] = [
    "combinefunc",
    "serialfunc",
    "deserialfunc",
    "msfunc",
    "minvfunc",
    "mstype",
    "msspace",
    "mfinalfunc",
    "mfinalfunc_extra",
    "mfinalfunc_modify",
    "minitcond",
    "finalfunc_modify",
    "sortop",
    "sspace",
    "parallel",
];

impl Parser<'_> {
    /// From AGGREGATE on.
    pub(super) fn create_aggregate(&mut self, or_replace: bool) -> Result<Statement> {
        self.expect(K::AGGREGATE)?;
        let mut create =
            CreateAggregate { or_replace, name: self.function_name()?, ..CreateAggregate::default() };
        // The old form has only the list of options.
        let after_word = self.peek_at(2);
        if !(after_word.tok == Tok::Op && self.text(after_word) == "=") {
            create.params = Some(self.aggregate_parameters()?);
        }
        self.paren_list(|p| p.aggregate_option(&mut create))?;
        Ok(Statement::Routine(Box::new(RoutineStatement::CreateAggregate(create))))
    }

    pub(super) fn aggregate_parameters(&mut self) -> Result<Vec<RoutineParameter>> {
        if self.is_punct(b'(') && self.text(self.peek_at(1)) == "*" && self.is_punct_at(2, b')') {
            self.i += 3;
            return Ok(Vec::new());
        }
        let tokens = self.toks.get(self.i..).unwrap_or_default().iter();
        if tokens.take_while(|token| token.tok != Tok::Punct(b')')).any(|token| token.kw == K::ORDER) {
            return Err(Error::unsupported("an ordered-set aggregate"));
        }
        self.paren_list(Self::routine_parameter)
    }

    /// An option may have a string in place of a name. It is one name, also if it has a dot.
    fn name_in_string(&mut self) -> Result<QName> {
        let pos = self.pos();
        Ok(vec![Name { text: self.string()?.into(), pos }])
    }

    fn support_type(&mut self) -> Result<DeclaredType> {
        if !self.is_string() {
            return self.declared_type();
        }
        let pos = self.pos();
        let name = TypeName {
            name: self.name_in_string()?,
            modifiers: Vec::new(),
            interval_fields: -1,
            array: false,
            setof: false,
            collation: None,
            pos,
        };
        Ok(DeclaredType { name, of_column: false })
    }

    /// Types may follow the name. As in PostgreSQL, those of the aggregate decide which function is meant.
    fn support_function(&mut self) -> Result<QName> {
        if self.is_string() {
            return self.name_in_string();
        }
        let name = self.qname()?;
        if self.is_punct(b'(') {
            self.paren_list(Self::type_name)?;
        }
        Ok(name)
    }

    fn aggregate_option(&mut self, create: &mut CreateAggregate) -> Result<()> {
        let name = self.col_label()?;
        let has_value = self.eat_op("=");
        match name.text.as_str() {
            "sfunc" | "sfunc1" => create.transition = Some(self.support_function()?),
            "finalfunc" => create.finish = Some(self.support_function()?),
            "stype" | "stype1" => create.state = Some(self.support_type()?),
            "initcond" | "initcond1" => create.initial = Some(self.option_value()?),
            "finalfunc_extra" => {
                create.finish_extra = !has_value || catalog::option_flag(&self.option_value()?) == Some(true)
            }
            "basetype" if create.params.is_none() => {
                let is_any = self.text(self.peek()).trim_matches(['\'', '"']).eq_ignore_ascii_case("any");
                create.params = Some(match is_any {
                    true => self.option_value().map(|_| Vec::new())?,
                    false => vec![RoutineParameter {
                        mode: None,
                        name: None,
                        ty: self.support_type()?,
                        default: None,
                    }],
                });
            }
            known if OPTIMISATIONS.contains(&known) => {
                let mut depth = 0_usize;
                while depth > 0 || !matches!(self.peek().tok, Tok::Punct(b',' | b')')) {
                    match self.next().tok {
                        Tok::End => return Err(self.error()),
                        Tok::Punct(b'(') => depth += 1,
                        Tok::Punct(b')') => depth -= 1,
                        _ => {}
                    }
                }
            }
            other => return Err(Error::unsupported(format!("the option {other} of an aggregate"))),
        }
        Ok(())
    }
}
