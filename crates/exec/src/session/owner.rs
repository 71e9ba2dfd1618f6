//! [`OwnerSession`]: a session without a client, in which a job runs statements as the owner of a table.

use std::sync::Arc;

use ::jobs::Saver;
use bytes::Bytes;
use catalog::{DescriptorId, RoleDescriptor, Snapshot, TableDescriptor};
use datum::error::sqlstate;
use datum::{Datum, Error, Result, Type};
use exec_state::basics::api::{ClientGone, Completion, Field, Format, Rows, Severity, Sink, Startup};
use exec_state::basics::error::{corrupt, from_txn};
use exec_state::node::Node;
use exec_state::session::SessionShared;
use exec_state::session::settings::Identity;
use proto::BoxFuture;

use super::Session;
use super::portal::{Portal, Prepared};
use super::run::Run;

/// A session of a table's owner, who need not be allowed to log in.
///
/// The node does not list it, so it neither counts against a limit of connections nor prevents DROP DATABASE. Nor does
/// the search for deadlocks see it: set `lock_timeout`. Its own statements are exempt from FORCE ROW LEVEL SECURITY, but
/// those of triggers are not.
pub struct OwnerSession(pub(super) Session);

impl OwnerSession {
    /// Opens a session with the stored settings of the owner and of the database, and then with these.
    ///
    /// # Errors
    /// 42704 if the owner is not a role, as for some tables of the first release.
    pub fn open(
        node: &Arc<Node>,
        catalog: &Snapshot,
        table: &TableDescriptor,
        settings: &[(&str, &str)],
    ) -> Result<OwnerSession> {
        let owner = catalog.role(&table.owner).ok_or_else(|| {
            Error::new(sqlstate::UNDEFINED_OBJECT, format!("role \"{}\" does not exist", table.owner))
                .hint("Give the table another owner.")
        })?;
        let mut session = OwnerSession::of_role(node, catalog, table.database, owner, settings)?;
        session.0.is_unforced = true;
        Ok(session)
    }

    /// The same for any role, and without the exemption.
    ///
    /// # Errors
    /// If the database does not exist, or a setting is invalid.
    pub fn of_role(
        node: &Arc<Node>,
        catalog: &Snapshot,
        database: DescriptorId,
        owner: &RoleDescriptor,
        settings: &[(&str, &str)],
    ) -> Result<OwnerSession> {
        let database = catalog.database_by_id(database);
        let database = database.ok_or_else(|| corrupt("the database of a job does not exist"))?;
        let given: Vec<_> =
            settings.iter().map(|&(name, value)| (name.to_owned(), value.to_owned())).collect();
        let mut settings = node.first_settings(catalog, database, owner.id, &given)?;
        settings.set_identity(Identity { session: owner.into(), role: None });
        let key = (node.background_pid(), 0);
        Ok(OwnerSession(Session::logged_in(node.clone(), &Startup::default(), key, database, settings)))
    }

    /// Runs one statement of a transaction block, and returns its rows.
    pub fn run<'a>(
        &'a mut self,
        text: &'a str,
        params: Vec<(Type, Datum)>,
    ) -> BoxFuture<'a, Result<Vec<Vec<Datum>>>> {
        Box::pin(async move {
            let (types, values): (Vec<_>, Vec<Datum>) =
                params.into_iter().map(|(ty, value)| (Some(ty), value)).unzip();
            let prepared = Prepared::new(sql::parse(text)?.pop(), types, text.to_owned());
            let mut portal = Portal::new(Arc::new(prepared), values.into(), Vec::new());
            let (run, mut sink) = (Run { commit: false, describe: false, max_rows: 0 }, RowSink(Vec::new()));
            self.0.note_query(text);
            self.0.execute_portal(&mut portal, run, &mut sink).await?;
            Ok(sink.0)
        })
    }

    /// Runs one statement as a transaction of its own.
    pub fn run_alone<'a>(&'a mut self, text: &'a str) -> BoxFuture<'a, Result<()>> {
        Box::pin(async move { self.0.simple(text, &mut RowSink(Vec::new())).await.map(drop) })
    }

    /// See [`Session::work_for`].
    pub fn work_for(&mut self, claim: Saver) {
        self.0.work_for(claim);
    }

    /// What other tasks may use of the session while it runs a statement.
    pub fn shared(&self) -> &Arc<SessionShared> {
        self.0.shared()
    }

    /// Commits the block together with a checkpoint of the job (J1), if its statements have used the table `written`
    /// and its catalog passes `holds`. Then the descriptors of `root` and of its descendants are the same at the commit.
    /// Returns whether it has committed. If not, the caller rolls back.
    pub fn commit_if<'a>(
        &'a mut self,
        (root, written): (DescriptorId, DescriptorId),
        holds: &'a (dyn Fn(&Snapshot) -> bool + Sync),
        saver: &'a Saver,
        checkpoint: Bytes,
    ) -> BoxFuture<'a, Result<bool>> {
        Box::pin(async move {
            // A replay would repeat the statements, but not what is done here.
            self.0.log.bar("a checkpoint of a job");
            let (tx, _) = self.0.parts()?;
            tx.follow_catalog().await?;
            if !tx.has_used(written) || !holds(&tx.catalog) {
                return Ok(false);
            }
            tx.add_table_reads(&[(root, 0)]);
            saver.save_in(tx.system_keys(), checkpoint).await.map_err(|error| from_txn(&error))?;
            self.run("COMMIT", Vec::new()).await.map(|_| true)
        })
    }

    /// Ends the transaction block, if there is one.
    pub fn rollback(&mut self) {
        self.0.rollback();
    }
}

/// Keeps the rows, and drops all else.
struct RowSink(Vec<Vec<Datum>>);

impl Sink for RowSink {
    fn fields(&mut self, _: &[Field], _: &[Format]) -> std::result::Result<(), ClientGone> {
        Ok(())
    }

    fn rows(&mut self, rows: &mut Rows<'_>) -> std::result::Result<(), ClientGone> {
        self.0.extend(rows.map(<[Datum]>::to_vec));
        Ok(())
    }

    fn complete(&mut self, _: &Completion) {}

    fn notice(&mut self, _: Severity, _: &Error) {}

    fn parameter(&mut self, _: &str, _: &str) {}

    fn notification(&mut self, _: i32, _: &str, _: &str) {}

    fn copy_in(&mut self, _: bool, _: usize) -> std::result::Result<(), ClientGone> {
        Err(ClientGone)
    }

    fn copy_out(&mut self, _: bool, _: usize) -> std::result::Result<(), ClientGone> {
        Err(ClientGone)
    }

    fn copy_rows(&mut self, _: &[u8], _: &[usize]) -> std::result::Result<(), ClientGone> {
        Err(ClientGone)
    }

    fn copy_done(&mut self) -> std::result::Result<(), ClientGone> {
        Err(ClientGone)
    }
}
