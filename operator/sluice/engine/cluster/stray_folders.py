"""Lists each broker's stray folders through its supervisor, deletes those that may be deleted, and reports the rest."""

import asyncio
import logging
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field, replace
from datetime import datetime, timedelta
from typing import Final, NamedTuple

from sluice.api.objects import Cluster, Key
from sluice.api.placement import Transfer
from sluice.api.reasons import Reason
from sluice.api.storage_status import BrokerStrayFolders, Room
from sluice.engine.cluster.step_values import KafkaView, NodeDecision, ObservedCluster, StrayFoldersView
from sluice.engine.cluster.stray_verdicts import judge_stray_folders
from sluice.engine.runtime.errors import ClusterNotReadyError
from sluice.engine.runtime.holds import all_held_topics, own_settings_in, read_held_topics
from sluice.engine.runtime.reconciler import Context
from sluice.kafka.errors import KafkaError
from sluice.kafka.settings import ConnectionSettings
from sluice.kafka.supervisors import NoSupervisorError, SupervisorError, Supervisors, SupervisorUnreachableError
from sluice.manifests import names
from sluice.manifests.node import Node
from sluice.observability.metrics import Labels
from sluice.plan.cluster.nodes.desired_kafka_nodes import LeftoverNode
from sluice.plan.replicas.stray_folders import (
    HeldNames,
    StrayFolder,
    StrayVerdict,
    describe_deletion,
    list_stray_warnings,
    report_stray_folders,
    report_unseen_folders,
)

_LOG = logging.getLogger(__name__)

_AGAIN: Final = timedelta(seconds=30)
"""The time until the next check of a broker whose report has just changed. It doubles while the report is unchanged."""
_AGAIN_AT_MOST: Final = timedelta(minutes=5)
"""Also the time for a broker without stray folders. They arise only when Kafka starts, which a check follows."""
_PATIENCE: Final = timedelta(minutes=2)
"""The time for which replicas wait for a broker whose check fails, as when DNS has its old address. Then they return
as far as there is room: a check that never works must not keep them away."""


class _Start(NamedTuple):
    """Tells one start of a broker from the next: when its pod became ready, and whether it serves."""

    ready_since: datetime | None
    is_serving: bool


@dataclass(frozen=True, kw_only=True)
class _Check:
    """The last check of a broker.

    Attributes:
        start: the start of the broker that was checked; None if the broker has been away since.
        again: when the next check is due.
        entry: its entry in the status; None if it has no stray folders.
        size: bytes in stray folders; None if the broker didn't answer.
        clearing: the broker gets no replicas back yet.
        failing_since: since when its checks have failed without interruption.
        interval: the time between this check and the next.
        not_continued: the folders whose last batch their partitions don't have, which aren't compared again.
    """

    start: _Start | None
    again: datetime
    entry: BrokerStrayFolders | None
    size: int | None
    clearing: bool = False
    failing_since: datetime | None = None
    interval: timedelta = _AGAIN
    not_continued: frozenset[StrayFolder] = frozenset()


@dataclass(frozen=True)
class _BrokerChecks:
    """A cluster's brokers, and their last checks.

    Attributes:
        serving: the brokers that serve clients.
        starts: the current start of each broker whose supervisor should respond.
        checks: the last check of each broker, which the cleaner keeps for the next reconciliation.
    """

    serving: set[int]
    starts: Mapping[int, _Start]
    checks: dict[int, _Check]

    def find_current(self, broker: int) -> _Check | None:
        """The broker's last check, unless the broker has started again since."""
        check = self.checks.get(broker)
        return check if check is not None and check.start == self.starts[broker] else None

    def is_due(self, broker: int, now: datetime) -> bool:
        """Whether the broker has to be checked now."""
        check = self.find_current(broker)
        return check is None or now >= check.again

    def is_clearing(self, broker: int) -> bool:
        """Whether the broker gets no replicas back yet."""
        check = self.find_current(broker)
        return check is None or check.clearing


