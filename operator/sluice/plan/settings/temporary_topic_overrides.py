"""The temporary settings that holds, deletion windows and Erasures give a topic, and the settings that they replace.

Whoever decides something by ``cleanup.policy``, ``retention.*`` or the compaction lags asks here. Kafka's values say
only what Kafka does today.
"""

import dataclasses
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass, field
from typing import Final

from sluice.api.body import Body
from sluice.api.former_setting import FormerSetting
from sluice.api.objects import Key
from sluice.api.reasons import Reason
from sluice.api.topic import CLEANUP_POLICY, RETENTION_KEYS, RETENTION_MS
from sluice.plan.erasure.compaction_settings import LOWERED, lowered_topics
from sluice.plan.hold.held_topics import FIND_HOLD, LOCKED, UNKNOWN_HOLD, TopicHold, held_topics
from sluice.plan.kafka_types import ConfigValue, TopicDescription
from sluice.plan.topic.record_lifetime import MIN_LAG
from sluice.plan.window.lookup import DeletionWindows, is_open, own_retention

Config = Mapping[str, ConfigValue]
OwnSettings = Callable[[TopicDescription, Config], Config]
"""A function from a topic and its config in Kafka to that config without temporary overrides."""


@dataclass(frozen=True)
class Override:
    """Temporary changes that a RetentionHold, DeletedTopic or Erasure has made to a topic's config.

    Attributes:
        owner: the object; None if only Kafka shows that there is one.
        previous: the values that the topic gets back.
        locked: prefixes of the keys whose changes wait for the override's end.
        reason: the condition's reason for a Topic whose change waits.
        why: the end of that condition's message.
    """

    owner: Key | None
    previous: Config = field(default_factory=dict)
    locked: tuple[str, ...] = ()
    reason: Reason = Reason.PROGRESSING
    why: str = ""


OF_UNKNOWN_HOLD: Final = Override(None, locked=LOCKED, reason=Reason.HELD, why=f"{UNKNOWN_HOLD}. {FIND_HOLD}")
OF_PRIMARY_HOLD: Final = Override(
    None,
    locked=LOCKED,
    reason=Reason.HELD,
    why="the audit log records a hold on the topic, although no RetentionHold of this cluster lists the topic. Apply"
    " the previous primary's RetentionHold here with the same name, and release it when it is no longer needed",
)


class Overrides:
    """The temporary config overrides of all topics, read from all RetentionHolds, DeletedTopics and Erasures."""

    def __init__(self, holds: Iterable[Body] = (), windows: Iterable[Body] = (), erasures: Iterable[Body] = ()) -> None:
        self.holds, self.windows, self._lowered = held_topics(holds), DeletionWindows(windows), lowered_topics(erasures)

    def of(self, cluster: Key, name: str, topic_id: str, config: Config) -> list[Override]:
        """The temporary overrides of a topic that has ``config`` in Kafka: its hold, deletion windows and erasure.

        Overrides lie on top of each other, and the list goes from top to bottom. So if two of them change the same key,
        the later one remembers the topic's own value.
        """
        overrides = []
        # A hold shares no key with the others. It is first, so that a Topic names what lasts longest.
        if (held := self.holds.find(cluster, name, topic_id)) is not None:
            why = f"{held.by} keeps its records. Sluice applies the change when the topic's last hold ends"
            previous = {CLEANUP_POLICY: held.policy} if held.policy else {}
            overrides.append(Override(held.by, previous, _find_locked(held, config), Reason.HELD, why))
        # The latest window is on top: it may have opened while consumers caught up after an earlier one.
        for window in reversed(self.windows.of(cluster, name, topic_id)):
            if window.spec.topic_id not in ("", topic_id):
                continue
            if is_open(window):
                overrides.append(Override(window.key, _by_name(window.status.settings)))
            # After a topic is restored from its window, it keeps a longer retention until consumers have caught up.
            elif (own := own_retention(window, config.get(RETENTION_MS))) is not None:
                overrides.append(Override(window.key, _by_name([own])))
        # An erasure is last: none begins in a window, but a window may open during one.
        if (lowered := self._lowered.get(topic_id)) is not None:
            why = f"{lowered.by} is compacting the topic. Sluice applies the change afterwards"
            overrides.append(Override(lowered.by, lowered.previous, tuple(LOWERED), Reason.PROGRESSING, why))
        return overrides

    def own(self, cluster: Key, topic: TopicDescription, config: Config) -> dict[str, ConfigValue]:
        """The config that the topic gets back when its overrides end; ``config`` is its present one in Kafka."""
        return own_settings(config, self.of(cluster, topic.name, topic.id, config))


def own_settings(config: Config, overrides: Iterable[Override]) -> dict[str, ConfigValue]:
    """The settings of ``config`` that a topic has when all its overrides have ended.

    A key that goes back to the cluster's default gets the present default, if that is known.
    """
    own = dict(config)
    for override in overrides:
        for key in override.previous.keys() & own.keys():
            previous, default = override.previous[key], own[key].default
            value = previous.value if previous.overridden or default is None else default
            own[key] = dataclasses.replace(own[key], value=value, overridden=previous.overridden)
    return own


def overridden_keys(kind: str, overrides: Iterable[Override]) -> set[str]:
    """The topic config keys that the overriding objects of this kind will restore."""
    return {key for o in overrides if o.owner is not None and o.owner.kind == kind for key in o.previous}


def _find_locked(hold: TopicHold, config: Config) -> tuple[str, ...]:
    """The keys that wait for a hold.

    A hold from a backup may remember another policy than the one that is in force. Until the hold has emptied that one,
    it is open which of them the topic gets back, and so what any limit deletes.
    """
    in_force = config[CLEANUP_POLICY].value if CLEANUP_POLICY in config else None
    is_open_question = in_force and hold.policy is not None and in_force != hold.policy.value
    return (*LOCKED, *sorted(RETENTION_KEYS), MIN_LAG) if is_open_question else LOCKED


def _by_name(settings: Iterable[FormerSetting]) -> Config:
    return {setting.name: ConfigValue(setting.value, setting.overridden) for setting in settings}
