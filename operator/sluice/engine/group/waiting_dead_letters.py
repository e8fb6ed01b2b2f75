"""The first waiting dead letter of a group in each partition, found in the ledger as ``group redrive`` finds it."""

from collections.abc import Mapping, Sequence
from contextlib import aclosing
from dataclasses import dataclass, field, replace

from sluice.api.group_dead_letters import DeadLettersStatus
from sluice.engine.group.step_interface import GroupScan
from sluice.engine.runtime.earlier_replays import read_redrives
from sluice.engine.runtime.reconciler import Context
from sluice.kafka.errors import TOPIC_OR_GROUP_DENIED, KafkaRefusedError
from sluice.plan.group.dead_letters import Offsets
from sluice.plan.offset_ranges import RangesByPartition, parse_by_partition
from sluice.plan.replay.planning.redrive_start_offsets import RedriveSource, WaitingStart


@dataclass(frozen=True)
class RedriveProgress:
    """The offsets before which no dead letter of a topic waits, and the Redrives and dismissals that took them.

    ``gaps`` are the offsets after ``reached`` that don't wait either.
    """

    reached: Offsets
    takers: Sequence[str]
    gaps: RangesByPartition = field(default_factory=dict)


async def read_ledger_versions(context: Context, scan: GroupScan, ids: Sequence[str]) -> Mapping[str, int] | None:
    """A version of each topic's replays in the ledger; None if Sluice may not read the ledger."""
    try:
        return await context.ledgers.open(scan.admin).read_versions(ids)
    except KafkaRefusedError as error:
        # Only replays need permissions on the ledger, so an external Kafka that is only monitored may grant none.
        if error.code not in TOPIC_OR_GROUP_DENIED:
            raise
        return None


def recall_progress(status: DeadLettersStatus) -> RedriveProgress:
    """The progress in a group's status. It stays right while Sluice may not read the ledger, as no Redrive can run."""
    reached = {int(number): offset for number, offset in (status.redriven or {}).items()}
    return RedriveProgress(reached, status.redriven_by or (), gaps=parse_by_partition(status.redriven_ranges))


class RedriveProgressReader:
    """Reads the progress for one group, and keeps it until the topic's replays or its first offsets change."""

    def __init__(self, context: Context, topic: RedriveSource, group: str) -> None:
        self._group = group
        self._context = context
        self._topic = topic
        self._known: tuple[object, RedriveProgress] | None = None

    async def read(self, scan: GroupScan, version: int, origins: Sequence[str], starts: Offsets) -> RedriveProgress:
        """Find how far Redrives and dismissals have processed the dead letters from the topics in ``origins``.

        ``starts`` are the first offsets of the dead-letter topic, and ``version`` is the version of its replays in the
        ledger. The result is cached for the same arguments, provided that the ledger has the final state of every
        replay.
        """
        question = (scan.admin, version, origins, starts)  # each client counts its own versions
        if self._known is not None and self._known[0] == question:
            return self._known[1]
        start = WaitingStart(origins, starts, self._group)
        is_final = True
        async with aclosing(read_redrives(self._context, scan.admin, self._topic)) as runs:
            async for run in runs:
                is_final = is_final and run.is_final_in_ledger
                # Dead letters wait until their Redrive has ended, so that the status doesn't change with each scan.
                start.add(replace(run.earlier, copied={}) if run.earlier.open else run.earlier)
        progress = RedriveProgress(start.find_reached(), start.list_takers(), start.find_gaps())
        self._known = (question, progress) if is_final else None
        return progress
