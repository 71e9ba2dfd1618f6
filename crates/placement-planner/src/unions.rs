//! [`Unions`]: sets of ranges that grow by uniting two of them.

use std::collections::BTreeMap;

use base::GroupId;

/// Each set has a value, and is named after its lowest range. A range that was not united is in no set.
pub struct Unions<T> {
    names: BTreeMap<GroupId, GroupId>,
    sets: BTreeMap<GroupId, (Vec<GroupId>, T)>,
}

impl<T> Unions<T> {
    pub fn new() -> Unions<T> {
        Unions { names: BTreeMap::new(), sets: BTreeMap::new() }
    }

    /// Unites the sets of two ranges, if `both` returns a value for them. `alone` gives the value of a range that is in
    /// no set. Returns the value of the set that has both now.
    pub fn unite(
        &mut self,
        pair: [GroupId; 2],
        alone: impl Fn(GroupId) -> T,
        both: impl FnOnce(&T, &T) -> Option<T>,
    ) -> Option<&mut T> {
        let names = pair.map(|id| self.names.get(&id).copied().unwrap_or(id));
        let name = names[0].min(names[1]);
        if names[0] != names[1] {
            let fresh = names.map(|id| (!self.sets.contains_key(&id)).then(|| alone(id)));
            let side = |at: usize| fresh[at].as_ref().unwrap_or_else(|| &self.sets[&names[at]].1);
            let value = both(side(0), side(1))?;
            let members =
                names.map(|id| self.sets.remove(&id).map_or_else(|| vec![id], |set| set.0)).concat();
            self.names.extend(members.iter().map(|id| (*id, name)));
            self.sets.insert(name, (members, value));
        }
        self.sets.get_mut(&name).map(|(_, value)| value)
    }

    /// The name of the set of each range that is in one.
    pub fn into_names(self) -> BTreeMap<GroupId, GroupId> {
        self.names
    }

    /// The ranges of each set, and its value.
    pub fn into_sets(self) -> impl Iterator<Item = (Vec<GroupId>, T)> {
        self.sets.into_values()
    }
}
