"""The ledger: a compacted topic in the target cluster that records each replay's plan, stage and outcome.

A ReplayJob's status can't guarantee that a replay runs only once, because the object can be deleted and applied again,
for example by a GitOps tool or from a backup. The ledger is stored with the copied records, and outlives all Kubernetes
objects. An entry's key is derived from the ReplayJob's name and spec (`plan.replay.ledger_key`), so the new object
finds out that its work is done, or continues with the same plan.

A replay writes one record for each stage that it reaches, such as::

    planned:shop/refill/v1/<hash>      the frozen plan
    started:shop/refill/v1/<hash>      written after the start positions are committed, before any worker runs
    completed:shop/refill/v1/<hash>    the final counts

Each stage has its own record key, and readers use the highest stage, whatever the order of the records. A write that
timed out, or that a previous operator sent, may arrive late. With a single key, a late ``planned`` would overwrite
``completed``, and the replay would run again.

The stage ``started`` gives a missing position its meaning. Before it, the operator can safely commit the start
position. After it, the position has been lost, and starting over would copy records twice.

Entries are kept forever, so every new field has to be optional when it is read. The previous release reads them too,
for example in a standby's region after a promotion. It ignores unknown fields at the top level of an entry, but rejects
them inside the plan.
"""

import asyncio
import json
import re
from collections.abc import AsyncGenerator, Callable, Collection, Mapping
from contextlib import aclosing
from dataclasses import dataclass, field, replace
from enum import StrEnum
from typing import Any, Final

from sluice.api.reasons import Reason
from sluice.api.record_text import record_texts
from sluice.api.replay import ReplayProgress
from sluice.api.replay_plan import Place, ReplayPlan
from sluice.api.replay_progress import ProblemRecords
from sluice.api.replay_validation import InvalidRecord
from sluice.journal.internal_topic import InternalTopic, InternalTopicState, compact_json
from sluice.journal.ledger_copy import LedgerCopy
from sluice.journal.ledger_rollback import undo_rollback_changes
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.errors import KafkaRefusedError, KafkaUnreachableError
from sluice.plan.kafka_types import TopicDescription
from sluice.plan.offset_ranges import NO_OFFSETS, RangesByPartition, format_by_partition, parse_by_partition
from sluice.plan.records.record_redaction import REDACTED, redact_record_texts
from sluice.plan.replay.handled_dead_letters import RedrivePosition, collect_handled, list_unrecorded
from sluice.plan.replay.planning.earlier_replays import CarriedStart, ReplayHashes, list_origins
from sluice.plan.replay.planning.filter_overlap import FilterSummary
from sluice.plan.replay.planning.gaps import list_planned_offsets, read_gaps, with_gaps
from sluice.plan.replay.position.expression_problems import count_unevaluated
from sluice.plan.replay.position.offset_metadata import NOTHING, NUMBERS, Counts
from sluice.plan.warnings.stored_warnings import read_warnings, with_warnings
from sluice.plan.warnings.warning_codes import WarningCode, list_texts
from sluice.schema.schema import NO_SCHEMAS, Schemas

TOPIC: Final = "sluice-replay-ledger"
_ALWAYS: Final = NUMBERS[:3]
"""Counts that every entry stores; other counts are stored only if they aren't zero."""
_POLICY: Final = "cleanup.policy"
CONFIG: Final = ((_POLICY, "compact"), ("retention.ms", "-1"))
_LONG: Final = 64 * 1024
"""Entries of at least this many characters are parsed in a thread."""
_BESIDE_PLAN: Final = ("expressionRules", "warningCodes", "gaps")
"""Fields of the plan that are stored at the top level of an entry. Release 0.6.0 fails on them inside the plan."""
_COMPLETED_AT: Final = re.compile(r'\{"at":"([^"]+)".*"state":"completed"')
"""Finds the time of a completion without parsing the entry, whose keys are sorted."""


class LedgerState(StrEnum):
    """The stages of a replay that matter for running it only once. A replay passes them in this order, never back."""

    PLANNED = "planned"
    """The plan is frozen; start positions may not be committed yet, and no worker has run."""
    STARTED = "started"
    """Start positions are committed: from now on, a missing position has been lost."""
    CANCELLED = "cancelled"
    """A user cancelled the replay. Applying its ReplayJob again doesn't restart it."""
    LOST = "lost"
    """A committed position can't be trusted any more, so continuing could copy records twice."""
    COMPLETED = "completed"


