"""Caches the topics and members of a cluster's groups. They seldom change, so each scan refreshes only a part."""

import math
from collections.abc import Collection, Iterable, Mapping
from typing import Final

from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.errors import KafkaError
from sluice.plan.group.members import CLASSIC, CONSUMER, DEAD, NO_GROUP, Membership
from sluice.plan.kafka_types import TopicDescription

DUE_SECONDS: Final = (55.0, 40.0, 25.0, 10.0)
"""Ages at which the oldest to fourth-oldest data call for a refresh, so that each is read once a minute."""
OLDEST_SECONDS: Final = 70.0
"""Age from which topics or members are read out of turn, as after scans that failed."""
_TOPICS: Final = "topics"
_OTHERS: Final = "others"
_PROTOCOLS: Final = (CLASSIC, CONSUMER, _OTHERS)
"""Each has a request of its own."""


class ScanCache:
    """The last known topics and memberships of one cluster.

    Attributes:
        topics: the topics that exist.
        topic_errors: the topics that Kafka refused to describe.
        memberships: by group id.
        membership_errors: the groups that Kafka didn't describe.
    """

    def __init__(self) -> None:
        self.topics: dict[str, TopicDescription] = {}
        self.topic_errors: dict[str, KafkaError] = {}
        self.memberships: dict[str, Membership] = {}
        self.membership_errors: dict[str, KafkaError] = {}
        self._read_at: dict[str, float] = {}

    async def read(self, admin: KafkaAdmin, topics: Collection[str], groups: Collection[str], now: float) -> None:
        """Describe these topics and groups in Kafka now, and cache the results."""
        await self.read_topics(admin, topics)
        await self._find(admin, groups, _PROTOCOLS)
        for subject in (_TOPICS, *_PROTOCOLS):
            self._read_at.setdefault(subject, now)

    async def take_turn(self, admin: KafkaAdmin, topics: Collection[str], groups: Collection[str], now: float) -> None:
        """Refresh the oldest cached data, if any is due: the topics, or the members of the groups of one protocol."""
        subjects = {_TOPICS: topics} | {protocol: self._find_groups_using(protocol, groups) for protocol in _PROTOCOLS}
        ages = {subject: now - self._read_at.get(subject, -math.inf) for subject, names in subjects.items() if names}
        for subject in _choose_due(ages):
            if subject == _TOPICS:
                await self.read_topics(admin, topics)
            else:
                await self._read_protocol(admin, subject, subjects[subject])
            self._read_at[subject] = now
        # A subject without any topics or groups counts as fresh.
        self._read_at |= {name: now for name in subjects if name not in ages}

    async def read_topics(self, admin: KafkaAdmin, names: Collection[str]) -> None:
        """Describe these topics in Kafka now, and cache the results."""
        if not names:
            return
        answers = await admin.each_topic(sorted(names))
        self.forget(names, ())
        self.topics |= answers.found
        self.topic_errors |= answers.errors

    def forget(self, topics: Iterable[str], groups: Iterable[str]) -> None:
        """Remove these topics and groups from the cache."""
        for name in topics:
            self.topics.pop(name, None)
            self.topic_errors.pop(name, None)
        for name in groups:
            self.memberships.pop(name, None)
            self.membership_errors.pop(name, None)

    def _find_groups_using(self, protocol: str, groups: Iterable[str]) -> list[str]:
        """Groups that use a protocol, or may have begun to."""
        return [name for name in groups if _request_for(self.memberships.get(name, DEAD)) in (protocol, NO_GROUP)]

    async def _read_protocol(self, admin: KafkaAdmin, protocol: str, groups: Collection[str]) -> None:
        left = await self._ask(admin, groups, protocol)
        changed = [name for name in left if self.memberships.get(name) != DEAD]
        await self._find(admin, changed, [other for other in _PROTOCOLS if other != protocol])

    async def _find(self, admin: KafkaAdmin, groups: Collection[str], protocols: Iterable[str]) -> None:
        """Try one protocol after the other; groups that use none of them don't exist."""
        for protocol in protocols:
            groups = await self._ask(admin, groups, protocol) if groups else ()
        self.forget((), groups)
        self.memberships |= dict.fromkeys(groups, DEAD)

    async def _ask(self, admin: KafkaAdmin, groups: Collection[str], protocol: str) -> list[str]:
        """Read the groups that use a protocol; returns the others."""
        answers = await admin.each_membership(list(groups), protocol)
        self.forget((), [*answers.found, *answers.errors])
        self.memberships |= answers.found
        self.membership_errors |= answers.errors
        return [name for name in groups if name not in answers.found and name not in answers.errors]


def _request_for(membership: Membership) -> str:
    return membership.protocol if membership.protocol in (CLASSIC, CONSUMER, NO_GROUP) else _OTHERS


def _choose_due(ages: Mapping[str, float]) -> list[str]:
    """The data to read again now: nothing while all is fresh, and otherwise the oldest, and whatever is overdue."""
    oldest_first = sorted(ages, key=ages.__getitem__, reverse=True)
    if all(0 <= ages[subject] < due for subject, due in zip(oldest_first, DUE_SECONDS, strict=False)):
        return []
    overdue = [subject for subject in oldest_first[1:] if not 0 <= ages[subject] < OLDEST_SECONDS]
    return [oldest_first[0], *overdue]
