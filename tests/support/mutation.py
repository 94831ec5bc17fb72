"""Mutants of the part of a lab's solution that students write: the code that its starter lacks.

Cosmic Ray, the usual tool, replaces operators, constants and loops. It neither deletes nor inserts
a statement, and most replication bugs are a missing write to disk or a missing or extra reset. So
the operators are defined here:

- delete a statement, or one target of an assignment (a skipped reset or write to disk);
- use the default instead of reading from disk;
- change a comparison, force a condition, or drop an operand of ``and`` or ``or``;
- swap ``min`` and ``max``, or use one of their arguments; drop a ``+ 1`` or ``- 1``;
- repeat an initialization or a reset at the start of a handler (an extra reset);
- move a write to disk behind a later message or answer of the same block;
- let stored state expire: at a restart, or while the replica runs.

The last two also change the starter's code, which students may reorder or extend.

A mutant is named after its function and its change, so other edits of the file do not rename it.
"""

import ast
from collections import Counter
from collections.abc import Callable, Iterator
from copy import copy, deepcopy
from dataclasses import dataclass
from itertools import combinations

COMPARISONS = {
    ast.Lt: (ast.LtE, ast.Gt, ast.NotEq),
    ast.LtE: (ast.Lt, ast.GtE, ast.Eq),
    ast.Gt: (ast.GtE, ast.Lt, ast.NotEq),
    ast.GtE: (ast.Gt, ast.LtE, ast.Eq),
    ast.Eq: (ast.NotEq,),
    ast.NotEq: (ast.Eq,),
    ast.In: (ast.NotIn,),
    ast.NotIn: (ast.In,),
    ast.Is: (ast.IsNot,),
    ast.IsNot: (ast.Is,),
}
BLOCK_FIELDS = ("body", "orelse", "cases")
HANDLERS = ("read", "write", "on_timer", "receive")
OUTPUTS = ("send", "answer")
DERIVED_STATE = ("self.applied", "self.versions")  # rebuilt from what is on disk
EXPIRY_NS = 60 * 10**9  # longer than any simulation of a lab
Change = tuple[str, ast.AST, list[ast.AST]]  # description, old node, the nodes that replace it


@dataclass(frozen=True)
class Mutant:
    name: str
    text: str


def make_mutants(solution: str, starter: str) -> list[Mutant]:
    """Return the distinct mutants of the code in ``solution`` that ``starter`` does not have."""
    tree = ast.parse(solution)
    supplied = {
        function.name: Counter(_header(node) for _, node in _statements(function, function.name))
        for function in _functions(ast.parse(starter))
    }
    written = []
    for function in _functions(tree):
        remaining = supplied.get(function.name, Counter())
        for place, node in _statements(function, function.name):
            remaining[_header(node)] -= 1
            if remaining[_header(node)] < 0:
                written.append((place, node))
    changes = [
        (f"{place}: {description}", old, new)
        for place, node in written
        for description, old, new in _change_statement(node)
    ]
    changes += _extra_resets(tree, [node for _, node in written])
    changes += [*_late_writes(tree), *_expiries(tree)]
    mutants, names, texts = [], Counter(), {ast.unparse(tree)}
    for name, old, new in changes:
        names[name] += 1
        if (text := _replace(tree, old, new)) not in texts:
            texts.add(text)
            mutants.append(Mutant(name if names[name] == 1 else f"{name} #{names[name]}", text))
    return mutants


def _functions(tree: ast.AST) -> list[ast.FunctionDef]:
    return [node for node in ast.walk(tree) if isinstance(node, ast.FunctionDef)]


def _statements(parent: ast.AST, place: str) -> Iterator[tuple[str, ast.AST]]:
    """Yield all statements and ``case`` clauses below ``parent``, except docstrings."""
    for node in (node for field in BLOCK_FIELDS for node in getattr(parent, field, ())):
        inner = _case_place(place, node) if isinstance(node, ast.match_case) else place
        if not (isinstance(node, ast.Expr) and isinstance(node.value, ast.Constant)):
            yield inner, node
        yield from _statements(node, inner)


