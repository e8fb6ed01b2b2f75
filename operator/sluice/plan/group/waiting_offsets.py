"""The offsets of a dead-letter topic that are waiting, according to a ConsumerGroup's status."""

from sluice.api.group_dead_letters import DeadLettersStatus
from sluice.plan.offset_ranges import OffsetRanges


def find_passed_offsets(status: DeadLettersStatus, partition: int) -> OffsetRanges:
    """The offsets of a partition that the status lists as no longer waiting."""
    reached = (status.redriven or {}).get(str(partition), 0)
    ranges = (status.redriven_ranges or {}).get(str(partition), "")
    return OffsetRanges.between(0, reached) | OffsetRanges.parse(ranges)
