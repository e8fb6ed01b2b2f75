"""A migration of Debezium's payments to another enum, unit of time and amount, after a dry run that a person reads."""

import io
import json

import fastavro

from harness.simulation.kafka import NewRecord
from harness.simulation.subject import Subject, action
from harness.simulation.subjects.cluster import CLUSTER_REF
from harness.simulation.subjects.contracts.model import list_records
from harness.simulation.subjects.contracts.topic_acts import create_target
from harness.simulation.subjects.plan_warnings import list_warned
from harness.simulation.subjects.replays.workers import ENDED
from sluice.api.objects import Key

_READER = Key("User", "shop", "payments-reader")
_EMAIL = "jane@example.com"
_PAYMENTS = [
    {"status": status, "at": 1_793_577_600_123 + cents, "cents": cents, "email": _EMAIL}
    for status, cents in (("NEW", 700), ("CANCELLED", 1999), ("PAID", 5))
]


def _build_record(symbols, time, *more):
    status = {"name": "status", "type": {"type": "enum", "name": "Status", "symbols": symbols}}
    at = {"name": "at", "type": {"type": "long", "connect.name": f"io.debezium.time.{time}"}}
    return {"type": "record", "name": "Payment", "fields": [status, at, *more]}


_SOURCE = _build_record(
    ["NEW", "PAID", "CANCELLED"], "Timestamp", {"name": "cents", "type": "long"}, {"name": "email", "type": "string"}
)
_TARGETS = {
    "Avro": _build_record(
        ["UNKNOWN", "CANCELLED", "NEW", "PAID"], "MicroTimestamp", {"name": "total", "type": "double", "default": 0}
    ),
    "JSONSchema": {
        "properties": {
            "status": {"type": "string"},
            "at": {"type": "integer", "title": "io.debezium.time.MicroTimestamp"},
            "total": {"type": "number"},
        }
    },
}


class Meanings(Subject):
    name = "meanings"

    def prepare(self):
        self._has_migrated = False

    @action(
        2,
        to=tuple(_TARGETS),
        divisor=(None, "100.0", "100"),
        when=lambda meanings, to, divisor: (
            not meanings._has_migrated and (divisor or to == "Avro") and meanings.simulation.faults.is_calm()
        ),
    )
    def migrate(self, to, divisor):
        """Without a ``divisor`` of the cents, Avro's rules convert the payments, and lose their amounts."""
        simulation, self._has_migrated = self.simulation, True
        for name, format_, schema in (("paid", "Avro", _SOURCE), ("paid-v2", to, _TARGETS[to])):
            spec = {"partitions": 1, "schema": {"format": format_, "definition": json.dumps(schema)}}
            if not create_target(simulation, name, spec):
                return
        for payment in _PAYMENTS:
            fastavro.schemaless_writer(stream := io.BytesIO(), _SOURCE, payment)
            simulation.kafka.produce("paid", 0, NewRecord(b"k", stream.getvalue()))
        target = {"topic": "paid-v2", "schema": "Migrate"}
        if divisor:
            cel = f"{{'status': value.status, 'at': value.at, 'total': value.cents / {divisor}}}"
            target["migrations"] = [{"fromVersion": 1, "cel": cel}]
        spec = {"source": {"topic": "paid"}, "target": target, "validation": {"onInvalid": "Skip"}}
        meant = [
            {"status": one["status"], "at": one["at"] * 1000, "total": one["cents"] / 100 if divisor else 0}
            for one in _PAYMENTS
            if divisor != "100" or one["cents"] % 100 == 0
        ]
        if not divisor:
            self._check_refusal(spec)
            spec |= {"accept": ["FieldsDropped"]}
        if (trial := self._run("paid-trial", spec | {"dryRun": True}, ("Planned", *ENDED))).phase == "Planned":
            self._check_plan(trial.key, divisor)
            self._check_preview(trial.key, meant)
        if self._run("paid", spec, ENDED).phase == "Completed":
            values = [record.value for _, record in list_records(simulation.kafka, "paid-v2")]
            written = [
                fastavro.schemaless_reader(io.BytesIO(one), _TARGETS[to]) if to == "Avro" else json.loads(one)
                for one in values
            ]
            if written != meant:
                simulation.violate(
                    "a migrated value keeps its name, its unit and its fraction", f"{written} for {meant}"
                )

    def _check_refusal(self, spec):
        attempt = self._await("paid-carelessly", spec, ENDED)
        if attempt and attempt.phase in ENDED and attempt.phase != "Refused":
            self.simulation.violate("a migration that would lose a renamed field is refused", attempt.words)

    def _await(self, name, spec, phases):
        attempt = self.simulation.workers.create(name, spec)
        for _ in range(15 if attempt else 0):
            self.simulation.wait(2)
            if attempt.phase in phases:
                break
        return attempt

    def _run(self, name, spec, phases):
        attempt = self._await(name, spec, phases)
        if attempt is None or attempt.phase in ("Refused", "Failed"):
            self.simulation.violate("a migration that skips what it can't convert runs", attempt and attempt.words)
        return attempt

    def _check_plan(self, key, divisor):
        violate, status = self.simulation.violate, self.simulation.get_status(key)
        (version,) = status["plan"]["schemaMap"]
        listed = [[name.split(".")[1] for name in version.get(of, ())] for of in ("droppedFields", "defaultedFields")]
        if listed != ([["email"], []] if divisor else [["cents", "email"], ["total"]]):
            violate("a plan lists the fields that are dropped and those that get a default", version)
        differences = list_warned(status, "VersionDiffers", "VersionNotConvertible")
        if any("remainder" in warning for warning in differences) != (divisor == "100"):
            violate("a plan warns of a division that drops a remainder", status["plan"])
        if _EMAIL in json.dumps(status):
            violate("the contents of records stay out of the status", status)

    def _check_preview(self, key, meant):
        simulation = self.simulation
        acls = [{"resource": "Topic", "name": "paid", "operations": ["Read"]}]
        simulation.apply(*_READER, {"clusterRef": CLUSTER_REF, "authentication": "SCRAM-SHA-512", "acls": acls})
        simulation.manifests.pop(_READER, None)
        simulation.wait(4)
        if not simulation.is_ready(_READER):
            return
        shown = simulation.command("replay", "plan", key.name, "-n", key.namespace, ctrl_c=60).output
        before, after = (
            [json.loads(line.partition(":")[2]) for line in shown.splitlines() if line.startswith(start)]
            for start in ("  before:", "  after:")
        )
        if not after or any(one not in meant for one in after) or any(one not in _PAYMENTS for one in before):
            simulation.violate("a dry run shows records as they are, and as they would be written", shown)
