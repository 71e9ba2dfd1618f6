//! [`ClientFeed`]: a feed whose messages are the rows of its statement. It has no job, and protects no history.

use std::sync::Arc;

use base::Timestamp;
use datum::{Batch, Datum, Result};
use exec_state::node::Node;
use exec_state::services::changefeeds::FeedRows;
use proto::BoxFuture;

use crate::envelope::resolved_text;
use crate::options::{Envelope, Options};
use crate::progress::{Position, Resolver};
use crate::source::{Item, Source};
use crate::spec::Spec;

/// A feed to the client.
pub(crate) struct ClientFeed {
    source: Source,
    spec: Arc<Spec>,
    envelope: Envelope,
    resolver: Resolver,
    high_water: Option<Timestamp>,
    /// How the source has ended.
    end: Option<Result<()>>,
}

impl ClientFeed {
    pub fn start(node: &Arc<Node>, spec: Spec, options: Options) -> ClientFeed {
        let (position, spec) = (Position::first(&spec), Arc::new(spec));
        let every = options.resolved.map(|every| every.max(options.checkpoint_every.unwrap_or_default()));
        ClientFeed {
            envelope: options.envelope,
            resolver: Resolver::new(every),
            source: Source::start(node, spec.clone(), options, position),
            spec,
            high_water: None,
            end: None,
        }
    }

    fn add(&mut self, item: Item, rows: &mut Batch) {
        match item {
            Item::Message(message) => {
                let value = message.value.map_or(Datum::Null, Datum::bytea);
                rows.push([Datum::text(&*message.topic), Datum::bytea(message.key), value]);
            }
            Item::Progress(position) => {
                self.high_water = position.shown(&self.spec);
                self.resolve(rows);
            }
            Item::Obstacle(_) => {}
        }
    }

    fn resolve(&mut self, rows: &mut Batch) {
        if let Some(resolved) = self.high_water
            && self.resolver.takes(resolved, self.end.is_some())
        {
            rows.push([Datum::Null, Datum::Null, Datum::bytea(resolved_text(self.envelope, resolved))]);
        }
    }
}

impl FeedRows for ClientFeed {
    fn next(&mut self) -> BoxFuture<'_, Result<Option<Batch>>> {
        Box::pin(async move {
            let mut rows = Batch::new(3);
            while rows.is_empty() {
                if let Some(end) = &self.end {
                    return end.clone().map(|()| None);
                }
                let next = self.source.next().await;
                match next {
                    Ok(Some(items)) => items.into_iter().for_each(|item| self.add(item, &mut rows)),
                    end => {
                        self.end = Some(end.map(drop));
                        self.resolve(&mut rows);
                    }
                }
            }
            Ok(Some(rows))
        })
    }
}
