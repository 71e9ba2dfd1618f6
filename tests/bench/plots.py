"""Plots with a logarithmic axis, as SVG. `harness.plot` draws lines over time, and has the colours."""

import math
import pathlib
from collections.abc import Callable, Mapping, Sequence
from html import escape

from harness.plot import COLOURS, GREY, text, ticks

WIDTH, RIGHT, TOP = 560, 540, 55
# The room below the axis, for its numbers and its title.
FOOT = 40
ROW_HEIGHT, CURVES_HEIGHT = 20, 220
CHARACTER_WIDTH = 7


def save(file: pathlib.Path, svg: str, description: str) -> None:
    """Also prints the link, for a page in the same folder."""
    file.write_text(svg, encoding="utf-8")
    print(f"\n![{description}]({file.name})\n")


def ratios(title: str, rows: Sequence[str], series: Mapping[str, Sequence[float]]) -> str:
    """Each series has a dot in each row: a ratio to PostgreSQL. Half as fast lies as far from 1 as twice as fast."""
    left, bottom = CHARACTER_WIDTH * max(map(len, rows)) + 15, TOP + ROW_HEIGHT * len(rows)
    x, parts = log_axis([1, *(value for values in series.values() for value in values)], left, bottom)
    parts.append(f'<path d="M{x(1)} {TOP}V{bottom}" stroke="{GREY}" stroke-width="1.5"/>')
    for number, (row, *values) in enumerate(zip(rows, *series.values(), strict=True)):
        y = TOP + ROW_HEIGHT * (number + 0.5)
        parts += [text(left - 10, y + 4, row, "end"), f'<path d="M{left} {y}H{RIGHT}" stroke="{GREY}" opacity="0.15"/>']
        # The series lie at different heights, so that equal values do not hide each other.
        parts += [dot(x(value), y + 3 * (at - (len(values) - 1) / 2), colour) for at, (value, colour) in enumerate(zip(values, COLOURS))]
    return picture(title, list(series), "ratio to PostgreSQL: above 1, Holdfast is faster", bottom, parts)


def curves(title: str, axis: str, series: Mapping[str, Sequence[tuple[float, float]]]) -> str:
    """The points of a series are a cost, which `axis` names, and a share of at most 1."""
    left, bottom = 50, TOP + CURVES_HEIGHT
    costs, shares = zip(*(point for points in series.values() for point in points))
    x, parts = log_axis(costs, left, bottom)
    levels = ticks(min(0.95, *shares), 1)

    def y(share: float) -> float:
        return round(bottom - CURVES_HEIGHT * (share - levels[0]) / (levels[-1] - levels[0]), 1)

    for level in levels:
        parts += [f'<path d="M{left} {y(level)}H{RIGHT}" stroke="{GREY}" opacity="0.3"/>', text(left - 8, y(level) + 4, f"{level:.2f}", "end")]
    for points, colour in zip(series.values(), COLOURS):
        corners = " ".join(f"{x(cost)},{y(share)}" for cost, share in points)
        parts += [f'<polyline points="{corners}" fill="none" stroke="{colour}" stroke-width="1.8"/>',
                  *(dot(x(cost), y(share), colour) for cost, share in points)]
    return picture(title, list(series), axis, bottom, parts)


def log_axis(values: Sequence[float], left: int, bottom: int) -> tuple[Callable[[float], float], list[str]]:
    """The position of a value, and the grid. Its lines are at 1, 2 and 5 times a power of ten, and enclose all values."""
    least, most = min(values), max(values)
    powers = range(math.floor(math.log10(least)) - 1, math.ceil(math.log10(most)) + 2)
    rounded = [factor * 10.0**power for power in powers for factor in (1, 2, 5)]
    first, last = max(one for one in rounded if one < least), min(one for one in rounded if one > most)

    def x(value: float) -> float:
        return round(left + (RIGHT - left) * math.log(value / first, last / first), 1)

    return x, [part for one in rounded if first <= one <= last
               for part in (f'<path d="M{x(one)} {TOP}V{bottom}" stroke="{GREY}" opacity="0.3"/>', text(x(one), bottom + 16, f"{one:g}", "middle"))]


def dot(x: float, y: float, colour: str) -> str:
    return f'<circle cx="{x:g}" cy="{y:g}" r="3.5" fill="{colour}"/>'


def picture(title: str, names: list[str], axis: str, bottom: int, parts: list[str]) -> str:
    height = bottom + FOOT
    legend = "\u2003".join(f'<tspan fill="{colour}">●</tspan> {escape(name)}' for name, colour in zip(names, COLOURS))
    return "\n".join([f'<svg xmlns="http://www.w3.org/2000/svg" width="{WIDTH}" height="{height}" viewBox="0 0 {WIDTH} {height}" '
                      f'font-family="sans-serif" font-size="12" fill="{GREY}">', f"<title>{escape(title)}</title>",
                      f'<text y="20" font-weight="bold">{escape(title)}</text>', f'<text x="{RIGHT}" y="42" text-anchor="end">{legend}</text>',
                      *parts, text(RIGHT, height - 6, axis, "end"), "</svg>", ""])
