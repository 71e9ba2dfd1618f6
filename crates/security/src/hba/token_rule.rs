//! [`TokenRule`]: the options of the methods `oauth` and `jwt`. The crate `access-tokens` checks tokens against them.

use std::collections::BTreeMap;
use std::path::PathBuf;

const OPTIONS: [&str; 6] = ["issuer", "audience", "scope", "token_scope", "claim", "keys"];

/// Which tokens a rule accepts.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TokenRule {
    /// The claim `iss`.
    pub issuer: String,
    /// A value of the claim `aud`.
    pub audience: String,
    /// The scopes for which a client asks the issuer, separated by spaces.
    pub scope: String,
    /// The scopes that the token needs. Some issuers write other names than the client has asked for.
    pub token_scope: String,
    /// The claim that names the role: a name, or a JSON pointer.
    pub claim: String,
    /// Where the issuer's public keys are.
    pub keys: KeySource,
}

/// The place of a JSON Web Key Set.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum KeySource {
    /// The discovery document of this issuer names its URL.
    Issuer(String),
    /// An HTTPS URL.
    Url(String),
    /// A file of the node.
    File(PathBuf),
}

/// The URL of an issuer's discovery document.
pub fn discovery_url(issuer: &str) -> String {
    format!("{}/.well-known/openid-configuration", issuer.trim_end_matches('/'))
}

impl TokenRule {
    /// Reads options such as `audience=shop`. With `is_oauth`, clients learn the issuer and the scope from the rule.
    pub(super) fn parse(options: &[String], is_oauth: bool) -> Result<TokenRule, String> {
        let mut given = BTreeMap::new();
        for option in options {
            let known = option.split_once('=').filter(|(name, _)| OPTIONS.contains(name));
            let (name, value) = known.ok_or_else(|| format!("the option `{option}` is not supported"))?;
            if value.is_empty() && !name.ends_with("scope") {
                return Err(format!("the option `{name}` is empty"));
            }
            if given.insert(name, value).is_some() {
                return Err(format!("the option `{name}` is given twice"));
            }
        }
        let optional = |name: &str| given.get(name).map(|value| (*value).to_owned());
        let required = |name: &str| optional(name).ok_or_else(|| format!("the option `{name}` is missing"));
        let issuer = required("issuer")?;
        let audience = required("audience")?;
        let scope = required("scope").map_err(|why| format!("{why}; write scope=\"\" for none"))?;
        let keys = match optional("keys") {
            None => KeySource::Issuer(issuer.clone()),
            Some(url) if is_https(&url) => KeySource::Url(url),
            Some(path) if path.starts_with('/') => KeySource::File(path.into()),
            Some(_) => return Err("`keys` must be an https:// URL or an absolute path".to_owned()),
        };
        let is_discovered = is_oauth || matches!(keys, KeySource::Issuer(_));
        if is_discovered && (!is_https(&issuer) || issuer.contains("/.well-known/")) {
            return Err("`issuer` must be an https:// URL without /.well-known/".to_owned());
        }
        if !is_oauth && given.contains_key("token_scope") {
            return Err("only the method oauth has the option `token_scope`; use `scope`".to_owned());
        }
        let token_scope = optional("token_scope").unwrap_or_else(|| scope.clone());
        let claim = optional("claim").unwrap_or_else(|| "sub".to_owned());
        Ok(TokenRule { issuer, audience, scope, token_scope, claim, keys })
    }
}

fn is_https(url: &str) -> bool {
    url.strip_prefix("https://").is_some_and(|rest| !rest.is_empty())
}