def _case_place(place: str, case: ast.match_case) -> str:
    return f"{place} {ast.unparse(case.pattern).removesuffix('()')}"


def _header(node: ast.AST) -> str:
    return ast.unparse(node).strip().partition("\n")[0]


def _change_statement(node: ast.AST) -> Iterator[Change]:
    if isinstance(node, ast.Assign | ast.AugAssign | ast.Expr | ast.Delete | ast.Return):
        yield f"delete {_header(node)}", node, [ast.Pass()]
    if isinstance(node, ast.Assign):
        yield from _skip_targets(node)
    for field, child in ast.iter_fields(node):
        if field in ("test", "guard") and child is not None and not isinstance(node, ast.While):
            yield from _force(child)
        if isinstance(child, ast.expr):
            for expression in ast.walk(child):
                yield from _change_expression(expression)


def _skip_targets(node: ast.Assign) -> Iterator[Change]:
    """Assign to ``_`` instead of one of several targets."""
    targets = [part for target in node.targets for part in getattr(target, "elts", [target])]
    for target in targets if len(targets) > 1 else ():
        if not isinstance(target, ast.Name):
            yield f"skip assignment to {ast.unparse(target)}", target, [ast.Name("_")]


def _substitute(old: ast.AST, new: ast.AST) -> Change:
    return f"{ast.unparse(old)} -> {ast.unparse(new)}", old, [new]


def _force(condition: ast.expr) -> Iterator[Change]:
    for value in (True, False):
        yield _substitute(condition, ast.Constant(value))


def _change_expression(node: ast.AST) -> Iterator[Change]:
    match node:
        case ast.Compare(left, [operator], comparators):
            for other in COMPARISONS[type(operator)]:
                yield _substitute(node, ast.Compare(left, [other()], comparators))
        case ast.BoolOp(operator, operands):
            for dropped in operands:
                rest = [operand for operand in operands if operand is not dropped]
                yield _substitute(node, ast.BoolOp(operator, rest) if rest[1:] else rest[0])
        case ast.comprehension(ifs=[condition]):
            yield from _force(condition)
        case ast.BinOp(left, ast.Add() | ast.Sub(), ast.Constant(1)):
            yield _substitute(node, left)
        case ast.Call(ast.Name("min" | "max" as name), arguments, keywords):
            opposite = ast.Name("max" if name == "min" else "min")
            yield _substitute(node, ast.Call(opposite, arguments, keywords))
            for argument in arguments if len(arguments) > 1 else ():
                yield _substitute(node, argument)
        case ast.Call(function, [_, default]) if ast.unparse(function) == "self.disk.get":
            yield _substitute(node, default)


def _extra_resets(tree: ast.AST, written: list[ast.AST]) -> Iterator[Change]:
    """Insert each reset at the start of each handler in which students write something."""
    resets = {ast.unparse(reset): reset for reset in map(_as_reset, written) if reset is not None}
    for place, block in _handlers(tree):
        if any(node in written for node in ast.walk(block)):
            for text, reset in resets.items():
                yield f"{place}: insert {text}", block.body[0], [reset, block.body[0]]


def _as_reset(node: ast.AST) -> ast.Assign | None:
    """Return an assignment of an attribute's initial value, if ``node`` contains one."""
    if not (isinstance(node, ast.Assign) and isinstance(node.targets[0], ast.Attribute)):
        return None
    value = node.value
    for call in ast.walk(value):
        if isinstance(call, ast.Call) and ast.unparse(call.func) == "self.disk.get":
            value = call.args[1]
    names = {name.id for name in ast.walk(value) if isinstance(name, ast.Name)}
    if any(name.islower() and name not in ("self", "dict", "len") for name in names):
        return None  # it depends on a local variable
    return ast.Assign(node.targets[:1], value, lineno=0)


def _handlers(tree: ast.AST) -> Iterator[tuple[str, ast.AST]]:
    for function in _functions(tree):
        if function.name in HANDLERS:
            yield function.name, function
        for case in ast.walk(function):
            if isinstance(case, ast.match_case):
                yield _case_place(function.name, case), case


