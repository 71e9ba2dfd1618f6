"""The chart and the Kustomize base, as far as they can be tested without a cluster."""

import os
import re
import shutil
import subprocess

import pytest
import yaml

from harness import eventually, holdfast, psql
from kubernetes import tools
from kubernetes.tools import BASE, CHART, EARLIER_BASE, INSECURE, ROOT


@pytest.fixture(scope="module")
def run():
    """Runs helm or kubectl, which know no cluster."""
    env = {**os.environ, "PATH": tools.search_path(), "KUBECONFIG": os.devnull}
    return lambda *command: subprocess.run(command, env=env, capture_output=True, text=True, timeout=120)


def by_name(text):
    found = [item for item in yaml.safe_load_all(text) if item]
    named = {f"{item['kind']}/{item['metadata']['name']}": item for item in found}
    assert len(named) == len(found)
    return named


def objects(done):
    assert done.returncode == 0, done.stderr
    return by_name(done.stdout)


@pytest.fixture
def chart(run):
    def render(*values, namespace="default"):
        return objects(run("helm", "template", "--namespace", namespace, CHART, *(f"--set={value}" for value in values)))

    return render


def pod(rendered):
    return rendered["StatefulSet/holdfast"]["spec"]["template"]["spec"]


def variables(rendered):
    return {entry["name"]: entry.get("value") for entry in pod(rendered)["containers"][0]["env"]}


@pytest.mark.long
def test_the_chart_passes_the_lint_and_has_the_version_of_the_binary(run):
    done = run("helm", "lint", "--strict", CHART)
    assert done.returncode == 0, done.stdout
    version = holdfast("--version")[1].split()[1]
    assert yaml.safe_load((CHART / "Chart.yaml").read_text())["appVersion"] == version
    assert yaml.safe_load((CHART / "values.yaml").read_text())["image"].endswith(f":{version}")


@pytest.mark.long
@pytest.mark.parametrize("folder, values", [(BASE, []), (INSECURE, ["tls.enabled=false"])], ids=["secure", "insecure"])
def test_chart_and_base_give_the_same_objects(run, chart, tmp_path, folder, values):
    assert objects(run("kubectl", "kustomize", folder)) == chart(*values)

    for source in (BASE, INSECURE):
        shutil.copytree(source, tmp_path / source.name)
    listed = tmp_path / BASE.name / "kustomization.yaml"
    listed.write_text(listed.read_text().replace("# - servicemonitor.yaml", "- servicemonitor.yaml"))
    assert objects(run("kubectl", "kustomize", tmp_path / folder.name)) == chart("serviceMonitor.enabled=true", *values)


@pytest.mark.long
def test_a_cluster_of_the_earlier_base_can_follow(chart):
    """Kubernetes refuses a change of these fields."""
    earlier, present = by_name(EARLIER_BASE.read_text()), chart()
    for field in ["selector", "serviceName", "podManagementPolicy", "volumeClaimTemplates"]:
        assert present["StatefulSet/holdfast"]["spec"][field] == earlier["StatefulSet/holdfast"]["spec"][field]
    for service in ["Service/holdfast", "Service/holdfast-nodes"]:
        assert present[service] == earlier[service]


@pytest.mark.long
@pytest.mark.parametrize("values, reason", [
    ("podManagementPolicy=OrderedReady", "podManagementPolicy must be Parallel"),
    ("replicas=2", "replicas must be 3 or more"),
    ("tls.enabled=false,tls.certManager.enabled=true", "needs tls.enabled"),
    ("encryption.oldSecretName=old", "needs encryption.secretName"),
    ("logins.configMapName=rules,tls.enabled=false", "needs tls.enabled"),
    ("externalIo.dir=/backups", "must be below /data"),
    ("externalIo.claimName=nfs", "needs externalIo.dir"),
    ("multiCluster.domain=eu", "one of multiCluster.domains"),
    ("multiCluster.domain=eu,multiCluster.domains={eu,us}", "needs networkPolicy.rpcFrom"),
    ("multiCluster.domain=eu,multiCluster.domains={eu,us},tls.certManager.enabled=true", "one authority"),
    ("replica=5", "replica"),
    ("replicas=-1", "replicas"),
    ("tls.enabled=no", "enabled"),
    ("storage.size=much", "size"),
    ("antiAffinity=always", "antiAffinity"),
])
def test_wrong_values_are_refused(run, values, reason):
    done = run("helm", "template", CHART, "--set", values)
    assert done.returncode != 0 and reason in done.stderr and not done.stdout


