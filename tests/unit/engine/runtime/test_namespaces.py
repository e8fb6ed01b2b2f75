"""Namespaces of a list that are gone, going or closed: they are left out with the reason, until they are back."""

from __future__ import annotations

import asyncio
from typing import Any

import pytest

from sluice.engine.runtime import namespaces
from sluice.engine.runtime.namespaces import NoNamespaceError, watch_for_return, without_absent
from sluice.engine.runtime.settings import Settings
from sluice.kube.namespaces import absence
from tests.unit.engine.engine_fakes import FakeKube, namespace, until

SETTINGS = Settings(namespace="sluice", identity="one", watch_namespaces=("a", "b"))
GOING = {"deletionTimestamp": "2026-11-25T00:00:00Z"}


@pytest.fixture
def kube() -> Any:
    """An API server that has both namespaces."""
    found = FakeKube()
    for name in ("a", "b"):
        found.put(namespace(name))
    return found


def remove(kube: FakeKube, name: str) -> None:
    kube.objects = {key: body for key, body in kube.objects.items() if key.name != name}
    kube.closed.add(name)


async def test_what_is_there_is_kept_and_what_is_gone_is_left_out(kube: Any) -> None:
    assert await without_absent(SETTINGS, kube) == SETTINGS
    remove(kube, "b")
    left = await without_absent(SETTINGS, kube)
    assert (left.watch_namespaces, left.left_out) == (("a",), ("b",))


async def test_an_empty_list_is_never_made_of_one_that_names_namespaces(kube: Any) -> None:
    """It would mean all of them."""
    remove(kube, "a")
    kube.closed.add("b")
    with pytest.raises(NoNamespaceError, match="a: it doesn't exist; b: the operator has no rights in it"):
        await without_absent(SETTINGS, kube)


async def test_who_gets_no_answer_leaves_nothing_out(kube: Any) -> None:
    kube.unreachable = 2
    assert await without_absent(SETTINGS, kube) == SETTINGS


@pytest.mark.parametrize(
    ("meta", "closed", "why"),
    [
        ({}, True, "`helm upgrade` creates the operator's Role there"),
        (GOING, True, "is being deleted, and the operator's Role in it is gone already"),
        (GOING, False, None),  # there is work to do in it
    ],
)
async def test_a_namespace_that_exists_is_left_out_only_if_the_operator_may_see_nothing_in_it(
    kube: Any, meta: dict[str, Any], closed: bool, why: str | None
) -> None:
    kube.put(namespace("b", **meta))
    kube.closed |= {"b"} if closed else set()
    found = await absence(kube, "b")
    assert (found is None) == (why is None)
    if found is not None:
        assert why in found.why
        assert not found.gone


async def test_the_return_of_a_namespace_is_told(kube: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(namespaces, "_PAUSE", 0.0)
    kube.closed.add("b")
    back: list[bool] = []
    task = asyncio.create_task(watch_for_return(kube, ["b"], lambda: back.append(True)))
    try:
        await asyncio.sleep(0.01)
        assert not back
        kube.unreachable = 1
        kube.closed.clear()
        await until(lambda: bool(back))
    finally:
        task.cancel()
