//! [`StatementCache`]: the trees and plans of texts that a client sends again without preparing them.
//! docs/internals/plan-cache.md has the invariants.
//!
//! ```text
//!   the text is known                 its tree, and its plan
//!   its template has a plan           that plan, with the constants as parameters
//!   otherwise                         parse and plan; from the second text on, plan the template too
//! ```
//! The cache only makes an offer. Each statement is a new [`Prepared`], which takes the plan if that still holds, and
//! otherwise binds its own text. So all errors come from the client's text.

use std::hash::BuildHasher as _;
use std::sync::Arc;

use base::map::HashMap;
use base::memory::{Account, Reservation};
use datum::error::sqlstate;
use datum::{Datum, Result, Type};
use exec_state::basics::planted::{self, Bug};
use sql::parse::Template;
use sql::plan::Query;
use sql::{InferredParam, Parsed};

use super::Session;
use super::kept_memory::{FIXED_BYTES, bytes_of};
use super::plan::may_be_kept;
use super::portal::{Bound, Prepared};

base::threshold! {
    /// The texts whose plans a session keeps without being asked.
    ENTRIES_MAX: usize = 256, Count "cache.statements", drawn 0..=64;
    /// A template is planned once so many of its texts were.
    TEMPLATE_AFTER: u64 = 2, Count "cache.template_after_texts", drawn 1..=2;
    /// A longer text is not kept.
    TEXT_BYTES_MAX: usize = 16 << 10, Bytes "cache.statement_text_bytes", drawn 40..=400;
    /// The memory of one session's entries.
    BYTES_MAX: u64 = 4 << 20, Bytes "cache.statement_bytes", drawn 32_768..=524_288;
}

/// The trees and plans of the texts that a session has got last.
#[derive(Default)]
pub(super) struct StatementCache {
    /// By the hash of their keys.
    entries: HashMap<u64, Entry>,
    /// Counts the lookups.
    clock: u64,
    /// Its part of the node's account, from the first entry on.
    memory: Option<Account>,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash)]
struct Key<'a> {
    text: &'a str,
    /// The types of the parameters, or of the constants.
    oids: &'a [u32],
    is_template: bool,
}

struct Entry {
    /// The parts of its [`Key`].
    key: (String, Vec<u32>, bool),
    /// The last text that was planned, and its plan if that can be kept.
    last: (Parsed, Option<Arc<Bound>>),
    generic: Option<Arc<Generic>>,
    last_used: u64,
    uses: u64,
    bindings: u64,
    _memory: Reservation,
}

/// The plan of a template. To the client it has no parameters.
struct Generic {
    parsed: Parsed,
    bound: Arc<Bound>,
    constants: Vec<InferredParam>,
}

/// What the cache has for a statement, and where the statement's plan goes.
pub(super) struct Ticket {
    oids: Vec<u32>,
    template: Option<Template>,
    offer: Offer,
}

enum Offer {
    Nothing,
    OfText(Arc<Bound>),
    OfTemplate(Arc<Generic>),
}

impl Ticket {
    /// The plan on offer, which may be outdated.
    pub fn plan(&self) -> Option<Arc<Bound>> {
        match &self.offer {
            Offer::Nothing => None,
            Offer::OfText(bound) => Some(bound.clone()),
            Offer::OfTemplate(generic) => Some(generic.bound.clone()),
        }
    }

    /// Parses the statement, if it has only the tree of its template.
    pub fn own_tree(&self, parsed: &Parsed) -> Result<Option<Parsed>> {
        match self.offer {
            Offer::OfTemplate(_) => Ok(sql::parse(parsed.source())?.pop()),
            _ => Ok(None),
        }
    }

    fn key<'a>(&'a self, text: &'a str) -> Key<'a> {
        let text = self.template.as_ref().map_or(text, |template| &template.text);
        Key { text, oids: &self.oids, is_template: self.template.is_some() }
    }
}

