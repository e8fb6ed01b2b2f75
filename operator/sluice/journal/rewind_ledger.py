"""Ledger entries of Rewinds: frozen plans, their outcomes, and the snapshots of positions that were moved.

A copy and a Rewind never share a key, so both are stored in one topic, each in its own format.
"""

import json
from collections import defaultdict
from collections.abc import Collection, Iterable, Mapping
from contextlib import suppress
from dataclasses import dataclass, replace
from datetime import datetime
from enum import StrEnum
from typing import Any, Final

from sluice.journal.group_snapshots import (
    decode_offset_metadata,
    encode_offset_metadata,
    parse_snapshot,
    serialize_snapshot,
    snapshot_key,
)
from sluice.journal.internal_topic import compact_json
from sluice.journal.ledger import Ledger
from sluice.kafka.errors import KafkaUnreachableError
from sluice.plan.group.snapshot import RewoundOffsets, Snapshot
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.replay.planning.earlier_replays import is_same_run
from sluice.plan.replay.rewind.new_group_offsets import PositionMove, RewindPlan, TargetOffset
from sluice.plan.warnings.stored_warnings import (
    parse_warnings,
    serialize_warnings,
)

_SNAPSHOT: Final = "snapshot"


class RewindState(StrEnum):
    """The stages of a Rewind, passed in this order and never back. The group's mark shows what was committed."""

    PLANNED = "planned"
    """The plan is frozen, and may have been committed."""
    CANCELLED = "cancelled"
    """A user cancelled the Rewind, or Sluice refused a skip, before anything was committed."""
    COMPLETED = "completed"
    UNDOING = "undoing"
    """The plan that puts the positions back is frozen, and may have been committed."""
    UNDONE = "undone"


@dataclass(frozen=True, kw_only=True)
class RewindEntry:
    """One stage of a Rewind in the ledger topic, written by the ReplayJob ``uid``. No ``plan`` if cancelled early.

    ``spec_hash`` is the `hash_rewind` of its spec; None in entries of earlier releases. ``refusal`` is set if Sluice
    has ended the Rewind, and no user.
    """

    key: str
    state: RewindState
    uid: str
    plan: RewindPlan | None
    at: str
    spec_hash: str | None = None
    refusal: str | None = None

    @property
    def mark(self) -> str:
        """The text that is committed together with the plan's offsets. It proves the commit, and names the Rewind."""
        planned = f"{self.plan.hash}/{self.plan.planned_at.timestamp():.0f}" if self.plan else ""
        return compact_json({"replay": self.key, "state": self.state.value, "plan": planned})

    def to_json(self) -> str:
        """Serialize the entry as the value of its record in the ledger topic."""
        plan = None if self.plan is None else _serialize_plan(self.plan)
        spec = {name: text for name, text in (("specHash", self.spec_hash), ("refusal", self.refusal)) if text}
        return compact_json({"state": self.state.value, "uid": self.uid, "rewind": plan, "at": self.at, **spec})

    @classmethod
    def from_json(cls, key: str, text: str) -> RewindEntry:
        """Parse the value of a ledger record; raise `ValueError` if it is malformed."""
        value: dict[str, Any] = json.loads(text)
        try:
            plan = None if value["rewind"] is None else _parse_plan(value["rewind"])
            return cls(
                key=key,
                state=RewindState(value["state"]),
                uid=value["uid"],
                plan=plan,
                at=value["at"],
                spec_hash=value.get("specHash"),
                refusal=value.get("refusal"),
            )
        except KeyError as error:
            raise ValueError(f"ledger entry {key} is missing the field {error}") from error


@dataclass(frozen=True)
class RewindEntries:
    """A Rewind's ledger entries: that of its latest stage, and that of its completion, if it has completed."""

    last: RewindEntry | None
    done: RewindEntry | None

    @classmethod
    def of(cls, entries: Iterable[RewindEntry]) -> RewindEntries:
        """Choose among all entries of a Rewind. Of several with one state, the last counts."""
        by_state = {entry.state: entry for entry in entries}
        last = next((by_state[state] for state in reversed(RewindState) if state in by_state), None)
        return cls(last, by_state.get(RewindState.COMPLETED))


