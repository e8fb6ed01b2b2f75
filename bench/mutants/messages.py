"""The rules that exclude messages and logging from mutation, before mutations are drawn. They use only the syntax.

1. Logging, metrics and traces: calls that match `_LOGGING`, and an ``if`` or ``for`` that contains only such calls.
2. Events: the arguments of calls that match `_EVENT`. Removing the call, or changing its condition, is a mutation.
3. Prose: a string that contains a space, unless it is compared or used as a key. This includes the values in an
   f-string, whatever is added to prose or joined with it, a choice between two pieces of prose, and ``message=``.
4. Functions that write prose, and calls of them: those of a module called ``text``, and those that match `_WRITER`,
   return ``str``, and never return an empty string, which would be a decision.
5. A local variable that only messages read, unless its value is awaited.
6. Docstrings and types: annotations and the first argument of ``cast``.
"""

import ast
import re
from collections.abc import Collection, Iterator
from functools import cache
from typing import Final

import libcst as cst
from libcst.helpers import get_full_name_for_node

from bench.mutants.project import Project

_LOGGING: Final = re.compile(
    r"(^|\.)_?(logger|log|LOG)\.(debug|info|warning|error|exception|log)$"
    r"|(^|\.)_?(metrics|tracing|span|spans)\.(?!append|add$|update|get$|items|values|pop)"
    r"|(^|\.)_?(log_(failure|error)s?|\w+_metrics)$"
)
_EVENT: Final = re.compile(r"(^|\.)_?(events\.publish|publish_\w*(event|warning)|warn|warn_\w+)$")
_WRITER: Final = re.compile(r"_?(describe|explain|advise|warn)(_|$)|format_(duration|ms|day)$")
_KEYED_METHODS: Final = frozenset({"get", "pop", "setdefault", "startswith", "endswith", "split", "partition"})


def list_writers(project: Project, module: str) -> set[str]:
    """The names of the functions that write prose, among those that the module defines or imports."""
    writers = set(_list_own_writers(project, module))
    for node in ast.parse(project.find_file(module).read_text(encoding="utf-8")).body:
        if isinstance(node, ast.ImportFrom) and node.module and project.find_file(node.module).exists():
            theirs = _list_own_writers(project, node.module)
            writers.update(alias.asname or alias.name for alias in node.names if alias.name in theirs)
    return writers


@cache
def _list_own_writers(project: Project, module: str) -> frozenset[str]:
    tree = ast.parse(project.find_file(module).read_text(encoding="utf-8"))
    members = [member for node in tree.body for member in (node.body if isinstance(node, ast.ClassDef) else [node])]
    functions = [member for member in members if isinstance(member, ast.FunctionDef)]
    return frozenset(one.name for one in functions if module.endswith(".text") or _is_writer(one))


def _is_writer(function: ast.FunctionDef) -> bool:
    if not _WRITER.match(function.name) or function.returns is None or ast.unparse(function.returns) != "str":
        return False
    returned = [node.value for node in ast.walk(function) if isinstance(node, ast.Return)]
    choices = [arm for value in returned if isinstance(value, ast.IfExp) for arm in (value.body, value.orelse)]
    return not any(isinstance(value, ast.Constant) and not value.value for value in [*returned, *choices])


def walk(node: cst.CSTNode) -> Iterator[cst.CSTNode]:
    """The node and everything in it, in the order of the source, without white space."""
    yield node
    for child in node.children:
        if not isinstance(child, cst.BaseParenthesizableWhitespace | cst.TrailingWhitespace | cst.EmptyLine):
            yield from walk(child)


def find_messages(function: cst.FunctionDef, writers: Collection[str]) -> set[cst.CSTNode]:
    """All nodes of the function that the rules leave out."""
    nodes = list(walk(function.body))
    if function.name.value in writers:
        return set(nodes)
    keys = {part for node in nodes for key in _list_keys(node) for part in _list_elements(key)}
    messages: set[cst.CSTNode] = set()
    for node in nodes:
        if node not in messages and node not in keys:
            for part in _list_message_parts(node, writers):
                messages.update(walk(part))
    while variables := _find_message_variables(nodes, messages):
        messages.update(part for assignment in variables for part in walk(assignment))
    return messages


