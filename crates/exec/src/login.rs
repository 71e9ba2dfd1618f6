//! Logins.

/// What a client must prove.
pub struct Credentials {
    /// Its password.
    pub password: Option<security::scram::Verifier>,
    /// Its roles.
    pub roles: Vec<String>,
}

impl crate::Node {
    /// The credentials of a role.
    pub async fn credentials(&self, user: &str) -> datum::Result<Credentials> {
        let catalog = self.catalog.latest();
        let password = catalog.role(user).and_then(|role| security::scram::Verifier::parse(role.password.as_deref()?));
        Ok(Credentials { password, roles: vec![user.to_owned()] })
    }

    /// A login has failed.
    pub async fn login_refused(&self, _: &crate::Startup, _: &datum::Error) {}
}
