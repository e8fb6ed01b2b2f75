"""Listings on a broker with ACLs: they match what other clients did, and report what permissions hide."""

import asyncio
import json
import os
import sys
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any

import pytest
from typer.testing import CliRunner

from harness.integration.groups import commit, member, produce, topic
from harness.integration.waiting import eventually
from harness.integration.world import World
from harness.servers.kafka import KafkaCluster
from sluice.api.base import API_VERSION
from sluice.browse import listings
from sluice.browse.listings_sources import ListingSources
from sluice.browse.session import BrowseError, KafkaSession
from sluice.browse.user_secret_access import KafkaAction, KafkaNeed, open_session
from sluice.cli.main import app
from sluice.kafka.settings import ConnectionSettings
from sluice.plan.kafka_types import TopicPartition

THEN_MS = 1_357_002_000_000


def allow(resource: str, name: str, *operations: str) -> dict[str, Any]:
    return {"resource": resource, "name": name, "pattern": "Prefixed", "operations": list(operations)}


@asynccontextmanager
async def session_with(here: World, *acls: dict[str, Any]) -> AsyncIterator[KafkaSession]:
    await here.settle(await here.apply("User", "viewer", {"userName": here.namespace, "acls": list(acls)}))
    need = KafkaNeed(KafkaAction.DESCRIBE)
    async with open_session(here.kube, here.namespace, here.cluster, need, "viewer") as session:
        yield session


async def test_topics_and_groups_are_listed_with_or_without_an_object(here: World, guarded: KafkaCluster) -> None:
    own = here.namespace
    orders, bare, letters = f"{own}.orders", f"{own}.bare", f"{own}.letters"
    await here.settle(await here.apply("Topic", "orders", {"topicName": orders, "partitions": 2, "replicas": 1}))
    await here.apply("Topic", "late", {"topicName": f"{own}.late"})
    await topic(here, bare, 1)
    await topic(here, letters, 1)
    await asyncio.to_thread(produce, guarded, orders, 30, THEN_MS)
    await asyncio.to_thread(produce, guarded, letters, 2, THEN_MS)
    await asyncio.to_thread(produce, guarded, bare, 4, THEN_MS, **{"transactional.id": own})
    await commit(here, f"{own}.billing", {TopicPartition(orders, 0): 10})
    await commit(here, f"{own}.done", {TopicPartition(bare, 0): 4})
    spec = {"groupId": f"{own}.billing", "topics": [orders], "deadLetters": {"topic": letters}}
    await here.apply("ConsumerGroup", "billing", spec)

    async def has_marker() -> bool:
        return list((await here.admin.latest_offsets([TopicPartition(bare, 0)])).values()) == [5]

    await eventually(has_marker)
    permissions = allow("Topic", f"{own}.", "Read", "DescribeConfigs"), allow("Group", f"{own}.", "Describe")
    async with session_with(here, *permissions, {"resource": "Cluster", "operations": ["Describe"]}) as session:
        where = here.kube, session, own, here.cluster
        topics = {row.name: row for row in (await listings.list_topics(*where)).topics}
        assert {name: (row.offsets, row.in_kafka, row.object is not None) for name, row in topics.items()} == {
            orders: (30, True, True),
            bare: (5, True, False),
            letters: (2, True, False),
            f"{own}.late": (None, False, True),
        }
        assert topics[orders].bytes

        groups = {row.name: row.as_json() for row in (await listings.list_groups(*where)).groups}
        billing, done = groups[f"{own}.billing"], groups[f"{own}.done"]
        assert (billing["lag"], billing["deadLetters"]["waiting"], billing["object"]["name"]) == (20, 2, "billing")
        assert (done["lag"], done["object"]) == (0, None), "only a commit marker follows"

        details = await listings.describe_topic(*where, bare)
        assert details.complete, details.notes
        assert [(one.name, one.value) for one in details.settings or () if one.own] == [("retention.ms", "-1")]
        assert [group.name for group in details.groups] == [f"{own}.done"]
        assert [(one.read, one.write) for one in details.access if one.user == f"{own}/viewer"] == [(("*",), ())]
        with pytest.raises(BrowseError, match="Kafka has no such topic"):
            await listings.describe_topic(*where, f"{own}.nope")
        with pytest.raises(BrowseError, match="Kafka has no such group"):
            await listings.describe_group(ListingSources(*where), f"{own}.nope", None)


