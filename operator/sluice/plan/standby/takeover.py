"""Decides whether the promotion in the handover agreement was made by this standby, or by a clone of it.

A clone of a standby's volumes has the same Kafka id and the same record, and may even have the same request. So just
before it takes over, a standby notes a token and the time in its record, and it opens only for an entry with both.
The token is the UID of its MessagingCluster, so a clone never repeats an attempt that it has inherited.
"""

from sluice.plan.standby.handover import Handover
from sluice.plan.standby.record import StandbyRecord, TakeoverAttempt


def note_takeover_attempt(record: StandbyRecord, handover: Handover, now_ms: int, token: str) -> TakeoverAttempt:
    """The attempt to write the next entry. An earlier one for that entry is kept, because its write may yet arrive."""
    earlier = record.takeover
    if earlier is not None and (earlier.number, earlier.token) == (handover.number + 1, token):
        return earlier
    return TakeoverAttempt(handover.number + 1, now_ms, token)


def has_taken_over(handover: Handover, record: StandbyRecord) -> bool:
    """Whether this standby, and not a clone of it, has made itself the primary.

    A clone has the same Kafka id. So the request in the agreement must also have the time and the token of the attempt
    that this standby has recorded.
    """
    request, attempt = handover.request, record.takeover
    if request is None or handover.promoted != record.kafka_id:
        return False
    # A previous primary that is too old drops the token when it closes after a failover, but keeps the time.
    return attempt is not None and request.time_ms == attempt.time_ms and request.token in ("", attempt.token)


def cancel_own_switchover(handover: Handover, record: StandbyRecord) -> Handover:
    """The agreement without the switchover to this Kafka cluster.

    If this standby hasn't approved any, a clone may have. The reason then keeps that clone from asking again and again.
    """
    if record.promotion is not None:
        return handover.cancel()
    return handover.cancel(
        f"a standby in Kafka cluster {record.kafka_id} has objected, because it hasn't requested it. If that cluster's"
        " volumes were cloned, delete the clone"
    )


def name_successor(record: StandbyRecord, successor: str) -> str:
    """The words for the Kafka cluster that has replaced a standby's primary."""
    return "a clone of this cluster" if successor == record.kafka_id else f"Kafka cluster {successor}"


def explain_replacement(record: StandbyRecord, successor: str) -> str:
    """The message of a standby whose primary the Kafka cluster ``successor`` has replaced."""
    who = name_successor(record, successor)
    return (
        f"{who} has replaced Kafka cluster {record.primary_kafka_id} as the archive's primary, so this standby receives"
        " no more records or erasures, and can't be promoted. If you need its records, remove spec.restoreFrom to open"
        " it as an independent copy. Otherwise, delete it with its volumes, and create a new standby"
    )