_RANKS: Final = {state.value: rank for rank, state in enumerate(LedgerState)}


@dataclass(frozen=True, kw_only=True)
class LedgerEntry:
    """One stage of a replay, as recorded in the ledger topic.

    ``uid`` is the ReplayJob that wrote the entry, and ``counts`` are from its completion or cancellation.
    ``max_batch_bytes`` is the target's limit at planning; workers get the current limit instead.
    """

    key: str
    state: LedgerState
    uid: str
    plan: ReplayPlan
    max_batch_bytes: int
    at: str
    counts: Counts = NOTHING
    invalid_records: tuple[InvalidRecord, ...] = ()
    schemas: tuple[Schemas, ...] = (NO_SCHEMAS,)
    """Schemas of the values, for each source topic. An ended replay stores none, because no worker needs them."""
    successor: str | None = None
    """Key of the replay that took over the remaining range of this cancelled replay."""
    likeness: ReplayHashes | None = None
    """Hashes for comparing this replay with other specs of the ReplayJob; None in entries of older releases."""
    positions: tuple[int, ...] = ()
    """Final positions of a cancelled replay, in the order of the plan's partitions. The group's own offsets expire."""
    lasting: tuple[str, ...] | None = None
    """Warnings of the plan that stay true as long as its range is the same; None in entries of older releases."""
    confirmations: str | None = None
    """Confirmations approved beside the plan (`sluice.plan.replay.confirmations`); None from the first release."""
    refusal: str | None = None
    """The reason to report a completed replay as refused, as when earlier specs copied its range; or why it is lost."""
    leader_epochs: tuple[int, ...] = ()
    """Leader epochs of the source's partitions at planning, in the plan's order; empty if unknown."""
    marked_as: tuple[str, ...] | None = None
    """Source names in the records' provenance headers, empty without headers; None in entries of older releases."""
    restored: bool = False
    """It ran before its cluster was restored. The plan's ranges are those that it may have copied, in new offsets."""
    problems: tuple[ProblemRecords, ...] = ()
    """The records that gave the selection's expression a problem, from the replay's completion or cancellation."""
    stopped_at: tuple[int, ...] = ()
    """Positions of a started Redrive that failed or was deleted. Unlike ``positions``, they end when it continues."""
    from_waiting: bool | None = None
    """Whether the plan starts at the first waiting dead letter; None in entries of releases up to 0.4.0."""
    group_topics: tuple[str, ...] = ()
    """The topics of a dismissal's ConsumerGroup at planning. They take the place of a Redrive's origins."""
    handled: RangesByPartition = field(default_factory=dict, hash=False)
    """The dead letters that a Redrive has handled until it ended or stopped, or that a dismissal has chosen. Releases
    up to 0.6.0 store them only with filters or times, and include those that couldn't be sent."""
    carried: CarriedStart | None = field(default=None, hash=False)
    """The first waiting dead letters after the last restore, for a Redrive or a dismissal that is ``restored``."""
    filter: FilterSummary | None = None
    """The HMACs of the filter's terms; None in entries of releases up to 0.6.0."""

    @property
    def origins(self) -> frozenset[str]:
        """The topics whose dead letters a Redrive or a dismissal is about."""
        return list_origins(self.plan, self.group_topics)

    @property
    def hides_unroutable(self) -> bool:
        """Whether a release up to 0.6.0 has skipped unroutable dead letters, and may have counted them as handled."""
        return self.filter is None and self.counts.unroutable > 0

    @property
    def record_key(self) -> str:
        """The entry's record key. It includes the state, so a late write of an earlier state overwrites nothing."""
        return _record_key(self.state, self.key)

    def with_outcome(self, state: LedgerState, uid: str, at: str, measured: ReplayProgress | None) -> LedgerEntry:
        """A copy of the entry in a final ``state``, with the counts of ``measured``, if that is known."""
        entry = replace(self, state=state, uid=uid, at=at)
        if measured is None:
            return entry
        counts = Counts(**{name: getattr(measured, name) for name in NUMBERS})
        positions = tuple(measured.positions) if state is LedgerState.CANCELLED else ()
        invalid = tuple(measured.invalid_records)
        problems = tuple(measured.expression_problems or ())
        return replace(entry, counts=counts, invalid_records=invalid, positions=positions, problems=problems)

    def with_stop(self, measured: ReplayProgress) -> LedgerEntry:
        """A copy of a started Redrive's entry, with the positions and counts at which its workers were fenced."""
        counts = Counts(**{name: getattr(measured, name) for name in NUMBERS})
        return replace(self, stopped_at=tuple(measured.positions), counts=counts)

    def with_handled(self, positions: Mapping[Place, RedrivePosition]) -> LedgerEntry:
        """A copy of the entry with the dead letters that a Redrive has handled up to its final ``positions``."""
        return replace(self, handled=collect_handled(self.plan, positions))

    def with_chosen_dismissal(self, plan: ReplayPlan, markers: RangesByPartition) -> LedgerEntry:
        """A copy of the entry for a dismissal that gives up only the offsets of its plan, and nothing before them.

        The transaction ``markers`` that follow those offsets stop waiting too, but aren't counted as dead letters.
        """
        planned = list_planned_offsets(plan)
        handled = {number: offsets | markers.get(number, NO_OFFSETS) for number, offsets in planned.items()}
        return replace(self, plan=plan, from_waiting=False, handled=handled)

    def apply_counts(self, measured: ReplayProgress) -> ReplayProgress:
        """A copy of ``measured`` with this entry's record counts and invalid records."""
        counted: dict[str, Any] = {name: getattr(self.counts, name) for name in NUMBERS}
        counted |= {"unevaluated": count_unevaluated(self.problems), "expression_problems": list(self.problems) or None}
        counted["unrecorded_partitions"] = list_unrecorded(self.plan, self.counts.filtered, self.handled) or None
        return measured.model_copy(update={**counted, "invalid_records": list(self.invalid_records)})

    def without_quotations(self) -> LedgerEntry:
        """A copy of the entry without the texts that may quote an expression, and so a user's key."""
        problems = tuple(problem.model_copy(update={"reason": REDACTED}) for problem in self.problems)
        warnings = read_warnings(self.plan)
        kept = [warning for warning in warnings if warning.code is not WarningCode.EXPRESSION_MISTAKE]
        if kept == warnings:
            return replace(self, problems=problems)
        lasting = self.lasting and tuple(text for text in list_texts(kept) if text in self.lasting)
        return replace(self, problems=problems, plan=with_warnings(self.plan, kept), lasting=lasting)

    def to_json(self) -> str:
        """Serialize the entry as the value of its record in the ledger topic. Unset fields are left out."""
        plan = self.plan.manifest()
        beside_plan: dict[str, Any] = {name: plan.pop(name) for name in _BESIDE_PLAN if name in plan}
        fields: dict[str, Any] = {"state": self.state.value, "uid": self.uid, "plan": plan, **beside_plan}
        fields |= {"maxBatchBytes": self.max_batch_bytes, "at": self.at}
        for name in NUMBERS:
            count = getattr(self.counts, name)
            if count or name in _ALWAYS:
                fields[name] = count
        if self.invalid_records:
            fields["invalidRecords"] = [_serialize_invalid_record(record) for record in self.invalid_records]
        if self.problems:
            fields["expressionProblems"] = [
                problem.model_dump(mode="json", by_alias=True, exclude_none=True) for problem in self.problems
            ]
        if self.state in (LedgerState.PLANNED, LedgerState.STARTED) and self.schemas != (NO_SCHEMAS,):
            fields["schemas"] = [schemas.as_json() for schemas in self.schemas]
        fields |= {name: value for name, value in self._list_optional_fields().items() if value is not None}
        return compact_json(fields)

    def _list_optional_fields(self) -> dict[str, Any]:
        """The stored names of the optional fields, each with None if it is to be left out."""
        return {
            "successor": self.successor or None,
            "likeness": self.likeness.as_json() if self.likeness else None,
            "positions": list(self.positions) if self.positions else None,
            "lasting": None if self.lasting is None else list(self.lasting),
            "consents": self.confirmations or None,
            "refusal": self.refusal or None,
            "leaderEpochs": list(self.leader_epochs) if self.leader_epochs else None,
            "markedAs": None if self.marked_as is None else list(self.marked_as),
            "restored": True if self.restored else None,
            "stoppedAt": list(self.stopped_at) if self.stopped_at else None,
            "fromWaiting": self.from_waiting,
            "groupTopics": list(self.group_topics) if self.group_topics else None,
            "handled": format_by_partition(self.handled) or None,
            "carried": self.carried.as_json() if self.carried else None,
            "filter": self.filter.as_json() if self.filter else None,
        }

    @classmethod
    def from_json(cls, key: str, text: str) -> LedgerEntry:
        """Parse the value of a ledger record; raise `ValueError` if it is malformed."""
        value: dict[str, Any] = json.loads(text)
        try:
            plan = _parse_plan(value)
            return cls(
                key=key,
                state=LedgerState(value["state"]),
                uid=value["uid"],
                plan=with_gaps(plan, read_gaps(plan)) if plan.gaps else plan,
                max_batch_bytes=value["maxBatchBytes"],
                at=value["at"],
                counts=Counts(
                    records=value["records"], bytes=value["bytes"], **{name: value.get(name, 0) for name in NUMBERS[2:]}
                ),
                invalid_records=tuple(map(InvalidRecord.model_validate, value.get("invalidRecords", ()))),
                # Releases up to 0.6.0 store the schemas of a single topic at the top level.
                schemas=tuple(map(Schemas.read, value.get("schemas", [value]))),
                successor=value.get("successor"),
                likeness=ReplayHashes.read(value["likeness"]) if "likeness" in value else None,
                positions=tuple(value.get("positions", ())),
                lasting=tuple(value["lasting"]) if "lasting" in value else None,
                confirmations=value.get("consents"),
                refusal=value.get("refusal"),
                leader_epochs=tuple(value.get("leaderEpochs", ())),
                marked_as=tuple(value["markedAs"]) if "markedAs" in value else None,
                restored=value.get("restored", False),
                problems=tuple(map(ProblemRecords.model_validate, value.get("expressionProblems", ()))),
                stopped_at=tuple(value.get("stoppedAt", ())),
                from_waiting=value.get("fromWaiting"),
                group_topics=tuple(value.get("groupTopics", ())),
                handled=parse_by_partition(value.get("handled")),
                carried=CarriedStart.read(value["carried"]) if "carried" in value else None,
                filter=FilterSummary.read(value["filter"]) if "filter" in value else None,
            )
        except KeyError as error:
            raise ValueError(f"ledger entry {key} is missing the field {error}") from error


