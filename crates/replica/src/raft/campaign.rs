//! [`Campaign`]: when a candidate asks for votes again.
//!
//! A candidate that starts a new election discards the votes of the previous one. If votes take longer than the pause
//! between two elections, because other nodes are far away or busy, no election ever succeeds:
//!
//! ```text
//!   asks in term 5 ──► asks in term 6 ──► asks in term 7 ──►
//!              votes of term 5 ──► ✗   votes of term 6 ──► ✗
//! ```
//! And two candidates that ask at the same time each vote for themselves. So the pauses grow, and are random; and a
//! candidate defers to one that stands earlier than itself.
//!
//! A vote needs a sync, and a pre-vote does not. So on a slow disk, the pre-votes for the next term would overtake the
//! votes of this one. A replica that stores a vote therefore neither stands nor grants a pre-vote ([`Voting`]). The
//! winner needs some more syncs before it sends heartbeats, so that goes on for a multiple of the time of this one.

use std::time::Duration;

use base::backoff::Backoff;
use base::env::Rng;
use parking_lot::Mutex;
use tokio::time::Instant;

/// The longest pause after the first attempt. It doubles with each attempt …
const WAIT_FIRST: Duration = Duration::from_millis(50);
/// … up to this: several times a round trip around the world.
const WAIT_MAX: Duration = Duration::from_millis(1600);
/// The syncs between a vote and the first regular heartbeat: the winner and then its followers store that it has won, and
/// then its first entry, which may wait for a sync in progress.
const SYNCS_UNTIL_LED: u32 = 4;
/// A disk that completes a sync in this time is only slow. If it takes longer, its node withdraws (SN4).
pub const SYNC_MAX: Duration = Duration::from_secs(6);

/// The timing of a candidate's elections: how long it waits for votes, and when it asks again.
pub(super) struct Campaign {
    term: u64,
    /// Until when votes of this term are awaited.
    until: Instant,
    /// Until when this node defers to another candidate.
    deferred_until: Instant,
    /// The longest possible pause. Zero for the first attempt: most elections are quick, and the very first one of a
    /// range fails, because every replica votes for itself.
    longest: Duration,
    /// The number of [`Voting`]s.
    voting: usize,
    /// When the candidate that has got the last vote should lead.
    led_by: Option<Instant>,
    /// The last term in which this replica was challenged as a winner that did not lead yet, and since when.
    challenged: Option<(u64, Instant)>,
}

/// The replica handles a request for its vote, until this is dropped.
pub(super) struct Voting<'a> {
    campaign: &'a Mutex<Campaign>,
    begun: Instant,
}

impl Voting<'_> {
    pub fn begin(campaign: &Mutex<Campaign>) -> Voting<'_> {
        campaign.lock().voting += 1;
        Voting { campaign, begun: Instant::now() }
    }

    /// The vote was granted, and is stored.
    pub fn granted(self) {
        let now = Instant::now();
        self.campaign.lock().led_by = Some(now + (now - self.begun).min(SYNC_MAX) * SYNCS_UNTIL_LED);
    }
}

impl Drop for Voting<'_> {
    fn drop(&mut self) {
        self.campaign.lock().voting -= 1;
    }
}

impl Default for Campaign {
    fn default() -> Campaign {
        let now = Instant::now();
        Campaign {
            term: 0,
            until: now,
            deferred_until: now,
            longest: Duration::ZERO,
            voting: 0,
            led_by: None,
            challenged: None,
        }
    }
}

impl Campaign {
    /// Defers to another candidate at least until then.
    pub fn defer(&mut self, until: Instant) {
        self.deferred_until = self.deferred_until.max(until);
    }

    /// Whether the replica has become a candidate of `term` since [`Campaign::awaits_votes`] was last called.
    pub fn is_new(&self, term: Option<u64>) -> bool {
        term.is_some_and(|term| term != self.term)
    }

    /// Whether the replica stores a vote, or gives the candidate that has got it the time to take over.
    pub fn is_voting(&self) -> bool {
        self.voting > 0 || self.led_by.is_some_and(|led_by| Instant::now() < led_by)
    }

