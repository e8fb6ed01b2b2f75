"""A previous login ends only after its audit entry, and the User is reconciled again when something is due."""

from datetime import timedelta

import pytest

from harness.simulated_engine.world import World, spy_on
from sluice.api.keys import FormerMember, UnusedPeriod
from sluice.api.reasons import Reason
from sluice.engine.user.external_rotation import members_of
from sluice.engine.user.secret import LOGIN_ANNOTATION
from sluice.engine.user.unused_periods import UnusedPeriods
from sluice.plan.kafka_types import AclBinding
from sluice.plan.user.scram import PLACEHOLDER_ITERATIONS
from tests.unit.engine.user.edits import read_access
from tests.unit.engine.user.own_passwords import set_up, with_keys, works
from tests.unit.engine.user.users import (
    ACLS,
    SECRET_KEY,
    SPEC,
    START,
    USER_KEY,
    annotate_and_reconcile,
    annotate_user,
    apply_user,
    join_group,
    list_acl_names,
    list_known_names,
    list_previous_logins,
    put_external_cluster,
    reconcile_user,
    set_password,
)

FORBIDDEN = "CLUSTER_AUTHORIZATION_FAILED"
DENIAL = {"resource": "Topic", "name": "salaries", "operations": ["Read"], "permission": "Deny"}


def name_previous(world: World) -> list[str]:
    return [login["name"] for login in list_previous_logins(world)]


def refuse_audit(world: World) -> None:
    world.kafka.refuses["Produce"] = "TOPIC_AUTHORIZATION_FAILED"


def has_unaudited_act(world: World) -> bool:
    return "unaudited" in world.get(SECRET_KEY)["metadata"]["annotations"][LOGIN_ANNOTATION]


async def find_next_check(world: World) -> float | None:
    return (await world.try_reconcile(USER_KEY)).requeue_after


@with_keys
async def test_a_previous_login_remains_valid_until_the_audit_log_has_its_end(where):
    world = set_up(where)
    first = await apply_user(world, **SPEC, keys={"maxOverlap": "1h"})
    await annotate_and_reconcile(world)
    refuse_audit(world)
    await reconcile_user(world, hours=1)
    assert (works(world, first), name_previous(world)) == (True, [first["username"]])
    assert await find_next_check(world) == (5 if where == "own" else 60)
    world.kafka.refuses.clear()
    await reconcile_user(world)
    assert (works(world, first), name_previous(world), world.facts[-1]) == (False, [], "LoginEnded")


async def test_the_secret_records_a_rotation_until_the_audit_log_has_it():
    world = set_up("own")
    await apply_user(world)
    refuse_audit(world)
    await annotate_and_reconcile(world)
    assert has_unaudited_act(world)
    world.kafka.refuses.clear()
    await reconcile_user(world)
    assert (has_unaudited_act(world), world.facts) == (False, ["LoginRotated"])


@with_keys
async def test_nothing_is_audited_or_asked_while_no_login_is_due(where):
    world = set_up(where)
    await apply_user(world, **SPEC)
    asked = []
    world.kafka.before_request = lambda call: asked.append(getattr(call.request, "principal_filter", None) or call.api)
    assert await find_next_check(world) is None
    assert not {"LoginUse:billing", "ListGroups"} & {*asked}
    await annotate_and_reconcile(world)
    refuse_audit(world)
    assert await find_next_check(world) == (60 if where == "own" else 300)


async def test_of_two_previous_logins_only_the_unused_one_ends():
    world = set_up("own")
    first, second = await apply_user(world), await annotate_and_reconcile(world)
    third = await annotate_and_reconcile(world, value="2")
    world.billing.connected[first["username"], 1] = ["10.0.0.7"]
    await reconcile_user(world, days=1)
    assert [works(world, secret) for secret in (first, second, third)] == [True, False, True]
    assert (name_previous(world), second["username"] in world.kafka.credentials) == ([first["username"]], False)


