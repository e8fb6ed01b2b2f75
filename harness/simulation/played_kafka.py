"""A simulated Kafka cluster for tests of node management, which returns the state that the test sets."""

from collections.abc import Callable, Iterable
from dataclasses import dataclass, field, replace
from datetime import UTC, datetime
from typing import Any

from sluice.api.objects import Cluster, Key
from sluice.api.reasons import Reason
from sluice.engine.probe.prober import ProbeTargets
from sluice.kafka.errors import KafkaRefusedError, KafkaUnreachableError, ResultsByKey
from sluice.kafka.settings import ConnectionSettings
from sluice.plan.cluster.upgrade.feature_levels import Feature
from sluice.plan.cluster.upgrade.load_analysis import LoadCounters
from sluice.plan.cluster.upgrade.probe_analysis import ProbeResults
from sluice.plan.kafka_types import (
    AclBinding,
    Broker,
    ClusterDescription,
    ConfigValue,
    LeaderCandidates,
    LogDir,
    LogDirReplica,
    PartitionDescription,
    QuorumDescription,
    QuorumReplica,
    Reassignment,
    TopicDescription,
    TopicPartition,
)


@dataclass
class PlayedKafka:
    """Answers as a healthy Kafka does whose brokers are the pods that are ready."""

    ready: Callable[[], set[int]]
    defaults: dict[str, ConfigValue] = field(default_factory=dict)
    own: dict[int, dict[str, ConfigValue]] = field(default_factory=dict)
    """Dynamic settings of single brokers."""
    settings: ConnectionSettings | None = None
    fence: Callable[[], None] = lambda: None
    isr: set[int] | None = None
    placed: tuple[int, ...] = (0, 1, 2)
    """Replicas of the one partition."""
    moving: dict[TopicPartition, Reassignment] = field(default_factory=dict)
    directories: dict[int, str] = field(default_factory=dict)
    """Directory ids of the controllers, as their disks were formatted."""
    voting: set[int] = field(default_factory=set)
    """Controllers that got a vote."""
    voteless: set[int] = field(default_factory=set)
    """Controllers that had one."""
    unheard: set[int] = field(default_factory=set)
    """Controllers that vote, and haven't fetched from the leader yet."""
    refuses: set[str] = field(default_factory=set)
    """Configuration keys whose values it doesn't like."""
    has_login_classes: bool = True
    features: dict[str, tuple[int, int]] = field(default_factory=dict)
    """Level and highest level of features."""
    registered: set[int] = field(default_factory=set)
    """Brokers that the controllers know of."""
    fenced: set[int] = field(default_factory=set)
    """Brokers whose pods are ready, and that don't serve."""

    async def describe_cluster(self) -> ClusterDescription:
        if not self.ready():
            raise KafkaUnreachableError("nobody answers")
        self.registered |= self.ready()
        serving = self.ready() - self.fenced
        brokers = tuple(Broker(i, f"host-{i}", 9091, None, i not in serving) for i in sorted(self.registered))
        return ClusterDescription(cluster_id="played", controller_id=0, brokers=brokers)

    async def unregister_broker(self, broker: int) -> None:
        assert broker not in self.ready(), "it would not notice"
        self.fence()
        self.registered.discard(broker)

    @property
    def voters(self) -> set[int]:
        """Controllers that vote: the first ones, and what has become of them."""
        return (set(self.directories) or {0, 1, 2}) - self.voteless | self.voting

    async def describe_quorum(self) -> QuorumDescription:
        ready, voters = self.ready(), self.voters
        now = {i: -1 if i in self.unheard or i not in ready else 100_000 for i in ready | voters}
        known = {i: QuorumReplica(i, self.directories.get(i, ""), 10, now[i], now[i]) for i in sorted(now)}
        observers = tuple(known[i] for i in known if i not in voters)
        return QuorumDescription(min(ready), 1, 10, tuple(known[i] for i in known if i in voters), observers)

    async def add_voter(self, controller: int, directory_id: str, endpoint: tuple[str, str, int]) -> None:
        self.fence()
        assert controller in self.ready(), "Kafka asks it"
        self.voting.add(controller)
        self.voteless.discard(controller)

    async def remove_voter(self, controller: int, directory_id: str) -> None:
        self.fence()
        self.voteless.add(controller)
        self.voting.discard(controller)

    async def unregister_controller(self, controller: int) -> None:
        assert controller not in self.ready() | self.voters
        self.fence()

    async def describe_topics(self, names: Any = None) -> dict[str, TopicDescription]:
        isr = tuple(sorted(self.ready() if self.isr is None else self.isr))
        leader = next((replica for replica in self.placed if replica in isr), None)
        orders = TopicDescription(
            "orders", "id", (PartitionDescription(id=0, leader=leader, leader_epoch=1, replicas=self.placed, isr=isr),)
        )
        return {"orders": orders} if names is None or "orders" in names else {}

    async def describe_all_candidates(self, topics: Iterable[str]) -> dict[TopicPartition, LeaderCandidates]:
        return {
            TopicPartition(name, one.id): LeaderCandidates(
                topic_id=topic.id, leader=one.leader, leader_epoch=one.leader_epoch, replicas=one.replicas, isr=one.isr
            )
            for name, topic in (await self.describe_topics(list(topics))).items()
            for one in topic.partitions
        }

    async def each_topic(self, names: Any) -> ResultsByKey[str, TopicDescription]:
        return ResultsByKey({name: topic for name, topic in (await self.describe_topics()).items() if name in names})

    async def describe_topic_configs(self, keys: Any) -> dict[str, dict[str, ConfigValue]]:
        return {"orders": {"min.insync.replicas": ConfigValue("2", False)}}

    async def list_reassignments(self) -> dict[TopicPartition, Reassignment]:
        return dict(self.moving)

    async def describe_broker_defaults(self, *, node: int | None = None) -> dict[str, ConfigValue]:
        return dict(self.defaults)

    async def describe_broker_configs(self, brokers: Iterable[int]) -> dict[int, dict[str, ConfigValue]]:
        return {broker: dict(self.defaults) for broker in brokers}

    async def describe_settings_in_effect(self, broker: int, keys: Iterable[str]) -> dict[str, ConfigValue]:
        values = {key: ConfigValue(value.value, False) for key, value in self.defaults.items()} | self.own.get(
            broker, {}
        )
        return {key: values[key] for key in keys if key in values}

    async def alter_broker_configs(
        self, changes: dict[str, str | None], *, broker: int | None = None, validate_only: bool = False
    ) -> None:
        if bad := self.refuses & changes.keys():
            raise KafkaRefusedError(Reason.KAFKA_REFUSED, f"all brokers: invalid value for {sorted(bad)[0]}")
        if not self.has_login_classes and any("dev.sluice." in str(value) for value in changes.values()):
            raise KafkaRefusedError(Reason.KAFKA_REFUSED, "the class could not be found", code="INVALID_REQUEST")
        if validate_only:
            return
        self.fence()
        stored = self.defaults if broker is None else self.own.setdefault(broker, {})
        for key, value in changes.items():
            if value is None:
                stored.pop(key, None)
            else:
                stored[key] = ConfigValue(value, True)

    async def describe_log_dirs(self) -> list[LogDir]:
        replicas = {1: (LogDirReplica(1, "orders", 0, 100),)}
        return [LogDir(i, 2**30, 2**29, replicas.get(i, ())) for i in sorted(self.ready() - self.fenced)]

    async def describe_volumes(self) -> list[LogDir]:
        return [replace(folder, replicas=()) for folder in await self.describe_log_dirs()]

    async def log_end_offsets(self, broker: int, partitions: Iterable[TopicPartition]) -> dict[TopicPartition, int]:
        return dict.fromkeys(partitions, 0)  # nobody writes

    async def each_latest_offset(self, partitions: Any, topics: Any = None) -> ResultsByKey[TopicPartition, int]:
        return ResultsByKey(dict.fromkeys(partitions, 0))

    each_earliest_offset = each_latest_offset

    async def partitions_by_leader(self, partitions: Any, topics: Any) -> dict[int, list[TopicPartition]]:
        return {topics["orders"].partitions[0].leader: list(partitions)}

    async def list_groups(self, *only: str) -> dict[str, str]:
        return {}

    async def each_group_config(self, keys: Any) -> ResultsByKey[str, dict[str, ConfigValue]]:
        return ResultsByKey({name: {} for name in keys})

    async def each_group_offsets(self, groups: Any) -> ResultsByKey[str, dict[TopicPartition, int]]:
        return ResultsByKey({group: {} for group in groups})

    async def each_coordinator(self, groups: Any) -> ResultsByKey[str, int]:
        return ResultsByKey(dict.fromkeys(groups, min(self.ready())))

    async def describe_features(self) -> list[Feature]:
        return [Feature(name, level, highest) for name, (level, highest) in self.features.items()]

    async def raise_feature(self, name: str, level: int) -> None:
        self.fence()
        self.features[name] = (level, self.features[name][1])

    async def describe_scram_of(self, prefix: str) -> dict[str, frozenset[str]]:
        return {}

    async def describe_acls(self) -> set[AclBinding]:
        return set()

    async def close(self) -> None:
        pass


@dataclass
class PlayedProbing(ProbeTargets):
    """The probe, which has measured whatever a test says."""

    found: dict[int, ProbeResults] = field(default_factory=dict)
    warm: dict[int, datetime] = field(default_factory=dict)

    def update(self, cluster: Cluster) -> None:
        pass

    def stop_probe(self, key: Key) -> None:
        pass

    def results_since(self, key: Key, since: datetime) -> dict[int, ProbeResults]:
        return self.found

    def report_failing_writes(self, notify: Callable[[Key], None]) -> None:
        pass

    def writes_fail_since(self, key: Key) -> datetime | None:
        return None

    def warm_up(self, key: Key, brokers: Iterable[int]) -> None:
        self.warm |= dict.fromkeys(brokers, datetime.max.replace(tzinfo=UTC))

    def warmed_at(self, key: Key) -> dict[int, datetime]:
        return self.warm


async def no_recovery(address: str) -> None:
    """The answer of a broker that isn't loading its logs."""


async def calm_node(address: str, broker: bool, clock: Callable[[], datetime]) -> LoadCounters:
    """Metrics of a node that has nothing to do."""
    now = clock().timestamp()
    return LoadCounters(at=now, started=0, idle=now, collecting=0, offline=0)
