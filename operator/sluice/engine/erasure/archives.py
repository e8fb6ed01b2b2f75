"""Carries out an erasure in the cluster's archives: search them, hide the key, and wait until its records are gone."""

import hmac
import time
from collections.abc import Iterator, Mapping
from contextlib import aclosing
from dataclasses import dataclass
from datetime import datetime, timedelta
from typing import TYPE_CHECKING, Final, cast

from sluice.api.body import status_of
from sluice.api.erasure import Copy, CopyPlace, ErasureDelay, ErasureInArchive, ErasurePlan
from sluice.api.objects import Archive, Cluster, Erasure, key_of, ready_condition
from sluice.api.reasons import Reason
from sluice.archive.catalog.unreadable_chunks import is_placeholder
from sluice.archive.errors import ArchiveError, BucketRefusedError, DamagedArchiveError
from sluice.archive.format.handovers import DamagedHandoverError
from sluice.engine.archive.grants import withdraw_grants
from sluice.engine.archive.lost_amendments import is_amendment_lost
from sluice.engine.erasure.search_and_tombstones import ErasureReader, UnfinishedError, search_batches
from sluice.engine.erasure.shared_key_searches import SearchPurpose, SoughtKey
from sluice.engine.runtime.archived_holds import read_archived_holds
from sluice.engine.runtime.archives import NoArchiveError
from sluice.engine.runtime.errors import WaitingError
from sluice.engine.runtime.reconciler import Context
from sluice.engine.runtime.topic_policies import find_policies, find_sibling_clusters
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.record_errors import CorruptBatchError
from sluice.plan.archive.amendments import Amendments
from sluice.plan.archive.commits import Chunk, GapCause, KeyId, PartitionId
from sluice.plan.archive.health import read_time
from sluice.plan.archive.reencryption_schedule import promise_unreadable
from sluice.plan.archive.soft_delete import SOFT_DELETE_ASSUMPTION, find_key_recovery_period
from sluice.plan.archive.topic_selection import select_topics
from sluice.plan.archive.unreadable_objects import is_waiting_for_objects
from sluice.plan.archive.writer_full_copy_decisions import format_key_day
from sluice.plan.erasure import standbys
from sluice.plan.erasure.archives import are_removed, list_hidden, needs_new_date
from sluice.plan.erasure.key_search import KeySearch, ReplicaSpan
from sluice.plan.erasure.refusal import ErasureTarget
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.standby.handover import Handover, HandoverStage
from sluice.plan.standby.started import reports_standby
from sluice.plan.text import name_items
from sluice.plan.times import format_time

if TYPE_CHECKING:
    from sluice.archive.catalog.chunk_walk import DamagedOffsets
    from sluice.archive.catalog.offsets_and_chunks import Catalog
    from sluice.archive.repository import ArchiveRepository

_ALL_OFFSETS: Final = 2**53 - 1
_UNREADABLE: Final = (
    "missing or damaged objects have to be put back or given up first. See the Archive's ErasuresComplete condition"
)
_LOCKED: Final = "by then the lock of the old keyrings has ended"
_SOFT_DELETED: Final = f"Sluice has deleted the old keyrings, and {SOFT_DELETE_ASSUMPTION}"
_WORKERS_SECONDS: Final = 2.0
_DELETION_DELAY: Final = timedelta(hours=2)
"""From the end of a lock until an Erasure has seen it, and deleted the keyring."""


