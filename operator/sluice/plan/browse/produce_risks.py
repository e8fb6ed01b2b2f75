"""Rejects the lines of ``topic produce`` whose records would be deleted immediately, or separated from their keys."""

from collections.abc import Collection, Iterable

from sluice.api.produce_risks import ProduceRisk
from sluice.plan.browse.produce_input_mistakes import describe_timestamp_in_seconds
from sluice.plan.browse.produce_partition_choice import KeyPlacer
from sluice.plan.browse.record_input import InputLineError, NewRecord
from sluice.plan.records.record_expiry import TopicExpiry, format_age


class ProduceGuard:
    """Checks the records for one topic, in the order in which they are written.

    Attributes:
        protected: the partitions that have a record within the retention, behind which older records survive.
    """

    def __init__(
        self,
        topic: str,
        accepted: Collection[ProduceRisk] = (),
        expiry: TopicExpiry | None = None,
        protected: Iterable[int] = (),
        *,
        is_retention_unknown: bool = False,
        is_partition_chosen: bool = False,
    ) -> None:
        """``is_partition_chosen``: a flag sets the partition, so it isn't a leftover from another topic's records."""
        self._topic, self._accepted, self._expiry = topic, accepted, expiry
        self._is_retention_unknown, self._is_partition_chosen = is_retention_unknown, is_partition_chosen
        self.protected = set(protected)

    def check(self, record: NewRecord, partition: int, placer: KeyPlacer) -> None:
        """Raise `InputLineError` unless a record may be written to this partition."""
        problems = {
            ProduceRisk.TIMESTAMP_IN_SECONDS: describe_timestamp_in_seconds(record.timestamp),
            ProduceRisk.KEYS_SPLIT: _explain_partition(record, placer, is_chosen=self._is_partition_chosen),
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
        if self._is_retention_unknown:
            return (
                f"the input has records that are dated {format_age(record.timestamp or 0, self._expiry.now_ms)}, and "
                f"Kafka may delete them at its next retention check. To let Sluice check the retention of topic "
                f"{self._topic}, use a User with the DescribeConfigs ACL for it, or set retention.ms in its Topic. Or "
                "remove the time and timestamp fields"
            )
        loss = self._expiry.explain(self._topic, record.timestamp or 0)
        return f"the input has records that are {loss}, or remove the time and timestamp fields"


def _explain_partition(record: NewRecord, placer: KeyPlacer, *, is_chosen: bool) -> str | None:
    if not record.key or record.partition is None:
        return None
    # That is how a user deletes or replaces the records that a key has from before the topic grew.
    if (is_chosen or record.value is None) and placer.is_earlier_partition(record.key, record.partition):
        return None
    expected = placer.find_contradiction(record.key, record.partition)
    if expected is None:
        return None
    return (
        f"the key belongs to partition {expected}, so in partition {record.partition} the record would be separated "
        "from the key's other records: omit the partition, or correct spec.partitioner in the Topic"
    )