_DONE: Final = {RewindState.PLANNED: RewindState.COMPLETED, RewindState.UNDOING: RewindState.UNDONE}
"""The state that follows a plan's state once the plan is committed."""


class RewindLedger:
    """Reads and writes the entries of Rewinds, and their offset snapshots, in a cluster's ledger topic."""

    def __init__(self, ledger: Ledger) -> None:
        self._ledger = ledger

    async def read(self, key: str) -> RewindEntries:
        """Read the latest entry of the Rewind ``key``, and the entry of its completion.

        Raises:
            KafkaUnreachableError: the ledger can't be read now.
            ValueError: an entry can't be understood; a person has to intervene.
        """
        return RewindEntries.of(entry for entry in await self.read_all_specs(key) if entry.key == key)

    async def read_all_specs(self, key: str) -> list[RewindEntry]:
        """Read the entries of all Rewinds with the namespace, name and ``runId`` of ``key``. Raises as `read`."""
        states = {state.value for state in RewindState}

        def wanted(record_key: str, text: str) -> bool:
            state, _, other = record_key.partition(":")
            return state in states and (other == key or (is_same_run(key, other) and '"rewind":' in text))

        values = await self._ledger.values(wanted)
        return [RewindEntry.from_json(record_key.partition(":")[2], text) for record_key, text in values.items()]

    async def snapshots(self, namespace: str, names: Collection[str], groups: Collection[str]) -> dict[str, Snapshot]:
        """Read a namespace's offset snapshots that have one of ``names`` or belong to one of ``groups``, by name."""
        start = f"{_SNAPSHOT}:{snapshot_key(namespace, '')}"

        def wanted(key: str, text: str) -> bool:
            name = snapshot_name(key)
            if not key.startswith(start):
                return False
            return name in names or (bool(groups) and parse_snapshot(name, text).group in groups)

        return {snap.name: snap for snap in snapshots_from(await self._ledger.values(wanted), namespace, "")}

    async def read_rewinds(self, snapshots: Collection[Snapshot]) -> list[RewoundOffsets]:
        """Read the offsets that Rewinds, or their undoing, have set in these snapshots' groups since the snapshots."""
        since: dict[str, datetime] = {}
        for snapshot in snapshots:
            taken = datetime.fromisoformat(snapshot.taken_at)
            since[snapshot.group] = min(taken, since.get(snapshot.group, taken))

        def wanted(key: str, text: str) -> bool:
            moves = _parse_moves(key, text)
            return moves is not None and moves.group in since and moves.at >= since[moves.group]

        values = await self._ledger.values(wanted)
        # An undoing comes after its Rewind, also within one second.
        return [moves for key in sorted(values) if (moves := _parse_moves(key, values[key])) is not None]

    async def write(self, entry: RewindEntry) -> None:
        """Write an entry, and wait for Kafka's acknowledgement. Raises the errors of `Ledger.put`."""
        await self._ledger.put(_entry_key(entry.state, entry.key), entry.to_json())

    async def finish(self, entry: RewindEntry, at: str) -> RewindEntry:
        """Record that the offsets of ``entry`` were committed; return the new entry, completed or undone."""
        done = replace(entry, state=_DONE[entry.state], at=at)
        await self.write(done)
        return done

    async def finish_by_mark(self, mark: str, at: str) -> None:
        """Finish the entry of the Rewind that left ``mark`` on a group: its operator may have died after the commit."""
        try:
            key = json.loads(mark)["replay"]
        except ValueError, KeyError, TypeError:  # another client's metadata
            return
        entry = (await self.read(key)).last
        if entry is not None and entry.state in _DONE and entry.mark == mark:
            await self.finish(entry, at)

    async def store_snapshot(self, name: str, snapshot: Snapshot) -> None:
        """Write an offset snapshot to the ledger under ``name``, and read it back.

        Raises:
            KafkaUnreachableError: the snapshot may be missing.
            KafkaRefusedError: the topic's ``cleanup.policy`` could delete the snapshot.
        """
        key = f"{_SNAPSHOT}:{name}"
        text = serialize_snapshot(snapshot)
        await self._ledger.put(key, text)
        if (await self._ledger.values(lambda of, _: of == key)).get(key) != text:
            raise KafkaUnreachableError(f"snapshot {name} was written, but can't be read back, so no offsets are moved")


