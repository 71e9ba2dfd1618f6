//! [`Decoder`]: the reader and the plugin of a slot that is in use.

use std::sync::Arc;
use std::time::Duration;

use base::Timestamp;
use change_streams::{AllTables, Event, Lsn, Reader, ReaderOptions, Selection};
use datum::error::sqlstate;
use datum::{Error, Result};
use exec::publisher::Caller;

use crate::hold::{Ending, Hold};
use crate::plugins::{self, Client, Output, Plugin};
use crate::published::{PublishedTables, require_publications};
use crate::record::{Loss, Publications, Sender, Slot, Totals, lost};
use crate::store::Moment;
use crate::{Service, slots};

/// What a consumer asks of a slot.
pub(crate) struct Request<'a> {
    pub slot: &'a str,
    /// The plugin's.
    pub options: &'a [(String, Option<String>)],
    /// The decoder begins here, or at the slot's position if that is later.
    pub from: Lsn,
    /// A boundary.
    pub until: Option<Lsn>,
    pub delay: Duration,
    /// The consumer leaves the slot where it is.
    pub is_peek: bool,
    /// Its stream, unless it is a function.
    pub sender: Option<&'a Sender>,
    /// The name of the function that asks, if that can only return text.
    pub text_function: Option<&'a str>,
}

/// Gives the events of a slot, and encodes them.
pub(crate) struct Decoder {
    /// Commits below this are left out.
    pub from: Lsn,
    /// The slot itself needed earlier ones.
    pub skips: bool,
    /// What it has encoded.
    pub totals: Totals,
    node: Arc<exec::Node>,
    plugin: Box<dyn Plugin>,
    reader: Reader,
    /// What follows, while `reader` ends a cell with earlier publications (P5).
    rest: Option<ReaderOptions>,
    published: Option<Arc<PublishedTables>>,
    /// All commits below this are encoded.
    reached: Lsn,
    /// The consumer does not want the open transaction, because of its origin.
    is_unwanted: bool,
}

/// What the transaction that takes the slot has decided.
struct Start {
    plugin: Box<dyn Plugin>,
    from: Lsn,
    skips: bool,
    earlier: Option<Publications>,
    opened_at: Timestamp,
}

impl Decoder {
    /// Takes the slot, and begins to read.
    pub async fn open(
        service: &Arc<Service>,
        caller: &Caller,
        request: &Request<'_>,
    ) -> Result<(Arc<Hold>, Decoder)> {
        let taking =
            service.acquire(caller, request.slot, false, |slot, at| prepare(caller, request, slot, at));
        let (hold, Start { plugin, from, skips, earlier, opened_at }) = taking.await?;
        let database = caller.session.database;
        let tables_of = |names: &[String]| PublishedTables::new(database, names, opened_at);
        let published = plugin.publications().map(tables_of);
        let options = |tables: Option<Arc<PublishedTables>>, from: Lsn, until: Option<Lsn>| ReaderOptions {
            database,
            selection: selection(tables),
            from,
            until,
            delay: request.delay,
            is_for_slot: true,
        };
        let (first, rest) = match earlier {
            None => (options(published.clone(), from, request.until), None),
            Some(earlier) => {
                base::sometimes!("a stream ended a cell with the publications of an earlier one");
                let next = from.next_cell();
                let end = request.until.map_or(next, |until| until.min(next));
                let rest = options(published.clone(), next, request.until);
                (options(earlier.as_deref().map(tables_of), from, Some(end)), Some(rest))
            }
        };
        let (node, reader) = (service.node.clone(), Reader::start(&service.node, first));
        let totals = Totals::default();
        Ok((
            hold,
            Decoder {
                from,
                skips,
                totals,
                node,
                plugin,
                reader,
                rest,
                published,
                reached: from,
                is_unwanted: false,
            },
        ))
    }