    /// The winner leads. If it fails now, its successor need not wait.
    pub fn stop_awaiting_winner(&mut self) {
        self.led_by = None;
    }

    /// Whether this replica, which has won `term`, may take more time for its first entry. One that cannot apply it must
    /// give way at last.
    pub fn may_take_over(&mut self, term: u64) -> bool {
        self.challenged.take_if(|(earlier, _)| *earlier != term);
        let (_, since) = self.challenged.get_or_insert_with(|| (term, Instant::now()));
        since.elapsed() < SYNC_MAX * SYNCS_UNTIL_LED
    }

    /// A voter is reachable again: do not wait as long as after a refusal.
    pub fn reset(&mut self) {
        (self.until, self.longest) = (Instant::now(), Duration::ZERO);
    }

    /// Whether the candidate must not ask for votes now: votes of `term` may still arrive (`None`: it is no
    /// candidate), or it defers to another candidate.
    pub fn awaits_votes(&mut self, term: Option<u64>, led: bool, rng: &Rng) -> bool {
        let now = Instant::now();
        let Some(term) = term else {
            if led {
                self.longest = Duration::ZERO;
            }
            return now < self.deferred_until || self.is_voting();
        };
        if self.term != term {
            let micros = self.longest.as_micros() as u64;
            let wait = Duration::from_micros(micros / 4 + rng.below(micros * 3 / 4 + 1));
            (self.term, self.until) = (term, now + wait);
            self.longest = Backoff { first: WAIT_FIRST, max: WAIT_MAX }.after(self.longest);
        }
        now < self.until.max(self.deferred_until) || self.is_voting()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_voter_waits_for_the_winner_until_it_leads() {
        let campaign = Mutex::new(Campaign::default());
        let second = Duration::from_secs(1);
        for leads in [false, true] {
            let voting = Voting::begin(&campaign);
            tokio::time::sleep(second).await;
            voting.granted();
            tokio::time::sleep(second * (SYNCS_UNTIL_LED - 1)).await;
            assert!(campaign.lock().is_voting());
            if leads {
                campaign.lock().stop_awaiting_winner();
            } else {
                tokio::time::sleep(second).await;
            }
            assert!(!campaign.lock().is_voting());
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_winner_that_never_leads_gives_way() {
        let mut campaign = Campaign::default();
        assert!(campaign.may_take_over(3));
        tokio::time::sleep(SYNC_MAX * SYNCS_UNTIL_LED).await;
        assert!(!campaign.may_take_over(3));
        assert!(campaign.may_take_over(4));
    }

    #[tokio::test(start_paused = true)]
    async fn each_attempt_waits_longer_for_votes() {
        let (mut campaign, rng) = (Campaign::default(), Rng::new(7));
        assert!(!campaign.awaits_votes(None, false, &rng));
        assert!(!campaign.awaits_votes(Some(1), false, &rng), "the second attempt follows at once");
        for (term, longest) in (2..).zip([50, 100, 200, 400, 800, 1600, 1600]) {
            let begun = Instant::now();
            while campaign.awaits_votes(Some(term), false, &rng) {
                tokio::time::sleep(Duration::from_millis(1)).await;
            }
            let waited = begun.elapsed().as_millis();
            assert!((longest / 4..=longest + 1).contains(&waited), "{waited} ms in term {term}");
        }
        campaign.awaits_votes(Some(50), false, &rng);
        campaign.reset();
        assert!(!campaign.awaits_votes(Some(50), false, &rng), "another voter is reachable");
        assert!(!campaign.awaits_votes(None, true, &rng), "there is a leader");
        assert!(!campaign.awaits_votes(Some(99), false, &rng));
        campaign.defer(Instant::now() + WAIT_FIRST);
        assert!(campaign.awaits_votes(None, true, &rng));
        tokio::time::sleep(WAIT_FIRST).await;
        assert!(!campaign.awaits_votes(None, true, &rng));
    }
}
