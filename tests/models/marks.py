"""A model of FR5 in docs/internals/replica-leases.md: a follower scans under a mark, beside a commit in several ranges.

The log has the intent of that commit and then its resolution. The coordinator's clock may be ahead, so the commit may lie
anywhere in the uncertainty interval of the scan. Two statements of one session read at the same timestamp.
"""

import enum
from typing import NamedTuple

from .search import Steps

STALE, BELOW = "the scan misses an acknowledged commit", "the commit lies below the scan"
READ_TS, UNCERTAIN_UP_TO = 1, 3
INTENT, RESOLUTION = 1, 2


class Broken(enum.Enum):
    """A rule that is left out."""

    NO_BUMP = "a mark does not count as a read"
    NO_WAIT = "a mark does not wait for commands in flight"
    NOT_APPLIED = "a follower scans before it has applied the index of the mark"
    INTENT_IGNORED = "the leaseholder's clock shortens the uncertainty interval in spite of an intent"
    MOVE_IGNORED = "the same for an intent that was resolved above that clock"
    OTHER_SNAPSHOT = "a mark serves a later statement"


class Mark(NamedTuple):
    applied: int
    uncertain_up_to: int


class State(NamedTuple):
    # At the leaseholder.
    read_up_to: int = 0
    applied: int = 0
    prepare_ts: int | None = None
    # It is known once the commit is acknowledged.
    commit_ts: int | None = None
    follower_applied: int = 0
    statements: int = 0
    # The commit was acknowledged before the present statement began.
    must_see: bool = False
    mark: Mark | None = None
    has_missed: bool = False


class Model(NamedTuple):
    broken: Broken | None = None

    def steps(self, state: State) -> Steps[State]:
        if state.has_missed and state.commit_ts is not None and state.commit_ts <= READ_TS:
            yield BELOW, None
        yield from commit_steps(state)
        if state.follower_applied < state.applied:
            yield "the follower applies an entry", state._replace(follower_applied=state.follower_applied + 1)
        if state.statements < 2:
            mark = state.mark if self.broken is Broken.OTHER_SNAPSHOT else None
            yield "a statement begins", state._replace(statements=state.statements + 1, must_see=state.commit_ts is not None, mark=mark)
        is_in_flight = state.prepare_ts is not None and state.applied < INTENT
        if state.statements and not state.mark and (not is_in_flight or self.broken is Broken.NO_WAIT):
            read_up_to = state.read_up_to if self.broken is Broken.NO_BUMP else READ_TS
            yield "the leaseholder gives a mark", state._replace(read_up_to=read_up_to, mark=self.mark(state))
        if state.mark and (state.follower_applied >= state.mark.applied or self.broken is Broken.NOT_APPLIED):
            yield scan(state, state.mark)

    def mark(self, state: State) -> Mark:
        if state.applied == INTENT and self.broken is not Broken.INTENT_IGNORED:
            return Mark(state.applied, UNCERTAIN_UP_TO)
        clock = max(READ_TS, state.prepare_ts or 0)
        has_moved = state.applied == RESOLUTION and self.broken is not Broken.MOVE_IGNORED
        return Mark(state.applied, max(clock, state.commit_ts or 0) if has_moved else clock)


def commit_steps(state: State) -> Steps[State]:
    if state.prepare_ts is None:
        for prepare_ts in range(state.read_up_to + 1, UNCERTAIN_UP_TO + 1):
            yield f"a prepare is evaluated at {prepare_ts}", state._replace(prepare_ts=prepare_ts)
    elif state.applied < INTENT:
        yield "the intent is applied", state._replace(applied=INTENT)
    elif state.commit_ts is None:
        for commit_ts in range(state.prepare_ts, UNCERTAIN_UP_TO + 1):
            yield f"the commit at {commit_ts} is acknowledged", state._replace(commit_ts=commit_ts)
    else:
        yield "the intent is resolved", state._replace(applied=RESOLUTION)


def scan(state: State, mark: Mark) -> tuple[str, State | None]:
    found_ts = [None, state.prepare_ts, state.commit_ts][state.follower_applied]
    if found_ts is not None and found_ts <= mark.uncertain_up_to:
        return "the scan meets the write", state
    return (STALE, None) if state.must_see else ("the scan finds nothing", state._replace(has_missed=True))
