"""Tells the standbys which of the topics that they keep are really gone, or are deliberately no longer archived."""

from collections.abc import Mapping

from sluice.engine.archive.step_values import ArchiveScan
from sluice.kafka.errors import KafkaError, KafkaRefusedError
from sluice.plan.kafka_types import NewTopic


async def confirm_removed_topics(scan: ArchiveScan, kept: Mapping[str, str]) -> tuple[str, ...]:
    """Return the ids of the topics that a standby may delete. ``kept`` maps the ids of the candidates to their names.

    A topic qualifies if the Archive no longer selects it, if another topic has its name, or if it was deleted. Kafka's
    list of topics also omits those that Sluice may not describe, so a deletion is confirmed by name. A topic that the
    Archive selects but has to leave out doesn't qualify, because nobody has asked for its removal.
    """
    selection = scan.selection
    admin = scan.admin
    still_in_kafka = kept.keys() & set(selection.all_ids)
    removed = {id_ for id_ in still_in_kafka if kept[id_] in selection.unselected}
    # `selection.names` is keyed by the ids of the archived topics.
    doubtful = {id_: name for id_, name in kept.items() if id_ not in removed and id_ not in selection.names}
    if not doubtful:
        return tuple(sorted(removed))
    doubtful_names = set(doubtful.values())
    described = await admin.each_topic(sorted(doubtful_names))
    absent = sorted(doubtful_names.difference(described.found, described.errors))
    # A broker's metadata can be incomplete, so the controller has to agree. This request creates nothing.
    creation_errors = await admin.create_topics([NewTopic(name, 1, 1, ()) for name in absent], validate_only=True)
    for topic_id, name in doubtful.items():
        is_replaced = name in described.found and described.found[name].id != topic_id
        if is_replaced or (name in creation_errors and not _may_exist(creation_errors[name])):
            removed.add(topic_id)
    return tuple(sorted(removed))


def _may_exist(error: KafkaError | None) -> bool:
    """Other rejections, as for a missing ``Create`` ACL, don't contradict the broker."""
    return error is not None and (error.code == "TOPIC_ALREADY_EXISTS" or not isinstance(error, KafkaRefusedError))
