"""The condition ``Ready`` of a ConsumerGroup that was scanned."""

from collections.abc import Container, Mapping
from typing import Final, NamedTuple

from sluice.api.choices import StartFrom
from sluice.api.group import ConsumerGroupSpec
from sluice.api.reasons import Reason
from sluice.plan.group.lag import Lag, describe_out_of_range
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.text import is_or_are


class Readiness(NamedTuple):
    """Reason and message of a ConsumerGroup's ``Ready`` condition. ``PositionOutOfRange`` still counts as ready."""

    reason: Reason
    message: str


_READY: Final = Readiness(Reason.READY, "")


def group_readiness(
    spec: ConsumerGroupSpec,
    topics: Container[str],
    committed: Mapping[TopicPartition, int],
    lags: Mapping[TopicPartition, Lag],
    withheld: str | None,
) -> Readiness:
    """Whether a group is ready; ``withheld``: the message of a read-only cluster that gets no start positions."""
    if missing := [name for name in spec.topics if name not in topics]:
        return Readiness(
            Reason.TOPIC_NOT_FOUND,
            f"topic {missing[0]} doesn't exist"
            + (f" ({len(missing) - 1} more {is_or_are(len(missing) - 1)} missing)" if len(missing) > 1 else "")
            + ": create it, or correct spec.topics. Sluice commits the start position as soon as the topic exists",
        )
    if withheld:
        return Readiness(Reason.READ_ONLY, withheld)
    if out_of_range := {place.topic for place, lag in lags.items() if not lag.in_range}:
        return Readiness(Reason.POSITION_OUT_OF_RANGE, describe_out_of_range(sorted(out_of_range)))
    if lags.keys() <= committed.keys():
        return _READY
    why = (
        "startPosition.from is Client"
        if spec.start_position.from_ is StartFrom.CLIENT
        else "the group has members or has lost offsets, so Sluice commits no start position"
    )
    if spec.is_share:
        return Readiness(
            Reason.READY,
            f"{why}: in partitions without a start offset, share.auto.offset.reset determines where the group starts",
        )
    return Readiness(
        Reason.READY,
        f"{why}: in partitions without a committed offset, the consumers' auto.offset.reset determines where they"
        " start",
    )
