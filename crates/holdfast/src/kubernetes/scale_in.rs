//! [`Pod`]: decommissions the node when its StatefulSet is scaled in, and tells when all pods stop.
//!
//! Kubernetes sends the same SIGTERM for a restart and for a pod that it removes for good. The StatefulSet tells them
//! apart: a pod is surplus if its number is not below `replicas`. Zero replicas stop the whole cluster, so no node leaves.
//!
//! A surplus node serves until it has left the cluster, also if the cluster refuses the decommissioning for now. So
//! this works the same with Helm, Kustomize and `kubectl scale`. Only the grace period of the pod limits the time.

use std::time::Duration;

use anyhow::{Context as _, Result, bail};
use tokio::time::{sleep, timeout};

use super::api::{Api, Failure, is_name, retrying};
use crate::options::WrongOption;

/// Interval between two looks at the StatefulSet while the node leaves.
const LOOK_EVERY: Duration = Duration::from_secs(2);
/// How long a node that got SIGTERM tries to learn whether it is surplus. It serves meanwhile.
const FIRST_LOOK_WITHIN: Duration = Duration::from_secs(15);
/// Timeout of a request to leave or to stay.
const CHANGE_WITHIN: Duration = Duration::from_secs(5);
/// The first attempts to leave can fail while another pod starts or a leader changes. Then nobody needs to act.
const TRANSIENT_FAILURES: u32 = 5;
/// A node that has left cannot stay. These attempts last long enough for it to hear that from the planner.
const STAY_ATTEMPTS: u32 = 6;

/// A pod of a StatefulSet.
#[derive(Debug)]
pub struct Pod {
    stateful_set: String,
    ordinal: u64,
}

impl Pod {
    /// The pod with this name, such as `holdfast-2`.
    ///
    /// # Errors
    /// If no StatefulSet gives this name to a pod.
    pub fn named(name: &str) -> Result<Pod> {
        let parts = name.rsplit_once('-').filter(|_| is_name(name));
        let Some((stateful_set, Ok(ordinal))) = parts.map(|(set, ordinal)| (set, ordinal.parse())) else {
            bail!(WrongOption(format!(
                "--kubernetes-pod: `{name}` is not the name of a pod of a StatefulSet"
            )));
        };
        Ok(Pod { stateful_set: stateful_set.to_owned(), ordinal })
    }

    /// Called after SIGTERM. Returns when the node may stop without leaving the cluster: at once, unless the pod is
    /// surplus. The caller stops waiting when the node has left. `set_leaving` is [`server::Node::set_leaving`].
    pub async fn leave_if_surplus(&self, api: &Api, set_leaving: impl AsyncFn(bool) -> Result<(), String>) {
        self.leave(async || self.is_surplus(api).await, set_leaving).await;
    }

    /// Resolves when the StatefulSet is scaled to zero or deleted. Then no pod returns, so none waits for another.
    pub async fn all_stop(&self, api: &Api) {
        until_stopped(async || self.is_stopped(api).await).await;
    }

    async fn is_surplus(&self, api: &Api) -> Result<bool> {
        let replicas = self.replicas(api).await?;
        Ok(replicas > 0 && self.ordinal >= replicas)
    }

    async fn is_stopped(&self, api: &Api) -> Result<bool> {
        if self.replicas(api).await? == 0 {
            return Ok(true);
        }
        // A deletion in the foreground keeps `replicas` until the pods are gone. The role of 0.2.0 may not read this.
        let whole = api.get(&self.path(api)?).await.ok().flatten();
        Ok(whole.is_some_and(|set| set["metadata"]["deletionTimestamp"].is_string()))
    }

    /// Zero if the StatefulSet does not exist.
    async fn replicas(&self, api: &Api) -> Result<u64> {
        let Some(scale) = api.get(&format!("{}/scale", self.path(api)?)).await? else { return Ok(0) };
        match &scale["spec"]["replicas"] {
            // The API server omits a zero.
            serde_json::Value::Null => Ok(0),
            replicas => replicas.as_u64().context("`replicas` is not a number"),
        }
    }

