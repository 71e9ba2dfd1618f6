"""What may be said of a recording: pure functions."""

import dataclasses
import statistics
from collections import defaultdict
from typing import Literal, NamedTuple

from .journal import EVIDENCE, Recording, Series, clock
from .quantities import Ceiling, Level, Progress, Quantity, quantities, value_at

Result = Literal["pass", "fail", "unknown"]
# A level is not judged over fewer seconds.
JUDGED_MIN = 9 * 60
# The findings of one task that are listed. The journal has all.
SHOWN = 5
# The share of the capacity that TPC-C must achieve, on average over the run.
LOAD_MIN = 0.5


class Judgement(NamedTuple):
    result: Result
    text: str


@dataclasses.dataclass
class Verdict:
    findings: list[str]
    # What the run cannot tell.
    unproven: list[str]
    # By the title of the quantity.
    judgements: dict[str, Judgement]
    # Of the load, and of what a run must include.
    evidence: dict[str, Judgement]

    @property
    def result(self) -> Result:
        return "fail" if self.findings else "unknown" if self.unproven else "pass"


def judge(recording: Recording) -> Verdict:
    judgements = {quantity.title: of_quantity(quantity, recording.seconds)
                  for section in quantities(recording).values() for quantity in section if quantity.rule}
    evidence = {"Load": of_load(recording)} | {kind[0].upper() + kind[1:]: of_evidence(recording.events[kind]) for kind in EVIDENCE}

    def having(result: Result) -> list[str]:
        return [f"{title}: {judgement.text}" for title, judgement in (evidence | judgements).items() if judgement.result == result]

    unproven = [text for kind, text in [("end", "the last checks have not run"), ("fault", "there was no fault")] if not recording.events[kind]]
    return Verdict(of_events(recording.events["finding"]) + having("fail"), unproven + having("unknown"), judgements, evidence)


def of_load(recording: Recording) -> Judgement:
    load = {name: series[0][1] for name, series in recording.series["load"].items()}
    seconds, count = (recording.series["done"]["TPC-C"] or [(0, 0)])[-1]
    if not load or not seconds:
        return Judgement("unknown", "has no samples")
    share = count / seconds / load["capacity"]
    text = (f"capacity {load['capacity']:.1f} transactions a second ({load['clients']:.0f} clients, {load['cores']:.1f} cores of the nodes), "
            f"offered {load['offered']:.0f}, achieved {count / seconds:.1f} or {share:.1%}")
    return Judgement("pass", text) if share >= LOAD_MIN else Judgement("unknown", f"needs {LOAD_MIN:.0%}: {text}")


def of_evidence(events: list[tuple[float, str]]) -> Judgement:
    if not events:
        return Judgement("unknown", "needs to be seen once")
    at, text = events[-1]
    return Judgement("pass", f"seen {len(events)} times, last at {clock(at)}: {text}")


def of_events(findings: list[tuple[float, str]]) -> list[str]:
    by_task = defaultdict(list)
    for at, text in findings:
        by_task[text.partition(":")[0]].append(f"at {clock(at)}, {text}")
    return [line for task, lines in by_task.items() for line in lines[:SHOWN] + [f"{task}: {len(lines) - SHOWN} more"] * (len(lines) > SHOWN)]


def of_quantity(quantity: Quantity, seconds: float) -> Judgement:
    """The judgements of its worst lines."""
    rule, lines = quantity.rule, {}
    for name, series in quantity.lines.items():
        if not series:
            lines[name] = Judgement("unknown", "has no samples")
        elif isinstance(rule, Ceiling):
            lines[name] = of_ceiling(rule, series)
        elif isinstance(rule, Progress):
            lines[name] = of_progress(rule, series, seconds)
        elif rule and name in (rule.only or quantity.lines):
            lines[name] = of_level(rule, series, seconds)
    worst = max((line.result for line in lines.values()), key=["pass", "unknown", "fail"].index)
    return Judgement(worst, "; ".join(f"{name} {line.text}" for name, line in lines.items() if line.result == worst))


def of_ceiling(rule: Ceiling, series: Series) -> Judgement:
    at, most = max(series, key=lambda point: point[1])
    if most > rule.most:
        return Judgement("fail", f"has {most:,.0f} at {clock(at)}, above the limit of {rule.most:,.0f}")
    return Judgement("pass", f"at most {most:,.0f} of {rule.most:,.0f}")


def of_progress(rule: Progress, series: Series, seconds: float) -> Judgement:
    if seconds < rule.after:
        return too_short(rule.after)
    recent = series[-1][1] - value_at(series, seconds * 2 / 3)
    return Judgement("pass" if recent > 0 else "fail", f"has {series[-1][1]:,.0f}, of which {recent:,.0f} in the last third")


def of_level(rule: Level, series: Series, seconds: float) -> Judgement:
    """Compares the first and the last third of the judged time. Their medians ignore the peaks that faults and jobs cause."""
    if seconds < rule.after + JUDGED_MIN:
        return too_short(rule.after + JUDGED_MIN)
    third = (seconds - rule.after) / 3
    parts = [[value for at, value in series if begin <= at <= begin + third] for begin in (rule.after, seconds - third)]
    if not all(parts):
        return Judgement("unknown", "has too few samples")
    first, last = (statistics.median(part) for part in parts)
    most = first + max(rule.slack, rule.share * first)
    return Judgement("pass" if last <= most else "fail", f"goes from {first:,.0f} to {last:,.0f} in {2 * third / 60:.0f} minutes (limit {most:,.0f})")


def too_short(seconds: float) -> Judgement:
    return Judgement("unknown", f"needs {seconds / 60:.0f} minutes")
