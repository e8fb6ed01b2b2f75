"""The open transactions of a replay's other workers, where workers write to the same partitions.

A ``read_committed`` consumer gets nothing that follows the first record of an open transaction. If a worker dies with
one, all that the others commit meanwhile would reach the consumer at once. So a worker with a `MaximumRate` begins its
next transaction only when those have ended that were open after its last commit.
"""

import logging
from collections import defaultdict
from collections.abc import Iterable, Sequence
from typing import Final

from kafka.protocol.admin import DescribeTransactionsRequest

from sluice.kafka.errors import KafkaRefusedError
from sluice.kafka.record_errors import DeniedError
from sluice.kafka.wire.brokers import TRANSACTION, BrokerConnections, raise_session_error
from sluice.kafka.wire.connection import Connection

log = logging.getLogger(__name__)

_OPEN_STATES: Final = frozenset({"Ongoing", "PrepareCommit", "PrepareAbort", "PrepareEpochFence"})
_ID_NOT_FOUND: Final = 105


class OtherWorkers:
    """Tells one session whether a transaction of another worker may keep consumers from its last commit."""

    def __init__(self, cluster: BrokerConnections, transactional_ids: Sequence[str]) -> None:
        self._cluster = cluster
        self._ids = transactional_ids
        self._open: set[tuple[str, int]] | None = None
        """Id and start time of each transaction to wait for; None until Kafka was asked after the last commit."""

    def note_commit(self) -> None:
        """Note that this worker has committed a transaction."""
        self._open = None

    async def list_once(self) -> None:
        """Find the transactions to wait for, once after each commit. Raises `DoubtError` if Kafka can't tell now."""
        if self._open is None:
            self._open = await self._describe_open(self._ids)

    async def are_in_the_way(self) -> bool:
        """Whether one of the listed transactions is still open. Raises as `list_once`."""
        if self._open:
            self._open &= await self._describe_open(sorted(name for name, _ in self._open))
        return bool(self._open)

    async def _describe_open(self, ids: Iterable[str]) -> set[tuple[str, int]]:
        found = set()
        try:
            by_coordinator: dict[Connection, list[str]] = defaultdict(list)
            for name in ids:
                by_coordinator[await self._cluster.coordinator(TRANSACTION, name)].append(name)
            for connection, names in by_coordinator.items():
                response = await connection.call(DescribeTransactionsRequest(transactional_ids=names))
                for transaction in response.transaction_states:
                    if transaction.error_code != _ID_NOT_FOUND:
                        raise_session_error(
                            transaction.error_code, f"the transaction of {transaction.transactional_id}"
                        )
                        if transaction.transaction_state in _OPEN_STATES:
                            found.add((transaction.transactional_id, transaction.transaction_start_time_ms))
        except (DeniedError, KafkaRefusedError) as error:  # no permission to ask, or no broker that knows the question
            log.warning(
                "consumers may get a burst of records if another worker dies, because Sluice can't read the other "
                "workers' transactions from Kafka: %s",
                error,
            )
            self._ids = ()
            return set()
        return found