def _late_writes(tree: ast.AST) -> Iterator[Change]:
    """Move each statement that writes to disk behind each later one that sends or answers."""
    writers = _callers(tree, set(), _writes_to_disk)
    senders = _callers(tree, {*OUTPUTS}, lambda node: False)
    for function in _functions(tree):
        for place, parent in [(function.name, function), *_statements(function, function.name)]:
            for (first, write), (last, output) in combinations(
                enumerate(getattr(parent, "body", [])), 2
            ):
                is_write = _writes_to_disk(write) or _calls(write, writers)
                is_dispatch = isinstance(write, ast.Match) or isinstance(output, ast.Match)
                if is_write and _calls(output, senders) and not is_dispatch:
                    moved, body = copy(parent), parent.body
                    moved.body = [*body[:first], *body[first + 1 : last + 1], write]
                    moved.body += body[last + 1 :]
                    yield f"{place}: move {_header(write)} after {_header(output)}", parent, [moved]


def _writes_to_disk(node: ast.AST) -> bool:
    return any(
        isinstance(part, ast.Subscript)
        and isinstance(part.ctx, ast.Store)
        and ast.unparse(part.value) == "self.disk"
        for part in ast.walk(node)
    )


def _calls(node: ast.AST, methods: set[str]) -> bool:
    calls = (part for part in ast.walk(node) if isinstance(part, ast.Call))
    return any(ast.unparse(call.func).removeprefix("self.") in methods for call in calls)


def _callers(tree: ast.AST, methods: set[str], test: Callable[[ast.AST], bool]) -> set[str]:
    """Return ``methods``, those that pass ``test``, and all that call them, except handlers."""
    helpers = [function for function in _functions(tree) if function.name not in HANDLERS]
    found = methods | {function.name for function in helpers if test(function)}
    while more := {f.name for f in helpers if _calls(f, found)} - found:
        found |= more
    return found


def _expiries(tree: ast.AST) -> Iterator[Change]:
    """Let each value that ``start`` reads from disk expire, and the table of applied writes."""
    functions = {function.name: function for function in _functions(tree)}
    start, receive = functions["start"], functions["receive"]
    is_late = ast.parse(f"self.now_ns > {EXPIRY_NS}", mode="eval").body
    for statement in start.body:
        for node in ast.walk(statement):
            match node:
                case ast.Call(function, [_, default]) if ast.unparse(function) == "self.disk.get":
                    read = node
                case ast.Call(args=[read]) | ast.For(iter=read) if ast.unparse(read) == "self.disk":
                    default = ast.Dict([], [])
                case _:
                    continue
            yield f"start: expire {ast.unparse(read)}", read, [ast.IfExp(is_late, default, read)]
        reset = _as_reset(statement)
        is_stored = "self.disk" in ast.unparse(statement)
        if reset is not None and (is_stored or ast.unparse(reset.targets[0]) in DERIVED_STATE):
            name, value = ast.unparse(reset.targets[0]), ast.unparse(reset.value)
            [expiry] = ast.parse(
                f"if self.now_ns > getattr(self, 'expires_ns', {EXPIRY_NS}):\n"
                f"    self.expires_ns = self.now_ns + {EXPIRY_NS}\n"
                f"    {name} = {value.replace('self.disk', '{}')}"
            ).body
            yield f"receive: expire {name}", receive.body[0], [expiry, receive.body[0]]


def _replace(tree: ast.AST, old: ast.AST, new: list[ast.AST]) -> str:
    """Return the source of ``tree`` with ``new`` in place of ``old``."""
    copies: dict[int, ast.AST] = {}
    mutant = deepcopy(tree, copies)

    class Replace(ast.NodeTransformer):
        def visit(self, node: ast.AST) -> ast.AST | list[ast.AST]:
            if node is copies[id(old)]:
                return new if new[1:] else new[0]
            return self.generic_visit(node)

    return ast.unparse(Replace().visit(mutant))
