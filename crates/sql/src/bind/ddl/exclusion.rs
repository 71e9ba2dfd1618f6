//! EXCLUDE: the index of an exclusion constraint, and its operators.

use catalog::{IndexEntries, KeyRules};
use datum::builtin::{Builtin, range};
use datum::error::sqlstate;
use datum::{ColumnType, Error, Result, Type};
use sql_eval::function::{self, Comparison, Function};

use super::Columns;
use super::collation::without_collate;
use super::index::{INDEX_KEYS_MAX, expression_name, too_many_keys};
use super::names::{no_column, strings};
use crate::bind::Binder;
use crate::bind::scope::Clause;
use crate::parse::ast::{self, ExprKind};
use crate::statement::{ConstraintKind, IndexKeySpec, IndexKeySpecKind, IndexSpec};

impl Binder<'_> {
    /// `index` has the keys and the other clauses. There is one operator for each key.
    pub(super) fn exclusion(
        &mut self,
        table: &str,
        (index, operators): (&ast::CreateIndex, &[ast::OpName]),
        known: &Columns,
    ) -> Result<ConstraintKind> {
        if index.keys.len() > INDEX_KEYS_MAX {
            return Err(too_many_keys());
        }
        let type_of = |name: &ast::Name| {
            known.iter().find(|c| c.0 == name.text).map(|c| c.1.ty).ok_or_else(|| no_column(name, None))
        };
        let (mut keys, mut types) = (Vec::new(), Vec::new());
        for element in &index.keys {
            let (key, _) = without_collate(&element.expr);
            let what = match &key.kind {
                ExprKind::Column(name) if name.len() == 1 => {
                    types.push(type_of(&name[0])?);
                    IndexKeySpecKind::Column(name[0].text.to_string())
                }
                _ => {
                    let bound = self.over_row(table, known, key, Clause::IndexExpr)?;
                    let message = "functions in index expression must be marked IMMUTABLE";
                    self.require_immutable(&bound, message, ast::NO_POS)?;
                    let ty = bound.ty();
                    types.push(ty);
                    let text = self.bound_text(bound, known)?;
                    IndexKeySpecKind::Expression(text, ColumnType::plain(ty), expression_name(&element.expr))
                }
            };
            let nulls_first = element.nulls_first.unwrap_or(element.desc);
            keys.push(IndexKeySpec { what, desc: element.desc, nulls_first });
        }
        index.include.iter().try_for_each(|name| type_of(name).map(drop))?;
        let mut predicate = None;
        if let Some(condition) = &index.predicate {
            let bound = self.check_text(table, known, condition, Clause::IndexPredicate, "WHERE")?;
            let message = "functions in index predicate must be marked IMMUTABLE";
            self.require_immutable(&bound.expr, message, ast::NO_POS)?;
            predicate = Some(bound);
        }
        if let Some(name) = index
            .method
            .as_ref()
            .filter(|name| matches!(name.text.as_str(), "gin" | "brin" | "hnsw" | "ivfflat"))
        {
            let message = format!("access method \"{}\" does not support exclusion constraints", name.text);
            return Err(Error::new(sqlstate::FEATURE_NOT_SUPPORTED, message));
        }
        let mut method = self.index_method(index, &types)?;
        method.entries = IndexEntries::Exclusion;
        method.collations = self.key_collations(table, known, &index.keys)?;
        for (operator, ty) in operators.iter().zip(types) {
            self.choose_operator(operator, &[ty, ty])?;
            let symbol = if operator.symbol == "!=" { "<>" } else { operator.symbol.as_str() };
            check_operator(symbol, ty, method.name.is_empty())?;
            method.exclusion.push(symbol.to_owned());
        }
        let (rules, include) = (KeyRules::default(), strings(&index.include));
        let spec =
            IndexSpec { name: None, unique: false, rules, keys, method, buckets: None, include, predicate };
        Ok(ConstraintKind::Exclusion(Box::new(spec)))
    }
}

/// The function that an operator of an exclusion constraint applies to two values of a type.
pub fn exclusion_operator(symbol: &str, ty: Type) -> Option<&'static Function> {
    let ty = if ty == Type::Builtin(Builtin::Cidr) {
        Type::Builtin(Builtin::Inet)
    } else {
        datum::extensions::cube::earth::base_of(ty)
    };
    match symbol {
        "=" => function::comparison(Comparison::Eq, ty),
        "<>" => function::comparison(Comparison::Ne, ty),
        _ => function::operator(symbol, Some(ty), ty).map(|operator| operator.function),
    }
}

fn check_operator(symbol: &str, ty: Type, is_btree: bool) -> Result<()> {
    let is_member = match symbol {
        "=" => true,
        "<>" => !is_btree && range::family(ty).is_none(),
        // The only GiST classes of this type are those of intarray.
        "&&" if ty == Type::Array(&Type::Int4) => !is_btree,
        "&&" | "-|-" | "~=" => !is_btree && matches!(ty, Type::Builtin(_) | Type::Range(_)),
        _ => {
            let message = format!("operator {symbol}({ty},{ty}) is not commutative");
            return Err(Error::new(sqlstate::WRONG_OBJECT_TYPE, message)
                .detail("Only commutative operators can be used in exclusion constraints."));
        }
    };
    if is_member && exclusion_operator(symbol, ty).is_some() {
        return Ok(());
    }
    let message = format!("operator {symbol}({ty},{ty}) is not a member of the operator family of the index");
    Err(Error::new(sqlstate::WRONG_OBJECT_TYPE, message)
        .detail("The exclusion operator must be related to the index operator class for the constraint."))
}
