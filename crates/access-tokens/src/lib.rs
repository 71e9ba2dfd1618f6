//! Single sign-on: checks the JSON Web Tokens of the login methods `oauth` and `jwt`.
//!
//! ```text
//!   rules ──► Issuers ──► one KeyCache and one task for each source ──► fetch: discovery, HTTPS, or a file
//!   token ──► Issuers::verify ──► the key with its id ──► signature ──► claims ──► subject
//! ```
//! - **LG1.** A token needs the rule's issuer, audience and scopes, an asymmetric signature, and an expiry in the
//!   future. No key and no URL in a token is used.
//! - **LG2.** The claim that the rule names must have the role. The gateway checks the rest of LG2, and LG3.
//! - **LG4.** Only the task of a source fetches its keys. A login waits for it only if it lacks the key.
//!
//! No error and no log line has a part of a token.

pub mod bearer;
mod claims;
mod fetch;
mod key_cache;
mod key_set;
mod signatures;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use base::metrics::{Counter, Registry};
use futures::future::BoxFuture;
use jsonwebtoken::AlgorithmFamily;
use outbound::Dialer;
use parking_lot::Mutex;
use security::hba::{KeySource, Rules, TokenRule};

use crate::key_cache::KeyCache;

/// The longest token. Issuers that list a user's groups make long ones.
pub const TOKEN_BYTES_MAX: usize = 64 << 10;

/// The keys of the issuers that the rules of a node name.
pub struct Issuers {
    dialer: Dialer,
    failures: Counter,
    caches: Mutex<BTreeMap<KeySource, Arc<KeyCache>>>,
}

/// Why a token is not accepted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Refusal {
    /// It is too long, or no JSON Web Token, or has the algorithm `none`.
    #[error("it is not a signed JSON Web Token of at most 64 KiB")]
    Malformed,
    /// Whoever can verify such a signature can make one.
    #[error("it is signed with a shared secret")]
    Symmetric,
    /// The issuer has no key with its id and its algorithm.
    #[error("the issuer does not have its key")]
    UnknownKey,
    /// The node cannot tell whether the issuer has its key.
    #[error("the keys of the issuer cannot be fetched")]
    KeysUnavailable,
    /// It was changed, or signed with another key.
    #[error("its signature is wrong")]
    Signature,
    /// The claim `iss`.
    #[error("it is from another issuer")]
    Issuer,
    /// The claim `aud`.
    #[error("it is for another audience")]
    Audience,
    /// The claim `exp`.
    #[error("it has expired, or has no expiry")]
    Expired,
    /// The claim `nbf`.
    #[error("it is not valid yet")]
    NotYetValid,
    /// The claims `scope` and `scp`.
    #[error("it lacks a scope")]
    Scope,
    /// The claim `sub`.
    #[error("it has no usable subject")]
    Subject,
    /// The claim that the rule names.
    #[error("its claim does not name the role")]
    Role,
    /// The claim `email_verified`.
    #[error("its claim email_verified is missing or not true")]
    UnverifiedEmail,
}

impl Issuers {
    /// It has no keys until [`Issuers::follow`] is called.
    pub fn new(dialer: Dialer, metrics: &Registry) -> Issuers {
        let help = "Failed attempts to get the keys of an issuer of tokens.";
        let failures = metrics.counter("token_key_failures_total", &[], help);
        Issuers { dialer, failures, caches: Mutex::default() }
    }

    /// Begins to fetch the keys that these rules need, and forgets all others. It does not wait.
    pub fn follow(&self, rules: &Rules) {
        let sources: BTreeSet<&KeySource> = rules.token_rules().map(|rule| &rule.keys).collect();
        let mut caches = self.caches.lock();
        caches.retain(|source, _| sources.contains(source));
        for source in sources {
            if !caches.contains_key(source) {
                let fetcher = fetch::fetcher(&self.dialer, source);
                let cache = KeyCache::start(&self.dialer.env, fetcher, self.failures.clone());
                caches.insert(source.clone(), Arc::new(cache));
            }
        }
    }

    /// Checks that a token lets its bearer log in as `role`. Returns its subject.
    ///
    /// # Errors
    /// The first reason against it.
    pub fn verify<'a>(
        &'a self,
        rule: &'a TokenRule,
        token: &'a [u8],
        role: &'a str,
    ) -> BoxFuture<'a, Result<String, Refusal>> {
        Box::pin(async move {
            if token.len() > TOKEN_BYTES_MAX {
                return Err(Refusal::Malformed);
            }
            let header = jsonwebtoken::decode_header(token).map_err(|_| Refusal::Malformed)?;
            if header.alg.family() == AlgorithmFamily::Hmac {
                return Err(Refusal::Symmetric);
            }
            let cache = self.caches.lock().get(&rule.keys).cloned();
            let cache = cache.ok_or(Refusal::KeysUnavailable)?;
            let key = cache.key(header.kid.as_deref(), header.alg).await?;
            let claims = claims::decode(token, &key, header.alg, rule)?;
            claims::subject(&claims, rule, role, Duration::from_nanos(self.dialer.env.clock().wall()))
        })
    }
}

#[cfg(test)]
mod tests;
