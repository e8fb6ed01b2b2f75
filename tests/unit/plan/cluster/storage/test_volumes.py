"""Sizes of volumes."""

from typing import Any

import pytest

from sluice.plan.cluster.storage.volumes import (
    GrowVolume,
    KeepVolume,
    RefuseResize,
    explain_pending_resize,
    plan_resize,
    quantity_bytes,
)
from sluice.plan.text import format_bytes


@pytest.mark.parametrize(
    ("text", "size"),
    [
        ("1Gi", 2**30),
        ("1.5Gi", 3 * 2**29),
        ("500M", 500_000_000),
        ("1024", 1024),
        ("1Ti", 2**40),
        ("2e9", 2 * 10**9),
        ("1500m", 1),
    ],
)
def test_quantities(text: str, size: int) -> None:
    assert quantity_bytes(text) == size


@pytest.mark.parametrize("text", ["", "big", "1XB", "-1Gi"])
def test_what_is_no_quantity_is_an_error(text: str) -> None:
    with pytest.raises(ValueError, match="isn't a quantity"):
        quantity_bytes(text)


@pytest.mark.parametrize("capacity", [None, "2Gi", "3Gi"])
def test_volumes_grow_and_never_shrink(capacity: str | None) -> None:
    assert plan_resize(claim(capacity), "2048Mi") == KeepVolume()
    assert plan_resize(claim(capacity), "4Gi") == GrowVolume("4Gi")
    refused = plan_resize(claim(capacity), "1Gi")
    assert isinstance(refused, RefuseResize)
    assert "data-a has a size of 2Gi" in refused.message
    assert "set storage.size back to 2Gi" in refused.message


@pytest.mark.parametrize("capacity", ["1Gi", "2Gi"])
def test_a_claim_that_somebody_else_has_grown_keeps_its_size_until_the_spec_asks_for_more(capacity: str) -> None:
    grown = claim(capacity, sized_by="pvc-autoresizer")
    assert plan_resize(grown, "1Gi") == plan_resize(grown, "1500Mi") == KeepVolume()
    assert explain_pending_resize(grown, "1Gi") is None
    assert plan_resize(grown, "3Gi") == GrowVolume("3Gi")


def test_what_a_volume_could_not_get_can_be_taken_back() -> None:
    stuck = claim("1Gi", ("ControllerResizeError", "no quota left"))
    assert plan_resize(stuck, "1Gi") == KeepVolume()
    assert explain_pending_resize(stuck, "1Gi") is None
    assert plan_resize(stuck, "1500Mi") == GrowVolume("1500Mi")
    refused = plan_resize(stuck, "500Mi")
    assert isinstance(refused, RefuseResize)
    assert "set storage.size back to 1Gi" in refused.message


@pytest.mark.parametrize(
    ("size", "text"),
    [(0, "0"), (1023, "1023"), (10 * 2**30, "10Gi"), (int(9.83 * 2**30), "9.8Gi"), (1500 * 2**40, "1500Ti")],
)
def test_sizes_are_written_as_people_read_them(size: int, text: str) -> None:
    assert format_bytes(size) == text


def claim(capacity: str | None, *conditions: tuple[str, str], sized_by: str = "sluice") -> dict[str, Any]:
    fields = {"f:spec": {"f:resources": {"f:requests": {"f:storage": {}}}}}
    status = {"conditions": [{"type": type_, "status": "True", "message": message} for type_, message in conditions]}
    return {
        "metadata": {"name": "data-a", "managedFields": [{"manager": sized_by, "fieldsV1": fields}]},
        "spec": {"resources": {"requests": {"storage": "2Gi"}}},
        "status": status | ({"capacity": {"storage": capacity}} if capacity else {}),
    }


@pytest.mark.parametrize(
    ("conditions", "why"),
    [
        ((), "the storage driver hasn't started to resize it"),
        ((("Resizing", ""),), "the storage driver is resizing it"),
        ((("Resizing", ""), ("FileSystemResizePending", "")), "waiting for the Kubernetes node to expand"),
        (
            (("Resizing", ""), ("ControllerResizeError", "no quota left")),
            "the storage driver reports an error: no quota left",
        ),
    ],
)
def test_a_volume_that_grows_says_what_it_waits_for(conditions: tuple[tuple[str, str], ...], why: str) -> None:
    told = explain_pending_resize(claim("1Gi", *conditions), "2Gi")
    assert told is not None
    assert told.startswith(f"data-a from 1Gi to 2Gi ({why}")


def test_a_volume_that_has_what_it_asks_for_or_is_not_there_yet_grows_not() -> None:
    assert explain_pending_resize(claim("2Gi"), "2Gi") is None
    assert explain_pending_resize(claim(None), "2Gi") is None
