"""The data for the dashboard's page of a group: the result of ``group show``, the group's object and its topics."""

from dataclasses import dataclass
from datetime import UTC, datetime

from sluice.api.base import API_VERSION, ConditionType
from sluice.api.group_lag import LagReport, MembershipStatus, StuckPartition
from sluice.api.objects import Key, find_condition
from sluice.api.reasons import Reason
from sluice.browse.listings import describe_group_by_id
from sluice.browse.listings_sources import ListingSources
from sluice.browse.session import KafkaSession
from sluice.kube.client import Kube
from sluice.plan.browse.group_views import LetterCount, PassedLetters, name_letter_topic
from sluice.plan.browse.object_views import ObjectSummary, SourcedView, summarise_object


@dataclass(frozen=True, kw_only=True)
class GroupPage(SourcedView):
    """A group. ``lag_report`` is None if its offsets are unknown. Only the operator finds ``stuck`` partitions.

    ``waits_for_transaction``: open transactions are the reason that they are stuck, so no record should be skipped.
    ``passed_letters``: the offsets that the count in ``dead_letters`` leaves out, by which the page labels its rows.
    """

    object: ObjectSummary | None
    topics: tuple[str, ...]
    membership: MembershipStatus | None
    lag_report: LagReport | None
    stuck: tuple[StuckPartition, ...]
    waits_for_transaction: bool
    dead_letters: LetterCount | None
    passed_letters: tuple[PassedLetters, ...]
    dead_letter_reasons: tuple[str, ...]


async def read_group_page(
    kube: Kube, session: KafkaSession | None, namespace: str, cluster: Key, name: str
) -> GroupPage:
    """The page of the group that has this id in Kafka.

    Raises:
        BrowseError: it has no ConsumerGroup, and Kafka doesn't show it.
    """
    group = await describe_group_by_id(kube, session, namespace, cluster, name)
    body = await kube.get(API_VERSION, *group.resource.key) if group.resource else None
    topics = set(body["spec"]["topics"]) if body else set()
    if group.lag_report:
        topics.update(part.topic for part in group.lag_report.partitions)
    letters = name_letter_topic(body)
    letter_status = group.resource.status.dead_letters if group.resource else None
    stuck = find_condition(group.resource, ConditionType.STUCK) if group.resource else None
    return GroupPage(
        object=None if body is None else summarise_object(body, datetime.now(UTC)),
        topics=tuple(sorted(topics)),
        membership=group.membership,
        lag_report=group.lag_report,
        stuck=tuple(group.resource.status.stuck) if group.resource else (),
        waits_for_transaction=stuck is not None and stuck.reason == Reason.OPEN_TRANSACTION,
        dead_letters=None if letters is None else LetterCount(letters, group.waiting_letters),
        passed_letters=group.passed_letters,
        dead_letter_reasons=tuple(map(str, letter_status.reasons or ())) if letter_status else (),
        cluster=group.cluster,
        seen_by=group.seen_by,
        complete=group.complete,
        notes=group.notes,
    )


async def list_dead_letter_groups(kube: Kube, namespace: str, cluster: Key, topic: str) -> list[str]:
    """The ids of the groups whose ConsumerGroups have this dead-letter topic."""
    bodies = await ListingSources(kube, None, namespace, cluster).list_objects("ConsumerGroup")
    return sorted(name for name, body in bodies.items() if name_letter_topic(body) == topic)
