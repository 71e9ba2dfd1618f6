"""Visits all states of a model."""

from collections import deque
from collections.abc import Callable, Hashable, Iterator
from typing import NamedTuple, TypeVar

State = TypeVar("State", bound=Hashable)
# Each possible step with its name and the state after it. A violation has no state.
Steps = Iterator[tuple[str, State | None]]


class Outcome(NamedTuple):
    states: int
    # The shortest way to a violation, which is its last line. Empty if there is none.
    trace: list[str]
    # The names of all steps that were taken.
    steps: set[str]


def search(first: State, steps: Callable[[State], Steps[State]]) -> Outcome:
    origins: dict[State, tuple[State, str] | None] = {first: None}
    waiting, taken = deque([first]), set()
    while waiting:
        state = waiting.popleft()
        for name, after in steps(state):
            taken.add(name)
            if after is None:
                trace = [name]
                while origin := origins[state]:
                    state, name = origin
                    trace.insert(0, name)
                return Outcome(len(origins), trace, taken)
            if after not in origins:
                origins[after] = (state, name)
                waiting.append(after)
    return Outcome(len(origins), [], taken)
