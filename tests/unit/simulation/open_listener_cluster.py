"""A simulated cluster of one node with an open listener."""

from contextlib import contextmanager

from harness.simulation.simulation import Simulation
from harness.simulation.subjects.cluster import CLUSTER
from harness.simulation.subjects.own_cluster import OwnCluster

ONE_NODE = 2
TLS = {"name": "tls", "port": 9093}
PLAIN = {"name": "plain", "port": 9092, "tls": False, "authentication": "None", "user": "legacy"}


@contextmanager
def cluster_with_open_listener(listener=PLAIN):
    simulation = Simulation((OwnCluster,), ONE_NODE)
    simulation.cluster.spec |= {"listeners": [TLS, listener]}
    with simulation:
        wait_until(simulation, lambda: "unusedSince" in read_listener(simulation))
        yield simulation


def wait_until(simulation, condition):
    for _ in range(60):
        if condition():
            return
        simulation.wait(5)
    raise AssertionError(simulation.notices)


def read_listener(simulation):
    return next(iter(simulation.get_status(CLUSTER).get("openListeners", ())), {})
