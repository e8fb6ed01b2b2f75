"""The copies of an erased key in the other clusters that share an archive: standbys, and new or previous primaries."""

from collections.abc import Sequence
from itertools import pairwise
from typing import Final

from sluice.api.erasure import Copy
from sluice.api.erasure_terms import CopyPlace
from sluice.plan.standby.handover import Handover, HandoverStage

_FOLLOWS: Final = (
    "if it is still following the archive, it removes the key automatically, by compacting the topic or by copying it"
    " again, unless the archive can't replace its copy. Sluice doesn't verify that here, so check the standby with"
    " kubectl sluice standby show"
)
_KEEPS_COPY: Final = (
    "a copy of the topic remains there, because the topic has left the archive without a confirmation from this"
    " cluster, or because this cluster has lost records of it. Run kubectl sluice standby show for the standby, and"
    " delete the topic there if it is still listed"
)
_OF_PREVIOUS_PRIMARY: Final = (
    "it stopped following the archive when the primary was replaced, so it may keep the key. Delete that cluster, if it"
    " still exists"
)
_WAS_PRIMARY: Final = (
    "that cluster was the primary before this one. If it still exists, erase the key there too, or delete it"
)


def name_new_primary(handover: Handover) -> str | None:
    """The standby that has replaced the primary of this agreement, in words; None if none has."""
    if handover.stage is not HandoverStage.PROMOTED or handover.request is None:
        return None
    return _name_cluster(handover.request.cluster, handover.request.kafka_id)


def describe_replacement(new_primary: str) -> str:
    """The reason why an erasure in a replaced primary isn't enough."""
    return (
        f"{new_primary} has replaced this cluster as the primary, and this erasure doesn't reach that cluster or its"
        " archived records. Erase the key in that cluster too"
    )


def list_standby_copies(handover: Handover, topic: str, *, is_hidden: bool = True) -> list[Copy]:
    """The standbys that an archive lists and that may still have the erased key, except one that was promoted.

    ``is_hidden`` is whether the archive hides the key. If it doesn't, a standby is listed only if it may have records
    that the archive doesn't: it has kept a copy that no longer follows, or another standby was promoted.
    """
    promoted = handover.request.kafka_id if handover.request and name_new_primary(handover) else None
    copies = []
    for kafka_id, name in sorted({**handover.dropped_standbys, **handover.standbys}.items()):
        is_kept = topic in handover.kept_topics.get(kafka_id, {}).values()
        if kafka_id != promoted and (is_hidden or is_kept or promoted is not None):
            why = _OF_PREVIOUS_PRIMARY if promoted is not None else _KEEPS_COPY if is_kept else _FOLLOWS
            copies.append(Copy(place=CopyPlace.STANDBY, where=f"standby {_name_cluster(name, kafka_id)}", why=why))
    return copies


def list_copies_left_behind(
    generations: Sequence[tuple[str, Handover]], topic: str, kafka_id: str | None
) -> list[Copy]:
    """The clusters that may keep an erased key because they stopped following the archive when its primary changed.

    Only the changes to or from the Kafka cluster ``kafka_id`` count. They leave behind the previous primary, and those
    of its standbys that had no role later. ``generations`` has the Kafka id and the handover of each primary, in order.
    """
    copies = []
    promoted = {handover.promoted for _, handover in generations}
    for number, ((primary, handover), (successor, _)) in enumerate(pairwise(generations), start=1):
        if successor == kafka_id and (handover.promoted or primary in promoted):
            copies.append(
                Copy(place=CopyPlace.TOPIC, where=f"topic {topic} of Kafka cluster {primary}", why=_WAS_PRIMARY)
            )
        if kafka_id in (primary, successor):
            with_later_role: set[str] = set()
            for later_primary, later_handover in generations[number:]:
                with_later_role.add(later_primary)
                with_later_role.update(later_handover.standbys)
            copies += [
                Copy(place=CopyPlace.STANDBY, where=f"standby {_name_cluster(name, standby)}", why=_OF_PREVIOUS_PRIMARY)
                for standby, name in sorted(handover.standbys.items())
                if standby not in with_later_role
            ]
    return copies


def _name_cluster(name: str, kafka_id: str) -> str:
    """The MessagingClusters of two regions often have the same name."""
    return f"MessagingCluster {name} (Kafka cluster {kafka_id})"
