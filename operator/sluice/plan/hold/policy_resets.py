"""Resets of a held topic's ``cleanup.policy`` by somebody other than Sluice, after which records may be lost.

Compaction changes neither a topic's id nor its first offsets, so the reset itself is the only evidence.
"""

from collections.abc import Iterable, Mapping
from datetime import datetime

from sluice.api.objects import RetentionHold
from sluice.plan.hold.release import find_hold_end
from sluice.plan.hold.steps import HoldFacts, has_empty_policy
from sluice.plan.restored_topics import RestoredTopics


def list_reset_topics(hold: RetentionHold, facts: HoldFacts, now: datetime) -> list[str]:
    """The topics of a hold in force whose ``cleanup.policy`` is no longer empty. All brokers must agree on ``facts``.

    A topic that was created again is left out, because the hold reports its deletion.
    """
    if hold.status.held_since is None or find_hold_end(hold, now) is not None:
        return []
    return [
        held.name
        for held in hold.status.topics
        if held.name in facts.topics
        and held.topic_id in (None, facts.topics[held.name].id)
        and not has_empty_policy(facts.config[held.name])
    ]


def is_newly_restored(hold: RetentionHold, name: str, topic_id: str, restored: RestoredTopics) -> bool:
    """Whether a topic is from an archive, and the hold hasn't been in force on it since.

    Such a topic has the policy of its restore point, which may be older than the hold. A hold drops its first offsets
    after a restore, and records them again when it is in force.
    """
    return name not in hold.status.first_offsets and bool(restored.previous_ids(topic_id))


def list_own_resets(hold: RetentionHold, resets: Mapping[str, datetime], ends: Iterable[datetime]) -> list[str]:
    """The topics among ``resets`` whose policy Sluice itself has put back.

    ``ends`` are the times at which the audit log records the end of a hold with this name. If one is later than the
    hold's start, the object is from a backup that is older than its release.
    """
    since = hold.status.held_since
    later_ends = [end for end in ends if since is not None and end >= since]
    return [name for name, found_at in resets.items() if any(end <= found_at for end in later_ends)]
