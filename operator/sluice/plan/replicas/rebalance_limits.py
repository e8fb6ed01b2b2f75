"""Sentences about what remains unbalanced when a rebalance has done all that it can, and why."""

from functools import cache
from statistics import fmean

from sluice.plan.replicas.cluster_load import ENOUGH, NEGLIGIBLE, ClusterLoad, TrafficScale
from sluice.plan.replicas.leader_changes import plan_leader_changes
from sluice.plan.replicas.replica_exchanges import plan_exchanges
from sluice.plan.text import describe_bytes, format_count, name_items


def describe_limits(load: ClusterLoad) -> list[str]:
    """The imbalances that remain in the ``load`` after a rebalance. Traffic counts only if it was to be balanced."""
    if not load.serving:
        return ["no broker is available, so no replicas can be moved"]
    found = [
        _describe_absent_brokers(load),
        _describe_narrow_partitions(load),
        _describe_hot_partition(load),
        _describe_written(load),
        _describe_led(load),
        _describe_disks(load),
    ]
    return [sentence for sentence in found if sentence is not None]


def _describe_absent_brokers(load: ClusterLoad) -> str | None:
    if absent := [str(broker) for broker in sorted(load.brokers.staying.difference(load.serving))]:
        return (
            f"{name_items('broker', absent, 'are')} unavailable and can't receive replicas. Rebalance again when all "
            "brokers are available"
        )
    return None


def _describe_narrow_partitions(load: ClusterLoad) -> str | None:
    count_missing = cache(load.brokers.count_missing_racks)
    excluded = [part for part in load.partitions if part.name.topic in load.excluded] if load.excluded else []
    if topics := sorted({part.name.topic for part in excluded if count_missing(part.replicas)}):
        return f"partitions of the excluded {name_items('topic', topics)} remain on fewer racks than they could be"
    return None


def _describe_hot_partition(load: ClusterLoad) -> str | None:
    """The partition that alone has more traffic than the average broker, if the brokers are uneven.

    The other sentences compare a broker with that partition, so they don't cover such an imbalance.
    """
    for scale, traffic, verb in ((load.written_scale, load.written, "writes"), (load.led_scale, load.led, "leads")):
        by_mean = TrafficScale(scale.mean, 0)
        if scale.hottest > scale.mean and max(traffic.values()) / by_mean.unit > by_mean.tolerated:
            name = load.partitions[load.rates.index(scale.hottest)].name
            return (
                f"partition {name} limits the balance: it receives {_per_second(scale.hottest)}, while the average "
                f"broker {verb} {_per_second(scale.mean)}, and a partition can't be split. Add partitions to topic "
                f"{name.topic}, or spread its keys more evenly"
            )
    return None


def _describe_written(load: ClusterLoad) -> str | None:
    """A sentence about why the busiest broker still writes more than its share, or None if that is tolerable."""
    scale = load.written_scale
    broker = max(load.serving, key=load.written.__getitem__)
    share = load.written[broker] / scale.unit
    if share <= scale.tolerated:
        return None
    return (
        f"broker {broker} still writes {load.written[broker] / scale.mean:.2f} times as much as the average broker, "
        f"because {_explain_written(load, broker, share)}"
    )


def _explain_written(load: ClusterLoad, broker: int, share: float) -> str:
    """The first cause that explains why a broker writes this ``share`` of an even load."""
    scale = load.written_scale
    own_partitions = [index for index, part in enumerate(load.partitions) if broker in part.replicas]
    if (cause := _blame_fixed(load, own_partitions, scale)) is not None:
        return cause
    rack = load.brokers.rack(broker)
    written_in_rack = [load.written[other] for other in load.serving if load.brokers.rack(other) == rack]
    is_whole_rack_busy = fmean(written_in_rack) / scale.unit > scale.even + ENOUGH
    if _is_in_small_rack(load, broker) and is_whole_rack_busy:
        return _blame_rack(load, broker)
    # If a running rebalance would still move replicas, the imbalance was only too small to start one.
    if share <= scale.too_much and plan_exchanges(load, 1, running=True):
        return _blame_low_traffic()
    return _blame_room(load, broker) or _blame_coarseness(load, own_partitions)


def _describe_led(load: ClusterLoad) -> str | None:
    """A sentence about why the busiest leader still leads more than its share, or None if that is tolerable."""
    scale, broker = load.led_scale, max(load.serving, key=load.led.__getitem__)
    if (share := load.led[broker] / scale.unit) <= scale.tolerated:
        return None
    led_indexes = [index for index, part in enumerate(load.partitions) if part.replicas[:1] == (broker,)]
    cause = _blame_fixed(load, led_indexes, scale)
    # If a thorough plan would still change leaders, the imbalance was only too small to start a rebalance.
    if cause is None and share <= scale.too_much and plan_leader_changes(load, thorough=True):
        cause = _blame_low_traffic()
    cause = cause or (
        "its partitions have no followers on brokers that could lead them with a clearly better result. The busiest "
        f"of these partitions is {load.partitions[max(led_indexes, key=load.rates.__getitem__)].name}"
    )
    return (
        f"broker {broker} still leads {load.led[broker] / scale.mean:.2f} times as much traffic as the average broker, "
        f"because {cause}"
    )


