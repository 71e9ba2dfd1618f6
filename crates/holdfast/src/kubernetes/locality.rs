//! The locality of a node from the labels of its Kubernetes node. Kubernetes does not pass them to pods.

use anyhow::{Context as _, Result, anyhow};
use placement_planner::Locality;

use super::api::{ANSWER_WITHIN, Api, is_name, retrying};
use crate::data_dir::DataDir;
use crate::options::WrongOption;

/// The tiers of the locality. Their labels are `topology.kubernetes.io/TIER`.
const TIERS: [&str; 2] = ["region", "zone"];

/// The region and the zone of the Kubernetes node with this name. The data directory keeps them for a start at which
/// the API server does not give them.
///
/// # Errors
/// If `name` is not a name, or if a new node cannot read the labels. A node that has data always starts.
pub async fn locality(api: &Api, name: &str, dir: &DataDir) -> Result<Locality> {
    if !is_name(name) {
        return Err(WrongOption(format!("--kubernetes-node: `{name}` is not the name of a node")).into());
    }
    let path = dir.locality_note();
    let noted = std::fs::read_to_string(&path).ok().and_then(|text| Locality::parse(&text).ok());
    match retrying(ANSWER_WITHIN, async || read(api, name).await).await {
        Ok(locality) => {
            tracing::info!(node = name, %locality, "read the locality from Kubernetes");
            if noted.as_ref() != Some(&locality)
                && !dir.may_need_full_stop()
                && let Err(error) = std::fs::write(&path, locality.to_string())
            {
                tracing::warn!(%error, "cannot note the locality in the data directory");
            }
            Ok(locality)
        }
        Err(error) if dir.was_used() => {
            let (locality, error) = (noted.unwrap_or_default(), format!("{error:#}"));
            tracing::warn!(error, %locality, "cannot read the locality from Kubernetes; using the last one");
            Ok(locality)
        }
        Err(error) => Err(anyhow!(
            "cannot read the zone of the Kubernetes node {name}: {error:#}; the service account of the pod must be \
             allowed to get nodes, or use --locality"
        )),
    }
}

async fn read(api: &Api, name: &str) -> Result<Locality> {
    let node = api.get(&format!("/api/v1/nodes/{name}")).await?.context("there is no such node")?;
    let tier = |tier: &str| {
        let value = node["metadata"]["labels"][format!("topology.kubernetes.io/{tier}")].as_str()?;
        (!value.is_empty()).then(|| format!("{tier}={value}"))
    };
    Locality::parse(&TIERS.into_iter().filter_map(tier).collect::<Vec<_>>().join(",")).map_err(|e| anyhow!(e))
}

#[cfg(test)]
mod tests {
    use base::NodeId;

    use super::*;
    use crate::data_dir::Identity;
    use crate::kubernetes::mock::Mock;

    const PATH: &str = "/api/v1/nodes/a";
    const BOTH: &str = r#""topology.kubernetes.io/zone": "eu-1a", "topology.kubernetes.io/region": "eu-1""#;

    async fn with_labels(labels: &str) -> Mock {
        Mock::start(PATH, 200, &format!(r#"{{"metadata": {{"labels": {{{labels}}}}}}}"#)).await
    }

    async fn found(mock: &Mock, dir: &DataDir) -> String {
        locality(&mock.api, "a", dir).await.map_or_else(|e| format!("{e:#}"), |found| found.to_string())
    }

    #[tokio::test]
    async fn the_labels_that_exist_are_the_locality() {
        let folder = tempfile::tempdir().unwrap();
        for (labels, expected) in [
            (BOTH, "region=eu-1,zone=eu-1a"),
            (r#""topology.kubernetes.io/zone": "a", "topology.kubernetes.io/region": """#, "zone=a"),
            (r#""kubernetes.io/os": "linux""#, ""),
        ] {
            // As after an interrupted first start: the note is not a foreign file.
            let dir = DataDir::open(folder.path()).unwrap();
            assert_eq!(found(&with_labels(labels).await, &dir).await, expected);
        }
    }

    #[tokio::test]
    async fn only_a_new_node_needs_the_api_server() {
        let folder = tempfile::tempdir().unwrap();
        let mut dir = DataDir::open(folder.path()).unwrap();
        let refusing = Mock::start(PATH, 403, r#"{"message": "nodes \"a\" is forbidden"}"#).await;
        let error = found(&refusing, &dir).await;
        assert!(error.contains("403 Forbidden: nodes \"a\" is forbidden; the service account"), "{error}");

        dir.identify(Identity { cluster: 7, node: NodeId(1) }).unwrap();
        assert_eq!(found(&refusing, &dir).await, "");
        let mut mock = with_labels(BOTH).await;
        assert_eq!(found(&mock, &dir).await, "region=eu-1,zone=eu-1a");
        mock.api.server = None;
        assert_eq!(found(&mock, &dir).await, "region=eu-1,zone=eu-1a");
        assert!(locality(&mock.api, "../secrets", &dir).await.unwrap_err().is::<WrongOption>());
    }
}
