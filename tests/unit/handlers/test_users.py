"""Who asked for a rotation or a revocation is recorded by admission, and by nobody else."""

from typing import Any
from unittest.mock import AsyncMock

import kopf
import pytest

from sluice.handlers.users import check_password_secret, check_restarts, record_key_requesters

REVOKE, BY = "sluice.dev/revoke", "sluice.dev/revoked-by"


def patched(now: dict[str, str], before: dict[str, str]) -> dict[str, Any]:
    patch: dict[str, Any] = {}
    record_key_requesters({"metadata": {"annotations": now}}, {"metadata": {"annotations": before}}, "ann", patch)
    return dict(patch.get("metadata", {}).get("annotations", {}))


def test_whoever_sets_a_new_value_is_recorded_whatever_they_claim() -> None:
    assert patched({REVOKE: "2", BY: "bob"}, {REVOKE: "1", BY: "bob"}) == {BY: "ann"}


def test_the_record_cannot_be_changed_or_made_up() -> None:
    assert patched({REVOKE: "1", BY: "cem"}, {REVOKE: "1", BY: "bob"}) == {BY: "bob"}
    assert patched({BY: "cem"}, {}) == {BY: None}


class AccessReviews:
    """Ann may patch the Deployment ``mine``, read the Secret ``mine``, and nothing else."""

    async def create(self, body: dict[str, Any]) -> dict[str, Any]:
        asked = body["spec"]["resourceAttributes"]
        mine = {"verb": "patch", "group": "apps", "resource": "deployments", "namespace": "ns", "name": "mine"}
        secret = mine | {"verb": "get", "group": "", "resource": "secrets"}
        return {"status": {"allowed": asked in (mine, secret)}}


def user(*workloads: str, annotations: dict[str, str] | None = None, **spec: Any) -> dict[str, Any]:
    metadata = {"namespace": "ns", "annotations": annotations or {}}
    return {"metadata": metadata, "spec": {"restartOnRotation": list(workloads), **spec}}


async def admitted(body: dict[str, Any], old: dict[str, Any] | None) -> dict[str, Any]:
    rbac: Any = AccessReviews()
    patch: dict[str, Any] = {}
    await check_restarts(rbac, body, old, {"username": "ann"}, patch)
    return dict(patch.get("metadata", {}).get("annotations", {}))


MINE, THEIRS, KEPT = "Deployment/mine", "StatefulSet/mine", "sluice.dev/not-restarted"


@pytest.mark.parametrize(
    ("body", "old"),
    [
        (user(THEIRS), None),
        (user(MINE, THEIRS), user(MINE)),
        (user(THEIRS, annotations={"sluice.dev/rotate": "1"}), user(THEIRS)),
        (user(THEIRS, keys={"passwordLifetime": "10m"}), user(THEIRS)),
        (user(THEIRS, authentication="TLS"), user(THEIRS, authentication="SCRAM-SHA-512")),
        (user(THEIRS), user(THEIRS, restartWindows=[{}])),
    ],
)
async def test_no_change_of_a_user_restarts_what_its_author_may_not(body: Any, old: Any) -> None:
    with pytest.raises(kopf.AdmissionError, match=f"ann may not patch {THEIRS} in"):
        await admitted(body, old)


@pytest.mark.parametrize("body", [user(THEIRS, MINE), user(THEIRS, acls=[{}], quotas={}), user()])
async def test_permissions_and_own_workloads_can_be_changed_beside_those_of_others(body: Any) -> None:
    assert await admitted(body, user(THEIRS)) == {}


async def test_anybody_may_revoke_and_restarts_only_what_they_may() -> None:
    assert await admitted(user(MINE, THEIRS, annotations={REVOKE: "1"}), user(MINE, THEIRS)) == {KEPT: THEIRS}
    revoked = user(THEIRS, annotations={REVOKE: "1", KEPT: THEIRS})
    assert await admitted(user(THEIRS, annotations={REVOKE: "1"}), revoked) == {KEPT: THEIRS}


async def test_a_revocation_passes_and_restarts_nothing_while_permissions_cannot_be_checked() -> None:
    kube = AsyncMock(create=AsyncMock(side_effect=TimeoutError))
    patch: dict[str, Any] = {}
    warnings = await check_restarts(kube, user(MINE, annotations={REVOKE: "1"}), user(MINE), {"username": "ann"}, patch)
    assert patch["metadata"]["annotations"] == {KEPT: MINE}
    assert "couldn't check whether ann may" in warnings[0]


def bringing(name: str, **spec: Any) -> dict[str, Any]:
    return user(passwordSecretRef={"name": name, "key": "password"}, **spec)


@pytest.mark.parametrize(
    ("body", "old"),
    [
        (bringing("theirs"), None),
        (bringing("theirs"), bringing("mine")),
        (bringing("theirs", secretName="mine"), bringing("theirs")),
        (bringing("theirs", clusterRef={"name": "demo"}), bringing("theirs", clusterRef={"name": "dmeo"})),
    ],
)
async def test_nobody_gets_a_copy_of_a_secret_that_they_may_not_read(body: Any, old: Any) -> None:
    with pytest.raises(kopf.AdmissionError, match="ann may not read Secret theirs in namespace ns"):
        await check_password_secret(AccessReviews(), body, old, {"username": "ann"})


@pytest.mark.parametrize(
    ("body", "old"),
    [(bringing("mine"), None), (bringing("theirs", acls=[{}]), bringing("theirs")), (user(), bringing("theirs"))],
)
async def test_other_changes_need_no_right_to_read_the_password(body: Any, old: Any) -> None:
    assert await check_password_secret(AccessReviews(), body, old, {"username": "ann"}) is None
