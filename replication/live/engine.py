"""Handles the page's requests, identically behind a server and inside a browser.

    {"open": {"scenario": "leader-crash", "seed": 3, "set": ["w=1"]}}     start a show
    {"open": {..., "log": [[ns, command], ...], "until": ns}}             replay one up to a time
    {"run": 20}                                                           advance by milliseconds
    {"do": ["kill", "n3"]}

Each response has the show's current time and the facts since the last response, or an ``error``
message.
"""

from collections.abc import Callable, Mapping
from typing import TYPE_CHECKING, Any, TypeAlias

from replication.backends.registry import load_backend
from replication.errors import ConfigError
from replication.live.library import Library
from replication.live.observations import thing
from replication.live.simulation import Moment, Refused, Show, staged
from replication.protocol import MILLISECOND_NS, Family

if TYPE_CHECKING:
    from replication.live.failure_replay import Failure
    from replication.live.real import RealShow

RUN_MS_MAX = 2_000
KEYS_MAX = 4  # keys that the page offers to show


# A pair of running clusters, simulated or real.
Stage: TypeAlias = "Show | RealShow"


class Engine:
    """The show of one page: real clusters if ``real`` is given, otherwise simulated ones."""

    def __init__(
        self,
        library: Library,
        real: Callable[[], Stage] | None = None,
        failure: "Failure | None" = None,
    ) -> None:
        """With a ``failure``, the engine replays that run in detail."""
        self._library = library
        self._failure = failure
        self._real = real
        self._show: Stage | None = None

    def close(self) -> None:
        """Stop the running clusters, if any."""
        if self._show is not None:
            self._show.close()
            self._show = None

    def answer(self, question: Any) -> dict[str, Any]:
        """Handle a request of the page; an invalid request returns an error instead of raising."""
        try:
            match question:
                case {"open": dict(options)}:
                    return self._open(options)
                case {"run": int(ms) | float(ms)} if self._show and 0 <= ms <= RUN_MS_MAX:
                    self._show.run_until(self._show.now_ns + int(ms * MILLISECOND_NS))
                case {"do": [*command]} if self._show:
                    self._show.do(command)
                case _:
                    return {"error": "invalid request: expected open, or run or do after open"}
            return self._told(self._show)
        except ConfigError as error:
            return {"error": "\n".join(error.problems)}
        except Refused as error:
            return {"error": str(error)}

    def _open(self, what: Mapping[Any, Any]) -> dict[str, Any]:
        name = str(what.get("scenario", ""))
        if self._real is not None:
            self.close()
            show = self._real()
        elif self._failure is not None:
            self.close()
            show = self._failure.show(_log(what), int(what.get("until", 0)))
        else:
            settings = [str(setting) for setting in what.get("set", ())]
            plan = staged(self._library.plan(name, settings, what.get("seed")))
            show = Show(plan, _log(what), int(what.get("until", 0)))
            self.close()
        self._show, plan = show, show.plan
        response = self._told(show)
        families = tuple(Family) if self._failure is None else (self._failure.family,)
        choice = plan.backends[Family.LEADER]
        leader_backend = load_backend(choice.path)
        return {
            **response,
            "real": self._real is not None,
            "scenario": name,
            "seed": plan.seed,
            "title": plan.title,
            "question": plan.question,
            "nodes": plan.nodes,
            "clients": plan.homes,
            "keys": [thing(key) for key in plan.keys()[:KEYS_MAX]],
            "systems": {
                family.value: load_backend(plan.backends[family].path).title for family in families
            },
            "one_leader": leader_backend.promises(choice.settings, len(plan.nodes)).has_leader,
            "moments": plan.moments,
            "offered": self._library.systems,
            "scenarios": [*self._library.questions.items()],
            **({} if self._failure is None else self._failure.about(response["sides"], _log(what))),
        }

    def _told(self, show: Stage) -> dict[str, Any]:
        return {"now": show.now_ns, "sides": show.facts(), "problem": show.problem}


def _log(what: Mapping[Any, Any]) -> list[Moment]:
    return [(int(at_ns), command) for at_ns, command in what.get("log", ())]