async def test_data_that_permissions_hide_is_shown_as_unknown_instead_of_missing(
    here: World, guarded: KafkaCluster
) -> None:
    own = here.namespace
    await topic(here, f"{own}.open", 1)
    await here.settle(await here.apply("Topic", "closed", {"topicName": f"{own}.closed", "replicas": 1}))
    await here.apply("ConsumerGroup", "billing", {"groupId": own, "topics": [f"{own}.open"]})
    async with session_with(here, allow("Topic", f"{own}.open", "Describe")) as session:
        where = here.kube, session, own, here.cluster
        topics = await listings.list_topics(*where)
        assert [(row.in_kafka, row.offsets, row.bytes) for row in topics.topics] == [
            (None, None, None),
            (True, 0, None),
        ]
        assert not topics.complete
        assert any(
            f"User {own}/viewer is missing the permission Describe on topic {own}.closed," in note
            for note in topics.notes
        )

        details = await listings.describe_topic(*where, f"{own}.open")
        assert (details.settings, [group.lag for group in details.groups]) == (None, [None])
        with pytest.raises(BrowseError, match="is missing the permission"):
            await listings.describe_group(ListingSources(*where), own, None)


async def test_the_lag_is_unknown_to_a_user_without_permission_to_read_the_topic(
    here: World, guarded: KafkaCluster
) -> None:
    own = here.namespace
    await topic(here, own, 1)
    await asyncio.to_thread(produce, guarded, own, 4, THEN_MS, **{"transactional.id": own})
    await commit(here, own, {TopicPartition(own, 0): 4})
    await here.apply("ConsumerGroup", "new", {"groupId": f"{own}.new", "topics": [own]})

    async def has_marker() -> bool:
        return list((await here.admin.latest_offsets([TopicPartition(own, 0)])).values()) == [5]

    await eventually(has_marker)
    async with session_with(here, allow("Topic", own, "Describe"), allow("Group", own, "Describe")) as session:
        where = here.kube, session, own, here.cluster
        listing = await listings.list_groups(*where)
        assert [(row.state, row.lag, row.known_lag) for row in listing.groups] == [
            ("Empty", None, 0),
            ("Dead", None, 0),
        ]
        assert not listing.complete
        assert any(f"is missing the permission Read on topic {own}," in note for note in listing.notes)

        body = await here.kube.get(API_VERSION, "ConsumerGroup", own, "new")
        report = (await listings.describe_group(ListingSources(*where), f"{own}.new", body)).lag_report
        assert report is not None
        assert [(part.committed, part.end, part.records) for part in report.partitions] == [(None, 5, None)]


async def run_command(here: World, *words: str) -> tuple[int | None, str, str]:
    program = Path(sys.executable).with_name("sluice")
    environment = {**os.environ, "KUBECONFIG": str(here.kubeconfig)}
    pipe = asyncio.subprocess.PIPE
    process = await asyncio.create_subprocess_exec(
        program, *words, "-n", here.namespace, stdout=pipe, stderr=pipe, env=environment
    )
    out, err = await process.communicate()
    return process.returncode, out.decode(), err.decode()


