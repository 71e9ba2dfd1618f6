"""A model of docs/internals/replica-leases.md: a leaseholder L, a holder H, and one key in an index that comes and goes.

It has no code of the product. One write and one read are enough, because a violation needs no more, and holders do not
depend on each other. A message stays in the network once it is sent, so it can arrive never, late, or many times.

Timestamps are reduced to what matters. The write takes the lowest one that L allows, so it lies below the read unless L
knows of that. The clock is that of H, a lease lasts for the tick of H's last answer, and L's clock may be a tick ahead.
"""

import enum
from typing import Any, NamedTuple

from .search import Steps

STALE, BELOW = "H serves a stale read", "the write lies below a read"
NEVER = -1


class Broken(enum.Enum):
    """A rule that is left out."""

    UNANNOUNCED = "MR5: a write does not wait for the answer"
    REPORT_IGNORED = "MR5: a write ignores the reads in the answer"
    END_IGNORED = "MR5: a write ignores the end of a lease that it has waited out"
    ONLY_LEASED_KEYS = "MR5: a write lists only those keys that are leased at that moment"
    NO_END = "MR6: a lease never ends"
    ANY_RUN = "MR6: a grant for an earlier run gives a lease"
    TRANSFER_KEEPS_LEASE = "MR8: a transfer does not take the lease back"
    END_ONLY_RISES = "MR8: a grant without a lease leaves the earlier one in force"
    NO_OFFSET = "FR1: a write waits for the end of a lease only on its own clock"
    LEAVES_AT_ONCE = "FR2: an index leaves without an answer"
    LEAVES_UNREAD = "FR2: an index that has left does not count as read"
    LATE_GRANT = "FR3: a grant that was overtaken counts as the newest"
    UNLISTS_EARLY = "FR3: a write is unlisted before it is applied"
    LEASED_OVER_WRITE = "FR7: an index is leased while an unannounced write is in flight"
    COUNTS_AT_ONCE = "FR7: the spans and the end of a grant count before it is applied"
    RETURN_UNREAD = "FR8: a lease that was returned does not count as read"
    LATE_ANSWER = "FR8: the answer of an earlier run ends the lease of a later one"
    FORGOTTEN_UNREAD = "FR8: the lease of a holder that was forgotten does not count as read"
    FORGOTTEN_WHILE_AWAITED = "FR8: a write goes on waiting for a holder that is forgotten, and takes its late answer for a return"


class Limits(NamedTuple):
    """How often each event may still happen."""

    grants: int
    ticks: int = 0
    joins: int = 0
    leaves: int = 0
    # H restarts, or returns its lease.
    runs: int = 0
    forgettings: int = 0
    transfers: int = 0


class Write(enum.IntEnum):
    NONE, ANNOUNCED, IN_FLIGHT, ACKNOWLEDGED = range(4)


# What a grant can list: the write, and the departure of the index, which is announced like one.
WRITE, DEPARTURE = KINDS = range(2)


class Grant(NamedTuple):
    number: int
    run: int
    until: int
    has_index: bool
    lists: tuple[bool, ...]
    # Its applied index includes the write.
    is_after_write: bool


class Answer(NamedTuple):
    run: int
    clock: int
    lists: tuple[bool, ...]
    reports_read: bool


class Pending(NamedTuple):
    """An announcement at L."""

    # The end of the leases that do not list it. `None`: it waits no more.
    awaited: int | None
    knows_read: bool


class Leaseholder(NamedTuple):
    is_leased: bool
    number: int = 0
    # The run and the clock in H's last answer, and the latest end of the leases for that run.
    run: int = 1
    clock: int = 0
    until: int = NEVER
    write: Write = Write.NONE
    pending: tuple[Pending | None, ...] = (None, None)
    # Whether the read is in the timestamp cache, and whether it lies below the end of the leases that are over.
    knows_read: bool = False
    has_outlasted_read: bool = False
    # It transfers its leadership, and the write is that of its successor.
    is_closing: bool = False


class Read(NamedTuple):
    clock: int
    run: int


class Holder(NamedTuple):
    clock: int = 0
    run: int = 1
    newest: int = 0
    # The last grant that is applied, and the last one that is not.
    front: Grant | None = None
    queued: Grant | None = None
    # The number of the last grant that has listed each kind.
    listed_by: tuple[int, ...] = (0, 0)
    has_applied: bool = False
    read: Read | None = None


