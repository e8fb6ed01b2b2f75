"""Whether applying an object would change anything, decided without a write."""

import json
from collections.abc import Mapping, Sequence
from typing import Any, Final

from sluice.api.quantity import parse_quantity

_QUANTITIES: Final = frozenset({"requests", "limits"})
"""Fields whose values are quantities."""
_ATOMIC: Final[Mapping[str, Mapping[str, Mapping[str, str]]]] = {
    "NetworkPolicy": {"ingress": {}},
    "PodDisruptionBudget": {"selector": {}},
    "TLSRoute": {"parentRefs": {"group": "gateway.networking.k8s.io", "kind": "Gateway"}},
}
"""Parts of a spec that can lose a field, and the defaults that the API server adds in each, by kind.

An apply replaces such a part as a whole, so ``managedFields`` doesn't list the fields inside it.
"""


def needs_apply(desired: Mapping[str, Any], actual: Mapping[str, Any], manager: str) -> bool:
    """Return whether server-side apply of ``desired`` by the field manager ``manager`` would change ``actual``.

    It would if a desired value is missing, or if the manager owns a field that is no longer desired, because the apply
    removes such a field.
    """
    if not is_contained(desired, actual):
        return True
    # `managedFields` doesn't list the fields inside an atomic part, so such a part is compared in full.
    for part, defaults in _ATOMIC.get(desired.get("kind", ""), {}).items():
        if _drop_defaults(desired["spec"].get(part), defaults) != _drop_defaults(actual["spec"].get(part), defaults):
            return True
    for entry in actual.get("metadata", {}).get("managedFields") or ():
        if entry.get("manager") == manager and entry.get("operation") == "Apply" and not entry.get("subresource"):
            return _has_dropped_field(entry.get("fieldsV1") or {}, desired)
    return True  # it is as desired, but isn't ours yet


def is_contained(desired: Any, actual: Any) -> bool:
    """Whether everything in ``desired`` is in ``actual``: maps may have more keys, lists must match one to one.

    An empty map or list matches a missing value. Resource quantities match if they are the same amount in other units.
    """
    if desired == actual:
        return True
    if isinstance(desired, Mapping):
        if not isinstance(actual, Mapping):
            return not desired and actual is None
        return all(
            is_contained(value, actual.get(key)) or (key in _QUANTITIES and _same_amounts(value, actual.get(key)))
            for key, value in desired.items()
        )
    if isinstance(desired, Sequence) and not isinstance(desired, str):
        if not isinstance(actual, Sequence) or isinstance(actual, str):
            return not desired and actual is None
        return len(desired) == len(actual) and all(map(is_contained, desired, actual, strict=True))
    return False


def _drop_defaults(value: Any, defaults: Mapping[str, str]) -> Any:
    """A value without fields that have their default, and without the empty ones that the API server drops."""
    if isinstance(value, Mapping):
        return {k: _drop_defaults(v, defaults) for k, v in value.items() if _is_significant(k, v, defaults)}
    if isinstance(value, Sequence) and not isinstance(value, str):
        return [_drop_defaults(item, defaults) for item in value]
    return value


def _is_significant(key: str, value: Any, defaults: Mapping[str, str]) -> bool:
    if value == {}:
        return key.endswith("Selector")  # an empty one selects everything, unlike one that is absent
    return value not in (None, [], defaults.get(key))


def _same_amounts(desired: Any, actual: Any) -> bool:
    """Whether two maps of resources have equal quantities: the API server rewrites 1024Mi as 1Gi."""
    try:
        return all(parse_quantity(value) == parse_quantity(actual[name]) for name, value in desired.items())
    except ValueError, KeyError, TypeError, AttributeError:
        return False


def _has_dropped_field(fields: Mapping[str, Any], desired: Any) -> bool:
    """Whether the owned set ``fields`` (``fieldsV1``) has a field that ``desired`` hasn't."""
    return any(_is_dropped(name, inner, desired) for name, inner in fields.items())


def _is_dropped(name: str, inner: Mapping[str, Any], desired: Any) -> bool:
    """Whether ``desired`` doesn't have one entry of ``fieldsV1``, or one of the ``inner`` fields of that entry."""
    prefix = name[:2]
    content = name[2:]
    if prefix == "f:":  # a field of an object
        if not isinstance(desired, Mapping) or desired.get(content) is None:
            return True
        return bool(inner) and _has_dropped_field(inner, desired[content])
    if prefix == "k:":  # an item of a list, identified by its keys
        item = _find(json.loads(content), desired)
        return item is None or _has_dropped_field(inner, item)
    if prefix == "v:":  # an item of a list, identified by its value
        return not isinstance(desired, Sequence) or json.loads(content) not in desired
    return False


def _find(keys: Mapping[str, Any], items: Any) -> Any:
    """The item of a list that the merge keys name; keys that the server has defaulted may be absent in it."""
    if not isinstance(items, Sequence) or isinstance(items, str):
        return None
    for item in items:
        if isinstance(item, Mapping) and all(item.get(key, value) == value for key, value in keys.items()):
            return item
    return None
