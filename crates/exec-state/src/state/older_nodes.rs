//! During an upgrade, the catalog and the rows must stay readable for the nodes of earlier releases.
//!
//! The binder refuses what a definition names. These checks see what a statement has computed, such as the columns of
//! CREATE TABLE AS. A node that cannot decode one descriptor accepts no login.

use base::version::Version;
use catalog::{ColumnDescriptor, Descriptor, encoding};
use datum::{Datum, Result};
use sql_eval::recent;

use super::Tx;
use crate::limits::LimitKind;
use crate::node::Node;

impl Tx {
    /// Returns 55000 if a node of the cluster may be unable to read a descriptor that the transaction has written.
    pub(super) fn check_cluster_version(&self, node: &Node) -> Result<()> {
        if node.version.is_active(Version::RELEASE_0_5) {
            return Ok(());
        }
        for descriptor in self.changed().filter_map(|id| self.catalog.get(id)) {
            if let Descriptor::Settings(settings) = descriptor
                && settings.values.iter().any(|(name, _)| LimitKind::named(name).is_some())
            {
                node.require_version(Version::RELEASE_0_5, "a limit of a role or a database")?;
            }
        }
        if node.version.is_active(Version::RELEASE_0_4) {
            return Ok(());
        }
        for descriptor in self.changed().filter_map(|id| self.catalog.get(id)) {
            if let Descriptor::Table(table) = descriptor {
                table.columns.iter().try_for_each(|column| check_column(column, node))?;
            }
            if node.version.is_active(Version::RELEASE_0_3) {
                continue;
            }
            if let Some(feature) = encoding::unknown_to_second_release(descriptor)? {
                node.require_version(Version::RELEASE_0_3, feature)?;
            }
            if let Some(feature) = encoding::unknown_to_first_release(descriptor)? {
                node.require_version(Version::PLACEMENT, feature)?;
            }
        }
        Ok(())
    }
}

impl Node {
    /// Checks the values of a row before it is stored.
    ///
    /// # Errors
    /// 55000 if a node of the cluster may misread one.
    pub fn require_readable(&self, row: &[Datum]) -> Result<()> {
        if self.version.is_active(Version::RELEASE_0_4) {
            return Ok(());
        }
        if row.iter().any(|value| value.as_array().is_some_and(|array| !array.inner.is_empty())) {
            self.require_version(Version::PLACEMENT, "an array of several dimensions")?;
        }
        if row.iter().any(recent::is_value) {
            self.require_version(Version::RELEASE_0_4, "an infinite interval or a newer method of jsonpath")?;
        }
        Ok(())
    }
}

fn check_column(column: &ColumnDescriptor, node: &Node) -> Result<()> {
    if recent::is_type(column.ty.ty) {
        node.require_version(Version::RELEASE_0_4, "a column of this type")?;
    }
    if column.ty.collation.is_some_and(|it| it.rules().definition().builtin_locale().is_some()) {
        node.require_version(Version::RELEASE_0_4, "the collation provider builtin")?;
    }
    node.require_readable(std::slice::from_ref(&column.missing))
}