    fn path(&self, api: &Api) -> Result<String> {
        Ok(format!("/apis/apps/v1/namespaces/{}/statefulsets/{}", api.namespace()?, self.stateful_set))
    }

    async fn leave(
        &self,
        is_surplus: impl AsyncFn() -> Result<bool>,
        set_leaving: impl AsyncFn(bool) -> Result<(), String>,
    ) {
        match retrying(FIRST_LOOK_WITHIN, &is_surplus).await {
            Ok(true) => tracing::info!("the StatefulSet was scaled in: decommissioning this node"),
            Ok(false) => return,
            Err(error) => {
                let error = format!("{error:#}");
                return tracing::warn!(error, "cannot read the StatefulSet; stopping as for a restart");
            }
        }
        let change = async |leaving| {
            let changed = timeout(CHANGE_WITHIN, set_leaving(leaving)).await;
            changed.unwrap_or_else(|_| Err("the cluster does not answer".to_owned()))
        };
        let (mut is_leaving, mut failures, mut logged) = (false, 0, None);
        loop {
            if !is_leaving {
                match change(true).await {
                    Ok(()) => is_leaving = true,
                    Err(why) => {
                        failures += 1;
                        if failures == 1 {
                            tracing::warn!(why, "cannot decommission this node yet; trying again");
                        } else if failures >= TRANSIENT_FAILURES && logged.as_ref() != Some(&why) {
                            tracing::error!(
                                why,
                                "cannot decommission this node; it serves until that is possible, `replicas` is raised \
                                 again, or the grace period of the pod ends"
                            );
                            logged = Some(why);
                        }
                    }
                }
            }
            sleep(LOOK_EVERY).await;
            if matches!(is_surplus().await, Ok(false)) {
                break;
            }
        }
        tracing::info!("the StatefulSet was changed again: this node stays in the cluster");
        // Also after a failed request, which may have taken effect.
        for attempt in 1..=STAY_ATTEMPTS {
            match change(false).await {
                Ok(()) => return,
                Err(why) if attempt == STAY_ATTEMPTS => {
                    tracing::error!(
                        why,
                        "cannot take back the decommissioning: use `holdfast node recommission`"
                    );
                }
                Err(_) => sleep(LOOK_EVERY).await,
            }
        }
    }
}

async fn until_stopped(is_stopped: impl AsyncFn() -> Result<bool>) {
    let mut was_denied = false;
    loop {
        match is_stopped().await {
            Ok(true) => return tracing::info!("the whole StatefulSet stops: not waiting for other nodes"),
            // An uninstallation deletes the service account and its role too.
            Err(error) if matches!(error.downcast_ref(), Some(Failure::Denied(_))) => {
                if std::mem::replace(&mut was_denied, true) {
                    return tracing::warn!(%error, "taking the StatefulSet for deleted: not waiting for other nodes");
                }
            }
            Ok(false) | Err(_) => was_denied = false,
        }
        sleep(LOOK_EVERY).await;
    }
}

#[cfg(test)]
mod tests {
    use std::cell::RefCell;

    use anyhow::anyhow;

    use super::*;
    use crate::kubernetes::mock::Mock;

    #[test]
    fn the_name_of_a_pod_ends_with_its_number() {
        let pod = Pod::named("my-db-12").unwrap();
        assert_eq!((&*pod.stateful_set, pod.ordinal), ("my-db", 12));
        for wrong in ["", "db", "db-", "-1", "db-x", "a/b-1", "db-99999999999999999999"] {
            assert!(Pod::named(wrong).unwrap_err().is::<WrongOption>(), "{wrong}");
        }
    }

