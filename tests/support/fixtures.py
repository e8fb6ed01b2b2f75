"""Fixtures for every test: a plugin that the root ``conftest.py`` names."""

from collections.abc import Iterator

import pytest

from harness.servers.kafka import KafkaCluster, start_cluster
from harness.servers.shared_brokers import PAUSABLE, shared


@pytest.fixture(scope="session")
def kafka(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Iterator[KafkaCluster]:
    """One Kafka node of the default version, without authorization, shared by the session: use names of your own."""
    with shared(request, start_cluster(tmp_path_factory.mktemp("kafka") / "cluster", config=PAUSABLE)) as cluster:
        yield cluster


@pytest.fixture(scope="session")
def kafka_tls(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Iterator[KafkaCluster]:
    """As ``kafka``, with the listeners TLS and SCRAM and the SCRAM user ``admin`` (password ``secret``)."""
    folder = tmp_path_factory.mktemp("kafka-tls") / "cluster"
    with shared(request, start_cluster(folder, config=PAUSABLE, tls=True, scram={"admin": "secret"})) as cluster:
        yield cluster
