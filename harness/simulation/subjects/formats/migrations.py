"""Copies that keep, translate or migrate two versions of Avro, within a cluster and to one with another registry."""

import itertools

from harness.simulation.kafka import NewRecord
from harness.simulation.subject import Subject, action
from harness.simulation.subjects.contracts import model
from harness.simulation.subjects.contracts.registries import OTHER_CLUSTER, Registries, register_all
from harness.simulation.subjects.contracts.schemas import declare_versions
from harness.simulation.subjects.plan_warnings import list_warned
from harness.simulation.subjects.replays.episodes import DEATHS, apply_topic, run_replay

_SHAPES = ("first", "noted")
_AVRO = {"format": "Avro", "framing": "Confluent"}
_EXPRESSION = "{'id': value.id, 'note': 'migrated', 'status': value.status, 'amount': value.amount}"


class SteadyRegistries(Registries):
    """Registries that always answer. The other cluster is created when it is first needed."""

    cut_off = mend = None

    def begin(self):
        pass

    def add_other_cluster(self):
        super().begin()


class Migrations(Subject):
    name = "migrations"

    def prepare(self):
        self._numbers = itertools.count(1)

    @action(
        3,
        always=True,
        how=("Keep", "Translate", "Migrate", "fromId", "fromVersion"),
        where=("here", "elsewhere"),
        dies_after=DEATHS,
        when=lambda _, how, where, **__: how != "Keep" or where == "elsewhere",
    )
    def copy(self, how, where, dies_after=None):
        """``how``: ``target.schema``, or the field by which an entry of ``migrations`` names the first version."""
        simulation, name = self.simulation, f"sales-{next(self._numbers)}"
        registries, target = (
            simulation.registries,
            {"topic": f"{name}-v2", "schema": "Migrate" if "from" in how else how},
        )
        if where == "here":
            kafka, ids, key_ids = simulation.kafka, ([11, 12], [21, 22]), None
            for topic, own in zip((name, target["topic"]), ids, strict=True):
                apply_topic(
                    simulation,
                    topic,
                    {"partitions": 1, "schema": _AVRO | declare_versions(zip(own, _SHAPES, strict=True))},
                )
        else:
            registries.add_other_cluster()
            kafka, target = registries.other_kafka, target | {"clusterRef": OTHER_CLUSTER, "partitioning": "ByKey"}
            followed = (
                self._follow(registries.here, name, {}),
                self._follow(registries.elsewhere, target["topic"], {"clusterRef": OTHER_CLUSTER}),
            )
            ids, key_ids = zip(*followed, strict=True)
        if "from" in how:
            target["migrations"] = [{how: ids[0][0] if how == "fromId" else 1, "cel": _EXPRESSION}]
        expected = []
        for version, shape in enumerate(_SHAPES):
            order, keys = (
                model.make_order(shape, version + 1),
                [model.make_key(one, "ann") for one in key_ids or ()] or [b"ann"] * 2,
            )
            simulation.kafka.produce(
                name, 0, NewRecord(keys[0], *model.frame(ids[0][version], model.encode(shape, order)))
            )
            if how in ("Keep", "Translate"):
                side = int(how == "Translate")
                expected.append((keys[side], model.frame(ids[side][version], model.encode(shape, order))[0]))
            else:
                migrated = {"note": "migrated" if "from" in how else None} | order
                expected.append((keys[1], model.frame(ids[1][1], model.encode("noted", migrated))[0]))
        if how == "Keep":
            self._check_refusal(name, target, kafka)
        attempt = run_replay(simulation, name, {"source": {"topic": name}, "target": target}, dies_after)
        if (copied := [record[1:3] for _, record in model.list_records(kafka, target["topic"])]) != expected:
            simulation.violate(
                "a record arrives as the target's own writers would encode it", f"{copied} for {expected}"
            )
        if list_warned(attempt.status, "SchemaIdsUnchanged", "SchemaIdsUnchecked", "ValuesUnconverted"):
            simulation.violate("a copy that says what becomes of schema ids gets no warning about them", attempt.words)

    def _check_refusal(self, name, target, kafka):
        """The same copy to another registry, by somebody who hasn't thought of schema ids."""
        careless = {field: value for field, value in target.items() if field != "schema"}
        spec = {"source": {"topic": name}, "target": careless}
        attempt = run_replay(self.simulation, f"{name}-careless", spec, None, "Refused")
        if "SchemaIdsUnchanged" not in attempt.message or model.list_records(kafka, target["topic"]):
            self.simulation.violate("schema ids don't reach another registry's cluster unasked", attempt.words)

    def _follow(self, registry, topic, spec):
        """Create a Topic that follows a subject of its own choice; returns the ids of its values and of its key."""
        ids = register_all(registry, f"{topic}-shop.Order", [model.TEXTS[shape] for shape in _SHAPES])
        (key_id,) = register_all(registry, f"{topic}-key", model.KEY_TEXTS[:1])
        schema = _AVRO | {"registry": "Follow", "subject": f"{topic}-shop.Order", "keyFraming": "Confluent"}
        apply_topic(self.simulation, topic, spec | {"partitions": 1, "schema": schema})
        return ids, key_id
