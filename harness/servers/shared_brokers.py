"""Brokers that all tests of a pytest session share. They are paused during test files that don't use them.

An idle JVM wakes up hundreds of times a second, and each of pytest's workers has up to five.
"""

import os
import signal
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from typing import Final

import pytest

from harness.servers.kafka import KafkaCluster

PAUSABLE: Final[Mapping[str, str]] = {"broker.session.timeout.ms": str(6 * 3_600_000)}
"""For the configuration of such a broker: its controller would fence it after a pause."""
_brokers: dict[str, KafkaCluster] = {}
_paused: set[str] = set()


@contextmanager
def shared(request: pytest.FixtureRequest, cluster: KafkaCluster) -> Iterator[KafkaCluster]:
    """Keep the cluster of a session's fixture running for the files that name the fixture, and stop it at the end."""
    name = request.fixturename
    assert name is not None
    with cluster:
        _brokers[name] = cluster
        try:
            yield cluster
        finally:
            del _brokers[name]


def list_awake_brokers() -> list[KafkaCluster]:
    """Those that the present test can reach."""
    return [cluster for name, cluster in _brokers.items() if name not in _paused]


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_setup(item: pytest.Item) -> None:
    """Wake the brokers that a test of this file uses, and pause the others."""
    if not _brokers:
        return
    tests = (test for test in item.session.items if test.path == item.path)
    used = {name for test in tests for name in getattr(test, "fixturenames", ())}
    _paused.clear()
    _paused.update(_brokers.keys() - used)
    for name, cluster in _brokers.items():
        for node in cluster.nodes.values():
            if node.process is not None and node.running:
                os.kill(node.process.pid, signal.SIGCONT if name in used else signal.SIGSTOP)
