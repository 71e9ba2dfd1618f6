"""The scenarios. Each begins and ends with a whole cluster of three secure nodes, and yields lines for the report."""

import contextlib
import pathlib
import re
import secrets
import time
from collections.abc import Callable, Iterator

import psycopg

from . import clients
from .bucket import temporary_bucket
from .cluster import Cluster, Object, container, eventually, run
from .tools import BASE, CHART, EARLIER_BASE, INSECURE, ROOT

# The name in docs/operate/machines.md, the one in the Kustomize base, and the target of the upgrade.
IMAGES = DOCUMENTED_IMAGE, BASE_IMAGE, NEXT_IMAGE = (
    "registry.example.com/holdfast:0.6.0", "localhost/holdfast:0.6.0", "localhost/holdfast:next")
# The image of the cluster that `earlier_base` begins with.
EARLIER_IMAGE = "localhost/holdfast:earlier"
ZONES = {"node-1": "a", "node-2": "b", "node-3": "c", "node-4": "a"}
GAP_MAX = 1.5
# Under a heavy load. A lost quorum lasts longer: a pod needs more than this to start again.
HEAVY_GAP_MAX = 4.0
ROWS = 10_000_000
SMALL_MEMORY = ["resources.requests.memory=512Mi", "resources.limits.memory=512Mi"]
PASSPHRASE = "a passphrase of the test"

Report = Iterator[str]


def under_load(cluster: Cluster, event: Callable[[], object], count: int = 3, unnoticed: bool = True,
               old_nodes: bool = False, gap_max: float = GAP_MAX) -> Report:
    """Clients write from before the event until the cluster is whole. If it must be `unnoticed`, nothing may fail or stall."""
    load = clients.Clients(cluster.url("app"), old_nodes)
    try:
        load.await_progress()
        begun = time.monotonic()
        event()
        cluster.await_whole(count)
        seconds = time.monotonic() - begun
        load.await_progress()
    finally:
        load.stop()
    outcome = load.outcome()
    yield f"whole after {seconds:.0f} s; {outcome}"
    assert outcome.lost == 0, "acknowledged writes are lost"
    assert cluster.sql("SELECT count(*) FROM spread") == [{"count": 1000}]
    if unnoticed:
        if outcome.failures:
            yield "FAILED: statements have failed:\n" + "\n".join(outcome.failures[:10])
        if outcome.gap > gap_max:
            yield f"FAILED: the gap is longer than {gap_max} s"


def prepare(cluster: Cluster) -> None:
    """The role and table of the clients, and some ranges for further nodes to take."""
    for statement in [
        clients.SETUP, "CREATE ROLE app LOGIN PASSWORD 'app'", "GRANT ALL ON writes TO app",
        "CREATE TABLE spread (id int PRIMARY KEY)", "INSERT INTO spread SELECT generate_series(1, 1000)",
        "ALTER TABLE spread SPLIT AT VALUES (1), (200), (400), (600), (800)",
    ]:
        cluster.sql(statement)


def install(cluster: Cluster) -> Report:
    """The commands of docs/operate/machines.md, word for word, except for those that make the image."""
    for machine, zone in ZONES.items():
        labels = ["topology.kubernetes.io/region=test", f"topology.kubernetes.io/zone={zone}"]
        cluster.kubectl("label", "--overwrite", "node", machine, *labels)
    section = (ROOT / "docs/operate/machines.md").read_text().split("## Run on Kubernetes\n")[1].split("\n## ")[0]
    commands = re.findall(r"^    (\S.*)$", section, re.MULTILINE)
    assert len(commands) < 10, commands
    begun = time.monotonic()
    printed = [run("sh", "-c", line, cwd=cluster.folder) for line in commands if not line.startswith(("cargo ", "docker "))]
    yield f"{len(commands)} commands; the first statement has run after {time.monotonic() - begun:.0f} s"
    assert "Holdfast" in printed[-1], printed[-1]
    cluster.await_whole()
    prepare(cluster)

    assert "ca.key" not in cluster.kubectl("get", "secret/holdfast-certs", "-o", "jsonpath={.data}")
    for settings in ["sslmode=disable", "password=wrong"]:
        try:
            psycopg.connect(f"{cluster.url('app')} {settings}", connect_timeout=10).close()
        except psycopg.OperationalError as error:
            assert "FATAL" in str(error), error
        else:
            raise AssertionError(f"a client has logged in with {settings}")

    def check_zones() -> None:
        localities = sorted(locality for _, locality in cluster.placement().values())
        assert localities == [f"region=test,zone={zone}" for zone in "abc"], localities

    eventually(check_zones, 30)


