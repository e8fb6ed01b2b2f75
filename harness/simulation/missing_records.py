"""Chooses the entries of ``allowMissing`` that a restore needs to use the newest restore point."""

import re

_ALTERNATIVE = re.compile(r'give up the records that need the missing object, add "([^"]+)"')


def list_entries_for_newest_point(restore):
    """The entries that a restore asks for, with the missing object in place of an earlier restore point."""
    entries = restore.get("missing", [])
    if alternative := _ALTERNATIVE.search(restore.get("message", "")):
        return [alternative[1] if entry.startswith("commits-from/") else entry for entry in entries]
    return entries
