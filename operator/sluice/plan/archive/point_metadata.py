"""The metadata that a restore point has for its committed offsets."""

from sluice.plan.archive.commits import GroupMetadata, GroupOffsets


def select_point_metadata(
    offsets: GroupOffsets, surveyed: GroupOffsets, metadata: GroupMetadata | None
) -> GroupMetadata | None:
    """Return the metadata of committed offsets that a restore point stores, by group and partition.

    ``surveyed`` and ``metadata`` were read from Kafka together. Metadata is only kept where the point's ``offsets``
    equal the surveyed ones. With the metadata of a later moment, Kafka Streams would assume that it has emitted results
    that the restore point doesn't contain.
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
