"""One module writes a ReplayJob's status, and only the reconciler has it do so."""

import ast
import inspect
from pathlib import Path

import sluice
from sluice.engine.runtime import conditions

ENGINE = Path(sluice.__file__).parent / "engine"
MODULES = {
    str(path.relative_to(ENGINE)): list(ast.walk(ast.parse(path.read_text())))
    for folder in ("replay", "workers")
    for path in (ENGINE / folder).rglob("*.py")
}


def modules_that_use(*names: str) -> set[str]:
    """Modules that import one of the names, or take it from another module."""
    return {
        module
        for module, nodes in MODULES.items()
        for node in nodes
        if (isinstance(node, ast.alias) and node.name in names)
        or (isinstance(node, ast.Attribute) and node.attr in names)
    }


def test_one_module_uses_the_functions_that_write_a_status() -> None:
    writers = [name for name, _ in inspect.getmembers(conditions, inspect.iscoroutinefunction) if name[0] != "_"]
    assert {"write_status", "write_fields", "write_conditions"} <= set(writers)
    assert modules_that_use(*writers) == {"replay/status.py"}


def test_no_module_patches_a_status_by_itself_but_that_of_a_pod() -> None:
    kinds = {
        ast.unparse(node.args[1])
        for nodes in MODULES.values()
        for node in nodes
        if isinstance(node, ast.Call) and any(keyword.arg == "subresource" for keyword in node.keywords)
    }
    assert kinds == {"'Pod'"}


def test_only_the_reconciler_stores_reports() -> None:
    assert modules_that_use("store_report", "confirm_end") == {"replay/reconciler.py"}
