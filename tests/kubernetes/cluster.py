"""One Holdfast cluster in one namespace, as an operator sees it."""

import json
import pathlib
import shlex
import subprocess
import time
from collections.abc import Callable
from typing import Any

import psycopg
from psycopg.rows import dict_row

from .tools import CHART

Object = dict[str, Any]


def run(*command: object, stdin: str | None = None, cwd: pathlib.Path | None = None) -> str:
    """What a command prints. It must succeed."""
    words = list(map(str, command))
    done = subprocess.run(words, input=stdin or "", cwd=cwd, capture_output=True, text=True, timeout=400)
    assert done.returncode == 0, f"{shlex.join(words)}: {done.stderr.strip() or done.stdout.strip()}"
    return done.stdout


def eventually(check: Callable[[], object], seconds: float = 240) -> None:
    """Repeats a check until it raises no error."""
    deadline = time.monotonic() + seconds
    while True:
        try:
            check()
            return
        except (AssertionError, psycopg.Error):
            if time.monotonic() > deadline:
                raise
        time.sleep(1)


class Cluster:
    """`folder` has the directory `certs`, and gets the logs of the pods."""

    def __init__(self, namespace: str, folder: pathlib.Path, secure: bool = True) -> None:
        self.namespace, self.folder, self.secure = namespace, folder, secure
        self.followed: dict[str, subprocess.Popen[bytes]] = {}

    def kubectl(self, *arguments: object, stdin: str | None = None) -> str:
        return run("kubectl", "--namespace", self.namespace, *arguments, stdin=stdin)

    def set(self, *values: str) -> None:
        """Changes values of the chart."""
        run("helm", "--namespace", self.namespace, "upgrade", "holdfast", CHART, "--reuse-values", "--set", ",".join(values))

    def create_certificates(self) -> None:
        """Makes the Secret of a further namespace, with the authority of the first installation."""
        holdfast = self.folder / "target/release/holdfast"
        run(holdfast, "cert", "create-node", f"holdfast.{self.namespace}", "--ca-key", "ca.key", "--overwrite", cwd=self.folder)
        self.kubectl("create", "secret", "generic", "holdfast-certs", f"--from-file={self.folder / 'certs'}")

    def holdfast(self, *arguments: str) -> str:
        """Runs a command in the first pod."""
        return self.kubectl("exec", "holdfast-0", "--", "holdfast", *arguments)

    def url(self, role: str = "root") -> str:
        """Through the Service. In a secure cluster root has a certificate, and other roles have their name as password."""
        certs = self.folder / "certs"
        url = f"host=holdfast.{self.namespace} port=5433 dbname=holdfast user={role}"
        if not self.secure:
            return url
        login = f"sslcert='{certs}/client.root.crt' sslkey='{certs}/client.root.key'" if role == "root" else f"password={role}"
        return f"{url} sslmode=verify-full sslrootcert='{certs}/ca.crt' {login}"

    def sql(self, statement: str) -> list[Object]:
        with psycopg.connect(self.url(), autocommit=True, connect_timeout=10, row_factory=dict_row) as connection:
            cursor = connection.execute(statement.encode())
            return cursor.fetchall() if cursor.description else []

    def pods(self) -> dict[str, Object]:
        """The pods by their names. From now on their logs are saved, because Kubernetes deletes them with the pod."""
        listed = json.loads(self.kubectl("get", "pods", "-l", "app.kubernetes.io/name=holdfast", "-o", "json"))
        pods = {pod["metadata"]["name"]: pod for pod in listed["items"]}
        for name, pod in pods.items():
            if container(pod).get("containerID") and container(pod)["containerID"] not in self.followed:
                with open(self.folder / f"{self.namespace}-{name}.log", "ab") as log:
                    follow = ["kubectl", "--namespace", self.namespace, "logs", "--follow", name]
                    self.followed[container(pod)["containerID"]] = subprocess.Popen(follow, stdout=log, stderr=log)
        return pods

    def close(self) -> None:
        for process in self.followed.values():
            process.kill()
            process.wait()

    def nodes(self) -> dict[int, tuple[str, str]]:
        """The state and the pod of each node, by its id. Without those of lost volumes, which stay listed for five minutes."""
        rows = [line.split() for line in self.holdfast("node", "ls").splitlines()[1:]]
        latest = {addr: int(node) for node, _, addr in sorted(rows, key=lambda row: int(row[0]))}
        return {int(node): (state, addr.replace(":", ".").split(".")[0])
                for node, state, addr in rows if state == "live" or latest[addr] == int(node)}

    def placement(self) -> dict[int, tuple[int, str]]:
        """The number of replicas and the locality of each live node, by its id."""
        rows = [line.split() for line in self.holdfast("node", "status").split("\n\n")[0].splitlines()[1:]]
        return {int(row[0]): (int(row[2]), "".join(row[6:])) for row in rows if len(row) > 2 and row[1] == "live"}

    def await_whole(self, count: int = 3) -> None:
        """Until exactly so many pods run the present template, and all ranges have all replicas. No container may crash."""
        names = [f"holdfast-{n}" for n in range(count)]

        def check() -> None:
            stateful_set = json.loads(self.kubectl("get", "statefulset/holdfast", "-o", "json"))
            status, pods = stateful_set["status"], self.pods()
            assert status.get("observedGeneration") == stateful_set["metadata"]["generation"], "the change is not seen yet"
            assert sorted(pods) == names, f"the pods are {sorted(pods)}"
            for name, pod in pods.items():
                assert pod["metadata"]["labels"]["controller-revision-hash"] == status["updateRevision"], f"{name} is old"
                assert "deletionTimestamp" not in pod["metadata"], f"{name} stops"
                assert container(pod).get("ready"), f"{name} is not ready: {container(pod).get('state')}"
            nodes = self.nodes()
            assert sorted(nodes.values()) == [("live", name) for name in names], f"the nodes are {nodes}"
            for row in self.sql("SHOW RANGES"):
                replicas = {int(node) for node in row["replicas"].strip("{}").split(",")}
                assert row["mode"] == "target" and len(replicas) >= 3 and replicas <= set(nodes), row

        eventually(check)
        for name, pod in self.pods().items():
            assert container(pod)["restartCount"] == 0, f"{name} was restarted: {container(pod)['lastState']}"


def container(pod: Object) -> Object:
    """The status of the container; empty before it exists."""
    return next(iter(pod["status"].get("containerStatuses", [])), {})
