"""Match the names of enums' values between two schemas, of any format."""

import re
from collections.abc import Container, Iterable
from functools import lru_cache

from sluice.schema.tagged_values import EnumValue


def match_name(names: Iterable[str], own: tuple[str, Container[str]], other: tuple[str, Container[str]]) -> str | None:
    """Return the name in the ``other`` enum for a value of the enum ``own``, or None if there is none.

    ``names`` are the value's names in its own enum. Each enum is given as its name and the names of its values.
    Protobuf's style puts the enum's name in front of each value, so ``PAID`` and ``STATUS_PAID`` match, unless the
    matching name belongs to another value of ``own``.
    """
    own_enum, own_values = own
    other_enum, other_values = other
    names = list(names)
    for name in names:
        if name in other_values:
            return name
    for name in names:
        bare = name.removeprefix(_make_prefix(own_enum))
        for form in (bare, _make_prefix(other_enum) + bare):
            if form in other_values and form not in own_values:
                return form
    return None


def find_name(value: EnumValue, enum: str, names: Container[str]) -> str | None:
    """The one of an enum's ``names`` that stands for a value of another enum, or None."""
    if value.name is not None and value.name in names:
        return value.name
    return match_name(value.names, (value.enum, value.numbers), (enum, names))


@lru_cache(1024)
def _make_prefix(enum: str) -> str:
    return re.sub(r"(?<=[a-z0-9])(?=[A-Z])|(?<=[A-Z])(?=[A-Z][a-z])", "_", enum.rpartition(".")[2]).upper() + "_"
