"""What is wrong in a history of appends and reads: pure functions. A finding names transactions by the `:index` of their start."""

import dataclasses
import graphlib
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
            found.append(Transaction(running.pop(event.process), index, event.type, event.steps))
    return found + [Transaction(begin, len(history), "info", history[begin].steps) for begin in running.values()]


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


def dependencies(lists: list[List]) -> Graph:
    """Each read must be a prefix of the longest one. That one is then the order of the appends."""
    graph: Graph = defaultdict(set)
    # An unknown transaction has committed if one of its elements was read.
    seen = {one.writers[element].begin for one in lists for element in one.longest()}

    def edge(earlier: Transaction, later: Transaction) -> None:
        if earlier is not later:
            graph[later.begin].add(earlier.begin)

    for one in lists:
        longest = one.longest()
        order = [one.writers[element] for element in longest]
        unread = [writer for element, writer in one.writers.items()
                  if element not in longest and (writer.outcome == "ok" or writer.begin in seen)]
        for length in range(1, len(order) + 1):
            for following in order[length:length + 1] or unread:
                edge(order[length - 1], following)
        for reader, elements in one.reads:
            length = len(elements)
            if length:
                edge(order[length - 1], reader)
            for following in order[length:length + 1] or unread:
                edge(reader, following)
    return graph


def add_real_time(graph: Graph, all_: list[Transaction], events: int) -> None:
    """Event `i` is the node `-1 - i`. A chain of them needs far fewer edges than all pairs of transactions."""
    for index in range(1, events):
        graph[-1 - index].add(-index)
    for one in all_:
        graph[one.begin].add(-1 - one.begin)
        if one.outcome == "ok":
            graph[-1 - one.end].add(one.begin)


def cycle(graph: Graph) -> str:
    try:
        graphlib.TopologicalSorter(graph).prepare()
    except graphlib.CycleError as error:
        return " → ".join(str(node) for node in error.args[1] if node >= 0)
    return ""


def find(history: list[Event]) -> list[str]:
    """No findings mean that the transactions have a serial order that agrees with real time."""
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
    graph = dependencies(list(lists.values()))
    if members := cycle(graph):
        return [f"transactions on lists have no serial order (index): {members}"]
    add_real_time(graph, all_, len(history))
    if members := cycle(graph):
        return [f"no serial order of transactions on lists agrees with real time (index): {members}"]
    return []
