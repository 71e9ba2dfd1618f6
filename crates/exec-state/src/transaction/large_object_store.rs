//! [`Store`]: the keys and values of the large objects of a database.
//!
//! ```text
//!   03 <storage> 1 <oid>           01 · owner · size (8 bytes) · 00, or 01 and the items of the ACL
//!   03 <storage> 2 <oid> <page>    up to 2048 bytes. What a page lacks below the size reads as zeros
//!   03 <storage> 3 <oid>           the comment
//!   an item of the ACL              grantee · grantor · privileges and grant options (2 bytes each)
//! ```
//! Other numbers have four bytes. All are big endian.

use base::encoding::{put_u32, put_u64, take_u8, take_u32, take_u64};
use base::{Key, Span};
use bytes::Bytes;
use catalog::access::{Acl, AclItem, Privileges};
use catalog::{DescriptorId, corrupt, keys, layout};
use datum::error::sqlstate;
use datum::{Error, Result};
use proto::ScanRows;
use txn::{OwnWrites, Read, ScanOptions, ScanStream};

use crate::transaction::Tx;

/// The size of a page. Programs that read pg_largeobject expect this one.
const PAGE: u64 = 2048;

/// The greatest size of an object.
pub const SIZE_MAX: u64 = i32::MAX as u64 * PAGE;

/// The privileges that an object has.
pub const PRIVILEGES: Privileges = Privileges(Privileges::SELECT.0 | Privileges::UPDATE.0);

const FORMAT_VERSION: u8 = 1;

/// A kind of key.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Part {
    Metadata = 1,
    Pages = 2,
    Comment = 3,
}

impl Part {
    fn key(self, storage: u32, numbers: &[u32]) -> Key {
        let mut key = layout::index_prefix(storage, self as u32).to_vec();
        numbers.iter().for_each(|number| put_u32(&mut key, *number));
        Key::from(key)
    }

    /// The keys of one object, or of all.
    pub fn span(self, storage: u32, oid: Option<u32>) -> Span {
        Span::prefix(self.key(storage, oid.as_slice()))
    }
}

/// The OID in a key, and the number of the page or 0.
pub fn numbers(key: &Key) -> Result<(u32, u32)> {
    const PREFIX: usize = 9;
    let mut rest = key.as_bytes().get(PREFIX..).unwrap_or_default();
    let oid = take_u32(&mut rest).map_err(|_| damaged())?;
    Ok((oid, take_u32(&mut rest).unwrap_or(0)))
}

/// Whether a key of large objects has an owner and privileges as its value.
pub fn is_metadata(key: &Key) -> bool {
    key.as_bytes().get(5..9) == Some(&(Part::Metadata as u32).to_be_bytes()[..])
}

/// The next keys and values of a scan.
pub async fn next_entries(tx: &mut Tx, scan: &mut ScanStream) -> Result<Option<Vec<(Key, Bytes)>>> {
    match tx.next_page(scan).await? {
        Some(ScanRows::Raw(entries)) => Ok(Some(entries)),
        Some(ScanRows::Program(_)) => Err(Error::internal("a scan of large objects has a program")),
        None => Ok(None),
    }
}

fn damaged() -> Error {
    corrupt("a large object has an unknown format")
}

/// An object without its bytes.
pub struct Metadata {
    pub oid: u32,
    pub owner: DescriptorId,
    pub size: u64,
    /// `None` until the first GRANT or REVOKE.
    pub acl: Option<Acl>,
}

impl Metadata {
    /// The list that decides.
    pub fn effective_acl(&self) -> Acl {
        let (grantee, grantor) = (self.owner, self.owner);
        let own = AclItem { grantee, grantor, privileges: PRIVILEGES, grantable: Privileges::NONE };
        self.acl.clone().unwrap_or_else(|| Acl(vec![own]))
    }

    /// The error 42501 for a role without privileges.
    pub fn denied(&self) -> Error {
        crate::basics::error::denied(format!("permission denied for large object {}", self.oid))
    }

    /// The error 42501 for a role that does not own it.
    pub fn not_owned(&self) -> Error {
        crate::basics::error::denied(format!("must be owner of large object {}", self.oid))
    }

