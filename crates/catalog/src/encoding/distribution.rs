//! Writes and reads the distributions of ANALYZE.

use datum::Result;

use super::reader::Reader;
use super::writer::Writer;
use crate::descriptor::Distribution;

impl Writer {
    pub fn distribution(&mut self, distribution: &Distribution) -> Result<()> {
        let Distribution { column, ty, common, bounds } = distribution;
        self.uint(u64::from(*column));
        self.column_type((*ty).into());
        self.uint(common.len() as u64);
        for (value, fraction) in common {
            self.datum(value, *ty)?;
            self.float(*fraction);
        }
        self.uint(bounds.len() as u64);
        bounds.iter().try_for_each(|bound| self.datum(bound, *ty))
    }
}

impl Reader<'_> {
    pub fn distribution(&mut self) -> Result<Distribution> {
        let (column, ty) = (self.small()?, self.column_type()?.ty);
        let common = self.list(|r| Ok((r.datum(ty)?, r.float()?)))?;
        Ok(Distribution { column, ty, common, bounds: self.list(|r| r.datum(ty))? })
    }
}
