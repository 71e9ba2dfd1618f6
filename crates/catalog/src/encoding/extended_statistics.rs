//! The stored formats of statistics objects, and of what ANALYZE finds for them (cluster version 8).

use std::sync::Arc;

use datum::{Datum, Result, Type};

use super::reader::Reader;
use super::writer::Writer;
use crate::corrupt;
use crate::descriptor::*;

/// In the statistics of a table, it begins the findings for an object. A distribution begins with the id of a column,
/// which is never 0.
pub(super) const EXTENDED_MARK: u8 = 0;

impl Writer {
    pub fn statistics_definition(&mut self, definition: &StatisticsDefinition) {
        let StatisticsDefinition { table, columns, expressions, reads, uses, kinds, target } = definition;
        self.id(*table);
        for numbers in [columns, reads, uses] {
            self.list(numbers, |w, number| w.uint(u64::from(*number)));
        }
        self.list(expressions, |w, text| w.text(text));
        self.list(kinds, |w, kind| w.one_of(&StatisticsKind::ALL, kind));
        self.option(target.as_ref(), |w, target| w.uint(u64::from(*target)));
    }

    /// The rows of a table, and the distinct values and NULLs of its columns.
    pub fn counts(&mut self, statistics: &TableStatistics) {
        self.float(statistics.rows);
        self.list(&statistics.columns, |w, (id, distinct, nulls)| {
            w.uint(u64::from(*id));
            w.float(*distinct);
            w.float(*nulls);
        });
    }

    pub fn extended_statistics(&mut self, extended: &ExtendedStatistics) -> Result<()> {
        let ExtendedStatistics { object, is_inherited, types, keys, combinations, dependencies, common } =
            extended;
        self.byte(EXTENDED_MARK);
        self.id(*object);
        self.flag(*is_inherited);
        self.list(types, |w, ty| w.option(ty.as_ref(), |w, ty| w.column_type((*ty).into())));
        self.counts(keys);
        self.uint(keys.distributions.len() as u64);
        for distribution in &keys.distributions {
            self.distribution(distribution)?;
        }
        self.list(combinations, |w, (set, count)| {
            w.byte(*set);
            w.float(*count);
        });
        self.list(dependencies, |w, dependency| {
            w.byte(dependency.from);
            w.byte(dependency.to);
            w.float(dependency.degree);
        });
        self.uint(common.len() as u64);
        for entry in common {
            for (value, ty) in entry.values.iter().zip(types.iter().flatten()) {
                self.datum(value, *ty)?;
            }
            self.float(entry.fraction);
            self.float(entry.base_fraction);
        }
        Ok(())
    }
}

