"""Translates YCSB's properties into the settings of a scenario, and lists what is left."""

from dataclasses import dataclass, field
from math import inf

from replication.errors import ConfigError
from replication.plan.model import CLIENTS_MAX
from replication.plan.problems import MESSAGES_MAX
from replication.plan.resolution.plan_parts import VALUES_BYTES_MAX
from replication.plan.schema.tables import KEYS_MAX, RunSection, normalize_level_name
from replication.plan.units import RATE_PER_S_MAX, duration_text
from replication.plan.validation.run_size import CLOSED_LOOP_LATENCY_NS
from replication.plan.workloads.keys import KeyDistribution
from replication.plan.workloads.preload import preloaded_keys_max
from replication.plan.ycsb.distributions import hotspot_for_exponential, zipfian_mean
from replication.plan.ycsb.properties import Properties, printable
from replication.protocol import MILLISECOND_NS, SECOND_NS, VALUE_BYTES_MAX
from replication.wording.phrases import join_names
from replication.wording.suggestions import closest_name

# YCSB's operations, each with the default of its proportion. Only forks of YCSB can delete.
DEFAULT_PROPORTIONS = {
    "read": 0.95,
    "update": 0.05,
    "insert": 0.0,
    "readmodifywrite": 0.0,
    "delete": 0.0,
    "scan": 0.0,
}
PICKS = {
    "uniform": KeyDistribution.UNIFORM,
    "zipfian": KeyDistribution.SCRAMBLED_ZIPFIAN,
    "hotspot": KeyDistribution.HOTSPOT,
    "latest": KeyDistribution.LATEST,
    "sequential": KeyDistribution.UNIFORM,
    "exponential": KeyDistribution.HOTSPOT,
}
OTHER_WORKLOAD_CLASSES = ("TimeSeriesWorkload", "RestWorkload")
DEFAULT_RECORD_COUNT = 1_000  # as in YCSB's own files

# The bindings with Cassandra's consistency levels, and the levels of each kind of request. The
# first is the default in YCSB's development branch. In its release 0.17.0, Cassandra's is ONE.
LEVEL_BINDINGS = ("cassandra", "scylla")
_LEVELS = ("quorum", "one", "two", "three", "all", "local_one", "local_quorum", "each_quorum")
LEVELS = {"read": (*_LEVELS, "serial", "local_serial"), "write": (*_LEVELS, "any")}
REPLICAS_BY_LEVEL = {"two": 2, "three": 3}

# The measurement follows a warm-up, in which connections open and a closed loop's queues fill.
WARMUP_S = 1
MEASURED_S_MIN = 2
# A longer measurement is shortened to these limits, so that its first simulation ends soon.
FIRST_RUN_OPERATIONS = 10_000
FIRST_RUN_VALUES_BYTES = 100_000_000
MEASURED_S_MAX = 60
CLOSED_LOOP_MEASURED_S_MAX = 3
CLOSED_LOOP_RATE_PER_S_MAX = 50_000  # about what three simulated nodes serve


@dataclass(frozen=True, slots=True)
class Setting:
    """A key of the scenario, with a comment that says where its value comes from."""

    key: str
    value: object
    origin: str


@dataclass(slots=True)
class Translation:
    """The parts of a scenario, and a sentence for everything that they do not express."""

    measures: list[str] = field(default_factory=list)
    run: list[Setting] = field(default_factory=list)
    workload: list[Setting] = field(default_factory=list)
    dynamo: list[Setting] = field(default_factory=list)
    untranslated: list[str] = field(default_factory=list)


def translate(properties: Properties, source: str) -> Translation:
    """Return the settings for ``properties``; raise ConfigError with every invalid value."""
    translator = _Translator(properties)
    translator.translate()
    errors = properties.errors[:MESSAGES_MAX]
    if not any(name in properties for name in properties.asked):
        errors = ["no YCSB property found, expected lines such as readproportion=0.5"]
    if errors:
        raise ConfigError([f"{source}: {error}" for error in errors])
    return translator.result


