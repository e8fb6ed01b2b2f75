"""The speed at which new replicas catch up under replication throttles (KIP-73).

A broker counts all bytes of its listed replicas against its rate, but holds back only replicas that aren't in sync. So
new replicas share what the in-sync followers leave.
"""

from collections import Counter

UNTHROTTLED = 2**30
"""The bytes per second of a broker without a throttle."""


def measure_speeds(kafka, partitions, traffic):
    """The bytes per second by which each moving partition's slowest new replica gains on its leader, by partition.

    Args:
        partitions: the moving partitions that are being copied.
        traffic: the bytes per second that producers write, by (topic, partition).
    """
    used = Counter()
    for place, written in traffic.items():
        if place[0] in kafka.topics:
            partition = kafka.find_partition(*place)
            for follower in set(partition.isr) - {partition.leader}:
                used.update(dict.fromkeys(_list_throttles(partition, follower), written))
    copies = Counter(
        throttle
        for partition in partitions
        for follower in partition.moving[0]
        for throttle in _list_throttles(partition, follower)
    )
    speeds = {}
    for partition in partitions:
        shares = [
            max(0, _read_rate(kafka, *throttle) - used[throttle]) / copies[throttle]
            for follower in partition.moving[0]
            for throttle in _list_throttles(partition, follower)
        ]
        speeds[partition] = min(shares, default=UNTHROTTLED) - traffic.get(partition.place, 0)
    return speeds


def _list_throttles(partition, follower):
    """The throttles that count what a follower fetches, as pairs of a role and a broker."""
    throttles = []
    for role, node in (("leader", partition.leader), ("follower", follower)):
        listed = partition.topic.config.get(f"{role}.replication.throttled.replicas", "").split(",")
        if "*" in listed or f"{partition.index}:{node}" in listed:
            throttles.append((role, node))
    return throttles


def _read_rate(kafka, role, node):
    key = f"{role}.replication.throttled.rate"
    return int(kafka.brokers[node].config.get(key) or kafka.default_config.get(key, UNTHROTTLED))
