"""Warnings about metadata that groups had committed with their offsets, and that the new cluster doesn't have."""

from sluice.plan.archive.application_topics import list_applications
from sluice.plan.archive.commits import RestorePoint
from sluice.plan.text import name_items


def warn_of_dropped_metadata(point: RestorePoint, own_prefixes: tuple[str, ...]) -> list[str]:
    """The warnings for the groups of a restore point, apart from Sluice's, whose ids have the ``own_prefixes``."""
    warnings = []
    others = [group for group in point.other_metadata if not group.startswith(own_prefixes)]
    if others:
        warnings.append(
            f"{name_items('group', others, 'have')} committed metadata together with the offsets. Sluice doesn't copy"
            " that metadata, because it may refer to the old cluster's offsets. If the consumers track finished"
            " records there, they process these records again"
        )
    applications = [found.id for found in list_applications(point)] if point.streams_metadata is None else []
    if applications:
        warnings.append(
            "the committed offsets were saved by release 0.4.0 or earlier, without their metadata. The Kafka Streams"
            f" {name_items('application', applications)} may therefore emit final window results again, and accept"
            " records for windows that were closed"
        )
    return warnings
