"""Namespaces of a list that are gone, going or closed: they are left out with the reason, until they are back."""

import asyncio
from typing import Any

import pytest

from harness.simulated_engine.world import World, until
from harness.simulation.kubernetes import ApiServer
from sluice.engine.runtime import watched_namespaces
from sluice.engine.runtime.settings import Settings
from sluice.engine.runtime.watched_namespaces import NoNamespaceError, drop_absent_namespaces, watch_for_return
from sluice.kube.namespaces import find_namespace_problem
from tests.unit.engine.bodies import namespace
from tests.unit.engine.runtime.listing_faults import ListingFaults

SETTINGS = Settings(namespace="sluice", identity="one", watch_namespaces=("a", "b"))
GOING = {"deletionTimestamp": "2026-11-25T00:00:00Z"}


@pytest.fixture
def kubernetes(world: World) -> ApiServer:
    """The API server, with both namespaces."""
    for name in ("a", "b"):
        world.kubernetes.put(namespace(name))
    return world.kubernetes


def remove(kubernetes: ApiServer, faults: ListingFaults, name: str) -> None:
    kubernetes.delete("Namespace", "", name)
    faults.closed.add(name)


async def test_what_is_there_is_kept_and_what_is_gone_is_left_out(kubernetes: ApiServer, faults: ListingFaults) -> None:
    assert await drop_absent_namespaces(SETTINGS, kubernetes.client()) == SETTINGS
    remove(kubernetes, faults, "b")
    left = await drop_absent_namespaces(SETTINGS, kubernetes.client())
    assert (left.watch_namespaces, left.left_out) == (("a",), ("b",))


async def test_an_empty_list_is_never_made_of_one_that_names_namespaces(
    kubernetes: ApiServer, faults: ListingFaults
) -> None:
    """It would mean all of them."""
    remove(kubernetes, faults, "a")
    faults.closed.add("b")
    with pytest.raises(NoNamespaceError, match="a: it doesn't exist; b: the operator has no permissions in it"):
        await drop_absent_namespaces(SETTINGS, kubernetes.client())


async def test_who_gets_no_answer_leaves_nothing_out(kubernetes: ApiServer, faults: ListingFaults) -> None:
    faults.unanswered = 2
    assert await drop_absent_namespaces(SETTINGS, kubernetes.client()) == SETTINGS


@pytest.mark.parametrize(
    ("meta", "closed", "why"),
    [
        ({}, True, "`helm upgrade` creates the operator's Role there"),
        (GOING, True, "is being deleted, and the operator's Role in it has already been removed"),
        (GOING, False, None),  # there is work to do in it
    ],
)
async def test_a_namespace_that_exists_is_left_out_only_if_the_operator_may_see_nothing_in_it(
    kubernetes: ApiServer, faults: ListingFaults, meta: dict[str, Any], closed: bool, why: str | None
) -> None:
    kubernetes.runs_controllers = False
    kubernetes.merge("Namespace", "", "b", {"metadata": meta})
    if closed:
        faults.closed |= {"b"}
    found = await find_namespace_problem(kubernetes.client(), "b")
    assert (found is None) == (why is None)
    if found is not None:
        assert why in found.why
        assert not found.gone


async def test_the_return_of_a_namespace_is_told(
    kubernetes: ApiServer, faults: ListingFaults, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(watched_namespaces, "_PAUSE", 0.0)
    faults.closed.add("b")
    back: list[bool] = []
    task = asyncio.create_task(watch_for_return(kubernetes.client(), ["b"], lambda: back.append(True)))
    try:
        await asyncio.sleep(0.01)
        assert not back
        faults.unanswered = 1
        faults.closed.clear()
        await until(lambda: bool(back))
    finally:
        task.cancel()
