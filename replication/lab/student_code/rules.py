"""The rules for a student's code that every sheet states, and those checks that need no run."""

import ast
from collections.abc import Iterator

CPU_S = 5  # for one run, which takes about 1 s
RULE_PREFIX = "The sheet's rule on"
MESSAGES_RULE = f"{RULE_PREFIX} messages: send only those of the starter, with unchanged fields"
OWN_MODULES = ("replication.promises", "replication.replica")
# None of these is needed for a clock, randomness, files or the network.
STANDARD_MODULES = (
    *("__future__", "abc", "array", "base64", "binascii", "bisect", "collections", "contextlib"),
    *("copy", "dataclasses", "decimal", "enum", "fractions", "functools", "graphlib", "hashlib"),
    *("heapq", "itertools", "json", "logging", "math", "numbers", "operator", "pprint", "re"),
    *("reprlib", "statistics", "string", "struct", "textwrap", "traceback", "types", "typing"),
    *("warnings", "weakref", "zlib"),
)
_REPLACEMENTS = {
    "random": "self.random, which is a random.Random",
    "secrets": "self.random",
    "uuid": "self.random or request.id",
    "time": "self.now_ns and self.set_timer",
    "datetime": "self.now_ns, and durations such as 50 * MS",
    "threading": "self.set_timer",
    "asyncio": "self.set_timer",
    "queue": "collections.deque",
    "pickle": "self.disk",
    "sys": "print for output, and math.inf for a large number",
}


def find_forbidden_code(tree: ast.AST) -> Iterator[tuple[int, str]]:
    """Yield (line, message) for code that could access other replicas or the host machine."""
    imported = set()
    for node in ast.walk(tree):
        match node:
            case ast.Import(names=names):
                modules = [alias.name for alias in names]
            case ast.ImportFrom(module="replication", names=names):
                modules = [f"replication.{alias.name}" for alias in names]
            case ast.ImportFrom(module=module, names=names):
                modules = [module or "."]
            case _:
                continue
        imported |= {(alias.asname or alias.name).partition(".")[0] for alias in names}
        for module in modules:
            if module not in OWN_MODULES and module.partition(".")[0] not in STANDARD_MODULES:
                yield node.lineno, _import_error(module)
    for node in ast.walk(tree):
        if isinstance(node, ast.Attribute | ast.Subscript) and isinstance(node.ctx, ast.Store):
            root: ast.expr = node
            while isinstance(root, ast.Attribute | ast.Subscript):
                root = root.value
            if isinstance(root, ast.Name) and root.id in imported:
                rule = f"{RULE_PREFIX} state: replicas share no memory, so keep state on self"
                yield node.lineno, f"{ast.unparse(node)} = ... is not allowed. {rule}"


def _import_error(module: str) -> str:
    advice = f"; use {_REPLACEMENTS[module]}" if module in _REPLACEMENTS else ""
    rule = f"{RULE_PREFIX} imports: only the modules that its API reference lists"
    return f"import {module} is not allowed{advice}. {rule}"


def added_field_error(solution: str, starter: str) -> tuple[int, str] | None:
    """Return (line, message) for a field that ``solution`` adds to a record of ``starter``."""
    own_fields = _annotated_fields(solution)
    records = {"Record"}
    for name, (bases, fields) in _annotated_fields(starter).items():
        if not records & bases:
            continue
        records.add(name)
        _, own = own_fields.get(name, (bases, fields))
        for field, line in own.items():
            if field not in fields:
                problem = f"{name} has the added field {field}, which the checks cannot see"
                return line, f"{problem}. {MESSAGES_RULE}"
    return None


def _annotated_fields(text: str) -> dict[str, tuple[set[str], dict[str, int]]]:
    """Return for each top-level class the names of its bases, and the line of each field."""
    classes = {}
    for node in ast.parse(text).body:
        if isinstance(node, ast.ClassDef):
            fields = {}
            for line in node.body:
                if isinstance(line, ast.AnnAssign) and "ClassVar" not in ast.unparse(line):
                    fields[ast.unparse(line.target)] = line.lineno
            classes[node.name] = {ast.unparse(base) for base in node.bases}, fields
    return classes
