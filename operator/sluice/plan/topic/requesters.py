"""The users who deleted a Topic, or confirmed a shorter retention, as admission has recorded them."""

import json
from collections.abc import Iterable, Mapping
from datetime import datetime, timedelta
from typing import Any, Final

from sluice.api.base import GROUP
from sluice.api.body import Body, annotations_of, status_of

CONFIRMED_BY: Final = f"{GROUP}/consented-by"
"""On a Topic or a MessagingCluster: JSON with the user of each confirmation, by its key and value."""
NOT_RECORDED: Final = "somebody (not recorded)"
_SAME_REQUEST: Final = timedelta(minutes=1)


def deleter_of(body: Body | None) -> str | None:
    """The user who deleted a Topic. An earlier request, which another webhook has refused, doesn't count."""
    request = status_of(body or {}).get("deletion")
    deleted_at = (body or {}).get("metadata", {}).get("deletionTimestamp")
    if not request or not deleted_at:
        return None
    apart = abs(datetime.fromisoformat(deleted_at) - datetime.fromisoformat(request["at"]))
    return str(request["by"]) if apart <= _SAME_REQUEST else None


def record_confirmations(body: Body, old: Body | None, user: str) -> str | None:
    """The ``consented-by`` annotation after a write: new confirmations get ``user``, and earlier ones keep theirs."""
    had, known = _confirmations(old), confirming_users(old)
    users = {
        confirmation: by
        for confirmation in _confirmations(body)
        if (by := known.get(confirmation) if confirmation in had else user)
    }
    return json.dumps(users, sort_keys=True, separators=(",", ":")) if users else None


def confirming_users(body: Body | None) -> dict[str, str | None]:
    """An object's confirmations of a shorter retention, each with the user who gave it, if that is recorded."""
    try:
        known = json.loads(annotations_of(body).get(CONFIRMED_BY, "{}"))
    except ValueError:  # it was edited while no operator answered
        known = None
    users = known if isinstance(known, dict) else {}
    return {
        confirmation: by if isinstance(by := users.get(confirmation), str) else None
        for confirmation in _confirmations(body)
    }


def own_confirmations(body: Body | None, cuts: Iterable[str] | None = None) -> dict[str, str | None]:
    """The confirmations in ``spec.allowShorterRetention`` with their users; with ``cuts``, only for these cuts."""
    keys = None if cuts is None else {cut.partition(" ")[0] for cut in cuts}
    # A confirmation reads "key: value". Those of retention classes have spaces in their keys, and are left out.
    own = {
        confirmation: by
        for confirmation, by in confirming_users(body).items()
        if " " not in confirmation.partition(":")[0]
    }
    return {
        confirmation: by for confirmation, by in own.items() if keys is None or confirmation.partition(":")[0] in keys
    }


def class_confirmations(cluster: Body | None, name: str | None) -> dict[str, str | None]:
    """The ``allowShorterKeep`` confirmation of the named retention class, with the user who gave it."""
    return {
        text: by for text, by in confirming_users(cluster).items() if text.startswith(f"allowShorterKeep of {name}:")
    }


def shortening_detail(what: str, cuts: Iterable[str], confirmations: Mapping[str, str | None]) -> dict[str, Any]:
    """The fields of the audit log's entry on a shorter retention."""
    changes = list(cuts)
    given = "; ".join(
        f"{by or NOT_RECORDED} confirmed {confirmation}" for confirmation, by in sorted(confirmations.items())
    )
    message = f"Sluice shortens {what}: {', '.join(changes)}"
    if given:
        message += f". {given}"
    detail = {"changes": changes, "message": message}
    if users := sorted({by for by in confirmations.values() if by}):
        detail["by"] = ", ".join(users)
    return detail


def _confirmations(body: Body | None) -> list[str]:
    """The object's confirmations as text. Admission runs before the schema check, so any part may have any type."""
    spec = _mapping((body or {}).get("spec"))
    confirmations = [f"{key}: {value}" for key, value in _mapping(spec.get("allowShorterRetention")).items()]
    classes = _mapping(spec.get("retention")).get("classes")
    if not isinstance(classes, list):
        return confirmations
    for class_ in map(_mapping, classes):
        keep = class_.get("allowShorterKeep")
        if keep:
            confirmations.append(f"allowShorterKeep of {class_.get('name')}: {keep}")
    return confirmations


def _mapping(part: object) -> Body:
    return part if isinstance(part, Mapping) else {}
