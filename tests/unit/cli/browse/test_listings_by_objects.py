"""The views that need only Kubernetes, and the listings of a person who can use no User."""

import base64
import json
from datetime import UTC, datetime, timedelta
from unittest.mock import AsyncMock

import pytest

from sluice.api.group_lag import REPORT_ANNOTATION
from sluice.api.objects import Key
from sluice.cli import status
from sluice.cli.browse.listing_users import _format_user
from sluice.kube.errors import ForbiddenError
from sluice.kube.pki import make_authority
from sluice.plan.browse.user_view import detail_user
from tests.simulation.simulation import Simulation
from tests.simulation.subjects.cluster import CLUSTER, CLUSTER_REF, ExternalCluster


@pytest.fixture
def shop():
    with Simulation([ExternalCluster], 1) as simulation:
        for name in ("orders", "letters"):
            simulation.apply("Topic", "shop", name, {"clusterRef": CLUSTER_REF, "partitions": 2, "replicas": 1})
        group = {"clusterRef": CLUSTER_REF, "topics": ["orders"], "deadLetters": {"topic": "letters"}}
        simulation.apply("ConsumerGroup", "shop", "billing", group)
        acls = [{"resource": "Topic", "name": "ord", "pattern": "Prefixed", "operations": ["Read"]}]
        simulation.apply(
            "User", "kafka", "app", {"clusterRef": CLUSTER_REF, "authentication": "External", "acls": acls}
        )
        simulation.wait(20)
        yield simulation


def test_without_a_user_listings_have_the_objects_and_say_that_kafka_is_missing(shop):
    listed = shop.command("topic", "list", "-n", "shop", "-o", "json")
    topics = json.loads(listed.stdout)
    assert (listed.exit_code, topics["complete"], topics["seenBy"]) == (3, False, None)
    assert [(row["name"], row["partitions"], row["offsets"]) for row in topics["topics"]] == [
        ("letters", 2, None),
        ("orders", 2, None),
    ]
    assert "objects alone" in listed.stderr
    assert "Create a User" in listed.stderr

    shown = shop.command("topic", "show", "shop/orders")
    assert ["User:app", "kafka/app", "yes", "no"] in [line.split() for line in shown.stdout.splitlines()], shown.output
    assert "from the Users' specs" in shown.stderr
    (group,) = json.loads(shop.command("group", "list", "-n", "shop", "-o", "json").stdout)["groups"]
    assert (group["lag"], group["deadLetters"]) == (None, {"topic": "letters", "waiting": None})

    for words in (("topic", "show", "nope"), ("topic", "list", "--user", "kafka/app"), ("user", "show", "nope")):
        refused = shop.command(*words, "-n", "shop")
        assert (refused.exit_code, refused.stdout) == (1, "")
    (user,) = json.loads(shop.command("user", "list", "-A", "-o", "json").stdout)["users"]
    assert (user["principal"], user["login"], user["slowedBytesPerSecond"]) == ("User:app", None, None)


def test_status_opens_with_the_cluster_and_has_the_operators_numbers(shop, monkeypatch):
    shown = shop.command("status", "-n", "shop")
    assert shown.exit_code == 0
    assert shown.stdout.startswith(f"Cluster:       {CLUSTER.namespace}/{CLUSTER.name}: ready, external")
    assert shown.stdout.splitlines()[-1].split() == ["shop/billing", "0", "0", "s", "0"]
    assert REPORT_ANNOTATION not in shop.get(Key("ConsumerGroup", "shop", "billing"))["metadata"].get("annotations", {})

    monkeypatch.setattr(status, "MOST_MEASURED", 0)
    assert "1 more group is left out" in shop.command("status", "-n", "shop").stdout


def test_a_user_shows_who_still_uses_a_former_login_and_its_present_limit():
    then = "2026-12-01T00:00:00Z"
    former = {
        "name": "app~1",
        "replacedAt": then,
        "inUse": True,
        "clients": [{"address": "10.0.0.7", "lastUsed": then}],
    }
    body = {
        "kind": "User",
        "metadata": {"namespace": "shop", "name": "app", "uid": "u", "creationTimestamp": then},
        "spec": {"clusterRef": {"name": "demo"}, "quotas": {"producerByteRate": 2**20}},
        "status": {
            "login": {"name": "app~2", "since": then},
            "formerLogins": [former],
            "slowed": {"bytesPerSecond": 2048},
        },
    }
    now = datetime(2026, 12, 3, 4, tzinfo=UTC)
    lines = [" ".join(line.split()) for line in _format_user(detail_user(body, now), now).splitlines()]
    assert "app~1 replaced 2 d 4 h - in use, from 10.0.0.7" in lines
    assert "Slowed: writes are limited to 2KiB/s on each broker now" in lines
    assert "Limits: writes 1MiB/s, on each broker" in lines


async def test_without_spec_keys_the_expiry_is_that_of_the_public_ca_if_it_may_be_read():
    authority = make_authority("ca", datetime(2030, 1, 1, 12, tzinfo=UTC), timedelta(days=30))
    secret = {"data": {"ca.crt": base64.b64encode(authority.cert_pem.encode()).decode()}}
    metadata = {"namespace": "kafka", "name": "demo"}
    cluster = {"kind": "MessagingCluster", "metadata": metadata, "spec": {}, "status": {"caSecretName": "demo-ca-cert"}}
    kube = AsyncMock(**{"get.side_effect": [secret, ForbiddenError(403, "Forbidden", "no")]})
    assert (await status._format_clusters(kube, [cluster]))[0].endswith("2030-01-31 the listeners' CA")
    assert (await status._format_clusters(kube, [cluster]))[0].endswith("Expiry:        unknown")
