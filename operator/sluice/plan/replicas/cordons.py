"""Cordons (KIP-1066), with which Kafka places no new partitions on brokers that are being drained.

A cordon is a dynamic setting of one broker. Sluice stores a second setting with it, so Kafka itself records which
cordons are Sluice's: these are lifted also after a restore of Kubernetes, and the others never.

Since 4.3.2, Kafka also refuses every reassignment whose target includes a cordoned broker, even if it has the replica.
"""

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Final, NamedTuple

from sluice.plan.kafka_types import ConfigValue
from sluice.plan.text import format_count, name_items

CORDON: Final = "cordoned.log.dirs"
MARKER: Final = "sluice.cordoned"
"""Kafka stores a setting that it doesn't know, and lists its name without the value."""
SET: Final[Mapping[str, str | None]] = {CORDON: "*", MARKER: "true"}
LIFT: Final[Mapping[str, str | None]] = {CORDON: None, MARKER: None}

IS_DOWN: Final = "Kafka can cordon a broker only while the broker is running"
SET_BY_OTHERS: Final = f"{CORDON} was already set for the broker outside of Sluice, and Sluice doesn't change it"


@dataclass(frozen=True)
class ObservedCordons:
    """The cordons of the brokers that answer.

    Attributes:
        asked: the brokers that have answered.
        cordoned: brokers with a cordon.
        marked: brokers with Sluice's marker, even if somebody has removed the cordon.
    """

    asked: frozenset[int] = frozenset()
    cordoned: frozenset[int] = frozenset()
    marked: frozenset[int] = frozenset()

    @property
    def foreign(self) -> frozenset[int]:
        """Brokers that somebody else has cordoned."""
        return self.cordoned - self.marked


def read_cordons(settings: Mapping[int, Mapping[str, ConfigValue]]) -> ObservedCordons:
    """Find the cordons in the settings that each broker uses. With one log directory, any value closes a broker."""
    return ObservedCordons(
        frozenset(settings),
        frozenset(id_ for id_, values in settings.items() if CORDON in values and (values[CORDON].value or "").strip()),
        frozenset(id_ for id_, values in settings.items() if MARKER in values),
    )


class NeededBrokers(NamedTuple):
    """The highest replication factor with which partitions may be created, and the topics that get it."""

    number: int
    topics: str


@dataclass(frozen=True)
class CordonCandidates:
    """The brokers that could be cordoned, and the rest of the cluster.

    Attributes:
        draining: brokers that are drained, by the annotation or because they leave the spec.
        others: the cluster's other brokers.
        racks: rack by broker, as far as they have one.
        spec_racks: the racks of the brokers that the spec asks for.
        keeping: brokers that keep a replica in a move that begins now.
    """

    draining: frozenset[int]
    others: frozenset[int]
    racks: Mapping[int, str] = field(default_factory=dict)
    spec_racks: frozenset[str] = frozenset()
    keeping: frozenset[int] = frozenset()


def explain_open_brokers(brokers: CordonCandidates, cordons: ObservedCordons, needed: NeededBrokers) -> dict[int, str]:
    """The reasons why Sluice doesn't cordon draining brokers, by broker. All other draining brokers are cordoned.

    Brokers that are down don't count, although Kafka would give them replicas: those wouldn't be in sync.

    A broker remains open, which means without a cordon, if new partitions need it for their racks or their replication
    factor, or if it keeps a replica in a move that starts now.
    """
    usable = cordons.asked - cordons.foreign
    reasons = dict.fromkeys(brokers.draining - cordons.asked, IS_DOWN)
    reasons |= dict.fromkeys(brokers.draining & cordons.foreign, SET_BY_OTHERS)
    candidates, open_ = sorted(brokers.draining & usable), set(brokers.others & usable)
    remain = f"only {format_count(len(open_), 'other broker', 'are')} available"
    # Racks are considered only if all of these brokers have one.
    if brokers.racks.keys() >= open_.union(candidates):
        for broker in candidates:
            racks = {brokers.racks[id_] for id_ in open_}
            if brokers.racks[broker] not in racks and len(racks) < min(needed.number, len(brokers.spec_racks)):
                open_.add(broker)
                reasons[broker] = (
                    f"no other broker is available in rack {brokers.racks[broker]}, so new partitions would be on "
                    "fewer racks"
                )
    for broker in candidates:
        if broker not in open_ and len(open_) < needed.number:
            open_.add(broker)
            reasons[broker] = f"{needed.topics} need {format_count(needed.number, 'broker')}, and {remain}"
        elif broker not in open_ and broker in brokers.keeping:
            reasons[broker] = (
                "Sluice is starting moves of partitions that keep their replica on this broker for now, and Kafka "
                "rejects such moves while the broker is cordoned"
            )
    return reasons


def describe_foreign_cordons(brokers: Collection[int]) -> str:
    """The reason why brokers that somebody else has cordoned get no replicas."""
    return (
        f"{name_items('broker', [str(id_) for id_ in sorted(brokers)], 'receive')} no replicas, because {CORDON} was "
        "set outside of Sluice. To lift a cordon, run kafka-configs.sh --alter --entity-type brokers --entity-name "
        f"{min(brokers)} --delete-config {CORDON}"
    )


def describe_rejected_moves(topics: Sequence[str]) -> str:
    """The reason why Kafka rejects moves of these topics' partitions."""
    return (
        f"Kafka rejects moves of {name_items('topic', topics)}, because their partitions keep a replica on a cordoned "
        "broker. Start that broker if it is down, or lift a cordon that was set outside of Sluice"
    )
