"""Decides whether the spec's confirmation of an unclean election fits the partition's state, and what is missing.

The controllers elect a clean leader if they can, even when asked for an unclean election. Nobody must discard records
that would have come back. So a confirmation names the topic's id, the leaderless epoch, and each broker that has every
record and may return. A confirmation is valid for that epoch only.
"""

from collections.abc import Iterable, Sequence
from collections.abc import Set as AbstractSet
from dataclasses import dataclass
from typing import Final

from sluice.api.failover import UncleanElection, UncleanElectionRecord
from sluice.plan.kafka_types import LeaderCandidates, TopicPartition
from sluice.plan.text import name_items

_KEPT: Final = 10
"""Records of elections whose confirmations are no longer in the spec."""


@dataclass(frozen=True)
class ElectionRefused:
    """The reason that no unclean election is run. ``waits``: it passes by itself, without a user's change."""

    why: str
    waits: bool = False


@dataclass(frozen=True)
class ElectionAllowed:
    """An unclean election may run. ``abandoned``: brokers with all records that are no longer waited for."""

    abandoned: frozenset[int] = frozenset()


def decide_unclean_election(
    confirmation: UncleanElection, state: LeaderCandidates | None, serving: AbstractSet[int]
) -> ElectionRefused | ElectionAllowed:
    """Whether a partition may get an unclean leader.

    Args:
        confirmation: the entry of ``spec.failover.uncleanElection``.
        state: the partition's leader, ISR and eligible replicas; None if it doesn't exist.
        serving: ids of unfenced brokers.
    """
    place = TopicPartition(confirmation.topic, confirmation.partition)
    if state is None:
        return ElectionRefused(f"{place} doesn't exist: remove it from spec.failover.uncleanElection")
    if state.leader is not None:
        return ElectionRefused(
            f"{place} has a leader (broker {state.leader}), so it needs no election: remove it from "
            "spec.failover.uncleanElection"
        )
    if returned := {*state.isr, *state.eligible} & serving:
        return ElectionRefused(
            f"{_name_brokers(returned, 'are')} available again, so {place} is about to get a leader without losing "
            "any records",
            waits=True,
        )
    # These brokers have all records but are down. The confirmation must abandon each of them.
    offline_complete = {*state.isr, *state.eligible, *state.last_known} - serving
    running = [broker for broker in state.replicas if broker in serving]
    if not running:
        return ElectionRefused(
            f"{place}: none of its replicas is running ({_name_brokers(state.replicas)}), so none can become leader",
            waits=True,
        )
    # Kafka raises the leader epoch with each new leader, so the epoch identifies one outage of the partition. The topic
    # id is needed too, because a topic that is created again starts its epochs again.
    is_for_this_epoch = confirmation.topic_id == state.topic_id and confirmation.leader_epoch == state.leader_epoch
    if is_for_this_epoch and offline_complete <= set(confirmation.abandon):
        return ElectionAllowed(frozenset(offline_complete))
    fields = f"topicId: {state.topic_id}, leaderEpoch: {state.leader_epoch}"
    if offline_complete:
        which = "that broker" if len(offline_complete) == 1 else "one of these brokers"
        lost = (
            f"only {_name_brokers(offline_complete, 'have')} all of its records. Bring {which} back if you can. To "
            "accept the permanent loss of records that no other broker has"
        )
        fields += f", abandon: [{_ids(offline_complete)}]"
    else:
        lost = "no replica is known to have all of its records. To continue with the records that are left"
    return ElectionRefused(
        f"{place} has no leader: {lost}, add these fields to its entry in spec.failover.uncleanElection: {fields}"
    )


def election_outcome(record: UncleanElectionRecord, state: LeaderCandidates | None) -> UncleanElectionRecord | None:
    """Update the record of an allowed unclean election from the partition's state, whoever ran the election.

    The record is marked ``overtaken`` if the partition has changed so much that the outcome can't be known. Its
    ``abandoned`` brokers are those that had all records, but were down when the election was allowed.

    Args:
        record: the record of an election that isn't over.
        state: the partition now; None if there is none any more.

    Returns:
        The same record while nobody has led since: the election is still to be done. None if a broker leads that has
        all records: no records were lost, and the election is no longer needed.
    """
    if state is None or state.topic_id != record.topic_id:
        return record.model_copy(update={"overtaken": True})
    epochs_since = state.leader_epoch - record.leader_epoch
    if state.leader is None:
        return record if epochs_since == 0 else record.model_copy(update={"overtaken": True})
    if state.leader not in record.abandoned:
        return record.model_copy(update={"leader": state.leader})
    # Each new leader raises the epoch. With another leader in between, this broker may have truncated its log.
    return None if epochs_since == 1 else record.model_copy(update={"overtaken": True})


def find_election_record(
    confirmation: UncleanElection, records: Iterable[UncleanElectionRecord]
) -> UncleanElectionRecord | None:
    """The record of a confirmation's election; None if the election wasn't allowed yet."""
    named = (confirmation.topic, confirmation.topic_id, confirmation.partition, confirmation.leader_epoch)
    return next((rec for rec in records if (rec.topic, rec.topic_id, rec.partition, rec.leader_epoch) == named), None)


def kept_elections(
    records: Sequence[UncleanElectionRecord], confirmations: Sequence[UncleanElection]
) -> list[UncleanElectionRecord]:
    """Election records to keep in the status: those of present confirmations, unaudited ones, and the latest others."""
    present = [
        record for confirmation in confirmations if (record := find_election_record(confirmation, records)) is not None
    ]
    previous = [record for record in records if record not in present and record.audited]
    gone = previous[:-_KEPT]
    return [record for record in records if record not in gone]


def describe_election(record: UncleanElectionRecord) -> str:
    """Describe a pending or finished unclean election, for Events and the audit log."""
    place = TopicPartition(record.topic, record.partition)
    if record.leader is not None:
        outcome, end_of_loss_clause = (
            f"an unclean election made broker {record.leader} the leader of {place}",
            "had are lost",
        )
    elif record.overtaken:
        outcome, end_of_loss_clause = (
            (
                f"an unclean election may have taken place for {place}, whose leader has changed since the election "
                "was allowed"
            ),
            "had may be lost",
        )
    else:
        outcome = f"Sluice is starting an unclean election for {place}"
        end_of_loss_clause = "has will be lost" if len(record.abandoned) == 1 else "have will be lost"
    abandoned = (
        f"; records that only {_name_brokers(record.abandoned)} {end_of_loss_clause}" if record.abandoned else ""
    )
    return f"{outcome}{abandoned}. Reason given for allowing it: {record.reason}"


def _name_brokers(brokers: Iterable[int], verb: str = "") -> str:
    return name_items("broker", [str(broker) for broker in sorted(brokers)], verb)


def _ids(brokers: Iterable[int]) -> str:
    return ", ".join(map(str, sorted(brokers)))
