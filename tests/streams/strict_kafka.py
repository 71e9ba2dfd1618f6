"""A mock of a Kafka broker that checks sequence numbers, and refuses what a test tells it to."""

import io
import itertools
import socketserver
import struct
from collections import defaultdict
from collections.abc import Callable
from dataclasses import dataclass

from streams.sinks import frame

PRODUCE, METADATA, VERSIONS, INIT_PRODUCER_ID = 0, 3, 18, 22
NOT_LEADER, TOO_LARGE, TOPIC_DENIED, CLUSTER_DENIED, OUT_OF_ORDER, UNKNOWN_PRODUCER, INVALID_RECORD = 6, 10, 29, 31, 45, 59, 87
# In place of a code: the batch is stored, and the connection closes before the answer.
LOSE_ANSWER = -1
PARTITIONS = 3

Record = tuple[bytes | None, bytes | None]


@dataclass
class Batch:
    partition: int
    size: int
    producer: int
    sequence: int
    records: list[Record]


class Fields(io.BytesIO):
    def number(self, size: int) -> int:
        return int.from_bytes(self.read(size), signed=True)

    def sized(self, length: int) -> bytes | None:
        return None if length < 0 else self.read(length)

    def varint(self) -> int:
        groups = [self.read(1)[0]]
        while groups[-1] & 0x80:
            groups.append(self.read(1)[0])
        zigzag = sum((group & 0x7F) << 7 * at for at, group in enumerate(groups))
        return ~(zigzag // 2) if zigzag % 2 else zigzag // 2

    def record(self) -> Record:
        fields = Fields(self.read(self.varint()))
        for _ in ("attributes", "time", "offset"):
            fields.varint()
        return fields.sized(fields.varint()), fields.sized(fields.varint())

    def batch(self) -> Batch:
        partition, size, producer, sequence, count = struct.unpack(">ii43xq2xii", self.read(69))
        return Batch(partition, size, producer, sequence, [self.record() for _ in range(count)])


def string(text: bytes) -> bytes:
    return len(text).to_bytes(2) + text


def array(items: list[bytes]) -> bytes:
    return len(items).to_bytes(4) + b"".join(items)


class StrictKafka(socketserver.ThreadingTCPServer):
    """One broker with the topic `t`. `judge` gives the error code for a batch, and `id_code` that for a new producer."""

    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), Connection)
        self.url = f"kafka://127.0.0.1:{self.server_address[1]}"
        self.judge: Callable[[Batch], int] = lambda _: 0
        self.id_code = 0
        self.ids = itertools.count(1)
        self.received: list[Batch] = []
        self.logs: dict[int, list[Record]] = defaultdict(list)
        # The numbers of the last batch, by producer and partition.
        self.last: dict[tuple[int, int], range] = {}

    def keys(self) -> list[bytes | None]:
        return [key for log in list(self.logs.values()) for key, _ in log]

    def append(self, batch: Batch) -> int:
        self.received.append(batch)
        if (code := self.judge(batch)) > 0:
            return code
        if batch.producer >= 0:
            numbers = range(batch.sequence, batch.sequence + len(batch.records))
            last = self.last.get((batch.producer, batch.partition), range(0))
            if numbers == last:
                return code
            if numbers.start != last.stop:
                return OUT_OF_ORDER if last else UNKNOWN_PRODUCER
            self.last[batch.producer, batch.partition] = numbers
        self.logs[batch.partition] += batch.records
        return code

    def answer(self, api: int, request: Fields) -> bytes | None:
        if api == VERSIONS:
            return bytes(2) + array([struct.pack(">3h", INIT_PRODUCER_ID, 0, 0)])
        if api == INIT_PRODUCER_ID:
            return struct.pack(">ihqh", 0, self.id_code, next(self.ids), 0)
        if api == METADATA:
            broker = bytes(4) + string(b"127.0.0.1") + self.server_address[1].to_bytes(4) + string(b"rack")
            partitions = [struct.pack(">hii", 0, number, 0) + array([]) * 2 for number in range(PARTITIONS)]
            topic = bytes(2) + string(b"t") + bytes(1) + array(partitions)
            return bytes(4) + array([broker]) + string(b"cluster") + bytes(4) + array([topic])
        assert api == PRODUCE and request.read(15).endswith(array([string(b"t")]))
        codes = {batch.partition: self.append(batch) for batch in [request.batch() for _ in range(request.number(4))]}
        if LOSE_ANSWER in codes.values():
            return None
        return array([string(b"t") + array([struct.pack(">ih16x", *outcome) for outcome in codes.items()])]) + bytes(4)


class Connection(socketserver.StreamRequestHandler):
    server: StrictKafka

    def handle(self) -> None:
        while data := frame(self.rfile):
            request = Fields(data)
            api, correlation = struct.unpack(">4xh2xi", request.read(12))
            request.sized(request.number(2))
            if (answer := self.server.answer(api, request)) is None:
                return
            self.wfile.write(struct.pack(">ii", 4 + len(answer), correlation) + answer)
