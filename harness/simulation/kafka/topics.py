"""Topics, and what clients and administrators do to them."""

import base64
import re
import uuid
from itertools import zip_longest

from harness.simulation.kafka import settings
from harness.simulation.kafka.batches import CODECS, Batch, NewRecord, Record
from harness.simulation.kafka.errors import RefusalError
from harness.simulation.kafka.log import Partition

INTERNAL_TOPICS = ("__consumer_offsets", "__transaction_state", "__share_group_state")
_NAME = re.compile(r"[a-zA-Z0-9._-]{1,249}")


def print_id(topic_id):
    """An id as Kafka prints it."""
    return base64.urlsafe_b64encode(topic_id.bytes).decode().rstrip("=")


def is_valid_name(name):
    return bool(_NAME.fullmatch(name)) and name not in (".", "..")


def change_config(config, changes):
    """``config`` with ``changes``, in which None removes a key."""
    return {key: str(value) for key, value in (config | changes).items() if value is not None}


class Topic:
    """``config`` has the settings that are set on the topic itself."""

    def __init__(self, kafka, name, config):
        self.kafka = kafka
        self.name = name
        self.uuid = uuid.UUID(int=kafka.random.getrandbits(127), version=4)
        self.id = print_id(self.uuid)
        self.created = kafka.now()
        self.config = config
        self.partitions = []

    def setting(self, key):
        """The value in effect, as text."""
        value = self.config.get(key)
        return self.kafka.find_topic_default(key)[0] if value is None else value

    def number(self, key):
        return int(self.setting(key))


