//! The sections of a table's descriptor for triggers, and for the rules of unique keys.

use datum::Result;

use super::reader::Reader;
use super::writer::Writer;
use crate::corrupt;
use crate::descriptor::*;

/// The tag of a table's triggers.
pub(super) const TRIGGERS: u8 = 1;
/// The tag of the [`KeyRules`] of one index.
pub(super) const KEY_RULES: u8 = 2;

// The position in these lists is the stored number.
const TIMINGS: [TriggerTiming; 3] = [TriggerTiming::Before, TriggerTiming::After, TriggerTiming::InsteadOf];
const EVENTS: [TriggerEvent; 4] =
    [TriggerEvent::Insert, TriggerEvent::Delete, TriggerEvent::Update, TriggerEvent::Truncate];
pub(super) const MODES: [TriggerMode; 4] =
    [TriggerMode::Origin, TriggerMode::Disabled, TriggerMode::Replica, TriggerMode::Always];

impl Writer {
    /// Writes the section of triggers, if the table needs it.
    pub fn triggers(&mut self, triggers: &Triggers) {
        if *triggers != Triggers::default() {
            self.byte(TRIGGERS);
            self.flag(triggers.keys_disabled);
            self.list(&triggers.list, Writer::trigger);
        }
    }

    /// Writes a section for each index that has rules.
    pub fn key_rules(&mut self, table: &TableDescriptor) {
        for index in table.indexes.iter().filter(|index| index.rules != KeyRules::default()) {
            self.byte(KEY_RULES);
            self.uint(u64::from(index.id));
            self.flag(index.rules.nulls_not_distinct);
            self.flag(index.rules.deferrable);
            self.flag(index.rules.initially_deferred);
        }
    }

    fn trigger(&mut self, trigger: &TriggerDescriptor) {
        self.id(trigger.oid);
        self.text(&trigger.name);
        self.id(trigger.function);
        self.list(&trigger.args, |w, arg| w.text(arg));
        self.one_of(&TIMINGS, &trigger.timing);
        self.list(&trigger.events, |w, event| w.one_of(&EVENTS, event));
        self.list(&trigger.columns, |w, column| w.uint(u64::from(*column)));
        self.flag(trigger.for_each_row);
        for text in [&trigger.when, &trigger.old_table, &trigger.new_table] {
            self.option(text.as_ref(), |w, text| w.text(text));
        }
        self.option(trigger.constraint.as_ref(), |w, constraint| {
            w.id(constraint.oid);
            w.flag(constraint.deferrable);
            w.flag(constraint.initially_deferred);
            w.option(constraint.from.as_ref(), |w, id| w.id(*id));
        });
        self.one_of(&MODES, &trigger.mode);
    }

    pub fn one_of<T: PartialEq>(&mut self, all: &[T], value: &T) {
        self.uint(all.iter().take_while(|other| *other != value).count() as u64);
    }
}

impl Reader<'_> {
    /// Reads the section of triggers, after its tag.
    pub fn triggers(&mut self) -> Result<Triggers> {
        Ok(Triggers { keys_disabled: self.flag()?, list: self.list(|r| r.trigger())? })
    }

    /// Reads the rules of an index into the table, after their tag.
    pub fn key_rules(&mut self, table: &mut TableDescriptor) -> Result<()> {
        let id = self.small()?;
        let index = table.indexes.iter_mut().find(|index| index.id == id);
        index.ok_or_else(|| corrupt("descriptor has rules for an unknown index"))?.rules = KeyRules {
            nulls_not_distinct: self.flag()?,
            without_overlaps: false,
            deferrable: self.flag()?,
            initially_deferred: self.flag()?,
        };
        Ok(())
    }

    fn trigger(&mut self) -> Result<TriggerDescriptor> {
        Ok(TriggerDescriptor {
            oid: self.id()?,
            name: self.text()?,
            function: self.id()?,
            args: self.list(|r| r.text())?,
            timing: self.one_of(&TIMINGS)?,
            events: self.list(|r| r.one_of(&EVENTS))?,
            columns: self.list(|r| r.small())?,
            for_each_row: self.flag()?,
            when: self.option(|r| r.text())?,
            old_table: self.option(|r| r.text())?,
            new_table: self.option(|r| r.text())?,
            constraint: self.option(|r| {
                Ok(TriggerConstraint {
                    oid: r.id()?,
                    deferrable: r.flag()?,
                    initially_deferred: r.flag()?,
                    from: r.option(|r| r.id())?,
                })
            })?,
            mode: self.one_of(&MODES)?,
        })
    }

    pub fn one_of<T: Copy>(&mut self, all: &[T]) -> Result<T> {
        let at = self.small()?;
        all.get(at as usize).copied().ok_or_else(|| corrupt(format!("trigger has unknown property {at}")))
    }
}
