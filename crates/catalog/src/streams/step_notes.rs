//! The [notes](super::notes) for those steps of a transaction that are no changes of rows. Since cluster version 7.

use base::encoding::{put_u32, take, take_u32};
use base::{Key, TxnId};
use datum::Result;

use super::notes::{PartOf, unknown};
use crate::{Descriptor, DescriptorId, encoding};

/// A transaction with DDL is about to change the rows of a table.
#[derive(Debug, PartialEq)]
pub struct CatalogNote {
    /// That table.
    pub table: DescriptorId,
    /// What the transaction has written or (`None`) removed since its last note of this kind.
    pub descriptors: Vec<(DescriptorId, Option<Descriptor>)>,
}

/// One TRUNCATE statement.
#[derive(Debug, PartialEq, Eq)]
pub struct TruncateNote {
    /// In the order of the statement.
    pub tables: Vec<DescriptorId>,
    /// CASCADE.
    pub cascade: bool,
    /// RESTART IDENTITY.
    pub restart_identity: bool,
}

impl CatalogNote {
    /// The keys to delete.
    ///
    /// # Errors
    /// If a descriptor cannot be encoded.
    pub fn keys(&self, database: DescriptorId, txn: TxnId, step: u64) -> Result<Vec<Key>> {
        let mut bytes = self.table.0.to_be_bytes().to_vec();
        for (id, descriptor) in &self.descriptors {
            let encoded = descriptor.as_ref().map(encoding::encode).transpose()?.unwrap_or_default();
            put_u32(&mut bytes, id.0);
            put_u32(&mut bytes, encoded.len() as u32);
            bytes.extend(encoded);
        }
        Ok(PartOf::Catalog.keys(database, txn, step, &bytes))
    }

    /// The note with these parts.
    ///
    /// # Errors
    /// XX001 if they are none.
    pub fn decode(mut bytes: &[u8]) -> Result<CatalogNote> {
        let table = take_id(&mut bytes)?;
        let mut descriptors = Vec::new();
        while !bytes.is_empty() {
            let id = take_id(&mut bytes)?;
            let length = take_u32(&mut bytes).map_err(|_| unknown())? as usize;
            let encoded = take(&mut bytes, length).map_err(|_| unknown())?;
            descriptors.push((id, (length > 0).then(|| encoding::decode(encoded)).transpose()?));
        }
        Ok(CatalogNote { table, descriptors })
    }
}

impl TruncateNote {
    /// The keys to delete.
    pub fn keys(&self, database: DescriptorId, txn: TxnId, step: u64) -> Vec<Key> {
        let mut bytes = vec![u8::from(self.cascade) | (u8::from(self.restart_identity) << 1)];
        self.tables.iter().for_each(|table| put_u32(&mut bytes, table.0));
        PartOf::Truncate.keys(database, txn, step, &bytes)
    }

    /// The note with these parts.
    ///
    /// # Errors
    /// XX001 if they are none.
    pub fn decode(bytes: &[u8]) -> Result<TruncateNote> {
        let (flags, mut rest) = bytes.split_first().ok_or_else(unknown)?;
        let mut tables = Vec::new();
        while !rest.is_empty() {
            tables.push(take_id(&mut rest)?);
        }
        Ok(TruncateNote { tables, cascade: flags & 1 != 0, restart_identity: flags & 2 != 0 })
    }
}

fn take_id(bytes: &mut &[u8]) -> Result<DescriptorId> {
    take_u32(bytes).map(DescriptorId).map_err(|_| unknown())
}

#[cfg(test)]
mod tests {
    use super::*;

    const DATABASE: DescriptorId = DescriptorId(5);

    /// The key of the first part of step 0 of transaction 0.
    fn key(tag: u8, bytes: &[u8]) -> Key {
        Key::from([b"\x02apn\0\0\0\x05".as_slice(), &[tag], &[0; 28], bytes].concat())
    }

    #[test]
    fn the_notes_of_steps_keep_their_bytes() {
        let table = DescriptorId(7);
        let truncate = TruncateNote { tables: vec![table], cascade: false, restart_identity: true };
        assert_eq!(truncate.keys(DATABASE, TxnId(0), 0), [key(b'e', b"\x02\0\0\0\x07")]);
        assert_eq!(TruncateNote::decode(b"\x02\0\0\0\x07"), Ok(truncate));

        let comment = Descriptor::Comment(table, "c".to_owned());
        let descriptors = vec![(DescriptorId(8), None), (DescriptorId(9), Some(comment))];
        let catalog = CatalogNote { table, descriptors };
        let bytes = b"\0\0\0\x07\0\0\0\x08\0\0\0\0\0\0\0\x09\0\0\0\x05\x01\x06\x07\x01c";
        assert_eq!(catalog.keys(DATABASE, TxnId(0), 0), Ok(vec![key(b'd', bytes)]));
        assert_eq!(CatalogNote::decode(bytes), Ok(catalog));
    }
}
