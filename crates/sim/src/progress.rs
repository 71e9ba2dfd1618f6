//! The check of progress: under a fault that does not end, the cluster meets the [`Fate`] that its outage states.
//!
//! ```text
//!   the victim gets leaderships, ─► the fault ─► each healthy node runs all probes ─► the fault ─► the victim
//!   locks, a job and intents        begins       and is ready, again and again        ends         serves
//! ```
//! The check begins with a whole cluster and has only one fault. Under the overlapping faults of a
//! [`crate::faults::Plan`], a range may rightly lack a quorum.

mod driver;
mod leaders;
mod prober;
mod probes;

use std::rc::Rc;
use std::time::Duration;

use futures::future::{try_join, try_join_all};

use self::driver::Driver;
use self::prober::{PAUSE, Prober};
use crate::cluster::{Cluster, NODES};
use crate::faults::{Dice, Fate, Fault, Outage};
use crate::journal::Journal;
use crate::session::Session;
use crate::time;

/// A round of all probes at one node may take so much longer than its probes of rows. Four times `--max-offset` is added
/// to each bound, because new leaders, read leases and restarts wait for it.
const REST_OF_ROUND: Duration = Duration::from_secs(10);
/// With a slow quorum, LOCK TABLE is a slow commit too: three nodes queue for the table, each commit has up to three log
/// entries, and each entry waits for up to two syncs of 1.5 s.
const SLOW_TABLE_LOCKS: Duration = Duration::from_secs(3 * 3 * 3);
/// Between far nodes a round may take so many round trips more. The probes of all nodes queue for the same locks.
const ROUND_TRIPS: u32 = 150;
/// So long after the start of the fault, all broken connections have timed out.
const NOTICED_AFTER: Duration = Duration::from_secs(7);
/// The last round begins no sooner. By then, a node that cannot write has used up the stored bound of its clock.
const LAST_ROUND_AFTER: Duration = Duration::from_secs(15);

/// Runs the check. Returns the longest time that a healthy node took to serve its rows.
///
/// # Errors
/// If a node does not serve in time, or an invariant is violated.
pub fn check(
    cluster: &mut Cluster,
    outage: &Outage,
    dice: &Dice,
    journal: &Rc<Journal>,
) -> Result<Duration, String> {
    let mut fault = (outage.draw)(dice);
    let (victim, fate) = (fault.victim(), outage.fate);
    let extra = dice.max_offset * 4 + fault.round_trip() * ROUND_TRIPS;
    let table_locks = if outage.has_slow_quorum { SLOW_TABLE_LOCKS } else { Duration::ZERO };
    let prober = |node| Prober {
        node,
        network: cluster.network.clone(),
        journal: journal.clone(),
        rng: dice.rng.child(),
        expires_jobs: outage.expires_jobs,
        rows_within: outage.serves_within + extra,
        bound: outage.serves_within + REST_OF_ROUND + table_locks + extra,
    };
    let all: Vec<Prober> = (0..dice.count).map(prober).collect();
    let at_victim = all[victim].clone();
    cluster.note(victim, format_args!("is the victim of the outage {}", outage.name));

    let mut driver = Driver::new(cluster, dice.count);
    driver.run(None, at_victim.clone().open(probes::TABLES))?;
    driver.wait_until_whole()?;
    if fate == Fate::Keeps {
        driver.run(None, at_victim.clone().open(probes::NO_MERGES))?;
    }
    driver.gather_leaderships(victim)?;
    let held: &[&[&str]] = match fate {
        Fate::Returns | Fate::Lost => &[probes::ADVISORY_HOLDER, probes::HOLDER],
        Fate::Keeps => &[probes::KEEPER],
        Fate::Serves | Fate::Wavers | Fate::Reads | Fate::Halts => &[],
    };
    let mut holders = Vec::new();
    for statements in held {
        holders.push(driver.run(None, at_victim.clone().open(statements))?);
    }
    driver.spawn(at_victim.clone().keep_writing());
    driver.wait(PAUSE.mul_f64(dice.rng.next_f64()))?;
    let job = driver.run(None, at_victim.clone().start_job())?;
    driver.wait_for_intent(victim)?;

    fault.begin(driver.cluster);
    let slowest = probe(&mut driver, &mut fault, fate, all.clone(), job.clone())?;
    if let Some(keeper) = holders.pop_if(|_| fate == Fate::Keeps) {
        let committing = async move { keeper.ask("COMMIT").await };
        let lost = move |failure| format!("a session at {} has lost its locks: {failure:?}", NODES[victim]);
        driver.run(Some(&mut fault), async move { committing.await.map_err(lost) })?;
    }
    if fate != Fate::Lost {
        holders.iter().for_each(Session::hang_up);
        fault.end(driver.cluster);
        let struck = if matches!(fate, Fate::Reads | Fate::Halts) { all } else { vec![at_victim] };
        driver.run(None, try_join_all(struck.into_iter().map(move |prober| prober.recover(job.clone()))))?;
    }
    Ok(slowest)
}

/// Checks the fate of a fault that has just begun. Returns the longest time that a healthy node took to serve its rows.
fn probe(
    driver: &mut Driver<'_>,
    fault: &mut Box<dyn Fault>,
    fate: Fate,
    mut nodes: Vec<Prober>,
    job: String,
) -> Result<Duration, String> {
    let from = time::now() + fault.takes_effect_after();
    let (victim, last_from) = (nodes[fault.victim()].clone(), from + LAST_ROUND_AFTER);
    if matches!(fate, Fate::Wavers | Fate::Returns | Fate::Lost) {
        nodes.remove(victim.node);
    }
    let probing = try_join_all(nodes.into_iter().map(move |prober| {
        let job = job.clone();
        async move {
            match fate {
                Fate::Reads => prober.keep_reading(last_from).await,
                Fate::Halts => prober.never_write(last_from).await.map(|()| Duration::ZERO),
                _ => prober.keep_probing(from + NOTICED_AFTER, last_from, &job).await,
            }
        }
    }));
    let watching = async move {
        match fate {
            Fate::Returns | Fate::Lost => victim.become_unready(last_from).await,
            Fate::Keeps | Fate::Reads => victim.stay_ready(last_from).await,
            Fate::Serves | Fate::Wavers | Fate::Halts => Ok(()),
        }
    };
    let work = try_join(probing, watching);
    let (times, ()) = match fate {
        Fate::Keeps => driver.run_with_steady_leaders(fault, work)?,
        _ => driver.run(Some(fault), work)?,
    };
    Ok(times.into_iter().max().unwrap_or_default())
}
