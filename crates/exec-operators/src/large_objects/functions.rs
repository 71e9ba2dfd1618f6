//! The lo_* functions, loread and lowrite.

use std::sync::Arc;

use catalog::DescriptorId;
use catalog::access::Privileges;
use datum::error::sqlstate;
use datum::{Datum, Error, Result};
use exec_state::basics::api::void;
use exec_state::basics::error::out_of_memory;
use exec_state::session::read_only;
use exec_state::transaction::large_object_store::{Metadata, PRIVILEGES, SIZE_MAX, Store};
use exec_state::transaction::open_objects::OpenObject;
use exec_state::transaction::{ReadsAt, Tx};
use proto::BoxFuture;

use crate::Cx;

/// The bits in the mode of lo_open.
const INV_WRITE: i64 = 0x20000;
const INV_READ: i64 = 0x40000;

/// The greatest size of a bytea.
const READ_MAX: u64 = (1 << 30) - 5;

/// New OIDs are recorded for a replay as the values of a sequence with this id, which is that of pg_largeobject.
const NEW_OIDS: DescriptorId = DescriptorId(2613);

/// The functions that only read. Under snapshot isolation they cause no conflict, like any query.
const READERS: [&str; 6] = ["lo_get", "lo_open", "loread", "lo_lseek", "lo_lseek64", "obj_description"];

/// Makes the call that an expression waits for, and records its result for the next evaluation of the row.
pub(crate) fn call<'a>(cx: &'a mut Cx<'_>) -> BoxFuture<'a, Result<()>> {
    Box::pin(async move {
        let recorded = cx.session().recorded.clone();
        let (call, _) = recorded.take_pending_call().unwrap_or_default();
        let (name, args) = call.split_first().ok_or_else(|| Error::internal("no call is pending"))?;
        let (function, guards) = (name.as_str().unwrap_or_default(), cx.tx.txn().guard_mark());
        let result = Call { cx: &mut *cx, name: function, args }.run().await;
        if READERS.contains(&function) && cx.tx.txn().reads_kept_snapshot() {
            cx.tx.forget_guards(guards);
        }
        let result = result?;
        recorded.note_called(name.clone(), Arc::from([result]));
        Ok(())
    })
}

struct Call<'a, 'e> {
    cx: &'a mut Cx<'e>,
    name: &'a str,
    args: &'a [Datum],
}

fn invalid(message: String) -> Error {
    Error::new(sqlstate::INVALID_PARAMETER_VALUE, message)
}

/// A position in an object. `what` names it in the error.
fn position(value: i64, what: &str) -> Result<u64> {
    let valid = u64::try_from(value).ok().filter(|value| *value <= SIZE_MAX);
    valid.ok_or_else(|| invalid(format!("invalid large object {what} target: {value}")))
}

