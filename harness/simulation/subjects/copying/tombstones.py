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


def deletes_match(select, tombstone, in_target):
    """Whether the last record of the tombstone's key is a value that matches the filter, and isn't newer."""
    last = next((record for record in reversed(in_target) if record.key == tombstone.key), None)
    if last is None or last.value is None or "offset" in select.get("value", {}).get("cel", ""):
        return False
    return last.timestamp <= tombstone.timestamp and is_matched(select, last)
