//! What `holdfast node status` says about the cluster version.

use base::version::Version;
use server::membership::upgrade::VersionReport;

/// The cluster version, and the nodes for which a newer one waits.
pub fn describe(report: &VersionReport) -> Vec<String> {
    let active = report.here.active;
    let mut lines = vec![format!("cluster version {active}")];
    let newest = report.nodes.iter().filter_map(|(_, versions)| Some(versions.as_ref()?.newest));
    let next: Version = newest.fold(report.here.newest, Version::max);
    if next <= active {
        return lines;
    }
    for (node, versions) in &report.nodes {
        let why = match versions {
            None => "it does not answer".to_owned(),
            Some(versions) if versions.newest < next => format!("its binary has version {}", versions.newest),
            Some(versions) if versions.wanted < next => {
                format!("it is starting, or has --hold-version {}", versions.wanted)
            }
            Some(_) => continue,
        };
        lines.push(format!("version {next} waits for node {}: {why}", node.0));
    }
    lines
}

#[cfg(test)]
mod tests {
    use base::NodeId;
    use rpc::Versions;

    use super::*;

    #[test]
    fn each_node_that_delays_an_upgrade_is_named() {
        let old = Versions::only(Version(4));
        let holding = Versions { newest: Version(5), ..old };
        let ready = Versions { wanted: Version(5), ..holding };
        let nodes = (1..).map(NodeId).zip([Some(ready), Some(old), Some(holding), None]).collect();
        let expected = [
            "cluster version 4",
            "version 5 waits for node 2: its binary has version 4",
            "version 5 waits for node 3: it is starting, or has --hold-version 4",
            "version 5 waits for node 4: it does not answer",
        ];
        assert_eq!(describe(&VersionReport { here: ready, nodes }), expected);
        let done = VersionReport { here: Versions::only(Version(5)), nodes: vec![(NodeId(2), None)] };
        assert_eq!(describe(&done), ["cluster version 5"]);
    }
}