@dataclass(frozen=True)
class KnownReplay:
    """A replay in the ledger: the entry of its latest stage, and whether its workers ever got credentials."""

    entry: LedgerEntry
    begun: bool


@dataclass(frozen=True)
class UnreadableEntry:
    """A replay whose latest ledger entry this release can't parse."""

    key: str


async def _parse(key: str, text: str) -> LedgerEntry:
    if len(text) < _LONG:
        return LedgerEntry.from_json(key, text)
    return await asyncio.to_thread(LedgerEntry.from_json, key, text)


def _is_rewind(text: str) -> bool:
    """Whether a ledger entry belongs to a Rewind: these have no ``plan``."""
    try:
        return "plan" not in json.loads(text)
    except ValueError:
        return False


def _serialize_invalid_record(record: InvalidRecord) -> dict[str, Any]:
    """The ledger's form of an invalid record, without the record's contents, since entries stay for ever."""
    return redact_record_texts(record.manifest(), record_texts(InvalidRecord))


def _record_key(state: LedgerState, key: str) -> str:
    return f"{state.value}:{key}"


class Ledger:
    """The compacted topic in which a cluster's replays record their stages. Only the leading operator writes to it."""

    def __init__(self, admin: KafkaAdmin, fence: Callable[[], None], copy: LedgerCopy | None = None) -> None:
        """``fence`` is called before each write, and raises if this operator isn't the leader.

        With a ``copy`` of this Kafka's ledger, looking up replays reads only the records that are new.
        """
        self._topic = InternalTopic(admin, fence, TOPIC, CONFIG)
        self._copy = copy

    async def read_versions(self, topic_ids: Collection[str]) -> dict[str, int]:
        """For each topic, a number that changes whenever its replays change. The ledger must have a copy."""
        if self._copy is None:
            raise LookupError("only a copy of the ledger notices changes")
        await self._copy.catch_up(self._topic)
        return {topic_id: self._copy.get_version(topic_id) for topic_id in topic_ids}

    async def read(self, key: str) -> LedgerEntry | None:
        """Read the entry of the latest stage of the replay ``key``; None if the ledger doesn't know the replay.

        Raises:
            KafkaUnreachableError: the ledger can't be read now.
            ValueError: the entry is malformed; a person has to intervene.
        """
        if self._copy is not None:
            await self._copy.catch_up(self._topic)
            if self._copy.entries is not None:
                copied = self._copy.entries.get(key)
                return None if copied is None else await _parse(key, copied.text)
        mine = {_record_key(state, key) for state in LedgerState}
        values = await self.values(lambda of, _: of in mine)
        for state in reversed(LedgerState):
            if value := values.get(_record_key(state, key)):
                return await _parse(key, value)
        return None

    async def has_entry(self, key: str) -> bool:
        """Whether the ledger knows the replay ``key``, of whichever mode. Raises as `values`."""
        return bool(await self.values(lambda of, _: of.partition(":")[2] == key))

    async def find_replays(
        self, topic_ids: Collection[str], wanted: Callable[[str], bool] = lambda _key: True, since: str = ""
    ) -> AsyncGenerator[KnownReplay | UnreadableEntry]:
        """Yield each replay whose key is ``wanted``, and whose ledger entry mentions one of these Kafka topic ids.

        Entries are parsed one at a time, because a plan can be large. Those of replays that completed before the time
        ``since`` aren't parsed or yielded.

        Raises:
            KafkaUnreachableError: the ledger can't be read, or an entry disappeared while it was read.
        """
        async with aclosing(self._find_texts(topic_ids, wanted)) as texts:
            async for key, text, has_started in texts:
                if since and (completed := _COMPLETED_AT.match(text)) and completed[1] < since:
                    continue
                try:
                    entry = await _parse(key, text)
                except ValueError:
                    if not _is_rewind(text):
                        yield UnreadableEntry(key)
                else:
                    yield KnownReplay(entry, has_started or entry.restored)

    async def _find_texts(
        self, topic_ids: Collection[str], wanted: Callable[[str], bool]
    ) -> AsyncGenerator[tuple[str, str, bool]]:
        """The key and the latest entry of each replay, and whether it has started.

        Without a copy, a first scan only notes a hash of each replay's latest entry, and a second scan finds the
        entries with those hashes.
        """
        if self._copy is not None:
            await self._copy.catch_up(self._topic)
            entries = self._copy.find_entries(topic_ids)
            if entries is not None:
                for key, copied in entries:
                    if wanted(key):
                        yield key, copied.text, _RANKS[LedgerState.STARTED] in copied.ranks
                        await asyncio.sleep(0)  # so that other tasks run while thousands are parsed
                return
        highest, begun = await self._find_highest(topic_ids, wanted)
        if not highest:
            return
        async with aclosing(self._read_texts()) as texts:
            async for record_key, text in texts:
                if record_key in highest and highest[record_key] == hash(text):
                    del highest[record_key]
                    key = record_key.partition(":")[2]
                    yield key, text, key in begun
        if highest:
            raise KafkaUnreachableError(f"topic {TOPIC} was compacted while Sluice read it")

    async def _find_highest(
        self, topic_ids: Collection[str], wanted: Callable[[str], bool]
    ) -> tuple[dict[str, int], set[str]]:
        """Hashes of the replays' latest entries by record key, and the keys of the replays that have started.

        A replay has one record for each stage that it has reached, and its latest entry is that of the highest stage.
        Only replays whose key is ``wanted``, and whose entries mention one of the ``topic_ids``, are included.
        """
        # For each replay's key, this maps the rank of a stage to the hash of its entry.
        hashes: dict[str, dict[int, int]] = {}
        async for record_key, text in self._read_texts():
            state, _, key = record_key.partition(":")
            if state in _RANKS and wanted(key):
                if any(topic_id in text for topic_id in topic_ids):  # much cheaper than parsing the JSON
                    hashes.setdefault(key, {})[_RANKS[state]] = hash(text)
                elif key in hashes:  # it was planned again, with other topics
                    hashes[key].pop(_RANKS[state], None)
        states = list(LedgerState)
        started = _RANKS[LedgerState.STARTED]
        highest = {}
        for key, by_rank in hashes.items():
            if by_rank:
                rank = max(by_rank)
                highest[_record_key(states[rank], key)] = by_rank[rank]
        return highest, {key for key, by_rank in hashes.items() if started in by_rank}

    async def write(self, entry: LedgerEntry) -> None:
        """Write an entry, and wait for Kafka's acknowledgement. Raises the errors of `put`."""
        await self.put(entry.record_key, await asyncio.to_thread(entry.without_quotations().to_json))

    async def values(self, wanted: Callable[[str, str], bool]) -> dict[str, str]:
        """The latest value of each record key, if ``wanted(key, value)``. Other values don't stay in memory.

        Raises `KafkaUnreachableError` if the ledger can't be read.
        """
        last = {}
        async for key, text in self._read_texts():
            if text and wanted(key, text):
                last[key] = text
            else:
                last.pop(key, None)
        return last

    async def _read_texts(self) -> AsyncGenerator[tuple[str, str]]:
        async with aclosing(self._topic.records()) as records:
            async for key, value in records:
                # Another client's binary record must not make Sluice's own records unreadable.
                yield (key or b"").decode(errors="replace"), (value or b"").decode(errors="replace")

    async def has_begun(self) -> bool:
        """Whether the ledger records any started or completed replay on this cluster."""
        begun = tuple(_record_key(state, "") for state in (LedgerState.STARTED, LedgerState.COMPLETED))
        async with aclosing(self._read_texts()) as texts:
            async for key, text in texts:
                if text and key.startswith(begun):
                    return True
        return False

    async def put(self, key: str, value: str) -> None:
        """Write a record to the ledger topic, and wait for Kafka's acknowledgement.

        Raises:
            KafkaUnreachableError: the record may or may not have been written.
            KafkaRefusedError: the topic's ``cleanup.policy`` could delete the record.
        """
        kept = await self._topic.ensure()
        _check_policy(kept)
        await self._topic.append(kept.topic_id, [(key.encode(), value.encode())])

    async def create_topic(self) -> TopicDescription:
        """Create the topic if it is missing, and describe it. Raises `KafkaError`."""
        return (await self._topic.ensure()).topic

    async def check_topic(self) -> None:
        """Raise `KafkaRefusedError` if the topic exists, and its ``cleanup.policy`` isn't ``compact``."""
        kept = await self._topic.describe()
        if kept is not None:
            _check_policy(kept)


