//! [`State`]: how far a move has come, and [`Move`]: the sessions of a step.
//!
//! The state is a setting of the target database. So it commits together with DDL, and no application, dump of tables
//! or stream meets a table that it does not know.

use std::collections::BTreeSet;

use anyhow::{Context as _, Result, ensure};

use crate::address::Address;
use crate::options::Databases;
use crate::server::{Server, identifier, literal};
use crate::stream::Stream;
use crate::tables;

const SETTING: &str = "holdfast_move.state";
const DATABASE_OID: &str = "SELECT oid FROM pg_database WHERE datname = current_database()";

/// A move that has begun. No other command works on it while these sessions last.
pub(crate) struct Move {
    pub source: Server,
    pub target: Server,
    pub state: State,
}

pub(crate) struct State {
    pub phase: Phase,
    /// A random part of the names of its streams, so that one source can have several targets.
    id: u32,
    /// See [`source_identity`].
    source: String,
    /// The OID of the target. A restored copy of it has the setting too, and must not touch the streams.
    target: String,
    pub schema_checksum: u32,
    /// MV7: the [`tables::storages`] of the sender when the stream began, or when `verify` last found no difference.
    pub storages: BTreeSet<u32>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Phase {
    /// The target has the schema.
    Copying,
    /// It has all rows, and applies the changes.
    Following,
    /// The application uses the target.
    Finished,
    /// The same, and the source applies its changes.
    WayBack,
    /// The application uses the source again.
    Returned,
    /// It was given up before its finish.
    Stopped,
}

impl Move {
    pub async fn open(databases: &Databases) -> Result<Move> {
        let (source, target) =
            (Address::parse("source", &databases.source)?, Address::parse("target", &databases.target)?);
        let (source, target) = (Server::connect(&source).await?, Server::connect(&target).await?);
        let state = State::lock(&target)
            .await?
            .context("no move to this database has begun: run `holdfast move start`")?;
        Move::resume(source, target, state).await
    }

    pub async fn resume(source: Server, target: Server, state: State) -> Result<Move> {
        ensure!(
            source_identity(&source).await? == state.source,
            "the target belongs to a move from another source"
        );
        source.exclude_others(&state.id.to_string()).await?;
        Ok(Move { source, target, state })
    }

    pub fn forward(&self) -> Stream<'_> {
        Stream { from: &self.source, to: &self.target, name: format!("holdfast_move_{}", self.state.id) }
    }

    pub fn way_back(&self) -> Stream<'_> {
        Stream { from: &self.target, to: &self.source, name: format!("holdfast_way_back_{}", self.state.id) }
    }

    pub async fn enter(&mut self, phase: Phase) -> Result<()> {
        self.state.phase = phase;
        if matches!(phase, Phase::Finished | Phase::Returned | Phase::Stopped) {
            self.state.storages.clear();
        }
        self.state.store(&self.target).await
    }

    /// The error for a step that does not fit the phase.
    pub fn wrong_step(&self) -> anyhow::Error {
        anyhow::Error::msg(match self.state.phase {
            Phase::Copying => "the first copy is not done: run `holdfast move start` again",
            Phase::Following => "the move is not finished: the application still uses the source",
            Phase::Finished => "the move is finished, and has no way back",
            Phase::WayBack => "the move is finished",
            Phase::Returned => "the move has gone back: drop the target database to begin again",
            Phase::Stopped => "the move was stopped: drop the target database to begin again",
        })
    }
}

impl State {
    pub async fn new(source: &Server, target: &Server, schema_checksum: u32) -> Result<State> {
        let id = source.value("SELECT (random() * 1e9)::int").await?.parse::<u32>()?;
        Ok(State {
            phase: Phase::Copying,
            id,
            source: source_identity(source).await?,
            target: target.value(DATABASE_OID).await?,
            schema_checksum,
            storages: tables::storages(source).await?,
        })
    }

    /// Excludes other commands from the target, and reads its state.
    pub async fn lock(target: &Server) -> Result<Option<State>> {
        target.exclude_others(SETTING).await?;
        State::read(target).await
    }

    /// `None` if no move has begun. `SHOW` would give the state at the time of the login.
    pub async fn read(target: &Server) -> Result<Option<State>> {
        let query = "SELECT unnest(s.setconfig) FROM pg_db_role_setting s JOIN pg_database d ON d.oid = s.setdatabase \
             WHERE s.setrole = 0 AND d.datname = current_database()";
        let settings = target.column(query).await?;
        let stored = settings.iter().find_map(|setting| setting.strip_prefix(SETTING)?.strip_prefix('='));
        let Some(text) = stored else { return Ok(None) };
        let state = State::parse(text)
            .with_context(|| format!("the setting {SETTING} of the target has an unknown format"))?;
        Ok((state.target == target.value(DATABASE_OID).await?).then_some(state))
    }

    pub async fn store(&self, target: &Server) -> Result<()> {
        let storages: Vec<String> = self.storages.iter().map(|storage| format!(" {storage}")).collect();
        let text = format!(
            "1 {} {} {} {} {}{}",
            self.phase.name(),
            self.id,
            self.source,
            self.target,
            self.schema_checksum,
            storages.concat()
        );
        let database = identifier(target.address.database());
        target.run(&format!("ALTER DATABASE {database} SET {SETTING} = {}", literal(&text))).await
    }

    fn parse(text: &str) -> Option<State> {
        let words: Vec<&str> = text.split(' ').collect();
        let ["1", phase, id, source, target, checksum, ref storages @ ..] = words[..] else { return None };
        Some(State {
            phase: Phase::ALL.into_iter().find(|known| known.name() == phase)?,
            id: id.parse().ok()?,
            source: source.to_owned(),
            target: target.to_owned(),
            schema_checksum: checksum.parse().ok()?,
            storages: storages
                .iter()
                .map(|word| word.parse::<u32>().ok())
                .collect::<Option<BTreeSet<u32>>>()?,
        })
    }
}

impl Phase {
    const ALL: [Phase; 6] =
        [Phase::Copying, Phase::Following, Phase::Finished, Phase::WayBack, Phase::Returned, Phase::Stopped];

    fn name(self) -> &'static str {
        match self {
            Phase::Copying => "copying",
            Phase::Following => "following",
            Phase::Finished => "finished",
            Phase::WayBack => "way-back",
            Phase::Returned => "returned",
            Phase::Stopped => "stopped",
        }
    }
}

/// Tells a database of PostgreSQL from all others, whatever its address is.
async fn source_identity(source: &Server) -> Result<String> {
    source.value("SELECT system_identifier || '/' || d.oid FROM pg_control_system(), pg_database d WHERE datname = current_database()").await
}
