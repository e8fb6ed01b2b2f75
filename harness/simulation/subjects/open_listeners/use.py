"""Clients that stay connected to open listeners, and the checks of what Sluice reports about them."""

import math

from harness.simulation.subject import Subject, action
from harness.simulation.subjects.cluster import CLUSTER
from harness.simulation.subjects.faults import REPORT_SECONDS
from harness.simulation.subjects.open_listeners.cluster import PORTS, is_open
from harness.simulation.subjects.standby.following import read_time

_DAY = 86_400
_WEEK = 7 * _DAY
_ADDRESSES = ("10.0.0.7", "10.0.3.21", "10.0.9.4")
_COMMANDS = {"status": ("status",), "doctor": ("doctor", CLUSTER.name)}
_UNUSED = "no client has used it for a week"
_OLDEST_CONFIRMATION = 2 * 3600
"""Commands read the status, so they can't know of a client that came while no operator could ask the brokers."""
_LONGEST_GAP = 3600
"""Clients that a broker has forgotten before it was asked can't be known. After a longer gap, Sluice assumes some."""
_NEVER_EARLY = "a listener is reported as unused for a week only if no client has used it in that week"


def _list_served(use):
    return [name for name in PORTS if use.simulation.cluster.nodes.list_serving_openly(name)]


def _is_calm(use, **_):
    cluster = use.simulation.cluster
    return use.simulation.faults.is_calm() and cluster.can_run_spec and bool(_list_served(use))


class ListenerUse(Subject):
    """``connections`` has each `AnonymousConnection` that ever was, with the time at which it was opened."""

    name = "use"

    def prepare(self):
        self.connections = {}
        self._asked, self._reported, self._unknowable = {}, set(), set()
        kafka = self.simulation.kafka
        list_uses = kafka.list_listener_uses

        def note_report(listener, node):
            self._note_report(listener, kafka.brokers[node])
            return list_uses(listener, node)

        kafka.list_listener_uses = note_report

    def _note_report(self, listener, broker):
        gap = broker.started - self._asked.get((listener, broker.id), -math.inf)
        for connection in self.connections.keys() - self._reported:
            if (connection.listener, connection.node) == (listener, broker.id):
                self._reported.add(connection)
                if connection not in broker.anonymous_connections and gap <= _LONGEST_GAP:
                    self._unknowable.add(connection)
        self._asked[listener, broker.id] = self.simulation.now

    @action(4, always=True, listener=_list_served, address=_ADDRESSES, broker=(0, 1), stays=(True, False))
    def connect(self, listener, address=_ADDRESSES[0], broker=0, stays=True):
        nodes = self.simulation.cluster.nodes
        if brokers := nodes.list_serving_openly(listener):
            connection = nodes.connect_anonymously(listener, address, brokers[broker % len(brokers)])
            self.connections[connection] = self.simulation.now
            if not stays:
                connection.close()

    @action(1.5)
    def stop_clients(self):
        for connection in self.connections:
            connection.close()

    @action(2, command=_COMMANDS)
    def look(self, command):
        simulation = self.simulation
        for listener in self._list_reported_unused(self._run(command)):
            for connection, opened in self._list_connections(listener, since=simulation.now - _WEEK):
                is_known = simulation.faults.has_had_time(opened) or simulation.now - opened > _OLDEST_CONFIRMATION
                simulation.cluster.require(_NEVER_EARLY, not is_known, f"{command}: {listener}, {connection.address}")

    @action(2, always=True, command=_COMMANDS, when=_is_calm)
    def secure_clients(self, command):
        """The way of the guide: find the clients, stop them, and wait until the listener has been unused for a week."""
        simulation, cluster = self.simulation, self.simulation.cluster
        cluster.review(then=0)
        output = self._run(command)
        for connection in self._list_present():
            cluster.require("the commands list the clients of open listeners", connection.address in output, output)
        self.stop_clients(then=REPORT_SECONDS)
        since = simulation.now
        simulation.skip(_WEEK + _DAY)
        cluster.review(then=0)
        if any(broker.started > since for broker in simulation.kafka.brokers.values()):
            return
        output = self._run(command)
        unused = set(self._list_reported_unused(output))
        wanted = {one["name"] for one in cluster.stored["listeners"] if is_open(one)}
        cluster.require("the commands report a listener that nobody has used for a week", unused == wanted, output)

    def _run(self, command):
        return " ".join(self.simulation.command(*_COMMANDS[command], "-n", CLUSTER.namespace).output.split())

    def _list_reported_unused(self, output):
        """Each claim is about the listener that the output has mentioned last."""
        for text in output.split(_UNUSED)[:-1]:
            yield max(PORTS, key=lambda name: text.replace(":", "").rfind(f"listener {name}"))

    def _list_connections(self, listener, since):
        for connection, opened in self.connections.items():
            if connection.listener == listener and (connection.is_open or connection.closed_at > since):
                if connection in self._unknowable:
                    continue
                yield connection, opened

    def _list_present(self):
        """The open connections to listeners that are still open in the spec."""
        names = [one["name"] for one in self.simulation.cluster.stored["listeners"] if is_open(one)]
        return [one for one in self.connections if one.is_open and one.listener in names]

    def check(self):
        for listener in PORTS:
            if confirmed := self.simulation.access.read_status(listener).get("confirmedAt"):
                end = read_time(confirmed)
                for connection, opened in self._list_connections(listener, since=end - _WEEK):
                    details = f"{listener} at {confirmed}, {connection.address}"
                    self.simulation.cluster.require(_NEVER_EARLY, opened >= end, details)

    def check_settled(self):
        for connection in self._list_present():
            status = self.simulation.access.read_status(connection.listener)
            is_listed = {"address": connection.address} in status.get("clients", ())
            promise = "the status lists the clients that use an open listener"
            self.simulation.cluster.require(promise, is_listed and "unusedSince" not in status, status)
