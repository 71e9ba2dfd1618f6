//! [`ExternalConnections`]: what statements ask of the crate `external-connections`, which lies above this one.

use datum::Result;
use proto::BoxFuture;

use crate::services::backups::{IfExists, Secret};

/// Names for URLs. The session has checked the privileges. Each future may be dropped at any time.
pub trait ExternalConnections: Send + Sync {
    /// CREATE EXTERNAL CONNECTION. `false`: IF NOT EXISTS has found one.
    fn create_connection(
        &self,
        name: String,
        url: Secret,
        if_exists: IfExists,
    ) -> BoxFuture<'_, Result<bool>>;

    /// ALTER EXTERNAL CONNECTION.
    fn alter_connection(&self, name: String, url: Secret) -> BoxFuture<'_, Result<()>>;

    /// DROP EXTERNAL CONNECTION. 42704 if there is none.
    fn drop_connection(&self, name: String) -> BoxFuture<'_, Result<()>>;

    /// SHOW EXTERNAL CONNECTIONS.
    fn connections(&self) -> BoxFuture<'_, Result<Vec<Connection>>>;
}

/// A row of SHOW EXTERNAL CONNECTIONS.
#[derive(Clone, Debug)]
pub struct Connection {
    /// Its name.
    pub name: String,
    /// Its URL without secrets.
    pub url: String,
    /// Such as `s3`.
    pub kind: &'static str,
}
