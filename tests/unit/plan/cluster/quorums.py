"""Descriptions of a controller quorum, written in a short notation."""

from sluice.plan.kafka_types import QuorumDescription, QuorumReplica

NOW = 1_000_000
LONG_AGO = NOW - 60_000


def quorum(voters: str, observers: str = "", leader: int = 0) -> QuorumDescription:
    """Replicas as ``id``, followed by ``!`` if it has been silent, and ``'`` if it has a new disk."""

    def replicas(said: str) -> tuple[QuorumReplica, ...]:
        return tuple(
            QuorumReplica(
                id=int(one.strip("!'")),
                directory_id=f"{'new' if one.endswith(chr(39)) else 'disk'}-{one.strip(chr(39) + '!')}",
                log_end_offset=10,
                last_fetch_ms=(at := LONG_AGO if "!" in one else NOW),
                last_caught_up_ms=at,
            )
            for one in said.split()
        )

    return QuorumDescription(leader, 1, 10, replicas(voters), replicas(observers))
