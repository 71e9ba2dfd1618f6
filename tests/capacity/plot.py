"""Draws rates by the number of nodes as SVG: a panel for each workload, with a dashed line for proportional growth."""

from html import escape

from .loaded_cluster import Measurement

PANEL_WIDTH = 270
PANEL_HEIGHT = 240
PANELS_IN_ROW = 3
# The area of a panel's lines.
LEFT, RIGHT, TOP, BOTTOM = 25, 230, 45, 195
BLUE, GREY = "#1f5fa8", "#666"


def draw(results: dict[str, list[Measurement]], caption: str) -> str:
    width = PANEL_WIDTH * max(2, min(len(results), PANELS_IN_ROW))
    height = PANEL_HEIGHT * ((len(results) - 1) // PANELS_IN_ROW + 1) + 45
    lines = [
        f'<svg xmlns="http://www.w3.org/2000/svg" width="{width}" height="{height}" viewBox="0 0 {width} {height}" '
        'font-family="sans-serif" font-size="12" text-anchor="middle">',
        "<title>Transactions a second by the number of nodes</title>",
        f'<rect width="{width}" height="{height}" fill="white"/>',
    ]
    for number, (title, points) in enumerate(results.items()):
        row, column = divmod(number, PANELS_IN_ROW)
        lines += [f'<g transform="translate({column * PANEL_WIDTH} {row * PANEL_HEIGHT})">', *panel(title, points), "</g>"]
    lines.append(text(width / 2, height - 28, "Transactions a second. Dashed: in proportion to the smallest cluster.", GREY))
    lines.append(text(width / 2, height - 10, caption, GREY))
    return "\n".join([*lines, "</svg>", ""])


def panel(title: str, points: list[Measurement]) -> list[str]:
    """Both axes begin at zero."""
    nodes_max = points[-1].nodes
    proportional = points[0].per_second * nodes_max / points[0].nodes
    rate_max = max(proportional, *(point.per_second for point in points))

    def x(nodes: int) -> float:
        return round(LEFT + (RIGHT - LEFT) * nodes / nodes_max, 1)

    def y(rate: float) -> float:
        return round(BOTTOM - (BOTTOM - TOP) * rate / rate_max, 1)

    measured = " ".join(f"{x(point.nodes)},{y(point.per_second)}" for point in points)
    lines = [
        text((LEFT + RIGHT) / 2, 24, title, "black"),
        text((LEFT + RIGHT) / 2, BOTTOM + 32, "nodes", GREY),
        text(LEFT - 8, BOTTOM + 12, "0", GREY),
        f'<path d="M{LEFT} {TOP}V{BOTTOM}H{RIGHT}" fill="none" stroke="{GREY}"/>',
        f'<path d="M{LEFT} {BOTTOM}L{RIGHT} {y(proportional)}" stroke="{GREY}" stroke-dasharray="4"/>',
        f'<polyline points="{measured}" fill="none" stroke="{BLUE}" stroke-width="2"/>',
    ]
    for point in points:
        lines.append(f'<circle cx="{x(point.nodes)}" cy="{y(point.per_second)}" r="3.5" fill="{BLUE}"/>')
        lines.append(text(x(point.nodes) + 12, y(point.per_second) + 17, f"{point.per_second:,.0f}", BLUE))
        lines.append(text(x(point.nodes), BOTTOM + 16, str(point.nodes), GREY))
    return lines


def text(x: float, y: float, content: str, colour: str) -> str:
    return f'<text x="{x:g}" y="{y:g}" fill="{colour}">{escape(content)}</text>'
