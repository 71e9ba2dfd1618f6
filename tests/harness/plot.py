"""Draws lines over time as SVG. The same values give the same bytes.

There is no background, and all colours have contrast on white and on black, so one file suits light and dark pages.
"""

import math
from collections.abc import Mapping, Sequence
from html import escape

COLOURS = ["#0072b2", "#e69f00", "#009e73", "#cc79a7"]
GREY = "#768390"
WIDTH, PANEL_HEIGHT = 440, 190
# The area of a panel's lines.
LEFT, RIGHT, TOP, BOTTOM = 55, 425, 35, 165

# By name, the minutes and values of each line.
Lines = Mapping[str, Sequence[tuple[float, float]]]


def draw(panels: Mapping[str, Lines], caption: str = "") -> str:
    """One panel for each title, below each other. Both axes begin at zero."""
    height = PANEL_HEIGHT * len(panels) + 15
    minutes = max(minute for lines in panels.values() for points in lines.values() for minute, _ in points)
    parts = [f'<svg xmlns="http://www.w3.org/2000/svg" width="{WIDTH}" height="{height}" viewBox="0 0 {WIDTH} {height}" '
             f'font-family="sans-serif" font-size="12" fill="{GREY}">', f"<title>{escape('; '.join(panels))}</title>"]
    for number, (title, lines) in enumerate(panels.items()):
        parts += [f'<g transform="translate(0 {number * PANEL_HEIGHT})">', *panel(title, lines, minutes), "</g>"]
    return "\n".join([*parts, text(0, height - 5, caption, "start"), text(RIGHT, height - 10, "minutes", "end"), "</svg>", ""])


def panel(title: str, lines: Lines, minutes: float) -> list[str]:
    levels = ticks(0, max((value for points in lines.values() for _, value in points), default=0) or 1)

    def x(minute: float) -> float:
        return round(LEFT + (RIGHT - LEFT) * minute / minutes, 1)

    def y(value: float) -> float:
        return round(BOTTOM - (BOTTOM - TOP) * value / levels[-1], 1)

    parts = [f'<text y="20" font-weight="bold">{escape(title)}</text>']
    if len(lines) > 1:
        legend = " ".join(f'<tspan fill="{colour}">■</tspan> {escape(name)}' for name, colour in zip(lines, COLOURS))
        parts.append(f'<text x="{RIGHT}" y="20" text-anchor="end">{legend}</text>')
    for level in levels:
        parts += [f'<path d="M{LEFT} {y(level)}H{RIGHT}" stroke="{GREY}" opacity="0.3"/>', text(LEFT - 5, y(level) + 4, f"{level:,.9g}", "end")]
    parts += [text(x(minute), BOTTOM + 16, f"{minute:g}", "middle") for minute in ticks(0, minutes) if minute <= minutes]
    # The first line lies on top.
    for points, colour in reversed(list(zip(lines.values(), COLOURS))):
        corners = " ".join(f"{x(minute)},{y(value)}" for minute, value in points)
        parts.append(f'<polyline points="{corners}" fill="none" stroke="{colour}" stroke-width="1.8" stroke-linejoin="round"/>')
    return parts


def text(x: float, y: float, content: str, anchor: str) -> str:
    return f'<text x="{x:g}" y="{y:g}" text-anchor="{anchor}">{escape(content)}</text>'


def ticks(least: float, most: float) -> list[float]:
    """About five round numbers that enclose both."""
    power = 10 ** math.floor(math.log10((most - least) / 5))
    step = next(power * factor for factor in (1, 2, 5, 10, 20) if 5 * power * factor >= most - least)
    return [step * number for number in range(math.floor(least / step), math.ceil(most / step) + 1)]
