"""The libraries that Sluice imports are declared, and the private names that it uses are listed and bounded."""

import ast
import importlib
import re
import sys
import tomllib
from collections.abc import Iterator
from functools import cache
from importlib import metadata

from harness.builds.cache import ROOT

PACKAGE = ROOT / "operator" / "sluice"
OF_NAMED_TUPLES_AND_ENUMS = {"_asdict", "_field_defaults", "_fields", "_make", "_replace", "_value_"}
"""Public, although they begin with an underscore."""
NOT_FOUND_BY_SEARCH = {"_proto", "__pydantic_fields_set__"}
"""Listed names that occur only inside of strings."""


@cache
def parse_sources() -> dict[str, ast.Module]:
    """Each module of Sluice, by its path in the package."""
    return {str(path.relative_to(PACKAGE)): ast.parse(path.read_bytes()) for path in sorted(PACKAGE.rglob("*.py"))}


def read_dependencies() -> dict[str, str]:
    """The allowed versions of each declared library, such as ``{"kopf": ">=1.45,<1.46"}``."""
    declared = tomllib.loads((ROOT / "pyproject.toml").read_text(encoding="utf-8"))["project"]["dependencies"]
    return dict(re.fullmatch(r"([\w-]+)(.*)", requirement).groups() for requirement in declared)


def read_listed_names() -> Iterator[tuple[str, str, str]]:
    """Library, private name and file, from the table in the architecture page."""
    page = (ROOT / "docs" / "architecture.md").read_text(encoding="utf-8")
    section = page.partition("\n## Private names of libraries\n")[2].partition("\n## ")[0]
    for library, names, file in re.findall(r"^\| ([a-z-]+) \| (.+?) \| `(.+?)` \|", section, re.MULTILINE):
        for name in re.findall(r"\b_\w+", names):
            yield library, name, file


def is_library(module: str) -> bool:
    return module.partition(".")[0] not in {"sluice", *sys.stdlib_module_names}


def list_imports(tree: ast.Module) -> Iterator[tuple[str, str]]:
    """For each import from a library, the module and the name that is taken from it. The name may be empty."""
    for node in ast.walk(tree):
        if isinstance(node, ast.Import):
            yield from ((alias.name, "") for alias in node.names if is_library(alias.name))
        elif isinstance(node, ast.ImportFrom) and not node.level and is_library(node.module):
            yield from ((node.module, alias.name) for alias in node.names)


def find_private_names(file: str, tree: ast.Module) -> set[str]:
    """The names with a leading underscore that a module imports, uses or overrides, and that aren't Sluice's.

    Types aren't inferred. An attribute of another object counts as Sluice's if the same file defines that name.
    An attribute of ``self`` counts as Sluice's if any of its modules defines that name, unless a base class from a
    library has it too.
    """
    found = {part for module, name in list_imports(tree) for part in [*module.split("."), name]}
    for node in ast.walk(tree):
        if isinstance(node, ast.keyword) and node.arg:
            found.add(node.arg)
        elif isinstance(node, ast.Attribute):
            is_of_self = isinstance(node.value, ast.Name) and node.value.id in ("self", "cls")
            if node.attr not in (list_all_definitions() if is_of_self else list_definitions(tree)):
                found.add(node.attr)
    found |= set(find_inherited_names(file, tree))
    return {name for name in found if re.fullmatch(r"_[A-Za-z]\w*", name)} - OF_NAMED_TUPLES_AND_ENUMS


@cache
def list_definitions(tree: ast.Module) -> set[str]:
    """The names of a module's functions and variables, and of the attributes that it sets on ``self``."""
    names = set()
    for node in ast.walk(tree):
        match node:
            case ast.FunctionDef(name=name) | ast.AsyncFunctionDef(name=name) | ast.Name(id=name, ctx=ast.Store()):
                names.add(name)
            case ast.Attribute(value=ast.Name(id="self"), attr=name, ctx=ast.Store()):
                names.add(name)
    return names


@cache
def list_all_definitions() -> set[str]:
    return set().union(*map(list_definitions, parse_sources().values()))


def find_inherited_names(file: str, tree: ast.Module) -> Iterator[str]:
    """The methods and attributes that a module's classes define or use, and that a library's base class has too."""
    for node in tree.body:
        if isinstance(node, ast.ClassDef) and node.bases:
            module = importlib.import_module(
                "sluice." + file.removesuffix(".py").removesuffix("/__init__").replace("/", ".")
            )
            bases = [base for base in getattr(module, node.name).__mro__ if is_library(base.__module__)]
            names = {part.name for part in node.body if isinstance(part, ast.FunctionDef | ast.AsyncFunctionDef)}
            names |= {part.attr for part in ast.walk(node) if isinstance(part, ast.Attribute)}
            yield from (name for name in names if any(name in vars(base) for base in bases))


def test_every_imported_library_is_declared() -> None:
    # Modules are matched by their files, because several libraries share the packages `google` and `opentelemetry`.
    provided = {
        str(file).partition(".")[0].removesuffix("/__init__").replace("/", ".")
        for library in read_dependencies()
        for file in metadata.files(library)
    }
    undeclared = {
        (file, module)
        for file, tree in parse_sources().items()
        for module, name in list_imports(tree)
        if module not in provided and f"{module}.{name}" not in provided
    }
    assert undeclared == set(), "add the libraries to `dependencies` in pyproject.toml, and run hack/lock.sh --keep"


def test_the_architecture_page_lists_exactly_the_private_names_that_are_used() -> None:
    used = {(name, file) for file, tree in parse_sources().items() for name in find_private_names(file, tree)}
    listed = {(name, file) for _, name, file in read_listed_names()}
    in_strings = {(name, file) for name, file in listed if name in NOT_FOUND_BY_SEARCH}
    assert used == listed - in_strings, "use a public interface, or update the table in docs/architecture.md"
    assert all(name in (PACKAGE / file).read_text(encoding="utf-8") for name, file in in_strings)


def test_every_library_whose_private_names_are_used_has_an_upper_bound() -> None:
    libraries, versions = {library for library, _, _ in read_listed_names()}, read_dependencies()
    assert "kopf" in libraries
    assert [library for library in libraries if "<" not in versions[library]] == []
