//! [`Rules`]: which clients may log in, and how. The format is that of PostgreSQL's `pg_hba.conf`.
//!
//! The first rule that matches decides. Without one, the client is refused. What Holdfast cannot do is an error when
//! the file is read, because a rule that is skipped could let a client in.

mod token_rule;

use std::net::IpAddr;

use ipnet::IpNet;

pub use self::token_rule::{KeySource, TokenRule, discovery_url};
use crate::{Error, Result};

/// TLS is required. A certificate for the role is enough; without one, the client needs the password.
const DEFAULT: &str = "hostssl all all all cert-password";

/// The rules that decide which clients may log in and how, in the order of the file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Rules(Vec<Rule>);

/// One line.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Rule {
    /// Its number in the file.
    pub line: usize,
    /// It matches only connections with TLS (`true`), or without.
    encrypted: Option<bool>,
    databases: Vec<Word>,
    users: Vec<Word>,
    /// `None` is all addresses.
    addresses: Option<Vec<IpNet>>,
    /// How the client authenticates.
    pub method: Method,
    /// The certificate that the client needs in addition.
    pub certificate: ClientCertificate,
}

/// How a client authenticates.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Method {
    /// Not at all.
    Trust,
    /// It is refused.
    Reject,
    /// With SCRAM-SHA-256.
    Scram,
    /// With its password in clear text.
    Password,
    /// With a certificate for its role.
    Cert,
    /// With such a certificate if it has one, else with SCRAM-SHA-256.
    CertPassword,
    /// With a token, by the SASL mechanism OAUTHBEARER.
    OAuth(TokenRule),
    /// With a token in place of its password.
    Jwt(TokenRule),
}

/// The option `clientcert`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ClientCertificate {
    /// None is needed.
    Optional,
    /// `verify-ca`: any certificate of a trusted authority.
    Trusted,
    /// `verify-full`: one for the role.
    ForRole,
}

/// A client that wants to log in.
#[derive(Clone, Copy, Debug)]
pub struct Client<'a> {
    /// It uses TLS.
    pub encrypted: bool,
    /// Its address, if it has one.
    pub address: Option<IpAddr>,
    /// The database that it asks for.
    pub database: &'a str,
    /// The role that it asks for.
    pub user: &'a str,
    /// That role, and all roles of which it is a member.
    pub roles: &'a [String],
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct Word {
    text: String,
    /// A quoted word is never a key word.
    quoted: bool,
}

impl Word {
    fn keyword(&self) -> &str {
        if self.quoted { "" } else { &self.text }
    }
}

impl Rule {
    /// Which tokens it accepts, if its method has one.
    pub fn token(&self) -> Option<&TokenRule> {
        match &self.method {
            Method::OAuth(token) | Method::Jwt(token) => Some(token),
            _ => None,
        }
    }

    /// Whether it has the name of this role, and not only a group of it.
    pub fn lists_by_name(&self, role: &str) -> bool {
        self.users.iter().any(|word| word.text == role && !word.keyword().starts_with('+'))
    }
}

impl Default for Rules {
    fn default() -> Rules {
        Rules::parse(DEFAULT).expect("the default rules are valid")
    }
}

impl Rules {
    /// Reads the text of a file.
    ///
    /// # Errors
    /// With the number of the first line that is wrong, or if there are no rules.
    pub fn parse(text: &str) -> Result<Rules> {
        let (mut rules, mut joined) = (Vec::new(), String::new());
        // One more line ends a last line that is continued.
        for (line, text) in (1..).zip(text.trim_start_matches('\u{feff}').lines().chain([""])) {
            joined.push_str(text.strip_suffix('\\').unwrap_or(text));
            if !text.ends_with('\\') {
                let rule = fields(&std::mem::take(&mut joined)).and_then(|fields| rule(line, fields));
                rules.extend(rule.map_err(|why| Error(format!("line {line}: {why}")))?);
            }
        }
        if rules.is_empty() {
            return Err(Error("there are no rules of the types host, hostssl or hostnossl".to_owned()));
        }
        Ok(Rules(rules))
    }

    /// The options of all rules whose method has a token.
    pub fn token_rules(&self) -> impl Iterator<Item = &TokenRule> {
        self.0.iter().filter_map(Rule::token)
    }

    /// The rule for a client.
    pub fn find(&self, client: &Client<'_>) -> Option<&Rule> {
        let is_member = |role: &str| client.roles.iter().any(|own| own == role);
        let is_database = |word: &Word| match word.keyword() {
            "all" => true,
            "sameuser" => client.database == client.user,
            "samerole" | "samegroup" => is_member(client.database),
            "replication" => false,
            _ => word.text == client.database,
        };
        let is_user = |word: &Word| match word.keyword().strip_prefix('+') {
            Some(group) => is_member(group),
            None => word.keyword() == "all" || word.text == client.user,
        };
        let contains =
            |net: &IpNet| client.address.is_some_and(|address| net.contains(&address.to_canonical()));
        self.0.iter().find(|rule| {
            rule.encrypted.is_none_or(|encrypted| encrypted == client.encrypted)
                && rule.addresses.as_ref().is_none_or(|nets| nets.iter().any(contains))
                && rule.databases.iter().any(is_database)
                && rule.users.iter().any(is_user)
        })
    }
}

