//! The literals of stored definitions have the same value for all readers.
//!
//! A date, a time or an interval is stored in a form that no setting changes. Older definitions have the text of their
//! author, which is read with the settings of their owner. A name in a literal, as in `nextval('s')`, is looked up
//! like the other names of the definition.

use std::collections::BTreeSet;
use std::sync::Arc;

use catalog::names::{name_parts, split_identifiers};
use catalog::{DescriptorId, Doubt, FIRST_USER_ID, Relation, SchemaDescriptor, user_type_id};
use datum::datetime::TimeZone;
use datum::settings::{DateOrder, DateStyle, IntervalStyle, default_settings};
use datum::{ColumnType, Datum, FormatSettings, Type};
use smol_str::SmolStr;

use super::Binder;
use super::definition::Candidates;
use super::literals::{has_times, is_relative};
use super::scope::Clause;
use super::view_text::literals::{Reading, after_name};
use crate::deparse::qualified;
use crate::parse::ast::{NO_POS, Name, Pos};
use crate::parse::keywords::K;
use crate::parse::parser::Parser;

const DAY_MICROS: i64 = 86_400_000_000;
const ORDERS: [DateOrder; 3] = [DateOrder::Mdy, DateOrder::Dmy, DateOrder::Ymd];

/// The text of a value that means the same under all settings.
pub(super) fn fixed_text(value: &Datum, ty: Type, zone: &TimeZone) -> String {
    let settings =
        FormatSettings { timezone: zone.clone(), date_style: DateStyle::Iso, ..Default::default() };
    datum::text::to_string(value, ty, &settings)
}

fn read(text: &str, to: ColumnType, settings: &FormatSettings) -> Option<Datum> {
    // The fields of the interval type give the unit of a number without a unit.
    let to = if to.ty == Type::Interval { to } else { ColumnType::plain(to.ty) };
    datum::text::from_text(text, to, settings).ok()
}

/// What else than its text decides on the value of a literal.
fn doubts(text: &str, to: ColumnType, settings: &FormatSettings) -> BTreeSet<Doubt> {
    let value = |settings: &FormatSettings| {
        Some(datum::text::to_string(&read(text, to, settings)?, to.ty, default_settings()))
    };
    let own = value(settings);
    let differs = |other: FormatSettings| value(&other).is_some_and(|other| Some(other) != own);
    let with = || settings.clone();
    let zones = [0, 3600].map(|east| FormatSettings { timezone: TimeZone::fixed(east), ..with() });
    let orders = ORDERS.map(|date_order| FormatSettings { date_order, ..with() });
    let styles = [IntervalStyle::Postgres, IntervalStyle::SqlStandard]
        .map(|interval_style| FormatSettings { interval_style, ..with() });
    if is_relative(text)
        && differs(FormatSettings { now: settings.now + 2 * DAY_MICROS + 1_000_000, ..with() })
    {
        return BTreeSet::from([Doubt::Clock]);
    }
    zones
        .into_iter()
        .chain(orders)
        .chain(styles)
        .any(differs)
        .then_some(Doubt::Literals)
        .into_iter()
        .collect()
}

