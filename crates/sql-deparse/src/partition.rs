//! The key of a partitioned table, and the bound of a partition, as PostgreSQL shows them.

use catalog::{IndexKey, IndexKeyKind, PartitionBound, PartitionValues, RangeEnd, TableDescriptor};
use datum::{ColumnType, Datum, FormatSettings, Type};
use sql_eval::Expr;

use super::{Names, Style, collate_clause, expression, index_key, quote_string};

/// The parts of the key of a partitioned table.
pub fn key_parts(table: &TableDescriptor, style: Style<'_>) -> Vec<String> {
    let part = |what: &IndexKeyKind| {
        index_key(table, &IndexKey { what: what.clone(), desc: false, nulls_first: false }, style)
    };
    table.inheritance.key.iter().flat_map(|key| &key.parts).map(part).collect()
}

/// `RANGE (a, lower(b))`; `None` if the table is not partitioned.
pub fn key(table: &TableDescriptor, style: Style<'_>) -> Option<String> {
    let key = table.inheritance.key.as_ref()?;
    let part = |(at, part): (usize, String)| part + &collate_clause(&key.collations, at, style);
    let parts: Vec<String> = key_parts(table, style).into_iter().enumerate().map(part).collect();
    Some(format!("{} ({})", key.strategy.name().to_ascii_uppercase(), parts.join(", ")))
}

/// `FOR VALUES IN (1, 2)` or `DEFAULT`. `types` are the present types of the key.
pub fn bound(bound: &PartitionBound, types: &[ColumnType], settings: &FormatSettings) -> String {
    match &bound.values {
        PartitionValues::Default => "DEFAULT".to_owned(),
        PartitionValues::List(values) => {
            let values = values
                .iter()
                .zip(types.iter().cycle())
                .map(|(value, ty)| literal(&catalog::written_bound(value, *ty), ty.ty, settings));
            format!("FOR VALUES IN ({})", values.collect::<Vec<_>>().join(", "))
        }
        PartitionValues::Range(from, to) => {
            format!(
                "FOR VALUES FROM {} TO {}",
                range_end(from, types, settings),
                range_end(to, types, settings)
            )
        }
        PartitionValues::Hash { modulus, remainder } => {
            format!("FOR VALUES WITH (modulus {modulus}, remainder {remainder})")
        }
    }
}

/// `(1, MAXVALUE)`
pub fn range_end(end: &[RangeEnd], types: &[ColumnType], settings: &FormatSettings) -> String {
    let values = end.iter().zip(types).map(|(end, ty)| match end {
        RangeEnd::Min => "MINVALUE".to_owned(),
        RangeEnd::Max => "MAXVALUE".to_owned(),
        RangeEnd::Value(value) => literal(&catalog::written_bound(value, *ty), ty.ty, settings),
    });
    format!("({})", values.collect::<Vec<_>>().join(", "))
}

/// A value without the name of its type.
fn literal(value: &Datum, ty: Type, settings: &FormatSettings) -> String {
    let text = match value {
        Datum::Null => return "NULL".to_owned(),
        Datum::Bool(value) => return value.to_string(),
        _ => datum::text::to_string(value, ty, settings),
    };
    let is_unsigned = text.starts_with(|first: char| first.is_ascii_digit());
    if is_unsigned && (ty == Type::Int4 || (ty == Type::Numeric && text.contains('.'))) {
        text
    } else {
        quote_string(&text)
    }
}

