"""The lists in a migration's plan: for each version, the fields that are dropped and those that get a default."""

from __future__ import annotations

from collections.abc import Sequence
from functools import lru_cache
from typing import Any, Final

from sluice.schema.format_interface import ChangeVerdict, MigrationChanges, SchemaDifference
from sluice.schema.schema import compile_schema
from sluice.schema.schema_text_and_versions import SchemaText

LISTS: Final = frozenset({"dropped_fields", "defaulted_fields", "notes", "unlisted"})
"""The fields of a `SchemaMapping` that follow from its schemas and its expression, and so aren't hashed."""
MOST_LISTED_BYTES: Final = 65_536
"""Bytes of all lists of a plan, which is stored in a ReplayJob and in the ledger."""
_ENTRY_BYTES: Final = 3
"""Of quotes and a comma."""


@lru_cache(1024)
def find_changes(target: SchemaText, source: SchemaText, cel: str | None) -> MigrationChanges:
    """The effects of migrating one version by an expression or, without one, by its format's rules."""
    if cel is None and target.format != source.format:
        return _refuse(f"it is {source.format}, not {target.format}")
    try:
        if cel is None:
            return compile_schema(target).describe_conversion(compile_schema(source))
        from sluice.cel.migration_changes import describe_migration
        from sluice.schema.value_types import find_value_types

        types = find_value_types(source), find_value_types(target)
        return describe_migration(cel, *types, to_json=target.format == "JSONSchema")
    except ValueError as error:
        return _refuse(f"it is invalid: {error}")


def _refuse(reason: str) -> MigrationChanges:
    return MigrationChanges([SchemaDifference(ChangeVerdict.BREAKING, "", reason)])


def sort_differences(differences: Sequence[SchemaDifference]) -> list[SchemaDifference]:
    """Each difference once, the gravest first."""
    return sorted(dict.fromkeys(differences), key=lambda difference: list(ChangeVerdict).index(difference.verdict))


def describe_difference(found: SchemaDifference) -> str:
    """A difference with its place."""
    return f"{found.field}: {found.reason}" if found.field else found.reason


def limit_lists(versions: Sequence[MigrationChanges], most_bytes: int) -> list[dict[str, Any]]:
    """The `LISTS` of each version. If they don't all fit, the longest are cut, and dropped fields go last."""
    entries = [
        [
            *(("dropped_fields", name) for name in dict.fromkeys(changes.dropped)),
            *(("defaulted_fields", name) for name in dict.fromkeys(changes.defaulted)),
            *(("notes", describe_difference(found)) for found in sort_differences(changes.differences)),
            *(("notes", text) for text in dict.fromkeys(changes.converted)),
        ]
        for changes in versions
    ]
    sizes = [[len(text.encode()) + _ENTRY_BYTES for _, text in some] for some in entries]
    lists: list[dict[str, Any]] = [{} for _ in versions]
    for done, number in enumerate(sorted(range(len(versions)), key=lambda number: sum(sizes[number]))):
        room, own = most_bytes // (len(versions) - done), lists[number]
        for (name, text), size in zip(entries[number], sizes[number], strict=True):
            if size > room or "unlisted" in own:
                own["unlisted"] = own.get("unlisted", 0) + 1
            else:
                own.setdefault(name, []).append(text)
                room, most_bytes = room - size, most_bytes - size
    return lists
