"""Settings from the environment, as the chart writes it."""

import pytest

from sluice.engine.runtime.settings import Settings


def test_what_the_chart_sets() -> None:
    settings = Settings.from_environment(
        {
            "SLUICE_NAMESPACE": "sluice",
            "SLUICE_POD_NAME": "sluice-0",
            "SLUICE_WATCH_NAMESPACES": "a, b,",
            "SLUICE_LEASE": "my-operator",
            "SLUICE_SERVICE": "my-webhook",
            "SLUICE_WEBHOOK_SECRET": "my-webhook-tls",
            "SLUICE_WEBHOOK_CONFIGURATION": "my",
            "SLUICE_METRICS_PORT": "9",
            "SLUICE_REPLAY_CREDENTIALS_SECONDS": "60",
            "SLUICE_REPLAY_APPROVING_SERVICE_ACCOUNTS": "ci/release,ops/bot",
            "SLUICE_BROKER_IMAGE": "broker:1-kafka-{version}",
            "SLUICE_IMAGE_PULL_SECRETS": "registry, mirror",
            "SLUICE_LOG_LEVEL": "debug",
        }
    )
    assert settings.watch_namespaces == ("a", "b")
    assert (settings.identity, settings.namespace) == ("sluice-0", "sluice")
    assert (settings.service, settings.webhook_secret, settings.webhook_configuration) == (
        "my-webhook",
        "my-webhook-tls",
        "my",
    )
    assert settings.lease == "my-operator"
    assert settings.image_pull_secrets == ("registry", "mirror")
    assert settings.metrics_port == 9
    assert settings.replay_credentials_seconds == 60
    assert settings.approving_service_accounts == ("ci/release", "ops/bot")
    assert settings.webhook_port == 8443
    assert settings.log_level == "DEBUG"
    assert settings.broker_image_for("4.4.0") == "broker:1-kafka-4.4.0"


def test_a_broker_is_pinned_where_its_digest_is_known() -> None:
    digest = f"sha256:{'a' * 64}"
    told = {"SLUICE_BROKER_IMAGE": "broker:1-kafka-{version}", "SLUICE_BROKER_DIGESTS": f"4.4.0={digest}"}
    settings = Settings.from_environment({"SLUICE_NAMESPACE": "s", **told})
    assert settings.broker_image_for("4.4.0") == f"broker:1-kafka-4.4.0@{digest}"
    assert settings.broker_image_for("4.3.1") == "broker:1-kafka-4.3.1"
    with pytest.raises(ValueError, match="'latest' is not a valid digest"):
        Settings.from_environment({"SLUICE_NAMESPACE": "s", "SLUICE_BROKER_DIGESTS": "4.4.0=latest"})


def test_without_a_list_every_namespace_is_watched() -> None:
    assert Settings.from_environment({"SLUICE_NAMESPACE": "s"}).watch_namespaces == ()


@pytest.mark.parametrize("value", ["0", "-1", "many", "1.5"])
def test_a_number_that_is_none_is_named(value: str) -> None:
    with pytest.raises(ValueError, match="SLUICE_METRICS_PORT"):
        Settings.from_environment({"SLUICE_NAMESPACE": "s", "SLUICE_METRICS_PORT": value})


def test_credentials_live_for_longer_than_it_takes_to_show_them() -> None:
    with pytest.raises(ValueError, match="SLUICE_REPLAY_CREDENTIALS_SECONDS='59'"):
        Settings.from_environment({"SLUICE_NAMESPACE": "s", "SLUICE_REPLAY_CREDENTIALS_SECONDS": "59"})


@pytest.mark.parametrize("cidr", ["10.0.0.1", "10.0.0.0/33", "machines/16"])
def test_a_peer_that_would_spoil_every_network_policy_is_refused_at_the_start(cidr: str) -> None:
    with pytest.raises(ValueError, match=f"operatorPeers.*{cidr}"):
        Settings.from_environment({"SLUICE_OPERATOR_PEERS": f'[{{"ipBlock": {{"cidr": "{cidr}"}}}}]'})


def test_a_peer_with_a_machines_address_in_its_range_is_written_as_every_kubernetes_accepts_it() -> None:
    peers = '[{"ipBlock": {"cidr": "10.0.0.1/16", "except": ["10.0.3.7/24"]}}, {"podSelector": {}}]'
    settings = Settings.from_environment({"SLUICE_NAMESPACE": "s", "SLUICE_OPERATOR_PEERS": peers})
    assert [peer.given() for peer in settings.operator_peers] == [
        {"ipBlock": {"cidr": "10.0.0.0/16", "except": ["10.0.3.0/24"]}},
        {"podSelector": {}},
    ]