@pytest.mark.long
def test_the_default_is_secure_and_only_reads_from_kubernetes(chart):
    rendered = chart()
    assert "HOLDFAST_INSECURE" not in variables(rendered)
    container = pod(rendered)["containers"][0]
    assert {"name": "certs", "mountPath": variables(rendered)["HOLDFAST_CERTS_DIR"], "readOnly": True} in container["volumeMounts"]
    assert container["securityContext"]["readOnlyRootFilesystem"] and pod(rendered)["securityContext"]["runAsNonRoot"]
    rules = [rule for item in rendered.values() for rule in item.get("rules", [])]
    allowed = sorted((rule["resources"], rule["verbs"]) for rule in rules)
    assert allowed == [(["nodes"], ["get"]), (["statefulsets", "statefulsets/scale"], ["get"])]


@pytest.mark.long
def test_the_binary_knows_the_flags_and_variables_of_the_pod(chart):
    rendered, known = chart(), re.findall(r"[-\w]+", holdfast("start", "--help")[1])
    flags = [argument.partition("=")[0] for argument in pod(rendered)["containers"][0]["args"]]
    assert set([*flags, *variables(rendered), *variables(chart("tls.enabled=false"))]) <= set(known)


@pytest.mark.long
@pytest.mark.parametrize("secure", [True, False])
def test_a_node_answers_the_probes(chart, start, certs, secure):
    node = start(certs=certs if secure else None)
    container = pod(chart(f"tls.enabled={secure}"))["containers"][0]
    for probe in ["startupProbe", "livenessProbe", "readinessProbe"]:
        assert container[probe]["httpGet"]["scheme"] == ("HTTPS" if secure else "HTTP")
        node.get(container[probe]["httpGet"]["path"])


@pytest.mark.long
def test_scaling_restarts_no_pod_and_deletes_no_volume(chart):
    for count in (0, 5):
        scaled = chart(f"replicas={count}")
        assert scaled["StatefulSet/holdfast"]["spec"]["replicas"] == count and pod(scaled) == pod(chart())
        assert "persistentVolumeClaimRetentionPolicy" not in scaled["StatefulSet/holdfast"]["spec"]


@pytest.mark.long
def test_only_the_first_of_several_kubernetes_clusters_creates_the_database(chart):
    for domain, joined in [("eu", ["eu"]), ("us", ["eu", "us"])]:
        rendered = chart(f"multiCluster.domain={domain}", "multiCluster.domains={eu,us}", "networkPolicy.rpcFrom[0].ipBlock.cidr=10.0.0.0/8")
        flags = dict(argument.partition("=")[::2] for argument in pod(rendered)["containers"][0]["args"])
        assert flags["--advertise-addr"] == f"$(HOLDFAST_KUBERNETES_POD).{domain}:7433"
        assert flags["--join"].split(",") == [f"holdfast-{n}.{each}:7433" for each in joined for n in range(3)]
        assert ("--bootstrap-expect" in flags) == (domain == "eu")
        assert pod(rendered)["containers"][0]["readinessProbe"]["httpGet"]["path"] == "/readyz?scope=region"
        assert {"ipBlock": {"cidr": "10.0.0.0/8"}} in rendered["NetworkPolicy/holdfast"]["spec"]["ingress"][0]["from"]


@pytest.mark.long
def test_clusters_in_two_namespaces_share_no_object(chart):
    def global_objects(*values, **where):
        return {name: item for name, item in chart(*values, **where).items() if name.startswith("Cluster")}

    other = global_objects(namespace="123")
    assert other.keys().isdisjoint(global_objects())
    assert other["ClusterRoleBinding/holdfast-zone-123"]["subjects"][0]["namespace"] == "123"
    assert global_objects("zoneAsLocality=false") == {}
    assert "HOLDFAST_KUBERNETES_NODE" not in variables(chart("zoneAsLocality=false"))


