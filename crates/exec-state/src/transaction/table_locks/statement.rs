//! [`WeakLocks`]: the weak locks of a statement, on all tables that it can reach.
//!
//! They are taken before it runs, so that it can be bound again after a wait (K15). PostgreSQL locks the tables of foreign
//! keys only when a row leads there. Here that holds only for the partitions of new rows and of referenced ones: see
//! [`super::late`]. A routine or trigger locks the tables of its own statements.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::OnceLock;

use base::Span;
use catalog::{
    ColumnId, DescriptorId, ForeignKeyDescriptor, Generated, IndexKeyKind, ReferentialAction, Snapshot,
    TableDescriptor, TriggerEvent, TriggerTiming,
};
use sql::plan::{MergeAction, OnConflict, PlanKind, Query};
use sql_eval::Expr;
use table_locks::{Mode, Owner};

use super::{is_shared, needs_guard};
use crate::basics::planted::{self, Bug};
use crate::node::barriers::guard_spans;
use crate::session::SessionShared;
use crate::transaction::Tx;

/// The weak locks of a statement, in one version of the catalog and for one session.
#[derive(Default)]
pub struct WeakLocks {
    /// In the order in which the statement names the tables.
    pub(super) locks: Vec<(u32, Mode)>,
    /// The guard of each table that it may write (K5).
    pub(super) guards: Vec<(u32, [Span; 2])>,
    /// The number of locks on tables that its plan names. Foreign keys lead to the others.
    named: usize,
    reached: ReachedTables,
    /// The tables whose partitions it may lock while it runs (K16).
    late: Box<[(DescriptorId, Mode)]>,
    /// The same locks with all these partitions.
    with_partitions: OnceLock<Box<WeakLocks>>,
}

/// The tables whose rows a statement may write, lock, or look up for a foreign key. Temporary ones are among them.
#[derive(Default)]
pub struct ReachedTables(Vec<(DescriptorId, Mode)>);

/// What a statement may do to the rows of a table.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Change {
    Insert,
    /// Of these columns; `None`: of any.
    Update(Option<Vec<ColumnId>>),
    Delete,
}

/// Collects the locks of a statement.
struct Reach<'a> {
    catalog: &'a Snapshot,
    /// The strongest mode of each table.
    locks: Vec<(DescriptorId, Mode)>,
    positions: BTreeMap<DescriptorId, usize>,
    /// Each with whether that includes all descendants.
    followed: BTreeSet<(DescriptorId, Change, bool)>,
    late: Vec<(DescriptorId, Mode)>,
}

impl WeakLocks {
    /// The locks of a query or a data-modifying statement.
    pub fn of_query(query: &Query, catalog: &Snapshot, owner: Owner) -> WeakLocks {
        let mut reach = Reach::new(catalog);
        let tables = query.depends_on.iter().map(|(id, _)| id).chain(&query.partitions.tables);
        tables.for_each(|id| reach.lock(*id, Mode::AccessShare));
        let named = reach.locks.iter().filter(|(id, _)| is_shared(catalog, *id)).count();
        reach.follow(query);
        if planted::on(Bug::LockOnlyNamedTables) {
            reach.locks.truncate(named);
        }
        WeakLocks { named, ..reach.finish(owner) }
    }

    /// The locks of COPY FROM.
    pub fn of_copy(table: &TableDescriptor, catalog: &Snapshot, owner: Owner) -> WeakLocks {
        let mut reach = Reach::new(catalog);
        reach.insert_unrouted(table);
        reach.finish(owner)
    }

    /// The locks of a subscription for a table. It also changes rows that it does not route, so it locks all partitions.
    pub fn of_replica(table: &TableDescriptor, catalog: &Snapshot, owner: Owner) -> WeakLocks {
        let mut reach = Reach::new(catalog);
        reach.write(table, Change::Insert);
        reach.finish(owner)
    }

    /// The late locks for a row that is written to a partition (ROW EXCLUSIVE) or looked up there (ROW SHARE). `path` is
    /// that partition, and then those above it that are not locked from the start. As in DDL, the highest goes first.
    pub fn of_partition(
        path: &[&TableDescriptor],
        mode: Mode,
        catalog: &Snapshot,
        owner: Owner,
    ) -> WeakLocks {
        let mut reach = Reach::new(catalog);
        for table in path.iter().rev() {
            reach.lock(table.id, mode);
            if mode == Mode::RowExclusive {
                WeakLocks::own_keys(table).for_each(|key| reach.lock_target(key));
            }
        }
        reach.finish(owner)
    }