def validation(cluster: Cluster) -> Report:
    """The API server accepts all variants strictly, and the pods meet the Pod Security Standard `restricted`."""
    cluster.kubectl("create", "namespace", "validation")
    cluster.kubectl("label", "namespace", "validation", "pod-security.kubernetes.io/warn=restricted")
    everything = ["antiAffinity=required", "storage.className=fast", "imagePullSecrets={registry}", "nodeSelector.disk=ssd",
                  "tolerations[0].operator=Exists", "extraArgs={--log-json}"]
    variants = [run("kubectl", "kustomize", folder) for folder in (BASE, INSECURE)]
    for values in [[], ["tls.enabled=false", "zoneAsLocality=false"], everything]:
        variants.append(run("helm", "template", "--namespace", "validation", CHART, *(f"--set={value}" for value in values)))
    # An unknown field shows that the check can fail.
    for manifests, is_valid in [*((text, True) for text in variants), (variants[0].replace("minReadySeconds", "minReady"), False)]:
        try:
            run("kubectl", "--namespace=validation", "apply", "--dry-run=server", "--validate=strict", "--warnings-as-errors",
                "-f", "-", stdin=manifests)
        except AssertionError as error:
            assert not is_valid and "unknown field" in str(error), error
        else:
            assert is_valid, "an unknown field was accepted"
    cluster.kubectl("delete", "namespace", "validation", "--wait=false")
    yield f"{len(variants)} variants are valid"


def restart(cluster: Cluster) -> Report:
    """kubectl rollout restart"""
    yield from under_load(cluster, lambda: roll(cluster, lambda: cluster.kubectl("rollout", "restart", "statefulset/holdfast")))


def roll(cluster: Cluster, change: Callable[[], object]) -> None:
    """Makes a change that replaces all pods, and waits for that."""
    before = {pod["metadata"]["uid"] for pod in cluster.pods().values()}
    change()

    def check() -> None:
        assert before.isdisjoint(pod["metadata"]["uid"] for pod in cluster.pods().values()), "an old pod is left"

    eventually(check)


def under_heavy_load(cluster: Cluster, event: Callable[[list[clients.BulkWriter]], object]) -> Report:
    """`under_load` with two bulk writers more. No statement may fail, so no range may be without a quorum."""
    cluster.sql(clients.BULK_SETUP)
    writers = [clients.BulkWriter(cluster.url(), number) for number in range(2)]
    for writer in writers:
        writer.start()
    try:
        yield from under_load(cluster, lambda: event(writers), gap_max=HEAVY_GAP_MAX)
    finally:
        for writer in writers:
            writer.stopping.set()
            writer.join(60)
        cluster.sql("DROP TABLE bulk")
    yield f"{sum(writer.megabytes for writer in writers)} MB of bulk writes"
    failures = [failure for writer in writers for failure in writer.failures]
    assert not failures, "bulk writes have failed:\n" + "\n".join(failures[:10])


def heavy(cluster: Cluster) -> Report:
    """kubectl rollout restart under a heavy write load"""
    yield from under_heavy_load(cluster, lambda _: roll(cluster, lambda: cluster.kubectl("rollout", "restart", "statefulset/holdfast")))


