"""The metadata that a restore point has for its committed offsets."""

from __future__ import annotations

from sluice.plan.archive.commits import GroupMetadata, GroupOffsets


def select_point_metadata(
    offsets: GroupOffsets, surveyed: GroupOffsets, metadata: GroupMetadata | None
) -> GroupMetadata | None:
    """The part of one survey's ``metadata`` that was committed with a point's ``offsets``.

    An offset that isn't the ``surveyed`` one gets none. With the metadata of a later moment, Kafka Streams would take
    results for emitted that the restore point doesn't have.
    """
    if metadata is None:
        return None
    selected = {}
    for group, texts in metadata.items():
        chosen = offsets.get(group, {})
        kept = {place: text for place, text in texts.items() if chosen.get(place) == surveyed[group][place]}
        if kept:
            selected[group] = kept
    return selected
