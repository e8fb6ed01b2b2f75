"""Finds functions in source code, and reads the list of those that guard data."""

import ast
import tomllib
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from functools import cache
from types import CodeType

from bench.mutants.project import Project


@dataclass(frozen=True)
class Function:
    """A function of a module or a method of a class. Nested functions are part of the function around them."""

    module: str
    name: str
    """The qualified name within the module, such as ``TopicDeletion.run``."""
    lines: range
    """The numbers of the lines from ``def`` to the end."""
    module_source: str = field(repr=False)

    def __str__(self) -> str:
        return f"{self.module}:{self.name}"

    @property
    def source(self) -> str:
        return "".join(self._split_module()[self.lines.start - 1 : self.lines.stop - 1])

    def replace_in_module(self, source: str) -> str:
        """The module's source with another source for this function."""
        lines = self._split_module()
        return "".join([*lines[: self.lines.start - 1], source, *lines[self.lines.stop - 1 :]])

    def find_code(self, module: CodeType) -> CodeType:
        """This function's code in the compiled module. A property's getter and setter differ only in their lines."""
        named = [code for code in walk_code(module) if code.co_qualname == self.name]
        earlier = [code for code in named if code.co_firstlineno <= self.lines.start]
        return max(earlier, key=lambda code: code.co_firstlineno)

    def list_executable_lines(self) -> set[int]:
        """The lines of the body for which Python has instructions."""
        codes = walk_code(self.find_code(_compile(self.module_source)))
        return {line for code in codes for _, _, line in code.co_lines() if line and line > self.lines.start}

    def _split_module(self) -> list[str]:
        return [f"{line}\n" for line in self.module_source.removesuffix("\n").split("\n")]


def walk_code(code: CodeType) -> Iterator[CodeType]:
    """The code object and all those that are nested in it."""
    yield code
    for constant in code.co_consts:
        if isinstance(constant, CodeType):
            yield from walk_code(constant)


@cache
def _compile(source: str) -> CodeType:
    return compile(source, "<module>", "exec", dont_inherit=True)


def walk_definitions(
    body: Sequence[ast.stmt], prefix: str = ""
) -> Iterator[tuple[str, ast.FunctionDef | ast.AsyncFunctionDef]]:
    """The functions and methods in a module's body, with their qualified names."""
    for node in body:
        if isinstance(node, ast.ClassDef):
            yield from walk_definitions(node.body, f"{prefix}{node.name}.")
        elif isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef):
            yield prefix + node.name, node


@cache
def list_functions(module: str, source: str) -> Sequence[Function]:
    """All functions and methods of a module."""
    return [
        Function(module, name, range(node.lineno, (node.end_lineno or node.lineno) + 1), source)
        for name, node in walk_definitions(ast.parse(source).body)
    ]


def find_functions(project: Project, module: str, names: Iterable[str]) -> list[Function]:
    """The functions with these names. A class stands for its methods, and ``*`` for the whole module."""
    file = project.find_file(module)
    if not file.exists():
        raise LookupError(f"there is no module {module}")
    functions = list_functions(module, file.read_text(encoding="utf-8"))
    found = []
    for name in names:
        named = [one for one in functions if name in ("*", one.name) or one.name.startswith(f"{name}.")]
        if not named:
            raise LookupError(f"{module} has no function {name}")
        found += named
    return found


def read_guards(project: Project) -> Mapping[str, Sequence[Function]]:
    """The functions of each subject in ``guards.toml``."""
    guards: dict[str, list[Function]] = {}
    for subject, modules in tomllib.loads(project.guards.read_text(encoding="utf-8")).items():
        guards[subject] = []
        for module, names in modules.items():
            guards[subject] += find_functions(project, module, [names] if isinstance(names, str) else names)
    return guards


def select_functions(project: Project, selectors: Sequence[str] = ()) -> list[Function]:
    """All guards, or those of some subjects, packages or modules. ``module:function`` needn't be a guard."""
    guards = read_guards(project)
    everything = [function for functions in guards.values() for function in functions]
    selected = [] if selectors else everything
    for selector in selectors:
        module, _, name = selector.partition(":")
        if selector in guards:
            selected += guards[selector]
        elif name:
            selected += find_functions(project, module, [name])
        elif inside := [function for function in everything if f"{function.module}.".startswith(f"{module}.")]:
            selected += inside
        else:
            raise LookupError(f"{project.guards.name} has no subject, package or module {selector}")
    return sorted(set(selected), key=lambda function: (function.module, function.lines.start))
