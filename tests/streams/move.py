"""Runs the steps of `holdfast move` on the database `shop`."""

import signal
import subprocess

from harness import default_binary, holdfast
from streams.database import Database

# The harness lets the role `app` log in only with a password. This one needs quotes in each kind of connection string.
PASSWORD, ENCODED_PASSWORD = "hush 'n\\@", "hush%20%27n%5C%40"


class Move:
    """Creates the source in a PostgreSQL. The target does not exist yet."""

    def __init__(self, postgres, cluster, options=""):
        [server] = postgres.servers
        postgres.run(f"CREATE ROLE app SUPERUSER LOGIN PASSWORD $${PASSWORD}$$")
        postgres.run(f"CREATE DATABASE shop OWNER app {options}")
        self.source, self.target = Database([server], "shop"), Database(cluster.servers, "new_shop")
        self.flags = {"--source": server.url("shop", f"app:{ENCODED_PASSWORD}"), "--target": self.target.url, "--pg-bin": server.programs}

    def arguments(self, step):
        return ["move", *step.split(), *(f"{flag}={value}" for flag, value in self.flags.items())]

    def run(self, step, status=0):
        """What the step prints."""
        found, output = holdfast(*self.arguments(step), timeout=300)
        print(f"$ {step}\n{output}")
        assert found == status, output
        assert "hush" not in output and "SCRAM" not in output
        return output

    def launch(self, step):
        return subprocess.Popen([default_binary(), *self.arguments(step)], stdout=subprocess.PIPE, text=True)

    def kill(self, step, text):
        """Kills the step as soon as it has printed this text."""
        with self.launch(step) as process:
            has_printed = any(text in line for line in process.stdout)
            process.kill()
        assert has_printed and process.returncode == -signal.SIGKILL

    def leftovers(self):
        parts = "SELECT slot_name FROM pg_replication_slots UNION ALL SELECT pubname FROM pg_publication UNION ALL SELECT subname FROM pg_subscription"
        return self.source.run(parts) + self.target.run(parts)
