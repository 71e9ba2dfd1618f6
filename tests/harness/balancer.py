"""Sends each connection to the next of some addresses: `python balancer.py HOST:PORT …` prints its own port, and ends with its input.

It answers each line of its input with the number of connections that each address has accepted since the last line.
A process of its own: a driver that waits for an answer may keep every thread of the tests waiting.
"""

import asyncio
import collections
import itertools
import sys


async def serve(addr: str, counts: collections.Counter[str], reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    try:
        there, back = await asyncio.open_connection(*addr.split(":"))
    except OSError:
        return writer.close()
    counts[addr] += 1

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
    counts = collections.Counter[str]()
    server = await asyncio.start_server(lambda *streams: serve(next(turns), counts, *streams), "127.0.0.1", 0)
    print(server.sockets[0].getsockname()[1], flush=True)
    while await asyncio.to_thread(sys.stdin.readline):
        print(*(counts.pop(addr, 0) for addr in addrs), flush=True)


if __name__ == "__main__":
    asyncio.run(main(sys.argv[1:]))
