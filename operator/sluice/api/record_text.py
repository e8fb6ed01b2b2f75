"""The type of all status fields that contain text from Kafka records.

Anybody who may read the object can read them, and they are deleted with it. The audit log, the ledger and the support
archive last longer or reach others, so they leave these fields out.
"""

from collections.abc import Iterator
from typing import Annotated, Any, Final, get_args

from sluice.api.base import Model


class _FromRecords:
    """Marks a string type as containing text from Kafka records."""


_MARK: Final = _FromRecords()
RecordText = Annotated[str, _MARK]
"""A text that comes out of a record: a key, a value, a header, or a part of one."""


def record_texts(model: type[Model]) -> frozenset[str]:
    """The YAML names of a model's fields that contain text from Kafka records: keys, values or headers."""
    fields = model.model_fields.items()
    # Pydantic moves the mark of a required field from its annotation to its metadata.
    return frozenset(
        field.alias or name for name, field in fields if _MARK in field.metadata or any(_find_marks(field.annotation))
    )


def nested_record_texts(model: type[Model]) -> dict[str, frozenset[str]]:
    """Map each nested field whose model has text from Kafka records to the names of these text fields."""
    by_field: dict[str, frozenset[str]] = {}
    for name, field in model.model_fields.items():
        for inner in _models(field.annotation):
            if texts := record_texts(inner):
                by_field[field.alias or name] = texts
            by_field |= nested_record_texts(inner)
    return by_field


def _find_marks(annotation: Any) -> Iterator[bool]:
    yield _MARK in getattr(annotation, "__metadata__", ())
    for part in get_args(annotation):
        yield from _find_marks(part)


def _models(annotation: Any) -> Iterator[type[Model]]:
    if isinstance(annotation, type) and issubclass(annotation, Model):
        yield annotation
    for part in get_args(annotation):
        yield from _models(part)
