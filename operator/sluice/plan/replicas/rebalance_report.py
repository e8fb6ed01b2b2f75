"""The operator's answer to ``kubectl sluice rebalance --dry-run``, which is also the command's JSON output."""

from collections import Counter
from collections.abc import Mapping, Sequence
from datetime import datetime
from typing import Final

from pydantic import ConfigDict

from sluice.api.base import Model
from sluice.api.rebalance_request import BalanceBy
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.replicas.rebalance_types import BrokerLoad, RebalancePreview
from sluice.plan.replicas.replication_factor import Placement

ANSWER_KEY: Final = "answer.json"
"""The key of the `PreviewAnswer` in its ConfigMap."""
_MOST_TOPICS: Final = 100
"""The number of topics that a report lists, which keeps it below the size limit of a ConfigMap."""


def preview_name(cluster: str) -> str:
    """The name of the ConfigMap with the preview for a MessagingCluster."""
    return f"{cluster}-sluice-rebalance-preview"


class _ReportModel(Model):
    model_config = ConfigDict(extra="ignore")  # the operator may be newer than the command


class ReportedLoad(_ReportModel):
    """A broker's load, as in `BrokerLoad`. The rates are None if the traffic couldn't be measured."""

    stored_bytes: int
    disk_used_bytes: int | None = None
    replicas: int
    leaders: int
    produced_bytes_per_second: int | None = None
    written_bytes_per_second: int | None = None


class ReportedBroker(_ReportModel):
    """A broker before and after the rebalance."""

    id: int
    rack: str | None = None
    disk_bytes: int | None = None
    before: ReportedLoad
    after: ReportedLoad


class ReportedTopic(_ReportModel):
    """A topic of which partitions are moved."""

    name: str
    moves: int
    bytes_to_move: int


class RebalanceReport(_ReportModel):
    """The summary of a `RebalancePreview`.

    Attributes:
        excluded_topics: the number of topics that match an exclusion.
        topics: the topics with the most bytes to move, the largest first.
        seconds: None if the moves would never finish at ``bytes_per_second``.
        limits: sentences about what remains uneven.
        notes: sentences about the reliability of the plan.
    """

    by: BalanceBy
    excluded_topics: int
    measured_from: datetime | None = None
    measured_until: datetime | None = None
    brokers: Sequence[ReportedBroker]
    moves: int
    rack_repairs: int
    leader_changes: int
    bytes_to_move: int
    topics: Sequence[ReportedTopic]
    seconds: int | None = None
    bytes_per_second: int
    needed_bytes_per_second: int
    limits: Sequence[str]
    notes: Sequence[str]


class PreviewAnswer(_ReportModel):
    """One of three answers. With ``waiting``, the operator has accepted the request, and will answer again."""

    waiting: str | None = None
    error: str | None = None
    report: RebalanceReport | None = None


def list_brokers(preview: RebalancePreview, racks: Mapping[int, str], *, is_measured: bool) -> list[ReportedBroker]:
    """The brokers of a report, in the order of their ids."""

    def report(load: BrokerLoad) -> ReportedLoad:
        return ReportedLoad(
            stored_bytes=load.stored,
            disk_used_bytes=load.disk_used,
            replicas=load.replicas,
            leaders=load.leaders,
            produced_bytes_per_second=round(load.led) if is_measured else None,
            written_bytes_per_second=round(load.written) if is_measured else None,
        )

    return [
        ReportedBroker(
            id=id_,
            rack=racks.get(id_),
            disk_bytes=load.disk_size,
            before=report(load),
            after=report(preview.after[id_]),
        )
        for id_, load in sorted(preview.before.items())
    ]


def list_moved_topics(
    preview: RebalancePreview, before: Mapping[TopicPartition, Placement], sizes: Mapping[tuple[str, int], int]
) -> list[ReportedTopic]:
    """The topics of a report. ``before``: each partition's present replicas."""
    moves = Counter(name.topic for name in preview.moves)
    copied: Counter[str] = Counter()
    for name, replicas in preview.moves.items():
        copied[name.topic] += sizes.get(name, 0) * len(set(replicas) - set(before[name]))
    largest = sorted(moves, key=lambda topic: (-copied[topic], topic))[:_MOST_TOPICS]
    return [ReportedTopic(name=topic, moves=moves[topic], bytes_to_move=copied[topic]) for topic in largest]
