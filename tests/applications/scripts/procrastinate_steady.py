"""Procrastinate: defers and runs jobs until the file `stop` exists. It prints the id of each job that it has deferred."""

import asyncio
import os
import sys

import procrastinate

app = procrastinate.App(connector=procrastinate.PsycopgConnector(conninfo=os.environ["DATABASE_URL"]))


async def work() -> None:
    await asyncio.sleep(0.01)


async def main() -> None:
    task = app.task(name="work")(work)
    async with app.open_async():
        if sys.argv[1:] == ["migrate"]:
            await app.schema_manager.apply_schema_async()
            return
        worker = asyncio.create_task(app.run_worker_async(fetch_job_polling_interval=0.1, install_signal_handlers=False))
        while not os.path.exists("stop"):
            print("wrote", await task.configure(lock="one").defer_async())
            await asyncio.sleep(0.1)
        while any(job.status != "succeeded" for job in await app.job_manager.list_jobs_async()):
            assert not worker.done(), f"the worker has ended: {worker}"
            await asyncio.sleep(0.1)
        worker.cancel()
        await asyncio.gather(worker, return_exceptions=True)


asyncio.run(main())
