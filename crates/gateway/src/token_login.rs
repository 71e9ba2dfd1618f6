//! Logins with a token: the methods `oauth` and `jwt`.
//!
//! - **LG2.** A superuser, or a member of one, needs a rule that lists it by name. Otherwise whoever may grant a group
//!   could hand a superuser to the issuer.
//! - **LG3.** A token travels only in TLS, which the rules ensure, and reaches no log and no error.
//!
//! A client learns only that its token was refused. The node's log has the reason.

use std::time::Duration;

use access_tokens::{Refusal, TOKEN_BYTES_MAX, bearer};
use datum::error::sqlstate;
use datum::{Error, Result};
use exec::{Credentials, Startup};
use futures::future::BoxFuture;
use pgwire::messages::startup::Authentication;
use security::Throttle;
use security::hba::{Method, Rule, TokenRule};

use crate::Gateway;
use crate::authentication::{answer, ask, begin_sasl, string};
use crate::handshake::{Ended, Wire};
use crate::startup::violation;

/// A token, and room for the rest of its message.
const MESSAGE_BYTES_MAX: usize = TOKEN_BYTES_MAX + 1024;
/// As often as the rules are read again.
const FOLLOW_EVERY: Duration = Duration::from_secs(2);

/// A client for which a rule with a token applies.
pub struct TokenLogin<'a> {
    pub gateway: &'a Gateway,
    pub startup: &'a Startup,
    pub credentials: &'a Credentials,
    pub rule: &'a Rule,
    /// The options of that rule.
    pub options: &'a TokenRule,
}

impl TokenLogin<'_> {
    /// Asks a SQL client for its token. Returns its `SYSTEM_USER`.
    pub async fn run(&self, wire: &mut Wire) -> std::result::Result<String, Ended> {
        if self.is_oauth() {
            return self.exchange(wire).await;
        }
        ask(wire, Authentication::CleartextPassword).await?;
        let token = string(&mut answer(wire, MESSAGE_BYTES_MAX).await?)?;
        let (checked, delay) = self.check(&token).await;
        self.conclude(checked, delay).await.map_err(Ended::Dismissed)
    }

    /// The `SYSTEM_USER` of a token, and the time for which the answer must wait.
    pub async fn check(&self, token: &[u8]) -> (Result<String>, Duration) {
        let Startup { user, peer, .. } = self.startup;
        self.gateway.follow_rules();
        let verified = self.gateway.issuers.verify(self.options, token, user).await;
        let refusal = verified.as_ref().err().copied();
        let subject = match verified {
            Ok(_) if !admits(self.rule, user, self.credentials) => {
                Err("the rule must list a superuser, or a member of one, by name".to_owned())
            }
            verified => verified.map_err(|refusal| refusal.to_string()),
        };
        let delay = note_attempt(&self.gateway.throttle, peer, user, refusal, subject.is_ok());
        let method = if self.is_oauth() { "oauth" } else { "jwt" };
        let checked = subject.map(|subject| format!("{method}:{subject}")).map_err(|reason| {
            tracing::warn!(?user, peer, method, rule = self.rule.line, reason, "a token was refused");
            if refusal == Some(Refusal::KeysUnavailable) { keys_unavailable() } else { self.refusal() }
        });
        (checked, delay)
    }

    /// OAUTHBEARER.
    async fn exchange(&self, wire: &mut Wire) -> std::result::Result<String, Ended> {
        let offered = vec![bearer::MECHANISM.to_owned()];
        let (mechanism, first) = begin_sasl(wire, offered, MESSAGE_BYTES_MAX).await?;
        if mechanism != bearer::MECHANISM {
            return Err(violation("client selected an invalid SASL authentication mechanism").into());
        }
        let token = bearer::token(&first).map_err(|error| violation(&error.to_string()))?;
        let error = match token {
            // libpq begins each login with this question, so it is neither delayed nor counted as a refusal.
            None => self.refusal(),
            Some(token) => {
                let (checked, delay) = self.check(token.as_bytes()).await;
                match self.conclude(checked, delay).await {
                    Ok(system_user) => return Ok(system_user),
                    // Another token would not help.
                    Err(error) if error == keys_unavailable() => return Err(Ended::Dismissed(error)),
                    Err(error) => error,
                }
            }
        };
        ask(wire, Authentication::SASLContinue(bearer::challenge(self.options).into())).await?;
        // The client only acknowledges the challenge. Whatever it says, the login has failed.
        match answer(wire, MESSAGE_BYTES_MAX).await {
            Err(Ended::Quiet) => Err(Ended::Quiet),
            _ => Err(Ended::Dismissed(error)),
        }
    }

    /// Records a refusal and then waits. In this order, a client cannot avoid the record by stalling or hanging up.
    async fn conclude(&self, checked: Result<String>, delay: Duration) -> Result<String> {
        if let Err(error) = &checked {
            self.gateway.node.login_refused(self.startup, error).await;
        }
        if !delay.is_zero() {
            tokio::time::sleep(delay).await;
        }
        checked
    }

    fn refusal(&self) -> Error {
        let user = &self.startup.user;
        let (code, method) = match self.is_oauth() {
            true => (sqlstate::INVALID_AUTHORIZATION, "OAuth bearer"),
            false => (sqlstate::INVALID_PASSWORD, "JWT"),
        };
        Error::new(code, format!("{method} authentication failed for user \"{user}\""))
    }

    fn is_oauth(&self) -> bool {
        matches!(self.rule.method, Method::OAuth(_))
    }
}

