"""Fixtures of the integration tests: a real API server, and a Kafka cluster with an authorizer."""

from collections.abc import AsyncIterator, Iterator
from contextlib import ExitStack
from pathlib import Path
from typing import Final

import pytest
from kafka import KafkaAdminClient
from xdist.remote import Producer
from xdist.scheduler import LoadScopeScheduling

from harness.integration.replay_world import guarded_broker, guarded_world
from harness.integration.shared_api_server import clean_up_api_servers, start_shared_api_server
from harness.integration.world import World, open_world
from harness.servers.kafka import KafkaCluster, start_cluster
from harness.servers.object_store import AzuriteServer, S3Access, S3Server, start_azurite, start_minio, start_s3
from harness.servers.shared_brokers import PAUSABLE, list_awake_brokers, shared
from harness.servers.vault import VaultServer, start_vault
from tests.integration.support.broker_leftovers import expect_same_settings
from tests.integration.support.patience import patient as patient
from tests.support.costs import pytest_runtest_makereport as pytest_runtest_makereport
from tests.support.costs import pytest_terminal_summary as pytest_terminal_summary

TOGETHER: Final = {
    "replay workers": (
        "worker/test_worker.py",
        "worker/test_surprises.py",
        "worker/test_large_batches.py",
        "worker/test_hanging_transactions.py",
        "worker/test_sources.py",
        "worker/test_sinks.py",
        "replay/test_exact.py",
        "replay/test_validation.py",
        "cli/test_installed.py",
    ),
    "clients with TLS": (
        "kafka_client/",
        "user/test_clients.py",
        "external/test_connection.py",
        "support/test_kafka_harness.py",
    ),
    "oldest API server": ("crds/",),
}
"""Files with servers that no others need. One of pytest's workers runs each group, so that these start once."""
LONGEST: Final = (
    "standby/test_promotions.py",
    "standby/test_following.py",
    "standby/test_moving_in.py",
    "replay workers",
    "cluster/test_broker_fencing.py",
    "user/test_logins.py",
    "worker/test_faults.py",
    "chart/test_helm_4.py",
    "topic/test_topics.py",
    "clients with TLS",
    "user/test_tokens.py",
    "cluster/test_config.py",
    "runtime/test_watched_namespaces.py",
    "cluster/test_leaders.py",
    "replay/test_control.py",
    "runtime/test_engine.py",
    "probe/test_prober.py",
    "support/test_broker_entrypoint.py",
    "cluster/test_reassignment.py",
    "worker/test_several_topics.py",
    "worker/test_deduplication.py",
    "cluster/test_upgrade.py",
    "retention/test_erasure.py",
    "chart/test_alerts.py",
    "cluster/test_controllers.py",
    "replay/test_outages.py",
    "worker/test_lost_records.py",
    "worker/test_across_clusters.py",
    "oldest API server",
)
"""Groups and files that take a minute or more, the longest first; each run ends with a table of what files took."""


def _group_of(nodeid: str) -> str:
    """The group of a test, or else its file."""
    file = nodeid.partition("::")[0].removeprefix("tests/integration/")
    return next((group for group, files in TOGETHER.items() if file.startswith(files)), file)


class _Groups(LoadScopeScheduling):
    def _split_scope(self, nodeid: str) -> str:
        return _group_of(nodeid)


def pytest_xdist_make_scheduler(config: pytest.Config, log: Producer) -> _Groups | None:
    """Give each worker a whole group or file at a time."""
    return _Groups(config, log) if config.getoption("dist") == "loadfile" else None


def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    """Begin with the longest: at the end no worker is left alone with one of them."""
    rank = {name: place for place, name in enumerate(LONGEST)}
    items.sort(key=lambda item: rank.get(_group_of(item.nodeid), len(rank)))


@pytest.fixture(scope="session")
def kubeconfig(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Path]:
    """Kubeconfig of an administrator of a real kube-apiserver (with etcd, without controllers)."""
    with start_shared_api_server(tmp_path_factory.mktemp("control-plane")) as path:
        yield path


