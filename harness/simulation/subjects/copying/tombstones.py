"""A model of "Filter a compacted topic" in docs/guides/replay-select.md."""

import re

from harness.replay_checks import copy_rules


def are_kept(spec, target):
    """Whether a copy into this target judges tombstones by their keys."""
    select = spec.get("select", {})
    reads_contents = re.search("value|headers", select.get("value", {}).get("cel", ""))
    return target.is_compacted and bool(reads_contents or select.get("headers"))


def is_matched(select, record):
    """Whether the filter selects a record, without failing for one that it can't evaluate."""
    try:
        return copy_rules.is_selected(select, record)
    except copy_rules.ExpressionError:
        return False


def depends_on_key(select, record):
    """Whether a record is a tombstone that only a filter on values or headers leaves out."""
    by_key = {name: rule for name, rule in select.items() if name == "key"}
    is_tombstone = record.value is None and record.key is not None
    return is_tombstone and is_matched(by_key, record) and not is_matched(select, record)


def deletes_match(spec, tombstone, in_target):
    """Whether the last record of the tombstone's key is a value that matches the filter, and isn't newer."""
    select, renamed = spec.get("select", {}), spec.get("headers", {}).get("rename", {})
    if "headers" in select:
        select = select | {
            "headers": [one | {"name": renamed.get(one["name"], one["name"])} for one in select["headers"]]
        }
    last = next((record for record in reversed(in_target) if record.key == tombstone.key), None)
    if last is None or last.value is None or "offset" in select.get("value", {}).get("cel", ""):
        return False
    is_target_older = spec.get("ordering", "Refuse") == "Refuse" and "skipPresent" not in spec
    return (is_target_older or last.timestamp <= tombstone.timestamp) and is_matched(select, last)


def may_miss_copies(spec):
    """Whether the filter reads something that the copies don't have."""
    select, changes = spec.get("select", {}), spec.get("headers", {})
    cel, dropped = select.get("value", {}).get("cel", ""), changes.get("drop", ())
    reads_removed = "headers" in cel and any(name in cel for name in (*dropped, *changes.get("rename", ())))
    is_dropped = any(rule["name"] in dropped for rule in select.get("headers", ()))
    return is_dropped or reads_removed or bool(re.search("offset|partition", cel))
