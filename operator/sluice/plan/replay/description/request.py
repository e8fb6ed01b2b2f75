"""The parts of a spec that the descriptions of all modes share: clusters, bounds, partitions and confirmations."""

from collections.abc import Iterable, Iterator, Sequence
from datetime import datetime

from sluice.api.base import ClusterReference
from sluice.api.group_snapshots import GroupSnapshotAt
from sluice.api.replay_range import End, Start
from sluice.api.replay_rewind import RewindTo
from sluice.api.replay_spec import ReplayJobSpec
from sluice.plan.approval.plan_description import PlanFact
from sluice.plan.times import format_rfc3339, to_utc


def name_cluster(reference: ClusterReference) -> str:
    """A cluster's name, with its namespace if the reference has one."""
    if reference.namespace is None:
        return reference.name
    return f"{reference.namespace}/{reference.name}"


def describe_source_cluster(spec: ReplayJobSpec) -> PlanFact:
    """The cluster of a replay's source topics, or of a Rewind's group."""
    return PlanFact("Cluster", name_cluster(spec.cluster_ref), is_background=True)


def describe_allowed_repeats(spec: ReplayJobSpec) -> Iterator[PlanFact]:
    """The topics with ``delivery: AtMostOnce`` in which the replay may deliver records again."""
    if spec.allow_repeats_in:
        yield PlanFact("Repeats", f"allowed in {', '.join(spec.allow_repeats_in)}, in spite of delivery: AtMostOnce")


def describe_accepted_risks(spec: ReplayJobSpec) -> Iterator[PlanFact]:
    """The codes in ``spec.accept``, without which the replay might be refused."""
    if spec.accept:
        yield PlanFact("Accepted risks", ", ".join(spec.accept))


def describe_topic_ids(ids: Iterable[tuple[str, str | None]]) -> Iterator[PlanFact]:
    """The ids that tell the plan's topics from earlier or later topics of the same names, as far as they are known."""
    known = dict.fromkeys(f"{topic} {topic_id}" for topic, topic_id in ids if topic_id)
    if known:
        yield PlanFact("Topic ids", ", ".join(known), is_background=True)


def format_instant(time: datetime) -> str:
    """A time in UTC, with all its digits."""
    return format_rfc3339(to_utc(time))


def describe_bound(bound: Start | End | RewindTo) -> str:
    """The start or end of a range, or the goal of a Rewind, as it was requested."""
    if bound.offset is not None:
        return f"offset {bound.offset}"
    if bound.time is not None:
        return format_instant(bound.time)
    if bound.snapshot is not None:
        return f"snapshot {bound.snapshot}"
    if (snapshot := bound.snapshot_at) is not None:
        group = snapshot.group if isinstance(snapshot, GroupSnapshotAt) else "the group"
        return f"the last snapshot of {group} at or before {format_instant(snapshot.time)}"
    if bound.at is not None:
        return bound.at.value
    if isinstance(bound, RewindTo):
        return f"{bound.shift:+,} from the group's committed offset"
    return f"{bound.ago} before the plan"


def list_all_partitions(numbers: Sequence[int]) -> str:
    """``partition 2`` or ``partitions 0, 2``, without leaving any out."""
    noun = "partition" if len(numbers) == 1 else "partitions"
    return f"{noun} {', '.join(map(str, numbers))}"
