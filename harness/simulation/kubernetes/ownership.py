"""Ownership of fields, as ``managedFields`` shows it, and server-side apply.

A path is a tuple of the steps that ``fieldsV1`` has. The owners of an object map each manager to its paths.
"""

from collections import deque
from functools import lru_cache
from typing import NamedTuple

from harness.simulation.kubernetes.errors import ApiError
from harness.simulation.kubernetes.schema import ANY
from harness.simulation.kubernetes.values import is_same

_ABSENT = object()
_METADATA = ("f:metadata",)
_SYSTEM = ("name", "namespace", "creationTimestamp", "uid", "generation", "resourceVersion")
_UNOWNED = {("f:apiVersion",), ("f:kind",), _METADATA, *((*_METADATA, f"f:{name}") for name in _SYSTEM)}


class FieldManager(NamedTuple):
    operation: str
    name: str
    subresource: str = ""


class OwnedFields(NamedTuple):
    paths: frozenset
    time: str


def record_update(schema, owners, old, new, manager, time):
    """The owners after a write that is no apply: the manager takes whatever it changes."""
    changed, removed = _compare_objects(schema, old, new)
    if not changed and not removed:
        return owners
    own = owners.get(manager)
    result = _take_away(owners, changed | removed)
    if changed:
        result[manager] = OwnedFields(frozenset(changed) if own is None else (own.paths - removed) | changed, time)
    return result


def apply_fields(schema, owners, old, applied, manager, time, *, force, emptied):
    """The object and its owners after a server-side apply. Adds the paths that lose their last part to ``emptied``."""
    if old and not owners:
        owners = record_update(schema, {}, {}, old, FieldManager("Update", "before-first-apply"), time)
    paths = set()
    _list_applied(schema, applied, (), paths)
    paths -= _UNOWNED
    new = _merge(schema, old, applied)
    own = owners.get(manager)
    others = {other: fields for other, fields in owners.items() if other != manager}
    if own is not None and not own.paths <= paths:
        kept = _add_parents(paths.union(*(fields.paths for fields in others.values())))
        new = _remove(schema, new, (), _add_parents(own.paths) - kept - _UNOWNED, emptied)
    changed, removed = _compare_objects(schema, old, new)
    if not force:
        _refuse_conflicts(others, changed)
    result = _take_away(others, changed | removed)
    if paths:
        result[manager] = OwnedFields(frozenset(paths), time if own is None or not is_same(old, new) else own.time)
    return new, result


def has_same_paths(left, right):
    """Whether two sets of owners differ in times at most."""
    return left is right or (left.keys() == right.keys() and all(left[one].paths == right[one].paths for one in left))


def write_managed_fields(owners, api_version):
    entries = []
    for manager, fields in sorted(owners.items(), key=lambda item: (item[0].operation, item[1].time, item[0])):
        entry = {"manager": manager.name, "operation": manager.operation, "apiVersion": api_version}
        entry |= {"time": fields.time, "fieldsType": "FieldsV1", "fieldsV1": _write_tree(fields.paths)}
        if manager.subresource:
            entry["subresource"] = manager.subresource
        entries.append(entry)
    return entries


@lru_cache(maxsize=4096)
def _write_tree(paths):
    tree = {}
    for path in sorted(paths, key=len, reverse=True):
        node = tree
        for step in path:
            node = node.setdefault(step, {})
        if node:
            node["."] = {}
    return tree


def _take_away(owners, paths):
    result = {}
    for manager, fields in owners.items():
        if fields.paths.isdisjoint(paths):
            result[manager] = fields
        elif rest := fields.paths - paths:
            result[manager] = OwnedFields(rest, fields.time)
    return result


