"""The lists in a migration's plan: for each version, the fields that are dropped and those that get a default."""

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
    return MigrationChanges([SchemaDifference(verdict=ChangeVerdict.BREAKING, field="", reason=reason)])


def sort_differences(differences: Sequence[SchemaDifference]) -> list[SchemaDifference]:
    """Each difference once, the gravest first."""
    return sorted(dict.fromkeys(differences), key=lambda difference: list(ChangeVerdict).index(difference.verdict))


def describe_difference(found: SchemaDifference) -> str:
    """A difference with its place."""
    return f"{found.field}: {found.reason}" if found.field else found.reason


def limit_lists(versions: Sequence[MigrationChanges], most_bytes: int) -> list[dict[str, Any]]:
    """The `LISTS` of each version. If they don't all fit, the longest are cut, and dropped fields go last."""
    entries = [_list_entries(changes) for changes in versions]
    sizes = [sum(_measure_entry(text) for _, text in of_version) for of_version in entries]
    lists: list[dict[str, Any]] = [{} for _ in versions]
    # The shortest go first, so that the longer ones can share the room that these don't need.
    shortest_first = sorted(range(len(versions)), key=sizes.__getitem__)
    bytes_left = most_bytes
    for done, number in enumerate(shortest_first):
        share = bytes_left // (len(versions) - done)
        lists[number], used = _fit_entries(entries[number], share)
        bytes_left -= used
    return lists


def _list_entries(changes: MigrationChanges) -> list[tuple[str, str]]:
    """The name of the list and the text of each entry for one version, the most important first."""
    entries = [("dropped_fields", name) for name in dict.fromkeys(changes.dropped)]
    entries += [("defaulted_fields", name) for name in dict.fromkeys(changes.defaulted)]
    entries += [("notes", describe_difference(found)) for found in sort_differences(changes.differences)]
    entries += [("notes", text) for text in dict.fromkeys(changes.converted)]
    return entries


def _measure_entry(text: str) -> int:
    return len(text.encode()) + _ENTRY_BYTES


def _fit_entries(entries: Sequence[tuple[str, str]], room: int) -> tuple[dict[str, Any], int]:
    """The lists with the first entries that fit into ``room`` bytes and a count of the others, and the bytes used."""
    lists: dict[str, Any] = {}
    used = 0
    for listed, (name, text) in enumerate(entries):
        size = _measure_entry(text)
        if used + size > room:
            lists["unlisted"] = len(entries) - listed
            break
        lists.setdefault(name, []).append(text)
        used += size
    return lists, used
