"""Find the numbers of fields and enum values that a new version of a Protobuf schema uses for something else.

Two neighbouring versions can be compatible while the new one misreads older records: a field is removed in one version,
and its number is given to another field in the next. So this check looks through all earlier versions.
"""

from collections.abc import Iterable, Iterator
from typing import TYPE_CHECKING, Any

from google.protobuf.descriptor_pb2 import DescriptorProto, EnumDescriptorProto

from sluice.schema.protobuf_names import find_enum_value, list_members

if TYPE_CHECKING:
    from sluice.schema.protobuf import ProtobufSchema


def find_reused_numbers(new: ProtobufSchema, earlier: Iterable[tuple[str, ProtobufSchema]]) -> list[str]:
    """A sentence for each number that is used again, or is no longer reserved. A field may return as it was.

    ``earlier``: versions with their names, from the one before ``new`` back to the first.
    """
    search = _ReuseSearch()
    for age, (name, version) in enumerate(earlier):
        for own, old in new.compare_types(version).pairs:
            search.compare(own, old, name, is_latest=age == 0)
    return list(search.found.values())


class _ReuseSearch:
    """The findings of comparing the new types with ever older versions, by the type's full name and the number."""

    def __init__(self) -> None:
        self.found: dict[tuple[str, int], str] = {}
        self._decided: set[tuple[str, int]] = set()
        """The numbers whose last earlier use was found. Older versions don't matter for them."""

    def compare(self, own: Any, old: Any, name: str, *, is_latest: bool) -> None:
        """Compare the numbers of the new message or enum ``own`` with ``old``, its form in the version ``name``.

        Versions are passed newest first, and ``is_latest`` is true for the first. A number that is reused or no longer
        reserved gets a sentence in ``found``. Only the most recent earlier use of a number counts.
        """
        reserved = _list_reserved(old)
        old_members = {member.number: member for member in list_members(old)}
        for member in list_members(own):
            key = (own.full_name, member.number)
            if key in self._decided:
                continue
            if member.number in old_members:
                self._decide(own, member, old_members[member.number], name, is_latest=is_latest)
            elif any(member.number in numbers for numbers in reserved):
                self.found.setdefault(key, f"{_describe_use(own, member)}, which {name} reserves")
        if is_latest:
            for number in _find_released(own, reserved):
                self.found[own.full_name, number] = f"{own.name} no longer reserves the number {number}, as {name} does"

    def _decide(self, own: Any, member: Any, previous: Any, name: str, *, is_latest: bool) -> None:
        """Judge a member by the ``previous`` member that had its number."""
        key = (own.full_name, member.number)
        self._decided.add(key)
        # A difference from the latest version is a rename, which the comparison of the two judges.
        if is_latest or _is_same_member(own, member, previous):
            self.found.pop(key, None)
            return
        other = "a field of another type" if previous.name == member.name else previous.name
        self.found[key] = f"{_describe_use(own, member)}, which {name} uses for {other}"


def _describe_use(own: Any, member: Any) -> str:
    return f"{own.name}.{member.name} has the number {member.number}"


def _is_same_member(own: Any, member: Any, previous: Any) -> bool:
    if hasattr(own, "values"):
        return bool(getattr(find_enum_value(own, previous), "number", None) == member.number)
    return (member.name, member.type, member.is_repeated) == (previous.name, previous.type, previous.is_repeated)


def _list_reserved(named_type: Any) -> list[range]:
    is_enum = hasattr(named_type, "values")
    source = EnumDescriptorProto() if is_enum else DescriptorProto()
    named_type.CopyToProto(source)
    # An enum's range includes its end, and a message's doesn't.
    return [range(numbers.start, numbers.end + is_enum) for numbers in source.reserved_range]


def _find_released(own: Any, previously_reserved: list[range]) -> Iterator[int]:
    """The first number of each range that ``own`` neither reserves nor uses."""
    taken = [*_list_reserved(own), *(range(member.number, member.number + 1) for member in list_members(own))]
    taken.sort(key=lambda numbers: numbers.start)
    for numbers in previously_reserved:
        free = numbers.start
        for other in taken:
            free = other.stop if free in other else free
        if free in numbers:
            yield free