impl StatementCache {
    /// Parses a text, unless it is known. A single statement may come with a ticket. One with a name gets no template,
    /// because EXPLAIN and CREATE TABLE AS can bind its tree.
    pub fn parse(
        &mut self,
        text: &str,
        oids: &[u32],
        has_name: bool,
    ) -> Result<(Vec<Parsed>, Option<Ticket>)> {
        if text.len() > TEXT_BYTES_MAX.get() || ENTRIES_MAX.get() == 0 {
            return Ok((sql::parse(text)?, None));
        }
        let mut ticket = Ticket { oids: oids.to_vec(), template: None, offer: Offer::Nothing };
        let mut found = self.offer(ticket.key(text), text);
        if found.is_none()
            && !has_name
            && oids.is_empty()
            && let Some(template) = Template::of(text)
        {
            ticket.oids = template.types.iter().map(|ty| ty.map_or(0, Type::oid)).collect();
            ticket.template = Some(template);
            found = self.offer(ticket.key(text), text);
        }
        if let Some((parsed, offer)) = found {
            return Ok((vec![parsed], Some(Ticket { offer, ..ticket })));
        }
        let all = sql::parse(text)?;
        let is_kept = matches!(&all[..], [one] if may_be_kept(one.kind()) && !one.has_system_time() && !one.has_past_source());
        Ok((all, is_kept.then_some(ticket)))
    }

    /// DISCARD PLANS.
    pub fn clear(&mut self) {
        self.entries.clear();
    }

    fn offer(&mut self, key: Key<'_>, text: &str) -> Option<(Parsed, Offer)> {
        self.clock += 1;
        let hash = self.entries.hasher().hash_one(key);
        let entry = self.entries.get_mut(&hash).filter(|entry| entry.has(key))?;
        (entry.last_used, entry.uses) = (self.clock, entry.uses + 1);
        let (parsed, plan) = &entry.last;
        match &entry.generic {
            Some(generic) => {
                Some((parsed.sibling(text, &generic.parsed), Offer::OfTemplate(generic.clone())))
            }
            None if key.is_template && parsed.source() != text => None,
            None => Some((parsed.clone(), plan.clone().map_or(Offer::Nothing, Offer::OfText))),
        }
    }

    fn take(&mut self, key: Key<'_>) -> Option<Entry> {
        let hash = self.entries.hasher().hash_one(key);
        self.entries.remove(&hash).filter(|entry| entry.has(key))
    }

    /// Removes the entries that were used longest ago, until there is room for one more.
    fn make_room(&mut self, bytes: u64, of_node: &Account) -> Option<Reservation> {
        let memory = self.memory.get_or_insert_with(|| of_node.child("cached statements", BYTES_MAX.get()));
        if bytes > BYTES_MAX.get() / 4 {
            return None;
        }
        loop {
            if self.entries.len() < ENTRIES_MAX.get()
                && let Ok(reserved) = memory.reserve(bytes)
            {
                return Some(reserved);
            }
            let (oldest, _) = self.entries.iter().min_by_key(|(_, entry)| entry.last_used)?;
            let oldest = *oldest;
            self.entries.remove(&oldest);
        }
    }
}

impl Entry {
    fn has(&self, key: Key<'_>) -> bool {
        key == Key { text: &self.key.0, oids: &self.key.1, is_template: self.key.2 }
    }
}

impl Session {
    /// Makes the plan on offer that of the statement. Returns `false` if its constants need a plan of their own.
    pub(super) fn adopt_cached_plan(&mut self, prepared: &Prepared, bound: &Arc<Bound>) -> bool {
        let fits = match prepared.cached.as_ref().map(|ticket| &ticket.offer) {
            Some(Offer::OfTemplate(generic)) => self.read_constants(prepared, generic),
            _ => true,
        };
        if fits {
            prepared.keep(bound);
        }
        fits
    }

    /// Gives a statement the values of its constants, if all of them are valid, and the session allows generic plans.
    fn read_constants(&mut self, prepared: &Prepared, generic: &Generic) -> bool {
        let template = prepared.cached.as_ref().and_then(|ticket| ticket.template.as_ref());
        let settings = self
            .shared
            .change_settings(|it| (!it.cached().forces_custom_plans).then(|| it.format_at(self.began)));
        let Some((template, settings)) = template.zip(settings) else { return false };
        let texts = generic.constants.iter().zip(&template.values);
        let values: Result<Arc<[Datum]>> = texts.map(|(place, text)| place.read(text, &settings)).collect();
        values.is_ok_and(|values| prepared.constants.set(values).is_ok())
    }

