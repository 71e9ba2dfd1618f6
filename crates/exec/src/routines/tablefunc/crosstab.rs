//! `crosstab`: consecutive rows with the same name become one row, with a column for each value.
//!
//! ```text
//!   a  x  1          by position     by the categories y, x
//!   a  y  2    ──►   a  1  2         a  2  1
//!   b  y  3          b  3  NULL      b  3  NULL
//! ```
//! Names and categories are equal if their texts are.

use base::map::HashMap;
use datum::error::{invalid, sqlstate};
use datum::{Datum, Error, Result, Type};

use super::{ResultRows, Source, invalid_result, require_width, text_of};
use crate::session::Frame;

const NAME: &str = "crosstab";

/// The values of a name fill the columns from the left. Further ones are left out.
pub(super) async fn by_position(frame: &mut Frame<'_>, query: &str, out: &mut ResultRows) -> Result<()> {
    let source = Source::read(frame, query).await?;
    if source.rows.is_empty() {
        return Ok(());
    }
    let [name, _, value] = source.columns[..] else { return Err(invalid_source("3")) };
    require_two_columns(out)?;
    for (at, wanted) in out.columns.iter().enumerate() {
        let detail = match at {
            0 if wanted.ty != name.ty => {
                format!("Source row_name datatype {name} does not match return row_name datatype {wanted}.")
            }
            1.. if wanted.ty != value.ty => format!(
                "Source value datatype {value} does not match return value datatype {wanted} in column {}.",
                at + 1
            ),
            _ => continue,
        };
        return Err(invalid_result(NAME, detail));
    }
    let mut rest = source.rows.as_slice();
    while let Some(group) = next_group(frame, &mut rest, name.ty)? {
        let mut values = vec![(group[0][0].clone(), name.ty)];
        values.extend(group.iter().take(out.columns.len() - 1).map(|row| (row[2].clone(), value.ty)));
        out.push(frame, values).await?;
    }
    Ok(())
}

/// Each category has its column, which gets the last value for it. The columns between the name and the category come
/// from the first row of the name.
pub(super) async fn by_category(
    frame: &mut Frame<'_>,
    query: &str,
    categories: &str,
    out: &mut ResultRows,
) -> Result<()> {
    require_two_columns(out)?;
    let places = read_categories(frame, categories).await?;
    let source = Source::read(frame, query).await?;
    if source.rows.is_empty() {
        return Ok(());
    }
    if places.is_empty() {
        let message = "crosstab categories query must return at least one row";
        return Err(Error::new(sqlstate::CARDINALITY_VIOLATION, message));
    }
    let [name, .., category, value] = source.columns[..] else { return Err(invalid_source("at least 3")) };
    let leading = source.columns.len() - 2;
    require_width(NAME, out, leading + places.len())?;
    let mut rest = source.rows.as_slice();
    while let Some(group) = next_group(frame, &mut rest, name.ty)? {
        let mut values: Vec<(Datum, Type)> =
            (0..leading).map(|at| (group[0][at].clone(), source.columns[at].ty)).collect();
        values.resize(leading + places.len(), (Datum::Null, value.ty));
        for row in group {
            let text = text_of(frame, &row[leading], category.ty)?;
            if let Some(place) = text.and_then(|text| places.get(&text)) {
                values[leading + place].0 = row[leading + 1].clone();
            }
        }
        out.push(frame, values).await?;
    }
    Ok(())
}

/// The position of each category, by its text.
async fn read_categories(frame: &mut Frame<'_>, query: &str) -> Result<HashMap<String, usize>> {
    let source = Source::read(frame, query).await?;
    let mut places = HashMap::default();
    for (place, row) in source.rows.iter().enumerate() {
        datum::interrupt::check()?;
        let ([category], [column]) = (row.as_slice(), source.columns.as_slice()) else {
            return Err(
                invalid("invalid crosstab categories query").detail("The query must return one column.")
            );
        };
        let text = text_of(frame, category, column.ty)?.ok_or_else(|| {
            Error::new(sqlstate::NULL_VALUE_NOT_ALLOWED, "crosstab category value must not be null")
        })?;
        if places.insert(text, place).is_some() {
            return Err(Error::new(sqlstate::DUPLICATE_OBJECT, "duplicate category name"));
        }
    }
    Ok(places)
}

/// Takes the first rows, as long as they have the same name. That is the first column, of type `ty`.
fn next_group<'r>(
    frame: &mut Frame<'_>,
    rest: &mut &'r [Vec<Datum>],
    ty: Type,
) -> Result<Option<&'r [Vec<Datum>]>> {
    let rows = *rest;
    let Some(first) = rows.first() else { return Ok(None) };
    let name = text_of(frame, &first[0], ty)?;
    let mut length = 1;
    while let Some(row) = rows.get(length)
        && text_of(frame, &row[0], ty)? == name
    {
        datum::interrupt::check()?;
        length += 1;
    }
    *rest = &rows[length..];
    Ok(Some(&rows[..length]))
}

fn require_two_columns(out: &ResultRows) -> Result<()> {
    match out.columns.len() {
        2.. => Ok(()),
        _ => Err(invalid_result(NAME, "Return row must have at least two columns.")),
    }
}

fn invalid_source(columns: &str) -> Error {
    invalid("invalid crosstab source data query")
        .detail(format!("The query must return {columns} columns: row_name, category, and value."))
}
