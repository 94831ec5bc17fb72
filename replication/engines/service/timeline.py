"""Timeline of a cluster and the application that uses it, shown next to a failed test.

Faults and leader changes come from the cluster daemon. The application's behaviour is observed at
the client proxy: its connections, and the times of requests and responses.
"""

from collections.abc import Callable, Iterator
from dataclasses import dataclass, field

from replication.wording.phrases import plural

SECOND_NS = 1_000_000_000
NOTICED_NS = SECOND_NS // 10  # grace period for a client to notice a closed connection


@dataclass(eq=False, slots=True)
class Link:
    """One connection between the application and a node."""

    node: str
    has_data: bool  # False if it leads to a monitor, such as Sentinel, and not to the database
    ended_ns: int | None = None  # when the node's end was closed


@dataclass(slots=True)
class _Loss:
    """A fault that affected the leader, and the failover that followed."""

    node: str
    how: str  # "was killed"
    moment: str  # the trigger that timed the fault; "" if there was none
    at_ns: int
    heir: str = ""
    led_ns: int = 0
    answered_ns: int | None = None  # when a leader next responded to the application
    ended: int = 0  # application connections closed by the fault; their subscribers miss events


@dataclass(slots=True)
class _Slip:
    """One kind of application misbehaviour after a failover, and how often it occurred."""

    words: str
    first_ns: int
    last_ns: int
    count: int = 1


@dataclass(slots=True)
class _Cut:
    """An interval in which the application was partitioned from all nodes."""

    from_ns: int
    until_ns: int | None = None


@dataclass(slots=True)
class Story:
    """Records the events since the last ``begin``."""

    now_ns: Callable[[], int]
    lapses: str = ""  # a sentence on what the database expires when a client is silent
    leader: str = ""  # the current leader
    _begun_ns: int = 0
    _rows: list[tuple[int, str]] = field(default_factory=list)
    _losses: list[_Loss] = field(default_factory=list)
    _slips: dict[tuple[str, str], _Slip] = field(default_factory=dict)
    _cuts: list[_Cut] = field(default_factory=list)
    _apart: dict[str, int] = field(default_factory=dict)  # partitioned nodes, and since when
    _retired: dict[str, int] = field(default_factory=dict)  # former leaders, and since when

    def begin(self) -> None:
        """Clear the timeline for the next test."""
        self._begun_ns = self.now_ns()
        for records in (
            self._rows,
            self._losses,
            self._slips,
            self._cuts,
            self._retired,
        ):
            records.clear()
        if self.leader:
            self._rows.append((self._begun_ns, f"{self.leader} leads"))

    # The cluster.

    def note(self, words: str) -> None:
        """Record an action on the cluster."""
        self._rows.append((self.now_ns(), words))

    def strikes(self, node: str, how: str, moment: str = "") -> None:
        """Record the start of a fault on ``node``, if it is the leader."""
        if node == self.leader:
            self._losses.append(_Loss(node, how, moment, self.now_ns()))

    def leads(self, node: str) -> None:
        """Record the current leader; "" if there is none."""
        if node and node != self.leader:
            now_ns = self.now_ns()
            self._rows.append((now_ns, f"{node} leads"))
            self._retired.pop(node, None)
            for loss in self._losses:
                if not loss.heir and loss.node != node:
                    loss.heir, loss.led_ns = node, now_ns
                    self._retired[loss.node] = now_ns
        self.leader = node

    def cuts_off(self, nodes: list[str]) -> None:
        """Record which nodes are currently partitioned from the others."""
        self._apart = {node: self._apart.get(node, self.now_ns()) for node in nodes}

    def cuts_clients(self, is_cut: bool) -> None:
        """Record whether the application is currently partitioned from all nodes."""
        if is_cut:
            self._cuts.append(_Cut(self.now_ns()))
        elif self._cuts and self._cuts[-1].until_ns is None:
            self._cuts[-1].until_ns = self.now_ns()

    # The application.

    def ended(self, link: Link) -> None:
        """Record that a node has closed a connection or died."""
        link.ended_ns = self.now_ns()
        for loss in self._losses:
            if link.has_data and link.node == loss.node:
                loss.ended += link.ended_ns - loss.at_ns < NOTICED_NS

    def sent_in_vain(self, link: Link) -> None:
        """Record that the application sent data on a closed connection."""
        assert link.ended_ns is not None, "it has ended"
        if self.now_ns() - link.ended_ns < NOTICED_NS:
            return
        ended = f"used a connection with {link.node} that had ended at {self._at(link.ended_ns)}"
        self._slip("dead", link.node, ended)

    def answered(self, link: Link) -> None:
        """Record that a node has responded to the application."""
        if not link.has_data:
            return
        if link.node == self.leader:
            for loss in self._losses:
                if loss.heir and loss.answered_ns is None:
                    loss.answered_ns = self.now_ns()
        if link.node in self._apart:
            since = self._at(self._apart[link.node])
            self._slip("apart", link.node, f"asked {link.node}, which was cut off at {since}")
        elif link.node in self._retired:
            since = self._at(self._retired[link.node])
            description = f"asked {link.node}, which did not lead any more from {since} on"
            self._slip("retired", link.node, description)

    def _slip(self, kind: str, node: str, words: str) -> None:
        now_ns = self.now_ns()
        slip = self._slips.get((kind, node))
        if slip is None:
            self._slips[kind, node] = _Slip(words, now_ns, now_ns)
        else:
            slip.last_ns, slip.count = now_ns, slip.count + 1

    # Reporting.

    def _at(self, when_ns: int) -> str:
        return f"{(when_ns - self._begun_ns) / SECOND_NS:.1f} s"

    def told(self) -> list[str]:
        """Return the report for the current test: a summary, then the timeline."""
        rows = [f"{self._at(when_ns):>8}  {text}" for when_ns, text in self._rows]
        summary = [*self._outages(), *self._slipped()]
        return [*summary, *([""] if summary else []), *rows]

    def _outages(self) -> Iterator[str]:
        for loss in self._losses:
            moment = f" {loss.moment}" if loss.moment else ""
            begins = f"{loss.node} led and {loss.how} at {self._at(loss.at_ns)}{moment}"
            ended = ""
            if loss.ended:
                connections = plural(loss.ended, "connection")
                ended = f" {connections} of your program ended with {loss.node}."
            if not loss.heir:
                yield f"{begins}. Nobody has taken its place.{ended}"
                continue
            begins += f", {loss.heir} led at {self._at(loss.led_ns)}"
            if loss.answered_ns is None:
                yield f"{begins}. Your program has not reached {loss.heir} since.{ended}"
            else:
                outage_ns = loss.answered_ns - loss.at_ns
                yield (
                    f"{begins}, and your program reached it at {self._at(loss.answered_ns)}: "
                    f"{outage_ns / SECOND_NS:.1f} s without a leader.{ended}"
                )
        for cut in self._cuts:
            until = "now" if cut.until_ns is None else self._at(cut.until_ns)
            lapsed = f" {self.lapses}" if self.lapses else ""
            yield f"Your program reached no node from {self._at(cut.from_ns)} to {until}.{lapsed}"

    def _slipped(self) -> Iterator[str]:
        for slip in self._slips.values():
            when = f"At {self._at(slip.first_ns)} your program {slip.words}"
            again = f", and again until {self._at(slip.last_ns)}, {slip.count} times in all"
            yield f"{when}{again if slip.count > 1 else ''}."
