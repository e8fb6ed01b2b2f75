"""``kubectl sluice topic restore`` with an operator that runs whenever the command waits."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from datetime import timedelta
from typing import Any

import pytest
import typer
import yaml

from harness.simulated_engine.world import World
from sluice.api.objects import Key
from sluice.cli import kubernetes as cli_kubernetes
from sluice.cli import topic_restore
from tests.unit.engine.window.windows import (
    find_topic_id,
    make_window_world,
    open_window,
    put_topic,
    put_used_topic,
    read_config,
    settle_all,
)

ORDERS = Key("Topic", "ns", "orders")
Output = pytest.CaptureFixture[str]


@pytest.fixture
def world(monkeypatch: pytest.MonkeyPatch) -> World:
    async def admit(_: str, review: Any) -> Any:
        return {"response": {"uid": review["request"]["uid"], "allowed": True}}

    made = make_window_world()
    made.kubernetes.webhooks = admit
    kube = made.kubernetes.client("ann")

    class Api:
        def __getattr__(self, name: str) -> Any:
            return getattr(kube, name)

        async def get(self, *said: Any) -> Any:
            if not made.kafka.unreachable:
                await settle_all(made)
            return await kube.get(*said)

    @asynccontextmanager
    async def kubernetes(_: Any) -> AsyncIterator[Api]:
        yield Api()

    monkeypatch.setattr(cli_kubernetes, "open_kubernetes", kubernetes)
    return made


async def restore(name: str = "orders", output: str | None = None, namespace: str = "ns") -> int:
    try:
        async with cli_kubernetes.open_kubernetes(None) as kube:
            return await topic_restore.restore_topic(kube, name, output, 0, namespace)
    except typer.Exit as ended:
        return ended.exit_code


async def test_the_topic_comes_back_with_its_labels_and_without_the_marks_of_the_previous_object(
    world: World, capsys: Output
) -> None:
    key = await put_used_topic(world)
    marks = {"owner": "shop", "argocd.argoproj.io/tracking-id": "shop:sluice.dev/Topic:ns/orders"}
    labels = {"team": "shop", "app.kubernetes.io/instance": "shop", "applyset.kubernetes.io/part-of": "applyset-1"}
    world.merge(key, {"metadata": {"labels": labels, "annotations": marks}})
    world.delete(key)
    world.now += timedelta(minutes=10)  # the grace period of an object that Argo CD tracks is over
    await settle_all(world)
    assert await restore(output="yaml") == 0
    printed = yaml.safe_load(capsys.readouterr().out)["metadata"]
    assert (printed["labels"], set(printed["annotations"])) == ({"team": "shop"}, {"owner", "sluice.dev/restore"})
    assert not world.exists(key)
    assert await restore() == 0
    output = capsys.readouterr()
    assert "is restored as Topic ns/orders" in output.out
    assert "labels app.kubernetes.io/instance, applyset.kubernetes.io/part-of are left out" in output.err
    assert world.get(key)["metadata"]["labels"] == {"team": "shop"}


async def test_a_topic_that_waits_for_the_name_gets_the_records_and_keeps_its_spec(world: World) -> None:
    await open_window(world)
    previous = find_topic_id(world)
    put_topic(world, config={"max.message.bytes": "5000"})
    assert await restore() == 0
    assert (world.status(ORDERS)["topicId"], read_config(world)["max.message.bytes"]) == (previous, "5000")


async def test_an_object_of_the_same_name_for_another_topic_is_left_alone(world: World, capsys: Output) -> None:
    await open_window(world)
    put_topic(world, topicName="orders-2")
    assert await restore() == 1
    assert "exists, and manages a different topic" in capsys.readouterr().err


async def test_the_owner_of_the_cluster_restores_into_the_previous_namespace(world: World) -> None:
    await open_window(world)
    assert await restore(namespace="kafka") == 0
    assert world.condition(ORDERS) == ("True", "Ready")


@pytest.mark.parametrize(("name", "namespace"), [("order", "ns"), ("orders", "other")])
async def test_what_is_in_no_window_gets_a_sentence(world: World, capsys: Output, name: str, namespace: str) -> None:
    await open_window(world)
    assert await restore(name, namespace=namespace) == 1
    assert f"namespace {namespace} has no topic {name} in a deletion window" in capsys.readouterr().err


async def test_missing_offsets_make_the_command_fail(world: World, capsys: Output) -> None:
    await open_window(world)
    world.kafka.delete_group("billing", "expiry")
    world.kafka.join("billing", "orders")
    assert await restore() == 1
    assert "offsets of group billing have expired" in capsys.readouterr().err


async def test_a_restore_that_is_not_done_in_time_says_so(world: World, capsys: Output) -> None:
    await open_window(world)
    world.kafka.unreachable = True
    assert await restore() == 1
    assert "isn't restored yet" in capsys.readouterr().err