@pytest.fixture(autouse=True)
def leave_shared_servers_clean() -> Iterator[None]:
    """After a test and its other fixtures, nothing that holds for a whole shared server is left of it."""
    with ExitStack() as stack:
        stack.callback(clean_up_api_servers)
        for cluster in list_awake_brokers():
            stack.enter_context(expect_same_settings(cluster))
        yield


@pytest.fixture(scope="session")
def guarded(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Iterator[KafkaCluster]:
    """A broker that allows only what ACLs say."""
    with shared(request, guarded_broker(tmp_path_factory.mktemp("guarded") / "cluster")) as cluster:
        yield cluster


@pytest.fixture(scope="session")
def s3(tmp_path_factory: pytest.TempPathFactory) -> Iterator[S3Server]:
    """SeaweedFS. Each test creates its own buckets; one that kills or pauses the server brings it back."""
    with start_s3(tmp_path_factory.mktemp("s3")) as server:
        yield server


@pytest.fixture(scope="session")
def minio(tmp_path_factory: pytest.TempPathFactory) -> Iterator[S3Access]:
    """MinIO. Each test creates its own buckets."""
    with start_minio(tmp_path_factory.mktemp("minio")) as server:
        yield server


@pytest.fixture(scope="session")
def azurite(tmp_path_factory: pytest.TempPathFactory) -> Iterator[AzuriteServer]:
    """Azurite. Each test creates its own containers."""
    with start_azurite(tmp_path_factory.mktemp("azurite")) as server:
        yield server


@pytest.fixture(scope="session")
def vault(tmp_path_factory: pytest.TempPathFactory) -> Iterator[VaultServer]:
    """Vault with its transit engine. Each test creates its own keys."""
    with start_vault(tmp_path_factory.mktemp("vault")) as server:
        yield server


@pytest.fixture
async def world(kubeconfig: Path) -> AsyncIterator[World]:
    """An empty namespace. If a test applies a cluster, its nodes are played."""
    async with open_world(kubeconfig) as made:
        yield made


@pytest.fixture
async def here(kubeconfig: Path, guarded: KafkaCluster) -> AsyncIterator[World]:
    """A namespace with a cluster that runs in Sluice's way."""
    async with guarded_world(kubeconfig, guarded) as made:
        yield made


@pytest.fixture
async def outside(kubeconfig: Path, kafka: KafkaCluster) -> AsyncIterator[World]:
    """A namespace with an external cluster in plain text, without authorizer."""
    async with open_world(kubeconfig, kafka) as made:
        yield made


@pytest.fixture(scope="session")
def broker(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Iterator[KafkaCluster]:
    """A broker that compacts at once, and wants credentials again every two seconds."""
    config = {
        "log.cleaner.backoff.ms": "100",
        "log.initial.task.delay.ms": "100",
        "connections.max.reauth.ms": "4000",
        **PAUSABLE,
    }
    folder = tmp_path_factory.mktemp("replay") / "cluster"
    with shared(request, start_cluster(folder, config=config, tls=True)) as cluster:
        yield cluster


@pytest.fixture(scope="session")
def old(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Iterator[KafkaCluster]:
    """A broker without KIP-890 part 2."""
    folder, features = tmp_path_factory.mktemp("old") / "cluster", {"transaction.version": 1}
    with shared(request, start_cluster(folder, config=PAUSABLE, features=features)) as cluster:
        client = KafkaAdminClient(bootstrap_servers=cluster.bootstrap)
        assert client.describe_features()["transaction.version"]["finalized"] == (1, 1)
        client.close()
        yield cluster


@pytest.fixture(scope="module")
def forgetful(tmp_path_factory: pytest.TempPathFactory) -> Iterator[KafkaCluster]:
    """A broker that looks for expired offsets all the time. Each file has its own, so a test may kill it."""
    config = {"offsets.retention.check.interval.ms": "100"}
    with start_cluster(tmp_path_factory.mktemp("forgetful") / "cluster", config=config) as cluster:
        yield cluster
