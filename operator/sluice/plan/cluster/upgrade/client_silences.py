"""Finds *silences*: offsets that grew in every sample before a broker was upgraded, and have stopped since.

Only a complete stop counts. A producer without keys spreads its records so unevenly that a ratio of growth means
nothing in a minute.
"""

from collections.abc import Collection, Iterable, Sequence
from typing import Final, NamedTuple

from sluice.plan.cluster.upgrade.client_samples import ClientSample, WatchedOffset, count_sampled_seconds, select_latest
from sluice.plan.text import join_some, name_items

_GROUP_SECONDS: Final = 45
"""A healthy group can commit nothing for this long, while it waits for the session of a dead member to expire."""


class ClientSilence(NamedTuple):
    """The silent offsets of one topic or group.

    ``local``: an upgraded broker's partitions are silent, while all those on unchanged brokers still grow.
    """

    noun: str
    name: str
    offsets: Sequence[WatchedOffset]
    local: bool


def find_silences(
    samples: Sequence[ClientSample], steady: Iterable[WatchedOffset], upgraded: Collection[int], *, is_hasty: bool
) -> list[ClientSilence]:
    """The topics and groups with ``steady`` offsets that haven't grown in the samples.

    An offset that the latest sample doesn't contain isn't silent: its topic or group may have been deleted.
    """
    by_subject: dict[tuple[str, str], list[WatchedOffset]] = {}
    for offset in sorted(steady):
        if offset in samples[-1].offsets:
            by_subject.setdefault(offset.subject, []).append(offset)
    silences = []
    for (noun, name), offsets in by_subject.items():
        if silent := [offset for offset in offsets if _is_silent(samples, offset, 0 if is_hasty else _GROUP_SECONDS)]:
            silences.append(ClientSilence(noun, name, silent, _is_local(samples, offsets, silent, upgraded)))
    return silences


def has_grown(samples: Sequence[ClientSample], offset: WatchedOffset) -> bool:
    """Whether an offset has changed at all in the samples."""
    return len({sample.offsets[offset] for sample in samples if offset in sample.offsets}) > 1


def describe_silences(silences: Sequence[ClientSilence]) -> list[str]:
    """A message on the partitions that receive no records, and one on the groups that commit nothing."""
    messages = []
    if places := [str(offset.place) for one in silences for offset in one.offsets if not offset.group]:
        topics = name_items("topic", [one.name for one in silences if one.noun == "topic"])
        messages.append(f"records have stopped arriving in {topics} ({join_some(places)})")
    if groups := [one.name for one in silences if one.noun == "group"]:
        places = sorted({str(offset.place) for one in silences for offset in one.offsets if offset.group})
        messages.append(f"{name_items('group', groups, 'have')} stopped committing offsets ({join_some(places)})")
    return messages


def _is_silent(samples: Sequence[ClientSample], offset: WatchedOffset, group_seconds: int) -> bool:
    # The first sample can fall into an election, and then doesn't contain the offset.
    known = [sample for sample in samples if offset in sample.offsets]
    seconds = count_sampled_seconds(known)
    if len(known) < 2 or seconds < count_sampled_seconds(samples) / 2 or has_grown(known, offset):
        return False
    if not offset.group:
        return True
    # A group has to commit only while records wait. The last offset can be a transaction's marker, which none reads.
    then = select_latest(known, group_seconds)[0]
    waiting = then.offsets.get(WatchedOffset(offset.place), 0) - then.offsets[offset]
    return seconds >= group_seconds and waiting > 1


def _is_local(
    samples: Sequence[ClientSample],
    offsets: Sequence[WatchedOffset],
    silent: Collection[WatchedOffset],
    upgraded: Collection[int],
) -> bool:
    """Whether none of a subject's ``offsets`` grows on some upgraded broker, while unchanged brokers are unaffected."""
    leaders = {offset: samples[-1].leaders.get(offset.place) for offset in offsets}
    elsewhere = [offset for offset in offsets if leaders[offset] not in upgraded]
    serving = {leaders[offset] for offset in offsets if has_grown(samples, offset)}
    is_well_elsewhere = any(has_grown(samples, one) for one in elsewhere) and all(
        one not in silent for one in elsewhere
    )
    return is_well_elsewhere and any(leaders[offset] not in serving for offset in silent)
