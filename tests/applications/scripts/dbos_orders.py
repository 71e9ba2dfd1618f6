"""DBOS: a queue runs four workflows at a time. A process dies in the middle of a workflow, and the next one goes on after its last step."""

import os
import pathlib
import subprocess
import sys

from dbos import DBOS, SetWorkflowID

WORKERS, ORDERS = 4, 20
DIES = sys.argv[1:] == ["die"]
CHARGES = pathlib.Path("charges")


def charge(order: int) -> int:
    with CHARGES.open("a") as charges:
        print(order, file=charges)
    return 10 * order


def checkout(order: int) -> str:
    amount = DBOS.run_step(None, charge, order)
    DBOS.set_event("amount", amount)
    if DIES:
        os._exit(7)
    return f"{amount} to {DBOS.recv('address', timeout_seconds=600)}"


workflow = DBOS.workflow()(checkout)
if not DIES:
    assert subprocess.run([sys.executable, __file__, "die"]).returncode == 7
DBOS(config={"name": "shop", "system_database_url": os.environ["DATABASE_URL"], "application_version": "1"})
DBOS.launch()
if DIES:
    with SetWorkflowID("order-0"):
        workflow(0)

queue = DBOS.register_queue("orders", concurrency=WORKERS, polling_interval_sec=0.1)
for number in [*range(1, ORDERS), 1]:
    with SetWorkflowID(f"order-{number}"):
        queue.enqueue(workflow, number)
for number in range(ORDERS):
    assert DBOS.get_event(f"order-{number}", "amount", 600) == 10 * number
    DBOS.send(f"order-{number}", f"house {number}", "address")
for number in range(ORDERS):
    assert DBOS.retrieve_workflow(f"order-{number}").get_result() == f"{10 * number} to house {number}"
assert len(DBOS.list_workflows(status="SUCCESS", workflow_id_prefix="order-")) == ORDERS

# A fork has the results of the steps before its start.
fork = DBOS.fork_workflow("order-3", 2)
DBOS.send(fork.workflow_id, "the office", "address")
assert fork.get_result() == "30 to the office"
assert sorted(map(int, CHARGES.read_text().split())) == list(range(ORDERS))
DBOS.delete_workflow("order-3")
assert DBOS.get_workflow_status("order-3") is None
DBOS.destroy()
print("checked")
