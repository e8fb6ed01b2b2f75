"""Drains that the annotation requests: which brokers are meant, which drains can't work, and how far each has come."""

from collections import Counter
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Final

from sluice.api.cluster_status import NodeStatus
from sluice.api.node_requests import DRAIN_ANNOTATION, DrainCause, DrainState, NodeDrain, parse_drain
from sluice.api.placement import Transfer
from sluice.plan.kafka_types import Reassignment, TopicDescription, TopicPartition
from sluice.plan.released_messages import is_released_rack_refusal, is_released_unchecked_drain
from sluice.plan.replicas.replica_surplus import describe_surplus, have_topic_objects
from sluice.plan.text import name_items

_NOTICEABLE: Final = 0.05
"""The share by which a broker's number of replicas has to change before the status is written for that alone."""
_UNCHECKED: Final = NodeDrain(
    state=DrainState.WAITING,
    cause=DrainCause.UNCHECKED,
    message="Sluice hasn't been able to read the broker's replicas from Kafka yet",
)


@dataclass(frozen=True)
class DrainRequests:
    """The drains of a cluster, as far as they are known before Kafka is asked.

    Attributes:
        requested: brokers of the spec that the annotation lists, without those that it listed before they were added.
        statuses: ``status.nodes[].drain`` by id, also of leaving brokers and of cordons that have to be lifted.
        notes: warnings about the annotation, for the Ready condition.
    """

    requested: frozenset[int] = frozenset()
    statuses: Mapping[int, NodeDrain] = field(default_factory=dict)
    notes: Sequence[str] = ()

    @property
    def accepted(self) -> frozenset[int]:
        """The requested drains that weren't refused when Kafka was last asked."""
        return frozenset(id_ for id_ in self.requested if self.statuses[id_].state is not DrainState.REFUSED)


def list_annotated_brokers(annotations: Mapping[str, str]) -> frozenset[int]:
    """The ids in the drain annotation; none if its value is invalid."""
    try:
        return parse_drain(annotations.get(DRAIN_ANNOTATION))
    except ValueError:
        return frozenset()


def warn_of_external_drain(annotations: Mapping[str, str]) -> list[str]:
    """A warning if an external cluster has the drain annotation."""
    if not annotations.get(DRAIN_ANNOTATION):
        return []
    return [f"the annotation {DRAIN_ANNOTATION} has no effect, because Sluice doesn't run this cluster's brokers"]


def read_drain_requests(
    annotations: Mapping[str, str], before: Sequence[NodeStatus], staying: Collection[int], leaving: Collection[int]
) -> DrainRequests:
    """Find the brokers that are to be drained.

    Args:
        before: ``status.nodes``; empty if the MessagingCluster is new, or was restored without its status.
        staying: brokers that the spec asks for.
        leaving: brokers that it no longer asks for.
    """
    nodes = {node.id: node for node in before}
    listed, notes = _read_listed_brokers(annotations, nodes, staying, leaving)
    listed_staying = listed.intersection(staying)
    # An id that was listed before its broker was added refers to an earlier broker, so it requests nothing.
    ignored = [id_ for id_ in sorted(listed_staying) if _is_left_from_removed_broker(id_, nodes)]
    requested = listed_staying.difference(ignored)

    # A cordoned broker keeps its drain status even without a request, because its cordon has to be lifted.
    statuses = {node.id: node.drain for node in before if node.drain and node.drain.cordoned and node.id in staying}
    for id_ in (*requested, *leaving):
        if (status := _choose_drain_status(nodes.get(id_), is_requested=id_ in requested)) is not None:
            statuses[id_] = status
    for id_ in ignored:
        message = _describe_ignored(id_)
        statuses[id_] = NodeDrain(state=DrainState.IGNORED, message=message)
        notes.append(message)
    return DrainRequests(requested, statuses, notes)


def _choose_drain_status(node: NodeStatus | None, *, is_requested: bool) -> NodeDrain | None:
    """The drain status of a broker that is to be drained or removed, until Kafka is asked; None if it gets none.

    A drain that already has a status keeps it. ``node`` is None if ``status.nodes`` doesn't list the broker.
    """
    if node is None:
        return _UNCHECKED
    if node.drain is not None and node.drain.state is not DrainState.IGNORED:
        return node.drain
    if is_requested or node.transfer is Transfer.DRAINING:
        return _UNCHECKED
    return None