def one_down(cluster: Cluster) -> Report:
    """The same while a pod is down and misses 80 MB. Another pod gets SIGTERM, and serves until the first has caught up."""
    def check_waits() -> None:
        assert "waiting to stop" in cluster.kubectl("logs", "holdfast-2")

    def event(writers: list[clients.BulkWriter]) -> None:
        machines = cluster.kubectl("get", "nodes", "-o", "jsonpath={.items[*].metadata.name}").split()
        goal = sum(writer.megabytes for writer in writers) + 80

        def check_missed() -> None:
            assert sum(writer.megabytes for writer in writers) >= goal, "the bulk writers are too slow"

        # No machine takes the next pod of this name.
        cluster.kubectl("cordon", *machines)
        try:
            cluster.kubectl("delete", "pod", "holdfast-0")
            eventually(check_missed)
            cluster.kubectl("rollout", "restart", "statefulset/holdfast")
            # Some versions of Kubernetes do this by themselves now.
            cluster.kubectl("delete", "pod", "holdfast-2", "--wait=false")
            eventually(check_waits, 30)
            # Longer than a stop takes.
            time.sleep(15)
            check_waits()
        finally:
            cluster.kubectl("uncordon", *machines)

    yield from under_heavy_load(cluster, lambda writers: roll(cluster, lambda: event(writers)))


def stop_all(cluster: Cluster) -> Report:
    """With no replicas, no pod waits for the others. Then all start again."""
    begun = time.monotonic()
    cluster.kubectl("scale", "statefulset/holdfast", "--replicas=0")
    try:
        cluster.kubectl("wait", "--for=delete", "pod", "-l", "app.kubernetes.io/name=holdfast", "--timeout=60s")
        yield f"stopped after {time.monotonic() - begun:.0f} s"
    finally:
        cluster.kubectl("scale", "statefulset/holdfast", "--replicas=3")
    cluster.await_whole()


def drain(cluster: Cluster) -> Report:
    """Two machines are drained one after the other. Only the PodDisruptionBudget delays the second."""
    machines = sorted({pod["spec"]["nodeName"] for pod in cluster.pods().values()})[:2]

    def event() -> None:
        for machine in machines:
            cluster.kubectl("drain", machine, "--timeout=240s")
        assert not any(pod["spec"].get("nodeName") in machines for pod in cluster.pods().values())

    try:
        yield from under_load(cluster, event)
    finally:
        cluster.kubectl("uncordon", *machines)


def leader(cluster: Cluster) -> Report:
    """The pod that leads the range of the clients is deleted."""
    def event() -> None:
        leaseholder = cluster.sql("SHOW RANGES FROM TABLE writes")[0]["leaseholder"]
        cluster.kubectl("delete", "pod", cluster.nodes()[leaseholder][1])

    yield from under_load(cluster, event)


def upgrade(cluster: Cluster) -> Report:
    """helm upgrade to another image. It also lowers the memory, which saves the scenario `memory` a restart."""
    yield from under_load(cluster, lambda: roll(cluster, lambda: cluster.set(f"image={NEXT_IMAGE}", *SMALL_MEMORY)))
    assert {pod["spec"]["containers"][0]["image"] for pod in cluster.pods().values()} == {NEXT_IMAGE}


def scale(cluster: Cluster) -> Report:
    """3, 5 and 3 pods with Helm. Then the same with kubectl, on the volumes that are left."""
    def check_all_have_replicas() -> None:
        placement = cluster.placement()
        assert len(placement) == 5 and all(replicas > 0 for replicas, _ in placement.values()), placement

    ways: dict[str, Callable[[int], object]] = {
        "helm": lambda count: cluster.set(f"replicas={count}"),
        "kubectl": lambda count: cluster.kubectl("scale", "statefulset/holdfast", f"--replicas={count}"),
    }
    first = cluster.nodes()
    for way, change in ways.items():
        for count in (5, 3):
            def event(change: Callable[[int], object] = change, count: int = count) -> None:
                change(count)
                if count == 5:
                    eventually(check_all_have_replicas)

            # A node that stops without a decommissioning stays listed for five minutes, and `await_whole` waits only four.
            yield from (f"{way}, to {count}: {line}" for line in under_load(cluster, event, count))
    assert cluster.nodes() == first


def too_few(cluster: Cluster) -> Report:
    """kubectl scale to two pods: the third goes on serving, and stays in the cluster when the mistake is corrected."""
    def check_refusal() -> None:
        assert "some ranges need 3 nodes" in cluster.kubectl("logs", "holdfast-2")

    def event() -> None:
        cluster.kubectl("scale", "statefulset/holdfast", "--replicas=2")
        try:
            eventually(check_refusal, 30)
            assert cluster.nodes() == first
        finally:
            cluster.kubectl("scale", "statefulset/holdfast", "--replicas=3")

    first = cluster.nodes()
    yield from under_load(cluster, event)
    assert cluster.nodes() == first


