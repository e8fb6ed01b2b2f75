"""Compacts an archive's amendments without changing their effect, so that each night's Erasures don't add up."""

from collections.abc import Container, Iterable, Mapping, Sequence
from dataclasses import replace
from typing import Final, NamedTuple

from sluice.plan.archive.amendments import Amendments, ErasedKey, ReplacedKey
from sluice.plan.archive.commits import KeyId

_SHARE_WORTH_FORGETTING: Final = 0.25
_DAYS_WORTH_NOTING: Final = 8
"""A new operator reads the commits of each day again whose packs aren't noted as deleted."""


class ListedChunks(NamedTuple):
    """The key of a listing's chunks, and the last commit that has one of them."""

    key: KeyId
    last_commit: int


def has_expired(key: KeyId, first_days: Mapping[str, str]) -> bool:
    """Whether all chunks of a key have expired. ``first_days`` are those of each topic's unexpired chunks."""
    first = first_days.get(key.topic_id)
    return not first or key.day < first


def join_replacements(
    of_day: Sequence[ReplacedKey], listed: Mapping[str, ListedChunks | None], present: Container[KeyId]
) -> list[ReplacedKey]:
    """Shorten the chains in one day's key replacements, so that each old key leads directly to its newest chunks.

    A replacement records that the chunks of an encryption key were written again under another key, and its *listing*
    is the object that lists the new chunks. If key A was replaced by B, and B by C, then A gets the listing with C's
    chunks, and the replacement of B is dropped.

    ``listed`` describes each listing, with None for an empty one. Keys that are still ``present`` in the keyrings keep
    their replacements, because a hold needs them or they haven't been dropped yet.
    """
    joined: list[ReplacedKey] = []
    # For each key, the last commit that its first replacement covers.
    replaced_up_to: dict[KeyId, int] = {}
    for replacement in of_day:
        new_chunks = listed[replacement.listing]
        covered_commit = replaced_up_to.get(replacement.key, 0)
        replaced_up_to.setdefault(replacement.key, replacement.last_commit)
        if replacement.key in present:
            joined.append(replacement)
            continue
        # The replacement adds nothing if it has no chunks, or if another Job has already replaced the same chunks.
        if new_chunks is None or new_chunks.last_commit <= covered_commit:
            continue
        index = _find_previous_link(joined, replacement.key, listed)
        if index is not None and _may_lead_to(joined[index], new_chunks, present):
            joined[index] = replace(joined[index], listing=replacement.listing)
        else:
            joined.append(replacement)
    return joined


def _find_previous_link(
    replacements: Sequence[ReplacedKey], key: KeyId, listed: Mapping[str, ListedChunks | None]
) -> int | None:
    """Return the index of the replacement whose new chunks are encrypted with ``key``, if there is exactly one."""
    indexes = []
    for index, replacement in enumerate(replacements):
        new_chunks = listed[replacement.listing]
        if new_chunks is not None and new_chunks.key == key:
            indexes.append(index)
    return indexes[0] if len(indexes) == 1 else None


def _may_lead_to(earlier: ReplacedKey, newest_chunks: ListedChunks, present: Container[KeyId]) -> bool:
    """Whether the replacement of key A by B (``earlier``) may lead directly to the chunks that have replaced B's."""
    if earlier.key in present:
        return False
    # Chunks in later commits didn't come from A: the archive writer has used B too, so B needs its own replacement.
    return newest_chunks.last_commit <= earlier.last_commit


def list_last_dropped(amendments: Amendments, present: Container[KeyId]) -> list[ReplacedKey]:
    """Return short records of the dropped encryption keys for whose destruction Erasures have to wait.

    An Erasure replaces the keys that encrypt its records, and these are then dropped from the keyrings. It is complete
    once no previous keyring contains a key that was replaced for it or for an earlier Erasure. The keys of a topic and
    month are dropped in the order of their replacements, so each Erasure only has to watch the last such key.

    Each result is a *stub*: a replacement without a listing, which names only the earliest Erasure for which its key
    was replaced. Keys that are still ``present`` in the keyrings haven't been dropped, and get no stub.
    """
    number_by_uid = _number_erasures(amendments)  # an earlier Erasure has a lower number
    earliest_with_stub: dict[tuple[str, str], int] = {}
    stubs = []
    for replacement in reversed(amendments.replaced):
        key = replacement.key
        if key in present:
            continue
        erasure_numbers = [number_by_uid[uid] for uid in replacement.erasures if uid in number_by_uid]
        if not erasure_numbers:
            continue
        earliest = min(erasure_numbers)
        topic_and_month = (key.topic_id, key.day[:7])
        # The loop goes back in time. So if these Erasures already wait for a stub, its key is dropped after this one.
        if topic_and_month in earliest_with_stub and earliest_with_stub[topic_and_month] <= earliest:
            continue
        earliest_with_stub[topic_and_month] = earliest
        erasure_uid = amendments.erased[earliest].erasure
        stubs.append(ReplacedKey(key, listing="", last_commit=0, erasures=(erasure_uid,)))
    return stubs[::-1]


def list_awaited(amendments: Amendments) -> set[int]:
    """Return the indexes of the erased keys whose Erasures may still wait for an encryption key to be destroyed.

    An Erasure waits for the encryption keys of its topic that were replaced for it or for an earlier Erasure.
    """
    numbers, earliest_by_topic = _number_erasures(amendments), dict[str, int]()
    for replacement in amendments.replaced:
        for number in (numbers[uid] for uid in replacement.erasures if uid in numbers):
            earliest_by_topic[replacement.key.topic_id] = min(
                number, earliest_by_topic.get(replacement.key.topic_id, number)
            )
    return {
        number
        for number, key in enumerate(amendments.erased)
        if any(earliest_by_topic.get(place.topic_id, number + 1) <= number for place in key.ends)
    }


def forget_erased_keys(erased: Sequence[ErasedKey], numbers: Iterable[int]) -> tuple[ErasedKey, ...]:
    """The erased keys, of which these hide nothing any more. They keep their places, since statuses count them."""
    forgotten = {number: ErasedKey(erased[number].erasure, b"", b"", {}) for number in numbers}
    return tuple(forgotten.get(number, key) for number, key in enumerate(erased))


def is_worth_storing(before: Amendments, after: Amendments, first_days: Mapping[str, str]) -> bool:
    """Return whether the shortened amendments ``after`` save enough to be stored in place of ``before``.

    Storing them takes up to 64 amendments. That is worthwhile if the listings that readers need have changed, if a
    quarter of the entries is gone, or if enough further replacements are marked as having their packs deleted.
    ``first_days`` contains the first day of each topic that hasn't expired.
    """

    def list_read(total: Amendments) -> set[str]:
        return {
            replacement.listing
            for replacement in total.replaced
            if replacement.listing and not has_expired(replacement.key, first_days)
        }

    def count(total: Amendments) -> int:
        return len(total.replaced) + sum(bool(key.ends) for key in total.erased)

    newly_deleted = sum(replacement.are_packs_deleted for replacement in after.replaced) - sum(
        r.are_packs_deleted for r in before.replaced
    )
    is_shorter = count(before) - count(after) >= max(1, _SHARE_WORTH_FORGETTING * count(before))
    return list_read(before) != list_read(after) or is_shorter or newly_deleted >= _DAYS_WORTH_NOTING


def _number_erasures(amendments: Amendments) -> dict[str, int]:
    """The first place of each Erasure among the erased keys."""
    return {key.erasure: number for number, key in reversed(list(enumerate(amendments.erased)))}