def _describe_disks(load: ClusterLoad) -> str | None:
    """A sentence about why the fullest disk remains clearly fuller than the emptiest, or None if disks are even."""
    if load.disk_gap < load.disk_gap_to_begin:
        return None
    emptiest, *_, fullest = sorted(load.serving, key=load.levels.__getitem__)
    cause = _explain_fullest_disk(load, fullest, emptiest)
    return (
        f"broker {fullest} still uses a larger share of its disk for replicas than broker {emptiest}, because {cause}"
    )


def _explain_fullest_disk(load: ClusterLoad, fullest: int, emptiest: int) -> str:
    """The first cause that explains why broker ``fullest`` has more than its share of the data, which is level 1.0."""
    own_partitions = [index for index, part in enumerate(load.partitions) if fullest in part.replicas]
    changeable = set(load.changeable)
    fixed = [index for index in own_partitions if index not in changeable]
    even_weight = load.disk_unit * load.capacity[fullest]
    fixed_level = sum(load.weights[index] for index in fixed) / even_weight
    # Replicas that can't move are the cause if they alone exceed the broker's share, and are nearly all that it has.
    if fixed_level > max(1.0, load.levels[fullest] - load.disk_gap_to_begin):
        return _name_fixed(load, fixed)

    are_in_different_racks = load.brokers.racks.get(fullest) != load.brokers.racks.get(emptiest)
    if are_in_different_racks and _count_rack_room(load, fullest) < _count_rack_room(load, emptiest):
        return _blame_rack(load, fullest)

    largest = load.partitions[max(own_partitions, key=load.weights.__getitem__)].name
    return _blame_room(load, fullest) or (
        "moving any of its replicas would make racks or the brokers' load less even. Its largest partition is "
        f"{largest}, with {describe_bytes(load.brokers.disks.size(largest))}"
    )


def _blame_fixed(load: ClusterLoad, own: list[int], scale: TrafficScale) -> str | None:
    """The cause, if the partitions that can't change are alone too much traffic for a broker."""
    changeable = set(load.changeable)
    fixed = [index for index in own if index not in changeable and load.rates[index]]
    if sum(load.rates[index] for index in fixed) / scale.unit > scale.even:
        return _name_fixed(load, sorted(fixed, key=lambda index: -load.rates[index]))
    return None


def _name_fixed(load: ClusterLoad, fixed: list[int]) -> str:
    topics = list(dict.fromkeys(load.partitions[index].name.topic for index in fixed))
    if excluded := [topic for topic in topics if topic in load.excluded]:
        return f"{name_items('topic', excluded, 'are')} excluded from the rebalance"
    return (
        f"partitions of {name_items('topic', topics)} can't be changed now: they have a replica on a broker that is "
        "unavailable, or another tool is moving or throttling them"
    )


def _count_rack_room(load: ClusterLoad, broker: int) -> float:
    """The number of typical disks in a broker's rack."""
    return sum(load.capacity[other] for other in load.serving if load.brokers.rack(other) == load.brokers.rack(broker))


def _is_in_small_rack(load: ClusterLoad, broker: int) -> bool:
    racks = [load.brokers.rack(other) for other in load.serving]
    return broker in load.brokers.racks and racks.count(load.brokers.rack(broker)) < max(map(racks.count, racks))


def _blame_rack(load: ClusterLoad, broker: int) -> str:
    rack = load.brokers.rack(broker)
    brokers = format_count(sum(load.brokers.rack(other) == rack for other in load.serving), "broker")
    return (
        f"its rack {rack} has to store a share of the replicas on only {brokers}. Give all racks the same number of "
        "brokers, with disks of the same size"
    )


def _blame_room(load: ClusterLoad, broker: int) -> str | None:
    """The cause, if no other broker has room for a typical replica of this one."""
    disks = load.brokers.disks
    sizes = [disks.size(part.name) for part in load.partitions if broker in part.replicas]
    others = [other for other in load.serving if other != broker]
    if any(sizes) and others and all(other in disks.left and disks.left[other] < fmean(sizes) for other in others):
        return (
            f"further moves would fill the other brokers' disks above {disks.percent} %. Raise storage.size, or add "
            "brokers"
        )
    return None


def _blame_low_traffic() -> str:
    return f"Sluice starts no changes for a difference of {_per_second(NEGLIGIBLE)} or less"


def _blame_coarseness(load: ClusterLoad, own: list[int]) -> str:
    hottest = max(own, key=load.rates.__getitem__)
    return (
        "moving any of its replicas would overload another broker, or make racks or disks less even. Its busiest "
        f"partition is {load.partitions[hottest].name}, with {_per_second(load.rates[hottest])}"
    )


def _per_second(rate: float) -> str:
    return f"{describe_bytes(round(rate))} per second"
