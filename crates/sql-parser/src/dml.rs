//! INSERT, UPDATE and DELETE.

use datum::error::sqlstate;
use datum::{Error, Result};

use super::ast::*;
use super::expr::expr;
use super::keywords::K;
use super::parser::Parser;

impl Parser<'_> {
    /// INSERT.
    pub(crate) fn insert(&mut self, with: Option<Box<With>>) -> Result<Insert> {
        let pos = self.pos();
        self.expect(K::INSERT)?;
        self.expect(K::INTO)?;
        let table = self.qname()?;
        let alias = if self.eat(K::AS) { Some(self.col_id()?) } else { None };
        let mut columns = Vec::new();
        if self.is_punct(b'(') && !self.group_is_query(0) {
            columns = self.paren_list(Self::target)?;
        }
        let overriding = self.overriding()?;
        let source = if columns.is_empty() && self.eat_all(&[K::DEFAULT, K::VALUES]) {
            None
        } else {
            Some(Box::new(self.query()?))
        };
        let mut on_conflict = None;
        if self.is(K::ON) {
            let pos = self.next().pos;
            self.expect(K::CONFLICT)?;
            let target = if self.eat_all(&[K::ON, K::CONSTRAINT]) {
                ConflictTarget::Constraint(self.col_id()?)
            } else if self.is_punct(b'(') {
                let keys = self.paren_list(|p| {
                    let element = p.index_element()?;
                    let before = p.toks.get(p.i - 1).map(|token| token.kw);
                    let message = match before {
                        Some(K::ASC | K::DESC) => "ASC/DESC is not allowed in ON CONFLICT clause",
                        _ if element.nulls_first.is_some() => {
                            "NULLS FIRST/LAST is not allowed in ON CONFLICT clause"
                        }
                        _ => return Ok(element.expr),
                    };
                    p.note_mistake(
                        datum::error::sqlstate::INVALID_COLUMN_REFERENCE,
                        message,
                        element.expr.pos,
                    );
                    Ok(element.expr)
                })?;
                let filter = if self.eat(K::WHERE) { Some(self.expr()?) } else { None };
                ConflictTarget::Columns(keys, filter)
            } else {
                ConflictTarget::None
            };
            self.expect(K::DO)?;
            let update = if self.eat(K::NOTHING) {
                None
            } else {
                self.expect(K::UPDATE)?;
                self.expect(K::SET)?;
                let set = self.set_clauses()?;
                let filter = if self.eat(K::WHERE) { Some(self.expr()?) } else { None };
                if matches!(target, ConflictTarget::None) {
                    return Err(Error::new(
                        sqlstate::SYNTAX_ERROR,
                        "ON CONFLICT DO UPDATE requires inference specification or constraint name",
                    )
                    .hint("For example, ON CONFLICT (column_name).")
                    .at(pos as usize));
                }
                Some((set, filter))
            };
            on_conflict = Some(OnConflictClause { target, update, pos });
        }
        let (returning, row_aliases) = self.returning()?;
        Ok(Insert {
            with,
            table,
            alias,
            columns,
            overriding,
            source,
            on_conflict,
            returning,
            row_aliases,
            pos,
        })
    }

    pub(super) fn target(&mut self) -> Result<Target> {
        let name = self.col_id()?;
        let mut path = Vec::new();
        loop {
            if self.eat_punct(b'.') {
                path.push(Indirection::Field(self.col_label()?));
            } else if self.is_punct(b'[') {
                path.push(Indirection::Subscripts(self.subscripts()?));
            } else {
                return Ok(Target { name, path });
            }
        }
    }

    /// OVERRIDING SYSTEM VALUE (`true`) or USER VALUE (`false`).
    pub(super) fn overriding(&mut self) -> Result<Option<bool>> {
        if !self.eat(K::OVERRIDING) {
            return Ok(None);
        }
        let system = self.eat(K::SYSTEM);
        if !system {
            self.expect(K::USER)?;
        }
        self.expect(K::VALUE)?;
        Ok(Some(system))
    }

    pub(super) fn set_clauses(&mut self) -> Result<Vec<SetClause>> {
        self.list(|p| {
            if p.is_punct(b'(') {
                let targets = p.paren_list(Self::target)?;
                if !p.eat_op("=") {
                    return Err(p.error());
                }
                return Ok(SetClause::Many(targets, p.expr()?));
            }
            let target = p.target()?;
            if !p.eat_op("=") {
                return Err(p.error());
            }
            Ok(SetClause::One(target, p.expr()?))
        })
    }

    pub(super) fn returning(&mut self) -> Result<(Vec<SelectItem>, Option<Box<RowAliases>>)> {
        if !self.eat(K::RETURNING) {
            return Ok((Vec::new(), None));
        }
        let keyword = self.i - 1;
        let mut aliases = RowAliases::default();
        if self.eat(K::WITH) {
            self.paren_list(|p| p.row_alias(&mut aliases))?;
        }
        let items = self.select_items()?;
        // The two rows cost something, so only a statement that has their names gets them.
        let names_row = self.toks[keyword..self.i].windows(2).any(|pair| {
            let word = self.text(pair[1]).trim_matches('"');
            (word.eq_ignore_ascii_case("old") || word.eq_ignore_ascii_case("new"))
                && pair[0].kw != K::AS
                && self.text(pair[0]) != "."
        });
        Ok((items, names_row.then(|| Box::new(aliases))))
    }

    /// `OLD AS name` or `NEW AS name`
    fn row_alias(&mut self, aliases: &mut RowAliases) -> Result<()> {
        let pos = self.pos();
        let (word, alias) =
            if self.is_word(0, "old") { ("OLD", &mut aliases.old) } else { ("NEW", &mut aliases.new) };
        self.expect_word(word)?;
        self.expect(K::AS)?;
        if alias.replace(self.col_id()?).is_some() {
            return Err(Error::new(
                sqlstate::SYNTAX_ERROR,
                format!("{word} cannot be specified multiple times"),
            )
            .at(pos as usize));
        }
        Ok(())
    }

    pub(super) fn target_alias(&mut self) -> Result<Option<Name>> {
        if self.eat(K::AS) {
            return Ok(Some(self.col_id()?));
        }
        if self.is(K::SET) {
            return Ok(None);
        }
        self.try_col_id()
    }

    fn where_or_current_of(&mut self) -> Result<Option<Expr>> {
        if !self.eat(K::WHERE) {
            return Ok(None);
        }
        let pos = self.pos();
        if self.eat_all(&[K::CURRENT, K::OF]) {
            let name = self.col_id()?;
            return Ok(Some(expr(ExprKind::CurrentOf(name), pos)));
        }
        Ok(Some(self.expr()?))
    }

    /// UPDATE.
    pub(crate) fn update(&mut self, with: Option<Box<With>>) -> Result<Update> {
        let pos = self.pos();
        self.expect(K::UPDATE)?;
        let (table, only) = self.relation_name()?;
        let alias = self.target_alias()?;
        self.expect(K::SET)?;
        let set = self.set_clauses()?;
        let from = if self.eat(K::FROM) { self.from_list()? } else { Vec::new() };
        let filter = self.where_or_current_of()?;
        let (returning, row_aliases) = self.returning()?;
        Ok(Update { with, table, only, alias, set, from, filter, returning, row_aliases, pos })
    }

    /// DELETE.
    pub(crate) fn delete(&mut self, with: Option<Box<With>>) -> Result<Delete> {
        let pos = self.pos();
        self.expect(K::DELETE)?;
        self.expect(K::FROM)?;
        let (table, only) = self.relation_name()?;
        let alias = self.target_alias()?;
        let using = if self.eat(K::USING) { self.from_list()? } else { Vec::new() };
        let filter = self.where_or_current_of()?;
        let (returning, row_aliases) = self.returning()?;
        Ok(Delete { with, table, only, alias, using, filter, returning, row_aliases, pos })
    }
}
