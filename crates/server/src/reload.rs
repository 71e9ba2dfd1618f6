//! Reads the certificates and the rules again when their files change, and warns before a certificate expires.

use std::sync::Arc;
use std::time::Duration;

use base::env::Env;
use base::metrics::{Gauge, Registry};
use security::Security;
use tokio::sync::Notify;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

/// Interval between two looks at the files. Kubernetes replaces them by links, which notifications of files miss.
const LOOK_EVERY: Duration = Duration::from_secs(2);
const DAY: i64 = 24 * 3600;
/// The log warns so many days before a certificate expires.
const WARN_DAYS: i64 = 30;

/// Runs until `stop`. `now` asks for a look at once.
pub async fn run(env: Env, security: Security, metrics: Registry, now: Arc<Notify>, stop: CancellationToken) {
    let expiry = |certificate| {
        let help = "When a certificate of this node expires, in seconds since 1970.";
        metrics.gauge("certificate_expiry_timestamp_seconds", &[("certificate", certificate)], help)
    };
    let (node, authority) = (expiry("node"), expiry("ca"));
    let mut files = ["certificates", "rules"].map(|what| Files::new(what, &metrics));
    let looking = async {
        let mut warned: Option<Instant> = None;
        loop {
            let tls = security.tls();
            node.set(tls.node_expires);
            authority.set(tls.authority_expires);
            let left =
                tls.node_expires.min(tls.authority_expires) - (env.clock().wall() / 1_000_000_000) as i64;
            if left < WARN_DAYS * DAY && warned.is_none_or(|at| at.elapsed().as_secs() as i64 >= DAY) {
                warned = Some(Instant::now());
                tracing::warn!(
                    days = left / DAY,
                    "the certificate of this node or of its authority expires soon"
                );
            }
            let was_asked = tokio::time::timeout(LOOK_EVERY, now.notified()).await.is_ok();
            let security = security.clone();
            let results =
                env.run_blocking(move || [security.reload_certificates(), security.reload_rules()]).await;
            files.iter_mut().zip(results).for_each(|(files, result)| files.report(result, was_asked));
        }
    };
    stop.run_until_cancelled(looking).await;
}

/// The files of the certificates, or the file of the rules.
struct Files {
    what: &'static str,
    unusable: Gauge,
    /// Why they could not be used last time.
    failure: Option<security::Error>,
}

impl Files {
    fn new(what: &'static str, metrics: &Registry) -> Files {
        let help = "1 while files have changed and cannot be used, so that their older contents apply.";
        Files {
            what,
            unusable: metrics.gauge("security_files_unusable", &[("files", what)], help),
            failure: None,
        }
    }

    fn report(&mut self, result: security::Result<bool>, was_asked: bool) {
        let what = self.what;
        match &result {
            Ok(true) => tracing::info!("loaded new {what}"),
            Ok(false) if was_asked => tracing::info!("the {what} have not changed"),
            Err(error) if was_asked || self.failure.as_ref() != Some(error) => {
                tracing::error!(%error, "cannot load new {what}; the old ones stay");
            }
            _ => {}
        }
        self.unusable.set(i64::from(result.is_err()));
        self.failure = result.err();
    }
}