@dataclass(kw_only=True)
class _Disk:
    """A broker's stray folders during one check.

    Attributes:
        last: the previous check since the broker's start.
        folders: those that are left; None until the supervisor has listed them.
        failure: why a request to the supervisor or to Kafka failed.
        lasting: another attempt would fail, too.
    """

    broker: int
    host: str
    last: _Check | None
    folders: dict[StrayFolder, StrayVerdict] | None = None
    failure: str = ""
    lasting: bool = False
    deleted: list[StrayFolder] = field(default_factory=list)


class StrayFolderCleaner:
    """Checks the brokers of each cluster that Sluice runs. A cluster without stray folders costs Kafka no request."""

    def __init__(self, context: Context) -> None:
        self._context = context
        self._checks: dict[Key, dict[int, _Check]] = {}

    def reset(self, key: Key) -> None:
        """Drop the metric and the checks of a cluster that is deleted, or whose stray folders may have changed."""
        self._checks.pop(key, None)
        self._context.metrics.replace(key, self._context.metrics.stray_bytes, {})

    async def advance(
        self, cluster: Cluster, observed: ObservedCluster, kafka: KafkaView, decided: NodeDecision
    ) -> StrayFoldersView:
        """Check the brokers that are due for stray folders, delete those that may go, and report the others.

        A broker that is away keeps its entry in the status. A broker is ``clearing``, and gets no replicas back, while
        its folders haven't been listed since its start or are still being deleted.
        """
        supervisors = self._context.supervisors
        if supervisors is None:
            return StrayFoldersView()
        now = self._context.clock()
        brokers = self._observe_brokers(cluster, observed, kafka)
        due = [broker for broker in brokers.starts if brokers.is_due(broker, now)]
        stored = {entry.broker: entry for entry in cluster.status.stray_folders}

        freed: set[int] = set()
        # The node whose pod was just deleted wouldn't answer, and the next reconciliation follows within seconds.
        if due and kafka.answers and not decided.restarts:
            disks = _list_disks(cluster, observed, brokers, due)
            await self._try_cleaning(cluster, supervisors, disks)
            for disk in disks:
                start = brokers.starts[disk.broker]
                brokers.checks[disk.broker] = self._conclude(cluster, disk, start, stored.get(disk.broker))
            freed = {disk.broker for disk in disks if disk.deleted}

        reported = _list_entries(observed.desired.broker_ids, brokers.checks, stored)
        self._export_sizes(cluster, brokers.checks)
        clearing = frozenset(broker for broker in brokers.serving if brokers.is_clearing(broker))
        without_folders = brokers.serving - clearing - {entry.broker for entry in reported}
        may_have_folders = observed.desired.broker_ids - without_folders
        warnings = list_stray_warnings(reported, _find_short_of_room(observed, kafka, brokers.serving))
        # This reconciliation may have measured the disks before the deletion, so the next one plans with their room.
        return StrayFoldersView(reported, clearing | freed, warnings, may_have_folders)

    def _observe_brokers(self, cluster: Cluster, observed: ObservedCluster, kafka: KafkaView) -> _BrokerChecks:
        """Find the brokers that can be checked now, and return them with the last checks of all brokers.

        Stray folders arise only when a broker starts, so a check is valid for one start. This updates the stored
        checks: those of brokers that may have restarted unnoticed become outdated.
        """
        broker_ids = observed.desired.broker_ids
        unfenced = {broker.id for broker in kafka.brokers if not broker.fenced}
        # A broker that is shutting down for its removal wouldn't answer, and a failed check would keep its volume.
        serving = (unfenced & broker_ids) - observed.view.stopped

        # Members are the nodes that Sluice keeps up to date. Only for these does it know when their pods became ready.
        members = [member for member in observed.view.members if member.node.broker]
        ready_since = {member.node.id: member.ready_since for member in members}
        # A broker that waits for room on its disk doesn't serve, but its supervisor answers.
        waiting_for_room = {member.node.id for member in members if member.node.disk_fails}
        reachable = serving | waiting_for_room
        starts = {broker: _Start(ready_since.get(broker), is_serving=broker in serving) for broker in reachable}

        # While Kafka doesn't answer, a restart can be noticed only by the time at which a pod became ready.
        watched = reachable if kafka.answers else set(ready_since)
        checks = self._update_checks(cluster.key, broker_ids, watched)
        return _BrokerChecks(serving, starts, checks)

    def _update_checks(self, key: Key, broker_ids: Collection[int], watched: Collection[int]) -> dict[int, _Check]:
        """Drop the checks of removed brokers, and mark those of brokers that aren't ``watched`` as outdated.

        Returns the stored checks themselves, so that the checks that are added to them are kept.
        """
        checks = {}
        for broker, check in self._checks.get(key, {}).items():
            if broker in broker_ids:
                checks[broker] = check if broker in watched else replace(check, start=None)
        self._checks[key] = checks
        return checks

    async def _try_cleaning(self, cluster: Cluster, supervisors: Supervisors, disks: Sequence[_Disk]) -> None:
        """Clean the disks. If Kafka fails, so does the check of each disk that may have stray folders."""
        try:
            await self._clean(cluster, supervisors, disks)
        except (KafkaError, ClusterNotReadyError) as error:
            _LOG.info("%s: can't check stray folders now: %s", cluster.key, error.message)
            for disk in disks:
                if disk.folders != {}:
                    disk.failure = disk.failure or error.message

    def _export_sizes(self, cluster: Cluster, checks: Mapping[int, _Check]) -> None:
        sizes: dict[Labels, float] = {
            (cluster.namespace, cluster.name, str(broker)): check.size
            for broker, check in checks.items()
            if check.size is not None
        }
        self._context.metrics.replace(cluster.key, self._context.metrics.stray_bytes, sizes)

    async def _clean(self, cluster: Cluster, supervisors: Supervisors, disks: Sequence[_Disk]) -> None:
        """List the stray folders of these ``disks``, judge each folder, and delete those that may be deleted.

        The results are stored in the disks, in place. If Kafka fails, the listed folders remain there to be reported.
        """
        admin = await self._context.clusters.admin_of(cluster.key)
        settings = await self._context.clusters.settings_of(cluster)

        async def list_folders(disk: _Disk) -> None:
            try:
                found = await supervisors.list_stray_folders(disk.host, settings)
                disk.folders = dict.fromkeys(found, StrayVerdict.UNKNOWN)
            except SupervisorError as error:
                disk.failure = str(error)
                disk.lasting = isinstance(error, NoSupervisorError)
                if isinstance(error, SupervisorUnreachableError):
                    disk.failure = self._context.clusters.explain_start(cluster.key, disk.broker) or disk.failure

        await asyncio.gather(*map(list_folders, disks))
        folders = [folder for disk in disks for folder in disk.folders or ()]
        if not folders:
            return

        # Holds from before a restore of Kubernetes are known only by their ACLs.
        by_acl = await read_held_topics(admin)
        not_continued = {folder for disk in disks if disk.last for folder in disk.last.not_continued}
        held = self._read_holds(cluster, by_acl)
        own_settings = own_settings_in(self._context.index, cluster.key)
        verdicts = await judge_stray_folders(admin, folders, held, not_continued, own_settings, self._context.clock())

        # Once more, for a hold that was created while Kafka was asked.
        held = self._read_holds(cluster, by_acl)
        for disk in disks:
            if disk.folders:
                disk.folders = {
                    folder: StrayVerdict.HELD if held.cover(folder) else verdicts[folder] for folder in disk.folders
                }
        self._context.fence()
        await asyncio.gather(*(_delete(supervisors, settings, disk) for disk in disks))

    def _read_holds(self, cluster: Cluster, by_acl: Collection[str]) -> HeldNames:
        held = all_held_topics(self._context.index)
        return HeldNames({*by_acl, *held.within(cluster.key)}, held.by_id.keys())

    def _conclude(self, cluster: Cluster, disk: _Disk, start: _Start, before: BrokerStrayFolders | None) -> _Check:
        """Publish the Events for a checked ``disk``, and return the record of the check, with the time of the next one.

        ``start`` identifies the broker's current run, and ``before`` is its entry in the status. ``disk.folders`` has
        the remaining folders, and is None if they couldn't be listed.
        """
        now = self._context.clock()
        if disk.folders is None:
            return _plan_next_check(disk, start, report_unseen_folders(disk.broker, disk.failure, before), now)
        if disk.deleted:
            message = describe_deletion(disk.broker, disk.deleted)
            self._context.events.publish(cluster, "Normal", Reason.STRAY_FOLDERS, message)
        if not disk.folders:
            return _Check(start=start, again=now + _AGAIN_AT_MOST, entry=None, size=0)

        entry = report_stray_folders(disk.broker, disk.folders, disk.failure)
        size = sum(folder.size_bytes for folder in disk.folders)
        not_continued = frozenset(
            folder for folder, verdict in disk.folders.items() if verdict is StrayVerdict.NOT_CONTINUED
        )
        verdicts = set(disk.folders.values())
        # One check compares only so many folders, and one request to the supervisor deletes only so many.
        has_more = StrayVerdict.COMPARING in verdicts or (disk.deleted and StrayVerdict.DELETE in verdicts)
        if has_more and not disk.failure:
            return _Check(start=start, again=now, entry=entry, size=size, clearing=True, not_continued=not_continued)

        # The status may list fewer folders than this entry does.
        if before is None or entry.message != before.message:
            self._context.events.publish(cluster, "Warning", Reason.STRAY_FOLDERS, entry.message)
        return replace(_plan_next_check(disk, start, entry, now), size=size, not_continued=not_continued)


