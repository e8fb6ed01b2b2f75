"""The restore of a topic from its deletion window: its previous settings, and the time for consumers to catch up."""

from collections.abc import Iterable
from datetime import datetime, timedelta
from typing import Final

from sluice.api.cluster import MessagingClusterSpec
from sluice.api.deleted_topic import RESTORED_BY, Restoration
from sluice.api.former_setting import FormerSetting
from sluice.api.objects import DeletedTopic, Topic
from sluice.api.topic import RETENTION_MS
from sluice.api.topic_settings import LONGEST
from sluice.plan.times import truncate_to_ms
from sluice.plan.topic.record_lifetime import DeletionDelays
from sluice.plan.topic.retention_classes import class_of, with_class
from sluice.plan.window.lookup import promised_ms

_MS: Final = timedelta(milliseconds=1)
_SHORTEST_CATCH_UP: Final = timedelta(hours=1)
_LONGEST_CATCH_UP: Final = timedelta(days=7)
"""The limits of the time for which a restored topic loses no record to its ``retention.ms``."""


def plan_restore(window: DeletedTopic, topic: Topic, now: datetime, oldest_ms: int | None) -> Restoration:
    """Plan the restore of a topic from its deletion window, including a temporarily raised ``retention.ms``.

    The window has paused the topic's retention. With its previous ``retention.ms``, Kafka would immediately delete the
    records that have become too old since. So the value is raised until consumers have had time to catch up.
    ``oldest_ms`` is the timestamp of the topic's oldest record, or None if there is none to consider.
    """
    requester = topic.annotations.get(RESTORED_BY)
    without_raise = Restoration(
        name=topic.name, uid=topic.uid, by=requester, at=now, retention_ms=None, until=now + _SHORTEST_CATCH_UP
    )
    previous_ms = _find_previous_retention_ms(window)
    if previous_ms < 0:  # the window didn't lift a time limit
        return without_raise

    # Consumers get as long as the topic's previous retention, within limits.
    catch_up_ms = max(_SHORTEST_CATCH_UP // _MS, min(previous_ms, _LONGEST_CATCH_UP // _MS))
    paused_at = window.status.retention_paused_at or now
    paused_ms = max(0, (now - paused_at) // _MS)
    # A hold may have kept the oldest record for much longer than the previous retention and the pause together.
    oldest_age_ms = 0 if oldest_ms is None else truncate_to_ms(now) - oldest_ms
    raised_ms = max(previous_ms + paused_ms, oldest_age_ms) + catch_up_ms
    if raised_ms >= LONGEST:  # Kafka stores the setting in 64 bits
        return without_raise
    until = now + catch_up_ms * _MS
    return Restoration(name=topic.name, uid=topic.uid, by=requester, at=now, retention_ms=raised_ms, until=until)


def _find_previous_retention_ms(window: DeletedTopic) -> int:
    """The topic's ``retention.ms`` from before the window, or -1 if the window hasn't changed that setting."""
    for setting in window.status.settings:
        if setting.name == RETENTION_MS:
            return int(setting.value)
    return -1


def raised_retention_ms(own: FormerSetting, longer: int, topic: Topic, cluster: MessagingClusterSpec) -> int | None:
    """Return the ``retention.ms`` to set when a restore's catch-up time ends, or None to set the previous value.

    ``own`` is the setting from before the deletion window, and ``longer`` is the raised value of the restore. If the
    Topic now requests more than ``own``, going back to ``own`` first would let Kafka delete records before the Topic's
    value is applied. The result is never more than ``longer``.
    """
    class_ = class_of(topic.spec, cluster)
    spec = (topic if class_ is None else with_class(topic, class_, DeletionDelays())).spec
    try:
        retention_ms = int(spec.config.get(RETENTION_MS, ""))
    except ValueError:
        return None
    if retention_ms < 0:
        return longer
    retention_ms = max(retention_ms, promised_ms(topic))  # a lower one waits for confirmation
    return min(retention_ms, longer) if retention_ms > int(own.value) else None


def restored_settings(settings: Iterable[FormerSetting], retention_ms: int | None = None) -> dict[str, str | None]:
    """The changes that give a topic its previous settings back; ``retention_ms`` replaces its previous retention."""
    changes = {setting.name: setting.value if setting.overridden else None for setting in settings}
    return changes if retention_ms is None else {**changes, RETENTION_MS: str(retention_ms)}
