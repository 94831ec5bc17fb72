"""A small diagram of the two designs: which nodes the clients write to, and who replicates."""

from collections.abc import Iterator
from math import cos, hypot, pi, sin

from replication.report.charts import svg
from replication.report.charts.plot import Point
from replication.report.documents.model import Chart

_WIDTH, _HEIGHT = 165, 124  # of the drawing of one design
_RING_RADIUS, _NODE_RADIUS = 30, 9
_CENTRE = (112, 68)
_CLIENTS = (14, 68)
_NODES_MAX = 7


def setup_diagram(node_count: int, caption: str) -> Chart:
    """Return the diagram of a leader-based and a leaderless cluster with this many nodes."""
    count = min(node_count, _NODES_MAX)
    angles = (pi + 2 * pi * index / count for index in range(count))
    nodes = [
        (_CENTRE[0] + _RING_RADIUS * cos(a), _CENTRE[1] + _RING_RADIUS * sin(a)) for a in angles
    ]
    parts = [
        svg.group([*_leader_based(nodes)]),
        svg.group([*_leaderless(nodes)], transform=f"translate({_WIDTH + 10})"),
    ]
    label = "Clients write to one leader, which replicates to followers; or to any node"
    drawing = svg.drawing(parts, 2 * _WIDTH + 10, _HEIGHT, label, class_="figure setup")
    return Chart("", drawing, caption=caption, is_aside=True)


def _leader_based(nodes: list[Point]) -> Iterator[str]:
    leader, *followers = nodes
    yield from _frame("Leader-based", "leader")
    yield _arrow(_CLIENTS, leader)
    yield from (_arrow(leader, follower) for follower in followers)
    yield from (svg.circle(*node, _NODE_RADIUS, "role follower") for node in followers)
    yield svg.circle(*leader, _NODE_RADIUS, "role leader")
    yield svg.text("leader", leader[0] - 6, leader[1] + 24, "middle")
    yield svg.text("followers", _CENTRE[0] + 15, _HEIGHT - 4, "middle")


def _leaderless(nodes: list[Point]) -> Iterator[str]:
    yield from _frame("Leaderless", "leaderless")
    yield from (_arrow(_CLIENTS, node) for node in nodes)
    for one, other in zip(nodes, [*nodes[1:], nodes[0]], strict=True):
        yield svg.line(*one, *other, "message")
    yield from (svg.circle(*node, _NODE_RADIUS, "role peer") for node in nodes)
    yield svg.text("any node", _CENTRE[0] + 15, _HEIGHT - 4, "middle")


def _frame(title: str, family: str) -> Iterator[str]:
    yield svg.text(title, 0, 16, f"point-label start {family}")
    yield svg.rect(_CLIENTS[0] - 7, _CLIENTS[1] - 7, 14, 14, "role other", rx=2)
    yield svg.text("clients", 0, _CLIENTS[1] + 24, "")


def _arrow(start: Point, end: Point) -> str:
    """Return an arrow between the edges of two nodes."""
    length = hypot(end[0] - start[0], end[1] - start[1])
    dx, dy = (end[0] - start[0]) / length, (end[1] - start[1]) / length

    def point(along: float, across: float = 0) -> Point:
        return start[0] + along * dx - across * dy, start[1] + along * dy + across * dx

    tip = length - _NODE_RADIUS - 2
    strokes = [svg.move_to(*point(_NODE_RADIUS)), svg.line_to(*point(tip))]
    strokes += [svg.move_to(*point(tip - 6, 3)), svg.line_to(*point(tip))]
    return svg.path([*strokes, svg.line_to(*point(tip - 6, -3))], "message")