def _list_disks(
    cluster: Cluster, observed: ObservedCluster, brokers: _BrokerChecks, due: Collection[int]
) -> list[_Disk]:
    nodes: list[Node | LeftoverNode] = [*observed.desired.nodes, *observed.desired.leftover]
    return [
        _Disk(
            broker=node.id,
            host=names.node_host(cluster.name, cluster.namespace, node.name),
            last=brokers.find_current(node.id),
        )
        for node in nodes
        if node.id in due
    ]


def _list_entries(
    brokers: Collection[int], checks: Mapping[int, _Check], stored: Mapping[int, BrokerStrayFolders]
) -> list[BrokerStrayFolders]:
    """The entries for the status. A broker that this operator hasn't checked yet keeps its ``stored`` entry."""
    entries = []
    for broker in sorted(brokers):
        entry = checks[broker].entry if broker in checks else stored.get(broker)
        if entry is not None:
            entries.append(entry)
    return entries


def _find_short_of_room(observed: ObservedCluster, kafka: KafkaView, serving: Collection[int]) -> set[int]:
    filling = {disk.broker for disk in kafka.storage or () if disk.room is not Room.ENOUGH}
    awaiting_replicas = {broker for broker in serving if observed.transfers.get(broker) is Transfer.REPLACED}
    return filling | awaiting_replicas


