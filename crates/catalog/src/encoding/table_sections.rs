//! The sections of a table's descriptor for index methods, inheritance, partitions and materialized views.

use std::sync::Arc;

use datum::{Datum, Result};
use vector_codes::Codebook;

use super::reader::Reader;
use super::writer::Writer;
use crate::corrupt;
use crate::descriptor::*;

/// One section for each index whose method is not the default.
pub(super) const INDEX_METHOD: u8 = 10;
const INHERITANCE: u8 = 11;
const PARTITION_KEY: u8 = 12;
const PARTITION_BOUND: u8 = 13;
pub(super) const MATERIALIZED: u8 = 14;
/// The tag of the operators of an exclusion constraint. It follows the method of its index.
pub(super) const EXCLUSION: u8 = 25;

impl Writer {
    /// Writes those of the sections that the table needs.
    pub fn table_sections(&mut self, table: &TableDescriptor) -> Result<()> {
        for index in table.indexes.iter().filter(|index| index.method != IndexMethod::default()) {
            self.byte(INDEX_METHOD);
            self.uint(u64::from(index.id));
            self.text(&index.method.name);
            self.byte(match index.method.entries {
                IndexEntries::Ordered => 0,
                IndexEntries::Inverted => 1,
                IndexEntries::None => 2,
                IndexEntries::Exclusion => 3,
                IndexEntries::Cells => 4,
            });
            self.list(&index.method.classes, |w, class| w.text(class));
            if is_vector_method(&index.method.name) {
                self.list(&index.method.parameters, |w, (name, value)| {
                    w.text(name);
                    w.text(value);
                });
            }
            if let Some(cells) = index.cells() {
                self.bytes(&cells.codebook.encode());
                self.uint(cells.trained_rows);
                self.uint(u64::from(cells.budget));
            }
            if index.is_exclusion() {
                self.byte(EXCLUSION);
                self.uint(u64::from(index.id));
                self.list(&index.method.exclusion, |w, symbol| w.text(symbol));
            }
        }
        let family = &table.inheritance;
        if *family != Inheritance::default() {
            self.byte(INHERITANCE);
            for ids in [&family.parents, &family.children, &family.inherited_checks, &family.private_checks] {
                self.list(ids, |w, id| w.id(*id));
            }
            self.list(&family.inherited_columns, |w, id| w.uint(u64::from(*id)));
            self.list(&family.links, |w, (own, parent)| {
                w.id(*own);
                w.id(*parent);
            });
        }
        if let Some(key) = &family.key {
            self.partition_key(key);
        }
        if let Some(bound) = &family.bound {
            self.partition_bound(bound)?;
        }
        if let Some(view) = &table.materialized {
            self.byte(MATERIALIZED);
            self.text(&view.query);
            self.list(&view.search_path, |w, schema| w.text(schema));
            self.flag(view.is_populated);
        }
        Ok(())
    }

    fn partition_key(&mut self, key: &PartitionKey) {
        self.byte(PARTITION_KEY);
        self.byte(match key.strategy {
            PartitionStrategy::Range if !key.unpadded.is_empty() => 3,
            PartitionStrategy::Range => 0,
            PartitionStrategy::List => 1,
            PartitionStrategy::Hash => 2,
        });
        self.list(&key.parts, |w, part| match part {
            IndexKeyKind::Column(id) => {
                w.flag(false);
                w.uint(u64::from(*id));
            }
            IndexKeyKind::Expression(text, ty) => {
                w.flag(true);
                w.text(text);
                w.column_type(*ty);
            }
        });
        if !key.unpadded.is_empty() {
            self.list(&key.unpadded, |w, at| w.uint(u64::from(*at)));
        }
    }

