//! The shape of arrays: their dimensions, subscripts and slices.
//!
//! The elements of an [`Array`] are one flat list, in which the last subscript changes fastest. An array of one
//! dimension has only a lower bound besides; [`Array::inner`] has the other dimensions. An empty array has none.

use std::borrow::Cow;
use std::sync::Arc;

use crate::error::{Error, Result, sqlstate};
use crate::value::Array;
use crate::value_limit::value_bytes_max;
use crate::{Datum, Type};

/// Most dimensions of an array, as in PostgreSQL.
pub(crate) const DIMENSIONS_MAX: usize = 6;
/// Most elements of an array, as in PostgreSQL.
pub(crate) const ITEMS_MAX: usize = 134_217_727;

/// The subscripts of one dimension.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Dimension {
    /// The first one.
    pub lower: i32,
    /// How many there are.
    pub len: usize,
}

impl Dimension {
    /// The dimension with these first and last subscripts. It is empty if they are in the wrong order.
    pub fn between(lower: i32, upper: i32) -> Dimension {
        Dimension { lower, len: usize::try_from(i64::from(upper) - i64::from(lower) + 1).unwrap_or(0) }
    }

    /// The last subscript.
    pub fn upper(self) -> i32 {
        (i64::from(self.lower) + self.len as i64 - 1).clamp(i32::MIN.into(), i32::MAX.into()) as i32
    }

    /// The position of a subscript, from 0.
    pub fn offset(self, subscript: i64) -> Option<usize> {
        usize::try_from(subscript.checked_sub(self.lower.into())?).ok().filter(|at| *at < self.len)
    }
}

/// Returns 54000 if an array cannot have so many dimensions.
pub fn check_dimensions(count: usize) -> Result<()> {
    if count <= DIMENSIONS_MAX {
        return Ok(());
    }
    let message =
        format!("number of array dimensions ({count}) exceeds the maximum allowed ({DIMENSIONS_MAX})");
    Err(Error::new(sqlstate::PROGRAM_LIMIT_EXCEEDED, message))
}

/// The number of elements of an array with these dimensions. 54000 if there cannot be such an array.
pub fn item_count(dimensions: &[Dimension]) -> Result<usize> {
    check_dimensions(dimensions.len())?;
    let limit = |message: String| Err(Error::new(sqlstate::PROGRAM_LIMIT_EXCEEDED, message));
    let count = dimensions.iter().fold(usize::from(!dimensions.is_empty()), |n, d| n.saturating_mul(d.len));
    for max in [ITEMS_MAX, value_bytes_max() / size_of::<Datum>()] {
        if count > max {
            return limit(format!("array size exceeds the maximum allowed ({max})"));
        }
    }
    match dimensions.iter().find(|d| i64::from(d.lower).saturating_add(d.len as i64) > i64::from(i32::MAX)) {
        Some(wrong) => limit(format!("array lower bound is too large: {}", wrong.lower)),
        None => Ok(count),
    }
}

/// The error 2202E.
pub fn subscript_error(message: &str) -> Error {
    Error::new(sqlstate::ARRAY_SUBSCRIPT_ERROR, message.to_owned())
}

/// The positions in the flat list of the elements of a slice, in order. The slice is within the dimensions.
pub fn slice_offsets(dimensions: &[Dimension], slice: &[Dimension]) -> Vec<usize> {
    dimensions.iter().zip(slice).fold(vec![0], |outer, (whole, part)| {
        let first = whole.offset(part.lower.into()).unwrap_or(0);
        outer.iter().flat_map(|at| (first..first + part.len).map(move |own| at * whole.len + own)).collect()
    })
}

impl Array {
    /// The array with these dimensions and as many elements as they need.
    pub fn shaped(element: Type, dimensions: &[Dimension], items: Vec<Datum>) -> Array {
        match dimensions.split_first().filter(|_| !items.is_empty()) {
            Some((first, inner)) => Array { element, lower: first.lower, inner: inner.to_vec(), items },
            None => Array::new(element, items),
        }
    }

    /// The same for dimensions that were read from somewhere. `None` if they do not fit the elements.
    pub(crate) fn checked(
        element: Type,
        lower: i32,
        inner: Vec<Dimension>,
        items: Vec<Datum>,
    ) -> Option<Array> {
        let stride = inner.iter().try_fold(1usize, |n, d| n.checked_mul(d.len))?;
        let fits =
            inner.len() < DIMENSIONS_MAX && !items.is_empty() && items.len().checked_rem(stride) == Some(0);
        (inner.is_empty() || fits).then_some(Array { element, lower, inner, items })
    }