impl<'a> Call<'a, '_> {
    fn number(&self, at: usize) -> i64 {
        self.args.get(at).and_then(Datum::as_i64).unwrap_or(0)
    }

    fn oid(&self) -> u32 {
        self.number(0) as u32
    }

    fn bytes(&self) -> &'a [u8] {
        match self.args.last() {
            Some(Datum::Bytea(bytes)) => bytes,
            _ => &[],
        }
    }

    fn store(&mut self) -> Store<'_> {
        let session = self.cx.session();
        let storage = session.catalog.snapshot.large_object_storage(session.shared.database);
        Store { storage, tx: &mut self.cx.tx }
    }

    /// The object whose descriptor is the first argument.
    fn descriptor(&mut self) -> Result<&mut OpenObject> {
        let descriptor = self.number(0);
        self.cx.tx.open_objects.get(descriptor)
    }

    async fn run(&mut self) -> Result<Datum> {
        match self.name {
            "lo_creat" => self.create(0, &[]).await,
            "lo_create" | "lo_from_bytea" => self.create(self.oid(), self.bytes()).await,
            "lo_unlink" => self.unlink().await,
            "lo_get" => self.get().await,
            "lo_put" => self.put().await,
            "lo_open" => self.open().await,
            "lo_close" => {
                let descriptor = self.number(0);
                self.cx.tx.open_objects.close(descriptor).map(|()| Datum::Int4(0))
            }
            "loread" => self.read_next().await,
            "lowrite" => self.write_next().await,
            "lo_lseek" | "lo_lseek64" => self.seek().await,
            "lo_tell" | "lo_tell64" => self.tell(),
            "lo_truncate" | "lo_truncate64" => self.truncate().await,
            "obj_description" => {
                let oid = self.oid();
                let comment = self.store().comment(oid).await?;
                Ok(comment.map_or(Datum::Null, |text| Datum::text(String::from_utf8_lossy(&text))))
            }
            name => Err(Error::internal(format!("{name} is no function on large objects"))),
        }
    }

    /// Also makes the transaction conflict with a drop of its database or of its roles, which would not see its objects.
    fn check_writable(&mut self) -> Result<()> {
        let session = self.cx.session();
        if session.shared.is_read_only() {
            return Err(read_only::refused(&format!("{}()", self.name)));
        }
        let user = &session.rights.user;
        let ids = user.roles.iter().copied().chain([user.role.id, session.shared.database]);
        let reads: Vec<_> = ids.map(|id| (id, 0)).collect();
        self.cx.tx.add_table_reads(&reads);
        Ok(())
    }

    fn checks_privileges(&self) -> bool {
        let session = self.cx.session();
        let compatible = || session.shared.change_settings(|settings| settings.get("lo_compat_privileges"));
        !session.rights.user.unrestricted && compatible().as_deref() != Some("on")
    }

    /// The object that the first argument names, if the current user has these privileges on it.
    async fn allowed(&mut self, needed: Privileges) -> Result<Metadata> {
        let (oid, session) = (self.oid(), self.cx.session().clone());
        let object = self.store().get(oid).await?;
        if !self.checks_privileges() {
            return Ok(object);
        }
        let user = &session.rights.user;
        let allows = |object: &Metadata| object.effective_acl().of(&user.roles).0.has(needed);
        let mut is_allowed = allows(&object) && session.rights.was_allowed(&object.effective_acl(), needed);
        if is_allowed && (session.is_as_of || session.shared.imported_snapshot().is_some()) {
            // A read of the past needs the privileges of the present too.
            let mut tx = Tx::begin(&self.cx.node.catalog, &self.cx.state.memory, None, ReadsAt::Now).await?;
            let storage = tx.catalog.large_object_storage(session.shared.database);
            let present = Store { tx: &mut tx, storage }.find(oid).await?;
            tx.commit_read_only();
            is_allowed = present.as_ref().map_or(user.has_role(object.owner), allows);
        }
        if is_allowed { Ok(object) } else { Err(object.denied()) }
    }

    /// An OID that no object has. A replay gets the same one: the client may have seen it.
    async fn free_oid(&mut self) -> Result<u32> {
        let recorded = self.cx.session().recorded.nested();
        loop {
            let oid = match recorded.next(NEW_OIDS, || None) {
                Some(known) => known as u32,
                None => {
                    let new = self.cx.node.catalog.next_id().await?;
                    recorded.next(NEW_OIDS, || Some(new.into()));
                    new
                }
            };
            recorded.row_done();
            if self.store().find(oid).await?.is_none() {
                return Ok(oid);
            }
            self.cx.yield_point().await?;
        }
    }

    /// `wanted`: the OID, or 0 for any.
    async fn create(&mut self, wanted: u32, bytes: &[u8]) -> Result<Datum> {
        self.check_writable()?;
        if wanted != 0 && self.store().find(wanted).await?.is_some() {
            let index = "pg_largeobject_metadata_oid_index";
            let message = format!("duplicate key value violates unique constraint \"{index}\"");
            return Err(Error::new(sqlstate::UNIQUE_VIOLATION, message)
                .detail(format!("Key (oid)=({wanted}) already exists."))
                .table("pg_catalog", "pg_largeobject_metadata")
                .constraint(index));
        }
        let oid = if wanted == 0 { self.free_oid().await? } else { wanted };
        let mut object = Metadata { oid, owner: self.cx.session().rights.user.role.id, size: 0, acl: None };
        self.store().put(&object)?;
        self.write(&mut object, 0, bytes).await?;
        Ok(Datum::Oid(oid))
    }

    async fn unlink(&mut self) -> Result<Datum> {
        self.check_writable()?;
        let object = self.allowed(Privileges::NONE).await?;
        if self.checks_privileges() && !self.cx.session().rights.user.has_role(object.owner) {
            return Err(object.not_owned());
        }
        self.cx.tx.open_objects.close_where(|open| open.oid == object.oid);
        self.store().unlink(&object).await?;
        Ok(Datum::Int4(1))
    }

    async fn read(&mut self, object: &Metadata, start: u64, length: u64) -> Result<Vec<u8>> {
        let length = length.min(object.size.saturating_sub(start));
        if length > READ_MAX {
            return Err(Error::new(
                sqlstate::PROGRAM_LIMIT_EXCEEDED,
                "large object read request is too large",
            ));
        }
        let _memory = self.cx.state.memory.reserve(length).map_err(out_of_memory)?;
        self.store().read(object.oid, start, start + length).await
    }

    async fn write(&mut self, object: &mut Metadata, start: u64, bytes: &[u8]) -> Result<()> {
        if start + bytes.len() as u64 > SIZE_MAX {
            return Err(invalid(format!("invalid large object write request size: {}", bytes.len())));
        }
        self.store().write(object, start, bytes).await
    }

    async fn get(&mut self) -> Result<Datum> {
        let length = match self.args.get(2) {
            Some(_) => u64::try_from(self.number(2))
                .map_err(|_| invalid("requested length cannot be negative".to_owned()))?,
            None => SIZE_MAX,
        };
        let object = self.allowed(Privileges::SELECT).await?;
        self.read(&object, position(self.number(1), "seek")?, length).await.map(Datum::bytea)
    }

    async fn put(&mut self) -> Result<Datum> {
        self.check_writable()?;
        let mut object = self.allowed(PRIVILEGES).await?;
        self.write(&mut object, position(self.number(1), "seek")?, self.bytes()).await?;
        Ok(void())
    }

    /// Privileges are checked only here, not when the descriptor is used.
    async fn open(&mut self) -> Result<Datum> {
        let mode = self.number(1);
        if mode & (INV_READ | INV_WRITE) == 0 {
            return Err(invalid(format!("invalid flags for opening a large object: {mode}")));
        }
        let is_writable = mode & INV_WRITE != 0;
        let oid = self.allowed(if is_writable { PRIVILEGES } else { Privileges::SELECT }).await?.oid;
        let tx = self.cx.tx.tx();
        let object = OpenObject { oid, position: 0, is_writable, depth: tx.savepoints.len() };
        tx.open_objects.open(object).map(Datum::Int4)
    }

    /// The object of the descriptor, and the position in it.
    async fn opened(&mut self) -> Result<(Metadata, u64)> {
        let OpenObject { oid, position, .. } = *self.descriptor()?;
        Ok((self.store().get(oid).await?, position))
    }

    async fn opened_for_writing(&mut self) -> Result<(Metadata, u64)> {
        self.check_writable()?;
        if !self.descriptor()?.is_writable {
            let message = format!("large object descriptor {} was not opened for writing", self.number(0));
            return Err(Error::new(sqlstate::OBJECT_NOT_IN_PREREQUISITE_STATE, message));
        }
        self.opened().await
    }

    async fn read_next(&mut self) -> Result<Datum> {
        let (object, start) = self.opened().await?;
        let bytes = self.read(&object, start, self.number(1).max(0).cast_unsigned()).await?;
        self.descriptor()?.position += bytes.len() as u64;
        Ok(Datum::bytea(bytes))
    }

    async fn write_next(&mut self) -> Result<Datum> {
        let ((mut object, start), bytes) = (self.opened_for_writing().await?, self.bytes());
        self.write(&mut object, start, bytes).await?;
        self.descriptor()?.position += bytes.len() as u64;
        Ok(Datum::Int4(bytes.len() as i32))
    }

    async fn seek(&mut self) -> Result<Datum> {
        let current = self.descriptor()?.position;
        let base = match self.number(2) {
            0 => 0,
            1 => current,
            2 => self.opened().await?.0.size,
            whence => return Err(invalid(format!("invalid whence setting: {whence}"))),
        };
        let target = position(base.cast_signed().saturating_add(self.number(1)), "seek")?;
        self.descriptor()?.position = target;
        self.tell()
    }

    fn tell(&mut self) -> Result<Datum> {
        let position = self.descriptor()?.position.cast_signed();
        if self.name.ends_with("64") {
            return Ok(Datum::Int8(position));
        }
        i32::try_from(position).map(Datum::Int4).map_err(|_| {
            let (name, descriptor) = (self.name, self.number(0));
            let message = format!("{name} result out of range for large-object descriptor {descriptor}");
            Error::new(sqlstate::NUMERIC_VALUE_OUT_OF_RANGE, message)
        })
    }

    async fn truncate(&mut self) -> Result<Datum> {
        let (mut object, _) = self.opened_for_writing().await?;
        let size = position(self.number(1), "truncation")?;
        self.store().truncate(&mut object, size).await?;
        Ok(Datum::Int4(0))
    }
}