class State(NamedTuple):
    left: Limits
    leaseholder: Leaseholder
    holder: Holder = Holder()
    grants: frozenset[Grant] = frozenset()
    answers: frozenset[Answer] = frozenset()

    def at_leaseholder(self, **changes: Any) -> "State":
        return self._replace(leaseholder=self.leaseholder._replace(**changes))

    def at_holder(self, **changes: Any) -> "State":
        return self._replace(holder=self.holder._replace(**changes))

    def with_pending(self, kind: int, pending: Pending | None) -> "State":
        return self.at_leaseholder(pending=tuple(pending if at == kind else old for at, old in enumerate(self.leaseholder.pending)))

    def spend(self, limit: str) -> "State":
        return self._replace(left=self.left._replace(**{limit: getattr(self.left, limit) - 1}))

    def is_read_by(self, tick: int) -> bool:
        return self.holder.read is not None and self.holder.read.clock <= tick


class Model(NamedTuple):
    broken: Broken | None = None

    def steps(self, state: State) -> Steps[State]:
        yield from self.holder_steps(state)
        yield from self.lease_steps(state)
        yield from self.index_steps(state)
        yield from self.write_steps(state)
        for grant in sorted(state.grants):
            yield f"H gets grant {grant.number}", self.accept(state, grant)
        for answer in sorted(state.answers):
            yield "L gets an answer", self.take_answer(state, answer)

    def holder_steps(self, state: State) -> Steps[State]:
        write, holder = state.leaseholder.write, state.holder
        if state.left.ticks:
            yield "time passes", state.spend("ticks").at_holder(clock=holder.clock + 1)
        if state.left.runs:
            anew = Holder(holder.clock, holder.run + 1, has_applied=holder.has_applied, read=holder.read)
            yield "H begins a new run", state.spend("runs")._replace(holder=anew)
        if write == Write.ACKNOWLEDGED and not holder.has_applied:
            yield "H applies the write", state.at_holder(has_applied=True, front=holder.queued or holder.front, queued=None)
        if holder.read or not self.serves(holder):
            return
        if write < Write.IN_FLIGHT:
            yield "H serves the read", state.at_holder(read=Read(holder.clock, holder.run))
        elif holder.has_applied:
            yield "H serves the written value", state
        else:
            yield STALE if write == Write.ACKNOWLEDGED else BELOW, None

    def serves(self, holder: Holder) -> bool:
        front, newest = holder.front, holder.queued or holder.front
        lease = newest if self.broken is Broken.COUNTS_AT_ONCE else front
        if not (lease and newest and lease.has_index):
            return False
        unlisting = newest if self.broken is Broken.UNLISTS_EARLY else front
        lasts = holder.clock <= lease.until or (self.broken is Broken.NO_END and lease.until != NEVER)
        return lasts and max(holder.listed_by) < (unlisting.number if unlisting else 1)

    def accept(self, state: State, grant: Grant) -> State:
        holder = state.holder
        state = state._replace(answers=state.answers | {Answer(holder.run, holder.clock, grant.lists, holder.read is not None)})
        if grant.number <= holder.newest:
            if self.broken is not Broken.LATE_GRANT or grant.number == holder.newest:
                return state
            state = state.at_holder(listed_by=(0, 0))
        if grant.run != holder.run and self.broken is not Broken.ANY_RUN:
            grant = grant._replace(until=NEVER)
        if holder.front and self.broken is Broken.END_ONLY_RISES:
            grant = grant._replace(until=max(grant.until, holder.front.until))
        listed_by = tuple(grant.number if lists else old for lists, old in zip(grant.lists, state.holder.listed_by))
        state = state.at_holder(newest=grant.number, listed_by=listed_by)
        is_applied = holder.has_applied or not grant.is_after_write
        return state.at_holder(front=grant, queued=None) if is_applied else state.at_holder(queued=grant)

    def lease_steps(self, state: State) -> Steps[State]:
        old = state.leaseholder
        if state.left.grants:
            yield "L sends a grant", self.grant(state.spend("grants"))
        if state.left.forgettings and self.has_ended(state, old.until):
            is_covered = state.is_read_by(old.until) and self.broken is not Broken.FORGOTTEN_UNREAD
            changes = {"run": 0, "clock": NEVER, "until": NEVER, "has_outlasted_read": old.has_outlasted_read or is_covered}
            freed = state if self.broken is Broken.FORGOTTEN_WHILE_AWAITED else stop_all_waits(state, state.is_read_by(old.until))
            yield "L forgets the holder", freed.spend("forgettings").at_leaseholder(**changes)
        for kind, pending in enumerate(old.pending):
            if pending and pending.awaited is not None and self.has_ended(state, pending.awaited):
                is_covered = state.is_read_by(pending.awaited) and self.broken is not Broken.END_IGNORED
                yield "L has waited the lease out", stop_waiting(state, kind, is_covered)

    def grant(self, state: State) -> State:
        old = state.leaseholder
        until = NEVER if old.is_closing else max(old.until, old.clock)
        is_joining = old.write == Write.IN_FLIGHT and not old.pending[WRITE] and self.broken is not Broken.LEASED_OVER_WRITE
        lists = tuple(pending is not None for pending in old.pending)
        is_after_write = old.write == Write.ACKNOWLEDGED and not old.is_closing
        grant = Grant(old.number + 1, old.run, until, old.is_leased and not is_joining, lists, is_after_write)
        return state.at_leaseholder(number=grant.number, until=max(old.until, until))._replace(grants=state.grants | {grant})

    def take_answer(self, state: State, answer: Answer) -> State:
        for kind in KINDS:
            if answer.lists[kind]:
                state = stop_waiting(state, kind, answer.reports_read and self.broken is not Broken.REPORT_IGNORED)
        old, read = state.leaseholder, state.holder.read
        if answer.run == old.run:
            return state.at_leaseholder(clock=max(old.clock, answer.clock))
        if answer.run < old.run and self.broken is not Broken.LATE_ANSWER:
            return state
        # A run is the time at which it began, so it lies above the reads of earlier runs.
        is_covered = read is not None and read.run < answer.run and read.clock <= old.until and self.broken is not Broken.RETURN_UNREAD
        state = stop_all_waits(state, is_covered)
        return state.at_leaseholder(run=answer.run, clock=answer.clock, until=NEVER, has_outlasted_read=old.has_outlasted_read or is_covered)

    def index_steps(self, state: State) -> Steps[State]:
        old = state.leaseholder
        departure = old.pending[DEPARTURE]
        if state.left.joins and not old.is_leased and not departure:
            yield "L leases the index", state.spend("joins").at_leaseholder(is_leased=True)
        if state.left.leaves and old.is_leased:
            yield "L announces that the index leaves", announce(state.spend("leaves"), DEPARTURE).at_leaseholder(is_leased=False)
        if departure and (departure.awaited is None or self.broken is Broken.LEAVES_AT_ONCE):
            knows_read = old.knows_read or (departure.knows_read and self.broken is not Broken.LEAVES_UNREAD)
            yield "the index has left", state.with_pending(DEPARTURE, None).at_leaseholder(knows_read=knows_read)

    def write_steps(self, state: State) -> Steps[State]:
        old = state.leaseholder
        pending, is_covered = old.pending[WRITE], old.is_leased or old.pending[DEPARTURE] is not None
        if old.write == Write.NONE:
            if not is_covered or self.broken is Broken.UNANNOUNCED:
                yield evaluate(state)
            if is_covered:
                yield "L announces the write", announce(state, WRITE).at_leaseholder(write=Write.ANNOUNCED)
            else:
                listed = None if self.broken is Broken.ONLY_LEASED_KEYS else Pending(None, False)
                yield "L announces the write for its other keys", state.with_pending(WRITE, listed).at_leaseholder(write=Write.ANNOUNCED)
            if state.left.transfers:
                taking = state if self.broken is Broken.TRANSFER_KEEPS_LEASE else announce(state, WRITE)
                yield "L begins a transfer", taking.spend("transfers").at_leaseholder(write=Write.ANNOUNCED, is_closing=True)
        elif old.write == Write.ANNOUNCED and (not pending or pending.awaited is None):
            state = state.at_leaseholder(knows_read=old.knows_read or bool(pending and pending.knows_read))
            yield evaluate(state.with_pending(WRITE, None) if old.is_closing else state)
        elif old.write == Write.IN_FLIGHT:
            yield "the write is acknowledged", state.with_pending(WRITE, None).at_leaseholder(write=Write.ACKNOWLEDGED)

    def has_ended(self, state: State, until: int) -> bool:
        """By the clock of L, less max_offset."""
        return state.holder.clock + (self.broken is Broken.NO_OFFSET) > until


def announce(state: State, kind: int) -> State:
    return state.with_pending(kind, Pending(state.leaseholder.until, state.leaseholder.has_outlasted_read))


def stop_waiting(state: State, kind: int, covers_read: bool) -> State:
    pending = state.leaseholder.pending[kind]
    if not pending or pending.awaited is None:
        return state
    return state.with_pending(kind, Pending(None, pending.knows_read or covers_read))


def stop_all_waits(state: State, covers_read: bool) -> State:
    return stop_waiting(stop_waiting(state, WRITE, covers_read), DEPARTURE, covers_read)


def evaluate(state: State) -> tuple[str, State | None]:
    if state.holder.read and not state.leaseholder.knows_read:
        return BELOW, None
    return "the write is evaluated", state.at_leaseholder(write=Write.IN_FLIGHT)
