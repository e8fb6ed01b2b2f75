"""Messages for the condition of a DeletedTopic."""

from datetime import datetime, timedelta

from sluice.api.deleted_topic import AWAITS_NAMESPACE, Restoration
from sluice.api.objects import DeletedTopic, Key
from sluice.plan.hold.held_topics import describe_held_topic
from sluice.plan.text import format_count
from sluice.plan.times import format_time
from sluice.plan.window.countdown import deciding_minimum_retention
from sluice.plan.window.lookup import restore_command


def describe_countdown(until: datetime, now: datetime) -> str:
    """The time left, such as ``3d``, rounded down to a unit that fits twice, so that the status seldom changes."""
    for unit, length in (("d", timedelta(days=1)), ("h", timedelta(hours=1))):
        if (number := (until - now) // length) >= 2:
            return f"{number}{unit}"
    return f"{max(0, (until - now) // timedelta(minutes=1))}m"


def describe_open_window(window: DeletedTopic, until: datetime, unstopped: str) -> str:
    """The message for a topic in its window: its end, and the way to restore it.

    ``unstopped``: the reason that producers can still write.
    """
    spec, minimum = window.spec, deciding_minimum_retention(window)
    why = ""
    if minimum:
        why = f", because retention class {minimum.class_} guarantees that records are kept for {minimum.at_least}"
    producers = (
        f"Producers can still write, because {unstopped}; each new record restarts the deletion window"
        if unstopped
        else "Kafka rejects writes to the topic"
    )
    records = (
        f"Unless the topic is held, Kafka continues to delete old records, because its class has atMost: {spec.at_most}"
        if spec.at_most
        else "All records are kept"
    )
    if reset := describe_reset_settings(window):
        records = (
            f"Some {reset}. Sluice has turned off retention and compaction again. Stop the tool that changes these "
            "settings, such as Strimzi's Topic Operator, because each change also restarts the deletion window"
        )
    undo = restore_command(window)
    if AWAITS_NAMESPACE in window.annotations:
        undo = f"apply the Topic again, or run {undo}"
    return (
        f"topic {spec.topic_name} is kept until {format_time(until)}{why}, and Sluice then deletes it. {producers}. "
        f"{records}. The offsets of {format_count(window.status.groups or 0, 'group')} are saved. To undo the "
        f"deletion: {undo}"
    )


def describe_impossible_window(name: str, why: str) -> str:
    """The message of a deleted Topic whose implied deletion window Kafka doesn't allow."""
    return (
        f"topic {name} isn't deleted yet, because a topic with records gets a deletion window if Argo CD manages its "
        f"Topic, and Sluice can't start that window: {why}. Grant Sluice the ACLs for deletion windows. Alternatively, "
        "set spec.deletionWindow: 0s in this Topic to delete the topic now, or spec.deletionPolicy: Retain to keep it"
    )


def describe_reset_settings(window: DeletedTopic) -> str | None:
    """The warning for a topic whose settings somebody has changed during its window; None if nobody has."""
    found_at = window.status.settings_reset_at
    if found_at is None:
        return None
    return (
        f"records may be lost, because someone changed the settings of topic {window.spec.topic_name} during its "
        f"deletion window, which let Kafka delete or compact records (first found at {format_time(found_at)})"
    )


def describe_waiting_replay(window: DeletedTopic, *, has_begun: bool) -> str:
    """The message for a replay that writes to the window's topic."""
    message = (
        f"topic {window.spec.topic_name} is in its deletion window, so this replay can't write to it. The replay "
        f"{'continues' if has_begun else 'starts'} when the topic is restored ({restore_command(window)}). If the "
        "deletion is intended, cancel the replay"
    )
    if has_begun:
        message += (
            ". Its workers are stopped. Kafka keeps their positions for a limited time (offsets.retention.minutes: by"
            " default 90 days in clusters that Sluice runs, and 7 days elsewhere)"
        )
    return message


def describe_restarted_window(window: DeletedTopic, why: str) -> str:
    """The message for a deletion window whose countdown starts again."""
    return (
        f"the deletion window of topic {window.spec.topic_name} starts again, because {why}. If Kubernetes was"
        f" restored from a backup, the topic may be in use. To undo the deletion: {restore_command(window)}"
    )


def describe_held_window(window: DeletedTopic, hold: Key | None) -> str:
    """The message for a topic that a hold keeps after its window; ``hold`` is None if only Kafka shows it."""
    if hold is None:
        return f"{describe_held_topic(window.spec.topic_name, None)}. To undo the deletion: {restore_command(window)}"
    return (
        f"the deletion window of topic {window.spec.topic_name} is over, but {hold} keeps its records. Sluice deletes"
        f" the topic when its last hold ends. To undo the deletion: {restore_command(window)}"
    )


def describe_retained_topic(window: DeletedTopic, until: datetime) -> str:
    """The message that explains the DeletedTopic of a topic that stays in Kafka."""
    return (
        f"topic {window.spec.topic_name} remains unchanged in Kafka. Its retention class guarantees that its records "
        f"are kept until {format_time(until)}, and that guarantee also applies to the next Topic that manages the "
        "topic"
    )


def describe_restored_topic(window: DeletedTopic, restored: Restoration) -> str:
    """The message for a restored topic: the parts that are back, and those that are missing."""
    sentences = [
        f"topic {window.spec.topic_name} is restored as Topic {window.spec.former.namespace}/{restored.name}, with its"
        " records, its settings and the offsets of "
        f"{format_count((window.status.groups or 0) - len(restored.missed), 'group')}"
    ]
    if reset := describe_reset_settings(window):
        sentences.append(f"However, some {reset}")
    if restored.retention_ms is not None:
        sentences.append(
            f"No record expires before {format_time(restored.until)}, so that consumers can catch up. Then the"
            " topic's own retention applies again"
        )
    if restored.missed:
        others = format_count(len(restored.missed), "other group")
        sentences.append(f"The offsets of {others} couldn't be restored: see status.restored.missed")
    return ". ".join(sentences)