async def test_the_unused_time_survives_a_brokers_restart_although_the_status_is_written_only_twice_an_hour():
    world = set_up("own")
    first = await apply_user(world, keys={"unusedFor": "30m"})
    await annotate_and_reconcile(world)
    stored = list_previous_logins(world)
    await reconcile_user(world, minutes=25)
    assert list_previous_logins(world) == stored
    world.billing.started = world.now + timedelta(minutes=10)
    await reconcile_user(world, minutes=11)
    assert not works(world, first), "the gap since the last report is 10 minutes, and that since the status is 35"


async def test_a_new_operator_continues_the_unused_time_from_the_status():
    world = set_up("own")
    first = await apply_user(world, keys={"unusedFor": "2h"})
    await annotate_and_reconcile(world)
    await reconcile_user(world, minutes=110)
    world.restart()
    world.billing.started = world.now + timedelta(minutes=5)
    await reconcile_user(world, minutes=10)
    assert not works(world, first)


def test_the_memory_of_unused_time_wins_a_tie_with_the_status_and_ends_with_the_last_previous_login():
    memory = UnusedPeriods(World().context.index, "User")
    known, stored = (UnusedPeriod(since=START - timedelta(hours=hours), checked_at=START) for hours in (1, 2))
    memory.remember(USER_KEY, {"old": known})
    assert memory.recall(USER_KEY, "old", stored) == memory.recall(USER_KEY, "old", None) == known
    for _ in range(2):
        memory.remember(USER_KEY, {})
        assert memory.recall(USER_KEY, "old", stored) == stored


@pytest.mark.parametrize(("lifetime", "days"), [("10d", 10), ("300d", 243)])
async def test_the_next_login_is_due_at_its_lifetime_or_at_the_renewal_of_its_certificate(lifetime, days):
    world = set_up("own")
    await apply_user(world, "TLS", keys={"certificateLifetime": lifetime})
    status = world.resource(USER_KEY).status
    assert ((status.login.rotate_at - world.now).days, (status.certificate_not_after - world.now).days) == (days, 365)
    world.now = status.login.rotate_at - timedelta(seconds=90)
    assert await find_next_check(world) == 90


# External clusters


async def test_a_rotation_waits_while_the_end_of_the_principal_before_can_not_be_audited():
    world = set_up("external")
    first, second = await apply_user(world, **SPEC), await annotate_and_reconcile(world)
    refuse_audit(world)
    assert await annotate_and_reconcile(world, value="2", days=1) == second
    assert (works(world, first), world.status(USER_KEY)["rotate"]) == (True, "1")
    world.kafka.refuses.clear()
    third = await reconcile_user(world)
    assert (list_known_names(world), name_previous(world)) == (
        {second["username"], third["username"]},
        [second["username"]],
    )


async def test_a_principal_past_its_longest_overlap_delays_no_rotation_even_if_it_is_used():
    world = set_up("external")
    await apply_user(world, **SPEC, keys={"maxOverlap": "1h"})
    join_group(world, "billing", "10.0.0.7")
    second = await annotate_and_reconcile(world)
    assert await annotate_and_reconcile(world, value="2", hours=1) != second
    assert "maxOverlap" in world.events[-2][2] + world.events[-1][2]


async def test_a_lost_secret_is_replaced_at_once_and_ends_no_principal():
    world = set_up("external")
    first, second = await apply_user(world, **SPEC), await annotate_and_reconcile(world)
    world.delete(SECRET_KEY)
    third = await reconcile_user(world, days=2)
    assert [works(world, secret) for secret in (first, second, third)] == [True] * 3


async def test_a_secret_without_its_password_is_replaced_although_a_rotation_would_wait():
    world = set_up("external")
    first, second = await apply_user(world, **SPEC), await annotate_and_reconcile(world)
    world.merge(SECRET_KEY, {"data": {"password": None}})
    third = await reconcile_user(world)
    assert third["username"] != second["username"]
    assert [works(world, secret) for secret in (first, second, third)] == [True] * 3


