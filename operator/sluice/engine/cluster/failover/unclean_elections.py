"""Unclean elections that a cluster's spec allows: recorded in the status, then done, then written to the audit log.

An entry is written to the audit log before the election, too. But unlike a replay, the election doesn't wait for it:
the topic of the audit log may be the one without a leader. The record in the status is there before anything is done.
It stays until the outcome is known and in the audit log, whichever process did the election, or died during it.
"""

import logging
from collections.abc import Sequence

from sluice.api.failover import UncleanElection, UncleanElectionRecord
from sluice.api.objects import Cluster
from sluice.api.reasons import Reason
from sluice.engine.cluster.step_values import UncleanElectionsView
from sluice.engine.runtime import conditions
from sluice.engine.runtime.reconciler import Context
from sluice.journal.audit_entries import AuditEntry, AuditFact
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.errors import KafkaError
from sluice.plan.cluster.failover.unclean_elections import (
    ElectionAllowed,
    ElectionRefused,
    decide_unclean_election,
    describe_election,
    election_outcome,
    find_election_record,
    kept_elections,
)
from sluice.plan.kafka_types import ClusterDescription, TopicPartition
from sluice.plan.problem import Problem

_LOG = logging.getLogger(__name__)


async def run_unclean_elections(
    context: Context, cluster: Cluster, admin: KafkaAdmin, description: ClusterDescription
) -> UncleanElectionsView:
    """Take the next step for each entry of ``spec.failover.uncleanElection``: record, elect, or audit.

    Raises:
        KafkaUnreachableError: no broker answers.
    """
    confirmations = cluster.spec.failover.unclean_election if cluster.spec.failover is not None else []
    records = await _continue_elections(context, cluster, admin, confirmations)
    problems = [_describe_wait(record) for record in records if not record.over]

    serving = {broker.id for broker in description.active_brokers}
    has_new_record = False
    for confirmation in confirmations:
        previous = find_election_record(confirmation, records)
        # A confirmation that already has a record is considered again only if events have overtaken its election.
        if previous is not None and not previous.overtaken:
            continue
        candidates = await admin.describe_candidates(_partition_of(confirmation))
        decision = decide_unclean_election(confirmation, candidates, serving)
        if isinstance(decision, ElectionRefused):
            problems.append(Problem(Reason.UNCLEAN_ELECTION_REFUSED, decision.why, decision.waits))
            continue
        records = [record for record in records if record is not previous]
        records.append(_new_record(context, confirmation, decision))
        has_new_record = True

    records = await _audit_elections(context, cluster, admin, records)
    return UncleanElectionsView(records, problems, pending=has_new_record)


async def _continue_elections(
    context: Context, cluster: Cluster, admin: KafkaAdmin, confirmations: Sequence[UncleanElection]
) -> list[UncleanElectionRecord]:
    """Run the recorded elections that aren't over, and return the records that remain in the status."""
    records = []
    for stored in kept_elections(cluster.status.unclean_elections, confirmations):
        if stored.over:
            records.append(stored)
            continue
        wanted = any(find_election_record(confirmation, [stored]) for confirmation in confirmations)
        record = await _elect_leader(context, cluster, admin, stored, wanted=wanted)
        if record is not None:
            records.append(record)
    return records


def _describe_wait(record: UncleanElectionRecord) -> Problem:
    message = (
        f"the unclean election for {_partition_of(record)} is waiting, because none of its replicas can become "
        "the leader yet"
    )
    return Problem(Reason.UNCLEAN_ELECTION, message, waiting=True)


async def _audit_elections(
    context: Context, cluster: Cluster, admin: KafkaAdmin, records: list[UncleanElectionRecord]
) -> list[UncleanElectionRecord]:
    """Write the missing audit entries. A record counts as audited only once its election is over."""
    unaudited = [record for record in records if not record.audited]
    if not unaudited or not await _write_audit(context, cluster, admin, unaudited):
        return records
    return [record if record.audited else record.model_copy(update={"audited": record.over}) for record in records]


async def _elect_leader(
    context: Context, cluster: Cluster, admin: KafkaAdmin, record: UncleanElectionRecord, *, wanted: bool
) -> UncleanElectionRecord | None:
    """Run the unclean election in ``record``, unless the partition has had an election since it was recorded.

    An operator that died may have run it already. ``wanted`` is whether the spec still confirms the election.

    Returns the updated record. It is None if no records were discarded, because the confirmation was withdrawn in time
    or isn't needed.
    """
    place = _partition_of(record)
    current = election_outcome(record, await admin.describe_candidates(place))
    if current == record:
        if not wanted:
            return None
        await admin.elect_unclean(place)
        current = election_outcome(record, await admin.describe_candidates(place))
    if current is not None and current.over:
        context.events.publish(cluster, "Warning", Reason.UNCLEAN_ELECTION, describe_election(current))
    return current


async def _write_audit(
    context: Context, cluster: Cluster, admin: KafkaAdmin, records: Sequence[UncleanElectionRecord]
) -> bool:
    """Write records to the audit log; False if that failed, and the next reconciliation has to retry."""
    # Each election gets an entry that it was allowed, and a second one with its outcome once it is over.
    allowed = [record.model_copy(update={"leader": None, "overtaken": False}) for record in records]
    entries = [_audit_entry(record) for record in (*allowed, *(record for record in records if record.over))]
    try:
        await context.audit.write(cluster, cluster, admin, entries)
    except KafkaError as error:
        _LOG.warning(
            "%s: can't write an unclean election to the audit log, will try again: %s", cluster.key, error.message
        )
        return False
    return True


def _new_record(context: Context, confirmation: UncleanElection, allowed: ElectionAllowed) -> UncleanElectionRecord:
    return UncleanElectionRecord(
        topic=confirmation.topic,
        topic_id=confirmation.topic_id or "",
        partition=confirmation.partition,
        leader_epoch=confirmation.leader_epoch or 0,
        reason=confirmation.reason,
        abandoned=sorted(allowed.abandoned),
        allowed_at=conditions.format_time(context.clock()),
    )


def _audit_entry(record: UncleanElectionRecord) -> AuditEntry:
    return AuditEntry(
        fact=AuditFact.UNCLEAN_ELECTION if record.over else AuditFact.UNCLEAN_ELECTION_ALLOWED,
        at=record.allowed_at,
        run=f"{record.topic_id}-{record.partition}",
        distinct=str(record.leader_epoch),
        detail={
            **record.model_dump(mode="json", by_alias=True, exclude={"audited"}),
            "message": describe_election(record),
        },
    )


def _partition_of(of: UncleanElection | UncleanElectionRecord) -> TopicPartition:
    return TopicPartition(of.topic, of.partition)
