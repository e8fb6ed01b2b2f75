"""Finding the cluster, the topic and a User, with the permissions that a person has in Kubernetes."""

import asyncio
import socket
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path
from types import SimpleNamespace
from typing import Any
from unittest.mock import AsyncMock

import pytest

from sluice.api.objects import Key
from sluice.browse import credentials
from sluice.browse.cluster_and_topic_lookup import locate_cluster_for_user, require_same_kafka
from sluice.browse.session import BrowseError, NoRouteError, NoUserError
from sluice.browse.user_secret_access import (
    KafkaAction,
    KafkaNeed,
    list_usable_users,
    locate_cluster,
    locate_topic,
    open_session,
)
from sluice.kafka.errors import KafkaRefusedError
from sluice.kube.errors import ForbiddenError
from tests.unit.browse.permitted_objects import DEMO, READ, Objects


@pytest.fixture
def listener() -> Iterator[socket.socket]:
    with socket.socket() as bound:
        bound.bind(("127.0.0.1", 0))
        yield bound


@pytest.fixture
def kube(listener: socket.socket) -> Any:
    objects = Objects(f"127.0.0.1:{listener.getsockname()[1]}")
    objects.add("MessagingCluster", "kafka/demo", external={"authentication": {"type": "TLS", "secretName": "own"}})
    return objects


async def identify(kube: Any, need: KafkaNeed = READ, user: str | None = None) -> str:
    async with open_session(kube, "shop", DEMO, need, user) as session:
        assert session.settings.route is None
        return session.identity


@pytest.mark.parametrize("forbidden", [set(), {"MessagingCluster"}])
@pytest.mark.parametrize("named", [None, "demo", "kafka/demo"])
async def test_a_tenant_finds_the_cluster_that_it_uses(kube: Any, named: str | None, forbidden: set[str]) -> None:
    kube.add_user("reader", "Read")
    kube.forbidden = forbidden
    assert await locate_cluster(kube, "shop", named) == DEMO


async def test_no_cluster_or_several_are_refused_with_the_choice(kube: Any) -> None:
    with pytest.raises(BrowseError, match=r"namespace shop doesn't exist: specify another.*\(kafka/demo\)"):
        await locate_cluster(kube, "shop", None)
    kube.add("Namespace", "/shop")
    with pytest.raises(BrowseError, match=r"no MessagingCluster was found that is in namespace shop.*\(kafka/demo\)"):
        await locate_cluster(kube, "shop", None)
    with pytest.raises(BrowseError, match="MessagingCluster shop/typo doesn't exist"):
        await locate_cluster(kube, "shop", "typo")
    kube.add("Topic", "shop/a", topicName="same")
    kube.add("Topic", "shop/b", "other", topicName="same")
    with pytest.raises(BrowseError, match=r"kafka/demo.*kafka/other: choose one with --cluster"):
        await locate_cluster(kube, "shop", None)
    with pytest.raises(BrowseError, match="topic same is in"):
        await locate_topic(kube, "shop", "same", None)


async def test_among_several_clusters_that_of_the_named_user_is_chosen(kube: Any) -> None:
    kube.add_user("reader", "Read")
    kube.add("Topic", "shop/a", topicName="same")
    kube.add("Topic", "shop/b", "other", topicName="same")

    assert await locate_cluster_for_user(kube, "shop", None, "reader") == DEMO
    assert (await locate_topic(kube, "shop", "same", None, user="reader")).cluster == DEMO
    assert (await locate_topic(kube, "shop", "undeclared", None, user="reader")).cluster == DEMO
    assert (await locate_topic(kube, "shop", "b", None, user="reader")).cluster.name == "other"


@pytest.mark.parametrize("forbidden", [set(), {"MessagingCluster"}])
async def test_a_mistyped_cluster_of_a_colleague_is_no_second_cluster(kube: Any, forbidden: set[str]) -> None:
    kube.add_user("reader", "Read")
    kube.forbidden = forbidden
    not_found = {"conditions": [{"type": "Ready", "status": "False", "reason": "ClusterNotFound"}]}
    kube.add("Topic", "shop/typo", "dem")["status"] = not_found
    kube.add("Topic", "shop/older-than-its-cluster")["status"] = not_found
    assert await locate_cluster(kube, "shop", None) == DEMO


async def test_a_topic_is_found_by_either_name_in_any_namespace_and_without_an_object(kube: Any) -> None:
    kube.add("Topic", "shop/orders", topicName="Shop.Orders", partitions=1)
    kube.add("Topic", "bank/rates", partitions=1)["status"] = {"topicId": "a"}
    found = [await locate_topic(kube, "shop", name, None) for name in ("orders", "Shop.Orders", "rates", "bare")]
    assert [(place.cluster, place.name, place.resource and place.resource.name) for place in found] == [
        (DEMO, "Shop.Orders", "orders"),
        (DEMO, "Shop.Orders", "orders"),
        (DEMO, "rates", "rates"),
        (DEMO, "bare", None),
    ]


