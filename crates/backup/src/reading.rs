//! Reads the catalog of a backup.

use backup_files::{Collection, Contents, Layer, LayerName};
use base::{Key, Span, Timestamp};
use catalog::backup::{Scope, snapshot_of};
use catalog::keys;
use datum::error::sqlstate;
use jobs::{Result, decode};
use restore::Source;
use serde::{Deserialize, Serialize};

use crate::Service;
use crate::error::{OrJobError as _, failed};

/// The ends of a path, from which any node finds it again.
#[derive(Clone, Serialize, Deserialize)]
pub struct PathEnds {
    pub full: LayerName,
    pub at: Timestamp,
}

impl PathEnds {
    pub async fn layers(&self, collection: &Collection) -> Result<Vec<Layer>> {
        let (path, _) = collection.path(Some(&self.full.path()), Some(self.at)).await.or_job_error()?;
        collection.layers(path).await.or_job_error()
    }
}

impl Service {
    /// Refuses a backup of a newer cluster version.
    pub(crate) fn require_version_of(&self, path: &[Layer]) -> Result<()> {
        let own = self.node().version.get().0;
        if let Some(version) =
            path.iter().map(|layer| layer.manifest.cluster_version).find(|version| *version > own)
        {
            let message =
                format!("the backup is of cluster version {version}, and this cluster has version {own}");
            return Err(failed(
                sqlstate::OBJECT_NOT_IN_PREREQUISITE_STATE,
                message,
                "Upgrade this cluster first.",
            ));
        }
        Ok(())
    }

    /// What a path has at a moment, without its rows.
    pub(crate) async fn source(
        &self,
        collection: &Collection,
        path: &[Layer],
        at: Timestamp,
    ) -> Result<Source> {
        self.require_version_of(path)?;
        let scope: Scope = decode(path.first().map_or(&[][..], |layer| &layer.manifest.scope))?;
        let descriptors = collection.merge(path, Contents::Catalog, &Span::all(), at).await.or_job_error()?;
        let catalog = snapshot_of(descriptors.all_rows().await.or_job_error()?)?;
        let system = Span::new(Key::MIN, keys::first_row());
        let system = collection.merge(path, Contents::Data, &system, at).await.or_job_error()?;
        Ok(Source {
            scope,
            catalog,
            system_keys: system.all_rows().await.or_job_error()?.into_iter().collect(),
        })
    }
}
