"""The probe, which continuously times writing a record, reading it back and committing an offset on every broker."""

import asyncio
import logging
import os
import random
from collections import deque
from collections.abc import Callable, Coroutine, Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from datetime import UTC, datetime
from time import monotonic
from typing import Final, NamedTuple

from sluice.api.cluster import Role
from sluice.api.objects import Cluster, Key
from sluice.api.placement import Transfer
from sluice.engine.runtime.errors import NotLeaderError, WaitingError
from sluice.engine.runtime.kafka_clients import KafkaClients
from sluice.kafka.errors import KafkaError, KafkaRefusedError
from sluice.kafka.probe_client import ProbeClient
from sluice.kafka.settings import ConnectionSettings
from sluice.kube.errors import KubeError
from sluice.observability.metrics import ProbeMetrics
from sluice.plan.cluster.nodes.spec_brokers import list_leaving_nodes
from sluice.plan.cluster.probe_topic import NO_RACKS, partition_by_leader, plan_probe
from sluice.plan.cluster.upgrade.probe_analysis import ProbeResults
from sluice.plan.read_only import is_read_only

logger = logging.getLogger(__name__)

CHECK_SECONDS: Final = 60.0
"""Interval between checks of leaders and coordinators while nothing fails: they move without notice."""
OPERATION_SECONDS: Final = 10.0
"""Timeout of one operation: the last bucket of the histograms."""
WARMING_CLIENTS: Final = 6
WARMING_RECORDS: Final = 3
"""Records that each warming client writes. After that a new leader's first writes take a third of the time."""
NO_BROKER: Final = ""
"""Label of errors that are no single broker's."""
LEADER: Final = "leader"
"""Operation of errors of brokers that don't lead their partition."""
MAY_NOT_PLACE: Final = frozenset(
    {"CLUSTER_AUTHORIZATION_FAILED", "TOPIC_AUTHORIZATION_FAILED", "POLICY_VIOLATION", "UNSUPPORTED_VERSION"}
)
"""Error codes with which a Kafka refuses to let its customers choose the leader of a partition."""
INTERNAL: Final = "internal"
"""Operation of errors that nobody has foreseen: faults of the probe's own."""
REMEMBERED: Final = 3000
"""Latest operations of each broker that are remembered: more than an hour at the usual interval."""


@dataclass(kw_only=True)
class _Probe:
    """One cluster that is probed."""

    key: Key
    settings: ConnectionSettings
    interval: float
    brokers: tuple[int, ...]
    client: ProbeClient
    racks: Mapping[int, str]
    routes: Mapping[int, int] = field(default_factory=dict)
    placed_by_others: bool = False
    """Whether the provider of the cluster places partitions, and lets nobody else do it."""
    groups: Mapping[int, str] = field(default_factory=dict)
    checked_at: float | None = None
    """Time of the last check of the topic; None: a check is due before the next round."""
    failing: set[str] = field(default_factory=set)
    """Operations that failed in the last round. Only changes of this set are logged."""
    hurry: asyncio.Event = field(default_factory=asyncio.Event)
    """Set when somebody waits for the next round."""
    cold: set[int] = field(default_factory=set)
    """Brokers that have just started, and are warmed up in the next round."""
    warmed: dict[int, datetime] = field(default_factory=dict)
    """Time of each broker's last warm-up."""
    task: asyncio.Task[None] | None = None