    /// The locks for an update of any columns of a partition.
    pub fn of_update(partition: &TableDescriptor, catalog: &Snapshot, owner: Owner) -> WeakLocks {
        let mut reach = Reach::new(catalog);
        reach.write(partition, Change::Update(None));
        reach.finish(owner)
    }

    /// The foreign keys of a partition that the locks of its parent do not cover.
    pub fn own_keys(partition: &TableDescriptor) -> impl Iterator<Item = &ForeignKeyDescriptor> {
        partition.foreign_keys.iter().filter(|key| partition.inheritance.parent_of(key.oid).is_none())
    }

    /// The locks of LOCK TABLE in a weak mode.
    pub fn of_tables(tables: &[DescriptorId], mode: Mode, catalog: &Snapshot, owner: Owner) -> WeakLocks {
        let mut reach = Reach::new(catalog);
        tables.iter().for_each(|table| reach.lock(*table, mode));
        reach.finish(owner)
    }

    /// The locks that the statement takes in this transaction. Under a kept snapshot it could not write a partition
    /// that has got another storage (SI5), so it locks all partitions from the start.
    #[inline]
    pub fn at_level_of(&self, tx: &Tx, shared: &SessionShared) -> &WeakLocks {
        if self.late.is_empty() || !tx.txn().keeps_snapshot() {
            return self;
        }
        self.with_partitions.get_or_init(|| {
            let mut reach = Reach::new(&tx.catalog);
            self.locks.iter().for_each(|(id, mode)| reach.lock(DescriptorId(*id), *mode));
            self.reached.0.iter().for_each(|(id, mode)| reach.lock(*id, *mode));
            reach.lock_partitions(&self.late, &Change::Insert);
            Box::new(WeakLocks { named: self.named, ..reach.finish(shared.table_locks.owner()) })
        })
    }

    /// Its tables, each with whether it does more there than check a foreign key. Those of late locks are among them.
    pub fn tables(&self, catalog: &Snapshot) -> Vec<(DescriptorId, bool)> {
        let mut reach = Reach::new(catalog);
        reach.lock_partitions(&self.late, &Change::Update(None));
        let is_direct = |at: usize, mode: Mode| at < self.named || mode == Mode::RowExclusive;
        let first =
            self.locks.iter().enumerate().map(|(at, (id, mode))| (DescriptorId(*id), is_direct(at, *mode)));
        let later = reach.locks.iter().filter(|(id, _)| is_shared(catalog, *id));
        first.chain(later.map(|(id, mode)| (*id, *mode == Mode::RowExclusive))).collect()
    }

    /// The tables whose rows it may write, lock, or look up for a foreign key.
    pub fn reached(&self) -> &ReachedTables {
        &self.reached
    }

    /// Whether it locks the partitions of this table late, for new rows.
    pub fn routes_in(&self, table: DescriptorId) -> bool {
        self.late.contains(&(table, Mode::RowExclusive))
    }

    /// Whether it has a lock on this table.
    pub fn has(&self, table: DescriptorId) -> bool {
        self.locks.iter().any(|(id, _)| *id == table.0)
    }

    /// Its guards, for a statement that commits without its transaction.
    pub fn barriers(&self) -> impl Iterator<Item = Span> {
        let guards = self.guards.iter().filter(|_| !planted::on(Bug::WriterIgnoresBarrier));
        guards.flat_map(|(_, spans)| spans.iter().cloned())
    }
}

impl ReachedTables {
    /// Whether the statement neither writes nor locks rows.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Each table, and whether the statement may write it.
    pub(crate) fn iter(&self) -> impl Iterator<Item = (DescriptorId, bool)> {
        self.0.iter().map(|(id, mode)| (*id, *mode == Mode::RowExclusive))
    }
}

fn update_of(table: &TableDescriptor, set: &[(usize, Expr)]) -> Change {
    Change::Update(set.iter().map(|(ordinal, _)| Some(table.columns.get(*ordinal)?.id)).collect())
}