async def test_listings_combine_what_several_users_may_see(here: World, guarded: KafkaCluster) -> None:
    own = here.namespace
    orders, parcels, billing, split = (f"{own}.{name}" for name in ("nc-orders", "ship-out", "nc-billing", "nc-split"))
    for name in (orders, parcels):
        await topic(here, name, 1)
        await asyncio.to_thread(produce, guarded, name, 30, THEN_MS)
    await commit(here, billing, {TopicPartition(orders, 0): 27})
    await commit(here, split, {TopicPartition(parcels, 0): 5})
    await here.apply("ConsumerGroup", "split", {"groupId": split, "topics": [parcels]})
    permissions = {
        "app": [allow(kind, f"{own}.nc-", "Read") for kind in ("Topic", "Group")],
        "shipping": [allow(kind, f"{own}.ship-", "Read") for kind in ("Topic", "Group")]
        + [allow("Topic", f"{own}.x", "Read"), {"resource": "Cluster", "operations": ["Describe"]}],
    }
    for name, acls in permissions.items():
        await here.settle(await here.apply("User", name, {"userName": f"{own}-{name}", "acls": acls}))

    async with open_session(here.kube, own, here.cluster, KafkaNeed(KafkaAction.DESCRIBE), None) as session:
        where = here.kube, session, own, here.cluster
        assert session.identity == f"User {own}/shipping", "it sees most, and nothing of nc-billing"
        topics = await listings.list_topics(*where)
        assert [(row.name, row.offsets, bool(row.bytes)) for row in topics.topics] == [
            (orders, 30, True),
            (parcels, 30, True),
        ]
        assert topics.seen_by == f"Users {own}/app, {own}/shipping"
        groups = await listings.list_groups(*where)
        assert [row.lag for row in groups.groups if row.name in (billing, split)] == [3, None]
        assert any(f"Describe on both group {split} and topic {parcels}" in note for note in groups.notes)
        details = await listings.describe_topic(*where, orders)
        assert [(row.name, row.lag) for row in details.groups] == [(billing, 3)]
        report = (await listings.describe_group_by_id(*where, billing)).lag_report
        assert report is not None
        assert (report.records, report.partitions[0].seconds is None) == (3, False)

    code, out, err = await run_command(here, "topic", "timeline", orders)
    assert (code, billing in out, "note:" in err) == (0, True, False), err
    for words in (("group", "show", billing), ("topic", "tail", orders)):
        code, _, err = await run_command(here, *words, "--user", "shipping")
        assert (code, f"User {own}/app has that permission" in err, "AUTHORIZATION" in err) == (1, True, False), err


async def test_topic_objects_are_still_listed_when_kafka_is_unreachable(here: World, guarded: KafkaCluster) -> None:
    await here.apply("Topic", "orders", {})
    settings = ConnectionSettings(bootstrap_servers=(guarded.bootstrap_of("TLS"),))
    session = KafkaSession(settings, "User shop/app")
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr("sluice.kafka.admin.requests.BOOTSTRAP_SECONDS", 0.5)
        try:
            topics = await listings.list_topics(here.kube, session, here.namespace, here.cluster)
        finally:
            await session.close()
    assert ([row.name for row in topics.topics], topics.seen_by, topics.complete) == (["orders"], None, False)


async def test_a_credentials_file_can_be_used_to_show_a_group_whose_clients_have_unusual_names(
    here: World, guarded: KafkaCluster, tmp_path: Path
) -> None:
    name, group = f"{here.namespace}.orders", f"{here.namespace}/Billing\x1b[2J"
    await topic(here, name, 1)
    await asyncio.to_thread(produce, guarded, name, 30, THEN_MS)
    await commit(here, group, {TopicPartition(name, 0): 12})
    config = tmp_path / "client.json"
    config.write_text(json.dumps({"bootstrap.servers": guarded.bootstrap}))

    def show() -> list[Any]:
        with member(guarded, group, name, **{"client.id": "app\x1b[31m"}):
            lines = (["group", "show", group], ["group", "show", group, "-o", "json"], ["topic", "show", name])
            return [CliRunner().invoke(app, [*words, "--config", str(config)]) for words in lines]

    text, data, of_topic = await asyncio.to_thread(show)
    assert [result.exit_code for result in (text, data, of_topic)] == [0, 0, 0]
    assert "Stable, 1 member" in text.stdout
    assert r"app\u001b[31m" in text.stdout
    assert r"Billing\u001b[2J" in of_topic.stdout
    assert json.loads(data.stdout)["lagReport"]["records"] == 18