class Prober:
    """Probes any number of clusters from one event loop, over connections that are kept."""

    def __init__(
        self,
        metrics: ProbeMetrics,
        *,
        fence: Callable[[], None] = lambda: None,
        on_request: Callable[[str], None] = lambda _: None,
    ) -> None:
        """``fence`` and ``on_request`` are those of every Kafka client: see `RequestChannel`."""
        self._metrics = metrics
        self.memory = ProbeMemory(lambda: datetime.now(UTC))
        self._fence = fence
        self._on_request = on_request
        self._probes: dict[Key, _Probe] = {}
        self._running = False
        self._stopped = asyncio.Event()
        self._ending: set[asyncio.Task[None]] = set()

    async def run(self) -> None:
        """Probe until `stop` is called or this task is cancelled."""
        self._stopped.clear()
        self._running = True
        for probe in self._probes.values():
            self._start(probe)
        try:
            await self._stopped.wait()
        finally:
            self._running = False
            for probe in self._probes.values():
                self._end(probe)
            if self._ending:
                await asyncio.wait(self._ending)

    def stop(self) -> None:
        """Make `run` return; the clusters to probe are remembered for the next `run`."""
        self._stopped.set()

    def update(
        self,
        cluster: Key,
        settings: ConnectionSettings | None,
        interval: float,
        brokers: Sequence[int],
        racks: Mapping[int, str] = NO_RACKS,
    ) -> None:
        """Probe ``cluster`` every ``interval`` seconds through ``brokers``; not any more if ``settings`` is None.

        ``brokers`` are those that the cluster should have, whether they are up or not. Cheap if nothing is new.
        """
        probe = self._probes.get(cluster)
        if probe is not None and (settings is None or settings != probe.settings):
            self._end(self._probes.pop(cluster))
            probe = None
            if settings is None:
                self._metrics.forget(cluster.namespace, cluster.name)
                self.memory.forget(cluster)
        if settings is None:
            return
        wanted = tuple(sorted(set(brokers)))
        self.memory.keep_brokers(cluster, wanted)
        if probe is None:
            client = ProbeClient(settings, fence=self._fence, on_request=self._on_request)
            self._probes[cluster] = probe = _Probe(
                key=cluster, settings=settings, interval=interval, brokers=wanted, client=client, racks=racks
            )
            if self._running:
                self._start(probe)
            return
        probe.interval = interval
        probe.racks = racks
        if wanted != probe.brokers:
            for gone in set(probe.brokers) - set(wanted):
                self._metrics.forget(cluster.namespace, cluster.name, gone)
                probe.warmed.pop(gone, None)
            probe.brokers = wanted
            probe.checked_at = None
            probe.cold &= set(wanted)

    def warm_up(self, cluster: Key, brokers: Iterable[int]) -> None:
        """Begin the next round at once, and send warm-up writes to ``brokers``, which have just started.

        A cold broker's first requests are slow: clients would wait for a second or two once it leads their partitions.
        So it serves the probe's connections and records first.
        """
        probe = self._probes.get(cluster)
        if probe is not None:
            probe.cold |= set(brokers)
            probe.checked_at = None
            probe.hurry.set()

    def warmed_at(self, cluster: Key) -> Mapping[int, datetime]:
        """Time of this process's last warm-up of each broker of a cluster."""
        probe = self._probes.get(cluster)
        return probe.warmed if probe is not None else {}

    def clear(self) -> None:
        """Stop all probes and remove their metrics, because another operator replica leads."""
        for probe in self._probes.values():
            self._end(probe)
        self._probes.clear()
        self._metrics.clear()
        self.memory.clear()

    def _start(self, probe: _Probe) -> None:
        probe.task = asyncio.create_task(self._probe(probe), name=f"probe of {probe.key}")
        probe.task.add_done_callback(_report_crash)

    def _end(self, probe: _Probe) -> None:
        task = probe.task
        probe.task = None
        if task is not None:
            task.cancel()
            self._ending.add(task)
            task.add_done_callback(self._ending.discard)

    async def _probe(self, probe: _Probe) -> None:
        try:
            # Clusters don't all have their turn at the same moment.
            await asyncio.sleep(random.random() * min(1.0, probe.interval))  # noqa: S311
            while True:
                started = monotonic()
                await self._try_round(probe)
                with suppress(TimeoutError):
                    async with asyncio.timeout(max(0.0, probe.interval - (monotonic() - started))):
                        await probe.hurry.wait()
                probe.hurry.clear()
        finally:
            await probe.client.close()

    async def _try_round(self, probe: _Probe) -> None:
        """Run one round of the probe. No error escapes, so there is always a next round."""
        try:
            self._fence()
            await self._run_round(probe)
        except NotLeaderError:
            # Another replica probes now, or will; if it is us again, the next round tells.
            logger.debug("probe of %s: skipped, because this operator replica isn't the leader", probe.key)
        except Exception as error:  # a probe that ended would look like a cluster that has none
            self._metrics.errors.labels(probe.key.namespace, probe.key.name, NO_BROKER, INTERNAL).inc()
            if INTERNAL not in probe.failing:
                logger.error("probe of %s: internal error, will try again: %s", probe.key, error, exc_info=error)
            probe.failing.add(INTERNAL)
            probe.checked_at = None

    async def _run_round(self, probe: _Probe) -> None:
        failed: dict[str, str] = {}
        if probe.checked_at is None or monotonic() - probe.checked_at > CHECK_SECONDS:
            await self._measure(probe, NO_BROKER, "topic", self._place_partitions(probe), failed)
            await self._measure(probe, NO_BROKER, "commit", self._find_groups(probe), failed)
        await asyncio.gather(*(self._probe_broker(probe, broker, failed) for broker in probe.brokers))
        if failed:
            probe.checked_at = None
        self._log(probe, failed)

    async def _place_partitions(self, probe: _Probe) -> None:
        """Give each broker a partition of the probe's topic to lead, and store the present leaders in ``probe.routes``.

        If Kafka doesn't allow Sluice to place partitions, only their current leaders are measured. ``probe.checked_at``
        is left None if the next round has to check again.
        """
        brokers = probe.brokers
        topic = await probe.client.describe()
        plan = plan_probe(brokers, topic, probe.racks)
        probe.routes = plan.routes
        probe.placed_by_others = False
        if plan.changes:
            try:
                await probe.client.change(plan, len(topic.partitions) if topic else 0)
            except KafkaRefusedError as error:
                if topic is None or error.code not in MAY_NOT_PLACE:
                    raise
                logger.info(
                    "probe of %s: can't assign the probe's partitions to brokers, so only their current leaders are "
                    "measured: %s",
                    probe.key,
                    error,
                )
                probe.routes = partition_by_leader(topic)
                probe.placed_by_others = True
                probe.checked_at = monotonic()
                return
            probe.routes = plan_probe(brokers, await probe.client.describe()).routes
        # After a change, while partitions move, or if the brokers changed meanwhile, the next round checks again.
        settled = not plan.changes and brokers == probe.brokers and set(brokers) == set(probe.routes)
        probe.checked_at = monotonic() if settled else None

    async def _find_groups(self, probe: _Probe) -> None:
        probe.groups = await probe.client.groups(len(probe.brokers))

    async def _probe_broker(self, probe: _Probe, broker: int, failed: dict[str, str]) -> None:
        """Write a record through a broker, read it back and commit its offset, and record how long each step takes.

        The first failure is added to ``failed``, and ends the sequence. The end-to-end time includes the write.
        """
        partition = probe.routes.get(broker)
        if partition is None and probe.placed_by_others:  # it may well lead others' partitions
            return
        if partition is None:
            self._fail(
                probe, str(broker), LEADER, "the broker isn't the leader of its partition of the probe's topic", failed
            )
            return
        namespace = probe.key.namespace
        name = probe.key.name
        value = os.urandom(16)
        written: list[int] = []

        async def produce() -> None:
            written.append(await probe.client.produce(broker, partition, value))

        started = monotonic()
        if not await self._measure(probe, str(broker), "produce", produce(), failed):
            return
        took = monotonic() - started
        self._metrics.produce.labels(namespace, name, broker).observe(took)
        self.memory.record(probe.key, broker, "produce", took)
        if broker in probe.cold:
            await self._warm_up(probe, broker, partition)
        reading = probe.client.read_back(broker, partition, written[0], value)
        if not await self._measure(probe, str(broker), "end_to_end", reading, failed):
            return
        took = monotonic() - started
        self._metrics.end_to_end.labels(namespace, name, broker).observe(took)
        self.memory.record(probe.key, broker, "end_to_end", took)
        group = probe.groups.get(broker)
        if group is None:  # it is no group coordinator yet, as after a restart
            return
        started = monotonic()
        commit = probe.client.commit(broker, group, partition, written[0] + 1)
        if await self._measure(probe, str(broker), "commit", commit, failed):
            took = monotonic() - started
            self._metrics.commit.labels(namespace, name, broker).observe(took)
            self.memory.record(probe.key, broker, "commit", took)

    async def _warm_up(self, probe: _Probe, broker: int, partition: int) -> None:
        """Reconnect repeatedly, and write. What fails is no measurement, and tried again in the next round."""
        try:
            async with asyncio.timeout(OPERATION_SECONDS):
                for _ in range(WARMING_CLIENTS):
                    client = ProbeClient(probe.settings, fence=self._fence, on_request=self._on_request)
                    try:
                        for _ in range(WARMING_RECORDS):
                            await client.produce(broker, partition, b"")
                    finally:
                        await client.close()
        except (KafkaError, TimeoutError) as error:
            why = error.message if isinstance(error, KafkaError) else f"it took longer than {OPERATION_SECONDS:g} s"
            logger.info("probe of %s: can't warm up broker %d yet: %s", probe.key, broker, why)
            return
        probe.cold.discard(broker)
        probe.warmed[broker] = datetime.now(UTC)

    async def _measure(
        self,
        probe: _Probe,
        broker: str,
        operation: str,
        work: Coroutine[object, object, None],
        failed: dict[str, str],
    ) -> bool:
        """Await ``work`` with a timeout, and return whether it succeeded. A failure is recorded in ``failed``."""
        try:
            async with asyncio.timeout(OPERATION_SECONDS):
                await work
        except TimeoutError:
            self._fail(probe, broker, operation, f"no response within {OPERATION_SECONDS:g} s", failed)
        except KafkaError as error:
            self._fail(probe, broker, operation, error.message, failed)
        else:
            return True
        return False

    def _fail(self, probe: _Probe, broker: str, operation: str, why: str, failed: dict[str, str]) -> None:
        self._metrics.errors.labels(probe.key.namespace, probe.key.name, broker, operation).inc()
        if broker and operation != LEADER:  # a broker that doesn't lead isn't measured, rather than failing
            self.memory.record(probe.key, int(broker), operation, None, why)
        failed[f"{operation} through broker {broker}" if broker else operation] = why

    def _log(self, probe: _Probe, failed: Mapping[str, str]) -> None:
        for what in failed.keys() - probe.failing:
            logger.warning("probe of %s: %s fails: %s", probe.key, what, failed[what])
        for what in probe.failing - failed.keys():
            logger.info("probe of %s: %s works again", probe.key, what)
        probe.failing = set(failed)


