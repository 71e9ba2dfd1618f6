//! ALTER SUBSCRIPTION … REFRESH SEQUENCES.

use catalog::Relation;
use datum::{Datum, Type};
use exec::ReplicaSession;
use jobs::Result;

use super::Statement;
use crate::records::Subscription;
use crate::remote::could_not;

impl Statement<'_> {
    /// Advances each sequence to the publisher's of the same name. As `setval`, it takes effect at once.
    pub(super) async fn refresh_sequences(&mut self, subscription: &Subscription) -> Result<()> {
        let (catalog, database) = (self.caller.catalog.clone(), self.caller.database);
        let mut session =
            ReplicaSession::open(self.node, &catalog, database, self.caller.rights.user.role.id)?;
        let mut remote = self.connect(subscription).await?;
        let names = remote
            .sequences()
            .await
            .map_err(|error| could_not("list the sequences of the publisher", error))?;
        let mut count = 0;
        for name in names {
            let found = catalog
                .schema(database, &name.schema)
                .and_then(|schema| catalog.relation(schema.id, &name.name));
            let Some(Relation::Sequence(id)) = found else { continue };
            let Some(sequence) = catalog.sequence_by_id(id) else { continue };
            let state = remote.sequence_state(&name).await;
            let (last, is_called) =
                state.map_err(|error| could_not(&format!("read sequence \"{name}\""), error))?;
            // It never goes back, or it would give values again.
            let beyond = if sequence.increment > 0 { ">" } else { "<" };
            let statement = format!(
                "SELECT pg_catalog.setval({}::pg_catalog.regclass, $1, $2) FROM {} \
                 WHERE $1 {beyond} last_value OR $1 = last_value AND $2 AND NOT is_called",
                sequence.id.0,
                name.quoted()
            );
            session.begin().await?;
            let params = vec![(Type::Int8, Datum::Int8(last)), (Type::Bool, Datum::Bool(is_called))];
            count += session.run(&statement, params).await?.len();
            session.commit().await?;
        }
        remote.0.close().await;
        self.notice(format!("advanced {count} sequence{}", if count == 1 { "" } else { "s" }));
        Ok(())
    }
}