def _plan_next_check(disk: _Disk, start: _Start, entry: BrokerStrayFolders, now: datetime) -> _Check:
    """The record of a check that has left folders, or has failed. Replicas wait for a failing broker only briefly."""
    failing_since = None
    waits = False
    if disk.failure:
        failing_since = disk.last.failing_since if disk.last and disk.last.failing_since else now
        waits = not disk.lasting and now - failing_since < _PATIENCE
    interval = _AGAIN if waits else _choose_interval(disk.last, entry)
    return _Check(
        start=start,
        again=now + interval,
        entry=entry,
        size=None,
        clearing=waits,
        failing_since=failing_since,
        interval=interval,
    )


def _choose_interval(last: _Check | None, entry: BrokerStrayFolders) -> timedelta:
    """The time until a broker's next check. Kept folders can remain for months."""
    if last is None or last.entry != entry:
        return _AGAIN
    return min(2 * last.interval, _AGAIN_AT_MOST)


async def _delete(supervisors: Supervisors, settings: ConnectionSettings, disk: _Disk) -> None:
    """Have the broker's supervisor delete the folders that may go, and record the result in ``disk``, in place."""
    folders = disk.folders or {}
    due = [folder for folder, verdict in folders.items() if verdict is StrayVerdict.DELETE]
    if not due:
        return
    try:
        gone = set(await supervisors.delete_stray_folders(disk.host, settings, [folder.name for folder in due]))
    except SupervisorError as error:
        disk.failure = str(error)
        return
    disk.deleted = [folder for folder in due if folder.name in gone]
    for folder in disk.deleted:
        del folders[folder]
