//! Changes of names, databases and zones.

use catalog::DescriptorId;

/// A change of name, schema or owner.
#[derive(Clone, Debug, PartialEq)]
pub enum NameChange {
    /// RENAME TO
    Rename(String),
    /// SET SCHEMA
    Schema(DescriptorId),
    /// OWNER TO
    Owner(String),
}

/// ALTER DATABASE.
#[derive(Clone, Debug, PartialEq)]
pub enum AlterDatabase {
    /// RENAME TO, OWNER TO.
    Name(NameChange),
    /// SET, RESET (`None`) of a setting; the setting `None` = RESET ALL.
    Set(Option<String>, Option<Vec<String>>),
    /// Options: accepted.
    Options(Vec<(String, String)>),
    /// Its regions, goal or placement.
    Regions(super::RegionChange),
}

/// What CONFIGURE ZONE changes.
#[derive(Clone, Debug)]
pub enum ZoneChange {
    /// The object inherits all settings.
    Discard,
    /// Names and values. A setting without a value is inherited.
    Set(Vec<(String, Option<String>)>),
}
