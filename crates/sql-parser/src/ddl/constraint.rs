//! Constraints of tables, and what constraints of columns and tables share: REFERENCES, DEFERRABLE.

use catalog::{BUCKET_COUNT, ReferentialAction};
use datum::error::sqlstate;
use datum::{Buckets, Error, Result};

use crate::ast::*;
use crate::keywords::K;
use crate::parser::Parser;

impl Parser<'_> {
    pub(crate) fn table_constraint(&mut self) -> Result<TableConstraint> {
        let pos = self.pos();
        let name = if self.eat(K::CONSTRAINT) { Some(self.col_id()?) } else { None };
        let mut nulls_not_distinct = false;
        let t = self.next();
        let kind = match t.kw {
            K::CHECK => {
                self.expect_punct(b'(')?;
                let condition = self.expr()?;
                self.expect_punct(b')')?;
                TableConstraintKind::Check(condition)
            }
            K::PRIMARY | K::UNIQUE => {
                let primary = t.kw == K::PRIMARY;
                if primary {
                    self.expect(K::KEY)?;
                } else {
                    nulls_not_distinct = self.nulls_not_distinct();
                }
                if self.is(K::USING) && self.kw_at(1) == K::INDEX && self.kw_at(2) != K::TABLESPACE {
                    self.i += 2;
                    TableConstraintKind::UsingIndex(primary, self.col_id()?)
                } else {
                    let (columns, without_overlaps) = self.key_column_list()?;
                    let include = if self.eat(K::INCLUDE) { self.name_list()? } else { Vec::new() };
                    let key = KeyConstraint {
                        without_overlaps,
                        columns,
                        include,
                        buckets: self.index_parameters()?,
                    };
                    if primary {
                        TableConstraintKind::PrimaryKey(key)
                    } else {
                        TableConstraintKind::Unique(key)
                    }
                }
            }
            K::FOREIGN => {
                self.expect(K::KEY)?;
                let (columns, period) = self.period_column_list()?;
                TableConstraintKind::ForeignKey(columns, self.references(period)?)
            }
            K::NOT => {
                self.expect(K::NULL)?;
                TableConstraintKind::NotNull(self.col_id()?)
            }
            K::EXCLUDE => self.exclusion()?,
            _ => return Err(self.error_at(t)),
        };
        let attributes =
            ConstraintAttributes { nulls_not_distinct, ..self.constraint_attributes()?.unwrap_or_default() };
        if attributes.enforced.is_some()
            && !matches!(kind, TableConstraintKind::Check(_) | TableConstraintKind::ForeignKey(..))
        {
            let message = "only CHECK and FOREIGN KEY constraints can be marked ENFORCED or NOT ENFORCED";
            return Err(Error::new(sqlstate::FEATURE_NOT_SUPPORTED, message).at(pos as usize));
        }
        let noun = match &kind {
            TableConstraintKind::Check(_) => "CHECK",
            TableConstraintKind::NotNull(_) => "NOT NULL",
            TableConstraintKind::ForeignKey(..) => "FOREIGN KEY",
            TableConstraintKind::Exclude(..) => "EXCLUDE",
            _ if t.kw == K::PRIMARY => "PRIMARY KEY",
            _ => "UNIQUE",
        };
        check_attributes(noun, &attributes, pos)?;
        Ok(TableConstraint { name, kind, attributes, pos })
    }

    /// The columns of a key, and whether the last one has WITHOUT OVERLAPS.
    fn key_column_list(&mut self) -> Result<(Vec<Name>, bool)> {
        self.expect_punct(b'(')?;
        let columns = self.list(Self::col_id)?;
        let without_overlaps = self.eat_all(&[K::WITHOUT, K::OVERLAPS]);
        self.expect_punct(b')')?;
        Ok((columns, without_overlaps))
    }

    /// The columns of one side of a foreign key, and whether the last one has PERIOD.
    fn period_column_list(&mut self) -> Result<(Vec<Name>, bool)> {
        self.expect_punct(b'(')?;
        let mut columns = vec![self.col_id()?];
        let mut period = false;
        while !period && self.eat_punct(b',') {
            // A column may have that name.
            period = !self.is_punct_at(1, b',') && !self.is_punct_at(1, b')') && self.eat_words(&["period"]);
            columns.push(self.col_id()?);
        }
        self.expect_punct(b')')?;
        Ok((columns, period))
    }

    /// After EXCLUDE.
    fn exclusion(&mut self) -> Result<TableConstraintKind> {
        let method = if self.eat(K::USING) { Some(self.col_id()?) } else { None };
        let elements = self.paren_list(|p| {
            let key = p.index_element()?;
            p.expect(K::WITH)?;
            Ok((key, p.operator()?))
        })?;
        let (keys, operators) = elements.into_iter().unzip();
        let include = if self.eat(K::INCLUDE) { self.name_list()? } else { Vec::new() };
        if self.index_parameters()?.is_some() {
            return Err(Error::unsupported("an exclusion constraint with buckets"));
        }
        let mut predicate = None;
        if self.eat(K::WHERE) {
            self.expect_punct(b'(')?;
            predicate = Some(self.expr()?);
            self.expect_punct(b')')?;
        }
        let index = CreateIndex {
            name: None,
            unique: false,
            nulls_not_distinct: false,
            concurrently: false,
            if_not_exists: false,
            table: Default::default(),
            only: false,
            method,
            keys,
            buckets: None,
            parameters: Vec::new(),
            include,
            predicate,
        };
        Ok(TableConstraintKind::Exclude(Box::new(index), operators))
    }

    /// `period`: the referencing columns have PERIOD.
    pub(super) fn references(&mut self, period: bool) -> Result<References> {
        self.expect(K::REFERENCES)?;
        let table = self.qname()?;
        let (columns, has_period) =
            if self.is_punct(b'(') { self.period_column_list()? } else { (Vec::new(), period) };
        if has_period != period {
            let (with, without) =
                if period { ("referencing", "referenced") } else { ("referenced", "referencing") };
            let message = format!("foreign key uses PERIOD on the {with} table but not the {without} table");
            return Err(Error::new(sqlstate::INVALID_FOREIGN_KEY, message));
        }
        let mut out = References {
            period,
            table,
            columns,
            match_full: false,
            match_partial: false,
            on_delete: ReferentialAction::NoAction,
            delete_columns: Vec::new(),
            on_update: ReferentialAction::NoAction,
        };
        loop {
            if self.eat(K::MATCH) {
                if self.eat(K::FULL) {
                    out.match_full = true;
                } else if self.eat(K::PARTIAL) {
                    out.match_partial = true;
                } else {
                    self.expect(K::SIMPLE)?;
                }
            } else if self.eat_all(&[K::ON, K::DELETE]) {
                (out.on_delete, out.delete_columns) = self.referential_action()?;
            } else if self.eat_all(&[K::ON, K::UPDATE]) {
                let (action, columns) = self.referential_action()?;
                if let Some(first) = columns.first() {
                    let what = if action == ReferentialAction::SetNull { "NULL" } else { "DEFAULT" };
                    let message =
                        format!("a column list with SET {what} is only supported for ON DELETE actions");
                    return Err(Error::new(sqlstate::FEATURE_NOT_SUPPORTED, message).at(first.pos as usize));
                }
                out.on_update = action;
            } else {
                return Ok(out);
            }
        }
    }

    /// An action, and the columns that it sets if it names some.
    fn referential_action(&mut self) -> Result<(ReferentialAction, Vec<Name>)> {
        if self.eat(K::CASCADE) {
            return Ok((ReferentialAction::Cascade, Vec::new()));
        }
        if self.eat(K::RESTRICT) {
            return Ok((ReferentialAction::Restrict, Vec::new()));
        }
        if self.eat_all(&[K::NO, K::ACTION]) {
            return Ok((ReferentialAction::NoAction, Vec::new()));
        }
        let action = if self.eat_all(&[K::SET, K::NULL]) {
            ReferentialAction::SetNull
        } else if self.eat_all(&[K::SET, K::DEFAULT]) {
            ReferentialAction::SetDefault
        } else {
            return Err(self.error());
        };
        Ok((action, self.opt_name_list()?))
    }

    /// DEFERRABLE, INITIALLY …, NOT VALID; `None` if there are none.
    pub(super) fn constraint_attributes(&mut self) -> Result<Option<ConstraintAttributes>> {
        let mut found = None::<ConstraintAttributes>;
        let mut not_deferrable = false;
        loop {
            let pos = self.pos();
            if matches!(
                (self.kw(), self.kw_at(1)),
                (K::DEFERRABLE | K::INITIALLY, _) | (K::NOT, K::DEFERRABLE)
            ) {
                found.get_or_insert_default().has_timing = true;
            }
            if self.eat(K::DEFERRABLE) {
                found.get_or_insert_default().deferrable = true;
            } else if self.eat_all(&[K::NOT, K::DEFERRABLE]) {
                not_deferrable = true;
                found.get_or_insert_default();
            } else if self.eat_all(&[K::INITIALLY, K::DEFERRED]) {
                let a = found.get_or_insert_default();
                a.initially_deferred = true;
                a.deferrable = true;
                if not_deferrable {
                    return Err(Error::new(
                        sqlstate::SYNTAX_ERROR,
                        "constraint declared INITIALLY DEFERRED must be DEFERRABLE",
                    )
                    .at(pos as usize));
                }
            } else if self.eat_all(&[K::INITIALLY, K::IMMEDIATE]) {
                found.get_or_insert_default();
            } else if self.eat_all(&[K::NOT, K::VALID]) {
                found.get_or_insert_default().not_valid = true;
            } else if self.eat_all(&[K::NO, K::INHERIT]) {
                found.get_or_insert_default().no_inherit = true;
            } else if self.eat_words(&["enforced"]) {
                found.get_or_insert_default().enforced = Some(true);
            } else if self.is(K::NOT) && self.is_word(1, "enforced") {
                self.i += 2;
                found.get_or_insert_default().enforced = Some(false);
            } else {
                return Ok(found);
            }
        }
    }

    /// NULLS [NOT] DISTINCT. Returns whether it has NOT.
    pub(super) fn nulls_not_distinct(&mut self) -> bool {
        !self.eat_all(&[K::NULLS, K::DISTINCT]) && self.eat_all(&[K::NULLS, K::NOT, K::DISTINCT])
    }

    /// USING HASH, WITH (…), USING INDEX TABLESPACE. Returns the number of buckets.
    pub(super) fn index_parameters(&mut self) -> Result<Option<u16>> {
        let buckets = self.buckets()?;
        if self.eat_all(&[K::USING, K::INDEX, K::TABLESPACE]) {
            self.col_id()?;
        }
        Ok(buckets)
    }

    /// Behind the keys of an index: [USING HASH] [WITH (bucket_count = …)]. `None` if it has no buckets.
    pub(super) fn buckets(&mut self) -> Result<Option<u16>> {
        Ok(self.buckets_and_parameters()?.0)
    }

    /// The same, together with all storage parameters.
    pub(super) fn buckets_and_parameters(&mut self) -> Result<(Option<u16>, Vec<(String, String)>)> {
        let mut options = Vec::new();
        let mut buckets = None;
        if self.is(K::USING) && self.is_word(1, "hash") {
            self.next();
            self.next();
            buckets = Some(Buckets::DEFAULT);
        }
        if self.is(K::WITH) && self.is_punct_at(1, b'(') {
            self.next();
            let pos = self.pos();
            options = self.relation_options()?;
            if let Some((name, value)) = options.iter().find(|(name, _)| name == BUCKET_COUNT) {
                let count = value.parse::<i64>().map_err(|_| {
                    let message = format!("invalid value for integer option \"{name}\": {value}");
                    Error::new(sqlstate::INVALID_PARAMETER_VALUE, message).at(pos as usize)
                })?;
                let valid = u16::try_from(count).ok().filter(|count| (2..=Buckets::MAX).contains(count));
                buckets = Some(valid.ok_or_else(|| {
                    let message = format!("value {count} out of bounds for option \"{name}\"");
                    Error::new(sqlstate::INVALID_PARAMETER_VALUE, message)
                        .detail(format!("Valid values are between \"2\" and \"{}\".", Buckets::MAX))
                        .at(pos as usize)
                })?);
            }
        }
        Ok((buckets, options))
    }
}

/// Returns 0A000 if a kind of constraint, as messages name it, cannot have one of these attributes.
pub(super) fn check_attributes(noun: &str, attributes: &ConstraintAttributes, pos: Pos) -> Result<()> {
    let is_check = matches!(noun, "CHECK" | "NOT NULL");
    let mark = if attributes.deferrable && is_check {
        "DEFERRABLE"
    } else if attributes.not_valid && !is_check && noun != "FOREIGN KEY" {
        "NOT VALID"
    } else if attributes.no_inherit && !is_check {
        "NO INHERIT"
    } else if attributes.enforced == Some(false) && noun == "TRIGGER" {
        "NOT ENFORCED"
    } else {
        return Ok(());
    };
    let message = format!("{noun} constraints cannot be marked {mark}");
    Err(Error::new(sqlstate::FEATURE_NOT_SUPPORTED, message).at(pos as usize))
}
