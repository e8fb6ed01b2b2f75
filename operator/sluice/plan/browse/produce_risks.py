"""Rejects the lines of ``topic produce`` whose records would be deleted immediately, or separated from their keys."""

from collections.abc import Collection, Iterable

from sluice.api.produce_risks import ProduceRisk
from sluice.plan.browse.produce_input_mistakes import describe_timestamp_in_seconds
from sluice.plan.browse.produce_partition_choice import KeyPlacer
from sluice.plan.browse.record_input import InputLineError, NewRecord
from sluice.plan.records.record_expiry import TopicExpiry


class ProduceGuard:
    """Checks the records for one topic, in the order in which they are written.

    Attributes:
        protected: the partitions that have a record within the retention, behind which older records survive.
        is_assumed: whether the retention is only Kafka's default, because the topic's own can't be read.
    """

    def __init__(
        self,
        topic: str,
        accepted: Collection[ProduceRisk] = (),
        expiry: TopicExpiry | None = None,
        protected: Iterable[int] = (),
        *,
        is_assumed: bool = False,
    ) -> None:
        self._topic, self._accepted, self._expiry = topic, accepted, expiry
        self.is_assumed = is_assumed
        self.protected = set(protected)

    def check(self, record: NewRecord, partition: int, placer: KeyPlacer) -> None:
        """Raise `InputLineError` unless a record may be written to this partition."""
        problems = {
            ProduceRisk.TIMESTAMP_IN_SECONDS: describe_timestamp_in_seconds(record.timestamp),
            ProduceRisk.KEYS_SPLIT: _explain_partition(record, placer),
        }
        # The retention that a timestamp in seconds would need is no useful advice.
        if problems[ProduceRisk.TIMESTAMP_IN_SECONDS] is None:
            problems[ProduceRisk.SHORT_RETENTION] = self._explain_age(record, partition)
        for risk, problem in problems.items():
            if problem is not None and risk not in self._accepted:
                raise InputLineError(record.line, f"{problem}. To write such records anyway, add --accept {risk}")
        if not self._is_expired(record):
            self.protected.add(partition)

    def _is_expired(self, record: NewRecord) -> bool:
        return self._expiry is not None and record.timestamp is not None and self._expiry.deletes(record.timestamp)

    def _explain_age(self, record: NewRecord, partition: int) -> str | None:
        if self._expiry is None or partition in self.protected or not self._is_expired(record):
            return None
        loss = self._expiry.explain(self._topic, record.timestamp or 0)
        problem = f"the input has records that are {loss}, or remove the time and timestamp fields"
        if self.is_assumed:
            problem += (
                ". Sluice assumes Kafka's default retention, because you have no DescribeConfigs ACL for the topic"
            )
        return problem


def _explain_partition(record: NewRecord, placer: KeyPlacer) -> str | None:
    if not record.key or record.partition is None:
        return None
    expected = placer.find_contradiction(record.key, record.partition)
    if expected is None:
        return None
    return (
        f"the key belongs to partition {expected}, so in partition {record.partition} the record would be separated "
        "from the key's other records: omit the partition, or correct spec.partitioner in the Topic"
    )
