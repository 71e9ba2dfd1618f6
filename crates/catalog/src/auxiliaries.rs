//! Finds auxiliary objects in a snapshot.

use std::sync::Arc;

use crate::catalog_index::Entry;
use crate::descriptor::*;
use crate::lookups::Listing;
use crate::{ObjectName, Snapshot};

impl Snapshot {
    /// An auxiliary object, with its types as the catalog has them now.
    pub fn auxiliary(&self, id: DescriptorId) -> Option<Arc<AuxiliaryDescriptor>> {
        let Descriptor::Auxiliary(stored) = self.get(id)? else { return None };
        let mut object = stored.clone();
        if stored.types().iter().any(|ty| ty.exact().is_some_and(is_users)) {
            for ty in Arc::make_mut(&mut object).types_mut() {
                if let RoutineType::Exact(ty) = ty {
                    ty.ty = self.present_type(ty.ty);
                }
            }
        }
        Some(object)
    }

    /// Those of one kind in all schemas of a database, in the order of their names. With a name, only those.
    pub fn auxiliaries(
        &self,
        database: DescriptorId,
        kind: AuxiliaryKind,
        name: Option<&str>,
    ) -> Vec<Arc<AuxiliaryDescriptor>> {
        match name {
            Some(name) => self.note_name(|| ObjectName::Auxiliary(database, kind, name.to_owned())),
            None => self.note_listing(Listing::Auxiliaries(database, kind)),
        }
        if self.auxiliaries.is_empty() {
            return Vec::new();
        }
        let from =
            self.auxiliaries.range((database, kind, name.unwrap_or_default().to_owned(), DescriptorId(0))..);
        from.take_while(|key| (key.0, key.1) == (database, kind) && name.is_none_or(|name| key.2 == name))
            .filter_map(|key| self.auxiliary(key.3))
            .collect()
    }

    /// Those of all kinds.
    pub fn all_auxiliaries(&self, database: DescriptorId) -> Vec<Arc<AuxiliaryDescriptor>> {
        AuxiliaryKind::ALL.into_iter().flat_map(|kind| self.auxiliaries(database, kind, None)).collect()
    }

    /// The one that has the place, the name and the types of this one.
    pub fn auxiliary_like(&self, other: &AuxiliaryDescriptor) -> Option<Arc<AuxiliaryDescriptor>> {
        let named = self.auxiliaries(other.database, other.kind(), Some(&other.name));
        named.into_iter().find(|own| own.schema == other.schema && own.has_types(other.types()))
    }

    /// Those that depend on a function, a type, the row type of a table, or a dictionary.
    pub fn auxiliaries_over(&self, used: DescriptorId) -> Vec<DescriptorId> {
        let _search = self.search(used);
        let users = self.index.find(Entry::Uses(used));
        users.filter(|id| matches!(self.get(*id), Some(Descriptor::Auxiliary(_)))).collect()
    }

    /// The statistics objects of a table, the oldest first. It notes no lookup, so DDL calls it within a search.
    pub fn statistics_objects(&self, table: DescriptorId) -> Vec<Arc<AuxiliaryDescriptor>> {
        let own = |id: DescriptorId| match self.descriptors.get(&id)? {
            Descriptor::Auxiliary(object) if object.statistics().is_some_and(|it| it.table == table) => {
                Some(object.clone())
            }
            _ => None,
        };
        self.index.find(Entry::Uses(table)).filter_map(own).collect()
    }

    /// The triggers of an event, enabled or not, in the order in which they fire.
    pub fn event_triggers(
        &self,
        database: DescriptorId,
        event: DatabaseEvent,
    ) -> Vec<EventTriggerDefinition> {
        let of_event = |object: Arc<AuxiliaryDescriptor>| match &object.definition {
            Auxiliary::EventTrigger(trigger) if trigger.event == event => Some(trigger.clone()),
            _ => None,
        };
        self.auxiliaries(database, AuxiliaryKind::EventTrigger, None)
            .into_iter()
            .filter_map(of_event)
            .collect()
    }

    /// Whether a database has an event trigger for logins.
    pub fn has_login_triggers(&self, database: DescriptorId) -> bool {
        !self.event_triggers(database, DatabaseEvent::Login).is_empty()
    }
}