async def test_a_refused_topic_never_stands_for_the_topic_of_another_namespace(kube: Any) -> None:
    kube.add("Topic", "shop/mine", topicName="rates", partitions=1)
    kube.add("Topic", "bank/rates", partitions=1)["status"] = {"topicId": "a"}
    kube.add("Topic", "bank/refused", partitions=1)
    found = [await locate_topic(kube, "shop", name, None) for name in ("mine", "rates", "refused")]
    assert [place.resource and place.resource.namespace for place in found] == ["bank", "bank", None]


async def test_a_long_session_follows_its_secret(
    kube: Any, listener: socket.socket, monkeypatch: pytest.MonkeyPatch
) -> None:
    listener.listen()
    monkeypatch.setattr(credentials, "RENEWAL_SECONDS", 0)
    kube.add_user("reader", "Read")
    async with open_session(kube, "shop", DEMO, READ, None) as session:
        admin = session.admin
        kube.write_secret(sasl_username="reader~2")
        await kube.wait_for_reads()
        assert session.settings.username == admin.settings.username == "reader~2"

        kube.away = True
        await kube.wait_for_reads()
        assert session.settings.username == "reader~2"

        kube.away, kube.forbidden = False, {"reader-kafka"}
        await kube.wait_for_reads()
        for use in ("settings", "admin"):
            with pytest.raises(KafkaRefusedError, match="you don't have permission to read Secret shop/reader-kafka"):
                getattr(session, use)

        kube.forbidden = set()
        await kube.wait_for_reads()
        assert session.admin is admin
    await asyncio.sleep(0)
    assert asyncio.all_tasks() == {asyncio.current_task()}


@pytest.mark.parametrize("damage", [{"bootstrap_servers": "a:b:c"}, {"security_protocol": "SSL", "ssl_ca_pem": "cut"}])
async def test_a_damaged_secret_is_refused_like_a_missing_one(
    kube: Any, listener: socket.socket, damage: dict[str, str]
) -> None:
    listener.listen()
    kube.add_user("reader", "Read")
    kube.write_secret(**damage)
    with pytest.raises(NoUserError, match="User shop/reader can't"):
        await identify(kube, user="reader")


async def test_only_ready_users_whose_own_secret_the_person_may_read_are_usable(kube: Any) -> None:
    kube.add_user("hidden", "Read")
    kube.add_user("new", "Read", ready="False")
    kube.add_user("borrower", "Read", owner="another")
    kube.add_user("writer", "Write")
    kube.add_user("elsewhere", "Read", cluster="other")
    kube.forbidden = {"hidden-kafka"}
    with pytest.raises(NoUserError, match=r"hidden has no Secret that you may read.*new isn't Ready") as refusal:
        await identify(kube)
    assert "If its cluster is restarting, try again" in str(refusal.value)
    assert "Create a User" not in str(refusal.value)
    kube.add_user("reader", "Read")
    assert await list_usable_users(kube, "shop", DEMO, READ) == [Key("User", "shop", "reader")]


@pytest.mark.parametrize(
    ("user", "said"),
    [
        ("hidden", "you don't have permission to read Secret shop/hidden-kafka"),
        ("pod", "authenticates with a token.*--config"),
        ("legacy", "credentials that Sluice doesn't know.*--config"),
        ("anonymous", "has no credentials, because it is for listeners without authentication.*--config"),
        ("elsewhere", "belongs to MessagingCluster kafka/other"),
        ("typo", "User shop/typo wasn't found"),
        ("a/b/c", "write NAME or NAMESPACE/NAME"),
    ],
)
async def test_a_named_user_that_cannot_serve_is_refused_with_the_remedy(kube: Any, user: str, said: str) -> None:
    kube.add_user("hidden", "Read")
    kube.add_user("pod", "Read", authentication="ServiceAccount")
    kube.add_user("legacy", "Read", authentication="External")
    kube.add_user("anonymous", "Read", authentication="None")
    kube.add_user("elsewhere", "Read", cluster="other")
    kube.forbidden = {"hidden-kafka"}
    with pytest.raises(BrowseError, match=said):
        await identify(kube, user=user)


async def test_a_user_without_credentials_is_never_chosen_and_a_password_works_without_tls(
    kube: Any, listener: socket.socket
) -> None:
    listener.listen()
    kube.add_user("anonymous", "Read", authentication="None")
    with pytest.raises(NoUserError, match="anonymous has no credentials"):
        await identify(kube)
    kube.add_user("shop", "Read", authentication="SCRAM-SHA-512")
    login = {"sasl_mechanism": "SCRAM-SHA-512", "sasl_username": "shop", "sasl_password": "secret"}
    kube.write_secret(security_protocol="SASL_PLAINTEXT", **login)
    async with open_session(kube, "shop", DEMO, READ, None) as session:
        assert (session.settings.security_protocol, session.settings.username) == ("SASL_PLAINTEXT", "shop")


