"""Brokers whose names don't resolve for a while after their start; and the checks of what users read about that."""

import re
from unittest.mock import patch

from harness.simulation.kafka import network
from harness.simulation.subject import Subject, action
from harness.simulation.subjects.cluster import CLUSTER, CLUSTER_REF
from sluice.api.objects import Key

_CONNECTION_ERROR = re.compile(r"can't be reached|no broker can be reached|no answer|connection was lost")
_NO_ERRORS = "a broker that starts normally causes no connection error in a condition or an Event"
_REPORTED = "a broker that remains unreachable after its start is reported with the error"
_FOR_GOOD = 10**9


class BrokerStarts(Subject):
    """``delay``: the seconds after a broker's start in which caches of DNS keep the operator from reaching it."""

    name = "starts"

    def __init__(self, simulation):
        super().__init__(simulation)
        self.delay = 0
        self._topics = 0

    def prepare(self):
        simulation = self.simulation
        find, reaches = simulation.network.find, network._Session.reaches

        def find_resolved(address):
            kafka, node = find(address)
            return (None, None) if self._is_hidden(node) else (kafka, node)

        def reaches_resolved(session, node):
            return reaches(session, node) and not self._is_hidden(node)

        simulation.keep(patch.object(simulation.network, "find", find_resolved))
        simulation.keep(patch.object(network._Session, "reaches", reaches_resolved))

    def _is_hidden(self, node):
        broker = self.simulation.kafka.brokers.get(node)
        return broker is not None and self.simulation.now < broker.started + self.delay

    @action(1, is_epilogue=True, delay=(5, 30), by=("pod", "spec"))
    def restart_slowly(self, delay, by):
        """A pod is deleted, or the spec restarts all nodes. In the meantime, somebody creates a Topic."""
        simulation = self.simulation
        simulation.wait(120)
        since, self.delay = simulation.now, delay
        if by == "pod":
            self._delete_pod()
        else:
            simulation.edit(CLUSTER, {"template": {"labels": {"restart": str(int(since))}}})
        simulation.wait(3)
        topic = self.create_topic()
        simulation.wait(75 * simulation.cluster.size + 30)
        self.delay = 0
        if all(broker.started < since for broker in simulation.kafka.brokers.values()):
            simulation.violate("a node restarts when its pod is deleted or its spec changes", by)
        self.check_notices(since)
        simulation.expect_ready(CLUSTER, topic)

    @action(0.5, is_epilogue=True)
    def restart_out_of_reach(self):
        simulation = self.simulation
        self._delete_pod()
        self.delay = _FOR_GOOD
        simulation.wait(3)
        topic = self.create_topic()
        simulation.wait(150)
        for key in (CLUSTER, topic):
            ready = simulation.get_condition(key)
            if ready["reason"] != "KafkaUnreachable" or not _CONNECTION_ERROR.search(ready["message"]):
                simulation.violate(_REPORTED, f"{key}: {ready}")
        self.delay = 0
        simulation.wait(30)

    def create_topic(self):
        self._topics += 1
        key = Key("Topic", CLUSTER.namespace, f"at-start-{self._topics}")
        self.simulation.apply(*key, {"clusterRef": CLUSTER_REF, "partitions": 1, "replicas": 1})
        return key

    def check_notices(self, since):
        for notice in self.simulation.find_notices(since=since):
            if _CONNECTION_ERROR.search(notice.text) or notice.reason == "KafkaUnreachable":
                self.simulation.violate(_NO_ERRORS, notice)

    def _delete_pod(self):
        self.simulation.delete(Key("Pod", CLUSTER.namespace, f"{CLUSTER.name}-nodes-0-0"))
