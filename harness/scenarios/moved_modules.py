"""Makes the modules of an earlier release importable by the names that they have today.

The simulation, several benchmarks and the tests of stored formats run current code with a release's package. The
release's own imports remain as they are, and each current name is only a second name for the same module.
"""

from collections.abc import Mapping
from pathlib import Path
from typing import Final

_SPLIT_FOLDERS: Final = {
    "archive": ("catalog", "format", "keys", "reading", "store", "upkeep"),
    "plan": ("admission", "approval", "external_kafka", "records", "warnings"),
    "plan.cluster": ("config", "listeners", "nodes", "pods", "restarts", "storage"),
}
"""Packages, each with the subpackages whose modules were directly in that package up to release 0.5.0."""
_OTHER_MOVES: Final = {
    "archive.catalog.offsets_and_chunks": "archive.catalog",
    "archive.store.interface": "archive.store",
    "plan.admission.lookups": "plan.admission_lookups",
    "plan.admission.request_annotations": "plan.admission_of_request_annotations",
    "plan.admission.review": "plan.admission_review",
    "plan.admission.rules": "plan.admission",
    "plan.admission.tenants": "plan.admission_of_tenants",
    "plan.approval.approvers": "plan.approval",
    "plan.cluster.keys.certificate_checks": "plan.certificate_checks",
    "plan.cluster.keys.certificates": "plan.certificates",
    "plan.cluster.keys.company_pki": "plan.cluster.company_pki",
    "plan.cluster.listeners.listener_choice": "plan.cluster.listeners",
    "plan.cluster.nodes.termination_message": "plan.cluster.failover.termination_message",
    "plan.cluster.probe_topic": "plan.probe_topic",
    "plan.external_kafka.capabilities": "plan.external_kafka_capabilities",
    "plan.external_kafka.required_requests": "plan.required_kafka_requests",
    "plan.replay.range_parsing": "plan.replay_range_parsing",
}
"""The previous names of the modules that were renamed or moved further, by their current names."""


def list_moved_modules(package: Path) -> dict[str, str]:
    """The previous name of each module that has moved, by its current name. Both are relative to the package."""
    moves = {}
    for parent, folders in _SPLIT_FOLDERS.items():
        for folder in folders:
            for file in sorted(_locate(package, f"{parent}.{folder}").glob("[!_]*.py")):
                moves[f"{parent}.{folder}.{file.stem}"] = f"{parent}.{file.stem}"
    return moves | _OTHER_MOVES


def add_current_names(package: Path, moves: Mapping[str, str]) -> None:
    """Write a module under each current name into a release's package, which stands for the release's module."""
    existing = {
        current: previous
        for current, previous in moves.items()
        if _locate(package, previous).with_suffix(".py").exists()
    }
    for current, previous in existing.items():
        file = _locate(package, current).with_suffix(".py")
        file.parent.mkdir(parents=True, exist_ok=True)
        namesake = file.parent.with_suffix(".py")
        if namesake.exists():
            # Python would prefer this module to the new folder of the same name, so it becomes the folder's own module.
            namesake.rename(file.parent / "__init__.py")
        original = f"{package.name}.{previous}"
        # Importing the module's names instead would copy them, and a patch wouldn't reach the release's own code.
        file.write_text(f"import importlib, sys\nsys.modules[__name__] = importlib.import_module({original!r})\n")


def _locate(package: Path, name: str) -> Path:
    return package.joinpath(*name.split("."))