def _read_listed_brokers(
    annotations: Mapping[str, str], known: Mapping[int, NodeStatus], staying: Collection[int], leaving: Collection[int]
) -> tuple[frozenset[int], list[str]]:
    """The ids in the drain annotation, and notes on its mistakes."""
    try:
        listed = parse_drain(annotations.get(DRAIN_ANNOTATION))
    except ValueError as error:  # a typing error must not move the replicas back
        listed = frozenset(id_ for id_ in staying if id_ in known and _was_listed(known[id_]))
        return listed, [f"{error}. Until you correct it, Sluice starts and ends no drains"]
    unknown = [str(id_) for id_ in sorted(listed - {*staying, *leaving})]
    if not unknown:
        return listed, []
    note = (
        f"the annotation {DRAIN_ANNOTATION} lists {name_items('id', unknown)}, but the cluster has no such broker. "
        f"Remove {'it' if len(unknown) == 1 else 'them'} from the annotation"
    )
    return listed, [note]


def _is_left_from_removed_broker(id_: int, known: Mapping[int, NodeStatus]) -> bool:
    """Whether an id was in the annotation before its broker was added. Nobody adds a broker to keep it empty."""
    if id_ not in known:
        return bool(known)
    drain = known[id_].drain
    return drain is not None and drain.state is DrainState.IGNORED


def _was_listed(node: NodeStatus) -> bool:
    return node.drain is not None and (
        node.transfer is Transfer.DRAINING
        or node.drain.state in (DrainState.REFUSED, DrainState.IGNORED)
        or node.drain.cause is DrainCause.UNCHECKED
        or is_released_unchecked_drain(node.drain.message or "")
    )


def _describe_ignored(broker: int) -> str:
    return (
        f"broker {broker} isn't drained, because the annotation {DRAIN_ANNOTATION} listed its id before the broker was "
        "added. Remove the id from the annotation. If you want to drain the broker, add the id again afterwards"
    )


@dataclass(frozen=True)
class DrainedReplicas:
    """The replicas on brokers that are to be drained.

    Attributes:
        counts: the number of replicas on each of these brokers.
        topics: the topics that have a partition on each set of brokers, as it will be after running moves.
    """

    counts: Mapping[int, int] = field(default_factory=dict)
    topics: Mapping[frozenset[int], Collection[str]] = field(default_factory=dict)


def find_drained_replicas(
    topics: Iterable[TopicDescription], moving: Mapping[TopicPartition, Reassignment], brokers: frozenset[int]
) -> DrainedReplicas:
    """Find the replicas on ``brokers`` in one pass over the partitions, which is all that a finished drain costs."""
    counts = Counter(dict.fromkeys(brokers, 0))
    by_brokers: dict[frozenset[int], set[str]] = {}
    for topic in topics:
        for part in topic.partitions:
            if not brokers.isdisjoint(part.replicas):
                counts.update(brokers.intersection(part.replicas))
                move = moving.get(TopicPartition(topic.name, part.id))
                replicas = frozenset(part.replicas).difference(move.removing if move else ())
                by_brokers.setdefault(replicas, set()).add(topic.name)
    return DrainedReplicas(counts, by_brokers)


@dataclass(frozen=True)
class DrainRefusal:
    """The reason that a drain can't work."""

    message: str
    cause: DrainCause | None = None


def find_refused_drains(
    requested: Collection[int], replicas: DrainedReplicas, staying: Collection[int], racks: Mapping[int, str]
) -> dict[int, DrainRefusal]:
    """The reasons why drains can't work, by broker. ``staying``: the brokers that the spec asks for.

    Brokers with fewer replicas go first, so that another request doesn't stop a drain that is nearly or fully done.
    """
    refused = {}
    drained: set[int] = set()
    for broker in sorted(requested, key=lambda id_: (replicas.counts[id_], id_)):
        together = drained | {broker}
        affected = {on: topics for on, topics in replicas.topics.items() if not together.isdisjoint(on)}
        remaining = set(staying) - together
        opening = f"broker {broker} can't be drained"
        if why := _explain_too_few_brokers(affected, remaining):
            refused[broker] = DrainRefusal(f"{opening}: {why}")
        elif why := _explain_lost_rack(broker, affected, remaining, racks):
            refused[broker] = DrainRefusal(f"{opening}: {why}", DrainCause.LAST_OF_RACK)
        else:
            drained = together
    return refused


