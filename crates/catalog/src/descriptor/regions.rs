//! [`DatabaseRegions`]: the regions of a database. [`Locality`]: in which of them a table has its rows.

use datum::error::sqlstate;
use datum::regions::RegionSet;
use datum::{Error, Result};
use sql_eval::deparse::quote_name;

use super::{ColumnId, DescriptorId, ForeignKeyDescriptor, TableDescriptor};
use crate::{RegionPlace, Snapshot};

/// The enum type whose values are the regions of its database. It has CockroachDB's name.
pub const REGION_TYPE: &str = "crdb_internal_region";
/// The hidden column with the region of a row.
pub const REGION_COLUMN: &str = "crdb_region";

/// The option of a table that names its [`TableDescriptor::home_key`].
pub const INFER_REGION: &str = "infer_rbr_region_col_using_constraint";

/// The option of a table that stands for the clause LOCALITY, so that pg_dump keeps it.
pub const LOCALITY: &str = "locality";
/// The option with the region of REGIONAL BY TABLE IN.
pub const LOCALITY_REGION: &str = "locality_region";
/// The option with the column of REGIONAL BY ROW AS.
pub const LOCALITY_COLUMN: &str = "locality_column";
/// A value of [`LOCALITY`].
pub const GLOBAL_LOCALITY: &str = "global";
/// A value of [`LOCALITY`].
pub const BY_TABLE_LOCALITY: &str = "regional by table";
/// A value of [`LOCALITY`].
pub const BY_ROW_LOCALITY: &str = "regional by row";

/// Whether it is one of these options.
pub fn is_locality_option(name: &str) -> bool {
    [LOCALITY, LOCALITY_REGION, LOCALITY_COLUMN].contains(&name)
}

/// The regions of a database, and what its data must survive.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DatabaseRegions {
    /// Its regions, in the order in which they were added.
    pub regions: Vec<Region>,
    /// Former regions. Their places keep old versions of rows, which should stay where they are.
    pub dropped: Vec<Region>,
    /// The number of the primary region.
    pub primary: u16,
    /// SURVIVE REGION FAILURE
    pub survives_region: bool,
    /// PLACEMENT RESTRICTED
    pub is_restricted: bool,
    /// Its [`REGION_TYPE`].
    pub enum_type: DescriptorId,
}

/// A region of a database.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Region {
    /// What stands for it in keys: less than [`datum::regions::REGIONS_MAX`].
    pub number: u16,
    /// The value of `region` in the locality of its nodes.
    pub name: String,
}

/// Where a table has its rows. Apart from the set of regions, it changes only together with the table's storage.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Locality {
    /// REGIONAL BY TABLE IN PRIMARY REGION
    Primary,
    /// REGIONAL BY TABLE IN the region with this number.
    Region(u16),
    /// GLOBAL
    Global,
    /// REGIONAL BY ROW
    Rows {
        /// The column with the region of each row.
        column: ColumnId,
        /// The regions of the database. Each table has this copy, so that its users validate it (MR13).
        regions: RegionSet,
    },
}

impl DatabaseRegions {
    /// The region with this name.
    pub fn named(&self, name: &str) -> Option<&Region> {
        self.regions.iter().find(|region| region.name == name)
    }

    /// The number of the region with this name.
    ///
    /// # Errors
    /// 42704 if the database lacks it.
    pub fn number_of(&self, name: &str) -> Result<u16> {
        self.named(name).map(|region| region.number).ok_or_else(|| {
            Error::new(
                sqlstate::UNDEFINED_OBJECT,
                format!("region \"{name}\" has not been added to the database"),
            )
            .hint(format!("The regions of the database are: {}.", self.names().join(", ")))
        })
    }

    /// The name of a present or former region; empty if none has this number.
    pub fn name_of(&self, number: u16) -> &str {
        let mut all = self.regions.iter().chain(&self.dropped);
        all.find(|region| region.number == number).map_or("", |region| region.name.as_str())
    }

    /// The names of its regions.
    pub fn names(&self) -> Vec<&str> {
        self.regions.iter().map(|region| region.name.as_str()).collect()
    }

    /// The numbers of its regions.
    pub fn numbers(&self) -> RegionSet {
        RegionSet(self.regions.iter().fold(0, |bits, region| bits | (1_u32 << region.number)))
    }

    /// The region of a node, or the primary one if the database lacks that.
    pub fn nearest(&self, node_region: Option<&str>) -> u16 {
        node_region.and_then(|name| self.named(name)).map_or(self.primary, |region| region.number)
    }

