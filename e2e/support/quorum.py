"""The controllers' quorum as Kafka itself describes it."""

import tempfile
from collections.abc import Callable
from dataclasses import dataclass

from kafka import KafkaAdminClient
from kafka.errors import KafkaError

from harness.scenarios.kafka import Config
from harness.waiting import wait_until
from sluice.tls_trust import create_client_context


@dataclass(frozen=True)
class Voter:
    """One voter; ``lag`` in records of the metadata log behind the leader."""

    id: int
    directory: str
    lag: int


def voters(config: Config) -> list[Voter]:
    """Voters of the metadata log, by id; ``config`` is that of a TLS client with Describe on the cluster."""
    context = create_client_context(config["ssl.ca.pem"])
    with tempfile.NamedTemporaryFile("w", suffix=".pem") as file:
        file.write(f"{config['ssl.certificate.pem']}\n{config['ssl.key.pem']}")
        file.flush()
        context.load_cert_chain(file.name)
    admin = KafkaAdminClient(
        bootstrap_servers=config["bootstrap.servers"].split(","), security_protocol="SSL", ssl_context=context
    )
    try:
        partition = admin.describe_metadata_quorum()["topics"][0]["partitions"][0]
    finally:
        admin.close()
    found = partition["current_voters"]
    end = max(voter["log_end_offset"] for voter in found)
    return sorted(
        (
            Voter(voter["replica_id"], str(voter["replica_directory_id"]), end - voter["log_end_offset"])
            for voter in found
        ),
        key=lambda voter: voter.id,
    )


def until_replaced(client: Callable[[], Config], node: int, before: list[Voter]) -> list[Voter]:
    """Wait until the lost node votes by another directory, and is near the end of the log."""
    old = next(voter.directory for voter in before if voter.id == node)
    now: list[Voter] | KafkaError = []

    def replaced() -> bool:
        nonlocal now
        try:
            now = voters(client())
        except KafkaError as error:  # asked the broker that is still away
            now = error
            return False
        own = [voter for voter in now if voter.id == node]
        whole = [voter.id for voter in now] == [voter.id for voter in before]
        return whole and own[0].directory != old and own[0].lag < 50

    wait_until(replaced, lambda: f"the node votes anew: {now}", every=1)
    assert not isinstance(now, KafkaError)
    return now