@pytest.mark.long
def test_an_empty_list_of_peers_closes_its_port(run):
    rendered = objects(run("helm", "template", CHART, "--set-json", "networkPolicy.httpFrom=[]"))
    rules = rendered["NetworkPolicy/holdfast"]["spec"]["ingress"]
    assert [rule["ports"] for rule in rules] == [[{"port": "rpc"}], [{"port": "sql"}]]
    assert all(rule["from"] for rule in rules)


@pytest.mark.long
def test_cert_manager_makes_the_secrets_that_the_pod_mounts(chart):
    rendered = chart("tls.certManager.enabled=true", "tls.secretName=own", "tls.certManager.dnsNames={*.example.com}")
    made = {item["spec"]["secretName"]: item["spec"] for item in rendered.values() if item["kind"] == "Certificate"}
    node, root = (made[source["secret"]["name"]] for source in pod(rendered)["volumes"][0]["projected"]["sources"])
    assert (node["commonName"], node["secretName"], root["commonName"]) == ("node", "own", "root")
    assert {"holdfast", "localhost", "*.example.com"} <= set(node["dnsNames"])
    assert {"server auth", "client auth"} <= set(node["usages"])
    assert node["issuerRef"] == root["issuerRef"]
    assert made[rendered[f"Issuer/{node['issuerRef']['name']}"]["spec"]["ca"]["secretName"]]["isCA"]


@pytest.mark.long
def test_the_pod_mounts_named_secrets(chart):
    assert "--secrets=/secrets" not in pod(chart())["containers"][0]["args"]
    for given in [{"sql": "a"}, {"node": "b"}, {"sql": "a", "node": "b"}]:
        spec = pod(chart("tls.enabled=false", *(f"secrets.{folder}={name}" for folder, name in given.items())))
        container, volumes = spec["containers"][0], {volume["name"]: volume["secret"]["secretName"] for volume in spec["volumes"]}
        mounted = {mount["mountPath"]: volumes[mount["name"]] for mount in container["volumeMounts"] if mount["name"] != "data"}
        assert "--secrets=/secrets" in container["args"] and mounted == {f"/secrets/{folder}": name for folder, name in given.items()}


@pytest.mark.long
@pytest.mark.parametrize("secure", [True, False])
def test_a_node_changes_its_key_with_the_secrets_that_the_pod_mounts(chart, start, tmp_path, secure):
    secrets = {name: {"key": os.urandom(32).hex()} for name in ("first", "second")}

    def flags(values):
        spec = pod(chart(f"tls.enabled={secure}", values))
        container, volumes = spec["containers"][0], {volume["name"]: volume for volume in spec["volumes"]}
        mounts = {mount["name"]: mount["mountPath"] for mount in container["volumeMounts"]}
        assert set(mounts) == {"data", *volumes} and ("certs" in volumes) == secure
        for secret in (source["secret"] for source in volumes["encryption"]["projected"]["sources"]):
            for item in secret["items"]:
                (tmp_path / item["path"]).write_text(secrets[secret["name"]][item["key"]])
        return [flag.replace(f"={mounts['encryption']}", f"={tmp_path}") for flag in container["args"] if "encryption" in flag]

    node = start(flags=flags("encryption.secretName=first"))
    for values in ["encryption.secretName=second,encryption.oldSecretName=first", "encryption.secretName=second"]:
        node.kill()
        node.flags = flags(values)
        node.start()
        assert node.metrics()["holdfast_encryption_data_keys"] > 0


@pytest.mark.long
def test_the_nodes_read_the_rules_for_logins_from_a_config_map(chart):
    spec = pod(chart("logins.configMapName=rules"))
    [container] = spec["containers"]
    [volume] = [volume for volume in spec["volumes"] if volume.get("configMap") == {"name": "rules"}]
    [mount] = [mount for mount in container["volumeMounts"] if mount["name"] == volume["name"]]
    # Kubernetes does not update a file that is mounted by its subPath.
    assert f"--hba-file={mount['mountPath']}/pg_hba.conf" in container["args"] and "subPath" not in mount


JOB = "Job/holdfast-backup-schedule"


