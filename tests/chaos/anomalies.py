"""What is wrong in a history of appends and reads: pure functions. A finding names transactions by the `:index` of their start."""

import dataclasses
import graphlib
import itertools
from collections import defaultdict
from collections.abc import Iterator

from .elle import Append, Event, Get, Steps
from .verdict import some

# For each node of a graph, the nodes that must come before it.
Graph = dict[int, set[int]]


@dataclasses.dataclass(frozen=True)
class Transaction:
    # Indexes of its two events.
    begin: int
    end: int
    outcome: str
    steps: Steps
    node: int
    # It has commit_wait.
    waits: bool


@dataclasses.dataclass
class List:
    """What a history says of one key."""

    # By element, in the order in which each transaction appended them.
    writers: dict[int, Transaction] = dataclasses.field(default_factory=dict)
    reads: list[tuple[Transaction, tuple[int, ...]]] = dataclasses.field(default_factory=list)

    def longest(self) -> tuple[int, ...]:
        return max((elements for _, elements in self.reads), key=len, default=())


def transactions(history: list[Event]) -> list[Transaction]:
    """One that has not ended counts as unknown."""
    found, running = [], {}
    for index, event in enumerate(history):
        if event.type == "invoke":
            running[event.process] = index
        else:
            found.append(Transaction(running.pop(event.process), index, event.type, event.steps, event.node, event.waits))
    return found + [Transaction(begin, len(history), "info", history[begin].steps, history[begin].node, history[begin].waits)
                    for begin in running.values()]


def by_key(all_: list[Transaction]) -> dict[int, List]:
    lists: dict[int, List] = defaultdict(List)
    for one in all_:
        for step in one.steps:
            if isinstance(step, Append):
                lists[step.key].writers[step.element] = one
            elif one.outcome == "ok":
                lists[step.key].reads.append((one, step.elements))
    return lists


def agrees_with_itself(one: Transaction) -> bool:
    """Each read is one unchanging list of others' elements, followed by the transaction's own appends so far."""
    all_own = {step.element for step in one.steps if isinstance(step, Append)}
    own: dict[int, tuple[int, ...]] = defaultdict(tuple)
    others: dict[int, tuple[int, ...]] = {}
    for step in one.steps:
        if isinstance(step, Get):
            before = others.setdefault(step.key, tuple(element for element in step.elements if element not in all_own))
            if step.elements != before + own[step.key]:
                return False
        else:
            own[step.key] += (step.element,)
    return True


def of_list(one: List) -> Iterator[tuple[str, int]]:
    """Each anomaly that one key shows, with a transaction that is part of it."""
    longest = one.longest()
    for reader, elements in one.reads:
        present = set(elements)
        if elements != longest[:len(elements)]:
            yield "reads are not a prefix of the longest read", reader.begin
        if len(present) < len(elements):
            yield "reads have an element twice", reader.begin
        if not present <= one.writers.keys():
            yield "reads have an element that nobody appended", reader.begin
        for element, writer in one.writers.items():
            if writer.outcome == "fail" and element in present:
                yield "refused appends were read", writer.begin
            if writer.outcome == "ok" and writer.end < reader.begin and element not in present:
                yield "acknowledged appends are missing in a later read", writer.begin
    for writer in set(one.writers.values()):
        sent = [element for element, its in one.writers.items() if its is writer]
        stored = [element for element in dict.fromkeys(longest) if element in sent]
        if stored != sent[:len(stored)]:
            yield "transactions have their appends in another order", writer.begin


def dependencies(lists: list[List]) -> tuple[Graph, Graph]:
    """All of them, and those of a transaction on the appends that it has seen.

    Each read must be a prefix of the longest one. That one is then the order of the appends."""
    graph: Graph = defaultdict(set)
    sources: Graph = defaultdict(set)
    # An unknown transaction has committed if one of its elements was read.
    seen = {one.writers[element].begin for one in lists for element in one.longest()}

    def edge(earlier: Transaction, later: Transaction) -> None:
        if earlier is not later:
            graph[later.begin].add(earlier.begin)

    def seen_by(writer: Transaction, reader: Transaction) -> None:
        edge(writer, reader)
        sources[reader.begin].add(writer.begin)

    for one in lists:
        longest = one.longest()
        order = [one.writers[element] for element in longest]
        unread = [writer for element, writer in one.writers.items()
                  if element not in longest and (writer.outcome == "ok" or writer.begin in seen)]
        for length in range(1, len(order) + 1):
            for following in order[length:length + 1] or unread:
                seen_by(order[length - 1], following)
        for reader, elements in one.reads:
            length = len(elements)
            if length:
                seen_by(order[length - 1], reader)
            for following in order[length:length + 1] or unread:
                edge(reader, following)
    return graph, sources


def stale(graph: Graph, sources: Graph, acknowledged: list[Transaction]) -> list[tuple[int, int]]:
    """Each transaction that must come before one that had committed when it began, with that one."""
    # The first end of a transaction that is this one, or has seen it directly or through others.
    known: dict[int, int] = {}
    for witness in sorted(acknowledged, key=lambda one: one.end):
        seen = [witness.begin]
        while seen:
            if (one := seen.pop()) not in known:
                known[one] = witness.end
                seen += sources[one]
    return [(before, committed) for committed, end in known.items() for before in graph[committed] if end < before]


def add_real_time(graph: Graph, earlier: list[Transaction], later: list[Transaction], marks: Iterator[int]) -> None:
    """Each of `earlier` comes before each of `later` that begins after its end.

    Each end gets a node from `marks`. A chain of them needs far fewer edges than all pairs of transactions."""
    last: set[int] = set()
    for index, begin in sorted([(one.end, one.begin) for one in earlier] + [(one.begin, one.begin) for one in later]):
        if index == begin:
            graph[begin] |= last
        else:
            mark = next(marks)
            graph[mark], last = {begin, *last}, {mark}


def cycle(graph: Graph) -> str:
    try:
        graphlib.TopologicalSorter(graph).prepare()
    except graphlib.CycleError as error:
        return " → ".join(str(node) for node in error.args[1] if node >= 0)
    return ""


def find(history: list[Event]) -> list[str]:
    """No findings mean that no read is stale, and that the transactions have a serial order. In it, each comes after those
    that were acknowledged before it began, at its own node or with commit_wait. If all have that, it is strict serializability."""
    all_ = transactions(history)
    lists = by_key(all_)
    kinds = defaultdict(set)
    for key, one in lists.items():
        for kind, index in of_list(one):
            kinds[kind].add((key, index))
    found = [finding for kind, places in kinds.items() for finding in some(f"{kind} (key, index)", places)]
    found += some("transactions have reads that contradict their own steps (index)",
                  [one.begin for one in all_ if one.outcome == "ok" and not agrees_with_itself(one)])
    if found:
        return found
    graph, sources = dependencies(list(lists.values()))
    if members := cycle(graph):
        return [f"transactions on lists have no serial order (index): {members}"]
    acknowledged, marks = [one for one in all_ if one.outcome == "ok"], itertools.count(-1, -1)
    if found := some("transactions come before one that had committed earlier in real time (index, index)",
                     stale(graph, sources, acknowledged)):
        return found
    add_real_time(graph, [one for one in acknowledged if one.waits], all_, marks)
    for node in {one.node for one in all_}:
        add_real_time(graph, [one for one in acknowledged if one.node == node], [one for one in all_ if one.node == node], marks)
    if members := cycle(graph):
        return [f"no serial order of transactions on lists agrees with real time (index): {members}"]
    return []