def _report_crash(task: asyncio.Task[None]) -> None:
    """A probe ends only by being cancelled; anything else is a fault of ours, and must be seen."""
    if not task.cancelled() and (error := task.exception()) is not None:
        logger.error("the %s ended", task.get_name(), exc_info=error)


class _Operation(NamedTuple):
    """One operation; ``seconds`` is None if it failed, for the reason that ``trouble`` says."""

    at: datetime
    name: str
    seconds: float | None
    trouble: str


class ProbeMemory:
    """The latest latencies and failures that the probe has measured for each broker, for the analysis of upgrades."""

    def __init__(self, clock: Callable[[], datetime]) -> None:
        self._clock = clock
        self._operations: dict[Key, dict[int, deque[_Operation]]] = {}
        self._writes_fail_since: dict[Key, dict[int, datetime]] = {}
        self.on_failing_writes: Callable[[Key], None] = lambda _: None
        """Called with the cluster when the writes through one of its brokers begin to fail."""

    def record(self, cluster: Key, broker: int, name: str, seconds: float | None, trouble: str = "") -> None:
        """Record the duration of one probe operation; ``seconds`` is None if it failed with ``trouble``."""
        brokers = self._operations.setdefault(cluster, {})
        operations = brokers.setdefault(broker, deque(maxlen=REMEMBERED))
        operations.append(_Operation(self._clock(), name, seconds, trouble))
        if name != "produce":
            return
        failing = self._writes_fail_since.setdefault(cluster, {})
        if seconds is not None:
            failing.pop(broker, None)
        elif broker not in failing:
            failing[broker] = self._clock()
            self.on_failing_writes(cluster)

    def writes_fail_since(self, cluster: Key) -> datetime | None:
        """The latest time since which every write through some broker has failed; None if all last writes worked."""
        return max(self._writes_fail_since.get(cluster, {}).values(), default=None)

    def results_since(self, cluster: Key, start: datetime) -> dict[int, ProbeResults]:
        """Measurements of a cluster from ``start`` on, by broker."""
        by_broker: dict[int, ProbeResults] = {}
        for broker, operations in self._operations.get(cluster, {}).items():
            seconds: dict[str, list[float]] = {}
            failures: list[_Operation] = []
            for operation in operations:
                if operation.at < start:
                    continue
                if operation.seconds is None:
                    failures.append(operation)
                else:
                    seconds.setdefault(operation.name, []).append(operation.seconds)
            last = f"{failures[-1].name}: {failures[-1].trouble}" if failures else ""
            by_broker[broker] = ProbeResults(seconds, len(failures), last)
        return by_broker

    def keep_brokers(self, cluster: Key, brokers: Iterable[int]) -> None:
        """Forget all other brokers of a cluster: each new pool has new ids."""
        known = self._operations.get(cluster, {})
        for removed in known.keys() - set(brokers):
            del known[removed]
            self._writes_fail_since.get(cluster, {}).pop(removed, None)

    def forget(self, cluster: Key) -> None:
        """Forget a cluster."""
        self._operations.pop(cluster, None)
        self._writes_fail_since.pop(cluster, None)

    def clear(self) -> None:
        """Forget everything."""
        self._operations.clear()
        self._writes_fail_since.clear()


