//! [`Average`]: the state of `avg` of vectors.

use datum::builtin::Builtin;
use datum::error::Result;
use datum::extensions::vector::{dense, expect_dimensions};
use datum::{Datum, Type, get};

/// The number of vectors, and the sum in each dimension. The sums cannot overflow, because they have double precision.
#[derive(Clone, Debug)]
pub(crate) struct Average {
    ty: Builtin,
    count: i64,
    sums: Vec<f64>,
}

impl Average {
    /// The types of [`Average::partial`].
    pub(crate) const PARTIAL_TYPES: [Type; 2] = [Type::Int8, Type::Array(&Type::Float8)];

    pub(crate) fn new(ty: Builtin) -> Average {
        Average { ty, count: 0, sums: Vec::new() }
    }

    pub(crate) fn add(&mut self, vector: &Datum) -> Result<()> {
        if vector.is_null() {
            return Ok(());
        }
        self.add_sums(1, dense::elements(vector)?.into_iter().map(f64::from).collect())
    }

    pub(crate) fn partial(&self) -> [Datum; 2] {
        let sums = self.sums.iter().copied().map(Datum::Float8).collect();
        [Datum::Int8(self.count), Datum::array(Type::Float8, sums)]
    }

    pub(crate) fn merge(&mut self, count: i64, sums: &Datum) -> Result<()> {
        self.add_sums(count, get::arr(sums)?.items.iter().map(get::f8).collect::<Result<Vec<f64>>>()?)
    }

    pub(crate) fn result(&self) -> Result<Datum> {
        if self.count == 0 {
            return Ok(Datum::Null);
        }
        let means: Vec<f32> = self.sums.iter().map(|sum| (sum / self.count as f64) as f32).collect();
        dense::value(self.ty, &means)
    }

    pub(crate) fn heap_size(&self) -> usize {
        size_of_val(self.sums.as_slice())
    }

    fn add_sums(&mut self, count: i64, sums: Vec<f64>) -> Result<()> {
        if self.count == 0 {
            self.sums = sums;
        } else if count > 0 {
            expect_dimensions(self.sums.len(), sums.len())?;
            self.sums.iter_mut().zip(sums).for_each(|(sum, more)| *sum += more);
        }
        self.count += count;
        Ok(())
    }
}
