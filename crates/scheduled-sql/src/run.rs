//! [`RunTask`]: one run of an entry, from the record of its start to that of its end.

use std::sync::Arc;
use std::time::Duration;

use catalog::DescriptorId;
use datum::Error;
use datum::error::sqlstate;
use jobs::Saver;
use proto::BoxFuture;
use tokio_util::sync::CancellationToken;

use crate::tables::{Due, Tables};
use crate::{RUNS_KEPT, Service, command};

/// The time between two attempts to write a record.
const PAUSE: Duration = Duration::from_millis(500);
/// A longer message of an error is cut.
const MESSAGE_BYTES_MAX: usize = 4_096;

pub struct RunTask {
    pub service: Arc<Service>,
    pub extension: DescriptorId,
    pub claim: Saver,
    pub due: Due,
    /// Its entry was removed or deactivated.
    pub canceled: CancellationToken,
    pub removes_old_runs: bool,
}

impl RunTask {
    /// Returns the time up to which the entry is not due again.
    pub async fn run(self) -> i64 {
        let node = &self.service.node;
        let mut ended = None;
        let outcome = {
            let mut work: BoxFuture<'_, jobs::Result<()>> = Box::pin(self.record_and_run(&mut ended));
            node.coordinator.settings().admission.paced(std::pin::Pin::new(&mut work)).await
        };
        match outcome {
            Ok(()) | Err(jobs::Error::Replaced) => {}
            Err(error) => {
                let error = error.into_sql();
                tracing::warn!(
                    jobid = self.due.entry,
                    sqlstate = error.code(),
                    "cannot record a run of pg_cron"
                );
            }
        }
        ended.unwrap_or_else(|| node.now()).max(self.due.at)
    }

    async fn record_and_run(&self, ended: &mut Option<i64>) -> jobs::Result<()> {
        let (service, entry) = (&*self.service, self.due.entry);
        let place = service.gateway.enter_for_job();
        let pid = place.as_ref().map(|place| place.pid);
        let (mut tables, started) = loop {
            let starting = async {
                let opened = Tables::open(service, self.extension, self.claim.clone()).await?;
                let Some(mut tables) = opened else { return Ok(None) };
                let started = tables.start(&self.due, pid).await?;
                Ok::<_, jobs::Error>(started.map(|started| (tables, started)))
            };
            match starting.await {
                Ok(Some(started)) => break started,
                Ok(None) => return Ok(()),
                // Also after an unknown outcome: if the start was recorded, this time has had its run (CR3).
                Err(jobs::Error::Interrupted(_)) => tokio::time::sleep(PAUSE).await,
                Err(error) => return Err(error),
            }
        };
        let result = match &place {
            Some(place) => command::run(self, &started, (place.pid, place.secret)).await,
            None => Err(Error::new(sqlstate::TOO_MANY_CONNECTIONS, "the node has too many connections")),
        };
        drop(place);
        let at = *ended.insert(service.node.now());
        let (status, counter, mut message) = match result {
            Ok(tag) => ("succeeded", &service.succeeded, tag),
            Err(_) if self.canceled.is_cancelled() => ("failed", &service.failed, "job canceled".to_owned()),
            Err(error) => ("failed", &service.failed, describe(&error)),
        };
        counter.inc();
        message.truncate(message.floor_char_boundary(MESSAGE_BYTES_MAX));
        loop {
            match tables.end(entry, started.id, (status, &message), at).await {
                Err(jobs::Error::Interrupted(_)) => tokio::time::sleep(PAUSE).await,
                done => break done?,
            }
        }
        if self.removes_old_runs {
            // A later run removes what this one cannot.
            drop(tables.remove_old_runs(entry, RUNS_KEPT.get()).await);
        }
        Ok(())
    }
}

/// An error as libpq prints it.
fn describe(error: &Error) -> String {
    let fields = error.fields();
    let lines = [
        ("ERROR", Some(&fields.message)),
        ("DETAIL", fields.detail.as_ref()),
        ("HINT", fields.hint.as_ref()),
    ];
    let lines = lines.into_iter().filter_map(|(label, text)| Some(format!("{label}:  {}\n", text?)));
    lines.collect()
}
