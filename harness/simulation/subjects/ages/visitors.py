"""A topic that is selected during long transactions, and that is held after Kafka has deleted it."""

import itertools
from unittest.mock import patch

from harness.simulation.kafka import NewRecord
from harness.simulation.subject import Subject
from harness.simulation.subjects.archives.storage import ARCHIVE
from harness.simulation.subjects.cluster import CLUSTER, CLUSTER_REF
from sluice.api.objects import Key

_CHECKPOINT_SECONDS = 1200
"""Longer than Kafka's default limit for a transaction, which the users of Flink raise."""
_TIMEOUT_MS = 4 * _CHECKPOINT_SECONDS * 1000
_SELECTION_SECONDS = 25


class ShortLivedTopics(Subject):
    name = "visitors"

    def prepare(self):
        self._numbers = itertools.count(1)

    def come_and_go(self):
        simulation, name = self.simulation, f"visits-{next(self._numbers)}"
        simulation.kafka.static_config["transaction.max.timeout.ms"] = str(_TIMEOUT_MS)
        simulation.kafka.create_topic(name, 1, {})
        self._select_during_transactions(name)
        simulation.replicas.catch_up()  # a replica without the new topic's keys would be a damaged archive
        simulation.days.pass_time(60)
        simulation.edit(ARCHIVE, {"topics": {"names": list(simulation.traffic.names)}, "lateAfter": None})
        simulation.kafka.delete_topic(name)
        self._hold_without_bucket(name)
        simulation.days.pass_time(60)

    def _select_during_transactions(self, name):
        """Two transactions are open at all times, so the writer never reaches the end of the topic."""
        simulation, kafka = self.simulation, self.simulation.kafka

        def begin():
            transaction = kafka.begin(f"job-{next(self._numbers)}", timeout_ms=_TIMEOUT_MS)
            kafka.produce(name, 0, NewRecord(b"a page", b"a visit"), transaction=transaction)
            return transaction

        transactions = [begin()]
        simulation.edit(ARCHIVE, {"topics": {"names": [*simulation.traffic.names, name]}, "lateAfter": "2h"})
        simulation.wait(_SELECTION_SECONDS)
        for _ in range(3):
            transactions.append(begin())
            if len(transactions) > 2:
                kafka.commit(transactions.pop(0))
            simulation.days.pass_time(_CHECKPOINT_SECONDS)
        if all(topic.name != name for topic in simulation.archive.find_newest_point().topics):
            simulation.violate(
                "a restore point has all selected topics", f"{name}, whose first transactions have ended"
            )
        for transaction in transactions:
            kafka.commit(transaction)

    def _hold_without_bucket(self, name):
        simulation, key = self.simulation, Key("RetentionHold", CLUSTER.namespace, name)
        with patch.object(simulation.archive.bucket, "unreachable", new=True):
            if not simulation.apply(*key, {"clusterRef": CLUSTER_REF, "topics": [name], "reason": "a case"}):
                simulation.violate("a hold on an archived topic is accepted", simulation.find_notices(key)[-1].text)
        simulation.wait(1)
        simulation.annotate(key, {"sluice.dev/release": "closed"})
        simulation.wait(1)
        simulation.delete(key)
        del simulation.manifests[key]
