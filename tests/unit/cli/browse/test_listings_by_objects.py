"""The views that need only Kubernetes, and the listings of a person who can use no User."""

import asyncio
import base64
import json
from datetime import UTC, datetime, timedelta
from unittest.mock import AsyncMock, MagicMock

import pytest

from harness.simulation.simulation import Simulation
from harness.simulation.subjects.cluster import CLUSTER, CLUSTER_REF, ExternalCluster
from sluice.api.reasons import Reason
from sluice.cli import status
from sluice.cli.browse.listing_users import _format_user
from sluice.kafka.errors import KafkaRefusedError, error_from_code
from sluice.kube.errors import ForbiddenError
from sluice.kube.pki import make_authority
from sluice.plan.browse.user_view import detail_user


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
    assert "only the information in Kubernetes" in listed.stderr
    assert "with --user SECRET" in listed.stderr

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


def add_viewer(shop):
    acls = [{"resource": kind, "name": "*", "operations": ["Describe"]} for kind in ("Topic", "Group")]
    shop.apply("User", "shop", "viewer", {"clusterRef": CLUSTER_REF, "authentication": "SCRAM-SHA-512", "acls": acls})
    shop.wait(5)


def look(shop, *words, **options):
    """Run a command as somebody who may change nothing, and check that it doesn't try to."""
    verbs = set()

    def allows(user, request):
        verbs.update([request["verb"]] if user["username"] == "guest" else [])
        return True

    shop.kubernetes.allows = allows
    result = shop.command(*words, "-n", "shop", user="guest", **options)
    assert verbs <= {"get", "list"}
    return result


def last_row(result):
    return result.stdout.splitlines()[-1].split()


def test_status_opens_with_the_cluster_and_has_the_lag_if_a_user_can_ask_kafka(shop):
    shown = look(shop, "status")
    assert shown.stdout.startswith(f"Cluster:       {CLUSTER.namespace}/{CLUSTER.name}: ready, external")
    assert (shown.exit_code, last_row(shown)[3:]) == (0, ["unknown", "unknown", "shop/billing"])
    assert "with --user SECRET" in shown.stderr
    assert "kubectl sluice group show" in shown.stderr

    add_viewer(shop)
    shown = look(shop, "status")
    assert (shown.exit_code, last_row(shown)) == (0, ["billing", "Empty", "0", "0", "0", "shop/billing"])
    assert shown.stderr == ""


def test_status_gives_up_on_a_silent_kafka_and_keeps_its_exit_code(shop, monkeypatch):
    add_viewer(shop)
    monkeypatch.setattr("sluice.browse.listings_groups.read_group_facts", lambda *_, **__: asyncio.Event().wait())
    shown = look(shop, "status")
    assert (shown.exit_code, last_row(shown)[3]) == (0, "unknown")
    assert "didn't answer within 5s" in shown.stderr


def test_status_shows_the_kinds_that_may_be_listed_and_isnt_green(shop):
    shop.kubernetes.allows = lambda user, request: user["username"] != "guest" or request["resource"] != "erasures"
    for flags in ((), ("-o", "json")):
        shown = shop.command("status", "-n", "shop", *flags, user="guest")
        assert (shown.exit_code, "orders" in shown.stdout) == (1, True)
        assert "You don't have permission to list Erasures in namespace shop" in shown.stderr


def test_a_watched_group_is_read_from_kafka_or_else_from_its_object(shop):
    shown = look(shop, "group", "show", "billing", "-w", ctrl_c=7)
    assert "Lag:           unknown" in shown.stdout
    assert "with --user SECRET" in shown.stdout

    add_viewer(shop)
    shown = look(shop, "group", "show", "billing", "-w", ctrl_c=7)
    assert "0 offsets in 2 partitions" in shown.stdout
    assert "0 records are waiting in letters" in shown.stdout
    data = json.loads(look(shop, "group", "show", "billing", "--user", "viewer", "-o", "json").stdout)
    assert (data["lagReport"]["records"], data["waitingLetters"], data["conditions"][0]["type"]) == (0, 0, "Ready")


def test_a_slash_belongs_to_the_groups_id_unless_it_follows_a_namespace(shop):
    spec = {"clusterRef": CLUSTER_REF, "topics": ["orders"], "groupId": "team/50%25"}
    shop.apply("ConsumerGroup", "shop", "odd", spec)
    shop.apply("ConsumerGroup", "shop", "team", spec | {"groupId": "kafka/team"})
    shop.wait(10)
    for words, name in (
        ("team/50%25 -n shop", "team/50%25"),
        ("kafka/team -n shop", "kafka/team"),
        ("shop/billing -n shop", "billing"),
        ("shop/billing", "billing"),
    ):
        assert shop.command("group", "show", *words.split()).stdout.startswith(f"Group:         {name}:"), words


