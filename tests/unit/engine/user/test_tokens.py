"""A User loses the subjects of tokens that it may no longer have, and a revocation ends the tokens issued so far."""

from datetime import timedelta
from types import SimpleNamespace
from unittest.mock import AsyncMock

import pytest

from harness.simulated_engine.world import CLUSTER, World
from sluice.api.reasons import Reason
from sluice.engine.runtime.errors import ChangedError
from sluice.engine.user import tokens
from sluice.plan.user.tokens import state_in, subject_owner_acl
from tests.unit.engine.user.edits import edit_unseen, edit_user, note_reads, pause_user, read_access
from tests.unit.engine.user.users import (
    SCRAM,
    START,
    USER_KEY,
    annotate_and_reconcile,
    annotate_user,
    apply_user,
    list_valid_logins,
    make_external_world,
    make_login_world,
    put_external_cluster,
    put_own_cluster,
    reconcile_user,
)

APP, NEXT = (f"kubernetes/system:serviceaccount:ns:{name}" for name in ("app", "next"))
CUTOFF = int(START.timestamp()) + 1


def put_cluster(world: World, *subjects: str, issuer: str = "company") -> None:
    """Listeners for passwords, for ServiceAccounts, and for an issuer that gives these subjects to the namespace."""
    oidc = {"issuer": f"https://{issuer}.example.com", "audience": "kafka"}
    if subjects:
        oidc["namespaces"] = [{"namespace": "ns", "subjects": list(subjects)}]
    listeners = [
        {"name": "scram", "port": 9093, "authentication": SCRAM},
        {"name": "pods", "port": 9094, "authentication": "ServiceAccount"},
        {"name": issuer, "port": 9095, "authentication": "OIDC", "oidc": oidc},
    ]
    put_own_cluster(world, keys={}, listeners=listeners)
    served = [{"name": listener["name"], "bootstrapServers": "kafka:1"} for listener in listeners]
    world.merge(CLUSTER, {"status": {"listeners": served}})


@pytest.fixture
async def world(monkeypatch) -> World:
    """The User logs in as the ServiceAccount ``app``. ``world.sleep`` records the waits for a cutoff."""
    world = make_login_world()
    world.sleep = AsyncMock()
    monkeypatch.setattr(tokens, "asyncio", SimpleNamespace(sleep=world.sleep))
    put_cluster(world, "export")
    await apply_user(world, "ServiceAccount", serviceAccountName="app")
    return world


def list_subjects(world: World) -> set[str]:
    return {acl.name for acl in world.acls if acl.principal == "Token:billing"}


def list_cutoffs(world: World, subject: str = APP) -> list[int]:
    return list(state_in(subject, world.acls).cutoffs)


async def test_an_applied_user_keeps_its_subject_without_being_read_or_written(world):
    reads, before = note_reads(world), read_access(world)
    world.kubernetes.journal.clear()
    await reconcile_user(world)
    assert (list_subjects(world), read_access(world), world.writes, "User" in reads) == ({APP}, before, [], False)


async def test_another_service_account_replaces_the_previous_one_after_the_user_has_been_read_again(world):
    edit_user(world, serviceAccountName="next")
    edit_unseen(world)
    assert isinstance(await world.try_reconcile(USER_KEY), ChangedError)
    assert list_subjects(world) == {APP}
    await reconcile_user(world)
    assert (list_subjects(world), list_cutoffs(world)) == ({NEXT}, [0])


async def test_the_subject_and_its_status_end_first_when_the_user_changes_to_a_password(world):
    edit_user(world, authentication=SCRAM, serviceAccountName=None)
    world.kafka.refuses["AlterUserScramCredentials"] = "CLUSTER_AUTHORIZATION_FAILED"
    await world.reconcile(USER_KEY)
    assert (list_subjects(world), "tokens" in world.status(USER_KEY)) == (set(), False)


async def test_a_user_that_asks_for_the_subject_of_another_one_loses_its_own_and_gets_no_new_acl(world):
    await world.settle(world.put("User", "other", {"authentication": "ServiceAccount", "serviceAccountName": "next"}))
    edit_user(world, serviceAccountName="next", acls=[{"resource": "Topic", "name": "new", "operations": ["Read"]}])
    assert (await world.try_reconcile(USER_KEY)).reason is Reason.CONFLICT
    assert (list_subjects(world), "tokens" in world.status(USER_KEY)) == (set(), False)
    assert "new" not in {acl.name for acl in world.acls}


async def test_clients_keep_their_access_while_the_clusters_status_is_lost(world):
    world.merge(CLUSTER, {"status": {"logins": None}})
    world.put("User", "new", {})
    results = await world.reconcile(USER_KEY, USER_KEY._replace(name="new"))
    assert results[USER_KEY].reason is Reason.CLUSTER_NOT_READY
    assert (list_subjects(world), "tokens" in world.status(USER_KEY)) == ({APP}, True)


