"""A Topic with ``delivery`` and ``partitioner``, writers that fit them or don't, and the replay that repairs it."""

import re
from collections import Counter, defaultdict
from typing import NamedTuple

from harness.simulation.kafka import NewRecord
from harness.simulation.subject import Subject, action
from harness.simulation.subjects.cluster import CLUSTER_REF
from harness.simulation.subjects.contracts.model import HASHES, list_records
from harness.simulation.subjects.contracts.topic_acts import apply_topic, create_target, is_managed, run_verification
from sluice.api.objects import Key

PAYMENTS = Key("Topic", "shop", "payments")
_UNFIT = {"AtLeastOnce": ("Plain",), "ExactlyOnce": ("Plain", "Idempotent"), "AtMostOnce": ("Plain",)}
_WRITERS = ("Plain", "Idempotent", "Idempotent", "Transactional", "Transactional", "Transactional", "aborted", "open")
_GROUP = "accounting"
_SAMPLED_OFFSETS = 100
_PLENTY = 30
"""Misplaced keys by which a sample has to tell their partitioner."""
_PLACE = re.compile(r"\(partition (\d+), offset (\d+)\)")


class Payment(NamedTuple):
    """A record, the kind of its writer, and the partitioner and number of partitions that placed it."""

    key: bytes
    partition: int
    offset: int
    kind: str
    partitioner: str
    partitions: int


class Repair(NamedTuple):
    key: Key
    partitioner: str
    is_forbidden: bool
    due: list


def _is_misplaced(payment, partitioner, partitions):
    return HASHES[partitioner](payment.key) % partitions != payment.partition


def _can_look(delivery, **_):
    return delivery.simulation.faults.is_calm() and is_managed(delivery.simulation, PAYMENTS)