def _refuse_conflicts(others, changed):
    causes = [
        {
            "reason": "FieldManagerConflict",
            "message": f'conflict with "{manager.name}"',
            "field": "".join(f".{step[2:]}" if step[0] == "f" else f"[{step[2:]}]" for step in path),
        }
        for manager, fields in others.items()
        for path in sorted(fields.paths & changed)
    ]
    if causes:
        text = ", ".join(f"{cause['message']}: {cause['field']}" for cause in causes)
        count = f"{len(causes)} conflict{'s' if len(causes) > 1 else ''}"
        raise ApiError(409, "Conflict", f"Apply failed with {count}: {text}", causes)


def _split(schema, value):
    """The parts of a value that can have owners of their own, by step; None if it is owned as a whole."""
    if type(value) is dict and not schema.is_atomic:
        return {f"f:{name}": inner for name, inner in value.items()}
    if type(value) is list and schema.is_unordered:
        return {schema.identify(item): item for item in value}
    return None


def _descend(schema, step):
    return schema.find_field(step[2:]) if step[0] == "f" else schema.items or ANY


def _compare_objects(schema, old, new):
    changed, removed = set(), set()
    _compare(schema, old, new, (), changed, removed)
    return changed - _UNOWNED, removed - _UNOWNED


def _compare(schema, old, new, path, changed, removed):
    if is_same(old, new):
        return
    before, after = _split(schema, old), _split(schema, new)
    if before is None or after is None:
        changed.add(path)
    before, after = before or {}, after or {}
    for step, inner in after.items():
        previous = before.get(step, _ABSENT)
        if previous is _ABSENT:
            _list_all(_descend(schema, step), inner, (*path, step), changed)
        elif previous is not inner:
            _compare(_descend(schema, step), previous, inner, (*path, step), changed, removed)
    for step in before.keys() - after.keys():
        _list_all(_descend(schema, step), before[step], (*path, step), removed)


def _list_all(schema, value, path, paths):
    paths.add(path)
    if type(value) in (dict, list):
        for step, inner in (_split(schema, value) or {}).items():
            _list_all(_descend(schema, step), inner, (*path, step), paths)


def _list_applied(schema, value, path, paths):
    parts = _split(schema, value)
    if parts is None or value == {}:
        paths.add(path)
        return
    for step, inner in parts.items():
        if type(inner) not in (dict, list):
            paths.add((*path, step))
            continue
        if step[0] != "f" or not schema.declares(step[2:]):
            paths.add((*path, step))
        _list_applied(_descend(schema, step), inner, (*path, step), paths)


def _add_parents(paths):
    return {
        path[:end] for path in paths for end in range(1, len(path) + 1) if end == len(path) or path[end - 1][0] == "f"
    }


def _merge(schema, old, applied):
    if applied is None and _split(schema, old):
        return old
    if type(old) is not type(applied):
        return applied
    if type(old) is dict and not schema.is_atomic:
        merged = {name: _merge(schema.find_field(name), old.get(name), inner) for name, inner in applied.items()}
        return old | merged
    if type(old) is not list or not schema.is_unordered:
        return applied
    # Applied items come in their order. The others stay in front of the applied item that they were in front of.
    before, wanted = _split(schema, old), _split(schema, applied)
    waiting, shared, result = deque(before), deque(step for step in wanted if step in before), []
    for step, item in wanted.items():
        while waiting and (waiting[0] not in wanted or (shared and waiting[0] != shared[0])):
            if (passed := waiting.popleft()) not in wanted:
                result.append(before[passed])
        result.append(_merge(schema.items or ANY, before.get(step), item))
        if shared and step == shared[0]:
            shared.popleft()
            if waiting and waiting[0] == step:
                waiting.popleft()
    return result + [before[step] for step in waiting if step not in wanted]


def _remove(schema, value, path, paths, emptied):
    parts = _split(schema, value)
    if not parts:
        return value
    rest = {
        step: _remove(_descend(schema, step), inner, (*path, step), paths, emptied)
        for step, inner in parts.items()
        if (*path, step) not in paths
    }
    if not rest and "default" not in schema.source:
        emptied.append(".".join(step[2:] for step in path))
    return list(rest.values()) if type(value) is list else {step[2:]: inner for step, inner in rest.items()}
