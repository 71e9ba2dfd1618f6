//! Logins with a password outside of PostgreSQL's protocol, for the console.
//!
//! They share the rules, the delays, the messages and the audit records of SQL logins. The password is always needed,
//! also where a rule says `trust`. There is no client certificate, so a rule that needs one refuses. Where
//! a rule says `oauth` or `jwt`, the password is a token.

use std::net::SocketAddr;
use std::time::Duration;

use datum::error::sqlstate;
use datum::{Error, Result};
use exec::{Credentials, Observer, Startup};
use futures::future::BoxFuture;
use security::hba::{Client, ClientCertificate, Method, Rule, TokenRule};

use crate::Gateway;
use crate::authentication::refused_by_rules;
use crate::token_login::{self, TokenLogin};

/// The proof of a login. It is valid while the role may log in, and keeps its password or its rule for tokens.
#[derive(Clone)]
pub struct Pass {
    startup: Startup,
    proof: Proof,
}

/// What a login has relied on.
#[derive(Clone, PartialEq)]
enum Proof {
    /// The verifier. Its salt is random, so a new role of the same name has another one.
    Password(String),
    /// The options of the rule, and the id of the role. The token is not kept.
    Token(TokenRule, Option<u32>),
}

impl Proof {
    fn token(options: &TokenRule, credentials: &Credentials) -> Proof {
        Proof::Token(options.clone(), credentials.role_id.map(|id| id.0))
    }
}

impl Pass {
    /// The role that has logged in.
    pub fn user(&self) -> &str {
        &self.startup.user
    }
}

impl Gateway {
    /// Checks the password or the token of a client that has connected with TLS.
    ///
    /// # Errors
    /// 28P01 for a wrong role or password, 28000 if the rules refuse, those of a SQL login for a token, and as
    /// [`exec::Session::open`].
    pub fn log_in(&self, mut startup: Startup, password: Vec<u8>) -> BoxFuture<'_, Result<(Pass, Observer)>> {
        Box::pin(async move {
            let mut delay = Duration::ZERO;
            let admitted = self.check_password(&mut startup, password, &mut delay).await;
            match &admitted {
                Ok(_) => self.node.observer_logged_in(&startup),
                Err(error) => self.node.login_refused(&startup, error).await,
            }
            // After the audit record, because a client that hangs up ends this wait.
            tokio::time::sleep(delay).await;
            admitted.map(|(proof, observer)| (Pass { startup, proof }, observer))
        })
    }

    /// The privileges that a pass has now, for a request from this address. `None` if it is no longer valid.
    pub fn observer<'a>(&'a self, pass: &'a Pass, peer: &'a str) -> BoxFuture<'a, Option<Observer>> {
        Box::pin(async move {
            let roles = self.node.recent_roles().await;
            let credentials = roles.credentials(pass.user());
            let rule = self.check_rules(&pass.startup, peer, &credentials).ok()?;
            let present = match rule.as_ref().and_then(|rule| Some((rule, rule.token()?))) {
                Some((rule, _)) if !token_login::admits(rule, pass.user(), &credentials) => return None,
                Some((_, options)) => Proof::token(options, &credentials),
                None => Proof::Password(credentials.password?.to_string()),
            };
            roles.admit(&pass.startup).ok().filter(|_| present == pass.proof)
        })
    }

    /// Sets `delay` to the time for which the answer must wait, and the `SYSTEM_USER` of a client that has proved one.
    async fn check_password(
        &self,
        startup: &mut Startup,
        password: Vec<u8>,
        delay: &mut Duration,
    ) -> Result<(Proof, Observer)> {
        let user = startup.user.clone();
        let roles = self.node.present_roles().await;
        let credentials = roles.credentials(&user);
        let rule = self.check_rules(startup, &startup.peer, &credentials)?;
        if let Some(rule) = &rule
            && let Some(options) = rule.token()
        {
            let login = TokenLogin { gateway: self, startup, credentials: &credentials, rule, options };
            let (checked, wait) = login.check(&password).await;
            *delay = wait;
            startup.system_user = Some(checked?);
            return Ok((Proof::token(options, &credentials), roles.admit(startup)?));
        }
        let verifier = self.verifier(&user, &credentials);
        let stored = verifier.to_string();
        // The permit goes with the work, which continues if the client hangs up.
        let permit = self.hashing.clone().acquire_owned().await;
        let is_right = self.node.env.run_blocking(move || (verifier.matches(&password), permit).0).await;
        *delay = self.throttle.note(&startup.peer, &user, is_right);
        if !is_right {
            let message = format!("password authentication failed for user \"{user}\"");
            return Err(Error::new(sqlstate::INVALID_PASSWORD, message));
        }
        startup.system_user = Some(format!("password:{user}"));
        Ok((Proof::Password(stored), roles.admit(startup)?))
    }

    /// The rule that lets a client go on; `None` if there are no rules.
    fn check_rules(&self, startup: &Startup, peer: &str, credentials: &Credentials) -> Result<Option<Rule>> {
        let Some(security) = &self.config.security else { return Ok(None) };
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
            Some(rule) => Ok(Some(rule.clone())),
        }
    }
}