def test_credentials_that_kafka_refuses_leave_the_objects(shop, monkeypatch):
    refusal = KafkaRefusedError(Reason.KAFKA_REFUSED, "the password is wrong")
    refusing = MagicMock(**{"return_value.__aenter__.side_effect": refusal})
    monkeypatch.setattr("sluice.cli.browse.listing_session.open_session", refusing)
    listed = shop.command("topic", "list", "-n", "shop")
    assert (listed.exit_code, "orders" in listed.stdout, "The password is wrong" in listed.stderr) == (3, True, True)


def test_without_an_authorizer_everybody_may_read_and_write(shop, monkeypatch):
    add_viewer(shop)
    refusal = AsyncMock(side_effect=error_from_code(54, "ACLs"))  # SECURITY_DISABLED
    monkeypatch.setattr("sluice.kafka.admin.client.KafkaAdmin.describe_acls", refusal)
    shown = shop.command("topic", "show", "shop/orders")
    assert last_row(shown) == ["User:*", "-", "yes", "yes"]
    assert "no authorizer" in shown.stderr


def test_a_user_shows_who_still_uses_a_previous_login_and_its_present_limit():
    then = "2026-12-01T00:00:00Z"
    previous = {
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
            "formerLogins": [previous],
            "slowed": {"bytesPerSecond": 2048},
        },
    }
    now = datetime(2026, 12, 3, 4, tzinfo=UTC)
    lines = [" ".join(line.split()) for line in _format_user(detail_user(body, now), now).splitlines()]
    assert "app~1 replaced 2d4h - in use, from 10.0.0.7" in lines
    assert "Slowed: writes are limited to 2KiB/s on each broker at the moment" in lines
    assert "Limits: writes 1MiB/s, on each broker" in lines


async def test_without_spec_keys_the_expiry_is_that_of_the_public_ca_if_it_may_be_read():
    authority = make_authority("ca", datetime(2030, 1, 1, 12, tzinfo=UTC), timedelta(days=30))
    secret = {"data": {"ca.crt": base64.b64encode(authority.cert_pem.encode()).decode()}}
    metadata = {"namespace": "kafka", "name": "demo"}
    cluster = {"kind": "MessagingCluster", "metadata": metadata, "spec": {}, "status": {"caSecretName": "demo-ca-cert"}}
    kube = AsyncMock(**{"get.side_effect": [secret, ForbiddenError(403, "Forbidden", "no")]})
    assert (await status._format_clusters(kube, [cluster]))[0].endswith("2030-01-31 the listeners' CA")
    assert (await status._format_clusters(kube, [cluster]))[0].endswith("Expiry:        unknown")


def test_a_group_mentions_offsets_in_a_topic_that_has_left_its_spec(shop):
    add_viewer(shop)
    shop.apply("ConsumerGroup", "shop", "audit", {"clusterRef": CLUSTER_REF, "topics": ["orders", "letters"]})
    shop.wait(20)
    assert "also has offsets" not in look(shop, "group", "show", "audit", "--user", "viewer").stderr

    shop.apply("ConsumerGroup", "shop", "audit", {"clusterRef": CLUSTER_REF, "topics": ["orders"]})
    shop.wait(20)
    shown = look(shop, "group", "show", "audit", "--user", "viewer")
    assert (shown.exit_code, "also has offsets in topic letters" in shown.stderr) == (0, True), shown.output
    measured = shop.command("group", "show", "audit", "-n", "shop")
    assert (measured.exit_code, "only the topics in spec.topics" in measured.stderr) == (0, True), measured.output


def test_a_read_only_cluster_advises_existing_credentials_instead_of_a_new_user(shop):
    shop.edit(CLUSTER, {"external": {"readOnly": True}})
    shop.apply("User", "shop", "new", {"clusterRef": CLUSTER_REF, "authentication": "SCRAM-SHA-512"})
    shop.wait(5)
    for words in (("topic", "list"), ("topic", "tail", "orders"), ("status",)):
        advice = " ".join(look(shop, *words).stderr.split())
        assert "with --user SECRET" in advice
        assert "Create a User" not in advice


def test_status_has_the_lag_with_a_named_secret(shop):
    shown = look(shop, "status", "--user", "kafka/sluice-login")
    assert (shown.exit_code, last_row(shown)) == (0, ["billing", "Empty", "0", "0", "0", "shop/billing"])
    assert shown.stderr == ""


@pytest.mark.parametrize(
    ("words", "code", "said"),
    [
        (("status", "--user", "kafka/typo"), 1, "no User or Secret kafka/typo was found"),
        (("dashboard", "--user", "kafka/typo"), 1, "no User or Secret kafka/typo was found"),
        (("audit", "--user", "kafka/typo"), 1, "no User or Secret kafka/typo was found"),
        (("status", "--cluster", "kafka/demo"), 2, "add --user"),
        (("dashboard", "--cluster", "kafka/demo"), 2, "add --user"),
        (("status", "--user", "kafka/sluice-login", "-o", "json"), 2, "leave out --user"),
    ],
)
def test_credentials_that_would_not_be_used_are_refused_at_the_start(shop, words, code, said):
    refused = look(shop, *words)
    assert (refused.exit_code, refused.stdout) == (code, "")
    assert said in " ".join(refused.stderr.split())