    /// Keeps the first plan of a statement for the next one with its text, or with its template. Returns the plan to run.
    pub(super) async fn cache_plan(
        &mut self,
        prepared: &Prepared,
        parsed: &Parsed,
        mut bound: Arc<Bound>,
    ) -> Result<Arc<Bound>> {
        // A later binding must keep the types that the client was told, which another statement would not.
        let is_kept = bound.inputs.is_some() && prepared.last_bound().is_none();
        let Some(ticket) = prepared.cached.as_ref().filter(|_| is_kept) else { return Ok(bound) };
        let key = ticket.key(parsed.source());
        let (uses, bindings) = self.cache.take(key).map_or((0, 1), |old| (old.uses, old.bindings + 1));
        // A template that has no good plan, or whose plans do not last, is tried less and less often.
        let is_due = bindings >= TEMPLATE_AFTER.get() && (bindings.is_power_of_two() || uses > 4 * bindings);
        let generic = match &ticket.template {
            Some(template) if is_due => self.plan_template(template, &bound).await?,
            _ => None,
        };
        let plan = Some(bound.clone()).filter(|bound| generic.is_none() && lasts(bound));
        let plan_bytes = generic.as_ref().map_or(bound.bytes, |generic| generic.bound.bytes);
        let bytes = 2 * FIXED_BYTES + bytes_of(parsed.source(), plan_bytes) + key.text.len() as u64;
        if let Some(generic) = generic.as_ref().filter(|generic| self.read_constants(prepared, generic)) {
            bound = generic.bound.clone();
        }
        let Some(_memory) = self.cache.make_room(bytes, &self.node.cached_statements) else {
            return Ok(bound);
        };
        let entry = Entry {
            key: (key.text.to_owned(), key.oids.to_vec(), key.is_template),
            last: (parsed.clone(), plan),
            generic,
            last_used: self.cache.clock,
            uses,
            bindings,
            _memory,
        };
        let hash = self.cache.entries.hasher().hash_one(key);
        self.cache.entries.insert(hash, entry);
        Ok(bound)
    }

    /// The plan of a template, if it is as good as `own`, the plan of one of its texts (PC4).
    async fn plan_template(&mut self, template: &Template, own: &Bound) -> Result<Option<Arc<Generic>>> {
        let catalog = self.session_catalog();
        let fits = |query: &&Arc<Query>| query.serves_all_values(&catalog) || query.names_its_rows();
        let Some(query) = own.query.as_ref().filter(fits) else {
            return Ok(None);
        };
        let Some(parsed) = sql::parse(&template.text).ok().and_then(|mut all| all.pop()) else {
            return Ok(None);
        };
        let mut bound = match self.bind_with(&parsed, &template.types, self.versions(), None).await {
            Ok(bound) => bound,
            Err(error) if error.code() == sqlstate::QUERY_CANCELED => return Err(error),
            Err(_) => return Ok(None),
        };
        let is_as_good = lasts(&bound)
            && bound.fields == own.fields
            && bound.query.as_ref().is_some_and(|it| {
                let is_pinned = |query: &Query| query.pinning.as_ref().map(|pinning| pinning.is_followed);
                it.is_outline()
                    || (it.has_shape_of(query)
                        && is_pinned(it) == is_pinned(query)
                        && it.serves_all_values(&catalog))
            });
        let place = |(ty, index): (&Option<Type>, u32)| match ty {
            Some(ty) => Some(InferredParam { index, ty: (*ty).into(), explicit: false }),
            None => bound.inferred_params.iter().copied().find(|it| it.index == index && it.takes_literals()),
        };
        let constants: Option<Vec<InferredParam>> = template.types.iter().zip(0..).map(place).collect();
        bound.params.clear();
        let generic = |constants| Arc::new(Generic { parsed, bound: Arc::new(bound), constants });
        Ok(constants.filter(|_| is_as_good).map(generic))
    }
}

/// Whether a plan can serve a later statement.
fn lasts(bound: &Bound) -> bool {
    bound.inputs.is_some() && (!bound.is_momentary || planted::on(Bug::PlanKeepsMoment))
}