impl<'a> Reach<'a> {
    fn new(catalog: &'a Snapshot) -> Reach<'a> {
        let (positions, followed) = (BTreeMap::new(), BTreeSet::new());
        Reach { catalog, locks: Vec::new(), positions, followed, late: Vec::new() }
    }

    /// Locks the tables whose rows a plan writes or locks.
    fn follow(&mut self, query: &Query) {
        for plan in if query.writes { query.nodes() } else { Vec::new() } {
            match &plan.kind {
                PlanKind::LockRows { targets, .. } => {
                    for table in targets.iter().map(|target| &target.table) {
                        self.chosen(table, query).into_iter().for_each(|id| self.lock(id, Mode::RowShare));
                    }
                }
                PlanKind::Insert { table, on_conflict, .. } => {
                    let is_routed = !query.partitions.unrouted.contains(&table.id);
                    if is_routed {
                        self.write_chosen(table, Change::Insert, query);
                    } else {
                        self.insert_unrouted(table);
                    }
                    match on_conflict {
                        Some(OnConflict::Update { set, .. }) if is_routed => {
                            self.write_chosen(table, update_of(table, set), query);
                        }
                        Some(OnConflict::Update { set, .. }) => {
                            self.write_each(vec![(table.id, update_of(table, set), false)]);
                        }
                        _ => {}
                    }
                }
                PlanKind::Update { table, set, .. } => {
                    self.write_chosen(table, update_of(table, set), query);
                    if table.is_partitioned() && self.may_move(table, set, query) {
                        self.lock_later(table.id, Mode::RowExclusive);
                    }
                }
                PlanKind::Delete { table, .. } => self.write_chosen(table, Change::Delete, query),
                PlanKind::Merge { table, steps, .. } => {
                    self.chosen(table, query).into_iter().for_each(|id| self.lock(id, Mode::RowExclusive));
                    if table.is_partitioned() {
                        self.lock_later(table.id, Mode::RowExclusive);
                    }
                    for step in steps {
                        match &step.action {
                            MergeAction::Nothing => {}
                            MergeAction::Insert(_) => self.write_chosen(table, Change::Insert, query),
                            MergeAction::Update(set) => {
                                self.write_chosen(table, update_of(table, set), query)
                            }
                            MergeAction::Delete => self.write_chosen(table, Change::Delete, query),
                        }
                    }
                }
                _ => {}
            }
        }
    }

    fn lock(&mut self, id: DescriptorId, mode: Mode) {
        // A plan also depends on types, routines and roles.
        if self.catalog.table_by_id(id).is_none() {
            return;
        }
        let at = *self.positions.entry(id).or_insert(self.locks.len());
        match self.locks.get_mut(at) {
            Some((_, known)) => *known = mode.max(*known),
            None => self.locks.push((id, mode)),
        }
    }

    fn lock_tree(&mut self, id: DescriptorId, mode: Mode) {
        match self.catalog.table_by_id(id) {
            Some(table) if !table.inheritance.children.is_empty() => {
                self.catalog.with_descendants(id).iter().for_each(|member| self.lock(member.id, mode));
            }
            _ => self.lock(id, mode),
        }
    }

    fn lock_later(&mut self, partitioned: DescriptorId, mode: Mode) {
        if !self.late.contains(&(partitioned, mode)) {
            self.late.push((partitioned, mode));
        }
    }

    /// Takes all late locks that a statement may need.
    fn lock_partitions(&mut self, late: &[(DescriptorId, Mode)], change: &Change) {
        let catalog = self.catalog;
        for (id, mode) in late {
            match catalog.table_by_id(*id).filter(|_| *mode == Mode::RowExclusive) {
                Some(table) => self.write(table, change.clone()),
                None => self.lock_tree(*id, *mode),
            }
        }
        // The foreign keys of partitions lead to these.
        for (id, mode) in std::mem::take(&mut self.late) {
            self.lock_tree(id, mode);
        }
    }

    /// Locks the table in which a foreign key looks. The check of a period reads all its partitions.
    fn lock_target(&mut self, key: &ForeignKeyDescriptor) {
        if !key.period && self.catalog.table_by_id(key.target).is_some_and(|target| target.is_partitioned()) {
            self.lock(key.target, Mode::RowShare);
            self.lock_later(key.target, Mode::RowShare);
        } else {
            self.lock_tree(key.target, Mode::RowShare);
        }
    }

    /// A table of a query, and the descendants that the query reaches through it.
    fn chosen(&self, table: &TableDescriptor, query: &Query) -> Vec<DescriptorId> {
        if !table.is_partitioned() {
            return super::with_descendants(self.catalog, table.id);
        }
        let chosen = query.partitions.tables.iter().filter_map(|id| self.catalog.table_by_id(*id));
        let below =
            chosen.filter(|it| self.catalog.partitioned_ancestors(it).any(|above| above.id == table.id));
        [table.id].into_iter().chain(below.map(|it| it.id)).collect()
    }

    /// Whether an UPDATE may move a row to a partition that it does not read.
    fn may_move(&self, table: &TableDescriptor, set: &[(usize, Expr)], query: &Query) -> bool {
        let is_set =
            |name: &str| set.iter().any(|(at, _)| table.columns.get(*at).is_none_or(|it| it.name == name));
        let mut members = self.chosen(table, query).into_iter().filter_map(|id| self.catalog.table_by_id(id));
        members.any(|member| {
            let changes = |part: &IndexKeyKind| match part {
                IndexKeyKind::Column(id) => {
                    member.column_ordinal(*id).is_none_or(|at| is_set(&member.columns[at].name))
                }
                IndexKeyKind::Expression(..) => true,
            };
            member.triggers.has_row_trigger(TriggerTiming::Before, TriggerEvent::Update)
                || member.inheritance.key.iter().flat_map(|key| &key.parts).any(changes)
        })
    }

    /// Locks a table whose rows change, and those that its partitions and foreign keys lead to.
    fn write(&mut self, table: &TableDescriptor, change: Change) {
        self.write_each(vec![(table.id, change, true)]);
    }

    /// The same with only the partitions that a query has chosen.
    fn write_chosen(&mut self, table: &TableDescriptor, change: Change, query: &Query) {
        if !table.is_partitioned() {
            return self.write(table, change);
        }
        let chosen = self.chosen(table, query);
        self.write_each(chosen.into_iter().rev().map(|id| (id, change.clone(), false)).collect());
    }

    /// The same for new rows whose partitions are not known yet.
    fn insert_unrouted(&mut self, table: &TableDescriptor) {
        self.write_each(vec![(table.id, Change::Insert, false)]);
        if table.is_partitioned() {
            self.lock_later(table.id, Mode::RowExclusive);
        }
    }

    /// The same for several tables, the last one first. Each comes with whether its descendants change too.
    fn write_each(&mut self, mut pending: Vec<(DescriptorId, Change, bool)>) {
        let catalog = self.catalog;
        while let Some((id, change, descends)) = pending.pop() {
            let Some(table) = catalog.table_by_id(id) else { continue };
            self.lock(id, Mode::RowExclusive);
            let is_linked = !table.foreign_keys.is_empty() || !table.referenced_by.is_empty();
            let has_family = table.is_partition() || !table.inheritance.children.is_empty();
            if !(is_linked || has_family) || !self.followed.insert((id, change.clone(), descends)) {
                continue;
            }
            // A trigger or a generated column can change more. Columns have other ids in other members of a family.
            let is_generated = |column: &catalog::ColumnDescriptor| {
                !matches!(column.generated, Generated::No | Generated::Identity { .. })
            };
            let is_exact =
                !has_family && table.triggers.is_empty() && !table.columns.iter().any(is_generated);
            let change = match change {
                Change::Update(_) if !is_exact => Change::Update(None),
                change => change,
            };
            let sets = |columns: &[ColumnId]| match &change {
                Change::Update(Some(set)) => columns.iter().any(|column| set.contains(column)),
                _ => true,
            };
            if descends && (change != Change::Insert || table.is_partitioned()) {
                pending.extend(
                    table.inheritance.children.iter().rev().map(|child| (*child, change.clone(), true)),
                );
            }
            for member in std::iter::once(table).chain(catalog.partitioned_ancestors(table)) {
                if change != Change::Delete {
                    let checked = member.foreign_keys.iter().filter(|key| sets(&key.columns));
                    checked.for_each(|key| self.lock_target(key));
                }
                if change == Change::Insert {
                    continue;
                }
                for from in member.referenced_by.iter().filter_map(|from| catalog.table_by_id(*from)) {
                    let keys = from.foreign_keys.iter().filter(|key| key.target == member.id);
                    for key in keys.filter(|key| sets(&key.target_columns)) {
                        self.lock_tree(from.id, Mode::RowShare);
                        // A row that moves to another partition is deleted here.
                        let may_delete = change == Change::Delete || has_family;
                        let on_update = (change != Change::Delete).then_some((key.on_update, false));
                        for (action, deletes) in
                            on_update.into_iter().chain(may_delete.then_some((key.on_delete, true)))
                        {
                            match action {
                                ReferentialAction::NoAction | ReferentialAction::Restrict => {}
                                ReferentialAction::Cascade if deletes => {
                                    pending.push((from.id, Change::Delete, true))
                                }
                                _ => pending.push((from.id, Change::Update(Some(key.columns.clone())), true)),
                            }
                        }
                    }
                }
            }
        }
    }

    fn finish(mut self, owner: Owner) -> WeakLocks {
        let shared = self.locks.iter().filter(|(id, _)| is_shared(self.catalog, *id));
        let locks: Vec<(u32, Mode)> = shared.map(|(id, mode)| (id.0, *mode)).collect();
        self.locks.retain(|(_, mode)| *mode != Mode::AccessShare);
        let written = locks.iter().filter(|(_, mode)| needs_guard(*mode));
        WeakLocks {
            guards: written.map(|(table, _)| (*table, guard_spans(*table, owner))).collect(),
            locks,
            named: 0,
            reached: ReachedTables(self.locks),
            late: self.late.into(),
            with_partitions: OnceLock::new(),
        }
    }
}