def snapshot_record(namespace: str, snapshot: Snapshot) -> tuple[str, str]:
    """Key and value of a snapshot in the ledger."""
    return f"{_SNAPSHOT}:{snapshot_key(namespace, snapshot.name)}", serialize_snapshot(snapshot)


def snapshot_name(key: str) -> str:
    """The name of the snapshot under a key of the ledger; empty for the key of anything else."""
    return key.rsplit("/", 1)[-1] if key.startswith(f"{_SNAPSHOT}:") else ""


def snapshots_from(values: Mapping[str, str], namespace: str, prefix: str) -> list[Snapshot]:
    """Parse those ledger records that are a namespace's offset snapshots with a name that begins with ``prefix``."""
    start = f"{_SNAPSHOT}:{snapshot_key(namespace, prefix)}"
    return [parse_snapshot(snapshot_name(key), text) for key, text in values.items() if key.startswith(start)]


def _entry_key(state: RewindState, key: str) -> str:
    return f"{state.value}:{key}"


def _parse_moves(key: str, text: str) -> RewoundOffsets | None:
    """The moves of a Rewind that was completed or undone; None for any other entry."""
    if key.partition(":")[0] not in _DONE.values() or '"rewind":' not in text:
        return None
    with suppress(ValueError, TypeError):  # a copy's entry
        entry = RewindEntry.from_json(key, text)
        plan = entry.plan
        if plan is not None:
            after = {move.place: move.after for move in plan.moved}
            return RewoundOffsets(plan.group, datetime.fromisoformat(entry.at), plan.topic_ids, after, plan.metadata)
    return None


def _serialize_plan(plan: RewindPlan) -> dict[str, Any]:
    moves: dict[str, list[list[int | None]]] = defaultdict(list)
    for move in plan.moves:
        moves[move.place.topic].append([move.place.partition, move.before, move.after])
    fields: dict[str, Any] = {
        "group": plan.group,
        "plannedAt": plan.planned_at.isoformat(),
        "snapshot": plan.snapshot,
        "moves": moves,
        "topics": dict(plan.topic_ids),
        **serialize_warnings(plan.warnings),
        "skipped": plan.skipped,
    }
    if plan.metadata:
        fields["metadata"] = encode_offset_metadata(plan.metadata)
    if plan.targets:
        fields["targets"] = plan.list_targets()
        fields["targetsPlannedAt"] = plan.targets_planned_at
    return fields


def _parse_plan(value: Mapping[str, Any]) -> RewindPlan:
    return RewindPlan(
        group=value["group"],
        planned_at=datetime.fromisoformat(value["plannedAt"]),
        snapshot=value["snapshot"],
        moves=tuple(
            PositionMove(TopicPartition(topic, partition), before, after)
            for topic, moves in value["moves"].items()
            for partition, before, after in moves
        ),
        topic_ids=value["topics"],
        warnings=tuple(parse_warnings(value)),
        skipped=value.get("skipped"),  # entries of earlier releases lack it
        metadata=decode_offset_metadata(value.get("metadata", {})),
        targets={
            TopicPartition(topic, partition): TargetOffset(offset, skip_from)
            for topic, partition, offset, skip_from in value.get("targets", ())
        },
        targets_planned_at=value.get("targetsPlannedAt", ""),
    )
