"""How a cluster is reached."""

import ssl
import subprocess
import sys
import tempfile
from pathlib import Path

import pytest

from harness.tls.certificates import CertificateAuthority
from sluice.api.reasons import Reason
from sluice.kafka.errors import KafkaRefusedError, KafkaUnreachableError
from sluice.kafka.principal_names import own_names
from sluice.kafka.settings import ConnectionSettings, with_port


def test_secrets_are_not_printed() -> None:
    settings = ConnectionSettings(
        bootstrap_servers=("a:1",), tls=True, ca_pem="C1", cert_pem="C2", key_pem="K3", password="P4"
    )
    assert not any(secret in repr(settings) for secret in ("C1", "C2", "K3", "P4"))


@pytest.mark.parametrize(
    ("tls", "mechanism", "protocol"),
    [
        (False, None, "PLAINTEXT"),
        (True, None, "SSL"),
        (False, "PLAIN", "SASL_PLAINTEXT"),
        (True, "SCRAM-SHA-512", "SASL_SSL"),
    ],
)
def test_the_protocol_follows(tls: bool, mechanism: str | None, protocol: str) -> None:
    settings = ConnectionSettings(
        bootstrap_servers=("a:1", "b:2"), tls=tls, sasl_mechanism=mechanism, username="u", password="p"
    )
    assert settings.kafka_python_config()["security_protocol"] == protocol


def test_key_material_is_on_disk_for_no_longer_than_it_takes_to_read(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(tempfile, "tempdir", str(tmp_path))
    ca = CertificateAuthority("test")
    pair = ca.issue("me")
    settings = ConnectionSettings(
        bootstrap_servers=("a:1",), tls=True, ca_pem=ca.ca_pem, cert_pem=pair.cert_pem, key_pem=pair.key_pem
    )
    context = settings.kafka_python_config()["ssl_context"]
    assert context.verify_mode is ssl.CERT_REQUIRED
    assert context.check_hostname
    assert list(tmp_path.iterdir()) == []
    broken = ConnectionSettings(bootstrap_servers=("a:1",), tls=True, ca_pem=ca.ca_pem, cert_pem="no", key_pem="no")
    with pytest.raises(KafkaUnreachableError, match="can't be used"):
        broken.ssl_context()
    assert list(tmp_path.iterdir()) == []


@pytest.mark.parametrize("server", ["host:abc", "host:", "host:0", "host:65536", "[::1", ""])
def test_an_address_that_is_none_is_the_users_error(server: str) -> None:
    with pytest.raises(KafkaRefusedError, match="host:port") as refused:
        ConnectionSettings(bootstrap_servers=("fine:9092", server)).kafka_python_config()
    assert refused.value.reason is Reason.INVALID_SPEC


@pytest.mark.parametrize(
    ("server", "remedy"),
    [("a:9092, b:9092", "write [a:9092, b:9092]"), ("SASL_SSL://a:9092", "write [a:9092]"), ("a:b", "correct it")],
)
def test_addresses_as_a_console_prints_them_are_refused_with_the_list_to_write(server: str, remedy: str) -> None:
    with pytest.raises(KafkaRefusedError) as refused:
        ConnectionSettings(bootstrap_servers=(server,)).kafka_python_config()
    assert refused.value.message.endswith(remedy)


@pytest.mark.parametrize("server", ["host:9092", "host", "::1", "[::1]", "[::1]:9092"])
def test_addresses_as_client_libraries_take_them_are_let_through(server: str) -> None:
    assert ConnectionSettings(bootstrap_servers=(server,)).kafka_python_config()["bootstrap_servers"] == [server]


@pytest.mark.parametrize(
    ("server", "complete"),
    [
        ("host", "host:9092"),
        ("host:9094", "host:9094"),
        ("::1", "[::1]:9092"),
        ("[::1]", "[::1]:9092"),
        ("[::1]:9094", "[::1]:9094"),
        ("192.0.2.1", "192.0.2.1:9092"),
    ],
)
def test_an_address_without_port_is_told_with_the_one_that_is_used(server: str, complete: str) -> None:
    assert with_port(server) == complete


def test_we_know_the_principals_that_we_may_be() -> None:
    pair = CertificateAuthority("test").issue("Me")
    by_certificate = ConnectionSettings(
        bootstrap_servers=("a:1",), tls=True, cert_pem=pair.cert_pem, key_pem=pair.key_pem
    )
    # Rules on the broker may make capitals small, or the other way round.
    assert own_names(by_certificate) == {"CN=Me", "Me", "me", "ME"}
    assert own_names(ConnectionSettings(bootstrap_servers=("a:1",), sasl_mechanism="PLAIN", username="Me")) == {"Me"}
    assert own_names(ConnectionSettings(bootstrap_servers=("a:1",))) == frozenset()


def test_a_replay_worker_starts_without_what_only_the_operator_needs() -> None:
    libraries = {"cryptography", "pydantic", "kopf", "aiohttp", "botocore"}
    script = f"import sys, sluice.worker.process; print({libraries} & set(sys.modules))"
    assert subprocess.run([sys.executable, "-c", script], capture_output=True, text=True).stdout == "set()\n"
