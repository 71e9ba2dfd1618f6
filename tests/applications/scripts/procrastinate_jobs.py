"""Procrastinate: four workers run jobs while more arrive. The jobs of one lock run one at a time, and in order."""

import asyncio
import os

import procrastinate

WORKERS, LOCKS, JOBS = 4, 5, 100

app = procrastinate.App(connector=procrastinate.PsycopgConnector(conninfo=os.environ["DATABASE_URL"], max_size=3 * WORKERS))
running: set[int] = set()
finished: list[int] = []
overlaps: list[int] = []


async def work(number: int) -> None:
    if number % LOCKS in running:
        overlaps.append(number)
    running.add(number % LOCKS)
    await asyncio.sleep(0.01)
    running.discard(number % LOCKS)
    finished.append(number)


async def main() -> None:
    task = app.task(name="work")(work)
    async with app.open_async():
        await app.schema_manager.apply_schema_async()
        workers = [asyncio.create_task(app.run_worker_async(name=f"worker-{n}", concurrency=2, fetch_job_polling_interval=0.1,
                                                            install_signal_handlers=False)) for n in range(WORKERS)]
        for number in range(JOBS):
            await task.configure(lock=f"lock-{number % LOCKS}").defer_async(number=number)
        while len(list(await app.job_manager.list_jobs_async(status="succeeded"))) < JOBS:
            ended, _ = await asyncio.wait(workers, timeout=0.2, return_when=asyncio.FIRST_COMPLETED)
            assert not ended, f"a worker has ended: {ended}"
        for worker in workers:
            worker.cancel()
        await asyncio.gather(*workers, return_exceptions=True)
    assert overlaps == []
    for lock in range(LOCKS):
        assert [number for number in finished if number % LOCKS == lock] == list(range(lock, JOBS, LOCKS))


asyncio.run(main())
print("checked")
