"""Replays that select, validate, translate and migrate the records of ``orders``, each into a topic of its own."""

from collections import Counter
from dataclasses import dataclass

from harness.simulation.subject import Subject, action
from harness.simulation.subjects.contracts import model
from harness.simulation.subjects.contracts.model import SHAPES, TEXTS, can_read, list_records
from harness.simulation.subjects.contracts.registries import OTHER_CLUSTER, register_all
from harness.simulation.subjects.contracts.schemas import ORDERS, PARTITIONS, declare_versions
from harness.simulation.subjects.contracts.topic_acts import create_target
from harness.simulation.subjects.replays.workers import ENDED
from sluice.api.objects import Key

_KINDS = ("select", "validate", "Translate", "Migrate", "Migrate", "Migrate by expression")
_SELECTION = "value.status == 'SHIPPED' && value.amount < 2.1"
_ADDED = {"note": "migrated", "region": "unknown"}
_LEDGER = "sluice-replay-ledger"
_MOST = 3
"""Replays in a history: each costs as much as twenty other acts."""


@dataclass
class ConvertingReplay:
    """``versions`` has the target's shapes by id, and ``key_ids`` its ids for those of keys that get another."""

    key: Key
    kind: str
    kafka: object
    shape: str
    versions: dict
    key_ids: dict
    on_invalid: str | None
    by_expression: int | None
    applied: float
    is_judged: bool = False
    has_lost_ledger: bool = False
    seen: int = 0


def _read_number(record):
    return int(dict(record.headers)["number"])


