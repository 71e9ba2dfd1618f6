"""A node goes on when the system refuses it further threads."""

import pathlib
import subprocess
from concurrent.futures import ThreadPoolExecutor

import psycopg
import pytest

from harness import eventually

# While the file exists, a thread starts only if the process has fewer than the number in it, as under `pids.max`.
SHIM = r"""
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
int pthread_create(pthread_t *thread, const pthread_attr_t *attributes, void *(*run)(void *), void *argument) {
    FILE *file = fopen(getenv("THREAD_LIMIT_FILE"), "r");
    if (file) {
        unsigned long limit = 0;
        struct stat tasks;
        int is_full = fscanf(file, "%lu", &limit) == 1 && !stat("/proc/self/task", &tasks) && tasks.st_nlink - 2 >= limit;
        fclose(file);
        if (is_full) return EAGAIN;
    }
    __typeof__(pthread_create) *real = dlsym(RTLD_NEXT, "pthread_create");
    return real(thread, attributes, run, argument);
}
"""
ENDLESS = "SELECT repeat('o', 3000000) LIKE '%' || repeat('o_', 300000) || 'x'"


def outcome(session):
    with pytest.raises(psycopg.Error) as failure:
        session.execute(ENDLESS)
    return failure.value.sqlstate


@pytest.mark.long
@pytest.mark.parametrize("further", [0, 5])
def test_statements_without_a_thread_fail_and_the_node_serves(start, tmp_path, further):
    """Each long computation gave its worker to a thread that never started, until no worker was left."""
    shim, limit = tmp_path / "threads.so", tmp_path / "limit"
    subprocess.run(["cc", "-shared", "-fPIC", "-xc", "-", "-o", shim, "-ldl"], input=SHIM, text=True, check=True)
    node = start(env={"THREAD_LIMIT_FILE": str(limit)}, start=False)
    node.libraries.add(shim)
    node.start()
    node.sql("CREATE TABLE t (n int)")
    sessions = [node.connect() for _ in range(24)]
    limit.write_text(str(len(list(pathlib.Path(f"/proc/{node.process.pid}/task").iterdir())) + further))

    def can_write():
        try:
            return node.sql("INSERT INTO t VALUES (1) RETURNING n") == [(1,)]
        except psycopg.errors.InsufficientResources:
            return False

    with ThreadPoolExecutor(len(sessions)) as pool:
        running = [pool.submit(outcome, session) for session in sessions]
        try:
            eventually(lambda: any(it.done() for it in running), 30, "a refused statement")
            assert {it.result() for it in running if it.done()} == {"53000"}
            eventually(can_write)
            assert "the system refuses further threads" in node.log.read_text()
            # With threads, a computation goes on until its timeout again.
            limit.unlink()
            with node.connect(options="-c statement_timeout=1s") as session:
                eventually(lambda: outcome(session) == "57014")
        finally:
            node.kill()
