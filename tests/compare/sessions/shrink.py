"""Makes a schedule that differs as small as it can be."""

from collections.abc import Iterator
from dataclasses import replace

from .generate import Schedule, Step
from .judge import Difference, Servers


def shrink(servers: Servers, found: Difference) -> Difference:
    """Tries once to leave out each session, each block, each statement and each feature of the schema."""
    for part in list(parts(found.schedule)):
        rest = [step for step in found.schedule.steps if step not in part]
        if 0 < len(rest) < len(found.schedule.steps):
            found = if_different(servers, replace(found.schedule, steps=rest)) or found
    for feature in found.schedule.schema.features():
        found = if_different(servers, replace(found.schedule, schema=found.schedule.schema.without(feature))) or found
    return found


def if_different(servers: Servers, schedule: Schedule) -> Difference | None:
    verdict = servers.compare(schedule)
    return verdict if isinstance(verdict, Difference) else None


def parts(schedule: Schedule) -> Iterator[list[Step]]:
    """What can be left out so that each block still ends, the largest first."""
    steps = schedule.steps
    yield from ([step for step in steps if step.session == name] for name in sorted({step.session for step in steps}))
    yield from (block for block in reversed(schedule.transactions()) if len(block) > 1)
    yield from ([step] for step in reversed(steps) if not step.begins() and not step.ends())
