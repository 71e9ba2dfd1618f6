//! ALTER … CONFIGURE ZONE. It changes only the catalog. The nodes read it from there, and move the ranges.

use base::version::Version;
use catalog::Descriptor;
use catalog::zone::ZoneConfig;
use datum::Result;
use exec_state::zones::object;
use sql::statement::{ZoneChange, ZoneOf};

use super::Ddl;

impl Ddl<'_> {
    pub(super) async fn configure_zone(&mut self, of: &ZoneOf, change: &ZoneChange) -> Result<()> {
        self.node.require_version(Version::PLACEMENT, "CONFIGURE ZONE")?;
        let of = object(self.catalog(), of)?;
        let old = self.catalog().zone_config(of).map(|(id, config)| (id, config.clone()));
        let mut config = ZoneConfig::default();
        if let ZoneChange::Set(settings) = change {
            // Only the new values are compared with the nodes: an older constraint may name nodes that are gone.
            let mut new = ZoneConfig::default();
            config = old.as_ref().map(|(_, config)| config.clone()).unwrap_or_default();
            for (name, value) in settings {
                new.set(name, value.as_deref())?;
                config.set(name, value.as_deref())?;
            }
            self.node.check_localities(&new).await?;
        }
        let before = self.tx.catalog.clone();
        match (old, config == ZoneConfig::default()) {
            (None, true) => return Ok(()),
            (Some((id, _)), true) => self.tx.remove(id)?,
            (old, false) => {
                let id = match old {
                    Some((id, _)) => id,
                    None => self.next_id().await?,
                };
                self.put(id, Descriptor::Zone(of, config.into()))?;
            }
        }
        // Other objects may inherit what has changed. A zone that stays the same is not checked: a cluster setting may
        // have put its maximum below its minimum.
        let (catalog, flags) = (self.catalog(), &self.node.default_zone());
        catalog.zone_configs().try_for_each(|(of, _)| {
            let zone = catalog.zone(of, flags, 0);
            if zone == before.zone(of, flags, 0) { Ok(()) } else { zone.check() }
        })
    }
}
