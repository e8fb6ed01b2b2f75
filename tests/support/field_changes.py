"""Changes of one field at a time, for all fields of a model or a dataclass and of everything that it can contain.

The fields are found from the types, so a test that uses these changes also covers the fields that are added later.
"""

import dataclasses
from collections.abc import Iterator, Mapping, Sequence, Set
from datetime import UTC, datetime, timedelta
from enum import Enum
from functools import cache
from types import NoneType, UnionType
from typing import Annotated, Any, NamedTuple, Union, get_args, get_origin, get_type_hints

from pydantic import AwareDatetime, BaseModel

_SAMPLES: dict[Any, Any] = {
    str: "sample",
    Any: "sample",
    object: "sample",
    bytes: b"sample",
    bool: True,
    int: 7,
    float: 7.0,
    datetime: datetime(2026, 5, 1, tzinfo=UTC),
    AwareDatetime: datetime(2026, 5, 1, tzinfo=UTC),
}


class FieldChange(NamedTuple):
    """Two values that differ only in the field at ``path``, such as ``.select.headers[].name``."""

    path: str
    before: Any
    after: Any


def list_field_changes(value: Any, type_: Any = None, path: str = "") -> Iterator[FieldChange]:
    """Each way to change one field. A part that is unset or empty is filled in, and then changed field by field too."""
    type_ = _unwrap(type_ or type(value))
    if value is None:
        filled = _make_sample(type_)
        yield FieldChange(path, None, filled)
        yield from list_field_changes(filled, type_, path)
    elif fields := _find_fields(type_):
        for name, field_type in fields.items():
            for change in list_field_changes(getattr(value, name), field_type, f"{path}.{name}"):
                before = _replace(value, name, change.before)
                yield FieldChange(change.path, before, _replace(value, name, change.after))
    elif isinstance(value, Mapping):
        yield from _change_mapping(value or _make_sample(type_), type_, path)
    elif isinstance(value, list | tuple | Set):
        yield from _change_items(value or _make_sample(type_), type_, path)
    else:
        yield from (FieldChange(path, value, other) for other in _list_other_values(value))


def _change_mapping(value: Mapping[Any, Any], type_: Any, path: str) -> Iterator[FieldChange]:
    key_type, item_type = get_args(type_)
    key, item = next(iter(value.items()))
    others = {name: value[name] for name in value if name != key}
    yield FieldChange(path, value, others)
    for change in list_field_changes(key, key_type, f"{path}[key]"):
        yield FieldChange(change.path, {**others, change.before: item}, {**others, change.after: item})
    for change in list_field_changes(item, item_type, f"{path}[]"):
        yield FieldChange(change.path, {**others, key: change.before}, {**others, key: change.after})


def _change_items(value: Any, type_: Any, path: str) -> Iterator[FieldChange]:
    """Only the last item is changed, because that is the one that a shortened list would leave out."""
    make = type(value)
    *others, last = value
    yield FieldChange(path, value, make(others))
    for change in list_field_changes(last, get_args(type_)[0], f"{path}[]"):
        yield FieldChange(change.path, make([*others, change.before]), make([*others, change.after]))


def _list_other_values(value: Any) -> list[Any]:
    if isinstance(value, Enum):
        return [member for member in type(value) if member is not value]
    if isinstance(value, bool):
        return [not value]
    if isinstance(value, datetime):
        return [value + timedelta(milliseconds=1)]
    if isinstance(value, str):
        return [value + "x"]
    if isinstance(value, bytes):
        return [value + b"x"]
    return [value + 1]


def _make_sample(type_: Any) -> Any:
    """A value in which every field is set. It needn't be valid."""
    type_ = _unwrap(type_)
    origin = get_origin(type_)
    if origin is not None and issubclass(origin, Mapping):
        key_type, item_type = get_args(type_)
        return {_make_sample(key_type): _make_sample(item_type)}
    if origin is not None and issubclass(origin, Sequence | Set):
        make = origin if origin in (list, frozenset) else tuple
        return make([_make_sample(get_args(type_)[0])])
    if fields := _find_fields(type_):
        make = type_.model_construct if issubclass(type_, BaseModel) else type_
        return make(**{name: _make_sample(field_type) for name, field_type in fields.items()})
    return list(type_)[-1] if issubclass(type_, Enum) else _SAMPLES[type_]


def _unwrap(type_: Any) -> Any:
    """The type without its annotations, and without None as an alternative."""
    if get_origin(type_) is Annotated:
        return _unwrap(get_args(type_)[0])
    if get_origin(type_) in (Union, UnionType):
        return _unwrap(next(choice for choice in get_args(type_) if choice is not NoneType))
    return type_


@cache
def _find_fields(type_: Any) -> dict[str, Any]:
    if get_origin(type_) is not None:
        return {}
    if issubclass(type_, BaseModel):
        type_.model_rebuild()
        return {name: field.annotation for name, field in type_.model_fields.items()}
    if dataclasses.is_dataclass(type_):
        return {field.name: get_type_hints(type_)[field.name] for field in dataclasses.fields(type_)}
    return get_type_hints(type_) if hasattr(type_, "_fields") else {}


def _replace(value: Any, name: str, new: Any) -> Any:
    if isinstance(value, BaseModel):
        return value.model_copy(update={name: new})
    if dataclasses.is_dataclass(value):
        return dataclasses.replace(value, **{name: new})  # type: ignore[type-var]
    return value._replace(**{name: new})
