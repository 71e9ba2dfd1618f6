//! CREATE TABLE and CREATE TABLE AS.

use catalog::OnCommit;
use datum::Result;

use crate::ast::*;
use crate::keywords::K;
use crate::lexer::Tok;
use crate::parser::Parser;

impl Parser<'_> {
    /// The word UNLOGGED, if it follows, as an option of its table.
    pub(crate) fn unlogged(&mut self) -> Vec<(String, String)> {
        if self.eat(K::UNLOGGED) {
            vec![(catalog::UNLOGGED.to_owned(), "true".to_owned())]
        } else {
            Vec::new()
        }
    }

    pub(super) fn create_table(
        &mut self,
        temporary: bool,
        mut options: Vec<(String, String)>,
    ) -> Result<Statement> {
        let if_not_exists = self.if_not_exists();
        let name = self.qname()?;

        // CREATE TABLE t (a, b) AS …: a list of bare names.
        let as_columns = self.is_punct(b'(') && {
            let mut n = 1;
            loop {
                if !matches!(self.peek_at(n).tok, Tok::Word | Tok::Quoted | Tok::UnicodeQuoted) {
                    break false;
                }
                match self.peek_at(n + 1).tok {
                    Tok::Punct(b',') => n += 2,
                    Tok::Punct(b')') => break true,
                    _ => break false,
                }
            }
        };
        if as_columns
            || self.is_word(0, "locality")
            || matches!(self.kw(), K::AS | K::WITH | K::ON | K::USING | K::TABLESPACE | K::WITHOUT)
        {
            let columns = if as_columns { self.name_list()? } else { Vec::new() };
            if self.eat(K::USING) {
                self.col_id()?;
            }
            if self.eat(K::WITH) {
                options.extend(self.relation_options()?);
            }
            let on_commit = self.on_commit()?;
            if self.eat(K::TABLESPACE) {
                self.col_id()?;
            }
            options.extend(self.locality()?);
            self.expect(K::AS)?;
            let (prepared, query) = match self.is(K::EXECUTE) {
                true => (Some(self.execute()?), Query::empty()),
                false => (None, self.query()?),
            };
            let (query, with_data) = (Box::new(query), self.data_option());
            let create = Box::new(CreateTableAs {
                name,
                columns,
                if_not_exists,
                temporary,
                on_commit,
                query,
                with_data,
                options,
            });
            return Ok(match prepared {
                Some((name, args)) => Statement::Execute { name, args, into: Some(create) },
                None => Statement::CreateTableAs(create),
            });
        }
        if self.is(K::OF) {
            return self.refuse("CREATE TABLE OF");
        }
        let (mut elements, mut inheritance) = (Vec::new(), Inheritance::default());
        if self.eat_all(&[K::PARTITION, K::OF]) {
            (elements, inheritance) = self.partition_of()?;
        } else {
            self.expect_punct(b'(')?;
            if !self.is_punct(b')') {
                elements = self.list(Self::table_element)?;
            }
            self.expect_punct(b')')?;
            if self.eat(K::INHERITS) {
                inheritance.parents = self.paren_list(Self::qname)?;
            }
        }
        inheritance.key = self.partition_by()?;
        if self.eat(K::USING) {
            self.col_id()?;
        }
        if self.eat(K::WITH) {
            options.extend(self.relation_options()?);
        } else if self.eat(K::WITHOUT) {
            self.expect(K::OIDS)?;
        }
        let on_commit = self.on_commit()?;
        if self.eat(K::TABLESPACE) {
            self.col_id()?;
        }
        options.extend(self.locality()?);
        Ok(Statement::CreateTable(Box::new(CreateTable {
            name,
            if_not_exists,
            temporary,
            elements,
            options,
            on_commit,
            inheritance,
        })))
    }

    fn on_commit(&mut self) -> Result<OnCommit> {
        if !self.eat_all(&[K::ON, K::COMMIT]) {
            return Ok(OnCommit::PreserveRows);
        }
        if self.eat(K::DROP) {
            return Ok(OnCommit::Drop);
        }
        let delete = self.eat(K::DELETE);
        if !delete {
            self.expect(K::PRESERVE)?;
        }
        self.expect(K::ROWS)?;
        Ok(if delete { OnCommit::DeleteRows } else { OnCommit::PreserveRows })
    }

    fn table_element(&mut self) -> Result<TableElement> {
        match self.kw() {
            K::LIKE => {
                self.next();
                let table = self.qname()?;
                let mut options = Vec::new();
                loop {
                    let including = match self.kw() {
                        K::INCLUDING => true,
                        K::EXCLUDING => false,
                        _ => break,
                    };
                    self.next();
                    let what = self.peek();
                    if !matches!(
                        what.kw,
                        K::COMMENTS
                            | K::COMPRESSION
                            | K::CONSTRAINTS
                            | K::DEFAULTS
                            | K::IDENTITY
                            | K::GENERATED
                            | K::INDEXES
                            | K::STATISTICS
                            | K::STORAGE
                            | K::ALL
                    ) {
                        return Err(self.error());
                    }
                    self.next();
                    options.push((including, what.kw.text().into()));
                }
                Ok(TableElement::Like(LikeClause { table, options }))
            }
            K::CONSTRAINT | K::PRIMARY | K::UNIQUE | K::CHECK | K::FOREIGN | K::NOT | K::EXCLUDE => {
                // A column may be called exclude: it is not reserved.
                if self.is(K::EXCLUDE) && !(self.kw_at(1) == K::USING || self.is_punct_at(1, b'(')) {
                    return Ok(TableElement::Column(self.column_def()?));
                }
                Ok(TableElement::Constraint(self.table_constraint()?))
            }
            _ => Ok(TableElement::Column(self.column_def()?)),
        }
    }
}
