"""Erasures that wait for missing or damaged objects, until these are put back or the user gives them up."""

from collections.abc import Collection, Iterable, Mapping, Sequence
from typing import Any, Final

from sluice.api.archive import ArchiveErasures, UnreadableForErasures
from sluice.plan.archive.amendments import ErasedKey
from sluice.plan.text import format_count

_MOST_DAMAGED: Final = 1000


def note_unreadable(reported: Mapping[str, Any] | None) -> UnreadableForErasures | None:
    """The status for what a Job has ``reported``."""
    if reported is None:
        return None
    message = f"Sluice can't read {format_count(reported['count'], 'object')}: {reported['error']}"
    return UnreadableForErasures(objects=reported["objects"], message=message)


def is_waiting_for_objects(numbers: Collection[int], state: ArchiveErasures | None) -> bool:
    """Whether the last Job has left any of these erased keys in the bucket, because it couldn't read an object."""
    if state is None or state.unreadable is None:
        return False
    return bool(set(numbers).intersection(state.held, state.damaged or ()))


def select_in_topics(
    erased: Sequence[ErasedKey], numbers: Iterable[int], topic_ids: Collection[str] | None
) -> set[int]:
    """Those of these erased keys that apply to any of the topics. None stands for all topics."""
    if topic_ids is None:
        return set(numbers)
    return {number for number in numbers if any(place.topic_id in topic_ids for place in erased[number].ends)}


def add_damaged(state: ArchiveErasures, numbers: Iterable[int]) -> list[int] | None:
    """The value of ``damaged`` with these erased keys."""
    return sorted({*(state.damaged or ()), *numbers})[-_MOST_DAMAGED:] or None


def describe_unreadable(unreadable: UnreadableForErasures) -> str:
    """The message that tells how the waiting Erasures can finish."""
    return (
        f"{unreadable.message}. Erasures in the affected topics can't finish, because the encryption keys of these"
        " objects may also decrypt erased records. Put the objects back, or verify the archive, so that Sluice copies"
        " the records again if Kafka still has them. To give up the records permanently instead, add"
        f" {', '.join(unreadable.objects)} to spec.allowMissing. Sluice tries again after each midnight UTC"
    )