class TopicActs:
    """The part of `Kafka` that has topics."""

    def find_topic(self, name):
        if name not in self.topics:
            raise RefusalError("UNKNOWN_TOPIC_OR_PARTITION")
        return self.topics[name]

    def find_topic_by_id(self, topic_id):
        for topic in self.topics.values():
            if topic.uuid == topic_id:
                return topic
        raise RefusalError("UNKNOWN_TOPIC_ID")

    def find_partition(self, name, index):
        partitions = self.find_topic(name).partitions
        if not 0 <= index < len(partitions):
            raise RefusalError("UNKNOWN_TOPIC_OR_PARTITION")
        return partitions[index]

    def create_topic(self, name, partitions=1, config=None, *, replicas=None, placements=None, validate_only=False):
        """Create a topic, with up to three replicas unless told. -1 asks for the brokers' default."""
        if not is_valid_name(name):
            raise RefusalError("INVALID_TOPIC", f"Topic name is invalid: '{name}'")
        if name in self.topics:
            raise RefusalError("TOPIC_ALREADY_EXISTS", f"Topic '{name}' already exists.")
        if "." in name or "_" in name:
            for other in self.topics:
                if other.replace(".", "_") == name.replace(".", "_"):
                    raise RefusalError("INVALID_TOPIC", f"Topic '{name}' collides with existing topic: {other}")
        config = self._validate_config({key: v if v is None else str(v) for key, v in (config or {}).items()})
        if not placements:
            replicas = min(3, len(self.list_serving())) if replicas is None else replicas
            if replicas < -1 or replicas == 0:
                message = "Replication factor must be larger than 0, or -1 to use the default value."
                raise RefusalError("INVALID_REPLICATION_FACTOR", message)
            if partitions < -1 or partitions == 0:
                raise RefusalError(
                    "INVALID_PARTITIONS", "Number of partitions was set to an invalid non-positive value."
                )
            partitions = self.number("num.partitions") if partitions == -1 else partitions
            replicas = self.number("default.replication.factor") if replicas == -1 else replicas
            placements = self._place(partitions, replicas, len(self.topics))
        self._validate_placements(placements)
        if validate_only:
            return None
        topic = self.topics[name] = Topic(self, name, config)
        self._add(topic, placements)
        self.note("create topic", name, None, topic)
        return topic

    def delete_topic(self, name):
        topic = self.find_topic(name)
        for partition in topic.partitions:
            self.leave_folders(partition, partition.replicas)
            partition.move_start(partition.end, "DeleteTopics")
        del self.topics[name]
        self.deleted_topic_ids.add(topic.id)
        self.note("delete topic", name, topic, None)
        for group in self.groups.values():
            for place in [place for place in group.offsets if place[0] == name]:
                self.delete_offset(group, place, "DeleteTopics")

    def add_partitions(self, name, count, *, placements=None, validate_only=False):
        """Raise a topic to ``count`` partitions."""
        topic = self.find_topic(name)
        before = len(topic.partitions)
        if count == before:
            raise RefusalError("INVALID_PARTITIONS", f"Topic already has {before} partition(s).")
        if count < before:
            message = f"The topic {name} currently has {before} partition(s); {count} would not be an increase."
            raise RefusalError("INVALID_PARTITIONS", message)
        placements = placements or self._place(count - before, len(topic.partitions[0].replicas), before)
        self._validate_placements(placements)
        if not validate_only:
            self._add(topic, placements)
            self.note("partitions", name, before, count)

    def set_config(self, name, changes, *, validate_only=False):
        """Set keys of a topic; None removes one."""
        if name not in self.topics:
            self._validate_config(change_config({}, changes))
        topic = self.find_topic(name)
        before, after = topic.config, self._validate_config(change_config(topic.config, changes))
        if after != before and not validate_only:
            topic.config = after
            if "min.insync.replicas" in changes:
                for partition in topic.partitions:
                    partition.eligible.clear()
            self.note("topic config", name, before, after)

    def produce(self, topic, partition, *records, transaction=None, compression="none"):
        """Write one batch, and return its records as the log has them.

        A record is a `NewRecord`, a tuple of its fields, or a value. Keys and values are bytes or text.
        """
        log, now = self.find_partition(topic, partition), self.now_ms()
        new = [NewRecord(*record) if isinstance(record, tuple) else NewRecord(value=record) for record in records]
        batch = Batch(
            [
                Record(
                    offset,
                    _to_bytes(one.key),
                    _to_bytes(one.value),
                    tuple((name, _to_bytes(value)) for name, value in one.headers),
                    now if one.timestamp is None else int(one.timestamp),
                    0.0,
                )
                for offset, one in enumerate(new)
            ],
            codec=CODECS[compression],
        )
        if transaction is not None:
            self.require_open(transaction)
            known = log.producers.get(transaction.producer_id)
            batch.producer_id, batch.producer_epoch = transaction.producer_id, transaction.epoch
            batch.sequence = known.last_sequence + 1 if known and known.epoch == transaction.epoch else 0
            batch.transactional = True
        self.append(log, batch, transaction)
        return batch.records

    def append(self, partition, batch, transaction=None):
        if partition.leader is None:
            raise RefusalError("NOT_LEADER_OR_FOLLOWER")
        if len(partition.isr) < partition.min_isr:
            raise RefusalError("NOT_ENOUGH_REPLICAS")
        if self.awaits_followers(partition):
            raise RefusalError("REQUEST_TIMED_OUT")
        if self.disks_fill_up:
            self.take_disk_space(partition, batch.size)
        if transaction is not None:
            self.include(transaction, partition=partition)
        partition.append(batch)

    def delete_records(self, topic, partition, before):
        """Delete the records before an offset; -1 is the end."""
        log = self.find_partition(topic, partition)
        if topic in INTERNAL_TOPICS:
            raise RefusalError("INVALID_TOPIC")
        if log.topic.setting("cleanup.policy") == "compact":
            raise RefusalError("POLICY_VIOLATION")
        if not -1 <= before <= log.end:
            raise RefusalError("OFFSET_OUT_OF_RANGE")
        log.move_start(log.end if before == -1 else before, "DeleteRecords")

    def _validate_config(self, config):
        return settings.validate_topic_config(config, tiered=self.setting("remote.log.storage.system.enable") == "true")

    def _place(self, count, replicas, first):
        usable = [broker for broker in self.brokers.values() if not broker.is_cordoned]
        nodes = [broker.id for broker in usable if not broker.fenced]
        if replicas > len(nodes) > 0:
            nodes += [broker.id for broker in usable if broker.fenced]
        if replicas > len(nodes):
            raise RefusalError(
                "INVALID_REPLICATION_FACTOR",
                f"Unable to replicate the partition {replicas} time(s): The target replication factor of {replicas}"
                f" cannot be reached because only {len(nodes)} broker(s) are registered or some brokers have all"
                " their log directories cordoned.",
            )
        if any(broker.rack for broker in self.brokers.values()):
            return [self._place_over_racks(usable, first + index)[:replicas] for index in range(count)]
        return [[nodes[(first + index + n) % len(nodes)] for n in range(replicas)] for index in range(count)]

    def _place_over_racks(self, usable, turn):
        """The brokers: one of each rack, then another of each, and so on. Fenced brokers come last in their rack."""
        racks = {}
        for broker in usable:
            racks.setdefault(broker.rack, []).append(broker)
        rows = [
            sorted(_rotate(brokers, turn // len(racks)), key=lambda broker: broker.fenced)
            for brokers in _rotate(list(racks.values()), turn)
        ]
        return [broker.id for column in zip_longest(*rows) for broker in column if broker]

    def _validate_placements(self, placements):
        for replicas in placements:
            if not replicas or len(set(replicas)) < len(replicas) or not self.brokers.keys() >= set(replicas):
                raise RefusalError("INVALID_REPLICATION_ASSIGNMENT", f"The replicas {replicas} aren't possible.")
            for node in replicas:
                if self.brokers[node].is_cordoned:
                    raise RefusalError(
                        "INVALID_REPLICATION_ASSIGNMENT",
                        f"The manual partition assignment includes broker {node}, but all its log directories are "
                        "cordoned.",
                    )

    def _add(self, topic, placements):
        for replicas in placements:
            topic.partitions.append(Partition(topic, len(topic.partitions), replicas))
            self.note_uncreated(topic.partitions[-1], replicas)
            self.elect(topic.partitions[-1])


def _rotate(items, turn):
    return items[turn % len(items) :] + items[: turn % len(items)]


def _to_bytes(data):
    return data.encode() if isinstance(data, str) else data
