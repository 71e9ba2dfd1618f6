"""The vectors of a benchmark, and their true neighbours by numpy."""

import dataclasses
import pathlib
from collections.abc import Iterator

import numpy

from ..servers import Failed

NEIGHBOURS = 10
QUERIES = 500
# Each tenant and each topic has a hundredth of the rows.
GROUPS = 100
ROWS_MIN = 1000
CHUNK_ROWS = 20_000
# Distances that differ by less than this share count as equal.
TOLERANCE = 1e-5


@dataclasses.dataclass(frozen=True)
class Data:
    """The id of a row is its position. Its tenant tells nothing about its vector. Its topic does, if neighbouring rows are similar."""

    name: str
    vectors: numpy.ndarray
    distance: str

    def __len__(self) -> int:
        return len(self.vectors)

    @property
    def dimensions(self) -> int:
        return self.vectors.shape[1]

    def columns(self, ids: numpy.ndarray) -> dict[str, numpy.ndarray]:
        return {"id": ids, "tenant": ids % GROUPS, "topic": ids * GROUPS // len(self)}

    def text(self, row: int) -> str:
        return f"[{','.join(map(str, self.vectors[row]))}]"

    def split(self) -> tuple[numpy.ndarray, numpy.ndarray]:
        """The ids of the queries, which no table gets, and all others. Both have a random order."""
        ids, count = numpy.random.default_rng(0).permutation(len(self)), min(QUERIES, len(self) // 10)
        return ids[:count], ids[count:]

    def copy_data(self, ids: numpy.ndarray) -> Iterator[bytes]:
        """These rows in COPY's binary format."""
        integers = [(f"{name}{part}", ">i4") for name in ("id", "tenant", "topic") for part in ("_bytes", "")]
        layout = numpy.dtype([("fields", ">i2"), *integers, ("bytes", ">i4"), ("dimensions", ">i2"), ("unused", ">i2"),
                              ("elements", ">f4", (self.dimensions,))])
        yield b"PGCOPY\n\xff\r\n\0" + bytes(8)
        for chunk in chunks(ids):
            rows = numpy.zeros(len(chunk), layout)
            for name, values in self.columns(chunk).items():
                rows[f"{name}_bytes"], rows[name] = 4, values
            rows["fields"], rows["bytes"], rows["dimensions"] = 4, 4 + 4 * self.dimensions, self.dimensions
            rows["elements"] = self.vectors[chunk]
            yield rows.tobytes()
        yield b"\xff\xff"

    def distances(self, queries: numpy.ndarray, ids: numpy.ndarray) -> numpy.ndarray:
        """A row for each query. Euclidean distances are squared."""
        targets, rows = self.vectors[queries].astype(numpy.float64), self.vectors[ids].astype(numpy.float64)
        products = targets @ rows.T
        if self.distance == "ip":
            return -products
        own, other = (targets**2).sum(axis=1)[:, None], (rows**2).sum(axis=1)
        return own + other - 2 * products if self.distance == "l2" else 1 - products / numpy.sqrt(own * other)


class Truth:
    """The nearest of some rows, for each query. A row that is as near as the last of them counts too."""

    def __init__(self, data: Data, queries: numpy.ndarray, ids: numpy.ndarray) -> None:
        self.data, self.queries, self.count = data, queries, min(NEIGHBOURS, len(ids))
        self.ids = numpy.zeros(len(data), bool)
        self.ids[ids] = True
        nearest = numpy.empty((len(queries), 0))
        for chunk in chunks(ids):
            nearest = numpy.partition(numpy.hstack([nearest, data.distances(queries, chunk)]), self.count - 1)[:, :self.count]
        last = nearest.max(axis=1)
        self.bounds = last + TOLERANCE * abs(last)

    def recall(self, answers: list[list[int]]) -> float:
        """The share of the true neighbours that the answers to the first queries have."""
        found = 0
        for at, answer in enumerate(answers):
            ids = numpy.array(answer, int)
            if len(set(answer)) < len(answer) or not self.ids[ids].all():
                raise Failed(f"an answer has a row twice, or one that the query does not select: {answer}")
            found += int((self.data.distances(self.queries[at:at + 1], ids) <= self.bounds[at]).sum())
        return found / (self.count * len(answers))


def chunks(ids: numpy.ndarray, rows: int = CHUNK_ROWS) -> list[numpy.ndarray]:
    return [ids[first:first + rows] for first in range(0, len(ids), rows)]


def read(file: pathlib.Path, rows: int | None, distance: str) -> Data:
    """So many rows of a file, evenly spread, in their order."""
    try:
        if file.suffix == ".fvecs":
            words = numpy.fromfile(file, "<i4")
            vectors = words.reshape(-1, 1 + words[0])[:, 1:].view("<f4")
        else:
            vectors = numpy.load(file)
    except (OSError, ValueError, IndexError) as error:
        raise Failed(f"cannot read {file}: {error}") from error
    if vectors.ndim != 2 or not numpy.isfinite(vectors).all():
        raise Failed(f"{file} is no matrix of finite numbers")
    if distance == "cosine":
        vectors = vectors[vectors.any(axis=1)]
    if rows and rows < len(vectors):
        vectors = vectors[numpy.arange(rows) * len(vectors) // rows]
    return checked(Data(f"`{file.name}`", vectors.astype(numpy.float32, copy=False), distance))


def synthetic(rows: int, dimensions: int, distance: str) -> Data:
    """Overlapping clusters of a thousand rows. As embeddings do, they vary in some directions much more than in others."""
    chance = numpy.random.default_rng(0)
    spread = (1 / numpy.sqrt(numpy.arange(1, dimensions + 1))).astype(numpy.float32)
    vectors = chance.standard_normal((rows, dimensions), numpy.float32)
    for first in range(0, rows, 1000):
        vectors[first:first + 1000] += chance.standard_normal(dimensions, numpy.float32)
    rotation = numpy.linalg.qr(chance.standard_normal((dimensions, dimensions)))[0].astype(numpy.float32)
    return checked(Data("synthetic vectors", vectors @ (spread[:, None] * rotation), distance))


def checked(data: Data) -> Data:
    if len(data) < ROWS_MIN:
        raise Failed(f"the benchmark needs {ROWS_MIN:,} vectors at least")
    return data
