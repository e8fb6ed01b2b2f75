"""Two releases that watch the same namespace hear of each other."""

from __future__ import annotations

import dataclasses

import pytest

from sluice.api.objects import Key
from sluice.engine.runtime.other_releases import RELEASE_ANNOTATION, OtherReleases
from sluice.engine.runtime.reconciler import Context
from tests.simulation.kubernetes import ApiServer
from tests.unit.engine.bodies import topic
from tests.unit.engine.world import (
    list_events,
    list_writes,
    make_context,
)

CLUSTER = Key("MessagingCluster", "ns", "demo")


class Release:
    """One release of the operator, which leads."""

    def __init__(self, kubernetes: ApiServer, namespace: str) -> None:
        context = make_context(kubernetes)
        settings = dataclasses.replace(context.settings, namespace=namespace)
        self.context: Context = dataclasses.replace(context, settings=settings)
        self.leads = True
        self.kubernetes = kubernetes
        self.marks = OtherReleases(self.context, lambda: self.leads)

    async def look(self) -> None:
        self.context.index.put(self.kubernetes.get(*CLUSTER))
        await self.marks.look()
        await self.context.events.flush()


@pytest.fixture
def kubernetes() -> ApiServer:
    made = ApiServer()
    made.put({**topic("demo"), "kind": "MessagingCluster", "spec": {"external": {"bootstrapServers": ["k:9092"]}}})
    return made


def warnings(kubernetes: ApiServer) -> list[str]:
    return [event["note"] for event in list_events(kubernetes)]


async def test_the_first_of_two_releases_tells_of_the_second_one(kubernetes: ApiServer) -> None:
    first, second = Release(kubernetes, "a"), Release(kubernetes, "b")
    await first.look()
    await first.look()
    assert warnings(kubernetes) == []
    for _ in range(3):
        await second.look()
        await first.look()
    [warning] = warnings(kubernetes)
    assert "a/sluice-operator and b/sluice-operator" in warning
    assert kubernetes.get(*CLUSTER)["metadata"]["annotations"] == {RELEASE_ANNOTATION: "b/sluice-operator"}
    assert len([one for one in list_writes(kubernetes) if one.verb == "patch"]) == 2, (
        "they don't fight over the mark, too"
    )


async def test_a_release_that_takes_the_place_of_another_one_is_no_trouble(kubernetes: ApiServer) -> None:
    first, second = Release(kubernetes, "a"), Release(kubernetes, "b")
    await first.look()
    first.leads = False
    await second.look()
    await first.look()
    first.leads, second.leads = True, False
    await second.look()
    await first.look()
    assert warnings(kubernetes) == []
