"""The messages about a rebalance: a malformed request, its beginning, its result, and the advice to start one."""

import shlex
from collections import Counter
from collections.abc import Collection, Iterable, Mapping, Sequence
from typing import TYPE_CHECKING

from sluice.api.placement import REBALANCE_ANNOTATION
from sluice.api.rebalance_request import BalanceBy, RebalanceRequest, parse_rebalance_request
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.text import describe_bytes, join_some, name_items

if TYPE_CHECKING:
    from sluice.plan.replicas.move_selection import PlacedPartition


def explain_malformed_request(value: str | None) -> str | None:
    """The reason that Sluice can't carry out this value of the rebalance annotation, or None."""
    try:
        parse_rebalance_request(value or "")
    except ValueError as error:
        return f"the annotation {REBALANCE_ANNOTATION} is invalid, so Sluice doesn't rebalance: {error}"
    return None


def describe_unmatched(patterns: Sequence[str]) -> str:
    """The warning about exclusions that match no topic."""
    return f"no topic matches the {name_items('exclusion', patterns)}"


def describe_beginning(request: RebalanceRequest) -> str:
    """The message of a rebalance's first Event."""
    by = " by traffic" if request.by is BalanceBy.TRAFFIC else ""
    without = f", except those of {join_some(request.exclude)}" if request.exclude else ""
    return f"replicas are being balanced{by} across the brokers{without}, as requested"


def describe_traffic_reached(
    partitions: Iterable[PlacedPartition], rates: Mapping[TopicPartition, float], brokers: Collection[int]
) -> str:
    """The traffic of the busiest of the ``brokers``, compared with their average."""
    led: Counter[int] = Counter()
    written: Counter[int] = Counter()
    for partition in partitions:
        rate = round(rates.get(partition.name, 0))
        for position, broker in enumerate(partition.replicas):
            if broker in brokers:
                written[broker] += rate
                # Only the first replica, the preferred leader, receives records from producers.
                led[broker] += 0 if position else rate
    if not led.total():
        return "producers have written nothing"
    from_producers, in_all = (round(100 * max(load.values()) * len(brokers) / load.total()) for load in (led, written))
    return (
        f"the busiest broker receives {describe_bytes(max(led.values()))} per second from producers, which is "
        f"{from_producers} % of the average. Including replication, the highest traffic is {in_all} % of the average"
    )


def describe_result(limits: Sequence[str], details: Sequence[str]) -> str:
    """The message of a rebalance's last Event. ``limits``: what remains uneven. ``details``: further sentences."""
    if limits:
        return _join_sentences(["the rebalance has finished, but the brokers aren't fully balanced", *details, *limits])
    done = (
        "the rebalance is complete: replicas are balanced across the brokers, as far as racks, partition sizes and "
        "free disk space allow"
    )
    return _join_sentences([done, *details])


def format_command(cluster: str, request: RebalanceRequest, more: Sequence[str]) -> str:
    """The command for a request, quoted for a shell. ``more``: further arguments, such as the namespace."""
    return shlex.join(["kubectl", "sluice", "rebalance", cluster, *request.list_flags(), *more])


def _join_sentences(sentences: Sequence[str]) -> str:
    return ". ".join([sentences[0], *(sentence[:1].upper() + sentence[1:] for sentence in sentences[1:])])