/// Splits a line at spaces into fields, and each field at commas into words.
fn fields(line: &str) -> std::result::Result<Vec<Vec<Word>>, String> {
    let (mut fields, mut word) = (Vec::<Vec<Word>>::new(), None::<Word>);
    let (mut in_quotes, mut continues) = (false, false);
    let mut chars = line.chars().chain([' ']).peekable();
    while let Some(c) = chars.next() {
        match c {
            '"' if in_quotes && chars.next_if_eq(&'"').is_some() => word.get_or_insert_default().text.push(c),
            '"' => {
                let word = word.get_or_insert_default();
                (word.quoted, in_quotes) = (word.quoted || word.text.is_empty(), !in_quotes);
            }
            _ if in_quotes || !(c.is_whitespace() || c == ',' || c == '#') => {
                word.get_or_insert_default().text.push(c)
            }
            _ => {
                if let Some(word) = word.take() {
                    match fields.last_mut().filter(|_| continues) {
                        Some(field) => field.push(word),
                        None => fields.push(vec![word]),
                    }
                    continues = c == ',';
                }
                if c == '#' {
                    break;
                }
            }
        }
    }
    if in_quotes { Err("a quote is not closed".to_owned()) } else { Ok(fields) }
}

/// `None` for an empty line, and for a rule that no connection can match.
fn rule(line: usize, fields: Vec<Vec<Word>>) -> std::result::Result<Option<Rule>, String> {
    if fields.is_empty() {
        return Ok(None);
    }
    let mut fields = fields.into_iter();
    let mut next = |what: &str| fields.next().ok_or_else(|| format!("the {what} is missing"));
    let single = |field: Vec<Word>| field.into_iter().map(|word| word.text).collect::<Vec<_>>().join(",");
    let encrypted = match single(next("type")?).as_str() {
        "host" | "hostnogssenc" => None,
        "hostssl" => Some(true),
        "hostnossl" => Some(false),
        // There are no Unix sockets, and there is no GSSAPI.
        "local" | "hostgssenc" => return Ok(None),
        other => return Err(format!("`{other}` is not a connection type; use host, hostssl or hostnossl")),
    };
    let (databases, users) = (next("database")?, next("user")?);
    if let Some(word) = databases.iter().chain(&users).find(|word| word.keyword().starts_with(['@', '/'])) {
        return Err(format!("`{}`: included files and regular expressions are not supported", word.text));
    }
    let address = single(next("address")?);
    let addresses = match (address.as_str(), address.parse::<IpAddr>()) {
        ("all", _) => None,
        ("localhost", _) => {
            Some(["127.0.0.1/32", "::1/128"].iter().filter_map(|net| net.parse().ok()).collect())
        }
        (_, Ok(ip)) => {
            let mask = single(next("netmask")?);
            let net = mask.parse().ok().and_then(|mask: IpAddr| IpNet::with_netmask(ip, mask).ok());
            Some(vec![net.ok_or_else(|| format!("`{mask}` is not a netmask; write {ip}/32, for example"))?])
        }
        _ => Some(vec![address.parse().map_err(|_| {
            format!("`{address}` is not `all` or an address such as 10.0.0.0/8; host names are not supported")
        })?]),
    };
    let method = single(next("method")?);
    let mut certificate = ClientCertificate::Optional;
    let mut options = Vec::new();
    for option in fields.flatten() {
        match option.text.as_str() {
            "clientcert=verify-ca" => certificate = ClientCertificate::Trusted,
            "clientcert=verify-full" => certificate = ClientCertificate::ForRole,
            _ => options.push(option.text),
        }
    }
    let method = match method.as_str() {
        "trust" => Method::Trust,
        "reject" => Method::Reject,
        // For a password that is stored for SCRAM, PostgreSQL's md5 means SCRAM too.
        "scram-sha-256" | "md5" => Method::Scram,
        "password" => Method::Password,
        "cert" => Method::Cert,
        "cert-password" => Method::CertPassword,
        "oauth" => Method::OAuth(TokenRule::parse(&std::mem::take(&mut options), true)?),
        "jwt" => Method::Jwt(TokenRule::parse(&std::mem::take(&mut options), false)?),
        other => {
            return Err(format!(
                "the method `{other}` is not supported; use scram-sha-256, cert, cert-password, oauth, jwt, password, trust or reject"
            ));
        }
    };
    if let Some(other) = options.first() {
        return Err(format!("the option `{other}` is not supported"));
    }
    if encrypted != Some(true) && (method == Method::Cert || certificate != ClientCertificate::Optional) {
        return Err("a certificate can be required only in a rule of the type hostssl".to_owned());
    }
    let rule = Rule { line, encrypted, databases, users, addresses, method, certificate };
    // LG3: whoever reads a token can log in with it.
    if rule.token().is_some() && encrypted != Some(true) {
        return Err("a token is accepted only in a rule of the type hostssl".to_owned());
    }
    // LG2: the operator chooses the roles, and not the issuer.
    if rule.token().is_some() && rule.users.iter().any(|word| word.keyword() == "all") {
        return Err("a rule with a token must list roles or +groups, not `all`".to_owned());
    }
    Ok(Some(rule))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    const FILE: &str = "\u{feff}# TYPE DATABASE USER ADDRESS METHOD\r
        local     all          postgres                         peer
        host      replication  all         all                  trust
        host      all          mallory     all                  reject  # never
        hostssl   shop, \"all\"  +staff,eve  10.0.0.0 255.0.0.0   md5 clientcert=verify-full
        hostnossl sameuser     all         localhost \\
            password
        hostssl   samerole     all         ::/0                 cert";

    #[test]
    fn the_first_rule_that_matches_decides() {
        let rules = Rules::parse(FILE).expect("valid");
        let line = |encrypted, address: &str, database, user: &str| {
            let roles = [user, if user == "ann" { "staff" } else { user }].map(str::to_owned);
            let client = Client { encrypted, address: address.parse().ok(), database, user, roles: &roles };
            rules.find(&client).map(|rule| rule.line)
        };
        assert_eq!(line(true, "10.1.1.1", "shop", "mallory"), Some(4));
        assert_eq!(line(true, "10.1.1.1", "shop", "ann"), Some(5));
        assert_eq!(line(true, "::ffff:10.1.1.1", "all", "eve"), Some(5));
        assert_eq!(line(true, "10.1.1.1", "other", "eve"), None);
        assert_eq!(line(true, "11.1.1.1", "shop", "ann"), None);
        assert_eq!(line(false, "10.1.1.1", "shop", "ann"), None);
        assert_eq!(line(true, "10.1.1.1", "replication", "bob"), None);
        assert_eq!(line(false, "127.0.0.1", "bob", "bob"), Some(7));
        assert_eq!(line(true, "fe80::1", "staff", "ann"), Some(8));
    }

    #[test]
    fn what_is_not_supported_is_refused_with_its_line() {
        for (text, expected) in [
            ("# only a comment", "there are no rules"),
            ("\nhost all all all", "line 2: the method is missing"),
            ("host all all all ldap", "the method `ldap`"),
            ("host all all db.example.com trust", "host names are not supported"),
            ("host all all 10.0.0.1 trust", "`trust` is not a netmask"),
            ("host all @admins all reject", "included files"),
            ("host all all all cert", "only in a rule of the type hostssl"),
            ("hostssl all all all cert map=names", "the option `map=names`"),
            ("host \"all all all trust", "a quote is not closed"),
        ] {
            let error = Rules::parse(text).expect_err(text).to_string();
            assert!(error.contains(expected), "{text}: {error}");
        }
    }

    #[test]
    fn a_rule_with_a_token_has_its_options() {
        let line = r#"hostssl all ann,+staff all oauth issuer=https://a/ audience=db scope="x y" clientcert=verify-ca"#;
        let Rules(rules) = Rules::parse(line).expect("valid");
        let expected = TokenRule {
            issuer: "https://a/".to_owned(),
            audience: "db".to_owned(),
            scope: "x y".to_owned(),
            token_scope: "x y".to_owned(),
            claim: "sub".to_owned(),
            keys: KeySource::Issuer("https://a/".to_owned()),
        };
        assert_eq!(rules[0].method, Method::OAuth(expected));
        assert_eq!(rules[0].certificate, ClientCertificate::Trusted);
        assert_eq!(["ann", "staff", "+staff"].map(|role| rules[0].lists_by_name(role)), [true, false, false]);
    }

    #[test]
    fn lg2_lg3_a_rule_with_a_token_needs_tls_a_list_of_roles_and_its_options() {
        let valid = r#"hostssl all ann all jwt issuer=https://a audience=db scope="""#;
        assert_eq!(Rules::parse(valid).expect("valid").token_rules().count(), 1);
        for (old, new, expected) in [
            ("hostssl", "host", "only in a rule of the type hostssl"),
            ("ann", "ann,all", "must list roles or +groups"),
            ("audience=db", "", "`audience` is missing"),
            ("audience=db", "audience=", "`audience` is empty"),
            ("scope=", "claim=name", "`scope` is missing"),
            ("jwt", "jwt audience=other", "`audience` is given twice"),
            ("https:", "http:", "`issuer` must be an https:// URL"),
            ("//a", "//a/.well-known/openid-configuration", "without /.well-known/"),
            ("jwt", "jwt keys=http://a", "`keys` must be"),
            ("jwt", "jwt token_scope=a", "only the method oauth"),
            ("jwt", "oauth map=names", "the option `map=names`"),
            ("jwt", "password", "the option `issuer=https://a`"),
        ] {
            let error = Rules::parse(&valid.replace(old, new)).expect_err(new).to_string();
            assert!(error.contains(expected), "{new}: {error}");
        }
    }

    proptest! {
        #[test]
        fn no_text_causes_a_panic(text in "(host|hostssl|all|trust|cert|::1|/8|[ ,\"#+@\\\\\né]){0,24}") {
            drop(Rules::parse(&text));
        }
    }
}