    fn partition_bound(&mut self, bound: &PartitionBound) -> Result<()> {
        self.byte(PARTITION_BOUND);
        self.list(&bound.types, |w, ty| w.column_type(*ty));
        match &bound.values {
            PartitionValues::Default => self.byte(0),
            PartitionValues::List(values) => {
                self.byte(1);
                self.uint(values.len() as u64);
                for (value, ty) in values.iter().zip(bound.types.iter().cycle()) {
                    self.datum(&written_bound(value, *ty), ty.ty)?;
                }
            }
            PartitionValues::Range(from, to) => {
                self.byte(2);
                for (end, ty) in from.iter().chain(to).zip(bound.types.iter().cycle()) {
                    match end {
                        RangeEnd::Value(value) => self.datum(&written_bound(value, *ty), ty.ty)?,
                        unbounded => {
                            self.datum(&Datum::Null, ty.ty)?;
                            self.flag(*unbounded == RangeEnd::Max);
                        }
                    }
                }
            }
            PartitionValues::Hash { modulus, remainder } => {
                self.byte(3);
                self.uint(u64::from(*modulus));
                self.uint(u64::from(*remainder));
            }
        }
        Ok(())
    }
}

impl Reader<'_> {
    /// Reads the section with this tag into the table.
    pub fn table_section(&mut self, tag: u8, table: &mut TableDescriptor) -> Result<()> {
        let family = &mut table.inheritance;
        match tag {
            EXCLUSION => {
                let (id, operators) = (self.small()?, self.list(|r| r.text())?);
                let index = table.indexes.iter_mut().find(|i| i.id == id && i.keys.len() == operators.len());
                let index =
                    index.ok_or_else(|| corrupt("descriptor has the operators of an unknown index"))?;
                index.method.exclusion = operators;
            }
            INDEX_METHOD => {
                let id = self.small()?;
                let found = table.indexes.iter_mut().enumerate().find(|(_, index)| index.id == id);
                let (at, index) =
                    found.ok_or_else(|| corrupt("descriptor has the method of an unknown index"))?;
                index.method = self.index_method()?;
                let is_plain = at > 0 && !index.unique && index.include.is_empty() && index.buckets.is_none();
                if index.cells().is_some() && !is_plain {
                    return Err(corrupt("descriptor has an invalid vector index"));
                }
            }
            INHERITANCE => {
                family.parents = self.list(|r| r.id())?;
                family.children = self.list(|r| r.id())?;
                family.inherited_checks = self.list(|r| r.id())?;
                family.private_checks = self.list(|r| r.id())?;
                family.inherited_columns = self.list(|r| r.small())?;
                family.links = self.list(|r| Ok((r.id()?, r.id()?)))?;
            }
            PARTITION_KEY => {
                use PartitionStrategy::{Hash, List, Range};
                let (strategy, has_unpadded) =
                    self.choice(&[(Range, false), (List, false), (Hash, false), (Range, true)])?;
                let parts = self.list(|r| match r.flag()? {
                    false => Ok(IndexKeyKind::Column(r.small()?)),
                    true => Ok(IndexKeyKind::Expression(r.text()?, r.column_type()?)),
                })?;
                let unpadded = if has_unpadded { self.list(|r| r.small())? } else { Vec::new() };
                family.key =
                    Some(PartitionKey { strategy, parts, collations: KeyCollations::default(), unpadded });
            }
            PARTITION_BOUND => family.bound = Some(self.partition_bound()?),
            _ => {
                let (query, search_path) = (self.text()?, self.list(|r| r.text())?);
                table.materialized = Some(Materialized { query, search_path, is_populated: self.flag()? });
            }
        }
        Ok(())
    }

    fn index_method(&mut self) -> Result<IndexMethod> {
        let name = self.text()?;
        let entries = self.choice(&[
            IndexEntries::Ordered,
            IndexEntries::Inverted,
            IndexEntries::None,
            IndexEntries::Exclusion,
            IndexEntries::Cells,
        ])?;
        let classes = self.list(|r| r.text())?;
        let parameters = if is_vector_method(&name) { self.pairs()? } else { Vec::new() };
        let cells = if entries == IndexEntries::Cells { Some(self.vector_cells()?) } else { None };
        Ok(IndexMethod { name, entries, classes, parameters, cells, ..IndexMethod::default() })
    }

    fn vector_cells(&mut self) -> Result<VectorCells> {
        let codebook = Codebook::decode(self.bytes()?);
        let codebook = Arc::new(codebook.ok_or_else(|| corrupt("descriptor has an invalid codebook"))?);
        Ok(VectorCells { codebook, trained_rows: self.uint()?, budget: self.small()? })
    }

    fn choice<T: Copy>(&mut self, all: &[T]) -> Result<T> {
        let at = self.byte()?;
        all.get(usize::from(at))
            .copied()
            .ok_or_else(|| corrupt(format!("descriptor has unknown variant {at}")))
    }

    fn partition_bound(&mut self) -> Result<PartitionBound> {
        let types = self.list(|r| r.column_type())?;
        let first = *types.first().ok_or_else(|| corrupt("descriptor has a bound without a key"))?;
        let ends = |r: &mut Self| {
            let end = |ty: &datum::ColumnType| match r.datum(ty.ty)? {
                Datum::Null => Ok(if r.flag()? { RangeEnd::Max } else { RangeEnd::Min }),
                value => compared_bound(value, *ty).map(RangeEnd::Value),
            };
            types.iter().map(end).collect::<Result<Vec<RangeEnd>>>()
        };
        let values = match self.byte()? {
            0 => PartitionValues::Default,
            1 => PartitionValues::List(self.list(|r| compared_bound(r.datum(first.ty)?, first))?),
            2 => PartitionValues::Range(ends(self)?, ends(self)?),
            3 => PartitionValues::Hash { modulus: self.small()?, remainder: self.small()? },
            other => return Err(corrupt(format!("descriptor has unknown partition bound {other}"))),
        };
        Ok(PartitionBound { types, values })
    }
}