/// Whether a rule that matches a role may let it in with a token (LG2).
pub fn admits(rule: &Rule, user: &str, credentials: &Credentials) -> bool {
    !credentials.reaches_superuser || rule.lists_by_name(user)
}

/// Returns the time for which the answer must wait. Without the keys nothing is known about the token, so that attempt
/// neither counts as a failure nor clears earlier ones (LG4).
fn note_attempt(
    throttle: &Throttle,
    peer: &str,
    user: &str,
    refusal: Option<Refusal>,
    succeeded: bool,
) -> Duration {
    match refusal {
        Some(Refusal::KeysUnavailable) => Duration::ZERO,
        _ => throttle.note(peer, user, succeeded),
    }
}

/// With this code, libpq tries the next host of its list.
fn keys_unavailable() -> Error {
    Error::new(sqlstate::CANNOT_CONNECT_NOW, "this node cannot get the keys of the token's issuer")
        .hint("The log of the node says why. Logins by other methods are not affected.")
}

impl Gateway {
    /// Keeps the keys of the issuers that the rules name, so that logins need not wait for them. It never returns.
    pub fn keep_issuer_keys(&self) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            loop {
                self.follow_rules();
                tokio::time::sleep(FOLLOW_EVERY).await;
            }
        })
    }

    /// The size of the longest token, if a rule accepts tokens.
    pub fn token_bytes_max(&self) -> Option<usize> {
        let rules = self.config.security.as_ref()?.rules();
        rules.token_rules().next().map(|_| TOKEN_BYTES_MAX)
    }

    fn follow_rules(&self) {
        if let Some(security) = &self.config.security {
            self.issuers.follow(&security.rules());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The logins during an outage of the issuer counted as failures, and delayed those after it.
    #[tokio::test]
    async fn lg4_an_outage_of_the_issuer_leaves_the_throttle_as_it_is() {
        let throttle = Throttle::default();
        let millis = |refusal: Option<Refusal>| {
            note_attempt(&throttle, "a:1", "ann", refusal, refusal.is_none()).as_millis()
        };
        let outage = Some(Refusal::KeysUnavailable);
        assert_eq!([outage, outage, None].map(millis), [0, 0, 0]);
        assert_eq!([Some(Refusal::Signature), outage, None].map(millis), [100, 0, 100]);
    }
}
