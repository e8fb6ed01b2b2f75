"""Admission of RetentionHolds: who may hold and release is for RBAC to say, and who did is recorded."""

import json
from typing import Any

import kopf
import pytest

from sluice.handlers.holds import authorize_hold
from sluice.plan.hold.release import RELEASED_BY
from tests.unit.handlers.access_reviews import AccessReviews

SPEC = {"clusterRef": {"name": "main"}, "topics": ["orders"], "reason": "case 4711"}


def hold(spec: Any = None, **annotations: str) -> dict[str, Any]:
    named = {f"sluice.dev/{name.replace('_', '-')}": text for name, text in annotations.items()}
    metadata = {"namespace": "legal", "name": "case", "annotations": named}
    return {"kind": "RetentionHold", "metadata": metadata, "spec": {**SPEC, **(spec or {})}}


async def admitted(rbac: AccessReviews, body: Any, old: Any, user: str = "ann") -> dict[str, str | None]:
    """What admission makes of the annotations."""
    patch: dict[str, Any] = {}
    client: Any = rbac
    await authorize_hold(client, body, old, {"username": user}, patch)
    found: dict[str, str | None] = patch.get("metadata", {}).get("annotations", {})
    return found


async def refused(rbac: AccessReviews, body: Any, old: Any) -> str:
    with pytest.raises(kopf.AdmissionError) as error:
        await admitted(rbac, body, old)
    return str(error.value)


async def test_only_who_has_the_verb_may_hold() -> None:
    assert await admitted(AccessReviews(("ann", "hold")), hold(), None) == {}
    assert "verb hold on retentionholds" in await refused(AccessReviews(("ann", "create")), hold(), None)


async def test_a_release_is_recorded_with_its_reason_and_by_nobody_else() -> None:
    rbac = AccessReviews(("ann", "release"))
    found = await admitted(rbac, hold(release="closed"), hold())
    record = json.loads(str(found[RELEASED_BY]))
    assert (record["user"], record["reason"]) == ("ann", "closed")
    assert "verb release on retentionholds" in await refused(
        AccessReviews(("ann", "hold")), hold(release="closed"), hold()
    )
    assert "needs a reason" in await refused(rbac, hold(release=" "), hold())


async def test_a_record_can_neither_be_forged_nor_removed() -> None:
    record = json.dumps({"user": "ann", "reason": "closed", "at": "2026"})
    assert await admitted(AccessReviews(), hold(released_by=record), hold()) == {RELEASED_BY: None}
    assert await admitted(AccessReviews(), hold(), hold(released_by=record)) == {RELEASED_BY: record}


async def test_a_hold_from_a_backup_holds_again_though_it_was_released() -> None:
    record = json.dumps({"user": "ann", "reason": "closed", "at": "2026"})
    rbac = AccessReviews(("ann", "hold"))
    assert await admitted(rbac, hold(release="closed", released_by=record), None) == {RELEASED_BY: None}


@pytest.mark.parametrize(
    ("spec", "sentence"),
    [
        ({"until": "2020-01-01"}, "spec.until 2020-01-01 is in the past"),
        ({"topics": ["sluice-replay-audit"]}, "topic sluice-replay-audit can't be held"),
    ],
)
async def test_what_nobody_can_hold_is_refused_at_once(spec: dict[str, Any], sentence: str) -> None:
    assert sentence in await refused(AccessReviews(("ann", "hold")), hold(spec), None)
