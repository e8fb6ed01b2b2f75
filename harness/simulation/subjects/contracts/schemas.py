"""A Topic whose schema changes in Git and in the registry, and writers of all its versions."""

from dataclasses import dataclass
from itertools import pairwise
from typing import NamedTuple

from harness.simulation.kafka import NewRecord, Record
from harness.simulation.kubernetes.values import merge_patch
from harness.simulation.subject import Subject, action, to_seconds
from harness.simulation.subjects.cluster import CLUSTER_REF
from harness.simulation.subjects.contracts import model
from harness.simulation.subjects.contracts.model import SHAPES, TEXTS, find_shape, is_compatible, make_guid
from harness.simulation.subjects.contracts.registries import list_versions, register, register_all
from harness.simulation.subjects.contracts.topic_acts import apply_topic, is_managed, run_verification
from sluice.api.objects import Key

ORDERS = Key("Topic", "shop", "orders")
SUBJECT, PARTITIONS, UNKNOWN_ID = "orders-value", 2, 77
LISTED_IDS = {shape: 101 + place for place, shape in enumerate(SHAPES)}
_LISTED_SHAPES = {id_: shape for shape, id_ in LISTED_IDS.items()}
_STEPS = dict(pairwise(("first", "noted", "reordered", "strict")))
_RULES = (
    *[(None, "Retained")] * 3,
    (None, "Latest"),
    ("Backward", "All"),
    ("Backward", "Retained"),
    ("Forward", "Latest"),
    ("Full", "All"),
    ("None", "Latest"),
)
_MOMENT = 1
"""Seconds for which a reconcile that is under way may go by what it has read before."""
_BUSY_MOMENT = 30
"""The same for one that waits for a busy registry."""


class WrittenOrder(NamedTuple):
    shape: str
    schema_id: int
    order: dict
    partition: int
    record: Record


@dataclass
class SchemaState:
    """The Topic's ``spec.schema`` (empty without a Topic) and the subject's versions, while neither changed."""

    spec: dict
    versions: list
    live: list
    since: float
    until: float = float("inf")

    @property
    def shape(self):
        """The current one."""
        if "definition" in self.spec:
            return find_shape(self.spec["definition"])
        return self.live[-1][1] if self.spec and self.live else None

    @property
    def known(self):
        """The shapes that the Topic gives to ids."""
        return dict(self.list_known())

    def list_known(self):
        return self.versions if "registry" in self.spec else list_declared(self.spec)


def list_declared(spec):
    versions = [*spec.get("versions", ()), {"id": spec.get("schemaId"), "definition": spec.get("definition")}]
    return [(one["id"], find_shape(one["definition"])) for one in versions if one["id"]]


def declare_versions(versions):
    """The fields of a schema that lists these ids and shapes, the current one last."""
    *earlier, current = ({"id": id_, "guid": make_guid(id_), "definition": TEXTS[shape]} for id_, shape in versions)
    return {
        "versions": earlier,
        "schemaId": current["id"],
        "schemaGuid": current["guid"],
        "definition": current["definition"],
    }


def _has_registry(schemas, **_):
    return schemas.mode != "Listed"