async def test_records_are_written_by_the_user_who_may_do_least_unless_one_is_named(
    kube: Any, listener: socket.socket
) -> None:
    listener.listen()
    write = KafkaNeed(KafkaAction.WRITE, "orders")
    kube.add_user("web", "Write")
    kube.add_user("admin", "Write")
    kube.bodies[-2]["spec"]["acls"][0]["name"] = "*"
    assert await identify(kube, write) == "User shop/web"
    assert await identify(kube, write, "shop/admin") == "User shop/admin"


async def test_a_user_whose_listener_has_no_route_gives_way_to_the_next(kube: Any, listener: socket.socket) -> None:
    listener.listen()
    kube.add_user("reader", "Read")
    kube.add_user("inside", "Read", listener="pods")
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        kube.write_secret(bootstrap_servers=f"127.0.0.1:{closed.getsockname()[1]}")
        assert await identify(kube) == "User shop/reader"


async def test_a_user_without_acls_is_tried_only_on_an_external_kafka(kube: Any, listener: socket.socket) -> None:
    listener.listen()
    kube.add_user("plain")
    kube.bodies[-2]["spec"]["acls"] = []
    assert await identify(kube) == "User shop/plain"
    del kube.bodies[0]["spec"]["external"]
    with pytest.raises(NoUserError, match="Create a User"):
        await identify(kube)


async def test_a_user_beyond_its_tenants_prefixes_is_the_last_choice(kube: Any, listener: socket.socket) -> None:
    listener.listen()
    kube.add_user("greedy", "Read", ready="False")
    kube.bodies[-2]["status"]["conditions"][0]["reason"] = "OutsideTenant"
    assert await identify(kube) == "User shop/greedy"
    kube.add_user("modest", "All")
    assert await identify(kube) == "User shop/modest"


@pytest.mark.parametrize(
    ("forbidden", "said"),
    [
        (set(), "external cluster requires a bootstrap address such as SERVICE"),
        ({"MessagingCluster"}, "get the MessagingCluster, .* pods/portforward in namespace kafka"),
    ],
)
async def test_without_a_route_the_person_learns_cause_and_remedy(kube: Any, forbidden: set[str], said: str) -> None:
    kube.add_user("reader", "Read")
    kube.forbidden = forbidden
    with pytest.raises(NoRouteError, match=f"can't be reached from here \\({kube.address}: .*{said}"):
        await identify(kube)
    await asyncio.sleep(0)
    assert asyncio.all_tasks() == {asyncio.current_task()}


@pytest.mark.parametrize("kind", ["Secret", "MessagingCluster"])
async def test_an_expired_kubeconfig_is_not_taken_for_a_missing_permission(kube: Any, kind: str) -> None:
    kube.add_user("reader", "Read")
    kube.forbidden, kube.code = {kind}, 401
    with pytest.raises(ForbiddenError):
        await identify(kube)


async def test_a_file_of_another_kafka_is_not_used_with_the_clusters_objects(kube: Any) -> None:
    session: Any = SimpleNamespace(identity="the user in production.json", admin=AsyncMock())
    session.admin.describe_cluster.return_value = SimpleNamespace(cluster_id="production")
    kube.bodies[0]["status"] = {"clusterId": "production"}
    await require_same_kafka(kube, session, DEMO)
    kube.bodies[0]["status"] = {"clusterId": "staging"}
    with pytest.raises(BrowseError, match=r"Kafka cluster production.*correct --config or --cluster"):
        await require_same_kafka(kube, session, DEMO)


def test_a_file_alone_needs_neither_kubernetes_nor_the_models(tmp_path: Path) -> None:
    (tmp_path / "kafka.json").write_text('{"bootstrap.servers": "127.0.0.1"}')
    program = """
import asyncio, pathlib, sys
from sluice.cli.browse.connect import AccessFlags, connect
async def main():
    async with connect(AccessFlags(None, None, pathlib.Path(sys.argv[1]), None, None), "Read", "a") as connected:
        print(*connected.session.settings.bootstrap_servers, {"kubernetes", "pydantic"} & sys.modules.keys())
asyncio.run(main())
"""
    printed = subprocess.check_output([sys.executable, "-c", program, tmp_path / "kafka.json"], text=True)
    assert printed == "127.0.0.1:9092 set()\n"


@pytest.mark.parametrize(
    ("typed", "is_typo"), [("shop.odrers", True), ("ord", True), ("shop.orders", False), ("x", False)]
)
async def test_a_mistyped_topic_is_not_taken_for_a_missing_permission(kube: Any, typed: str, is_typo: bool) -> None:
    kube.add("Topic", "shop/orders", topicName="shop.orders", partitions=1)
    with pytest.raises(NoUserError, match="has no User") as refusal:
        await identify(kube, KafkaNeed(KafkaAction.READ, typed))
    assert ("did you mean shop.orders?" in str(refusal.value)) == is_typo
