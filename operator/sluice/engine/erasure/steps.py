"""Carries out the steps of an erasure up to its result; `sluice.plan.erasure.steps` decides which one is due."""

from collections.abc import Awaitable, Callable, Mapping, Sequence
from dataclasses import dataclass, field
from datetime import UTC, datetime, timedelta
from itertools import chain, product
from typing import Any, Final, cast

from sluice.api.capabilities import Capability
from sluice.api.choices import Framing
from sluice.api.erasure import (
    ERASURE,
    Compaction,
    Copy,
    CopyPlace,
    ErasureInArchive,
    ErasureMethod,
    ErasurePhase,
    ErasurePlan,
    ErasureResult,
    RecordPlace,
)
from sluice.api.objects import Cluster, Erasure
from sluice.api.reasons import Reason
from sluice.engine.erasure import compaction_settings
from sluice.engine.erasure.archives import ErasureArchives
from sluice.engine.erasure.audit import audit_erasure_start
from sluice.engine.erasure.find_key_copies import find_copies
from sluice.engine.erasure.key import RecordKey
from sluice.engine.erasure.observation import observe_erasure
from sluice.engine.erasure.remaining_keys import SETTLING_PHASES, remove_repeated_keys
from sluice.engine.erasure.search_and_tombstones import NEXT_TURN_SECONDS, ErasureReader, UnfinishedError
from sluice.engine.erasure.status import report_erasure_phase, save_erasure_status
from sluice.engine.runtime.approval_bypass_reporting import report_broken_glass
from sluice.engine.runtime.archived_holds import read_archived_holds
from sluice.engine.runtime.erasure_hmac import HMAC_SECRET
from sluice.engine.runtime.errors import WaitingError
from sluice.engine.runtime.finalizers import read_fresh
from sluice.engine.runtime.reconciler import Context, Outcome
from sluice.engine.runtime.topic_policies import approvals_for
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.errors import KafkaError
from sluice.kafka.feature_support import require_support
from sluice.kafka.retention import read_brokers
from sluice.plan.approval.approvers import decide_approval
from sluice.plan.erasure import key_search, results
from sluice.plan.erasure.archives import archived_only_result, await_archives, describe_hiding, make_unsearched_copy
from sluice.plan.erasure.compaction_settings import ROLL_MS
from sluice.plan.erasure.expiry import LAST_MS
from sluice.plan.erasure.key_copy_locations import list_lasting_copies, merge_copies
from sluice.plan.erasure.refusal import (
    ErasureTarget,
    describe_missing_topic,
    explain_kept_in_archives,
    explain_other_ids,
    explain_refused_erasure,
)
from sluice.plan.erasure.steps import ROLL_AFTER, ErasureStep, RecordAhead, next_erasure_step, poll_interval
from sluice.plan.kafka_types import TopicDescription, TopicPartition
from sluice.plan.times import truncate_to_ms

_APPROVAL_SECONDS: Final = 60.0
"""Poll interval while approval is awaited. An approval wakes the Erasure at once, a Topic's new policy doesn't."""
_LONG_READS: Final = ("search", "begin", "before", "since")
"""Readings that may cover much of the topic. The others are short, or must be followed by their tombstones at once."""
_BEFORE_TOMBSTONES: Final = ("mark", "roll")
_LATE_SEARCH: Final = timedelta(minutes=1)
"""After this delay, Kafka may have deleted values that were written since the request, and that an archive has."""
KEEP_READING: Final = Outcome(NEXT_TURN_SECONDS)
"""Outcome of an unfinished search: continue as soon as the topic's other erasures have had their turn."""