def lost_volume(cluster: Cluster) -> Report:
    """A pod is deleted with its volume."""
    def event() -> None:
        cluster.kubectl("delete", "pvc", "data-holdfast-1", "--wait=false")
        cluster.kubectl("delete", "pod", "holdfast-1")

    before = cluster.nodes()
    yield from under_load(cluster, event, unnoticed=False)
    assert [pod for node, (_, pod) in cluster.nodes().items() if node not in before] == ["holdfast-1"]


def all_pods(cluster: Cluster) -> Report:
    """All pods are deleted at once, and killed before they can drain."""
    delete = ["delete", "pods", "-l", "app.kubernetes.io/name=holdfast", "--grace-period=1"]
    yield from under_load(cluster, lambda: cluster.kubectl(*delete), unnoticed=False)


def memory(cluster: Cluster) -> Report:
    """Pods with 512 MiB load ten million rows, and run aggregates over them."""
    cluster.set(*SMALL_MEMORY)
    cluster.await_whole()
    before, begun, batch = cluster.pods(), time.monotonic(), 50_000
    assert all(pod["spec"]["containers"][0]["resources"]["limits"]["memory"] == "512Mi" for pod in before.values())
    cluster.sql("CREATE TABLE large (id int PRIMARY KEY, kind int)")
    for first in range(1, ROWS, batch):
        cluster.sql(f"INSERT INTO large SELECT i, i % 1000 FROM generate_series({first}, {first + batch - 1}) i")
    yield f"{ROWS} rows are loaded after {time.monotonic() - begun:.0f} s"
    for query, expected, may_refuse in [
        ("SELECT sum(id) AS n FROM large", ROWS * (ROWS + 1) // 2, False),
        ("SELECT max(c) AS n FROM (SELECT count(*) AS c FROM large GROUP BY kind) groups", ROWS // 1000, False),
        ("SELECT count(*) AS n FROM (SELECT count(*) FROM large GROUP BY id + kind * 10000000::int8) groups", ROWS, False),
        ("SELECT length(string_agg(repeat('x', 100), '')) AS n FROM large", ROWS * 100, True),
    ]:
        begun = time.monotonic()
        try:
            assert cluster.sql(query) == [{"n": expected}], query
            yield f"{time.monotonic() - begun:.1f} s: {query}"
        except psycopg.errors.OutOfMemory:
            assert may_refuse, f"53200: {query}"
            yield f"53200 after {time.monotonic() - begun:.1f} s: {query}"
    cluster.await_whole()
    after = cluster.pods()
    assert all(after[name]["metadata"]["uid"] == pod["metadata"]["uid"] for name, pod in before.items())
    yield "greatest resident memory: " + ", ".join(peak_memory(pod) for pod in after.values())
    cluster.sql("DROP TABLE large")


def peak_memory(pod: Object) -> str:
    """Of the process in this pod, which runs on this machine."""
    identifier = container(pod)["containerID"].rpartition("/")[2]
    for process in pathlib.Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(OSError):
            if identifier in (process / "cgroup").read_text() and b"\0start\0" in (process / "cmdline").read_bytes():
                return f"{int((process / 'status').read_text().split('VmHWM:')[1].split()[0]) // 1024} MiB"
    return "unknown"


def backup(cluster: Cluster) -> Report:
    """The chart's schedule writes to a bucket during a rolling restart. A new, encrypted cluster restores all rows."""
    def check_backed_up(moment: object) -> None:
        chains = cluster.sql("SHOW BACKUPS IN 'external://helm'")
        assert any(chain["restorable_until"] > moment for chain in chains), cluster.sql("SHOW SCHEDULES")

    def await_backup() -> None:
        moment = cluster.sql("SELECT now()")[0]["now"]
        eventually(lambda: check_backed_up(moment))

    def event() -> None:
        cluster.set("backup.secretName=holdfast-backup", "backup.fullBackup=@every 24h")
        await_backup()
        # This runs the Job again, while the pods restart.
        roll(cluster, lambda: cluster.set("podAnnotations.scenario=backup"))

    with temporary_bucket(cluster) as url:
        # With line ends, as an editor writes the files.
        cluster.kubectl("create", "secret", "generic", "holdfast-backup", f"--from-literal=url={url}\n",
                        f"--from-literal=passphrase={PASSPHRASE}\n")
        try:
            yield from under_load(cluster, event)
            await_backup()
            chains = cluster.sql("SHOW BACKUPS IN 'external://helm'")
            assert len(chains) == 1, f"the chain has not continued: {chains}"
            yield f"one full backup and {chains[0]['increments']} increments"
        finally:
            cluster.set("backup.secretName=")
            cluster.sql("DROP SCHEDULE IF EXISTS helm")
        yield from restore(cluster, url)


def restore(main: Cluster, url: str) -> Report:
    """Follows "Restore into a new cluster" of docs/operate/kubernetes.md, and compares the rows with those of `main`."""
    cluster = Cluster("restored", main.folder)
    cluster.kubectl("create", "namespace", cluster.namespace)
    try:
        cluster.create_certificates()
        cluster.kubectl("create", "secret", "generic", "holdfast-key-1", f"--from-literal=key={secrets.token_hex(32)}")
        run("helm", "--namespace", cluster.namespace, "install", "holdfast", CHART, "--set=encryption.secretName=holdfast-key-1", "--wait")
        cluster.holdfast("sql", "-e", f"RESTORE FROM LATEST IN '{url}' WITH encryption_passphrase = '{PASSPHRASE}'")
        cluster.await_whole()
        for query in ("TABLE spread ORDER BY id", "TABLE writes ORDER BY client, n"):
            assert cluster.sql(query) == main.sql(query), f"the rows differ: {query}"
        # The role has its password and its privileges again.
        with psycopg.connect(cluster.url("app"), connect_timeout=10) as connection:
            yield f"all {connection.execute('TABLE writes').rowcount} writes are restored"
        # No pod may wait for a quorum now.
        run("helm", "--namespace", cluster.namespace, "uninstall", "holdfast")
        cluster.kubectl("wait", "--for=delete", "pod", "-l", "app.kubernetes.io/name=holdfast", "--timeout=120s")
    finally:
        cluster.close()
        cluster.kubectl("delete", "namespace", cluster.namespace, "--wait=false")


def earlier_base(main: Cluster) -> Report:
    """A cluster of the earlier base follows docs/operate/kubernetes.md: to the insecure overlay, and then to the secure base."""
    cluster = Cluster("earlier", main.folder, secure=False)

    def apply(folder: pathlib.Path) -> None:
        manifests = run("kubectl", "kustomize", folder)
        manifests = manifests.replace("zone-default", "zone-earlier").replace("namespace: default", "namespace: earlier")
        cluster.kubectl("apply", "-f", "-", stdin=manifests)

    def move_on() -> None:
        roll(cluster, lambda: apply(INSECURE))
        cluster.await_whole()
        cluster.kubectl("delete", "service", "holdfast-0", "holdfast-1", "holdfast-2")

    cluster.kubectl("create", "namespace", "earlier")
    try:
        cluster.kubectl("apply", "-f", "-", stdin=EARLIER_BASE.read_text().replace("localhost/holdfast:0.1.0", EARLIER_IMAGE))
        cluster.await_whole()
        prepare(cluster)
        yield from under_load(cluster, move_on, old_nodes=True)
        written = cluster.sql("SELECT count(*) FROM writes")

        begun = time.monotonic()
        cluster.create_certificates()
        cluster.kubectl("scale", "statefulset/holdfast", "--replicas=0")
        cluster.kubectl("wait", "--for=delete", "pod", "-l", "app.kubernetes.io/name=holdfast", "--timeout=120s")
        apply(BASE)
        cluster.secure = True
        cluster.await_whole()
        assert cluster.sql("SELECT count(*) FROM writes") == written
        yield f"secure after {time.monotonic() - begun:.0f} s, with all rows"
    finally:
        cluster.close()
        cluster.kubectl("delete", "namespace", "earlier", "--wait=false")


ALL: dict[str, Callable[[Cluster], Report]] = {
    scenario.__name__.replace("_", "-"): scenario
    for scenario in [validation, restart, heavy, one_down, stop_all, drain, leader, scale, too_few, lost_volume, all_pods, upgrade,
                     backup, earlier_base, memory]
}