@pytest.mark.long
def test_the_job_of_the_schedule_is_no_node_and_restarts_none(run, chart):
    rendered = objects(run("helm", "template", CHART, "--set", "backup.secretName=vault", "--set-json", "networkPolicy.sqlFrom=[]"))
    job = rendered[JOB]["spec"]["template"]
    assert not rendered["Service/holdfast"]["spec"]["selector"].items() <= job["metadata"]["labels"].items()
    admitted = {"ports": [{"port": "sql"}], "from": [{"podSelector": {"matchLabels": job["metadata"]["labels"]}}]}
    assert admitted in rendered["NetworkPolicy/holdfast"]["spec"]["ingress"]
    assert job["spec"]["volumes"] == pod(rendered)["volumes"] and pod(rendered) == pod(chart())
    assert JOB not in chart("backup.secretName=vault", "replicas=0")


@pytest.mark.long
@pytest.mark.parametrize("values", ["tls.enabled=true", "tls.enabled=false,backup.encrypted=false,backup.retention=,backup.fullBackup=always"])
def test_the_job_makes_the_schedule_and_shows_no_secret(chart, start, certs, mock_s3, values):
    container = chart("backup.secretName=vault", values)[JOB]["spec"]["template"]["spec"]["containers"][0]
    secret = {"url": mock_s3.url(AWS_SECRET_ACCESS_KEY="it's+Hush") + "\n", "passphrase": "Hush'; \\q $(A)\n"}
    env = {entry["name"]: entry["value"] if "value" in entry else secret[entry["valueFrom"]["secretKeyRef"]["key"]] for entry in container["env"]}
    is_default = values == "tls.enabled=true"
    assert ("HOLDFAST_CERTS_DIR" in env, "BACKUP_PASSPHRASE" in env) == (is_default, is_default)
    node = start(certs=certs if is_default else None, flags=["--log-min-duration-statement", "0ms"])
    env |= {"HOLDFAST_SQL_ADDR": node.sql_addr} | ({"HOLDFAST_CERTS_DIR": certs.flags[1]} if is_default else {})
    for _ in ("install", "upgrade"):
        status, said = holdfast(*container["args"], env=env)
        assert status == 0 and "Hush" not in said, said
    eventually(lambda: psql(node.url(), "-c", "SELECT label FROM holdfast_schedules WHERE moment IS NOT NULL") == "helm\n")
    shown = psql(node.url(), "-c", "SHOW SCHEDULES", "-c", "SHOW JOBS", "-c", "SHOW EXTERNAL CONNECTIONS")
    assert "Hush" not in shown + node.log.read_text() and ("14 days" in shown) == is_default
    options = " WITH encryption_passphrase = 'Hush''; \\q $(A)'" if is_default else ""
    assert "holdfast" in psql(node.url(), "-c", f"SHOW BACKUP LATEST IN 'external://helm'{options}")


@pytest.mark.long
def test_the_job_sets_up_a_standby_and_changes_no_role_later(run, chart, start, tmp_path):
    secret = {"east": "nodelocal://1/east\n", "west": "nodelocal://1/west", "passphrase": "Hush'\n"}
    east, west = (start(flags=["--external-io-dir", str(tmp_path / "external")]) for _ in range(2))

    def upgrade(node, role):
        names = "standby.site=east" if node is east else "standby.site=west,standby.otherSite=east"
        rendered = chart("tls.enabled=false", "standby.secretName=sites", f"standby.role={role}", names)
        [container] = rendered[JOB]["spec"]["template"]["spec"]["containers"]
        env = {entry["name"]: entry["value"] if "value" in entry else secret[entry["valueFrom"]["secretKeyRef"]["key"]] for entry in container["env"]}
        status, said = holdfast(*container["args"], env=env | {"HOLDFAST_SQL_ADDR": node.sql_addr})
        assert "Hush" not in said
        return status

    def states():
        return [node.sql("SELECT state FROM holdfast_standby")[0][0] for node in (east, west)]

    east.sql("CREATE TABLE t ()")
    assert upgrade(east, "primary") == upgrade(east, "primary") == 0
    eventually(lambda: east.sql("SELECT FROM holdfast_schedules WHERE moment IS NOT NULL"))
    assert upgrade(west, "standby") == upgrade(west, "standby") == 0
    eventually(lambda: states() == ["primary", "following"])
    assert holdfast("standby", "switch", east.url(), west.url(), "--into", "external://west")[0] == 0
    assert upgrade(east, "primary") == upgrade(west, "standby") == 1
    assert upgrade(east, "standby") == upgrade(west, "primary") == 0
    assert states() == ["following", "primary"] and [len(node.sql("SHOW SCHEDULES")) for node in (east, west)] == [0, 1]
    assert "must differ" in run("helm", "template", CHART, "--set", "standby.secretName=sites,standby.site=west").stderr