impl Reader<'_> {
    pub fn statistics_definition(&mut self) -> Result<StatisticsDefinition> {
        let definition = StatisticsDefinition {
            table: self.id()?,
            columns: self.list(|r| r.small())?,
            reads: self.list(|r| r.small())?,
            uses: self.list(|r| r.small())?,
            expressions: self.list(|r| r.text())?,
            kinds: self.list(|r| r.one_of(&StatisticsKind::ALL))?,
            target: self.option(|r| r.small())?,
        };
        if definition.columns.len() + definition.expressions.len() > STATISTICS_KEYS_MAX {
            return Err(corrupt("statistics object has too many keys"));
        }
        Ok(definition)
    }

    pub fn counts(&mut self) -> Result<TableStatistics> {
        let rows = self.float()?;
        let columns = self.list(|r| Ok((r.small()?, r.float()?, r.float()?)))?;
        Ok(TableStatistics { rows, columns, ..TableStatistics::default() })
    }

    /// Reads what follows [`EXTENDED_MARK`].
    pub fn extended_statistics(&mut self) -> Result<ExtendedStatistics> {
        let (object, is_inherited) = (self.id()?, self.flag()?);
        let types: Vec<Option<Type>> = self.list(|r| r.option(|r| Ok(r.column_type()?.ty)))?;
        let mut keys = self.counts()?;
        keys.distributions = self.list(|r| r.distribution())?;
        let combinations = self.list(|r| Ok((r.byte()?, r.float()?)))?;
        let dependencies =
            self.list(|r| Ok(KeyDependency { from: r.byte()?, to: r.byte()?, degree: r.float()? }))?;
        let common = self.list(|r| {
            let values = types.iter().flatten().map(|ty| r.datum(*ty)).collect::<Result<Vec<Datum>>>()?;
            Ok(CommonValues { values, fraction: r.float()?, base_fraction: r.float()? })
        })?;
        let is_key = |at: usize| at < types.len();
        if keys.columns.len() != types.len()
            || common.iter().any(|entry| entry.values.len() != types.len())
            || !dependencies.iter().all(|it| key_positions(it.from).chain([usize::from(it.to)]).all(is_key))
        {
            return Err(corrupt("statistics have an unknown key"));
        }
        let keys = Arc::new(keys);
        Ok(ExtendedStatistics { object, is_inherited, types, keys, combinations, dependencies, common })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::encoding::{decode, decode_statistics, encode, encode_statistics};

    #[test]
    fn a_statistics_object_keeps_its_bytes() {
        let bytes = b"\x01\x3c\x01\x02\x01\x03\x01n\x01o\xb5\x1a\x09\x01\x01\x01\x02\x01\x07\x01\x02-b\x02\x00\x02\x01\x05";
        let decoded = decode(bytes).unwrap();
        let Descriptor::Auxiliary(object) = &decoded else { panic!("{decoded:?}") };
        let expected = StatisticsDefinition {
            table: DescriptorId(9),
            columns: vec![1],
            expressions: vec!["-b".to_owned()],
            reads: vec![2],
            uses: vec![7],
            kinds: vec![StatisticsKind::Combinations, StatisticsKind::CommonValues],
            target: Some(5),
        };
        assert_eq!(object.statistics(), Some(&expected));
        assert_eq!(encode(&decoded).unwrap(), bytes);
    }

    #[test]
    fn the_findings_for_an_object_follow_the_bytes_of_older_statistics() {
        const ONE: &[u8] = b"\x3f\xf0\0\0\0\0\0\0";
        const HALF: &[u8] = b"\x3f\xe0\0\0\0\0\0\0";
        let older: &[&[u8]] = &[b"\x01", ONE, b"\0\x05"];
        let head: &[&[u8]] = &[b"\0\x07\x01\x02\x01\x10\x01\x01\x19\x01"];
        let keys: &[&[u8]] = &[ONE, b"\x02\x01", ONE, HALF, b"\x02", ONE, HALF, b"\0"];
        let joint: &[&[u8]] = &[b"\x01\x03", ONE, b"\x01\x01\x01", HALF, b"\x01\0\x01\x01x", ONE, HALF];
        let bytes = [older, head, keys, joint].concat().concat();
        let mut statistics = decode_statistics(&bytes).unwrap();
        let found = &statistics.extended[0];
        assert_eq!((found.object, found.is_inherited), (DescriptorId(7), true));
        assert_eq!(found.types, [Some(Type::Bool), Some(Type::Text)]);
        assert_eq!(found.combinations, [(3, 1.0)]);
        assert_eq!(found.dependencies, [KeyDependency { from: 1, to: 1, degree: 0.5 }]);
        let values = vec![Datum::Null, Datum::text("x")];
        assert_eq!(found.common, [CommonValues { values, fraction: 1.0, base_fraction: 0.5 }]);
        assert_eq!(encode_statistics(&statistics).unwrap(), bytes);
        for cut in older.concat().len() + 1..bytes.len() {
            assert!(decode_statistics(&bytes[..cut]).is_err(), "cut at {cut}");
        }
        statistics.extended.clear();
        assert_eq!(encode_statistics(&statistics).unwrap(), older.concat());
    }
}
