"""Filters as the audit log stores them. That log is kept for ever and no Erasure reaches it, so it only gets HMACs."""

import hmac
from typing import Any, Final

from sluice.api.replay_selection import Selection
from sluice.cel.parser import replace_literals

_DIGITS: Final = 16
"""A filter can have thousands of values, and its entry has to fit into one record."""


def compute_hmac(secret: bytes, data: bytes) -> str:
    """The first digits of the HMAC that an Erasure would show for the same data."""
    return hmac.new(secret, data, "sha256").hexdigest()[:_DIGITS]


def hide_filter(select: Selection, secret: bytes) -> dict[str, Any]:
    """The JSON form of a filter, with HMACs in place of keys, header values, and an expression's literals."""

    def hide(data: bytes) -> str:
        return f"hmac:{compute_hmac(secret, data)}"

    fields = select.model_dump(mode="json", by_alias=True, exclude_defaults=True)
    for match in (fields.get("key", {}), *fields.get("headers", ())):
        for name in match.keys() & {"exact", "prefix"}:
            match[name] = [hide(text.encode()) for text in match[name]]
        if "regex" in match:
            match["regex"] = hide(match["regex"].encode())
    if select.value is not None:
        fields["value"]["cel"] = replace_literals(select.value.cel, hide)
    return fields
