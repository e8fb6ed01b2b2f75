"""The records that a ReplayJob asks for, and its changes to them, in a few lines for the person who approves it."""

from __future__ import annotations

import json
from collections.abc import Iterator, Mapping
from typing import Any, Final

from sluice.api.replay import Mode, ReplayJobSpec

Json = Mapping[str, Any]
_COMPARISONS: Final = {"exact": "is", "prefix": "begins with", "regex": "matches"}
_ON_ERROR: Final = {
    "Fail": "the replay fails",
    "Exclude": "the record is left out",
    "Include": "the record is included",
}


def summarise_selection(spec: ReplayJobSpec) -> list[tuple[str, str]]:
    """Pairs of a label and a text. Keys, headers and expressions are complete, since each of them decides."""
    fields = spec.manifest()
    if spec.mode is Mode.REWIND:
        return list(_describe_rewind(fields["rewind"]))
    conditions = list(_describe_conditions(fields)) or [("Records", "all in the range")]
    return [*_describe_source(fields["source"]), *conditions, *_describe_changes(fields)]


def _describe_rewind(rewind: Json) -> Iterator[tuple[str, str]]:
    yield "Moves to", _describe_bound(rewind["to"])
    named = [entry["topic"] + _name_partitions(entry) for entry in rewind.get("topics") or ()]
    yield "Topics", "; ".join(named) or "all topics in which the group has a committed offset"
    yield "Direction", "back only" if rewind.get("onlyBack") else "back or forward, so records may be skipped"


def _describe_source(source: Json) -> Iterator[tuple[str, str]]:
    common = source["range"]
    yield "Range", _describe_range(common)
    for topic in source.get("topics") or ():
        if own := {name: topic[name] for name in ("from", "to", "partitions") if topic.get(name)}:
            yield f"Range in {topic['topic']}", _describe_range(common | own)
    for override in common.get("overrides") or ():
        yield f"Range in partition {override['partition']}", _describe_range(common | override | {"partitions": ()})
    if archive := source.get("archive"):
        yield "Archive", archive["name"]


def _describe_range(bounds: Json) -> str:
    return f"from {_describe_bound(bounds['from'])} to {_describe_bound(bounds['to'])}{_name_partitions(bounds)}"


def _name_partitions(fields: Json) -> str:
    numbers = fields.get("partitions")
    return f", partition{'s' if len(numbers) > 1 else ''} {', '.join(map(str, numbers))}" if numbers else ""


def _describe_bound(bound: Json) -> str:
    match dict(bound):
        case {"offset": offset}:
            return f"offset {offset}"
        case {"ago": age}:
            return f"{age} before the plan"
        case {"shift": shift}:
            return f"{shift:+,} offsets from the group's committed offset"
        case {"snapshot": name}:
            return f"snapshot {name}"
        case {"snapshotAt": at}:
            return f"the last snapshot of {at.get('group', 'the group')} at or before {at['time']}"
    return ", ".join(map(str, bound.values()))  # a time, or a name such as Earliest


def _describe_conditions(spec: Json) -> Iterator[tuple[str, str]]:
    select = spec.get("select") or {}
    if key := select.get("key"):
        share = key.get("hashRange")
        yield "Key", f"is in the share from {share['from']} % to {share['to']} %" if share else _describe_match(key)
    for header in select.get("headers") or ():
        yield f"Header {header['name']}", "is absent" if header.get("absent") else _describe_match(header)
    if value := select.get("value"):
        yield "Expression", value["cel"]
        yield "If it can't be evaluated", _ON_ERROR[value["onError"]]
    if select.get("latestPerKey"):
        yield "Of each key", "only the last selected record"
    if spec.get("excludeReplayed"):
        yield "Left out", "records that a replay has written"
    if present := spec.get("skipPresent"):
        known_by = " ".join(filter(None, (present["by"].lower(), present.get("header"), present.get("field"))))
        yield "Left out", f"records that are already in the target, matched by {known_by}"
    if spec.get("ordering") == "SkipSuperseded":
        yield "Left out", "records whose keys have newer records in the target"


def _describe_match(match: Json) -> str:
    for name, verb in _COMPARISONS.items():
        if (wanted := match.get(name)) is not None:
            texts = [wanted] if isinstance(wanted, str) else wanted
            return f"{verb} {' or '.join(json.dumps(text, ensure_ascii=False) for text in texts)}"
    return "is present"


def _describe_changes(spec: Json) -> Iterator[tuple[str, str]]:
    target, headers = spec.get("target") or {}, spec.get("headers") or {}
    if cluster := target.get("clusterRef"):
        yield "Target cluster", "/".join(filter(None, (cluster.get("namespace"), cluster["name"])))
    if spec.get("ordering") == "AcceptReordering":
        yield "Order", "old values may follow newer ones of the same key in the target"
    for migration in target.get("migrations") or ():
        source = f"id {migration['fromId']}" if "fromId" in migration else f"version {migration.get('fromVersion')}"
        yield f"Migration of {source}", migration["cel"]
    if dropped := headers.get("drop"):
        yield "Headers dropped", ", ".join(dropped)
    if renamed := headers.get("rename"):
        yield "Headers renamed", ", ".join(f"{old} → {new}" for old, new in renamed.items())