#[cfg(test)]
mod tests {
    use vector_codes::{Codebook, Metric};

    use crate::descriptor::*;
    use crate::encoding::{decode, encode};
    use crate::testing::table;

    #[test]
    fn the_cells_of_a_vector_index_keep_their_bytes() {
        let mut table = table();
        let plain = IndexDescriptor { id: 2, unique: false, primary: false, ..table.indexes[0].clone() };
        table.indexes.push(IndexDescriptor { include: Vec::new(), ..plain });
        let without_method = encode(&Descriptor::Table(table.clone().into())).unwrap();
        let codebook = Codebook::untrained(Metric::Cosine, 3).unwrap().into();
        let method = &mut table.indexes[1].method;
        (method.name, method.parameters) = ("hnsw".into(), vec![("m".into(), "8".into())]);
        method.set_cells(Some(VectorCells { codebook, trained_rows: 300, budget: 7 }));
        let bytes = encode(&Descriptor::Table(table.clone().into())).unwrap();

        let head = b"\x0a\x02\x04hnsw\x04\x00\x01\x01m\x018";
        // Its length, format, metric, dimensions, groups, and the length of a vector.
        let codebook = b"\x94\x03\x01\x02\x03\x00\x01\x00\x00\x00\x80\x3f";
        let (origin, centres) = ([0; 4 * 64], [0; 2 * (4 + 64)]);
        let section = [&head[..], &codebook[..], &origin, &[1, 0], &centres, &[0xac, 0x02, 7]].concat();
        let at = bytes.windows(section.len()).position(|part| part == section).unwrap();
        assert_eq!([&bytes[..at], &bytes[at + section.len()..]].concat(), without_method);
        let Descriptor::Table(read) = decode(&bytes).unwrap() else { panic!("it is a table") };
        assert_eq!(read.indexes[1].method, table.indexes[1].method);

        table.indexes[1].unique = true;
        assert!(decode(&encode(&Descriptor::Table(table.into())).unwrap()).is_err());
    }
}