class Conversions(Subject):
    name = "conversions"

    def prepare(self):
        self.replays, self._count = [], 0

    @action(
        5,
        always=True,
        when=lambda conversions, **_: len(conversions.replays) < _MOST and conversions.simulation.faults.is_calm(),
        kind=_KINDS,
        shape=("noted", "reordered", "reordered", *SHAPES),
        where=("here", "elsewhere"),
        on_invalid=(None, "Fail", "Skip", "Skip", "DeadLetter", "DeadLetter"),
        slow=(False, True),
        dies_after=(None, None, 2, 4, 6, 9),
    )
    def replay(self, kind, shape, where, on_invalid, slow=False, dies_after=None):
        """The target's current version has ``shape``. It has the others too, except for the one after it."""
        simulation, schemas = self.simulation, self.simulation.schemas
        self._count += 1
        name, usable = f"orders-{self._count}", schemas.list_usable()
        for place, version in enumerate(usable[-3:], self._count):
            schemas.write(*version, model.PLACES[place % 3])
        lacking = dict(zip(SHAPES, [*SHAPES][1:], strict=False)).get(shape)
        shapes = [*(one for one in SHAPES if one not in (shape, lacking)), shape]
        is_elsewhere = where == "elsewhere" and kind not in ("select", "validate")
        kafka = simulation.registries.other_kafka if is_elsewhere else simulation.kafka
        target, topic = {"topic": name}, {"partitions": PARTITIONS}
        schema, key_ids = {"format": "Avro", "framing": "Confluent"}, {}
        if is_elsewhere:
            registry = simulation.registries.elsewhere
            ids = register_all(registry, f"{name}-value", [TEXTS[one] for one in shapes])
            versions = dict(zip(ids, shapes, strict=True))
            schema["registry"] = "Follow"
            target["clusterRef"] = topic["clusterRef"] = OTHER_CLUSTER
            if schemas.key_ids:
                key_ids = dict(
                    zip(schemas.key_ids, register_all(registry, f"{name}-key", model.KEY_TEXTS), strict=True)
                )
                schema["keyFraming"], target["partitioning"] = "Confluent", "ByKey"
                topic["partitioner"] = "Murmur2"
        else:
            versions = {id_: one for id_, one in usable if one != lacking} or dict(usable)
            versions = versions if kind == "validate" else dict(enumerate(shapes, 901))
            schema |= declare_versions(versions.items()) | {"compatibility": "None"}
        if not create_target(simulation, name, topic | {"schema": schema}):
            return
        spec = {"source": {"topic": ORDERS.name}, "target": target}
        if slow:
            spec |= {"pace": {"recordsPerSecond": 1}}
        on_invalid = on_invalid or ("Fail" if kind == "validate" else None)
        if kind == "select":
            on_invalid = None if on_invalid in (None, "Fail") else "Skip"
            spec["select"] = {"value": {"cel": _SELECTION, "onError": "Exclude" if on_invalid else "Fail"}}
        elif on_invalid:
            spec["validation"] = {"onInvalid": on_invalid}
        if on_invalid == "DeadLetter":
            spec["validation"]["deadLetterTopic"] = f"{name}-invalid"
            kafka.create_topic(f"{name}-invalid", PARTITIONS, {"retention.ms": "-1"})
        if kind not in ("select", "validate"):
            target["schema"] = kind.split()[0]
        if kind.startswith("Migrate") and on_invalid in ("Skip", "DeadLetter"):
            spec["accept"] = ["FieldsDropped"]  # this user gives up an order's region for a note
        by_expression = usable[0][0] if "expression" in kind else None
        if by_expression:
            parts = (
                f"{one!r}: {_ADDED[one]!r}" if one in _ADDED else f"{one!r}: value.{one}"
                for one in model.list_fields(shape)
            )
            target["migrations"] = [{"fromId": by_expression, "cel": f"{{{', '.join(parts)}}}"}]
        if attempt := simulation.workers.create(name, spec):
            facts = kind, kafka, shape, versions, key_ids, on_invalid, by_expression, attempt.applied
            self.replays.append(ConvertingReplay(attempt.key, *facts))
            simulation.operator.writes_left = dies_after

    def _list_running(self):
        return [one for one in self.replays if self.simulation.get_status(one.key).get("phase") == "Running"]

    @action(
        6,
        when=lambda conversions, **_: conversions._list_running(),
        shape=("noted", "regional"),
        ledger=("kept", "lost"),
    )
    def disturb(self, shape, ledger):
        """Both subjects get a version while a replay runs, and a new operator has to go on with it."""
        simulation = self.simulation
        simulation.schemas.evolve(checked=True, then=0)
        for replay in self._list_running():
            if replay.kafka is not simulation.kafka:
                later = TEXTS[shape].replace('"record",', '"record", "doc": "later",')
                register_all(simulation.registries.elsewhere, f"{replay.key.name}-value", [later])
            if ledger == "lost":
                self._lose_ledger(replay.kafka)
        simulation.operator.kill()

    def _lose_ledger(self, kafka):
        for partition in kafka.topics[_LEDGER].partitions:
            partition.move_start(partition.end, "DeleteRecords")
        for replay in self.replays:
            replay.has_lost_ledger |= replay.kafka is kafka

    def check(self):
        simulation = self.simulation
        if simulation.schemas.is_misled:
            return
        for replay in self.replays:
            copies = list_records(replay.kafka, replay.key.name)
            letters = list_records(replay.kafka, f"{replay.key.name}-invalid")
            numbers = Counter(_read_number(record) for _, record in (*copies, *letters))
            if numbers.total() != replay.seen:
                replay.seen = numbers.total()
                if repeated := [number for number, count in numbers.items() if count > 1]:
                    simulation.violate("each record is converted once", f"{replay.key}: {repeated}")
                for partition, record in copies:
                    self._check_copy(replay, partition, record)
                for _, record in letters:
                    self._check_dead_letter(replay, record)
            phase = simulation.get_status(replay.key).get("phase")
            if phase in ("Completed", "Failed") and not replay.is_judged:
                replay.is_judged = True
                self._check_end(replay, phase, numbers)

    def _check_copy(self, replay, partition, record):
        violate, original = self.simulation.violate, self.simulation.schemas.orders[_read_number(record)]
        schema_id, payload, is_in_header = model.unframe(record)
        details = f"{replay.key}, {replay.kind} to {replay.shape}: {record} from {original}"
        states = self.simulation.schemas.list_states(replay.applied)
        if replay.kind != "validate" and not any(original.schema_id in state.known for state in states):
            violate("an unknown id is never guessed", details)
        if replay.kind in ("select", "validate"):
            if record[1:4] != original.record[1:4]:
                violate("a replay without target.schema changes no record", details)
            if not (_is_selected(original) if replay.kind == "select" else schema_id in replay.versions):
                violate("no record is misread", details)
            return
        meant = original.order
        if original.schema_id == replay.by_expression:
            meant = {name: (meant | _ADDED)[name] for name in model.list_fields(replay.shape)}
        elif replay.kind != "Translate":
            meant = model.decode(original.shape, model.unframe(original.record)[1], replay.shape)
        shape = original.shape if replay.kind == "Translate" else replay.shape
        if replay.versions.get(schema_id) != shape or meant is None or model.decode(shape, payload) != meant:
            violate("a converted record means what its original meant", details)
        if replay.kind != "Translate":
            self._check_lists(replay, original)
        if is_in_header != model.unframe(original.record)[2]:
            violate("an id stays where it was", details)
        key, place = original.record.key, original.partition
        if replay.key_ids:
            key = model.frame(replay.key_ids[int.from_bytes(key[1:5])], key[5:])[0]
            place = model.HASHES["Murmur2"](key) % PARTITIONS
        if (record.key, partition) != (key, place):
            violate("a key is what and where the target's writers would make it", details)

    def _check_lists(self, replay, original):
        old, new = (set(model.list_fields(shape)) for shape in (original.shape, replay.shape))
        expected = [old & set(_ADDED), set()] if original.schema_id == replay.by_expression else [old - new, new - old]
        if all(expected) and replay.on_invalid not in ("Skip", "DeadLetter"):
            self.simulation.violate(
                "a migration that would lose a renamed field is refused", f"{replay.key}: {expected}"
            )
        for row in self.simulation.get_status(replay.key).get("plan", {}).get("schemaMap", ()):
            listed = [{name.split(".")[1] for name in row.get(of, ())} for of in ("droppedFields", "defaultedFields")]
            if row.get("fromId") == original.schema_id and not row.get("key") and listed != expected:
                self.simulation.violate(
                    "a plan lists the fields that are dropped and those that get a default", f"{row} for {expected}"
                )

    def _check_dead_letter(self, replay, record):
        original = self.simulation.schemas.orders[_read_number(record)]
        if record[1:3] != original.record[1:3] or not set(original.record.headers) <= set(record.headers):
            self.simulation.violate("a dead letter keeps its bytes and ids", f"{replay.key}: {record} from {original}")
        if self._fits(replay, original):
            self.simulation.violate("a record that fits isn't invalid", f"{replay.key}: {record} from {original}")

    def _fits(self, replay, original):
        """Whether it can be read and converted, whichever state of the schema the plan has frozen."""
        if replay.kind == "validate":
            return original.schema_id in replay.versions
        states = self.simulation.schemas.list_states(replay.applied)
        if any(state.known.get(original.schema_id) != original.shape for state in states):
            return False
        if replay.kind == "select":
            return all(state.shape and can_read(state.shape, original.shape) for state in states)
        if replay.kind == "Translate":
            return original.shape in replay.versions.values()
        return original.schema_id == replay.by_expression or can_read(replay.shape, original.shape)

    def _check_end(self, replay, phase, numbers):
        simulation, schemas = self.simulation, self.simulation.schemas
        if phase == "Failed":
            failed = simulation.get_condition(replay.key, "Failed")
            if failed.get("reason") == "InvalidRecord" and all(
                self._fits(replay, one) for one in schemas.orders.values()
            ):
                simulation.violate("a record that fits isn't invalid", f"{replay.key}: {failed}")
            return
        for one in schemas.list_retained():
            is_due = one.record.appended < replay.applied and (replay.kind != "select" or _is_selected(one))
            if is_due and one.order["id"] not in numbers and (replay.on_invalid != "Skip" or self._fits(replay, one)):
                simulation.violate(
                    "a completed replay has left out only what it was allowed to", f"{replay.key}: {one}"
                )

    def check_calm(self):
        simulation = self.simulation
        is_refused = simulation.get_condition(ORDERS, "SchemaReady").get("status") == "False"
        for replay in self.replays:
            phase = simulation.get_status(replay.key).get("phase")
            may_wait = is_refused and phase != "Running"
            if replay.has_lost_ledger:
                may_wait = is_refused or self._has_lost_versions(replay)
            if simulation.get(replay.key) and phase not in ENDED and not may_wait:
                simulation.violate("a replay ends", f"{replay.key}: {simulation.get_condition(replay.key)}")

    def _has_lost_versions(self, replay):
        """Whether the Topics no longer have what the plan may have frozen, with or without newer versions."""
        *earlier, now = (one.list_known() for one in self.simulation.schemas.list_states(replay.applied))
        is_gone = not now or not self.simulation.get(Key("Topic", "shop", replay.key.name))
        return is_gone or any(now[: len(versions)] != versions for versions in earlier)


def _is_selected(written):
    return written.order["status"] == "SHIPPED" and written.order["amount"] <= 2