@pytest.mark.long
def test_the_compatibility_reaches_the_nodes(chart):
    assert "--compatibility=postgresql-18" in pod(chart("compatibility=postgresql-18"))["containers"][0]["args"]
    assert not any("--compatibility" in argument for argument in pod(chart())["containers"][0]["args"])


@pytest.mark.long
def test_the_folder_for_backups_is_on_a_volume(chart):
    assert "--external-io-dir=/data/x" in pod(chart("externalIo.dir=/data/x"))["containers"][0]["args"]
    spec = pod(chart("externalIo.dir=/backups", "externalIo.claimName=nfs", "tls.enabled=false"))
    assert {"name": "external-io", "mountPath": "/backups"} in spec["containers"][0]["volumeMounts"]
    assert spec["volumes"] == [{"name": "external-io", "persistentVolumeClaim": {"claimName": "nfs"}}]


@pytest.mark.long
def test_values_reach_the_pod_as_they_are(chart):
    rendered = chart("extraArgs={--audit-file=/data/a: #b}", "imagePullSecrets={registry}", "nodeSelector.disk=ssd",
                     "tolerations[0].operator=Exists", "antiAffinity=required", "storage.className=fast")
    spec = pod(rendered)
    assert spec["containers"][0]["args"][-1] == "--audit-file=/data/a: #b"
    assert (spec["imagePullSecrets"], spec["nodeSelector"]) == ([{"name": "registry"}], {"disk": "ssd"})
    assert spec["tolerations"] == [{"operator": "Exists"}]
    assert list(spec["affinity"]["podAntiAffinity"]) == ["requiredDuringSchedulingIgnoredDuringExecution"]
    assert rendered["StatefulSet/holdfast"]["spec"]["volumeClaimTemplates"][0]["spec"]["storageClassName"] == "fast"


@pytest.mark.long
@pytest.mark.parametrize("secure", [True, False])
def test_additions_keep_what_the_chart_has(chart, secure):
    plain = chart(f"tls.enabled={secure}")
    rendered = chart(f"tls.enabled={secure}", "serviceAccount.annotations.role=a: b", "podAnnotations.scrape=yes", "priorityClassName=high",
                     r"podLabels.team=db,podLabels.app\.kubernetes\.io/name=other", "extraEnv[0].name=A,extraEnv[0].value=b",
                     "extraEnvFrom[0].secretRef.name=keys", "extraVolumes[0].name=ca,extraVolumes[0].configMap.name=ca",
                     "extraVolumeMounts[0].name=ca,extraVolumeMounts[0].mountPath=/ca")
    plain["ServiceAccount/holdfast"]["metadata"]["annotations"] = {"role": "a: b"}
    metadata = plain["StatefulSet/holdfast"]["spec"]["template"]["metadata"]
    metadata |= {"annotations": {"scrape": "yes"}, "labels": metadata["labels"] | {"team": "db"}}
    pod(plain)["priorityClassName"] = "high"
    pod(plain).setdefault("volumes", []).append({"name": "ca", "configMap": {"name": "ca"}})
    [container] = pod(plain)["containers"]
    container["env"].append({"name": "A", "value": "b"})
    container["envFrom"] = [{"secretRef": {"name": "keys"}}]
    container["volumeMounts"].append({"name": "ca", "mountPath": "/ca"})
    assert rendered == plain


@pytest.mark.long
def test_each_value_is_documented():
    def names(values, prefix=""):
        for name, value in values.items():
            nested = isinstance(value, dict) and value and name != "resources"
            yield from names(value, f"{prefix}{name}.") if nested else [prefix + name]

    page = (ROOT / "docs/operate/kubernetes.md").read_text()
    assert [name for name in names(yaml.safe_load((CHART / "values.yaml").read_text())) if f"`{name}`" not in page] == []