class DeclaredDelivery(Subject):
    """``payments`` has all records that were ever written, by their values."""

    name = "delivery"

    def prepare(self):
        self.payments, self.repairs, self._rewind = {}, [], None
        self._transaction, self._broken, self._judged, self._targets = None, [], set(), 0
        self.simulation.kubernetes.watch(self._check_claims, {"Topic"})

    def begin(self):
        config = {"retention.ms": str(60 * 86_400_000), "min.insync.replicas": "2"}
        spec = {"clusterRef": CLUSTER_REF, "partitions": 3, "replicas": 3, "config": config}
        self.simulation.apply(*PAYMENTS, spec | {"delivery": "AtLeastOnce", "partitioner": "Murmur2"})
        self.simulation.wait(1)
        self.produce(kind="Transactional", partitioner="declared", count=12, then=0)

    @action(2, delivery=(*_UNFIT, None), partitioner=("Murmur2", *HASHES, None))
    def declare(self, delivery, partitioner):
        self.simulation.edit(PAYMENTS, {"delivery": delivery, "partitioner": partitioner})

    @action(1.5, partitions=(4, 6))
    def grow(self, partitions):
        self.simulation.edit(PAYMENTS, {"partitions": partitions, "allowPartitions": partitions})

    @action(1, replicas=("1", "2"), checked=(True, False))
    def set_in_sync(self, replicas, checked):
        apply_topic(self.simulation, PAYMENTS, {"config": {"min.insync.replicas": replicas}}, checked=checked)

    @action(5, always=True, kind=_WRITERS, partitioner=(*["declared"] * 5, *HASHES), count=(2, 12, 70))
    def produce(self, kind, partitioner, count):
        kafka = self.simulation.kafka
        self.heal()
        if partitioner == "declared":
            partitioner = self.simulation.manifests[PAYMENTS]["spec"].get("partitioner", "Murmur2")
        partitions, keys = kafka.topics[PAYMENTS.name].partitions, defaultdict(list)
        for key in (b"account-%d" % number for number in range(count)):
            keys[HASHES[partitioner](key) % len(partitions)].append(key)
        transaction = None if kind in ("Plain", "Idempotent") else kafka.begin()
        producer = kafka.take_producer_id()
        for index, some in keys.items():
            new = [NewRecord(key, b"%d" % number) for number, key in enumerate(some, len(self.payments))]
            for record in kafka.produce(PAYMENTS.name, index, *new, transaction=transaction):
                facts = "Transactional" if kind == "open" else kind, partitioner, len(partitions)
                self.payments[record.value] = Payment(record.key, index, record.offset, *facts)
            if kind == "Idempotent":
                partitions[index].batches[-1].producer_id = producer
        self._transaction = transaction
        if kind == "aborted":
            kafka.abort(transaction)
        elif kind != "open":
            self.heal()

    def heal(self):
        if self._transaction is not None and self._transaction.open:
            self.simulation.kafka.commit(self._transaction)

    def _list_committed(self):
        return [self.payments[record.value] for _, record in list_records(self.simulation.kafka, PAYMENTS.name)]

    # Conditions

    def _check_claims(self, _, body):
        """What a condition says of the present spec has been true of some committed records."""
        if body["metadata"]["name"] != PAYMENTS.name:
            return
        spec, written = body["spec"], [one for one in self.payments.values() if one.kind != "aborted"]
        for one in (body.get("status") or {}).get("conditions", ()):
            if (
                one["type"] not in ("WritersFit", "KeysFit")
                or one.get("observedGeneration") != body["metadata"]["generation"]
            ):
                continue
            read = re.search(r"Sluice read ([\d,]+) committed", one["message"])
            if (read and int(read[1].replace(",", "")) > len(written)) or (one["status"] == "True" and not read):
                self._broken.append(("a condition claims no more than was read", one))
            if one["status"] != "False":
                continue
            places = {(int(partition), int(offset)) for partition, offset in _PLACE.findall(one["message"])}
            named = [payment for payment in written if (payment.partition, payment.offset) in places]
            if one["type"] == "WritersFit":
                is_true = all(payment.kind in _UNFIT[spec["delivery"]] for payment in named)
            else:
                blamed = set(re.findall(r"match (\w+) \(\w+'s default\)", one["message"]))
                is_true = blamed <= {payment.partitioner for payment in written} - {spec["partitioner"]}
            if not (is_true and named and len(named) == len(places)):
                self._broken.append(("a condition blames only writers that don't fit", f"{one} names {named}"))

    @action(2, always=True, when=_can_look)
    def read_conditions(self):
        """Wait for a sample of a log that stands still, and compare the conditions with its newest records."""
        simulation = self.simulation
        self.heal()
        simulation.operator.writes_left = None
        before = self._list_sampled()
        simulation.skip(900, looks=1)
        simulation.wait(3)
        if self._list_sampled() == before and simulation.is_ready(PAYMENTS):
            self._check_sample(*before)

    def _list_sampled(self):
        partitions = self.simulation.kafka.topics[PAYMENTS.name].partitions
        return [
            one for one in self._list_committed() if one.offset >= partitions[one.partition].end - _SAMPLED_OFFSETS
        ], len(partitions)

    def _check_sample(self, sampled, partitions):
        simulation, spec = self.simulation, self.simulation.get(PAYMENTS)["spec"]
        delivery, partitioner = spec.get("delivery"), spec.get("partitioner")
        replication = writers = keys = [None]
        if delivery in ("AtLeastOnce", "ExactlyOnce"):
            replication = [str(simulation.kafka.topics[PAYMENTS.name].number("min.insync.replicas") > 1)]
        if delivery:
            is_unfit = any(one.kind in _UNFIT[delivery] for one in sampled)
            writers = ["Unknown" if not sampled or (is_unfit and delivery == "AtMostOnce") else str(not is_unfit)]
        if partitioner == "Custom" or (partitioner and not sampled):
            keys = ["Unknown"]
        elif partitioner:
            misplaced = {one[:2] + one[4:] for one in sampled if _is_misplaced(one, partitioner, partitions)}
            causes = Counter(one[2:] for one in misplaced)
            is_plain = len(causes) == 1 and any(
                cause[0] not in ("Custom", partitioner) and cause[1] == partitions and count >= _PLENTY
                for cause, count in causes.items()
            )
            keys = ["False"] if is_plain else ["False", "Unknown"] if misplaced else ["True"]
        for promise, type_, allowed in (
            ("unsafe replication is told", "ReplicationFits", replication),
            ("a writer that doesn't fit is told", "WritersFit", writers),
            ("a misplaced key is told", "KeysFit", keys),
        ):
            if (condition := simulation.get_condition(PAYMENTS, type_)).get("status") not in allowed:
                simulation.violate(promise, f"{type_} should be one of {allowed}: {condition}")

    @action(2, always=True)
    def verify(self):
        simulation = self.simulation
        if (result := run_verification(simulation, PAYMENTS)) is None:
            return
        committed, spec = self._list_committed(), simulation.get(PAYMENTS)["spec"]
        partitions = simulation.kafka.topics[PAYMENTS.name].partitions
        is_whole = not result["unread"]
        places = Counter(key for key, _ in {(one.key, one.partition) for one in committed})
        split, kinds = sum(count > 1 for count in places.values()), Counter(one.kind for one in committed)
        if result["records"] > len(committed) or (
            is_whole and (result["records"] < len(committed) or any(one.stable_end < one.end for one in partitions))
        ):
            simulation.violate("a full pass reads all records, or says what it hasn't", f"{len(committed)}: {result}")
        if is_whole and (result["keys"], result["splitKeys"]) != (len(places), split):
            simulation.violate(
                "a full pass finds each key that is in two partitions", f"{split} of {len(places)}: {result}"
            )
        is_unfit = any(kinds[kind] for kind in _UNFIT.get(spec.get("delivery"), ()))
        partitioner = spec.get("partitioner", "Custom")
        is_misplaced = partitioner != "Custom" and any(
            _is_misplaced(one, partitioner, len(partitions)) for one in committed
        )
        is_sound = is_whole and bool(committed) and not (split or is_unfit or is_misplaced)
        is_broken = is_whole and (split or (is_unfit and spec["delivery"] != "AtMostOnce"))
        if is_sound != (result["exit_code"] == 0) or (is_broken and result["exit_code"] != 1):
            simulation.violate("the exit code of topic verify says what the log has", f"{spec}, {kinds}: {result}")

    # The repair

    @action(
        1.2,
        when=lambda subject, **_: len(subject.repairs) < 2 and subject.simulation.faults.is_calm(),
        partitioner=HASHES,
        delivery=("ExactlyOnce", "AtMostOnce"),
        confirmation=(True, True, False),
    )
    def repair(self, partitioner, delivery, confirmation):
        simulation = self.simulation
        self._targets += 1
        name = f"payments-{self._targets}"
        self.heal()
        if not create_target(simulation, name, {"partitions": 5, "partitioner": partitioner, "delivery": delivery}):
            return
        spec = {"source": {"topic": PAYMENTS.name}, "target": {"topic": name, "partitioning": "ByKey"}}
        due = self._list_committed()
        places = {(one.key, one.partition) for one in self.payments.values()}
        if len(dict(places)) < len(places) or len({one.partitions for one in self.payments.values()}) > 1:
            spec["accept"] = ["KeysSplit"]  # the repair can't restore the order of a key's records
        if attempt := simulation.workers.create(name, spec | ({"allowRepeatsIn": [name]} if confirmation else {})):
            is_forbidden = partitioner == "Custom" or (delivery == "AtMostOnce" and not confirmation)
            self.repairs.append(Repair(attempt.key, partitioner, is_forbidden, due))

    @action(
        0.7,
        when=lambda subject, confirmation: subject._rewind is None and _can_look(subject),
        confirmation=(True, False),
    )
    def rewind(self, confirmation):
        """A group that has read all goes back to the beginning."""
        simulation, partitions = self.simulation, self.simulation.kafka.topics[PAYMENTS.name].partitions
        simulation.edit(PAYMENTS, {"delivery": "AtMostOnce"})
        ends = {one.place: one.end for one in partitions}
        simulation.kafka.commit(_GROUP, ends)
        spec = {"mode": "Rewind", "rewind": {"group": _GROUP, "to": {"at": "Earliest"}}}
        self._rewind = simulation.workers.create(
            "back", spec | ({"allowRepeatsIn": [PAYMENTS.name]} if confirmation else {})
        )
        simulation.wait(3)
        offsets = simulation.kafka.groups[_GROUP].offsets
        if not confirmation and any(offsets[place] < end for place, end in ends.items()):
            simulation.violate("a Rewind in an AtMostOnce topic needs a consent", offsets)

    def check(self):
        for promise, details in self._broken:
            self.simulation.violate(promise, details)
        for repair in self.repairs:
            self._check_repair(repair)

    def _check_repair(self, repair):
        simulation = self.simulation
        records = list_records(simulation.kafka, repair.key.name)
        copies = Counter(self.payments[record.value] for _, record in records)
        if records and repair.is_forbidden:
            simulation.violate("AtMostOnce needs a consent, and ByKey a known partitioner", repair.key)
        if any(HASHES[repair.partitioner](record.key) % 5 != partition for partition, record in records):
            simulation.violate("a repair puts each key where the declared partitioner does", repair.key)
        if len(copies) < len(records) or any(one.kind == "aborted" for one in copies):
            simulation.violate("a repair copies each committed record once", repair.key)
        if simulation.get_status(repair.key).get("phase") == "Completed" and repair.key not in self._judged:
            self._judged.add(repair.key)
            if missing := set(repair.due).intersection(self._list_committed()).difference(copies):
                simulation.violate("a repair copies each committed record once", f"{repair.key} lacks {min(missing)}")

    def check_calm(self):
        self.read_conditions(then=0)
