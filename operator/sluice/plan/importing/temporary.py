"""Settings that erasures and deletion windows give a topic for a while: an import doesn't take them for its own."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping
from typing import Any

from sluice.api.objects import DeletedTopic, Key
from sluice.api.topic import RETENTION_MS
from sluice.plan.erasure.settings import LOWERED, Lowered, is_lowered, lowered_topics
from sluice.plan.importing.inventory import Inventory, TopicFacts
from sluice.plan.kafka_types import AclBinding, ConfigValue
from sluice.plan.topic.config import holds
from sluice.plan.window.keeping import is_lifted, stop_rule
from sluice.plan.window.windows import Windows, how_to_restore, open_one, own_retention

Body = Mapping[str, Any]


def with_own_settings(
    inventory: Inventory, cluster: Key, erasures: Iterable[Body], windows: Iterable[Body]
) -> Inventory:
    """The inventory with the settings that Erasures and DeletedTopics remember, and with deleted topics marked."""
    lowered, known = lowered_topics(erasures), Windows(windows)
    topics = {}
    for name, topic in inventory.topics.items():
        of_topic = [one for one in known.of(cluster, name, topic.id) if one.spec.topic_id in ("", topic.id)]
        topics[name] = _own(topic, lowered.get(topic.id), of_topic)
    return inventory.model_copy(update={"topics": topics})


def _own(topic: TopicFacts, lowered: Lowered | None, windows: Collection[DeletedTopic]) -> TopicFacts:
    if (window := open_one(windows)) is not None:
        return topic.model_copy(update={"restore_command": how_to_restore(window)})
    former = {key: (value, lowered.by) for key, value in lowered.former.items()} if lowered else {}
    for window in windows:
        if (own := own_retention(window, _values(topic).get(RETENTION_MS))) is not None:
            former[RETENTION_MS] = ConfigValue(own.value, own.overridden), window.key
    if not former:
        return topic
    config = {key: value for key, value in topic.config.items() if key not in former}
    config |= {key: own.value for key, (own, _) in former.items() if own.overridden}
    changed_by = {key: str(by) for key, (_, by) in former.items() if config.get(key) != topic.config.get(key)}
    return topic.model_copy(update={"config": dict(sorted(config.items())), "changed_by": changed_by})


def is_of_an_erasure(key: str, topic: TopicFacts) -> bool:
    """Whether a setting is still lowered: by an Erasure of another operator, for example."""
    config = _values(topic) if key in LOWERED else {}
    return is_lowered(config) and holds(LOWERED[key], config.get(key))


def as_in_a_window(name: str, topic: TopicFacts, acls: Collection[AclBinding]) -> list[str]:
    """Settings that are as in a deletion window, if the topic has a window's rule too. Users may have set both."""
    config = _values(topic) if stop_rule(name) in acls else {}
    return [key for key in config if is_lifted(key, config)]


def _values(topic: TopicFacts) -> dict[str, ConfigValue]:
    return {key: ConfigValue(value, overridden=True) for key, value in topic.config.items()}