@dataclass(frozen=True)
class ErasureArchives:
    """The archives of an Erasure's Kafka. Methods raise `ArchiveError`, so that the erasure waits."""

    context: Context
    erasure: Erasure
    cluster: Cluster

    def list_all(self) -> list[Archive]:
        """The Archives of all MessagingClusters for this Kafka. Those with a writer come first."""
        keys = [self.cluster.key]
        if self.cluster.status.cluster_id is not None:
            keys += map(key_of, find_sibling_clusters(self.context, self.cluster))
        archives = [archive for key in keys for archive in self.context.archives.of_cluster(key)]
        return sorted(archives, key=lambda archive: archive.status.writer_since is None)

    async def find(self, target: ErasureTarget) -> tuple[list[ErasureInArchive], list[Copy]]:
        """The archives that have the topic or are about to, and the places that the erasure doesn't reach."""
        found: dict[str, ErasureInArchive] = {}
        unreached: list[Copy] = []
        opened: set[str] = set()
        for archive in self.list_all():
            try:
                repository = await self.context.archives.open(archive)
            except NoArchiveError:
                continue
            archive_id = repository.identity.archive_id
            opened.add(archive_id)
            is_concerned, copies = await self._examine(archive, repository, target)
            unreached += copies
            if is_concerned:
                found.setdefault(archive_id, ErasureInArchive(name=archive.name, archive_id=archive_id))

        restore = self.cluster.status.restore
        if restore and restore.start_time and restore.archive_id not in opened:
            why = (
                "this Kafka cluster was restored from that archive, but has no Archive object for it. Erase the key in"
                " the cluster that writes to the archive"
            )
            unreached.append(Copy(place=CopyPlace.OTHER, where=f"archive {restore.archive_id}", why=why))
        return list(found.values()), [*unreached, *self._list_rehearsals(found, target)]

    async def _examine(
        self, archive: Archive, repository: ArchiveRepository, target: ErasureTarget
    ) -> tuple[bool, list[Copy]]:
        """Return whether the key has to be erased in this archive, and the related copies that the erasure can't reach.

        It has to be if the archive follows this Kafka cluster, and contains the topic or is going to. It doesn't follow
        this cluster if a standby has been promoted, or if its newest archive generation is another cluster's.
        """
        name = self.erasure.spec.topic
        generations = repository.catalog.amendments.timelines
        has_topic = any(topic.name == name for topic in await repository.catalog.topics())
        handover = await _read_handover(repository, target.kafka)
        new_primary = standbys.name_new_primary(handover)
        archives_this_kafka = new_primary is None and bool(generations) and generations[-1].kafka_id == target.kafka

        if not has_topic:
            if new_primary is not None:
                return False, []
            # A standby can keep a topic for longer than the archive.
            in_standbys = standbys.list_standby_copies(handover, name, is_hidden=False)
            return archives_this_kafka and self._selects(archive, target), list(in_standbys)

        related = await self._list_related(repository, handover, target.kafka)
        if archives_this_kafka:
            return True, related
        why = self._explain_other_kafka(archive) if new_primary is None else standbys.describe_replacement(new_primary)
        return False, [*related, Copy(place=CopyPlace.ARCHIVE, where=str(archive.key), why=why)]

    def _explain_other_kafka(self, archive: Archive) -> str:
        """The reason that nothing is erased in an archive that follows another Kafka cluster.

        Raises:
            WaitingError: the Archive may still switch to this Kafka cluster.
        """
        ready = ready_condition(self.context.index.get(archive.key) or {})
        if ready.get("reason") != Reason.OTHER_TIMELINE:
            raise WaitingError(
                Reason.PROGRESSING,
                f"{archive.key} contains the topic, but hasn't started to archive this Kafka cluster yet",
                10.0,
            )
        return (
            "it archives another Kafka cluster, so nothing was erased in it. Erase the key in that cluster, or"
            " erase it here again after the archive has switched to this cluster"
        )

    async def explain_replaced(self, target: ErasureTarget) -> str | None:
        """The reason to stop, if a standby was promoted after the search.

        Raises:
            WaitingError: a switchover has closed this cluster. Hiding a key now would make the standby remove it
                first, while clients can use neither cluster.
        """
        for entry in self.erasure.status.archives:
            handover = await _read_handover(await self._open(entry), target.kafka)
            new_primary = standbys.name_new_primary(handover)
            if new_primary is not None:
                return standbys.describe_replacement(new_primary)
            if handover.stage in (HandoverStage.CLOSING, HandoverStage.CLOSED):
                message = f"the erasure is waiting, because {self.cluster.key} is closed for a switchover"
                raise WaitingError(Reason.PROGRESSING, message, 10.0)
        return None

    async def list_unreached(self, target: ErasureTarget) -> list[Copy]:
        """The places that `find` lists, and the archives that have taken up the topic since the search."""
        try:
            found, copies = await self.find(target)
        except ArchiveError, WaitingError:  # the result mustn't wait: the topic's settings may be lowered
            return [
                Copy(
                    place=CopyPlace.OTHER,
                    where="an Archive",
                    why="Sluice couldn't read the archive to check whether it now contains the topic",
                )
            ]
        reached = {entry.archive_id for entry in self.erasure.status.archives}
        why = "it started to archive the topic after the search, and may have copied the key. Erase the key again"
        late = filter(None, (self._find(entry) for entry in found if entry.archive_id not in reached))
        return [*copies, *(Copy(place=CopyPlace.ARCHIVE, where=str(archive.key), why=why) for archive in late)]

    async def search(
        self, archives: list[ErasureInArchive], reader: ErasureReader, key: bytes, *, any_id: bool, to_end: bool
    ) -> dict[str, list[KeySearch]]:
        """Search these archives up to the key's first record, or ``to_end``.

        Returns the searches by archive id. Raises `UnfinishedError` as the reader does.
        """
        by_archive: dict[str, list[KeySearch]] = {entry.archive_id: [] for entry in archives}
        for entry in archives:
            searches = by_archive[entry.archive_id]
            repository = await self._open(entry)
            for topic in await repository.catalog.topics():
                if topic.name == self.erasure.spec.topic:
                    searches += await self._search_topic(
                        repository, topic.topic_id, reader, key, any_id=any_id, to_end=to_end
                    )
                    if not to_end and any(search.records for search in searches):
                        return by_archive
        return by_archive

    async def find_unhidden(
        self, entry: ErasureInArchive, target: ErasureTarget, ends: Mapping[int, int], admin: KafkaAdmin, key: bytes
    ) -> dict[PartitionId, int]:
        """Return, by partition, the offsets below which the archive has to hide the key; empty if it already does.

        For the current topic, these are its ``ends`` in Kafka, or later offsets if the archive has records that Kafka
        has lost. For earlier topics with the same name, all offsets are included.
        """
        repository = await self._open(entry)
        catalog = repository.catalog
        live_id = target.topic.id if target.topic else None
        wanted: dict[PartitionId, int] = {}
        if live_id:
            wanted = {PartitionId(live_id, number): end for number, end in ends.items()}
            lost_ends = await self._find_lost_ends(catalog, live_id, admin)
            for place, end in lost_ends.items():
                wanted[place] = max(end, wanted.get(place, 0))
        for topic in await catalog.topics():
            if topic.name == self.erasure.spec.topic and topic.topic_id != live_id:
                wanted |= {PartitionId(topic.topic_id, number): _ALL_OFFSETS for number in range(topic.partitions)}
        if self._is_hidden(catalog.amendments, key, wanted):
            return {}

        # An expired topic may have had this name. An end of 0 hides nothing in it, but has its keys destroyed in time.
        expired = {PartitionId(topic_id, 0): 0 for topic_id in await _find_expired_topics(repository)}
        return expired | wanted

    def _is_hidden(self, amendments: Amendments, key: bytes, ends: Mapping[PartitionId, int]) -> bool:
        """Whether this Erasure's last amendment for the key reaches all these ends."""
        for erased in reversed(amendments.erased):
            if erased.erasure == self._id and erased.digest == hmac.digest(erased.salt, key, "sha256"):
                return all(erased.ends.get(place, 0) >= end for place, end in ends.items())
        return False

    async def hide(self, entry: ErasureInArchive, ends: Mapping[PartitionId, int], key: bytes) -> int:
        """Hide the key below ``ends``, if there are any, and return the number of the archive's amendments."""
        from sluice.archive.erased_keys import erase_key

        catalog = (await self._open(entry)).catalog
        if ends:
            await catalog.amend(erase_key(self._id, key, ends))
        return catalog.amendments.count

    async def stop_readers(self, entry: ErasureInArchive) -> None:
        """Replace the workers that may have read the key before it was hidden. Raises `WaitingError` while any runs."""
        if pods := await withdraw_grants(self.context, entry.archive_id, entry.amendments or 0):
            message = f"Archive {entry.name} hides the key. Sluice is waiting for {name_items('pod', pods)} to stop"
            raise WaitingError(Reason.PROGRESSING, message, _WORKERS_SECONDS)

    def promise(self, entry: ErasureInArchive, now: datetime) -> ErasureInArchive:
        """The part of an archive that hides the key, or more of its records, with its date."""
        archive = self._find(entry)
        date = promise_unreadable(archive, now) if archive else None
        note = SOFT_DELETE_ASSUMPTION if archive and find_key_recovery_period(archive) else entry.note
        return entry.model_copy(
            update={"hidden_at": entry.hidden_at or now, "unreadable_from": date, "keys_deleted_at": None, "note": note}
        )

    async def follow(self, entry: ErasureInArchive, admin: KafkaAdmin, now: datetime) -> ErasureInArchive:
        """Return the Erasure's ``entry`` for one archive, updated with the date from which the records are unreadable.

        The archive first hides the key, then rewrites the affected days without its records, and finally destroys the
        old encryption keys. Vault does that if it has the root key. Otherwise the old keyrings are deleted from the
        bucket, which object locks and soft delete can delay. A promised date is kept as long as it can be met.
        """
        archive = self._find(entry)
        if archive is None:
            missing = (
                f"the Archive object for archive {entry.archive_id} no longer exists. Apply it again, or empty its"
                " bucket"
            )
            return _without_date(entry, missing)

        repository = await self.context.archives.open(archive)
        amendments = repository.catalog.amendments
        erased_key_numbers = [number for number, erased in enumerate(amendments.erased) if erased.erasure == self._id]
        if not erased_key_numbers:  # the erasure stopped just before, or the bucket was put back from a copy
            return _without_date(entry.model_copy(update={"amendments": None}), None)
        entry = entry.model_copy(update={"amendments": entry.amendments or amendments.count})
        if await is_amendment_lost(repository, archive.status.last_amendment):
            return entry  # the Archive's status is outdated until its next reconciliation

        rewrites = archive.status.erasures
        if rewrites and set(erased_key_numbers).intersection(rewrites.damaged or ()):
            entry = entry.model_copy(update={"damaged": True})
        if not are_removed(erased_key_numbers, rewrites):
            return await self._follow_rewrite(entry, archive, erased_key_numbers, admin, now)
        if repository.keyrings.root_key.can_destroy:
            return await self._follow_key_destruction(entry, repository, now)

        recovery = find_key_recovery_period(archive)
        if entry.keys_deleted_at is not None:
            return _follow_soft_delete(entry, entry.keys_deleted_at, recovery, now)
        if _is_still_locked(entry, now):
            return entry  # Erasures wait for as long as keep, so hundreds would try to delete each hour
        return await _delete_keyrings(
            entry, repository, _list_previous_keys(amendments, erased_key_numbers[-1]), recovery, now
        )

    async def _follow_rewrite(
        self, entry: ErasureInArchive, archive: Archive, numbers: list[int], admin: KafkaAdmin, now: datetime
    ) -> ErasureInArchive:
        """Update the promised date in ``entry``, for an archive that hasn't rewritten the erased records' days yet.

        ``numbers`` are the indexes of this Erasure's keys in the archive's list of erased keys. There is no date while
        a hold or unreadable objects block the rewrite, or once the rewrite is late. After a hold, the date is
        calculated again from now. Otherwise the stored date remains, unless the calculation gives a later one.
        """
        holds = await read_archived_holds(self.context, self.cluster, admin)
        if hold := holds.get(self.erasure.spec.topic):
            return _without_date(entry, f"{hold} keeps the topic's records", ErasureDelay.HOLD)
        if is_waiting_for_objects(numbers, archive.status.erasures):
            return _without_date(entry, _UNREADABLE)

        soft_delete_period = find_key_recovery_period(archive)
        assumption = SOFT_DELETE_ASSUMPTION if soft_delete_period else None
        # The stored date may be too early, for example if it is from a release that ignored soft delete.
        date_from_hiding = promise_unreadable(archive, entry.hidden_at or now)
        # Each date includes the time in which deleted keyrings can be recovered. So the archive has to finish that much
        # earlier, and the period is subtracted here and below.
        if needs_new_date(
            entry, numbers, archive.status.erasures, is_first_date_ahead=now <= date_from_hiding - soft_delete_period
        ):
            return _with_date(entry, promise_unreadable(archive, now), assumption)
        if entry.unreadable_from is None or now > max(entry.unreadable_from, date_from_hiding) - soft_delete_period:
            late = (
                "it hasn't rewritten the affected days in time. See the Archive's ErasuresComplete and Ready conditions"
            )
            return _without_date(entry, late, ErasureDelay.LATE_REWRITE)
        return _with_date(entry, max(entry.unreadable_from, date_from_hiding), assumption)

    async def _follow_key_destruction(
        self, entry: ErasureInArchive, repository: ArchiveRepository, now: datetime
    ) -> ErasureInArchive:
        """Update ``entry`` for a rewritten archive whose key manager destroys the old encryption keys.

        If no destruction is scheduled for this Erasure any more, the keys have been destroyed.
        """
        _, destruction = await repository.keyrings.read_destruction()
        if destruction.due_ms is None or self._id not in destruction.erasures:
            return _as_destroyed(entry, now)
        date = read_time(destruction.due_ms)
        if entry.unreadable_from is not None:
            date = max(entry.unreadable_from, date)
        if now <= date:
            return _with_date(entry, date)
        late = "it hasn't destroyed their encryption keys in time. See the Archive's Ready condition"
        return _without_date(entry, late)

    @property
    def _id(self) -> str:
        return cast("ErasurePlan", self.erasure.status.plan).hash

    async def _list_related(
        self, repository: ArchiveRepository, handover: Handover, kafka_id: str | None
    ) -> list[Copy]:
        """The standbys, if the archive hides the key from them, and the clusters that a new primary has left behind."""
        archive_id = repository.identity.archive_id
        is_hidden = any(entry.archive_id == archive_id for entry in list_hidden(self.erasure.status))
        copies = standbys.list_standby_copies(handover, self.erasure.spec.topic, is_hidden=is_hidden)
        generations = [
            (timeline.kafka_id, await _read_last_readable(repository, timeline.number))
            for timeline in repository.catalog.amendments.timelines
        ]
        copies += standbys.list_copies_left_behind(generations, self.erasure.spec.topic, kafka_id)
        return list({copy.where: copy for copy in copies}.values())

    def _list_rehearsals(self, found: Mapping[str, ErasureInArchive], target: ErasureTarget) -> Iterator[Copy]:
        """Yield the topic's copies in other Kafka clusters that were restored from the ``found`` archives.

        A restore that started after the archive had hidden the key is left out, because it didn't copy the key's
        records.
        """
        hidden = {
            entry.archive_id: format_time(entry.hidden_at) for entry in self.erasure.status.archives if entry.hidden_at
        }
        for body in sorted(self.context.index.list("MessagingCluster"), key=key_of):
            restore = status_of(body).get("restore") or {}
            start = restore.get("startTime")
            source = found.get(restore.get("archiveId", ""))
            if reports_standby(body):
                continue  # `_list_related` lists it
            is_other = restore.get("kafkaId") != target.kafka
            if start and source and is_other and start <= hidden.get(source.archive_id, start):
                where = f"topic {self.erasure.spec.topic} of {key_of(body)}"
                yield Copy(
                    place=CopyPlace.TOPIC, where=where, why=f"that cluster was restored from Archive {source.name}"
                )

    async def _find_lost_ends(self, catalog: Catalog, topic_id: str, admin: KafkaAdmin) -> dict[PartitionId, int]:
        """The ends of archived records that unclean elections have lost, even if the writer hasn't noticed yet.

        Earlier restore points keep these records, and they may lie beyond the ends that Kafka has now.
        """
        extents = await catalog.extents(topic_id)
        partitions = {number: TopicPartition(self.erasure.spec.topic, number) for number in extents}
        latest = await admin.latest_offsets(list(partitions.values())) if partitions else {}
        lost = {}
        for number, extent in extents.items():
            ends = [gap.end for gap in extent.gaps if gap.cause is GapCause.REPLACED]
            if extent.end > latest[partitions[number]]:
                ends.append(extent.end)
            if ends:
                lost[PartitionId(topic_id, number)] = max(ends)
        return lost

    def _selects(self, archive: Archive, target: ErasureTarget) -> bool:
        if target.topic is None:
            return False
        bodies = self.context.index.claiming(self.cluster.key, "Topic", [target.topic.name])
        topics = {target.topic.name: target.topic}
        policies = find_policies(self.context, self.cluster, topics, lambda policy: policy.residency)
        return bool(select_topics(archive.spec, self.cluster, topics, bodies, policies, ()).names)

    def _find(self, entry: ErasureInArchive) -> Archive | None:
        return next((archive for archive in self.list_all() if archive.status.archive_id == entry.archive_id), None)

    async def _open(self, entry: ErasureInArchive) -> ArchiveRepository:
        archive = self._find(entry)
        if archive is None:
            message = (
                f"there is no longer an Archive object for archive {entry.archive_id}. Apply Archive {entry.name}"
                " again, or create another Erasure"
            )
            raise WaitingError(Reason.ARCHIVE_NOT_FOUND, message, 10.0)
        return await self.context.archives.open(archive)

    async def _search_topic(
        self,
        repository: ArchiveRepository,
        topic_id: str,
        reader: ErasureReader,
        key: bytes,
        *,
        any_id: bool,
        to_end: bool,
    ) -> list[KeySearch]:
        """Search an archived topic for the key, and return one search for each partition.

        The search stops at the key's first record, unless ``to_end`` is set. The searches are stored in ``reader`` and
        updated in place, so that the next call continues where this one has stopped.

        Raises:
            UnfinishedError: the reader's time is up. The error contains the progress in percent.
        """
        purpose = SearchPurpose("archive", f"{repository.identity.archive_id} {topic_id}", key, any_id)
        searches = reader.find_progress(purpose)
        extents = await repository.catalog.extents(topic_id)
        now = self.context.clock().replace(microsecond=0)
        for partition, extent in extents.items():
            span = ReplicaSpan(partition)
            searches.setdefault(
                span,
                KeySearch(
                    span=span,
                    position=extent.start,
                    end=extent.end,
                    at=now,
                    any_id=any_id,
                    requested_at=self.erasure.created,
                ),
            )

        ranges = {
            PartitionId(topic_id, span.partition): (search.position, search.end)
            for span, search in searches.items()
            if not search.done
        }
        walk = await repository.catalog.walk_for_search(ranges, passes_damage=True)
        async with aclosing(walk.by_commit()) as commits:
            async for chunks in commits:
                for chunk in chunks:
                    search = searches[ReplicaSpan(chunk.place.partition)]
                    await _search_chunk(repository, chunk, SoughtKey(search, key))
                    if search.records and not to_end:
                        return list(searches.values())
                    search.position = chunk.end
                    if time.monotonic() > reader.until:
                        read = sum(min(each.position, each.end) for each in searches.values())
                        total = sum(each.end for each in searches.values())
                        raise UnfinishedError(100 * read // max(1, total))
        return list(searches.values())


def _with_date(
    entry: ErasureInArchive, date: datetime, note: str | None = None, delay: ErasureDelay | None = None
) -> ErasureInArchive:
    """The entry with the date from which the erased records will be unreadable."""
    return entry.model_copy(update={"unreadable_from": date, "note": note, "delayed_by": delay, "destroyed": False})


def _without_date(entry: ErasureInArchive, note: str | None, delay: ErasureDelay | None = None) -> ErasureInArchive:
    """The entry for an archive for which Sluice can't promise a date."""
    return entry.model_copy(update={"unreadable_from": None, "note": note, "delayed_by": delay, "destroyed": False})


def _as_destroyed(entry: ErasureInArchive, now: datetime, note: str | None = None) -> ErasureInArchive:
    return entry.model_copy(update={"unreadable_from": now, "note": note, "delayed_by": None, "destroyed": True})


def _follow_soft_delete(
    entry: ErasureInArchive, deleted_at: datetime, recovery: timedelta, now: datetime
) -> ErasureInArchive:
    """Update the entry for deleted keyrings, which can be recovered for the time in ``recovery``."""
    if now < deleted_at + recovery:
        return _with_date(entry, deleted_at + recovery, _SOFT_DELETED)
    return _as_destroyed(entry, now, SOFT_DELETE_ASSUMPTION if recovery else None)


def _is_still_locked(entry: ErasureInArchive, now: datetime) -> bool:
    if entry.delayed_by is not ErasureDelay.LOCK or entry.unreadable_from is None:
        return False
    return now < entry.unreadable_from - _DELETION_DELAY


async def _delete_keyrings(
    entry: ErasureInArchive, repository: ArchiveRepository, keys: set[KeyId], recovery: timedelta, now: datetime
) -> ErasureInArchive:
    """Try to delete the previous keyrings that contain these encryption keys, and update the entry with the result."""
    try:
        locked_until = await repository.keyrings.destroy_previous(keys)
    except BucketRefusedError as error:
        refused = (
            "Sluice can't delete the old keyrings. If it doesn't have permission, set the Archive's"
            f" storage.operatorSecretName. The error was: {error}"
        )
        return _without_date(entry, refused)
    if locked_until is not None:
        return _with_date(entry, read_time(locked_until) + _DELETION_DELAY, _LOCKED, ErasureDelay.LOCK)
    if recovery:
        return _with_date(entry, now + recovery, _SOFT_DELETED).model_copy(update={"keys_deleted_at": now})
    return _as_destroyed(entry, now)


async def _search_chunk(repository: ArchiveRepository, chunk: Chunk | DamagedOffsets, sought: SoughtKey) -> None:
    """Search a chunk, or note that it can't be read. Nothing can decrypt the records behind a placeholder."""
    if not isinstance(chunk, Chunk):
        sought.search.has_damage = True
    elif not is_placeholder(chunk):
        try:
            await search_batches(await repository.read_chunk(chunk), [sought], "an archived batch")
        except DamagedArchiveError, CorruptBatchError:
            sought.search.has_damage = True


async def _read_handover(repository: ArchiveRepository, kafka_id: str | None) -> Handover:
    """The agreement with the standbys of the last archive generation of this Kafka cluster."""
    own = [timeline.number for timeline in repository.catalog.amendments.timelines if timeline.kafka_id == kafka_id]
    return await repository.handovers.read(own[-1]) if own else Handover()


async def _read_last_readable(repository: ArchiveRepository, timeline: int) -> Handover:
    """Nobody repairs the agreement of an archive generation that has ended, so its damage must not stop Erasures."""
    try:
        return await repository.handovers.read(timeline)
    except DamagedHandoverError as error:
        return error.last_readable


async def _find_expired_topics(repository: ArchiveRepository) -> list[str]:
    """The ids of topics whose records and names have all expired, and whose keys aren't destroyed yet."""
    catalog = repository.catalog
    first = catalog.amendments.expiry.first_commit
    if first == 1:
        return []
    last_day = format_key_day((await catalog.read_commit(first)).time_ms)
    with_keys = {key.topic_id for key in await repository.keyrings.list_keys(last_day=last_day)}
    return sorted(with_keys - {topic.topic_id for topic in await catalog.topics()})


def _list_previous_keys(amendments: Amendments, number: int) -> set[KeyId]:
    """The previous keys that may open records of this erased key. An earlier Erasure may have had the same key."""
    erased = amendments.erased[: number + 1]
    erasures = {key.erasure for key in erased}
    topic_ids = {place.topic_id for place in erased[-1].ends}
    return {r.key for r in amendments.replaced if r.key.topic_id in topic_ids and erasures.intersection(r.erasures)}