class ProbeTargets:
    """Tells the prober how each cluster is reached, and through which brokers, as its reconciler goes along."""

    def __init__(self, prober: Prober, clusters: KafkaClients) -> None:
        self._prober = prober
        self._clusters = clusters
        self._updates: dict[Key, asyncio.Task[None]] = {}

    def update(self, cluster: Cluster) -> None:
        """Start or update a cluster's probe in the background, with its present brokers and connection settings."""
        if is_read_only(cluster):  # the probe writes; the reconciler stops one that runs, with `stop_probe`
            return
        running = self._updates.get(cluster.key)
        if running is None or running.done():
            self._updates[cluster.key] = asyncio.create_task(self._update(cluster), name=f"probe {cluster.key}")

    def stop_probe(self, key: Key) -> None:
        """Stop probing a cluster that is deleted, or read-only."""
        if (running := self._updates.pop(key, None)) is not None:
            running.cancel()
        self._prober.update(key, None, 0.0, ())

    def results_since(self, key: Key, since: datetime) -> Mapping[int, ProbeResults]:
        """This process's measurements of a cluster's brokers from ``since`` on."""
        return self._prober.memory.results_since(key, since)

    def report_failing_writes(self, notify: Callable[[Key], None]) -> None:
        """Call ``notify`` with a cluster whenever the probe's writes through one of its brokers begin to fail."""
        self._prober.memory.on_failing_writes = notify

    def writes_fail_since(self, key: Key) -> datetime | None:
        """See `ProbeMemory.writes_fail_since`."""
        return self._prober.memory.writes_fail_since(key)

    def warm_up(self, key: Key, brokers: Iterable[int]) -> None:
        """Have the probe send warm-up writes now to brokers that have just started."""
        self._prober.warm_up(key, brokers)

    def warmed_at(self, key: Key) -> Mapping[int, datetime]:
        """Time of the last warm-up of each broker of a cluster."""
        return self._prober.warmed_at(key)

    async def stop(self) -> None:
        """Cancel the pending updates of probes, and wait for them to end."""
        for task in self._updates.values():
            task.cancel()
        await asyncio.gather(*self._updates.values(), return_exceptions=True)

    async def _update(self, cluster: Cluster) -> None:
        probe = cluster.spec.probe
        if not probe.enabled:
            self._prober.update(cluster.key, None, 0.0, ())
            return
        racks = NO_RACKS
        try:
            admin = await self._clusters.admin_of(cluster.key)
            if cluster.spec.external is not None:
                description = await admin.describe_cluster()
                brokers = [broker.id for broker in description.brokers]
            else:
                brokers, racks = _list_staying_brokers(cluster)
        except (KafkaError, KubeError, WaitingError) as error:
            logger.info("probe of %s: can't update the list of brokers: %s", cluster.key, error)
            return
        self._prober.update(cluster.key, admin.settings, float(probe.interval_seconds), brokers, racks)


def _list_staying_brokers(cluster: Cluster) -> tuple[list[int], dict[int, str]]:
    """The ids and racks of a managed cluster's brokers. A leaving or draining one must not get a partition again."""
    pools = {pool.name: pool for pool in cluster.spec.node_pools or () if Role.BROKER in pool.roles}
    leaving = list_leaving_nodes(cluster)
    brokers = []
    racks = {}
    for node in cluster.status.nodes:
        if node.pool not in pools or node.id in leaving or node.transfer is Transfer.DRAINING:
            continue
        brokers.append(node.id)
        if rack := node.zone or pools[node.pool].rack:
            racks[node.id] = rack
    return brokers, racks
