"""Finds out what becomes of each field of an input, by removing or changing the field and converting again.

Only manifests and the report's text are compared, so the conversion's own record of read fields plays no part.
"""

import copy
import re
from collections.abc import Callable, Iterator, Sequence
from enum import StrEnum
from typing import Any, Final, NamedTuple

from bench.moving.conversions import CLUSTER, Body
from sluice.cli.importing import import_report_lines
from sluice.plan.importing.strimzi_cluster.repository import convert_repository
from sluice.plan.importing.strimzi_fields import UnconvertibleError

LeafPath = tuple[str | int, ...]
_REMOVED: Final = object()
_CONVERTED_KINDS: Final = ("Kafka", "KafkaNodePool", "KafkaTopic", "KafkaUser")
_OTHER_VALUES: Final = {
    "type": ("internal", "loadbalancer", "tls", "scram-sha-512", "ephemeral", "persistent-claim"),
    "size": ("77Gi",),
}
"""Valid values for the fields that reject an arbitrary text."""


class FieldFate(StrEnum):
    """The fate of a field. The first that applies counts."""

    CONVERTED = "converted"
    """Another value, or none, gives other manifests."""
    ONLY_NAMED = "only_named"
    """The report names the field, or a field that contains it."""
    NAMED_WHEN_CHANGED = "named_when_changed"
    """With another value, or none, the report names the field or the input is rejected."""
    DROPPED_SILENTLY = "dropped_silently"


class ConversionOutput(NamedTuple):
    """The manifests and the report's lines. ``manifests`` is None if the input was rejected."""

    manifests: list[Body] | None
    report: list[str]


Converter = Callable[[Sequence[Body]], ConversionOutput]


def convert_in_process(documents: Sequence[Body]) -> ConversionOutput:
    """The output of ``import --with-cluster``, without the time that a process needs to start."""
    try:
        result = convert_repository(documents, CLUSTER, None)
    except UnconvertibleError as error:
        return ConversionOutput(None, [str(error)])
    return ConversionOutput(result.manifests, import_report_lines(result, ""))


def find_fates(documents: Sequence[Body], convert: Converter = convert_in_process) -> dict[str, FieldFate]:
    """The fate of each leaf of the input, by its object and path. An empty value is a leaf too."""
    original = convert(documents)
    fates = {}
    for number, body in enumerate(documents):
        for path, value in _list_leaves(body, ()):
            changed = [
                convert([*documents[:number], _replace(body, path, other), *documents[number + 1 :]])
                for other in _list_other_values(path, value)
            ]
            fates[f"{_name_object(body)}: {_join(path)}"] = _judge(body, path, original, changed)
    return fates


def _judge(body: Body, path: LeafPath, original: ConversionOutput, changed: Sequence[ConversionOutput]) -> FieldFate:
    if any(output.manifests not in (None, original.manifests) for output in changed):
        return FieldFate.CONVERTED
    if _is_named(body, path, original.report):
        return FieldFate.ONLY_NAMED
    if any(output.manifests is None or _is_named(body, path, output.report) for output in changed):
        return FieldFate.NAMED_WHEN_CHANGED
    return FieldFate.DROPPED_SILENTLY


def _is_named(body: Body, path: LeafPath, report: Sequence[str]) -> bool:
    # A line lists the first few objects, and counts the others.
    owner = rf"\b{re.escape(_name_object(body))}(?![\w.-])|\b{body.get('kind')} \S+ and \d+ more"
    lines = [line for line in report if re.search(owner, line)]
    if body.get("kind") not in _CONVERTED_KINDS:
        return bool(lines)
    paths = {_join(path[:length]) for length in range(1, len(path) + 1)} - {"spec", "metadata"}
    return any(word.rstrip(",:") in paths for line in lines for word in line.split())


def _list_leaves(part: Any, path: LeafPath) -> Iterator[tuple[LeafPath, Any]]:
    if isinstance(part, dict) and part:
        for name, value in part.items():
            yield from _list_leaves(value, (*path, name))
    elif isinstance(part, list) and part:
        for number, value in enumerate(part):
            yield from _list_leaves(value, (*path, number))
    else:
        yield path, part


def _list_other_values(path: LeafPath, value: Any) -> list[Any]:
    others: list[Any]
    if isinstance(value, bool):
        others = [not value]
    elif isinstance(value, int | float):
        others = [value + 2]
    elif isinstance(value, str):
        others = [f"{value}x", *_OTHER_VALUES.get(str(path[-1]), ())]
    elif isinstance(value, dict):
        others = [{"other": "x"}]
    else:
        others = [["x"] if isinstance(value, list) else "x"]
    return [_REMOVED, *others]


def _replace(body: Body, path: LeafPath, value: Any) -> Body:
    changed = copy.deepcopy(body)
    parent: Any = changed
    for step in path[:-1]:
        parent = parent[step]
    if value is _REMOVED:
        del parent[path[-1]]
    else:
        parent[path[-1]] = value
    return changed


def _name_object(body: Body) -> str:
    return f"{body.get('kind')} {body.get('metadata', {}).get('name')}"


def _join(path: LeafPath) -> str:
    return ".".join(map(str, path))