@pytest.mark.parametrize("hours", [1, 24])
async def test_a_read_only_cluster_reports_a_rotation_only_when_it_is_no_longer_postponed(hours):
    world = set_up("external")
    await apply_user(world, **SPEC)
    await annotate_and_reconcile(world)
    put_external_cluster(world, {"readOnly": True})
    annotate_user(world, "rotate", "2")
    world.now += timedelta(hours=hours)
    result = await world.try_reconcile(USER_KEY)
    assert getattr(result, "reason", None) is (Reason.READ_ONLY if hours == 24 else None)


async def test_acls_that_somebody_gives_to_a_half_created_principal_are_removed_but_a_lone_denial_stays():
    world = set_up("external")
    secret = await apply_user(world, **SPEC)
    before = read_access(world)
    set_password(world, "billing~00000001", "unknown", PLACEHOLDER_ITERATIONS)
    world.kafka.add_acl("billing~00000001", "Read", "Topic", "salaries")
    denial = world.kafka.add_acl("billing~00000002", "Read", "Topic", "salaries", permission="Deny")
    world.merge(USER_KEY, {"status": {"nextLogin": {"name": "billing~00000002", "cause": "Rotation"}}})
    assert await reconcile_user(world) == secret
    assert read_access(world) == (before[0] | {denial}, *before[1:])


@pytest.mark.parametrize(
    ("cause", "allows_everybody"), [("adoption", True), ("revocation", True), ("revocation", False)]
)
async def test_denials_outlast_a_replaced_principal_only_after_a_revocation_beside_rules_for_everybody(
    cause, allows_everybody
):
    world = set_up("external")
    spec = {"authentication": "SCRAM-SHA-512", "acls": [*ACLS, DENIAL], "adoptExisting": True}
    key, old = USER_KEY._replace(namespace="kafka"), "billing"
    if allows_everybody:
        world.kafka.add_acl("User:*", "Read", "Topic", "*")
    if cause == "adoption":
        set_password(world, old, "theirs")
        world.kafka.add_acl(old, "Read", "Topic", "salaries", permission="Deny")
    await world.settle(world.put("User", key.name, spec, namespace=key.namespace))
    if cause == "revocation":
        old = world.status(key)["login"]["name"]
        # Without a status, the revocation doesn't begin before the User is applied.
        world.store({**world.get(key), "status": {}})
        await world.settle(world.put("User", key.name, spec, namespace="kafka", annotations={"sluice.dev/revoke": "1"}))
    stays = cause == "revocation" and allows_everybody
    assert (list_acl_names(world, old), old in world.kafka.credentials) == ({"salaries"} if stays else set(), False)
    assert "LoginEnded" not in world.facts


def allow(name: str, resource: str = "Group", pattern: str = "Literal") -> AclBinding:
    return AclBinding(resource, name, pattern, "User:billing", "*", "Read", "Allow")


async def test_only_the_members_of_groups_that_the_acls_name_are_listed():
    world = set_up("external")
    for number, group in enumerate(["named", "prefixed", "other"]):
        join_group(world, group, f"10.0.0.{number}")
    admin = await world.admin()
    describe = spy_on(admin, "describe_groups")
    acls = [allow("named"), allow("missing"), allow("pre", pattern="Prefixed"), allow("*"), allow("other", "Topic")]
    found = await members_of(admin, acls)
    expected = {
        FormerMember(group=group, id=next(iter(world.kafka.groups[group].members)), host=f"10.0.0.{number}")
        for number, group in enumerate(["named", "prefixed"])
    }
    assert (found.present, found.error) == (expected, None)
    describe.assert_awaited_once_with(["missing", "named", "prefixed"])


async def test_a_group_that_sluice_may_not_describe_is_not_taken_for_empty():
    world = set_up("external")
    join_group(world, "named", "10.0.0.7")
    world.deny("Describe", "Group", "named")
    world.deny("Describe", "Cluster")
    assert (await members_of(await world.admin(), [allow("named")])).error


async def test_no_group_is_listed_for_a_user_that_may_join_none():
    world = set_up("external")
    world.kafka.refuses["ListGroups"] = FORBIDDEN
    found = await members_of(await world.admin(), [allow("bills", "Topic")])
    assert (list(found.present), found.error) == ([], None)