def _name_callee(node: cst.CSTNode) -> str:
    return (get_full_name_for_node(node.func) or "") if isinstance(node, cst.Call) else ""


def _list_keys(node: cst.CSTNode) -> list[cst.CSTNode]:
    match node:
        case cst.Comparison():
            return [node.left, *(target.comparator for target in node.comparisons)]
        case cst.Index() | cst.MatchValue():
            return [node.value]
        case cst.DictElement():
            return [node.key]
        case cst.Call(func=cst.Attribute(attr=method), args=[first, *_]) if method.value in _KEYED_METHODS:
            return [first.value]
    return []


def _list_elements(node: cst.CSTNode) -> list[cst.CSTNode]:
    return [element.value for element in node.elements] if isinstance(node, cst.Tuple | cst.Set | cst.List) else [node]


def _list_message_parts(node: cst.CSTNode, writers: Collection[str]) -> list[cst.CSTNode]:
    match node:
        case cst.Annotation() | cst.Arg(keyword=cst.Name("message")) | cst.Expr(value=cst.SimpleString()):
            return [node]
        case cst.Call(func=cst.Name("cast"), args=[first, *_]):
            return [first]
        case cst.Call() if _EVENT.search(_name_callee(node)):
            return [node]
    return [node] if _is_logging(node) or _is_prose(node, writers) else []


def _is_logging(node: cst.CSTNode) -> bool:
    match node:
        case cst.Expr():
            return _is_logging(node.value)
        case cst.SimpleStatementLine() | cst.IndentedBlock():
            return all(_is_logging(part) for part in node.body)
        case cst.Else():
            return _is_logging(node.body)
        case cst.If() | cst.For():
            head = node.test if isinstance(node, cst.If) else node.iter
            only_logs = _is_logging(node.body) and (node.orelse is None or _is_logging(node.orelse))
            return only_logs and not _awaits(head)
    return bool(_LOGGING.search(_name_callee(node)))


def _is_prose(node: cst.CSTNode, writers: Collection[str]) -> bool:
    match node:
        case cst.SimpleString():
            return " " in node.value and "b" not in node.prefix and "r" not in node.prefix
        case cst.FormattedString():
            return any(isinstance(part, cst.FormattedStringText) and " " in part.value for part in node.parts)
        case cst.ConcatenatedString() | cst.BinaryOperation(operator=cst.Add()):
            return _is_prose(node.left, writers) or _is_prose(node.right, writers)
        case cst.AugAssign(operator=cst.AddAssign()):
            return _is_prose(node.value, writers)
        case cst.IfExp():
            return _is_prose(node.body, writers) and _is_prose(node.orelse, writers)
        case cst.Call(func=cst.Attribute(value=text, attr=cst.Name("join" | "format"))):
            return _is_prose(text, writers)
    return _name_callee(node).removeprefix("self.") in writers


def _awaits(node: cst.CSTNode) -> bool:
    return any(isinstance(part, cst.Await) for part in walk(node))


def _find_message_variables(nodes: Collection[cst.CSTNode], messages: Collection[cst.CSTNode]) -> list[cst.Assign]:
    """The remaining assignments to variables that only messages read."""
    assignments = [node for node in nodes if isinstance(node, cst.Assign) and node not in messages]
    targets = {target.target for assignment in assignments for target in assignment.targets}
    labels = {node.attr for node in nodes if isinstance(node, cst.Attribute)}
    labels |= {node.keyword for node in nodes if isinstance(node, cst.Arg) and node.keyword}
    reads = [node for node in nodes if isinstance(node, cst.Name) and node not in targets and node not in labels]
    names = {read.value for read in reads} - {read.value for read in reads if read not in messages}
    return [
        assignment
        for assignment in assignments
        if all(isinstance(one.target, cst.Name) and one.target.value in names for one in assignment.targets)
        and not _awaits(assignment)
    ]
