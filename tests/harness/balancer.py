"""Sends each connection to the next of some addresses: `python balancer.py HOST:PORT …` prints its own port, and ends with its input.

A process of its own: a driver that waits for an answer may keep every thread of the tests waiting.
"""

import asyncio
import itertools
import sys
from collections.abc import Iterator


async def serve(turns: Iterator[str], reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    try:
        there, back = await asyncio.open_connection(*next(turns).split(":"))
    except OSError:
        return writer.close()

    async def copy(source: asyncio.StreamReader, target: asyncio.StreamWriter) -> None:
        try:
            while data := await source.read(1 << 16):
                target.write(data)
                await target.drain()
        except OSError:
            pass
        finally:
            target.close()

    await asyncio.gather(copy(reader, back), copy(there, writer))


async def main(addrs: list[str]) -> None:
    turns = itertools.cycle(addrs)
    server = await asyncio.start_server(lambda *streams: serve(turns, *streams), "127.0.0.1", 0)
    print(server.sockets[0].getsockname()[1], flush=True)
    await asyncio.to_thread(sys.stdin.read)


if __name__ == "__main__":
    asyncio.run(main(sys.argv[1:]))
