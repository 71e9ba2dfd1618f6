//! Logins with a password outside of PostgreSQL's protocol, for the console.
//!
//! They share the rules, the delays, the messages and the audit records of SQL logins. The password is always needed,
//! also where a rule says `trust`. There is no client certificate, so a rule that needs one refuses.

use std::net::SocketAddr;
use std::time::Duration;

use datum::error::sqlstate;
use datum::{Error, Result};
use exec::{Credentials, Observer, Startup};
use futures::future::BoxFuture;
use security::hba::{Client, ClientCertificate, Method};
use security::scram::Verifier;

use crate::Gateway;
use crate::authentication::refused_by_rules;

/// The proof of a login. It is valid while the role keeps its password and may log in.
#[derive(Clone)]
pub struct Pass {
    startup: Startup,
    /// Its salt is random, so a new role of the same name has another one.
    verifier: String,
}

impl Pass {
    /// The role that has logged in.
    pub fn user(&self) -> &str {
        &self.startup.user
    }
}

impl Gateway {
    /// Checks the password of a client that has connected with TLS.
    ///
    /// # Errors
    /// 28P01 for a wrong role or password, 28000 if the rules refuse, and as [`exec::Session::open`].
    pub fn log_in(&self, startup: Startup, password: Vec<u8>) -> BoxFuture<'_, Result<(Pass, Observer)>> {
        Box::pin(async move {
            let mut delay = Duration::ZERO;
            let admitted = self.check_password(&startup, password, &mut delay).await;
            match &admitted {
                Ok(_) => self.node.observer_logged_in(&startup),
                Err(error) => self.node.login_refused(&startup, error).await,
            }
            // After the audit record, because a client that hangs up ends this wait.
            tokio::time::sleep(delay).await;
            admitted.map(|(verifier, observer)| (Pass { startup, verifier }, observer))
        })
    }

    /// The privileges that a pass has now, for a request from this address. `None` if it is no longer valid.
    pub fn observer<'a>(&'a self, pass: &'a Pass, peer: &'a str) -> BoxFuture<'a, Option<Observer>> {
        Box::pin(async move {
            let roles = self.node.recent_roles().await;
            let credentials = roles.credentials(pass.user());
            self.check_rules(&pass.startup, peer, &credentials).ok()?;
            credentials.password.filter(|verifier| verifier.to_string() == pass.verifier)?;
            roles.admit(&pass.startup).ok()
        })
    }

    /// Sets `delay` to the time for which the answer must wait.
    async fn check_password(
        &self,
        startup: &Startup,
        password: Vec<u8>,
        delay: &mut Duration,
    ) -> Result<(String, Observer)> {
        let user = &startup.user;
        let roles = self.node.present_roles().await;
        let credentials = roles.credentials(user);
        self.check_rules(startup, &startup.peer, &credentials)?;
        let mock = Verifier::mock(&self.config.secret.to_be_bytes(), user);
        let verifier = credentials.password.unwrap_or(mock);
        let stored = verifier.to_string();
        // The permit goes with the work, which continues if the client hangs up.
        let permit = self.hashing.clone().acquire_owned().await;
        let is_right = self.node.env.run_blocking(move || (verifier.matches(&password), permit).0).await;
        *delay = self.throttle.note(&startup.peer, user, is_right);
        if !is_right {
            let message = format!("password authentication failed for user \"{user}\"");
            return Err(Error::new(sqlstate::INVALID_PASSWORD, message));
        }
        Ok((stored, roles.admit(startup)?))
    }

    fn check_rules(&self, startup: &Startup, peer: &str, credentials: &Credentials) -> Result<()> {
        let Some(security) = &self.config.security else { return Ok(()) };
        let Startup { user, database, .. } = startup;
        let address = peer.parse::<SocketAddr>().ok().map(|addr| addr.ip());
        let client = Client { encrypted: true, address, database, user, roles: &credentials.roles };
        let refused = |what| Err(refused_by_rules(what, &client));
        match security.rules().find(&client) {
            None => refused("no pg_hba.conf entry"),
            Some(rule) if rule.method == Method::Reject => refused("pg_hba.conf rejects connection"),
            Some(rule) if rule.method == Method::Cert || rule.certificate != ClientCertificate::Optional => {
                Err(Error::new(
                    sqlstate::INVALID_AUTHORIZATION,
                    "connection requires a valid client certificate",
                ))
            }
            Some(_) => Ok(()),
        }
    }
}
