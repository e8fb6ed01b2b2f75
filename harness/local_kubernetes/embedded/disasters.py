"""Failures of nodes and networks. All can be undone, and ``up`` and ``down`` undo those of a killed run."""

import signal
import sys
from collections.abc import Iterable
from typing import Final

from harness.builds.cache import ROOT
from harness.local_kubernetes.embedded import clock, delay, network, packages, volumes
from harness.local_kubernetes.embedded.api import Api
from harness.local_kubernetes.embedded.node import Node
from harness.local_kubernetes.embedded.processes import Processes
from harness.local_kubernetes.state import kubeconfig_path, state_folder

_API_SERVER: Final = "apiserver"
_DELAY: Final = "delay"


class Disasters:
    """Of the embedded Kubernetes; nodes are named as their Node objects are."""

    def __init__(self) -> None:
        packages.find_system_programs()
        self._state = state_folder()
        self._processes = Processes(self._state)

    def cut(self, senders: Iterable[str], receivers: Iterable[str], port: int | None = None) -> None:
        """Lose what pods of some nodes send to those of others; with ``port`` only connections to it, in this way."""
        others = [_index(name) for name in receivers]
        for sender in map(_index, senders):
            for receiver in others:
                network.cut(sender, receiver, port)

    def delay(self, sender: str, port: int, seconds: float) -> None:
        """Let what pods of a node send to this port of others, and the answers, come so much later."""
        command = [sys.executable, "-m", delay.__name__, str(seconds)]
        self._processes.start(_DELAY, command, {"PYTHONPATH": str(ROOT)})
        network.redirect(_index(sender), port, delay.PORT)

    def mend(self) -> None:
        """Undo all cuts and delays."""
        network.mend()
        self._processes.end(_DELAY)

    def lose_node(self, name: str) -> None:
        """A node without power: its kubelet, containerd and pods are gone at once."""
        Node(self._state, _index(name)).lose(self._processes)

    def bring_node_back(self, name: str) -> None:
        """The node starts again, with its disk."""
        Node(self._state, _index(name)).bring_back(self._processes)

    def fill_volume(self, name: str) -> None:
        """No room is left on a PersistentVolume, which has to be of the class ``limited``."""
        volumes.fill(self._state / "volumes" / name)

    def make_room(self, name: str) -> None:
        """It has room again."""
        volumes.make_room(self._state / "volumes" / name)

    def prepare_clocks(self, nodes: Iterable[str]) -> None:
        """Let the clocks of brokers that start on these nodes from now on be wrong, if it is asked for."""
        packages.install_faketime()
        for name in nodes:
            clock.prepare(self._state / name)

    def put_clock_wrong(self, name: str, seconds: int) -> None:
        """Put the clocks of a node's brokers forward, or back; 0: they are right."""
        clock.put_wrong(self._state / name, seconds)

    def stop_api_server(self, *, hangs: bool) -> None:
        """It is gone, or it takes connections and doesn't answer."""
        self._processes.signal(_API_SERVER, signal.SIGSTOP if hangs else signal.SIGKILL)

    def start_what_has_ended(self) -> None:
        """Start programs again that gave up, as the kubelet of a real cluster does.

        The scheduler does when it finds that it was mistaken about a pod, as after an outage of the API server.
        """
        for name, runs in self._processes.alive().items():
            if not runs:
                self._processes.restart(name)

    def start_api_server(self) -> None:
        """It answers again. Raises TimeoutError if it doesn't within two minutes."""
        self._processes.signal(_API_SERVER, signal.SIGCONT)
        self._processes.restart(_API_SERVER)
        Api(kubeconfig_path()).wait_ready(120)


def _index(name: str) -> int:
    return int(name.removeprefix("node-")) - 1