    pub fn encode(&self) -> Vec<u8> {
        let mut out = vec![FORMAT_VERSION];
        put_u32(&mut out, self.owner.0);
        put_u64(&mut out, self.size);
        out.push(u8::from(self.acl.is_some()));
        for item in self.acl.iter().flat_map(|acl| &acl.0) {
            put_u32(&mut out, item.grantee.0);
            put_u32(&mut out, item.grantor.0);
            put_u32(&mut out, (u32::from(item.privileges.0) << 16) | u32::from(item.grantable.0));
        }
        out
    }

    pub fn decode(oid: u32, value: &[u8]) -> Result<Metadata> {
        Metadata::take(oid, &mut &*value).ok_or_else(damaged)
    }

    fn take(oid: u32, rest: &mut &[u8]) -> Option<Metadata> {
        let role = |rest: &mut &[u8]| take_u32(rest).ok().map(DescriptorId);
        take_u8(rest).ok().filter(|version| *version == FORMAT_VERSION)?;
        let (owner, size) = (role(rest)?, take_u64(rest).ok().filter(|size| *size <= SIZE_MAX)?);
        let mut acl = (take_u8(rest).ok()? != 0).then(Acl::default);
        while !rest.is_empty() {
            let (grantee, grantor, bits) = (role(rest)?, role(rest)?, take_u32(rest).ok()?);
            let (privileges, grantable) = (Privileges((bits >> 16) as u16), Privileges(bits as u16));
            acl.as_mut()?.0.push(AclItem { grantee, grantor, privileges, grantable });
        }
        Some(Metadata { oid, owner, size, acl })
    }
}

/// The large objects of a database, as a transaction sees them with all of its own writes. It checks no privileges.
pub struct Store<'t> {
    pub tx: &'t mut Tx,
    /// [`catalog::DatabaseDescriptor::large_objects`].
    pub storage: u32,
}