impl Binder<'_> {
    /// The text to read for a quoted literal of this type.
    pub(super) fn literal_text(&mut self, text: SmolStr, to: ColumnType, pos: Pos) -> SmolStr {
        if to.ty.is_object() && !self.stored_text {
            return self.object_literal(&text, to.ty, pos).unwrap_or(text);
        }
        let (is_noted, definition) = (self.is_noting(), self.own_definition());
        let is_fixed = definition.is_none_or(|definition| match &definition.candidates {
            Candidates::Chosen(choices) => !choices.doubts.contains(&Doubt::Clock),
            candidates => matches!(candidates, Candidates::Deparsed),
        });
        if is_fixed && !is_noted {
            return text;
        }
        let mut reading = Reading { pos, written: text.clone(), value: None, doubts: BTreeSet::new() };
        let mut fixed = text.clone();
        if has_times(to.ty) {
            let mut settings = if is_fixed { self.ctx.settings.clone() } else { self.owner_settings() };
            // A session of the author may have had another order.
            let others = if is_fixed { &[][..] } else { &ORDERS[..] };
            let value = [settings.date_order].iter().chain(others).find_map(|order| {
                settings.date_order = *order;
                read(&text, to, &settings)
            });
            if let Some(value) = value {
                if !is_fixed {
                    fixed = fixed_text(&value, to.ty, &settings.timezone).into();
                    reading.doubts = if is_noted { doubts(&text, to, &settings) } else { BTreeSet::new() };
                }
                reading.value = Some((value, to.ty, settings.timezone));
            }
        }
        self.note_reading(reading);
        fixed
    }

    /// The settings with which the owner of the definition would log in.
    fn owner_settings(&self) -> FormatSettings {
        let owner = self.own_definition().map_or("", |definition| &definition.owner);
        let get = |name| self.catalog.default_setting(owner, name).unwrap_or_default();
        let date_style = get("DateStyle").to_ascii_uppercase();
        let has = |words: &[&str]| words.iter().any(|word| date_style.contains(word));
        FormatSettings {
            timezone: TimeZone::parse_setting(&get("TimeZone")).unwrap_or_else(TimeZone::utc),
            date_order: match () {
                () if has(&["YMD"]) => DateOrder::Ymd,
                () if has(&["MDY"]) => DateOrder::Mdy,
                () if has(&["DMY", "EURO", "GERMAN"]) => DateOrder::Dmy,
                () => DateOrder::Mdy,
            },
            interval_style: match get("IntervalStyle").eq_ignore_ascii_case("sql_standard") {
                true => IntervalStyle::SqlStandard,
                false => IntervalStyle::Postgres,
            },
            now: self.ctx.settings.now,
            ..FormatSettings::default()
        }
    }

    /// The OID for a name in a stored definition, or the name with its schema for an expression that is about to be
    /// stored. `None` if the name is looked up when the statement runs.
    fn object_literal(&mut self, text: &str, ty: Type, pos: Pos) -> Option<SmolStr> {
        let clause = self.levels.last().map(|level| level.clause);
        let is_expression = matches!(clause, Some(Clause::Check | Clause::TriggerWhen | Clause::Policy));
        let is_stored = self.definition.is_some();
        if !(is_stored || is_expression || self.is_noting()) || text.parse::<u32>().is_ok() {
            return None;
        }
        if ty == Type::RegClass && self.names_new_relation(text) {
            return None;
        }
        let own_path = self.literal_path();
        let outer = own_path.map(|path| self.path.replace(path));
        let found = match ty {
            Type::RegClass => self.relation_in_literal(text, pos),
            Type::RegType => self.type_in_literal(text, pos),
            _ => self.routine_in_literal(text, ty, pos),
        };
        if let Some(outer) = outer {
            self.path = outer;
        }
        let (oid, name) = found?;
        if is_stored { Some(oid.to_string()) } else { name.filter(|_| is_expression) }.map(SmolStr::from)
    }

    /// Whether a literal may name a relation that the statement is about to create.
    pub(super) fn names_new_relation(&self, text: &str) -> bool {
        !self.new_relations.is_empty()
            && name_parts(text).last().is_some_and(|last| self.new_relations.contains(last))
    }

    /// The search path for the literals of a policy or a body. If their choices are stored, the users' objects have
    /// their schemas. Up to version 0.4.0 the path of the session applied, so this guesses it.
    fn literal_path(&self) -> Option<Vec<Arc<SchemaDescriptor>>> {
        let definition = self.own_definition()?;
        let (home, setting) = definition.home.as_ref()?;
        let named = |name: &str| self.catalog.schema(name).filter(|schema| schema.temporary.is_none());
        let mut path: Vec<_> = named("pg_catalog").into_iter().collect();
        if !matches!(definition.candidates, Candidates::Chosen(_)) {
            let set = split_identifiers(setting.as_deref().unwrap_or_default());
            let set = set.iter().filter_map(|name| named(name));
            for schema in set.chain(self.catalog.schema_by_id(*home)).chain(named("public")) {
                if path.iter().all(|other| other.id != schema.id) {
                    path.push(schema);
                }
            }
        }
        Some(path)
    }

    /// The OID of a table, a view, a sequence or an index, and its name with the schema.
    fn relation_in_literal(&mut self, text: &str, pos: Pos) -> Option<(u32, Option<String>)> {
        let name: Vec<Name> =
            name_parts(text).into_iter().map(|part| Name { text: part.into(), pos: NO_POS }).collect();
        let find = |schema: DescriptorId, name: &str| {
            let table = self
                .table_in_version(schema, name)
                .map(|it| (Relation::Table(it.id), it.id, it.owner.clone()));
            let sequence = || {
                self.catalog
                    .sequence(schema, name)
                    .map(|it| (Relation::Sequence(it.id), it.id, it.owner.clone()))
            };
            let index = || {
                let (table, id) = self.catalog.index(schema, name)?;
                Some((Relation::Index(table.id, id), table.index(id)?.oid, table.owner.clone()))
            };
            Some((schema, table.or_else(sequence).or_else(index)?))
        };
        let mut found = self.look_up(&name, find).ok()?;
        if let ([name], Some(definition)) = (name.as_slice(), self.own_definition())
            && definition.prefers_trusted()
        {
            let is_guess = definition.home.is_some();
            found = found
                .filter(|(_, (_, id, owner))| !is_guess || id.0 < FIRST_USER_ID || self.is_trusted(owner));
            let has_several = || self.search_path().iter().filter_map(|it| find(it.id, name)).count() > 1;
            if found.is_none() || has_several() {
                let doubts = BTreeSet::from([Doubt::Literals]);
                self.note_reading(Reading { pos, written: text.into(), value: None, doubts });
            }
        }
        let (schema, (relation, id, _)) = found?;
        let schema = self.catalog.schema_by_id(schema).filter(|schema| schema.temporary.is_none());
        let full = schema.zip(name.last()).map(|(schema, name)| qualified(&schema.name, name));
        self.note_literal_relation(relation, id, full.as_deref(), pos);
        Some((id.0, full))
    }

    /// The text of a literal for a user's type or routine, with the schema of that.
    fn with_schema(&self, id: DescriptorId, text: &str) -> Option<String> {
        Some(self.name_to_store(id, &[])? + after_name(text))
    }

    /// The same for a user's type.
    fn type_in_literal(&mut self, text: &str, pos: Pos) -> Option<(u32, Option<String>)> {
        let name = Parser::new(text).ok()?.type_name().ok()?;
        // The positions of the name are not those of the definition.
        let mentions = self.mentions.take();
        let ty = self.resolve_type(&name);
        self.mentions = mentions;
        let ty = ty.ok()?;
        // `_name` for an array has no other form here.
        let is_named = name.name.last().is_some_and(|last| !last.text.starts_with('_'));
        let id = user_type_id(ty).filter(|id| id.0 >= FIRST_USER_ID && is_named)?;
        self.note_literal_object(id, pos);
        let oid = match self.catalog.type_by_id(id) {
            Some(own) if name.array => own.array_id.0,
            Some(_) => id.0,
            None => ty.ty.oid(),
        };
        Some((oid, self.with_schema(id, text)))
    }

    /// The same for a user's routine, in regproc and regprocedure.
    fn routine_in_literal(&mut self, text: &str, ty: Type, pos: Pos) -> Option<(u32, Option<String>)> {
        if !matches!(&*ty.pg_name(), "regproc" | "regprocedure") {
            return None;
        }
        let name = Parser::new(text).ok()?.routine_name(K::ROUTINE).ok()?;
        if matches!(name.name.as_slice(), [only] if super::definition::is_built_in(only)) {
            return None;
        }
        // A literal runs no code, so all routines compete for it unless the choice is stored.
        let is_chosen =
            self.own_definition().is_some_and(|it| matches!(it.candidates, Candidates::Chosen(_)));
        let (mentions, definition) = (self.mentions.take(), self.definition.take_if(|_| !is_chosen));
        let routine = self.routine(&name);
        self.mentions = mentions;
        self.definition = definition.or(self.definition.take());
        let id = routine.ok()?.id;
        self.depend_on_routine(id);
        self.note_chosen(id);
        self.note_literal_object(id, pos);
        Some((id.0, self.with_schema(id, text)))
    }
}