async def test_a_user_does_not_move_to_another_issuer_without_naming_its_listener(world):
    await apply_user(world, "OIDC", subject="export")
    before = list_subjects(world)
    put_cluster(world, "export", issuer="partner")
    assert (await world.try_reconcile(USER_KEY)).reason is Reason.INVALID_SPEC
    assert list_subjects(world) == before


async def test_a_user_keeps_the_issuer_of_its_secret_when_a_second_one_is_added(world):
    await apply_user(world, "OIDC", subject="export")
    before, listeners = list_subjects(world), world.get(CLUSTER)["spec"]["listeners"]
    partner = {**listeners[-1], "name": "partner", "port": 9096}
    partner["oidc"] = partner["oidc"] | {"issuer": "https://partner.example.com"}
    served = [{"name": "partner", "bootstrapServers": "kafka:1"}, *world.status(CLUSTER)["listeners"]]
    world.merge(CLUSTER, {"spec": {"listeners": [partner, *listeners]}, "status": {"listeners": served}})
    await reconcile_user(world)
    assert list_subjects(world) == before


async def test_a_paused_user_loses_a_subject_that_its_namespace_may_no_longer_use(world):
    await apply_user(world, "OIDC", subject="export")
    pause_user(world)
    put_cluster(world, "another")
    await reconcile_user(world)
    assert (list_subjects(world), "tokens" in world.status(USER_KEY), world.reasons) == (
        set(),
        False,
        ["OutsideTenant"],
    )


@pytest.mark.parametrize("is_paused", [False, True])
async def test_a_request_revokes_the_tokens_once_and_waits_until_new_ones_count(world, is_paused):
    if is_paused:
        pause_user(world)
    await annotate_and_reconcile(world, "revoke", milliseconds=250)
    assert (list_cutoffs(world), list_subjects(world)) == ([CUTOFF], {APP})
    world.sleep.assert_awaited_once_with(0.75)
    await reconcile_user(world, minutes=1)
    assert list_cutoffs(world) == [CUTOFF]


async def test_a_revocation_also_ends_the_tokens_of_the_subject_that_the_user_is_about_to_get(world):
    edit_user(world, serviceAccountName="next")
    await annotate_and_reconcile(world, "revoke")
    assert (list_cutoffs(world), list_cutoffs(world, NEXT)) == ([0, CUTOFF], [CUTOFF])
    assert world.status(USER_KEY)["tokens"]["notBefore"] == "2026-03-02T12:00:01Z"


@pytest.mark.parametrize("is_fulfilled", [False, True])
async def test_without_a_status_the_secret_shows_whether_the_tokens_have_been_revoked(world, is_fulfilled):
    key = world.put("User", "app", {"authentication": "OIDC", "subject": "app"}, namespace="kafka")
    request = {"metadata": {"annotations": {"sluice.dev/revoke": "1"}}}
    await world.settle(key)
    [subject] = (acl.name for acl in world.acls if acl.principal == "Token:app")
    world.merge(key, request)
    if is_fulfilled:
        await world.settle(key)
    world.store({**world.get(key), "status": {}})
    world.now += timedelta(seconds=9)
    await world.settle(key)
    assert list_cutoffs(world, subject) == [CUTOFF if is_fulfilled else CUTOFF + 9]


async def test_a_revocation_replaces_the_login_even_if_the_subject_is_refused(world):
    await world.settle(world.put("User", "other", {"authentication": "ServiceAccount", "serviceAccountName": "next"}))
    edit_user(world, serviceAccountName="next")
    annotate_user(world, "revoke")
    assert (await world.try_reconcile(USER_KEY)).reason is Reason.CONFLICT
    assert list_valid_logins(world, "billing") == {world.status(USER_KEY)["nextLogin"]["name"]}
    assert list_cutoffs(world, NEXT) == [], "the tokens of the other User remain valid"


async def test_no_token_is_revoked_for_a_user_that_has_changed(world):
    edit_unseen(world)
    with pytest.raises(ChangedError):
        await tokens.revoke_tokens(world.context, await world.admin(), world.resource(USER_KEY), [APP], "1")
    assert list_cutoffs(world) == []


@pytest.mark.parametrize(("moved", "wait"), [(0.25, 0.75), (-3600, 1)])
async def test_the_wait_for_the_cutoff_is_shortened_by_slow_requests_and_never_prolonged_by_the_clock(
    world, moved, wait
):
    def move_clock(_):
        world.now += timedelta(seconds=moved)

    world.kafka.after_write = move_clock
    assert (
        await tokens.revoke_tokens(world.context, await world.admin(), world.resource(USER_KEY), [APP], "1") == CUTOFF
    )
    world.sleep.assert_awaited_once_with(wait)
    assert world.status(USER_KEY)["tokensRevoke"] == "1"


async def test_subjects_in_an_external_cluster_are_left_to_the_operator_that_runs_it():
    world = make_external_world()
    put_external_cluster(world)
    await apply_user(world)
    world.add_acls([subject_owner_acl(APP, "billing")])
    await world.settle(USER_KEY, world.put("User", "other", {"authentication": SCRAM}))
    assert list_subjects(world) == {APP}
