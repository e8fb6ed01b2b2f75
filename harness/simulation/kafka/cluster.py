"""The simulated Kafka cluster: its brokers, their settings, its journal of changes, and its handling of requests."""

import math
import uuid
from dataclasses import dataclass, field
from typing import Any, NamedTuple

from harness.simulation.kafka import settings
from harness.simulation.kafka.answers import answer_request
from harness.simulation.kafka.backups import BackupActs
from harness.simulation.kafka.cleaning import clean_partition
from harness.simulation.kafka.errors import RefusalError
from harness.simulation.kafka.groups import GroupActs
from harness.simulation.kafka.open_listeners import OpenListenerActs
from harness.simulation.kafka.quorum import QuorumActs
from harness.simulation.kafka.replication import ReplicationActs, Stray
from harness.simulation.kafka.security import SecurityActs
from harness.simulation.kafka.topics import TopicActs, change_config, print_id
from harness.simulation.kafka.transactions import Transaction, TransactionActs

FEATURES = {
    "eligible.leader.replicas.version": 1,
    "group.version": 1,
    "kraft.version": 1,
    "metadata.version": 33,
    "share.version": 2,
    "streams.version": 1,
    "transaction.version": 2,
}
_SNAPSHOT_SECONDS = 3600
_SMALL_INTERNAL_TOPICS = {"offsets.topic.num.partitions": "3", "transaction.state.log.num.partitions": "3"}


class Change(NamedTuple):
    """An entry of the journal. The package's docstring lists the kinds."""

    time: float
    principal: str | None
    kind: str
    subject: Any
    before: Any
    after: Any
    cause: str | None = None
    records: Any = ()


@dataclass
class Broker:
    """A broker.

    Attributes:
        other_bytes: the room that other files take on its disk.
        most_used_bytes: the most that its disk has held, since `limit_disks`.
        config: its own dynamic settings.
        properties: the file that it started with; None if it shares the cluster's ``static_config``.
        is_cordoned: what its last heartbeat said. A change of its settings doesn't reach a broker that is down.
        stuck_with: the settings that it goes on using while it can't apply the stored ones.
        earlier_defaults: the dynamic defaults that it still has, if it hasn't heard of their latest change yet.
        knows_open_listeners: whether it runs Sluice's classes for listeners without authentication.
    """

    id: int
    host: str
    port: int = 9092
    rack: str | None = None
    fenced: bool = False
    disk_bytes: int = 100 * 2**30
    other_bytes: int = 0
    most_used_bytes: int = 0
    config: dict[str, str] = field(default_factory=dict)
    strays: list[Stray] = field(default_factory=list)
    unassigned: list[Stray] = field(default_factory=list)
    """Folders that become strays at its next start."""
    uncreated: set = field(default_factory=set)
    """The partitions that it got while it was down. It has no folders for them yet."""
    properties: dict[str, str] | None = None
    stuck_with: dict[str, str] | None = None
    earlier_defaults: dict[str, str] | None = None
    is_cordoned: bool = False
    knows_open_listeners: bool = False
    started: float = 0.0
    anonymous_connections: list = field(default_factory=list)


