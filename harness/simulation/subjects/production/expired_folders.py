"""Stray folders that outlive their topic's retention; and the check of which of them are deleted."""

from harness.simulation.kafka.batches import NewRecord
from harness.simulation.subject import Subject, action

_HOUR_MS = 3_600_000
_SHORT = {"retention.ms": str(_HOUR_MS)}
_EXPIRED = "expired"
_TOPICS = {
    _EXPIRED: (_SHORT, (0, 0)),
    "late-then-early": (_SHORT, (1000 * _HOUR_MS, 0)),
    "undated": (_SHORT, (None,)),
    "compacted-too": (_SHORT | {"cleanup.policy": "compact,delete"}, (0,)),
    "limited-by-size": ({"retention.ms": "-1", "retention.bytes": "1000000"}, (0,)),
    "held-by-acl": (_SHORT, (0,)),
}
"""Each topic's settings, and the distance of each batch's timestamp from the present. None is no timestamp."""


def has_expired(kafka, stray):
    """Whether a folder's topic exists, deletes by time alone, and would have deleted every record of the folder."""
    topic = kafka.topics.get(stray.topic)
    if topic is None or topic.id != stray.topic_id or topic.setting("cleanup.policy") != "delete":
        return False
    limit = topic.number("retention.ms")
    return limit >= 0 and all(0 <= batch.max_timestamp < kafka.now_ms() - limit for batch in stray.batches)


class ExpiredFolders(Subject):
    name = "expired_folders"

    @action(1, is_epilogue=True)
    def outlive_retention(self):
        """A broker is replaced during an outage of three hours. When it returns, no partition has its records."""
        simulation, cluster, kafka = self.simulation, self.simulation.cluster, self.simulation.kafka
        if not cluster.pass_time(900, until=simulation.last_copies.is_whole):
            return
        brokers = [broker.id for broker in kafka.list_serving() if not broker.is_cordoned][-3:]
        if len(brokers) < 3:
            return
        node = brokers[-1]
        partitions = [self._create_topic(name, brokers) for name in _TOPICS]
        simulation.outages.lose_machine(node=node, time="3h", then=0)
        cluster.pass_time(9000, until=lambda: not kafka.list_partitions(node), jumps=(70, 1800))
        moved = [one for one in partitions if node not in one.replicas and one.leader is not None]
        for partition in moved:
            kafka.set_config(partition.topic.name, _TOPICS[partition.topic.name][0])
            partition.roll()
            partition.move_start(partition.end, "retention")
            partition.drop_segments()
        if cluster.pass_time(4 * 3600, until=lambda: cluster.is_serving(node)):
            cluster.wait(time="3m", then=0)
            self._check_folders(node, {partition.topic.name for partition in moved})

    def _create_topic(self, name, brokers):
        kafka = self.simulation.kafka
        _, distances = _TOPICS[name]
        # The double has one log for all replicas, so the topic gets its retention only after the move.
        config = {"retention.ms": "-1", "message.timestamp.after.max.ms": str(2000 * _HOUR_MS)}
        [partition] = kafka.create_topic(name, config=config, placements=[brokers]).partitions
        for distance in distances:
            kafka.produce(name, 0, NewRecord(b"key", timestamp=-1 if distance is None else kafka.now_ms() + distance))
        if name == "held-by-acl":
            kafka.add_acl("User:*", "Delete", "Topic", name, permission="Deny")
        return partition

    def _check_folders(self, node, moved):
        kept = {stray.topic for stray in self.simulation.kafka.brokers[node].strays} & moved
        if _EXPIRED in kept:
            self.simulation.violate("a stray folder that its topic's retention would have deleted is deleted", node)
        if deleted := moved - kept - {_EXPIRED}:
            self.simulation.violate("retention deletes only stray folders whose records have expired", sorted(deleted))
