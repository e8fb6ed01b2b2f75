"""Lists the mutations of a function."""

import hashlib
import re
from collections import Counter
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from functools import cached_property
from itertools import groupby
from typing import Final

import libcst as cst
from libcst.metadata import CodeRange, MetadataWrapper, PositionProvider

from bench.mutants.functions import Function
from bench.mutants.messages import find_messages, list_writers, walk
from bench.mutants.operators import mutate_node
from bench.mutants.project import Project

_BLOCK: Final = "if True:\n"
"""A method is indented, so it can be parsed only below a line such as this one."""
_CONTEXT: Final = 45
_LONGEST_CHANGE: Final = 120


@dataclass(frozen=True, eq=False)
class Mutation:
    """One change of one function."""

    function: Function
    kind: str
    id: str
    """A hash of the function's name, the text before and after, and the number of equal changes earlier in the
    function. It contains neither the module nor the line, so it remains the same when code moves."""
    lines: range
    statement_lines: range
    tree: cst.Module = field(repr=False)
    node: cst.CSTNode = field(repr=False)
    replacement: cst.CSTNode = field(repr=False)

    @cached_property
    def source(self) -> str:
        """The source of the mutated function."""
        mutated = cst.ensure_type(self.tree.deep_replace(self.node, self.replacement), cst.Module)
        return mutated.code.removeprefix(_BLOCK)

    def compiles(self) -> bool:
        try:
            compile(_make_parsable(self.source), "<mutant>", "exec", dont_inherit=True)
        except SyntaxError:
            return False
        return True

    def list_deciding_lines(self) -> Collection[int]:
        """A test reaches the mutation if it executes one of these lines. A line with a constant may have no code."""
        return self.function.list_executable_lines().intersection(self.lines) or self.statement_lines

    def describe(self) -> str:
        return describe_change(self.function.source, self.source)


def describe_change(before: str, after: str) -> str:
    """The difference in one line, such as ``if age [-<-]{+<=+} limit:``."""
    old, new = (re.findall(r"\n\s*|[^\S\n]+|\w+|[<>=!+*/|&-]+|.", _drop_comments(text)) for text in (before, after))
    start = _count_equal(old, new)
    end = _count_equal(old[start:][::-1], new[start:][::-1])
    head = "".join(old[:start]).rpartition("\n")[2].lstrip()[-_CONTEXT:]
    tail = "".join(old[len(old) - end :]).partition("\n")[0][:_CONTEXT]
    removed, added = ("".join(words[start : len(words) - end]) for words in (old, new))
    if forced := re.fullmatch(r"\((.*)\)( and False| or True)", added, re.DOTALL):
        return f"{head}({_shorten(forced[1])}){{+{forced[2]}+}}{tail}"
    removed, added = _shorten(removed), _shorten(added)
    return head + (f"[-{removed}-]" if removed else "") + (f"{{+{added}+}}" if added else "") + tail


def _count_equal(old: Sequence[str], new: Sequence[str]) -> int:
    pairs = enumerate(zip(old, new, strict=False))
    return next((index for index, (one, other) in pairs if one != other), min(len(old), len(new)))


def _drop_comments(text: str) -> str:
    return re.sub(r"\s+# .*", "", text)


def _shorten(text: str) -> str:
    text = re.sub(r"\s+", " ", text)
    return text if len(text) <= _LONGEST_CHANGE else f"{text[: _LONGEST_CHANGE - 30]} … {text[-27:]}"


def list_mutations(project: Project, functions: Iterable[Function]) -> list[Mutation]:
    """The mutations of all these functions."""
    mutations: list[Mutation] = []
    for module, of_module in groupby(functions, lambda function: function.module):
        writers = list_writers(project, module)
        for function in of_module:
            mutations += mutate_function(function, writers)
    return mutations


def mutate_function(function: Function, writers: Collection[str] = ()) -> Iterator[Mutation]:
    """The mutations of the function's body, without those of messages. ``writers`` are functions that write prose."""
    parsable = _make_parsable(function.source)
    tree = cst.parse_module(parsable)
    positions = MetadataWrapper(tree, unsafe_skip_copy=True).resolve(PositionProvider)
    shift = function.lines.stop - 1 - parsable.count("\n")
    definition = next(node for node in walk(tree) if isinstance(node, cst.FunctionDef))
    messages = find_messages(definition, writers)
    occurrences: Counter[tuple[str, str]] = Counter()
    statement: cst.CSTNode = definition
    for node in walk(definition.body):
        if isinstance(node, cst.BaseStatement):
            statement = node
        if node in messages:
            continue
        for kind, replacement in mutate_node(node):
            if _drops_message(node, replacement, messages):
                continue
            change = _identify(tree, node), _identify(tree, replacement)
            occurrences[change] += 1
            identity = repr((function.name, *change, occurrences[change]))
            yield Mutation(
                function=function,
                kind=kind,
                id=hashlib.sha256(identity.encode()).hexdigest()[:10],
                lines=_find_lines(positions, _get_head(node) if node in positions else statement, shift),
                statement_lines=_find_lines(positions, statement, shift),
                tree=tree,
                node=node,
                replacement=replacement,
            )


def _make_parsable(source: str) -> str:
    return _BLOCK + source if source[0].isspace() else source


def _get_head(node: cst.CSTNode) -> cst.CSTNode:
    """The part that a mutation of the node changes. That of an ``if`` isn't affected by changes to its block."""
    return node.test if isinstance(node, cst.If) else node


def _identify(tree: cst.Module, node: cst.CSTNode) -> str:
    """The node's text, without what a formatter would change."""
    return re.sub(r"\s+|,(?=\s*[)\]}])", "", _drop_comments(tree.code_for_node(_get_head(node))))


def _find_lines(positions: Mapping[cst.CSTNode, CodeRange], node: cst.CSTNode, shift: int) -> range:
    return range(positions[node].start.line + shift, positions[node].end.line + shift + 1)


def _drops_message(node: cst.CSTNode, replacement: cst.CSTNode, messages: Collection[cst.CSTNode]) -> bool:
    """Whether the mutation only drops a message, or replaces it with None."""
    if isinstance(node, cst.Call) and isinstance(replacement, cst.Call):
        return any(argument.value in messages for argument in node.args if argument not in replacement.args)
    return isinstance(node, cst.Assign | cst.AnnAssign) and node.value in messages