    /// Its places, without those of former regions.
    pub fn places(&self) -> Vec<RegionPlace> {
        let regional = self.regions.iter().flat_map(|region| RegionPlace::of_region(region.number));
        regional.chain([RegionPlace::Primary, RegionPlace::Global]).collect()
    }

    /// The region that has the leases of a place.
    pub fn home_of(&self, place: RegionPlace) -> u16 {
        match place {
            RegionPlace::Rows(region) | RegionPlace::Tables(region) => region,
            RegionPlace::Primary | RegionPlace::Global => self.primary,
        }
    }
}

impl Locality {
    /// The place of the table, or the first one of its group.
    pub(crate) fn first_place(self) -> RegionPlace {
        match self {
            Locality::Primary => RegionPlace::Primary,
            Locality::Region(region) => RegionPlace::Tables(region),
            Locality::Global => RegionPlace::Global,
            Locality::Rows { .. } => RegionPlace::Rows(0),
        }
    }

    /// The places that can have rows of the table.
    pub fn places(self) -> Vec<RegionPlace> {
        match self {
            Locality::Rows { regions, .. } => regions.iter().map(RegionPlace::Rows).collect(),
            _ => vec![self.first_place()],
        }
    }
}

impl Region {
    /// The stored form of its value in [`REGION_TYPE`]. It is the inverse of [`datum::regions::region_of_rank`].
    pub fn rank(number: u16) -> i64 {
        i64::from(datum::regions::REGIONS_MAX + number)
    }
}

impl TableDescriptor {
    /// Whether it has LOCALITY GLOBAL.
    pub fn is_global(&self) -> bool {
        self.locality == Some(Locality::Global)
    }

    /// The column with the region of each row, if it is regional by row.
    pub fn region_column(&self) -> Option<ColumnId> {
        if let Some(Locality::Rows { column, .. }) = self.locality { Some(column) } else { None }
    }

    /// The position of that column.
    pub fn region_ordinal(&self) -> Option<usize> {
        self.column_ordinal(self.region_column()?)
    }

    /// The foreign key whose target gives an inserted row its region.
    pub fn home_key(&self) -> Option<&ForeignKeyDescriptor> {
        self.region_column()?;
        let name = self.option(INFER_REGION)?;
        self.foreign_keys.iter().find(|key| key.name == name)
    }

    /// The regions of its rows, if it is regional by row.
    pub fn row_regions(&self) -> Option<RegionSet> {
        if let Some(Locality::Rows { regions, .. }) = self.locality { Some(regions) } else { None }
    }
}

impl Snapshot {
    /// The regions of a database, if it has any.
    pub fn regions_of(&self, database: DescriptorId) -> Option<&DatabaseRegions> {
        self.database_by_id(database)?.regions.as_deref()
    }

    /// Whether the values of a table must stay in their regions. Its statistics then have none, because each node keeps these.
    pub fn is_restricted(&self, table: &TableDescriptor) -> bool {
        !table.is_global() && self.regions_of(table.database).is_some_and(|all| all.is_restricted)
    }

    /// The options that give a new table the same locality, as `pg_class.reloptions` shows them.
    pub fn locality_options(&self, table: &TableDescriptor) -> Vec<(String, String)> {
        let (kind, detail) = match table.locality {
            None | Some(Locality::Primary) => return Vec::new(),
            Some(Locality::Global) => (GLOBAL_LOCALITY, None),
            Some(Locality::Region(region)) => (
                BY_TABLE_LOCALITY,
                self.regions_of(table.database).map(|all| (LOCALITY_REGION, all.name_of(region))),
            ),
            Some(Locality::Rows { .. }) => {
                let named =
                    table.region_ordinal().map(|at| &table.columns[at]).filter(|column| !column.hidden);
                (BY_ROW_LOCALITY, named.map(|column| (LOCALITY_COLUMN, column.name.as_str())))
            }
        };
        let options = std::iter::once((LOCALITY, kind)).chain(detail);
        options.map(|(name, value)| (name.to_owned(), value.to_owned())).collect()
    }

    /// What follows LOCALITY in the definition of a table. `None` if its database has no regions.
    pub fn locality_clause(&self, table: &TableDescriptor) -> Option<String> {
        self.regions_of(table.database)?;
        Some(match self.locality_options(table).as_slice() {
            [] => "REGIONAL BY TABLE IN PRIMARY REGION".to_owned(),
            [(_, kind)] => kind.to_ascii_uppercase(),
            [(_, kind), (option, name), ..] => {
                let word = if option == LOCALITY_REGION { "IN" } else { "AS" };
                format!("{} {word} {}", kind.to_ascii_uppercase(), quote_name(name))
            }
        })
    }
}
