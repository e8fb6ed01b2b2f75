"""A compacted topic whose keys have schema ids, and users who erase a customer by one of them."""

from harness.simulation.kafka import NewRecord
from harness.simulation.subject import Subject, action
from harness.simulation.subjects.cluster import CLUSTER_REF
from harness.simulation.subjects.contracts.model import HASHES, TEXTS, list_records, make_key
from sluice.api.objects import Key

CUSTOMERS = Key("Topic", "shop", "customers")
_NAMES, _KEY_IDS, _PARTITIONS = ("ann", "bob", "eve"), (7, 8, 300), 2


class FramedKeys(Subject):
    """The topic is created when it is first needed, since most histories erase nothing."""

    name = "customers"

    def prepare(self):
        self._requests, self._latest, self._count = {}, {}, 0
        self._undeclared = set()

    @action(1, key_id=_KEY_IDS, in_header=(False, True), when=lambda customers, **_: customers._latest)
    def produce(self, key_id, in_header):
        self._write(key_id, in_header)

    @action(
        0.8,
        customer=_NAMES[:2],
        key_id=_KEY_IDS,
        when=lambda customers, **_: len(customers._requests) < 2 and customers.simulation.faults.is_calm(),
    )
    def erase(self, customer, key_id):
        """If the Topic doesn't declare its keys' schema ids, most users do that in their request."""
        simulation = self.simulation
        is_declared = simulation.seed % 3 != 0
        if not self._latest:
            schema = {"format": "Avro", "framing": "Confluent", "schemaId": 1, "definition": TEXTS["first"]}
            spec = {"clusterRef": CLUSTER_REF, "partitions": _PARTITIONS, "config": {"cleanup.policy": "compact"}}
            if is_declared:
                schema["keyFraming"] = "Confluent"
            if simulation.apply(*CUSTOMERS, spec | {"schema": schema}):
                simulation.manifests.popitem()
            simulation.wait(1)
            if not simulation.is_ready(CUSTOMERS):
                return
            for one in _KEY_IDS[:2]:
                self._write(one, False)
            if simulation.seed % 2:
                self._write(_KEY_IDS[0], True)
        name = f"request-{len(self._requests)}"
        self._requests[name] = (
            customer,
            {value for key, value in self._latest.items() if key.endswith(customer.encode())},
        )
        flags = ["--name", name, "-n", "shop", "--timeout", "0", "--key-file", "-", "--encoding", "hex"]
        if not is_declared and key_id == _KEY_IDS[0]:
            self._undeclared.add(name)
        elif not is_declared:
            flags += ["--key-framing", "Confluent"]
        simulation.command("topic", "erase", CUSTOMERS.name, *flags, answers=make_key(key_id, customer).hex().encode())

    def _write(self, key_id, in_header):
        for framed in (make_key(key_id, name) for name in _NAMES):
            key, headers = (framed[5:], (("__key_schema_id", framed[:5]),)) if in_header else (framed, ())
            self._count += 1
            self._latest[key] = b"value %d" % self._count
            partition = HASHES["Murmur2"](key) % _PARTITIONS
            self.simulation.kafka.produce(CUSTOMERS.name, partition, NewRecord(key, self._latest[key], headers))

    def check(self):
        simulation = self.simulation
        records = [record for _, record in list_records(simulation.kafka, CUSTOMERS.name)]
        latest = {record.key: record.value for record in records}
        erased = tuple(customer.encode() for customer, _ in self._requests.values())
        for key, value in self._latest.items():
            if latest.get(key) != value and not key.endswith(erased):
                simulation.violate("an erasure leaves other keys alone", key)
        for name, (_, values) in self._requests.items():
            phase = simulation.get_status(Key("Erasure", "shop", name)).get("phase")
            ready = simulation.get_condition(Key("Erasure", "shop", name))
            if phase == "Refused" and "keyFraming" in ready["message"] and name not in self._undeclared:
                simulation.violate("a key with declared schema ids can be erased", f"{name}: {ready}")
            left = [record for record in records if record.value in values]
            if left and phase in ("KeyNotFound", "ValuesErased", "Erased"):
                simulation.violate("a key is erased under each of its ids", f"{name} is {phase}: {left[0]}")
