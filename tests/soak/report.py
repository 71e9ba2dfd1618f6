"""Writes the verdict of a run as text, and as a page that needs no other file."""

import pathlib
from collections.abc import Iterable
from html import escape

from harness.plot import COLOURS, ticks

from .journal import Recording, clock, read
from .quantities import Level, Quantity, quantities
from .verdict import Verdict, judge

# The area of a plot's lines.
LEFT, RIGHT, TOP, BOTTOM = 55, 385, 10, 150
STYLE = """
body { font: 15px/1.4 system-ui, sans-serif; margin: 2em auto; padding: 0 1em; max-width: 1300px; color: #222; background: white }
section { display: grid; grid-template-columns: repeat(auto-fill, minmax(min(340px, 100%), 1fr)); gap: 1.5em }
figure { margin: 0 } figure p { margin: 0; font-size: 13px } li { overflow-wrap: anywhere }
svg text { font-size: 11px; fill: #555 } .pass { color: #176b2c } .fail { color: #c01818 } .unknown { color: #666 }
"""


def report(folder: pathlib.Path) -> Verdict:
    recording = read(folder)
    verdict = judge(recording)
    lines = [
        summary(recording),
        *activities(recording),
        *(f"ok: {title}: {text}" for title, (result, text) in (verdict.evidence | verdict.judgements).items() if result == "pass"),
        *(f"not proven: {text}" for text in verdict.unproven),
        *(f"WRONG: {text}" for text in verdict.findings),
        f"verdict: {verdict.result}",
    ]
    (folder / "report.txt").write_text("\n".join(lines) + "\n")
    (folder / "report.html").write_text(page(recording, verdict), encoding="utf-8")
    print(*lines, f"plots: {folder / 'report.html'}", sep="\n")
    return verdict


def summary(recording: Recording) -> str:
    plan = recording.plan
    return (f"{recording.seconds / 60:.0f} minutes and {len(recording.events['fault'])} faults: --binary {plan.binary} --minutes {plan.minutes:g} "
            f"--seed {plan.seed} --every {plan.every:g} --memory-mib {plan.memory_mib} --patience {plan.patience:g} --warehouses {plan.warehouses} "
            f"--measure-seconds {plan.measure_seconds:g}" + (f" --rate {plan.rate}" if plan.rate else ""))


def activities(recording: Recording) -> list[str]:
    return [f"{name}: {counts[-1][1]:,.0f} times under load, at most {max(gap for _, gap in recording.series['gap'][name]):.1f} s apart"
            for name, counts in recording.series["done"].items() if counts]


def page(recording: Recording, verdict: Verdict) -> str:
    parts = [
        '<!doctype html><html lang="en"><meta charset="utf-8"><meta name="viewport" content="width=device-width">',
        f'<title>Soak: {verdict.result}</title><style>{STYLE}</style><h1 class="{verdict.result}">Soak: {verdict.result}</h1>',
        f"<p>{escape(summary(recording))}</p>",
        listing("Findings", verdict.findings),
        listing("Not proven", verdict.unproven),
        listing("Load and evidence", (f"{title}: {text}" for title, (result, text) in verdict.evidence.items() if result == "pass")),
        "<p>Times are minutes. A tick below a plot is a fault, and a grey area is not judged. Node 1 is never restarted.</p>",
    ]
    for title, section in quantities(recording).items():
        parts += [f"<h2>{title}</h2><section>", *(figure(quantity, recording, verdict) for quantity in section), "</section>"]
    events = sorted((at, kind, text) for kind in ("fault", "retry") for at, text in recording.events[kind])
    parts.append(listing("Work and checks", activities(recording)))
    parts.append(listing("Faults, and errors that were retried", (f"{clock(at)} {kind}: {text[:200]}" for at, kind, text in events)))
    return "\n".join([*parts, "</html>\n"])


def listing(title: str, lines: Iterable[str]) -> str:
    items = "".join(f"<li>{escape(line)}</li>" for line in lines)
    return items and f"<h2>{title}</h2><ul>{items}</ul>"


def figure(quantity: Quantity, recording: Recording, verdict: Verdict) -> str:
    legend = " ".join(f'<span style="color: {colour}">■</span> {escape(name)}' for name, colour in zip(quantity.lines, COLOURS))
    result, text = verdict.judgements.get(quantity.title, ("", ""))
    return (f"<figure><figcaption><b>{escape(quantity.title)}</b></figcaption><p>{legend}</p>{plot(quantity, recording)}"
            f'<p class="{result}">{result and f"{result}: {escape(text)}"}</p></figure>')


def plot(quantity: Quantity, recording: Recording) -> str:
    values = [0, *(value for series in quantity.lines.values() for _, value in series)]
    levels, seconds = ticks(min(values), max(values) or 1), max(recording.seconds, 1)

    def x(at: float) -> float:
        return round(LEFT + (RIGHT - LEFT) * min(at / seconds, 1), 1)

    def y(value: float) -> float:
        return round(BOTTOM - (BOTTOM - TOP) * (value - levels[0]) / (levels[-1] - levels[0]), 1)

    parts = []
    if isinstance(quantity.rule, Level):
        parts.append(f'<path d="M{LEFT} {TOP}H{x(quantity.rule.after)}V{BOTTOM}H{LEFT}" fill="#f2f2f2"/>')
    for level in levels:
        parts.append(f'<path d="M{LEFT} {y(level)}H{RIGHT}" stroke="#ddd"/><text x="{LEFT - 5}" y="{y(level) + 4}" text-anchor="end">{level:,.9g}</text>')
    for minute in ticks(0, seconds / 60):
        if minute * 60 <= seconds:
            parts.append(f'<text x="{x(minute * 60)}" y="{BOTTOM + 20}" text-anchor="middle">{minute:g}</text>')
    for at, text in recording.events["fault"]:
        parts.append(f'<path d="M{x(at)} {BOTTOM + 1}v6" stroke="#888"><title>{clock(at)} {escape(text)}</title></path>')
    # The first line lies on top.
    for series, colour in reversed(list(zip(quantity.lines.values(), COLOURS))):
        points = " ".join(f"{x(at)},{y(value)}" for at, value in series)
        parts.append(f'<polyline points="{points}" fill="none" stroke="{colour}" stroke-width="1.2"/>')
    return f'<svg viewBox="0 0 {RIGHT + 15} {BOTTOM + 25}" role="img" aria-label="{escape(quantity.title)}">{"".join(parts)}</svg>'