    /// All of its dimensions.
    pub fn dimensions(&self) -> Vec<Dimension> {
        if self.items.is_empty() {
            return Vec::new();
        }
        let first = Dimension { lower: self.lower, len: self.items.len() / self.stride() };
        std::iter::once(first).chain(self.inner.iter().copied()).collect()
    }

    /// The number of elements that have the same first subscript.
    pub fn stride(&self) -> usize {
        self.inner.iter().map(|d| d.len).product::<usize>().max(1)
    }

    /// Its members along the first dimension: elements, or arrays with one dimension less.
    pub fn members(&self) -> Cow<'_, [Datum]> {
        if self.inner.is_empty() {
            return Cow::Borrowed(&self.items);
        }
        let member = |items: &[Datum]| Array::shaped(self.element, &self.inner, items.to_vec()).into();
        self.items.chunks(self.stride()).map(member).collect()
    }

    /// The position of an element in the flat list, by one subscript for each dimension.
    pub fn offset(&self, subscripts: &[Datum]) -> Option<usize> {
        let dimensions = self.dimensions();
        let mut pairs = dimensions.iter().zip(subscripts);
        let at = pairs.try_fold(0, |at, (d, subscript)| Some(at * d.len + d.offset(subscript.as_i64()?)?));
        at.filter(|_| dimensions.len() == subscripts.len())
    }

    /// A slice, by the first and last subscripts of the first dimensions. Its lower bounds are 1.
    pub fn slice(&self, bounds: &[(i32, i32)]) -> Array {
        let dimensions = self.dimensions();
        let mut slice = dimensions.clone();
        for (part, (lower, upper)) in slice.iter_mut().zip(bounds) {
            *part = Dimension::between(part.lower.max(*lower), part.upper().min(*upper));
        }
        if bounds.len() > dimensions.len() || slice.iter().any(|part| part.len == 0) {
            return Array::new(self.element, Vec::new());
        }
        let offsets = slice_offsets(&dimensions, &slice);
        let items = offsets.into_iter().filter_map(|at| self.items.get(at).cloned()).collect();
        slice.iter_mut().for_each(|part| part.lower = 1);
        Array::shaped(self.element, &slice, items)
    }

    /// `ARRAY[a, b]` of arrays: an array with one more dimension. NULL counts as an empty array.
    pub fn stacked(element: Type, members: &[Datum]) -> Result<Array> {
        let shape = |member: &Datum| member.as_array().map_or_else(Vec::new, Array::dimensions);
        let mut dimensions = members.first().map_or_else(Vec::new, shape);
        if members.iter().any(|member| shape(member) != dimensions) {
            return Err(subscript_error(
                "multidimensional arrays must have array expressions with matching dimensions",
            ));
        }
        dimensions.insert(0, Dimension { lower: 1, len: members.len() });
        item_count(&dimensions)?;
        let items =
            members.iter().filter_map(Datum::as_array).flat_map(|member| member.items.iter().cloned());
        Ok(Array::shaped(element, &dimensions, items.collect()))
    }

    /// The result of array_agg and of `ARRAY(query)` for values of a type, which can be an array type.
    pub fn collected(ty: Type, values: Vec<Datum>) -> Result<Array> {
        let Type::Array(element) = ty else { return Ok(Array::new(ty, values)) };
        if values.iter().any(Datum::is_null) {
            return Err(Error::new(sqlstate::NULL_VALUE_NOT_ALLOWED, "cannot accumulate null arrays"));
        }
        if values.first().and_then(Datum::as_array).is_some_and(|first| first.items.is_empty()) {
            return Err(subscript_error("cannot accumulate empty arrays"));
        }
        Array::stacked(*element, &values).map_err(|error| match error.code() {
            sqlstate::ARRAY_SUBSCRIPT_ERROR => {
                subscript_error("cannot accumulate arrays of different dimensionality")
            }
            _ => error,
        })
    }
}

impl From<Array> for Datum {
    fn from(array: Array) -> Datum {
        Datum::Array(Arc::new(array))
    }
}