impl Store<'_> {
    async fn value(&mut self, key: Key) -> Result<Option<Bytes>> {
        Ok(self.tx.get(&[key], Read::OwnData).await?.pop().flatten())
    }

    async fn visit(
        &mut self,
        span: Span,
        mut each: impl FnMut(Key, Bytes) -> Result<()> + Send,
    ) -> Result<()> {
        let options = ScanOptions { own_writes: OwnWrites::All, ..ScanOptions::default() };
        let mut scan = self.tx.scan(span, options);
        while let Some(entries) = next_entries(self.tx, &mut scan).await? {
            entries.into_iter().try_for_each(|(key, value)| each(key, value))?;
        }
        Ok(())
    }

    fn page_key(&self, oid: u32, page: u64) -> Key {
        // SIZE_MAX keeps the number in range.
        Part::Pages.key(self.storage, &[oid, page as u32])
    }

    /// All keys of all objects.
    pub fn span(&self) -> Span {
        keys::storage_span(self.storage)
    }

    pub async fn is_empty(&mut self) -> Result<bool> {
        Ok(!self.tx.has_keys_in(&[Part::Metadata.span(self.storage, None)]).await?)
    }

    pub async fn find(&mut self, oid: u32) -> Result<Option<Metadata>> {
        let value = self.value(Part::Metadata.key(self.storage, &[oid])).await?;
        value.map(|value| Metadata::decode(oid, &value)).transpose()
    }

    /// Returns 42704 if there is no such object.
    pub async fn get(&mut self, oid: u32) -> Result<Metadata> {
        let missing = || Error::new(sqlstate::UNDEFINED_OBJECT, format!("large object {oid} does not exist"));
        self.find(oid).await?.ok_or_else(missing)
    }

    /// The objects that a role owns, or whose lists name it. This reads the metadata of all objects.
    pub async fn of_role(&mut self, role: DescriptorId) -> Result<Vec<Metadata>> {
        let mut found = Vec::new();
        self.visit(Part::Metadata.span(self.storage, None), |key, value| {
            let object = Metadata::decode(numbers(&key)?.0, &value)?;
            if object.owner == role || object.acl.as_ref().is_some_and(|acl| acl.names(role)) {
                found.push(object);
            }
            Ok(())
        })
        .await?;
        Ok(found)
    }

    pub fn put(&mut self, object: &Metadata) -> Result<()> {
        self.tx.put(Part::Metadata.key(self.storage, &[object.oid]), object.encode())
    }

    pub async fn comment(&mut self, oid: u32) -> Result<Option<Bytes>> {
        self.value(Part::Comment.key(self.storage, &[oid])).await
    }

    pub fn set_comment(&mut self, oid: u32, text: Option<&str>) -> Result<()> {
        let key = Part::Comment.key(self.storage, &[oid]);
        match text {
            Some(text) => self.tx.put(key, text.as_bytes().to_vec()),
            None => self.tx.delete(key),
        }
    }

    pub async fn unlink(&mut self, object: &Metadata) -> Result<()> {
        if object.size > 0 {
            self.delete_pages(object.oid, 0).await?;
        }
        self.set_comment(object.oid, None)?;
        self.tx.delete(Part::Metadata.key(self.storage, &[object.oid]))
    }

    async fn delete_pages(&mut self, oid: u32, first: u64) -> Result<()> {
        let span = Span::new(self.page_key(oid, first), Part::Pages.key(self.storage, &[oid]).prefix_end());
        let mut pages = Vec::new();
        // A key would keep the whole response in memory.
        self.visit(span, |key, _| numbers(&key).map(|(_, page)| pages.push(page))).await?;
        pages.into_iter().try_for_each(|page| self.tx.delete(self.page_key(oid, page.into())))
    }

    /// The bytes from `start` to `end`, which is not above the size.
    pub async fn read(&mut self, oid: u32, start: u64, end: u64) -> Result<Vec<u8>> {
        if start >= end {
            return Ok(Vec::new());
        }
        let mut out = vec![0; (end - start) as usize];
        let span = Span::new(self.page_key(oid, start / PAGE), self.page_key(oid, end.div_ceil(PAGE)));
        self.visit(span, |key, page| {
            copy_overlap((u64::from(numbers(&key)?.1) * PAGE, &page), (start, &mut out));
            Ok(())
        })
        .await?;
        Ok(out)
    }

    /// Writes bytes that end at [`SIZE_MAX`] at most.
    pub async fn write(&mut self, object: &mut Metadata, start: u64, bytes: &[u8]) -> Result<()> {
        if bytes.is_empty() {
            return Ok(());
        }
        let end = start + bytes.len() as u64;
        for number in start / PAGE..end.div_ceil(PAGE) {
            let (key, first) = (self.page_key(object.oid, number), number * PAGE);
            let is_replaced = first >= object.size || (start <= first && first + PAGE <= end);
            let old = if is_replaced { None } else { self.value(key.clone()).await? };
            let mut page = old.map(|old| old.to_vec()).unwrap_or_default();
            page.resize(page.len().max((end - first).min(PAGE) as usize), 0);
            copy_overlap((start, bytes), (first, &mut page));
            self.tx.put(key, page)?;
        }
        if end <= object.size {
            return Ok(());
        }
        object.size = end;
        self.put(object)
    }

    /// Cuts an object, or extends it with zeros.
    pub async fn truncate(&mut self, object: &mut Metadata, size: u64) -> Result<()> {
        if size < object.size {
            self.delete_pages(object.oid, size.div_ceil(PAGE)).await?;
            let (last, kept) = (self.page_key(object.oid, size / PAGE), (size % PAGE) as usize);
            if let Some(page) = self.value(last.clone()).await?.filter(|page| page.len() > kept) {
                self.tx.put(last, page.slice(..kept))?;
            }
        }
        object.size = size;
        self.put(object)
    }
}

/// Copies the bytes that two pieces of an object have in common. Each comes with its position in the object.
fn copy_overlap((from_start, from): (u64, &[u8]), (to_start, to): (u64, &mut [u8])) {
    let start = from_start.max(to_start);
    let from = from.get((start - from_start) as usize..).unwrap_or_default();
    let to = to.get_mut((start - to_start) as usize..).unwrap_or_default();
    let length = from.len().min(to.len());
    to[..length].copy_from_slice(&from[..length]);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn metadata_keeps_its_format() {
        let mut object = Metadata { oid: 7, owner: DescriptorId(10), size: 258, acl: None };
        assert_eq!(object.encode(), [1, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0, 1, 2, 0]);
        object.acl = Some(object.effective_acl());
        let bytes = object.encode();
        assert_eq!(bytes[13..], [1, 0, 0, 0, 10, 0, 0, 0, 10, 0, 6, 0, 0]);
        assert_eq!(Metadata::decode(7, &bytes).unwrap().acl, object.acl);
        assert!(Metadata::decode(7, &bytes[..bytes.len() - 1]).is_err());
    }
}
