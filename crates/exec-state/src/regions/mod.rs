//! What a node knows about the regions of databases (docs/internals/regional-rows.md).

mod fresh_values;
mod placing;
mod show;
mod survey;

pub use self::fresh_values::FreshValues;
pub use self::placing::keep_abandoned_places;
pub(crate) use self::placing::release_former_places;
pub use self::placing::{PendingPlaces, former_places};
pub use self::show::columns;