@dataclass(kw_only=True)
class ErasureRun:
    """One reconciliation of an Erasure that has no result yet.

    ``erasure`` is the object as last written. ``target`` is observed again before each step.
    """

    context: Context
    erasure: Erasure
    cluster: Cluster
    admin: KafkaAdmin
    reader: ErasureReader
    key: RecordKey
    target: ErasureTarget = field(init=False)

    async def run(self) -> Outcome | None:
        """Take steps until one has to wait, and return the wait; None once the status has a result."""
        while self.erasure.status.result is None:
            self.target = await observe_erasure(self.context, self.erasure, self.cluster, self.admin)
            why = explain_refused_erasure(self.erasure, self.target) or self._explain_changed_key()
            if why is not None:
                await self._refuse(why)
            elif (outcome := await self._take_step()) is not None:
                return outcome
        return None

    async def _take_step(self) -> Outcome | None:
        """Run the actions of the step that is due, until one returns an `Outcome`.

        Settings come before tombstones, so that the key's records stay untouched if Kafka refuses the settings.
        """
        actions: dict[ErasureStep, Sequence[Callable[[], Awaitable[Outcome | None]]]] = {
            ErasureStep.SEARCH: [self._search],
            ErasureStep.BEGIN: [self._await_approval, self._require_primary, self._begin],
            ErasureStep.HIDE: [self._await_approval, self._require_primary, self._hide_without_compaction],
            ErasureStep.MARK: [self._hide_searched, self._apply_settings, self._write_first_tombstones],
            ErasureStep.START_ROLL: [self._apply_settings, self._start_roll],
            ErasureStep.AWAIT_ROLL: [self._apply_settings, self._await_roll],
            ErasureStep.ROLL: [self._apply_settings, self._write_second_tombstones],
            ErasureStep.END_ROLL: [self._apply_settings, self._end_roll],
            ErasureStep.PROVE: [self._apply_settings, self._await_proof],
            ErasureStep.GIVE_UP: [self._time_out],
        }
        try:
            for action in actions[next_erasure_step(self.erasure.status, self._now)]:
                outcome = await action()
                if outcome is not None:
                    return outcome
        except UnfinishedError as unfinished:
            phase = ErasurePhase.COMPACTING if self.erasure.status.compaction else ErasurePhase.SEARCHING
            await self._report(
                phase, f"Sluice is searching topic {self._name} for the key, and has read {unfinished.percent} %"
            )
            return Outcome(unfinished.seconds)
        return None

    def _explain_changed_key(self) -> str | None:
        plan = self.erasure.status.plan
        if plan is None or plan.key_hmac == self.key.hmac:
            return None
        return f"Secret {self.erasure.spec.secret_name} or {HMAC_SECRET} was changed after the search"

    async def _search(self) -> None:
        """Search Kafka for the key, and store the plan. Its ends separate the records to erase from later ones."""
        target = self.target
        key = self.key.value
        archives, unreached = await self._archives.find(target)
        is_in_foreign_archive = any(copy.place is CopyPlace.ARCHIVE for copy in unreached)
        if target.topic is None and not archives and not is_in_foreign_archive:
            await self._refuse_missing_topic(unreached)
            return

        searches = await self._search_kafka()
        fullest = key_search.fullest_readings(searches)
        topic_id = target.topic.id if target.topic else ""
        any_id = self._any_id
        plan = results.plan_erasure(self.erasure, target, topic_id, self.key.hmac, fullest, self._now, any_id=any_id)
        why = await self._explain_kept_in_archives(plan) if archives else None
        if why is not None:
            await self._refuse(why)
            return

        if explain_other_ids(self.erasure, searches) is None:  # otherwise the result is certain
            in_archives, archives, unsearched = await self._search_archives(archives, plan, searches)
            searches += in_archives
            unreached += unsearched
        plan = key_search.add_schema_ids(plan, () if any_id else None, searches)
        if len(plan.schema_ids or ()) >= key_search.MOST_SCHEMAS:
            await self._refuse(
                f"the key was found with {key_search.MOST_SCHEMAS} or more different schema ids, so these bytes are "
                "unlikely to be schema ids. Erase the key with spec.keyFraming: None, and remove "
                "spec.schema.keyFraming if the Topic sets it"
            )
            return

        only_reports = plan.method is ErasureMethod.RETENTION and not archives
        late_value = None if only_reports else key_search.find_late_value(searches)
        result = results.find_early_result(self.erasure, searches, late_value, self._now)
        if result is None and not _may_have_key(searches):
            result = results.not_found_result(self._name, key, self._now)
        if result is None and only_reports:
            brokers = await read_brokers(self.admin)
            result = results.retention_result(self._name, plan, target, brokers, fullest, self._now)
        copies = [*unreached, *await find_copies(self.context, self.erasure, topic_id, key)]
        await self._save(plan=plan, result=result, copies=copies, archives=archives if result is None else [])

    async def _search_archives(
        self, archives: list[ErasureInArchive], plan: ErasurePlan, in_kafka: Sequence[key_search.KeySearch]
    ) -> tuple[list[key_search.KeySearch], list[ErasureInArchive], list[Copy]]:
        """Search the archives if necessary. Return the searches, the archives, and those that remain unsearched.

        That is necessary if they may contain other schema ids, or if Kafka doesn't have the key, so that a mistyped key
        isn't hidden. Archived records that can't be read count as having the key, since their objects may be put back.
        """
        key = self.key.value
        is_in_doubt = self.erasure.spec.key_framing is None and key_search.may_have_schema_id(key, in_kafka)
        seeks_ids = self._any_id or is_in_doubt
        if plan.partitions and not seeks_ids:
            return [], archives, []
        to_end = seeks_ids or plan.searched_at - self.erasure.created > _LATE_SEARCH
        by_archive = await self._archives.search(archives, self.reader, key, any_id=self._any_id, to_end=to_end)
        marked, unsearched = _mark_damaged(archives, by_archive, seeks_ids=seeks_ids)
        return list(chain.from_iterable(by_archive.values())), marked, unsearched

    async def _stop_for_new_records(self, searches: Sequence[key_search.KeySearch]) -> bool:
        """End the erasure if the key has a value beyond the plan's ends, or under another id; return whether it has."""
        new_value = key_search.find_value(searches, self._plan.ends)
        result = results.find_early_result(self.erasure, searches, new_value, self._now)
        if result is not None:
            await self._save_result(result)
        return result is not None

    async def _refuse_missing_topic(self, unreached: Sequence[Copy]) -> None:
        """Refuse the erasure, and report the standbys that still have the topic."""
        in_standbys = [copy for copy in unreached if copy.place is CopyPlace.STANDBY]
        if in_standbys:
            await self._save(copies=in_standbys)
        await self._refuse(describe_missing_topic(self.erasure, self.target))

    async def _search_kafka(self) -> list[key_search.KeySearch]:
        if self.target.topic is None:
            return []
        await require_support(self.admin, Capability.ERASURES, [self.topic])
        return await self._read("search", key_search.search_spans(self.topic, self.target.method))

    async def _explain_kept_in_archives(self, plan: ErasurePlan) -> str | None:
        holds = await read_archived_holds(self.context, self.cluster, self.admin)
        return explain_kept_in_archives(self._name, plan, self.target, holds.get(self._name))

    async def _hide_without_compaction(self) -> None:
        """Hide the key in archives and save the result, for an erasure that doesn't compact the topic.

        Kafka is searched again first, because the key may have been written since. If it now has tombstones that need
        compaction, only the new plan is saved, and the next step continues from that plan.
        """
        searches = await self._search_kafka()
        if await self._stop_for_new_records(searches):
            return
        fullest = key_search.fullest_readings(searches)
        plan = results.plan_erasure(self.erasure, self.target, self._plan.topic_id, self.key.hmac, fullest, self._now)
        ends = key_search.extend_ends(self._plan.ends, fullest)
        # An Erasure from a backup has another UID, which would change the hash.
        plan = plan.model_copy(update={"hash": self._plan.hash, "ends": ends})
        plan = key_search.add_schema_ids(plan, self._plan.schema_ids, searches)
        if plan.partitions and plan.method is ErasureMethod.COMPACTION:
            await self._save(plan=plan)
            return
        await audit_erasure_start(self.context, self.cluster, self.admin, self.erasure, plan)
        if not await self._hide(plan, dict(enumerate(plan.ends))):
            return
        result = archived_only_result(self._name, plan, self._now)
        if plan.partitions:
            brokers = await read_brokers(self.admin)
            result = results.retention_result(self._name, plan, self.target, brokers, fullest, self._now)
        await self._save(plan=plan)
        await self._save_result(result)

    async def _require_primary(self) -> Outcome | None:
        """Wait or stop before the first audit entry, which a closed primary would have to hand over too."""
        why = await self._archives.explain_replaced(self.target)
        if why is None:
            return None
        await self._refuse(why)
        return KEEP_READING

    async def _hide_searched(self) -> Outcome | None:
        return None if await self._hide(self._plan, dict(enumerate(self._plan.ends))) else KEEP_READING

    async def _hide(self, plan: ErasurePlan, ends: Mapping[int, int]) -> bool:
        """Make all archives hide the key's records below ``ends``, which has an offset for each partition.

        Return False if the erasure was stopped instead, for example because of a hold or a promotion.
        """
        if not self.erasure.status.archives:
            return True
        why = await self._archives.explain_replaced(self.target) or await self._explain_kept_in_archives(plan)
        if why is not None:
            await self._refuse(why)
            return False
        await read_fresh(self.context, self.erasure)
        keys = key_search.list_erased_keys(self.key.value, plan)
        for number, key in product(range(len(self.erasure.status.archives)), keys):
            entry = self.erasure.status.archives[number]
            places = await self._archives.find_unhidden(entry, self.target, ends, self.admin, key)
            # ``places`` are the partitions in which the archive doesn't hide the key yet. The entry has no
            # ``amendments`` until a hiding has been completed.
            if places or entry.amendments is None:
                begun = self._archives.promise(entry, self._now)
                await self._save_archive(number, begun, None)  # first, so that no result says that nothing was erased
                await self._save_archive(number, begun, await self._archives.hide(entry, places, key))
        for entry in self.erasure.status.archives:
            await self._archives.stop_readers(entry)
        # A standby that was promoted in the meantime may have opened before the key was hidden.
        why = await self._archives.explain_replaced(self.target)
        if why is not None:
            await self._refuse(why)
        return why is None

    async def _save_archive(self, number: int, entry: ErasureInArchive, amendments: int | None) -> None:
        """Save an archive's part. Searches keep their progress, so that a wait for workers repeats none."""
        entry = entry.model_copy(update={"amendments": amendments})
        archives = [entry if at == number else other for at, other in enumerate(self.erasure.status.archives)]
        self.erasure = await save_erasure_status(self.context, self.erasure, archives=archives)

    async def _refuse(self, why: str) -> None:
        await self._save(result=results.stopped_result(self.erasure.status, why, self._now))

    async def _await_approval(self) -> Outcome | None:
        """Return a wait while the plan needs more approvals. Otherwise, store the approval, if any, and return None."""
        erasure = self.erasure
        plan = self._plan
        needed = approvals_for(self.context, self.cluster, [self._name])
        ruling = decide_approval(erasure.name, erasure.annotations, needed, plan.hash, erasure.status.approval, ERASURE)
        if ruling.waits is not None:
            summary = results.describe_for_approval(self._name, plan, self.target)
            if erasure.status.archives:
                summary += f". {describe_hiding(self._name, erasure.status.archives)}"
            await self._report(ErasurePhase.AWAITING_APPROVAL, f"{summary}; {ruling.waits}")
            return Outcome(_APPROVAL_SECONDS)
        if ruling.approval is not None and ruling.approval != erasure.status.approval:
            report_broken_glass(self.context, erasure, ruling.approval)
            await self._save(approval=ruling.approval)
        return None

    async def _begin(self) -> None:
        """Search the records that came after the plan, audit the start, and record the settings to restore."""
        plan = self._plan
        previous = compaction_settings.previous_settings(self.erasure, self.target)
        why = await compaction_settings.explain_refused_settings(self.admin, self._name, previous)
        if why is not None:
            await self._refuse(why)
            return
        read = await self._read("begin", key_search.unsearched_spans(self.topic, plan))
        if await self._stop_for_new_records(read):
            return
        ends = [search.end for search in read]
        partitions = key_search.partitions_with_key(read, plan.partitions)
        searched_at = key_search.searched_until(read)
        plan = plan.model_copy(update={"ends": ends, "partitions": partitions, "searched_at": searched_at})
        plan = key_search.add_schema_ids(plan, plan.schema_ids, read)
        await self._save(plan=plan)
        await audit_erasure_start(self.context, self.cluster, self.admin, self.erasure, plan)
        await self._save(compaction=Compaction(started_at=self._now), former_settings=previous)

    async def _apply_settings(self) -> None:
        await compaction_settings.apply_erasure_settings(self.context, self.erasure, self.admin, self.target)

    async def _write_first_tombstones(self) -> None:
        """Write the first tombstones, unless these would delete a value that was written after the request."""
        with_key = {part.partition for part in self._plan.partitions}
        spans = [span for span in key_search.unsearched_spans(self.topic, self._plan) if span.partition in with_key]
        if not await self._stop_for_new_records(await self._read("mark", spans)):
            await self._save_compaction(tombstones=await self._write_tombstones())

    async def _start_roll(self) -> None:
        await self._save_compaction(rolling_since=self._now)

    async def _await_roll(self) -> Outcome:
        message = (
            f"Sluice has written tombstones for the key to topic {self._name}, and is making Kafka close their "
            "segments so that they can be compacted"
        )
        await self._report(ErasurePhase.COMPACTING, message)
        return Outcome(((self._compaction.rolling_since or self._now) + ROLL_AFTER - self._now).total_seconds() + 0.1)

    async def _write_second_tombstones(self) -> None:
        """Roll the segments with second tombstones, unless these would delete a value newer than the first ones."""
        read = await self._read("roll", key_search.spans_since_tombstones(self._compaction.tombstones))
        if await self._stop_for_new_records(read):
            return
        await self._write_tombstones()
        await self._end_roll()

    async def _end_roll(self) -> None:
        await self._save_compaction(rolling_since=None, rolled_at=self._now)

    async def _await_proof(self) -> Outcome | None:
        """Check whether compaction has removed the key's records, and save the result if it has.

        Otherwise, time out, make Kafka close the segments again, or wait. Only a wait returns an `Outcome`. A check
        that fails is retried, unless the erasure's time is up.
        """
        state = self._compaction
        try:
            remaining = await self._prove()
        except KafkaError, WaitingError:
            if next_erasure_step(self.erasure.status, self._now, unproved=True) is not ErasureStep.GIVE_UP:
                raise
            await self._time_out()
            return None
        if not remaining:
            return None
        await self._save_compaction(awaited=key_search.last_places(remaining)[0])
        ahead = await self._find_record_ahead(remaining)
        match next_erasure_step(self.erasure.status, self._now, unproved=True, ahead=ahead):
            case ErasureStep.GIVE_UP:
                await self._time_out(ahead)
            case ErasureStep.START_ROLL:
                await self._save_compaction(rolling_since=self._now, awaited=state.awaited)
            case _:
                await self._report(ErasurePhase.COMPACTING, results.describe_compaction_wait(remaining, ahead))
                return Outcome(poll_interval(state.rolled_at or state.started_at, self._now))
        return None

    async def _time_out(self, ahead: RecordAhead | None = None) -> None:
        await self._save_result(results.timed_out_result(self.erasure.status, self._now, ahead))

    async def _find_record_ahead(self, remaining: Sequence[key_search.KeySearch]) -> RecordAhead | None:
        """Find a record before the first tombstones whose timestamp is too late for Kafka to have closed its segment.

        Compaction skips an open segment, so such a record may explain why the ``remaining`` searches still find the
        key. Return the latest of these records, or None.
        """
        places = {TopicPartition(self._name, search.span.partition) for search in remaining}
        too_late = truncate_to_ms(self._compaction.rolled_at or self._now) - ROLL_MS
        first_late = (
            await self.admin.each_offset(dict.fromkeys(places, too_late), topics={self._name: self.topic})
        ).found
        tombstone_offsets = {tombstone.partition: tombstone.offset for tombstone in self._compaction.tombstones}
        records = (
            RecordAhead(datetime.fromtimestamp(min(hit.timestamp_ms, LAST_MS) // 1000, UTC), at.partition, hit.offset)
            for at, hit in first_late.items()
            if hit.timestamp_ms is not None
            and hit.offset is not None
            and hit.offset < tombstone_offsets.get(at.partition, 0)
        )
        return max(records, default=None)

    async def _prove(self) -> Sequence[key_search.KeySearch]:
        """Return the searches that still find the key before its tombstones; if none does, save the result.

        Whole partitions are read only after the key's known records are gone.
        """
        topic = self.topic
        plan = self._plan
        compaction = self._compaction
        before = await self._search_before_tombstones(topic, plan, compaction)
        if remaining := [search for search in before if search.records]:
            return remaining

        # The old records are gone. Now check that no producer has written the key again since the search.
        with_tombstone = {tombstone.partition for tombstone in compaction.tombstones}
        spans = [span for span in key_search.unsearched_spans(topic, plan) if span.partition not in with_tombstone]
        since = await self._read("since", spans + key_search.spans_since_tombstones(compaction.tombstones))
        # Where not even the tombstone was found, every replica is read.
        tombstone_missing = [
            search.span for search in since if search.span.partition in with_tombstone and not search.records
        ]
        since += await self._read("followers", key_search.replica_spans(topic, tombstone_missing))
        if await self._stop_for_new_records([*before, *since]):
            return []

        # The archives have to hide the key up to new ends, which include the tombstones.
        ends = dict(enumerate(plan.ends))
        for search in since:
            if search.span.partition in with_tombstone:
                ends[search.span.partition] = search.end
        if await self._hide(key_search.add_schema_ids(plan, plan.schema_ids, since), ends):
            await self._save_result(results.proved_result(self._name, plan, self.target, before, since, self._now))
        return []

    async def _search_before_tombstones(
        self, topic: TopicDescription, plan: ErasurePlan, compaction: Compaction
    ) -> list[key_search.KeySearch]:
        """Read the key's known records. If they are gone, read everything before the tombstones."""
        known = [RecordPlace(partition=part.partition, offset=part.last) for part in plan.partitions]
        if compaction.awaited:
            known.append(compaction.awaited)
        searches = await self._read("known", key_search.single_offset_spans(topic, known))
        if any(search.records for search in searches):
            return searches
        return await self._read("before", key_search.spans_before_tombstones(topic, compaction.tombstones))

    async def _read(self, step: str, spans: Sequence[key_search.ReplicaSpan]) -> list[key_search.KeySearch]:
        return await self.reader.read(
            step,
            self.topic,
            spans,
            self.key.value,
            any_id=self._any_id,
            is_long=step in _LONG_READS,
            reaches_present=step in _BEFORE_TOMBSTONES,
            requested_at=self.erasure.created if step == "search" else None,
        )

    async def _write_tombstones(self) -> list[RecordPlace]:
        """Write tombstones, unless the Erasure has changed or something forbids it by now, such as a new hold."""
        await read_fresh(self.context, self.erasure)
        target = await observe_erasure(self.context, self.erasure, self.cluster, self.admin)
        if explain_refused_erasure(self.erasure, target) is not None:
            raise WaitingError(Reason.PROGRESSING, f"topic {self._name} has changed in the meantime", retry_after=0.1)
        partitions = [part.partition for part in self._plan.partitions]
        keys = key_search.list_erased_keys(self.key.value, self._plan)
        return await self.reader.write_tombstones(self.topic, partitions, keys)

    async def _save_result(self, result: ErasureResult) -> None:
        """Save the result with a fresh list of copies. Topics stay listed: they outlive the objects that fed them."""
        topics = list_lasting_copies(self.erasure.status.copies)
        since = await find_copies(self.context, self.erasure, self._plan.topic_id, self.key.value)
        since += await self._archives.list_unreached(self.target)
        await self._save(
            result=await_archives(result, self.erasure.status, self._now), copies=merge_copies(topics, since)
        )

    async def _save_compaction(self, **fields: Any) -> None:
        await self._save(compaction=self._compaction.model_copy(update=fields))

    async def _save(self, **fields: Any) -> None:
        result = fields.get("result")
        if result is not None and result.phase in SETTLING_PHASES:  # first, because a result deletes the key's Secret
            plan = fields.get("plan") or self._plan
            await remove_repeated_keys(self.context, self.cluster, self.admin, plan, self.key.value)
        self.reader.discard_progress()
        self.erasure = await save_erasure_status(self.context, self.erasure, **fields)

    async def _report(self, phase: ErasurePhase, message: str) -> None:
        self.erasure = await report_erasure_phase(self.context, self.erasure, phase, message)

    @property
    def topic(self) -> TopicDescription:
        """The topic in Kafka. Only the search and the hiding in archives go on without one."""
        return cast("TopicDescription", self.target.topic)

    @property
    def _any_id(self) -> bool:
        """Whether the key counts under any schema id. The plan freezes that."""
        plan = self.erasure.status.plan
        if plan is not None:
            return plan.schema_ids is not None
        return self.target.framed_keys or self.erasure.spec.key_framing is Framing.CONFLUENT

    @property
    def _archives(self) -> ErasureArchives:
        return ErasureArchives(self.context, self.erasure, self.cluster)

    @property
    def _plan(self) -> ErasurePlan:
        return cast("ErasurePlan", self.erasure.status.plan)  # every step after the search has one

    @property
    def _compaction(self) -> Compaction:
        return cast("Compaction", self.erasure.status.compaction)  # every step after the beginning has one

    @property
    def _now(self) -> datetime:
        return self.context.clock().replace(microsecond=0)

    @property
    def _name(self) -> str:
        return self.erasure.spec.topic


def _may_have_key(searches: Sequence[key_search.KeySearch]) -> bool:
    return any(search.records or search.has_damage for search in searches)


def _mark_damaged(
    archives: Sequence[ErasureInArchive], by_archive: Mapping[str, Sequence[key_search.KeySearch]], *, seeks_ids: bool
) -> tuple[list[ErasureInArchive], list[Copy]]:
    """Mark the archives with unreadable records. With ``seeks_ids``, also return each as an unsearched copy."""
    marked = []
    unsearched = []
    for entry in archives:
        if not any(search.has_damage for search in by_archive[entry.archive_id]):
            marked.append(entry)
            continue
        marked.append(entry.model_copy(update={"damaged": True}))
        if seeks_ids:
            unsearched.append(make_unsearched_copy(entry))
    return marked, unsearched