/// The conditions that the rows of a partition satisfy because of its bound. `siblings` are the bounds of all
/// partitions of the parent.
pub fn constraint(
    parent: &TableDescriptor,
    own: &PartitionValues,
    siblings: &[&PartitionValues],
) -> Vec<String> {
    let types = parent.inheritance.key.as_ref().map(|key| key.types(parent)).unwrap_or_default();
    let key = Key { parts: key_parts(parent, Style::of(false)), types };
    let not_null = || key.parts.iter().map(|part| format!("({part} IS NOT NULL)"));
    match own {
        PartitionValues::List(values) => key.list(values),
        PartitionValues::Range(from, to) => not_null().chain(key.range(from, to)).collect(),
        PartitionValues::Hash { modulus, remainder } => {
            vec![format!(
                "satisfies_hash_partition('{}'::oid, {modulus}, {remainder}, {})",
                parent.id.0,
                key.parts.join(", ")
            )]
        }
        PartitionValues::Default => {
            let (mut values, mut ranges) = (Vec::new(), Vec::new());
            for sibling in siblings {
                match sibling {
                    PartitionValues::List(list) => values.extend(list.iter().cloned()),
                    PartitionValues::Range(from, to) => ranges.push(joined(key.range(from, to), " AND ")),
                    _ => {}
                }
            }
            values.sort();
            let others = match (values.is_empty(), ranges.is_empty()) {
                (true, true) => return Vec::new(),
                (false, _) => joined(key.list(&values), " AND "),
                _ => joined(not_null().chain([joined(ranges, " OR ")]).collect(), " AND "),
            };
            vec![format!("(NOT {others})")]
        }
    }
}

/// Conditions with an operator between them, in parentheses if there are several.
pub fn joined(mut parts: Vec<String>, operator: &str) -> String {
    match parts.len() {
        0 | 1 => parts.pop().unwrap_or_else(|| "true".to_owned()),
        _ => format!("({})", parts.join(operator)),
    }
}

/// The text and the type of each part of a key.
struct Key {
    parts: Vec<String>,
    types: Vec<ColumnType>,
}

impl Key {
    fn constant(&self, at: usize, value: &Datum) -> String {
        let ty = self.types.get(at).copied().unwrap_or(Type::Text.into());
        let constant = Expr::Const(catalog::written_bound(value, ty), ty.ty);
        expression(&constant, Names { column: &|_| String::new(), object: &|_, _| None })
    }

    fn list(&self, values: &[Datum]) -> Vec<String> {
        let part = self.parts.first().map_or("", String::as_str);
        let known: Vec<String> =
            values.iter().filter(|value| !value.is_null()).map(|value| self.constant(0, value)).collect();
        let test = match known.as_slice() {
            [] => return vec![format!("({part} IS NULL)")],
            [one] => format!("({part} = {one})"),
            all => format!("({part} = ANY (ARRAY[{}]))", all.join(", ")),
        };
        match known.len() < values.len() {
            true => vec![format!("(({part} IS NULL) OR {test})")],
            false => vec![format!("({part} IS NOT NULL)"), test],
        }
    }

    fn range(&self, from: &[RangeEnd], to: &[RangeEnd]) -> Vec<String> {
        let test = |at: usize, operator: &str, end: &[RangeEnd]| match (self.parts.get(at), end.get(at)) {
            (Some(part), Some(RangeEnd::Value(value))) => {
                Some(format!("({part} {operator} {})", self.constant(at, value)))
            }
            _ => None,
        };
        let equal = from.iter().zip(to).take_while(|(from, to)| from == to).count();
        let mut out: Vec<String> = (0..equal).filter_map(|at| test(at, "=", from)).collect();
        for (end, is_lower) in [(from, true), (to, false)] {
            let branch = |at: usize| {
                let operator = match (is_lower, end.get(at + 1)) {
                    (true, None | Some(RangeEnd::Min)) => ">=",
                    (true, _) => ">",
                    (false, Some(RangeEnd::Max)) => "<=",
                    (false, _) => "<",
                };
                let last = test(at, operator, end)?;
                Some(joined((equal..at).filter_map(|at| test(at, "=", end)).chain([last]).collect(), " AND "))
            };
            let branches: Vec<String> = (equal..end.len()).filter_map(branch).collect();
            if !branches.is_empty() {
                out.push(joined(branches, " OR "));
            }
        }
        out
    }
}