def _explain_too_few_brokers(affected: Mapping[frozenset[int], Collection[str]], remaining: set[int]) -> str | None:
    """The reason that the ``remaining`` brokers are too few for the replicas of some topics, or None.

    ``affected`` maps each set of brokers to the topics that have a partition on exactly those brokers.
    """
    if not remaining:
        return "no other broker would remain. Add a broker first"
    copies = {topic: len(on) for on in sorted(affected, key=len) if len(on) > len(remaining) for topic in affected[on]}
    if not copies:
        return None
    cause = describe_surplus(copies, len(remaining))
    if not have_topic_objects(copies):
        return f"{cause}. Add a broker first"
    return f"{cause}. Add a broker, or lower spec.replicas of these Topics first"


def _explain_lost_rack(
    broker: int, affected: Mapping[frozenset[int], Collection[str]], remaining: set[int], racks: Mapping[int, str]
) -> str | None:
    """The reason that draining ``broker`` would leave partitions on fewer racks than now, or None.

    ``affected`` maps each set of brokers to the topics that have a partition on exactly those brokers.
    """
    if not racks.keys() >= {broker, *remaining}:  # a broker without a rack may be anywhere
        return None
    remaining_racks = {racks[id_] for id_ in remaining}
    # A rack that only leaving brokers have is given up by the spec, and not by this drain.
    racks_without_drain = remaining_racks | {racks[broker]}
    topics = {
        topic
        for replicas, names in affected.items()
        if min(len({racks.get(id_) for id_ in replicas}), len(racks_without_drain)) > len(remaining_racks)
        for topic in names
    }
    if not topics:
        return None
    return (
        f"no other broker in rack {racks[broker]} would remain, so partitions of {name_items('topic', sorted(topics))} "
        f"would be on fewer racks. Add a broker to that rack first. To give up the rack, remove the broker from the "
        "spec"
    )


def is_refused_for_rack(drain: NodeDrain | None) -> bool:
    """Whether a drain is refused only because a rack would be lost. A removal from the spec isn't refused for that."""
    if drain is None or drain.state is not DrainState.REFUSED:
        return False
    return drain.cause is DrainCause.LAST_OF_RACK or is_released_rack_refusal(drain.message or "")


def has_drain_begun(drain: NodeDrain | None) -> bool:
    """Whether a drain has ever been accepted, so that its broker may have given replicas away."""
    return drain is not None and drain.replicas is not None


def describe_refused_drain(previous: NodeDrain | None, replicas: int, why: DrainRefusal) -> NodeDrain:
    """The status of a refused drain, without its cordon. Only a drain that has begun shows its number of replicas."""
    shown = replicas if has_drain_begun(previous) else None
    return NodeDrain(state=DrainState.REFUSED, message=why.message, cause=why.cause, replicas=shown)


def describe_drain(previous: NodeDrain | None, replicas: int, waits: Sequence[str], *, moves: bool) -> NodeDrain:
    """The status of a drain that isn't refused, without its cordon.

    Args:
        replicas: the number of replicas on the broker.
        waits: the reasons why moves of the cluster wait.
        moves: whether some of the broker's replicas are being moved.
    """
    if not replicas:
        return NodeDrain(state=DrainState.DRAINED, replicas=0)
    shown = previous.replicas if previous is not None else None
    if shown is None or abs(replicas - shown) >= _NOTICEABLE * shown:
        shown = replicas
    if moves or not waits:
        return NodeDrain(state=DrainState.MOVING, replicas=shown)
    return NodeDrain(state=DrainState.WAITING, replicas=shown, message="; ".join(waits))


def describe_unused_brokers(drained: Collection[int]) -> str:
    """A hint for moves that find no broker to go to, while these brokers are drained."""
    return (
        f"{name_items('broker', [str(id_) for id_ in sorted(drained)], 'receive')} no replicas while the annotation "
        f"{DRAIN_ANNOTATION} lists {'it' if len(drained) == 1 else 'them'}"
    )


def describe_drain_change(broker: int, before: NodeDrain | None, after: NodeDrain | None) -> str | None:
    """The Event for a requested drain that has begun, was refused or is complete; None if there is no such news."""
    was = before.state if before is not None else None
    if after is None or after.state is was:
        return None
    if after.state is DrainState.DRAINED:
        return f"broker {broker} is drained: it keeps running, and stores no replicas"
    if after.state in (DrainState.REFUSED, DrainState.IGNORED):
        return after.message
    if was in (DrainState.MOVING, DrainState.WAITING):
        return None
    return f"Sluice is moving all replicas off broker {broker}, because the annotation {DRAIN_ANNOTATION} lists it"