def _check_policy(kept: InternalTopicState) -> None:
    # The policy isn't repaired here: only a person can find out which entries Kafka has deleted already.
    policy = kept.config.get(_POLICY, "")
    if policy != "compact":
        raise KafkaRefusedError(
            Reason.KAFKA_REFUSED,
            f"topic {TOPIC} has {_POLICY}={policy}, so Kafka may have deleted entries of completed replays, "
            "and these replays could run again. Find out which entries are missing (kubectl sluice audit lists all "
            f"completed replays), then set {_POLICY}=compact",
        )


def _parse_plan(fields: dict[str, Any]) -> ReplayPlan:
    """Parse the plan in the ``fields`` of an entry.

    Releases up to 0.6.0 store parts of the plan in ``planMore`` and ``versionLists``, which are joined here.
    """
    more = fields.get("planMore", {})
    for mapping, version_lists in zip(_list_versions(more), fields.get("versionLists", ()), strict=False):
        mapping |= version_lists
    undo_rollback_changes(fields)
    beside_plan = {name: fields[name] for name in _BESIDE_PLAN if name in fields}
    return ReplayPlan.model_validate(_join_fields(fields["plan"], more) | beside_plan)


def _list_versions(more: Mapping[str, Any]) -> list[dict[str, Any]]:
    """The entries of all ``schemaMap`` in an entry's ``planMore``."""
    parts = (more, *more.get("topics", ()))
    return [row for part in parts for row in part.get("schemaMap", ())]


def _join_fields(first: Any, more: Any) -> Any:
    if isinstance(first, list):
        return [_join_fields(item, rest) for item, rest in zip(first, more, strict=True)]
    added = {name: _join_fields(first[name], part) if name in first else part for name, part in more.items()}
    return {**first, **added}