class _Translator:
    """Fills ``result`` from the properties, one topic at a time."""

    def __init__(self, properties: Properties) -> None:
        self.result = Translation()
        self._properties = properties
        self._note = self.result.untranslated.append

    def translate(self) -> None:
        self._check_workload_class()
        fractions = self._fractions()
        if fractions is None:
            return
        self._translate_mix(fractions)
        value_bytes = self._translate_fields(fractions)
        self._translate_keys(fractions, value_bytes)
        self._translate_load(1 - fractions["scan"], value_bytes)
        self._translate_levels(fractions)
        self._list_the_rest()

    def _set(self, key: str, value: object, origin: str) -> None:
        self.result.workload.append(Setting(key, value, origin))

    def _check_workload_class(self) -> None:
        name = self._properties.text("workload", "core").rpartition(".")[2]
        if name in OTHER_WORKLOAD_CLASSES:
            self._properties.reject("workload", "has no key-value workload, expected CoreWorkload")
        elif name.lower() not in ("core", "coreworkload"):
            self._note(f"workload: the file is read as CoreWorkload, not {printable(name[:60])}.")

    def _fractions(self) -> dict[str, float] | None:
        """Return each operation's fraction, or None if nothing but scans would remain.

        YCSB's proportions are weights, and need not sum to 1.
        """
        weights = {}
        for name, default in DEFAULT_PROPORTIONS.items():
            weights[name] = self._properties.number(f"{name}proportion", default)
        total = sum(weights.values())
        if total == weights["scan"]:
            problem = "the workload has only scans, which the storage API does not offer"
            self._properties.errors.append(problem if total else "every proportion is 0")
            return None
        return {name: weight / total for name, weight in weights.items()}

    def _translate_mix(self, fractions: dict[str, float]) -> None:
        if fractions["scan"]:
            self._note(
                f"scanproportion: {_percent(fractions['scan'])} of the operations are scans, which "
                "the storage API does not offer. The scenario has only the other operations."
            )
        weights = {
            "get": fractions["read"],
            "put": fractions["update"] + fractions["readmodifywrite"],
            "insert": fractions["insert"],
            "delete": fractions["delete"],
        }
        total = sum(weights.values())
        mix = {kind: float(f"{weight / total:.7g}") for kind, weight in weights.items() if weight}
        origins = []
        for name, default in DEFAULT_PROPORTIONS.items():
            if fractions[name] and name != "scan":
                is_given = f"{name}proportion" in self._properties
                origins.append(f"{name}proportion" + ("" if is_given else f" (default {default})"))
        self._set("mix", mix, f"From {join_names(origins, None)}.")
        self._translate_read_modify_writes(fractions)
        self.result.measures.append("throughput")
        if "get" in mix:
            self.result.measures += ["read-p50", "read-p99"]
        if mix.keys() - {"get"}:
            self.result.measures += ["write-p50", "write-p99"]
            origin = "YCSB's update overwrites the record. With siblings, a blind put would not."
            self.result.dynamo.append(Setting("versions", "lww", origin))

    def _translate_read_modify_writes(self, fractions: dict[str, float]) -> None:
        with_read = fractions["readmodifywrite"]
        blind = fractions["update"] + fractions["insert"] + fractions["delete"]
        if not with_read:
            return
        self._set("read_before_write", with_read >= blind, "From readmodifywriteproportion.")
        if blind:
            self._note(
                f"readmodifywriteproportion: {_percent(with_read / (with_read + blind))} of the "
                f"writes follow a read of their key. Here {'all' if with_read >= blind else 'none'}"
                " do."
            )

    def _translate_fields(self, fractions: dict[str, float]) -> int:
        """Set the size of a value, and return it."""
        properties = self._properties
        fields = properties.count("fieldcount", 10, least=1)
        length = properties.count("fieldlength", 100)
        lengths = ("constant", "uniform", "zipfian", "histogram")
        distribution = properties.word("fieldlengthdistribution", lengths)
        source = "fieldlength"
        if distribution in ("uniform", "zipfian"):
            least, source = properties.count("minfieldlength", 1), "the mean field length"
            if least > length:
                properties.errors.append("minfieldlength is greater than fieldlength")
            elif distribution == "uniform":
                length = (least + length) // 2
            else:
                length = round(zipfian_mean(least, length))
        if distribution != "constant":
            self._note(f"fieldlengthdistribution: every field has {length:,} bytes here.")
        value_bytes = fields * length
        if value_bytes > VALUE_BYTES_MAX:
            problem = f"a record has {value_bytes:,} bytes, expected at most {VALUE_BYTES_MAX:,}"
            properties.errors.append(f"fieldcount and fieldlength: {problem}")
        origin = f"From fieldcount ({fields:,}) times {source} ({length:,})."
        self._set("value_bytes", value_bytes, origin)

        reads_one = properties.word("readallfields", ("true", "false")) == "false"
        writes_one = properties.word("writeallfields", ("false", "true")) == "false"
        if fields > 1 and reads_one and fractions["read"] + fractions["readmodifywrite"]:
            self._note("readallfields: a get returns the whole record, not one field.")
        if fields > 1 and writes_one and fractions["update"] + fractions["readmodifywrite"]:
            self._note("writeallfields: a put replaces the whole record, not one field.")
        return value_bytes

    def _translate_keys(self, fractions: dict[str, float], value_bytes: int) -> None:
        count = self._properties.count("recordcount", 0)
        if not count:
            count = DEFAULT_RECORD_COUNT
            self._note(f"recordcount: the file gives none, so the scenario has {count:,} keys.")
        elif count > KEYS_MAX:
            count = KEYS_MAX
            self._note(f"recordcount: the scenario has only {count:,} keys, which is the limit.")
        keys = {"count": count, **self._distribution(has_inserts=fractions["insert"] > 0)}
        origin = "From recordcount and requestdistribution."
        if keys["pick"] == KeyDistribution.SCRAMBLED_ZIPFIAN:
            origin += " YCSB's zipfian is the scrambled one."
        self._set("keys", keys, origin)

        preloaded_max = preloaded_keys_max(value_bytes)
        self._set("preload", count <= preloaded_max, "YCSB's load phase.")
        if count > preloaded_max:
            self._note(
                f"The load phase: at most {preloaded_max:,} of these records can be preloaded. "
                f"The {count:,} keys start empty, so many reads find no value."
            )

    def _distribution(self, *, has_inserts: bool) -> dict[str, object]:
        """Return the entries of ``workload.keys`` that describe the distribution."""
        name = self._properties.word("requestdistribution", list(PICKS))
        pick = PICKS[name]
        if pick is KeyDistribution.LATEST and not has_inserts:
            pick = KeyDistribution.ZIPFIAN  # the newest key never changes
        if name in ("sequential", "exponential"):
            self._note(f"requestdistribution: {name} is not offered; the scenario uses {pick}.")
        if name in ("zipfian", "exponential") and has_inserts:
            self._note("insertproportion: inserted keys are not read or updated afterwards.")
        if pick is not KeyDistribution.HOTSPOT:
            return {"pick": pick.value}
        if name == "exponential":
            hot_keys, hot_operations = self._fit_exponential()
        else:
            hot_keys = self._properties.number("hotspotdatafraction", 0.2, most=1)
            hot_operations = self._properties.number("hotspotopnfraction", 0.8, most=1)
        return {"pick": pick.value, "hot_keys": hot_keys, "hot_operations": hot_operations}

    def _fit_exponential(self) -> tuple[float, float]:
        """Return the fractions of hot keys and of their operations that are nearest to the file."""
        properties = self._properties
        percentile = properties.number("exponential.percentile", 95)
        if properties.text("exponential.percentile", "").endswith("%"):
            percentile *= 100
        key_fraction = properties.number("exponential.frac", 0.8571428571)
        if not 0 < percentile < 100:
            properties.reject("exponential.percentile", "is not between 0 and 100")
        if not key_fraction:
            properties.reject("exponential.frac", "is invalid, expected more than 0")
        if properties.errors:
            return 0, 0
        hot_keys, hot_operations = hotspot_for_exponential(percentile, key_fraction)
        return float(f"{hot_keys:.3g}"), float(f"{hot_operations:.3g}")

    def _translate_load(self, kept_fraction: float, value_bytes: int) -> None:
        """Set the clients, arrivals and duration. ``kept_fraction`` of the operations remain."""
        properties = self._properties
        threads = properties.count("threadcount", 1, least=1, most=CLIENTS_MAX)
        # YCSB does not throttle if the target is 0 or less, and people write -1.
        is_unlimited = properties.text("target", "0") == "-1"
        target = 0 if is_unlimited else properties.count("target", 0, most=int(RATE_PER_S_MAX))
        operations = properties.count("operationcount", 0)
        wanted_s = properties.count("maxexecutiontime", 0) or inf
        if target:
            rate = self._translate_target(target * kept_fraction, value_bytes)
            longest_s = MEASURED_S_MAX
            wanted_s = min(wanted_s, operations / target or inf)
        else:
            rate = min(threads * SECOND_NS / CLOSED_LOOP_LATENCY_NS, CLOSED_LOOP_RATE_PER_S_MAX)
            longest_s = CLOSED_LOOP_MEASURED_S_MAX
            origin = 'The file has no target. For a rate, write { kind = "open", rate = "300/s" }.'
            self._set("arrival", {"kind": "closed"}, origin)
        if "threadcount" in properties:
            self._set("clients", threads, "From threadcount.")
        elif not target:
            self._set("clients", threads, "YCSB's default, unless it is run with -threads.")

        first_run = min(FIRST_RUN_OPERATIONS, FIRST_RUN_VALUES_BYTES // max(value_bytes, 1))
        measured_s = max(MEASURED_S_MIN, min(wanted_s, longest_s, first_run / rate))
        measured = _seconds_text(measured_s)
        origin = "From operationcount and target, or maxexecutiontime, plus the warm-up."
        if measured_s != wanted_s:
            origin = "Chosen so that a first run ends soon."
            if measured_s == MEASURED_S_MIN:
                origin = "The shortest run that is long enough to measure."
        self.result.run.append(Setting("duration", _seconds_text(WARMUP_S + measured_s), origin))
        self.result.run.append(Setting("warmup", _seconds_text(WARMUP_S), "Not measured."))
        if wanted_s not in (measured_s, inf):
            names = "operationcount, maxexecutiontime" if target else "maxexecutiontime"
            wanted = _seconds_text(wanted_s)
            self._note(f"{names}: the measurement lasts {measured} instead of {wanted}.")
        if operations and not target:
            self._note(f"operationcount: the measurement ends after {measured}, not after a count.")

    def _translate_target(self, rate: float, value_bytes: int) -> float:
        """Set an open loop, and return its rate: at most what the shortest run's limits allow."""
        operations_max = min(RunSection().operations_max, VALUES_BYTES_MAX // max(value_bytes, 1))
        rate_max = max(1, operations_max // (WARMUP_S + MEASURED_S_MIN))
        if rate > rate_max:
            rate = rate_max
            self._note(f"target: the scenario has only {rate_max:,}/s, to fit the limits of a run.")
        arrival = {"kind": "open", "rate": f"{_plain_number(rate)}/s", "spacing": "constant"}
        self._set("arrival", arrival, "From target.")
        return rate

    def _translate_levels(self, fractions: dict[str, float]) -> None:
        """Give the leaderless side the consistency levels of the binding that the file sets."""
        for binding in LEVEL_BINDINGS:
            names = {request: f"{binding}.{request}consistencylevel" for request in LEVELS}
            read, write = (self._properties.word(names[each], LEVELS[each]) for each in LEVELS)
            if any(name in self._properties for name in names.values()):
                break
        else:
            return
        by_kind = {"get": read, "put": write}
        if fractions["delete"]:
            by_kind["delete"] = write
        levels, replicas = {}, {}
        for kind, level in by_kind.items():
            if level in REPLICAS_BY_LEVEL:
                replicas[kind] = REPLICAS_BY_LEVEL[level]
            else:
                # A serial read runs Paxos.
                levels[kind] = "linearizable" if "serial" in level else normalize_level_name(level)
        origin = f"From {join_names([*names.values()], None)}."
        if missing := [name for name in names.values() if name not in self._properties]:
            origin += f" {missing[0]} is taken to be QUORUM, as in YCSB after its release 0.17.0."
            if binding == "cassandra":
                origin += " In 0.17.0 the default is ONE."
        if levels:
            self._set("consistency.leaderless", levels, origin)
        if replicas:
            self._set("replicas", replicas, origin)

    def _list_the_rest(self) -> None:
        for entry, last in self._properties.overridden():
            self._note(f"{entry.name}: line {last.line} overrides line {entry.line}.")
        # Values are left out, since a database's settings include passwords.
        others = []
        for name in self._properties.unread_names():
            shown = printable(name[:60]) or '""'
            if meant := closest_name(shown, sorted(self._properties.asked), cutoff=0.9):
                self._note(f'{shown}: unknown property; did you mean "{meant}"?')
            else:
                others.append(shown)
        if others:
            self._note(f"{', '.join(others)}: without effect on the scenario.")


def _percent(fraction: float) -> str:
    return f"{fraction * 100:.3g} %"


def _plain_number(number: float) -> str:
    """Return ``number`` with at most two decimals, since "1.000" is an ambiguous rate."""
    return f"{max(number, 0.01):.2f}".rstrip("0").removesuffix(".")


def _seconds_text(seconds: float) -> str:
    return duration_text(max(1, round(seconds * 1000)) * MILLISECOND_NS)