class ChangingSchemas(Subject):
    """The seed decides whether ``orders`` registers, follows or lists its versions, and whether its keys have ids.

    Attributes:
        orders: all that was written, by number. Each record has its number in a header.
        is_misled: Sluice has been given a wrong definition for an id, and had no status that says otherwise.
    """

    name = "schemas"

    def prepare(self):
        simulation = self.simulation
        self.mode = ("Register", "Listed", "Follow")[simulation.seed % 3]
        self.orders, self.states, self.key_ids, self.is_misled = {}, [], [], False
        self._registry, self._commits, self._broken = simulation.registries.here, [], []
        self._accepted, self._facts, self._changed, self._unanswered = None, None, 0.0, 0.0
        simulation.registries.after_registration = self._check_registration
        simulation.kubernetes.watch(self._note_topic, {"Topic"})
        self._note_state()

    def begin(self):
        simulation = self.simulation
        schema = {"format": "Avro", "framing": "Confluent", "definition": TEXTS["first"]}
        schema |= {"registry": self.mode} if _has_registry(self) else declare_versions([(LISTED_IDS["first"], "first")])
        if self.mode == "Follow":
            register(self._registry, SUBJECT, TEXTS["first"])
        if _has_registry(self) and simulation.seed % 2:
            self.key_ids = register_all(self._registry, "orders-key", model.KEY_TEXTS)
            schema["keyFraming"] = "Confluent"
        config = {"retention.ms": "604800000"}
        simulation.apply(
            *ORDERS, {"clusterRef": CLUSTER_REF, "partitions": PARTITIONS, "config": config, "schema": schema}
        )
        simulation.wait(2)
        simulation.expect_ready(ORDERS)
        self.produce(version=0, place="front", then=0)

    # Git

    @action(7, always=True, checked=(True, True, False))
    def evolve(self, checked):
        """The next of the versions that build on each other. A Topic that follows finds it registered."""
        if shape := _STEPS.get(
            find_shape(self._get_manifest().get("definition") or TEXTS[self.states[-1].shape or "first"])
        ):
            if self.mode == "Follow":
                self.register_elsewhere(shape=shape, then=0)
            if "definition" in self._get_manifest():
                self.change(shape=shape, checked=checked, then=0)

    @action(
        2, when=lambda schemas, **_: schemas.states[-1].shape == "first", wait=("1h", "8d"), old_writer=(False, True)
    )
    def outgrow_first_version(self, wait, old_writer):
        """Only records of the first version stand in the way of the fourth. Its writer may come back after a pass."""
        self.set_rules(rules=(None, "Retained"))
        self.evolve(checked=True)
        self.evolve(checked=True)
        self.simulation.skip(to_seconds(wait), looks=1)
        if old_writer:
            self.verify()
            self.produce(version=0, place="front")
        self.evolve(checked=True, then=0)

    @action(3, always=True, shape=SHAPES, checked=(True, False))
    def change(self, shape, checked):
        changes = {"definition": TEXTS[shape]}
        if self.mode == "Listed":
            ids = [id_ for id_, _ in list_declared(self._get_manifest())]
            earlier = [(id_, _LISTED_SHAPES[id_]) for id_ in ids if id_ != LISTED_IDS[shape]]
            changes = declare_versions([*earlier, (LISTED_IDS[shape], shape)])
        self._commit(changes, checked)

    @action(1, shape=SHAPES, checked=(True, False), when=lambda schemas, **_: schemas.mode == "Listed")
    def change_under_the_same_id(self, shape, checked):
        self._commit({"definition": TEXTS[shape]}, checked)

    @action(1.5, when=lambda schemas: schemas.mode == "Follow")
    def follow_the_latest(self):
        self._commit({"definition": None}, True)

    @action(3, always=True, rules=_RULES)
    def set_rules(self, rules):
        self._commit(dict(zip(("compatibility", "against"), rules, strict=True)), True)

    @action(2, checked=(True, False), when=lambda schemas, **_: schemas._commits)
    def revert(self, checked):
        self._commit(dict.fromkeys(self._get_manifest()) | self._commits[-1], checked)

    @action(1, size=("1000000", "2000000"))
    def resize(self, size):
        """A change that has nothing to do with the schema."""
        self.simulation.edit(ORDERS, {"config": {"max.message.bytes": size}})

    def _get_manifest(self):
        return self.simulation.manifests[ORDERS]["spec"]["schema"]

    def _commit(self, changes, checked):
        before = self._get_manifest()
        if merge_patch(before, changes) != before and apply_topic(
            self.simulation, ORDERS, {"schema": changes}, checked=checked
        ):
            self._commits.append(before)

    # Other clients

    @action(1.5, shape=SHAPES, when=_has_registry)
    def register_elsewhere(self, shape):
        register(self._registry, SUBJECT, TEXTS[shape])
        self._note_state()

    @action(0.7, when=lambda schemas: len(schemas.states[-1].live) > 1)
    def soft_delete_oldest(self):
        number = next(number for number, one in self._registry.subjects[SUBJECT].items() if not one.is_deleted)
        self._registry.answer("DELETE", f"/subjects/{SUBJECT}/versions/{number}")
        self._note_state()

    def list_usable(self):
        """The ids and shapes that writers have: those of the subject, or those that the Topic has accepted."""
        if _has_registry(self):
            return self.states[-1].versions
        accepted = [one["id"] for one in self.simulation.get_status(ORDERS).get("schema", {}).get("versions", ())]
        return [(id_, shape) for shape, id_ in LISTED_IDS.items() if id_ in accepted or shape == "first"]

    @action(6, always=True, version=(0, -1, -1, -1, -2), place=("front", *model.PLACES))
    def produce(self, version, place):
        usable = self.list_usable()
        self.write(*usable[version % len(usable)], place)

    @action(1, shape=("first", "reordered"), place=model.PLACES)
    def produce_with_unknown_id(self, shape, place):
        self.write(UNKNOWN_ID, shape, place)

    def write(self, schema_id, shape, place):
        """Four orders, which have each status."""
        for number in range(len(self.orders), len(self.orders) + 4):
            order, customer = model.make_order(shape, number), f"customer {number % 5}"
            value, headers = model.frame(schema_id, model.encode(shape, order), place)
            key = model.make_key(self.key_ids[number % 2], customer) if self.key_ids else customer.encode()
            new, partition = NewRecord(key, value, (*headers, ("number", b"%d" % number))), number % 5 % PARTITIONS
            (record,) = self.simulation.kafka.produce(ORDERS.name, partition, new)
            self.orders[number] = WrittenOrder(shape, schema_id, order, partition, record)

    def list_retained(self):
        """The orders that are in the log."""
        partitions = self.simulation.kafka.topics[ORDERS.name].partitions
        return [one for one in self.orders.values() if one.record.offset >= partitions[one.partition].start]

    @action(1)
    def verify(self):
        if (result := run_verification(self.simulation, ORDERS)) and not result["unread"]:
            seen = [one.get("id") or one["guid"] for one in result["versions"] for _ in range(one["records"])]
            written = [
                make_guid(one.schema_id)
                if len(dict(one.record.headers).get(model.ID_HEADER, b"")) > 5
                else one.schema_id
                for one in self.list_retained()
            ]
            if sorted(seen, key=str) != sorted(written, key=str):
                self.simulation.violate("a full pass counts the records of each version", f"{result} for {written}")

    # Checks

    def list_states(self, since, until=float("inf")):
        return [state for state in self.states if state.until >= since and state.since <= until]

    def notice_restore(self, backup_time, with_statuses):
        self._accepted, self._changed = None, self.simulation.now
        self._note_topic(None, self.simulation.get(ORDERS))

    def _note_state(self):
        spec, now = (self.simulation.get(ORDERS) or {"spec": {"schema": {}}})["spec"]["schema"], self.simulation.now
        subject = (list_versions(self._registry, SUBJECT, deleted=deleted) for deleted in (True, False))
        state, last = SchemaState(spec, *subject, now), self.states[-1] if self.states else None
        if last is None or (last.spec, last.versions, last.live) != (state.spec, state.versions, state.live):
            if last is not None:
                last.until = now
            self.states.append(state)

    def _note_topic(self, change, body):
        if body is not None and body["metadata"]["name"] != ORDERS.name:
            return
        self._note_state()
        if body is None or change == "DELETED":
            return
        metadata, status = body["metadata"], (body.get("status") or {}).get("schema") or {}
        told = {one["id"] for one in status.get("versions", ())}
        declared = list_declared(body["spec"]["schema"])
        self.is_misled |= any(LISTED_IDS[shape] != id_ and id_ not in told for id_, shape in declared)
        facts = metadata["uid"], metadata["generation"], is_managed(self.simulation, ORDERS)
        if facts != self._facts:
            self._facts, self._changed = facts, self.simulation.now
        (uid, before), self._accepted = self._accepted or (None, None), (metadata["uid"], status.get("id"))
        if uid == metadata["uid"] and None not in (before, status.get("id")) and before != status["id"]:
            self._check_step("an incompatible version doesn't become the current one", status["id"], before)

    def _check_registration(self, subject):
        if subject != SUBJECT or self.mode != "Register":
            self._broken.append(("only a Topic with Register registers, and only in its subject", subject))
            return
        self._note_state()
        if len(live := self.states[-1].live) > 1:
            self._check_step("nothing incompatible is registered", live[-1][0], None)

    def _check_step(self, promise, new_id, previous_id):
        """One of the states that a reconcile may have read has to allow the step."""
        now = self.simulation.now
        moment = _BUSY_MOMENT if now - self.simulation.registries.limited_at < _BUSY_MOMENT else _MOMENT
        states = [one for one in self.list_states(now - moment) if one.spec]
        shapes = _LISTED_SHAPES | dict(self.states[-1].versions)
        obstacles = [self._list_obstacles(state, shapes, new_id, previous_id) for state in states]
        if all(obstacles) and not self.is_misled:
            rules = {name: states[-1].spec.get(name) for name in ("compatibility", "against")}
            self._broken.append((promise, f"{shapes[new_id]} after {obstacles[-1]}, with {rules}"))

    def _list_obstacles(self, state, shapes, new_id, previous_id):
        """The earlier versions that forbid a new one. Records that came after the change may have been missed."""
        against = state.spec.get("against")
        ids = [id_ for id_, _ in (state.live if _has_registry(self) else list_declared(state.spec))]
        earlier = ids[: ids.index(new_id)] if new_id in ids else ids
        compared = {previous_id} if previous_id else set(earlier[-1:])
        if against == "All":
            compared.update(earlier)
        elif against == "Retained":
            later = set(ids) - set(earlier)
            asked = state.since
            for other in reversed(self.states[: self.states.index(state)]):
                if other.spec != state.spec:
                    break
                asked = other.since
            retained = {one.schema_id for one in self.list_retained() if one.record.appended < asked}
            compared |= (retained & set(state.known)) - later
        return [
            shapes[id_]
            for id_ in sorted(compared)
            if not is_compatible(shapes[new_id], shapes[id_], state.spec.get("compatibility"))
        ]

    def check(self):
        simulation = self.simulation
        for promise, details in self._broken:
            simulation.violate(promise, details)
        simulation.registries.check_condition(simulation.get_condition(ORDERS, "SchemaReady"))
        if self._registry.is_down:
            self._unanswered = simulation.now
        if simulation.faults.has_had_time(self._changed):
            self._check_managed()
        if simulation.faults.has_had_time(max(self._changed, self._unanswered, self.states[-1].since)):
            self._check_waiting(self.states[-1])

    def _check_waiting(self, state):
        condition = self.simulation.get_condition(ORDERS, "SchemaReady")
        is_there = condition.get("reason") == "SchemaNotRegistered" and state.shape in dict(state.live).values()
        is_unread = (self.simulation.get_status(ORDERS).get("verification", {}).get("result") or {}).get("unread")
        if is_managed(self.simulation, ORDERS) and (is_there or condition.get("status") == "Unknown") and not is_unread:
            self.simulation.violate("a schema waits no longer than its cause lasts", condition)

    def _check_managed(self):
        simulation, topic = self.simulation, self.simulation.kafka.topics[ORDERS.name]
        size = is_managed(simulation, ORDERS) and simulation.get(ORDERS)["spec"]["config"].get("max.message.bytes")
        if size and topic.setting("max.message.bytes") != size:
            simulation.violate("a topic is managed whatever becomes of its schema", simulation.get_condition(ORDERS))

    def check_calm(self):
        simulation, state = self.simulation, self.states[-1]
        self._check_managed()
        if not is_managed(simulation, ORDERS) or self.is_misled:
            return
        if self._is_refused_in_vain(state):
            simulation.skip(6 * 3600, looks=1)  # the manual: a pass is repeated every six hours
            simulation.wait(70)
        condition, status = simulation.get_condition(ORDERS, "SchemaReady"), simulation.get_status(ORDERS)
        if condition.get("status") not in ("True", "False"):
            simulation.violate("in the end a schema is accepted or refused", condition)
        if condition["status"] == "True" and state.known.get(status["schema"]["id"]) != state.shape:
            simulation.violate("an accepted schema is the one in the status", f"{state.shape}: {status['schema']}")
        if self._is_refused_in_vain(state):
            simulation.violate("a compatible change is accepted", f"{state.shape}: {condition}")

    def _is_refused_in_vain(self, state):
        if self.simulation.get_condition(ORDERS, "SchemaReady").get("reason") != "SchemaIncompatible":
            return False
        accepted = self.simulation.get_status(ORDERS).get("schema", {})
        declared = [id_ for id_, shape in list_declared(state.spec) if LISTED_IDS[shape] == id_]
        if self.mode == "Listed" and any(one["id"] not in declared for one in accepted.get("versions", ())):
            return False
        earlier = [id_ for id_, _ in state.live] if _has_registry(self) else list(state.known)[:-1]
        compared = {accepted.get("id"), *earlier[-1:]}
        if state.spec.get("against") == "All":
            compared.update(earlier)
        elif state.spec.get("against") == "Retained":
            retained = self.list_retained()
            if any(one.schema_id not in state.known for one in retained):
                return False  # an unknown GUID may be any version's
            compared.update(one.schema_id for one in retained)
        rule = state.spec.get("compatibility")
        return all(is_compatible(state.shape, state.known[id_], rule) for id_ in compared if id_ in state.known)