    #[tokio::test]
    async fn a_pod_is_surplus_unless_the_whole_cluster_stops() {
        let pod = Pod::named("db-3").unwrap();
        for (status, body, expected) in [
            (200, r#"{"spec": {"replicas": 3}}"#, Some(true)),
            (200, r#"{"spec": {"replicas": 4}}"#, Some(false)),
            (200, r#"{"spec": {}}"#, Some(false)),
            (404, "", Some(false)),
            (200, r#"{"spec": {"replicas": -1}}"#, None),
            (500, "", None),
        ] {
            let mock = Mock::start("/apis/apps/v1/namespaces/shop/statefulsets/db/scale", status, body).await;
            assert_eq!(pod.is_surplus(&mock.api).await.ok(), expected, "{status} {body}");
        }
    }

    #[tokio::test]
    async fn a_stateful_set_without_replicas_is_stopped() {
        let pod = Pod::named("db-1").unwrap();
        for (status, body, expected) in
            [(200, r#"{"spec": {"replicas": 3}}"#, false), (200, r#"{"spec": {}}"#, true), (404, "", true)]
        {
            let mock = Mock::start("/apis/apps/v1/namespaces/shop/statefulsets/db/scale", status, body).await;
            assert_eq!(pod.is_stopped(&mock.api).await.unwrap(), expected, "{status} {body}");
        }
    }

    /// What the API server answers: `y`, `n`, `?` for a transient failure, or `!` for a denial. The last one repeats.
    fn answers(looks: &str) -> impl AsyncFn() -> Result<bool> {
        let rest = RefCell::new(looks.chars());
        async move || match rest.borrow_mut().next().or(looks.chars().last()) {
            Some('?') => Err(anyhow!(Failure::Transient("429".to_owned()))),
            Some('!') => Err(anyhow!(Failure::Denied("403".to_owned()))),
            look => Ok(look == Some('y')),
        }
    }

    #[tokio::test(start_paused = true)]
    async fn all_pods_stop_if_the_api_server_says_so_or_keeps_denying() {
        for (looks, stops) in [("n?y", true), ("!", true), ("n", false), ("?", false), ("!n!n", false)] {
            let waiting = timeout(Duration::from_secs(3600), until_stopped(answers(looks)));
            assert_eq!(waiting.await.is_ok(), stops, "{looks}");
        }
    }

    /// The requests of a node, and whether it stops within an hour. `looks` are the [`answers`] whether it is surplus.
    /// The cluster refuses the first requests.
    async fn after_sigterm(looks: &str, refusals: usize) -> (Vec<bool>, bool) {
        let pod = Pod::named("db-3").unwrap();
        let (is_surplus, requests) = (answers(looks), RefCell::new(Vec::new()));
        let set_leaving = async |leaving| {
            requests.borrow_mut().push(leaving);
            if requests.borrow().len() > refusals { Ok(()) } else { Err("too few nodes".to_owned()) }
        };
        let stops = timeout(Duration::from_secs(3600), pod.leave(is_surplus, set_leaving)).await.is_ok();
        (requests.into_inner(), stops)
    }

    #[tokio::test(start_paused = true)]
    async fn only_a_surplus_node_waits_until_it_has_left() {
        assert_eq!(after_sigterm("n", 0).await, (vec![], true));
        assert_eq!(after_sigterm("?", 0).await, (vec![], true));
        assert_eq!(after_sigterm("!y", 0).await, (vec![], true));
        assert_eq!(after_sigterm("???y", 0).await, (vec![true], false));
        assert_eq!(after_sigterm("y?", 0).await, (vec![true], false));
        assert_eq!(after_sigterm("y", 2).await, (vec![true; 3], false));
    }

    #[tokio::test(start_paused = true)]
    async fn a_node_stays_if_it_is_wanted_again() {
        assert_eq!(after_sigterm("yyn", 0).await, (vec![true, false], true));
        assert_eq!(after_sigterm("yn", 2).await, (vec![true, false, false], true));
        assert!(after_sigterm("yn", usize::MAX).await.1);
    }
}