class Kafka(
    TopicActs, ReplicationActs, QuorumActs, BackupActs, GroupActs, TransactionActs, SecurityActs, OpenListenerActs
):
    """See the package's docstring."""

    def __init__(self, now, random, *, brokers=3, cluster_id=None, config=None):
        """``brokers``: how many, or their ids. ``config``: their static settings."""
        self.now = now
        self.random = random
        self.cluster_id = cluster_id or print_id(uuid.UUID(int=random.getrandbits(127)))
        self.domain = f"kafka-{random.getrandbits(32):08x}.test"
        self.static_config = change_config(_SMALL_INTERNAL_TOPICS, config or {})
        self.default_config = {}
        self.unregistered_configs = {}
        """The dynamic settings of unregistered brokers, which a later broker with the same id gets."""
        self._created, self._config_changes = now(), []
        self.features = dict(FEATURES)
        self.supported_features = dict(FEATURES)
        self.topics = {}
        self.deleted_topic_ids = set()
        """The topics whose deletion the metadata log records."""
        self.groups = {}
        self.group_configs = {}
        self.transactions = {}
        self.next_producer_id = 1000
        self.journal = []
        self.rolls_every_batch = True
        self.disks_fill_up = False
        self.copies_slowly = False
        self.catches_up_slowly = False
        self.refusing_leaders = set()
        self.stalled_followers = set()
        self.closed_brokers = set()
        self.stopped_controllers = {}
        self.active_controller = None
        self.last_metadata = None

        self.authorizer = False
        self.super_users = set()
        self.acls = []
        self.credentials = {}
        self.tokens, self.token_expiries = {}, {}
        self.longest_token_session = math.inf  # seconds, as connections.max.reauth.ms
        self.quotas = {}
        self.open_ports = {}
        self.client_host = "127.0.0.1"
        self.map_login = lambda name: name
        self.trusts = lambda certificate_pem: True
        self.check_client = lambda settings, where: None

        self.before_request = None
        self.after_write = None
        self.after_change = None
        self.latency = None
        self.unreachable = False
        self.throttles = False
        self.throttle_ms = 1000
        self.produced_bytes_per_second = math.inf
        self.verifies_transactions = True
        self.lost_markers = 0
        self.compares_epochs = False
        self.encodes_listed_users = False
        self.refuses = {}
        self.delayed_apis = set()
        self.offline = set()
        self.protected_settings = set()
        self.hidden_topics = set()
        self.unsupported = set()
        self.max_versions = {}
        self.acting = None
        """The principal whose request is being answered."""

        self.brokers = {}
        for node in range(brokers) if isinstance(brokers, int) else brokers:
            self.start_broker(node)
        self.voters = {node: self.make_directory_id(node) for node in list(self.brokers)[:3]}
        self.observers = {}

    def now_ms(self):
        return int(self.now() * 1000)

    def note(self, kind, subject, before, after, *, cause=None, records=()):
        self.journal.append(Change(self.now(), self.acting, kind, subject, before, after, cause, records))
        if self.after_change:
            self.after_change(self.journal[-1])

    def answer(self, request, version, principal, node):
        """The response of broker ``node`` to one of kafka-python's requests."""
        return answer_request(self, request, version, principal, node)

    def commit(self, subject, offsets=None, *, member=None, transaction=None):
        """Commit a transaction, or a group's offsets as `commit_offsets` does."""
        if isinstance(subject, Transaction):
            self.require_open(subject)
            self.end_transaction(subject, committed=True, bump=self.bumps_epochs)
            return
        if transaction is not None:
            self.require_open(transaction)
        self.commit_offsets(subject, offsets, member=member, transaction=transaction)

    def clean(self):
        """Do what Kafka does by itself, up to now."""
        self.expire_transactions()
        self.expire_offsets()
        now = self.now_ms()
        forgotten = now - self.number("producer.id.expiration.ms")
        for topic in self.topics.values():
            for partition in topic.partitions:
                clean_partition(partition, now)
                for producer_id, producer in list(partition.producers.items()):
                    if producer.open_from is None and producer.last_timestamp <= forgotten:
                        del partition.producers[producer_id]

    def list_serving(self):
        return [broker for broker in self.brokers.values() if not broker.fenced]

    def start_broker(self, node, **fields):
        """Register a broker or let it serve again; ``fields`` are those of `Broker`."""
        if node not in self.brokers:
            config = self.unregistered_configs.pop(node, {})
            self.brokers[node] = Broker(node, f"broker-{node}.{self.domain}", config=config)
        broker = self.brokers[node]
        vars(broker).update(fields, fenced=False, started=self.now())
        self._send_heartbeat(broker)
        self.find_strays(node)
        self._elect_all()
        return broker

    def stop_broker(self, node):
        self.brokers[node].fenced = True
        self.forget_anonymous_clients(node)
        self._elect_all()

    def make_directory_id(self, node):
        return uuid.uuid5(uuid.NAMESPACE_DNS, f"{node}.{self.domain}")

    def find_coordinator(self, key, *, transactional=False):
        """The broker that coordinates a group or a transactional id. Their topic is created when first needed."""
        name = "__transaction_state" if transactional else "__consumer_offsets"
        if name not in self.topics:
            count = self.number(f"{'transaction.state.log' if transactional else 'offsets.topic'}.num.partitions")
            acting, self.acting = self.acting, None
            self.create_topic(name, count, {"cleanup.policy": "compact", "segment.bytes": 104857600})
            self.acting = acting
        partitions, code = self.topics[name].partitions, 0
        for letter in key:
            code = (31 * code + ord(letter)) & 0xFFFFFFFF
        leader = partitions[min(code, 2**32 - code) % len(partitions)].leader
        if leader is None:
            raise RefusalError("COORDINATOR_NOT_AVAILABLE")
        return leader

    def setting(self, key, node=None):
        """The value in effect of one of the brokers' settings, as text: on one broker, or wherever all is well."""
        if node is not None:
            return self.list_in_effect(node).get(key) or settings.BROKER_SETTINGS[key].default
        return self.default_config.get(key) or self.static_config.get(key) or settings.BROKER_SETTINGS[key].default

    def number(self, key):
        return int(self.setting(key))

    def list_in_effect(self, node):
        """The settings that a broker uses in place of Kafka's defaults."""
        broker = self.brokers[node]
        if broker.stuck_with is not None:
            return broker.stuck_with
        return self._merge(broker, self.list_known_defaults(node), broker.config)

    def list_known_defaults(self, node):
        """The dynamic defaults of all brokers, as far as this broker has heard of them."""
        broker = self.brokers.get(node)
        if broker is None or broker.earlier_defaults is None:
            return self.default_config
        return broker.earlier_defaults

    def find_topic_default(self, key, node=None):
        """The value of a topic's setting where the topic has none, and its source. ``node`` is the broker asked."""
        setting = settings.TOPIC_SETTINGS[key]
        stuck_with = self.brokers[node].stuck_with if node in self.brokers else None
        for name in setting.synonyms:
            if stuck_with is not None:
                if name in stuck_with:
                    return settings.convert_to_ms(name, stuck_with[name]), settings.STATIC
            elif name in self.default_config:
                return self.default_config[name], settings.OF_ALL_BROKERS
            elif name in self.static_config:
                return settings.convert_to_ms(name, self.static_config[name]), settings.STATIC
        return setting.default, settings.DEFAULT

    def check_broker_config(self, changes, node):
        """Replace it to have a broker refuse settings for a reason that only its image knows."""

    def set_broker_config(self, changes, node=None, *, validate_only=False, validator=None):
        """Set dynamic settings of one broker, or the default of all; None removes one.

        Only the broker that receives the request, ``validator``, checks whether it could apply the result.
        """
        self.check_broker_config(changes, validator)
        config = self.default_config if node is None else self.brokers[node].config
        before, after = dict(config), settings.validate_broker_config(change_config(config, changes))
        if (broker := self.brokers.get(validator)) is not None:
            layers = (after, broker.config) if node is None else (self.list_known_defaults(validator), after)
            if fault := settings.find_thread_fault(self.list_in_effect(validator), self._merge(broker, *layers)):
                raise RefusalError("INVALID_REQUEST", fault)
        if after != before and not validate_only:
            used = {one: self.list_in_effect(one) for one in self.brokers if node in (None, one)}
            config.clear()
            config.update(after)
            self._config_changes.append((self.now(), node, after))
            if node is None and "min.insync.replicas" in changes:
                for partition in self.list_partitions():
                    partition.eligible.clear()
            for one, in_effect in used.items():
                self._apply_stored_settings(self.brokers[one], in_effect)
            self.note("broker config", node, before, after)

    def boot_broker_settings(self, node, properties, *, new_disk=False):
        """Start a broker with this file. It takes its last snapshot's settings unchecked, and then the stored ones."""
        broker = self.brokers[node]
        broker.properties = {key: value for key, value in properties.items() if key in settings.BROKER_SETTINGS}
        snapshot_time = self.now() - (self.now() - self._created) % _SNAPSHOT_SECONDS
        snapshot = {of: config for time, of, config in self._config_changes if time < snapshot_time and not new_disk}
        self._apply_stored_settings(broker, self._merge(broker, snapshot.get(None, {}), snapshot.get(node, {})))

    def _merge(self, broker, defaults, own):
        return {**self.static_config, **(broker.properties or {}), **defaults, **own}

    def _apply_stored_settings(self, broker, in_effect):
        """A broker applies all stored settings, or none."""
        stored = self._merge(broker, self.list_known_defaults(broker.id), broker.config)
        broker.stuck_with = in_effect if settings.find_thread_fault(in_effect, stored) else None
        self._send_heartbeat(broker)

    def _send_heartbeat(self, broker):
        if not broker.fenced:
            broker.is_cordoned = bool(self.list_in_effect(broker.id).get("cordoned.log.dirs"))

    def _elect_all(self):
        for topic in self.topics.values():
            for partition in topic.partitions:
                self.elect(partition)