    /// As [`Reader::next`].
    pub async fn next(&mut self) -> Result<Option<Vec<Event>>> {
        if let Some(published) = &self.published {
            published.check_at(self.reached)?;
        }
        loop {
            if let Some(events) = self.reader.next().await? {
                return Ok(Some(events));
            }
            let Some(rest) = self.rest.take() else { return Ok(None) };
            self.reader = Reader::start(&self.node, rest);
        }
    }

    /// The outputs of the next event.
    pub fn encode(&mut self, event: &Event) -> Result<Vec<Output>> {
        let mut outputs = Vec::new();
        if let Event::Begin(commit) = event {
            self.is_unwanted = commit.origin.is_some_and(|origin| !self.plugin.wants_origin(origin));
        }
        if !self.is_unwanted {
            self.plugin.encode(event, &mut outputs)?;
        }
        self.is_unwanted &= !matches!(event, Event::Commit(_));
        self.reached = position_after(event).unwrap_or(self.reached);
        self.totals.transactions += u64::from(matches!(event, Event::Commit(_)));
        self.totals.bytes += outputs.iter().map(|output| output.data.len() as u64).sum::<u64>();
        Ok(outputs)
    }

    pub fn obstacle(&self) -> Option<String> {
        self.reader.obstacle()
    }
}

fn prepare(caller: &Caller, request: &Request<'_>, slot: &mut Slot, at: &Moment) -> Result<Start> {
    slot.check_usable(caller.session.database.0)?;
    let plugin = plugins::open(&slot.plugin, request.options, client(caller))?;
    if let Some(function) = request.text_function.filter(|_| plugin.is_binary()) {
        let message = format!(
            "logical decoding output plugin \"{}\" produces binary output, but function \
             \"{function}(name,pg_lsn,integer,text[])\" expects textual data",
            slot.plugin
        );
        return Err(Error::new(sqlstate::FEATURE_NOT_SUPPORTED, message));
    }
    let mut publications = plugin.publications().map(<[String]>::to_vec);
    if let Some(names) = &mut publications {
        require_publications(&at.catalog, caller.session.database, names)?;
        names.sort();
        names.dedup();
    }
    let from = request.from.max(slot.needed);
    // The slot's consumer may have got positions that it has not confirmed. A peek must not change their meaning.
    let earlier = if request.is_peek {
        slot.clone().choose(from, &publications)
    } else {
        slot.choose(from, &publications)
    };
    slot.peeked = request.is_peek.then_some(publications);
    slot.timeout = slots::chosen_timeout(caller).unwrap_or(slot.timeout);
    if let Some(owner) = &mut slot.owner {
        owner.sender = request.sender.cloned();
    }
    Ok(Start { plugin, from, skips: from > slot.needed, earlier, opened_at: at.now })
}

fn selection(published: Option<Arc<PublishedTables>>) -> Arc<dyn Selection> {
    let Some(published) = published else { return Arc::new(AllTables) };
    published
}

fn client(caller: &Caller) -> Client {
    let settings = caller.session.settings();
    Client {
        format: caller.format.clone(),
        search_path: settings.cached().search_path.clone(),
        user: caller.rights.user.role.name.clone(),
        encoding: settings.cached().client_encoding,
    }
}

/// Frees the slot after an error of its decoder, and marks it if no decoder can go on (P6). Returns the error for the client.
pub(crate) async fn give_up(hold: &Hold, error: Error) -> Error {
    let is_lost = change_streams::is_history_lost(&error);
    // Without the mark, the next decoder fails in the same way.
    drop(hold.release(if is_lost { Ending::LoseHistory } else { Ending::Keep }).await);
    if is_lost { lost(hold.name(), Loss::History.reason()) } else { error }
}

/// The position from which a stream goes on after an event, if the event ends a transaction or lies between two.
pub(crate) fn position_after(event: &Event) -> Option<Lsn> {
    match event {
        Event::Commit(commit) => Some(commit.end_lsn),
        Event::Message { lsn, message } if !message.is_transactional => Some(*lsn),
        Event::Resolved(boundary) => Some(*boundary),
        _ => None,
    }
}
