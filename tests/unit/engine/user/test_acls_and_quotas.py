"""The requests that read and remove what Kafka has for a principal."""

from datetime import timedelta

import pytest

from harness.simulated_engine.world import CLUSTER, World, edit_replies
from sluice.engine.user.acls_and_quotas import (
    all_acls,
    allowed_acls,
    apply_acl_changes,
    end_logins,
    end_principal,
    observe_users,
    record_revocation,
    remove_access,
    wanted_acls,
)
from sluice.kafka.errors import KafkaRefusedError
from sluice.plan.kafka_types import AclBinding
from sluice.plan.user.acl_and_quota_changes import ObservedUser, acl_changes
from sluice.plan.user.listener_marks import ListenerMark
from sluice.plan.user.login_names import LastRevocation, last_revocation_acl, login_acl, revocation_acl
from sluice.plan.user.scram import PLACEHOLDER_ITERATIONS, iterations_for
from sluice.plan.user.tokens import cutoff_acl, subject_owner_acl
from tests.unit.engine.user.edits import edit_cluster, make_standby, read_access
from tests.unit.engine.user.own_passwords import set_up
from tests.unit.engine.user.user_objects import user
from tests.unit.engine.user.users import SCRAM, START, set_password

FIRST, SECOND, THIRD = "a~00000001", "a~00000002", "a~00000003"
QUOTA = {"producer_byte_rate": 5.0}
REVOKED = LastRevocation(int(START.timestamp()), FIRST)
NOTHING = ObservedUser(acls=frozenset(), scram={}, quotas={})
FORBIDDEN = "CLUSTER_AUTHORIZATION_FAILED"


def allow(name, permission="Allow"):
    return AclBinding("Topic", "orders", "Literal", f"User:{name}", "*", "Read", permission)


def add_principal(world: World, name: str, iterations: int = 4096) -> ObservedUser:
    world.add_acls([allow(name)])
    set_password(world, name, "secret", iterations)
    world.kafka.set_quotas(name, QUOTA)
    return ObservedUser(acls=frozenset({allow(name)}), scram={SCRAM: iterations}, quotas=QUOTA)


def add_markers(world: World) -> None:
    """Give ``a`` two logins, a token subject, a listener and the record of a revocation."""
    world.add_acls([login_acl("a", "a"), login_acl("a", FIRST), subject_owner_acl("realm/app", "a")])
    world.add_acls([ListenerMark("plain", "a").acl, revocation_acl("a"), last_revocation_acl("a", REVOKED)])
    set_password(world, FIRST, "secret", 5000)


async def observe(world: World, *keys) -> list[ObservedUser]:
    found = await observe_users(await world.admin(), list(map(world.resource, keys)), world.resource(CLUSTER))
    return [found[key] for key in keys]


@pytest.mark.parametrize("with_others", [False, True])
async def test_a_user_is_observed_alike_alone_and_among_others(with_others):
    world = set_up("own")
    plain = add_principal(world, "a")
    add_markers(world)
    other = add_principal(world, "b", 7000)
    keys = [user(world, "a", authentication="None"), *(user(world, name) for name in "bc" if with_others)]
    first, *others = await observe(world, *keys)
    assert first == ObservedUser(
        acls=plain.acls,
        scram=plain.scram,
        quotas=QUOTA,
        logins={"a": plain.scram, FIRST: {SCRAM: 5000}},
        revoked=True,
        revocations=[REVOKED],
        subjects=["realm/app"],
        listeners=["plain"],
    )
    expected = [(other.acls, other.scram, QUOTA, False), (frozenset(), {}, {}, False)] if with_others else []
    assert [(one.acls, one.scram, one.quotas, one.revoked) for one in others] == expected


@pytest.mark.parametrize(
    ("where", "names", "reads"), [("own", "a", 4), ("own without keys", "a", 1), ("own", "ab", 1), ("external", "a", 2)]
)
async def test_only_the_necessary_acls_and_passwords_are_read(where, names, reads):
    world = set_up(where)
    add_principal(world, "stranger")
    world.add_acls([login_acl("a", "a")])
    keys, listed = [user(world, name) for name in names], []
    edit_replies(
        world.kafka, "DescribeAcls", lambda reply, _: listed.extend(one.resource_name for one in reply.resources)
    )
    await observe(world, *keys)
    assert (world.asked["DescribeAcls"], "orders" in listed) == (reads, len(names) > 1)
    assert world.asked["DescribeUserScramCredentials"] == (2 if where == "external" else 1)


async def test_the_listener_of_a_user_with_credentials_is_found_while_the_cluster_reports_it():
    world = set_up("own")
    add_markers(world)
    world.merge(CLUSTER, {"status": {"openListeners": [{"name": "plain", "user": "a"}]}})
    assert (await observe(world, user(world, "a")))[0].listeners == ["plain"]


@pytest.mark.parametrize("where", ["own", "external"])
async def test_acls_are_unknown_without_an_authorizer(where):
    world = set_up(where)
    world.kafka.authorizer = False
    set_password(world, FIRST, "secret", iterations_for(FIRST))
    [found] = await observe(world, user(world, "a"))
    assert [state.acls for state in (found, *found.principals.values())] == [None] * (1 if where == "own" else 2)


async def test_a_refusal_to_list_acls_is_not_taken_for_a_missing_authorizer():
    world = set_up("external")
    world.kafka.refuses["DescribeAcls"] = FORBIDDEN
    with pytest.raises(KafkaRefusedError):
        await all_acls(await world.admin())


@pytest.mark.parametrize("api", ["DescribeUserScramCredentials", "DescribeClientQuotas"])
async def test_a_refusal_to_show_passwords_or_quotas_is_recorded(api):
    world = set_up("external")
    add_principal(world, FIRST, iterations_for(FIRST))
    key = user(world, "a")
    world.merge(key, {"status": {"nextLogin": {"name": FIRST, "cause": "Rotation"}}})
    world.kafka.refuses[api] = FORBIDDEN
    [found] = await observe(world, key)
    hides_quotas = api == "DescribeClientQuotas"
    unread = found.passwords_unread, found.quotas_unread, found.principals[FIRST].quotas_unread
    assert list(map(bool, unread)) == [not hides_quotas, hides_quotas, hides_quotas]


async def test_a_principal_belongs_to_a_user_by_its_status_or_by_sluices_password_and_never_by_its_name_alone():
    world = set_up("external")
    marked, listed = add_principal(world, FIRST, iterations_for(FIRST)), add_principal(world, SECOND)
    add_principal(world, THIRD)
    placeholder = add_principal(world, "b~00000001", PLACEHOLDER_ITERATIONS)
    keys = [user(world, name) for name in "abc"]
    previous = [{"name": name, "replacedAt": "2026-03-01T00:00:00Z"} for name in (SECOND, "a~00000004")]
    world.merge(keys[0], {"status": {"formerLogins": previous}})
    assert [(found.principals, found.lookalikes) for found in await observe(world, *keys)] == [
        ({FIRST: marked, SECOND: listed, "a~00000004": NOTHING}, [THIRD]),
        ({"b~00000001": placeholder}, []),
        ({}, []),
    ]


@pytest.mark.parametrize(("iterations", "principals"), [(iterations_for("a"), []), (4096, [FIRST])])
async def test_without_keys_principals_are_looked_for_only_if_sluices_password_is_missing(iterations, principals):
    world = set_up("external without keys")
    add_principal(world, "a", iterations)
    add_principal(world, FIRST, iterations_for(FIRST))
    assert list((await observe(world, user(world, "a")))[0].principals) == principals


@pytest.mark.parametrize("previous", [set(), {allow("a", "Deny")}])
async def test_a_refusal_of_new_acls_keeps_its_code_and_the_previous_acls(previous):
    world = set_up("external")
    world.add_acls(previous)
    world.kafka.refuses["CreateAcls"] = FORBIDDEN
    with pytest.raises(KafkaRefusedError) as raised:
        await apply_acl_changes(await world.admin(), acl_changes({allow("a")}, previous))
    assert (raised.value.code, world.acls) == (FORBIDDEN, previous)
    assert isinstance(raised.value.__cause__, KafkaRefusedError) == bool(previous)


async def test_the_removal_of_a_user_leaves_only_the_records_that_keep_old_credentials_out():
    world = set_up("own")
    add_principal(world, "b")
    acls, passwords, quotas = read_access(world)
    add_principal(world, "a")
    add_markers(world)
    [found] = await observe(world, user(world, "a", authentication="None"))
    await remove_access(await world.admin(), "a", found)
    records = {revocation_acl("a"), last_revocation_acl("a", REVOKED), cutoff_acl("realm/app", 0)}
    assert read_access(world) == (acls | records, passwords, quotas)


async def test_the_removal_of_a_user_without_traces_sends_no_request():
    world = set_up("own")
    admin = await world.admin()
    world.asked.clear()
    await remove_access(admin, "a", NOTHING)
    await end_principal(admin, "a", NOTHING)
    assert set(world.asked) <= {"DescribeClientQuotas", "Metadata"}


async def test_the_spared_login_keeps_its_password_and_its_acl():
    world = set_up("own")
    for login in (FIRST, SECOND):
        world.add_acls([login_acl("a", login)])
        set_password(world, login, "secret")
    await end_logins(await world.admin(), "a", {FIRST: [SCRAM], SECOND: [SCRAM]}, but=SECOND)
    assert (world.acls, list(world.kafka.credentials)) == ({login_acl("a", SECOND)}, [SECOND])


@pytest.mark.parametrize("options", [{}, {"denials_stay": True}])
async def test_an_ended_principal_loses_its_denials_too_unless_they_have_to_stay(options):
    world = set_up("external")
    add_principal(world, "a")
    world.add_acls([allow("a", "Deny")])
    world.kafka.set_quotas({"user": "a", "client-id": "batch"}, QUOTA)
    [found] = await observe(world, user(world, "a"))
    await end_principal(await world.admin(), "a", found, **options)
    assert read_access(world) == ({allow("a", "Deny")} if options else set(), {}, {})


@pytest.mark.parametrize(
    ("successor", "later", "recorded"), [(FIRST, 9, 0), (SECOND, 9, 9), (SECOND, 0, 1), (SECOND, -9, 1)]
)
@pytest.mark.parametrize("is_interrupted", [False, True])
async def test_kafka_keeps_one_record_of_the_last_revocation_whose_time_only_advances(
    is_interrupted, successor, later, recorded
):
    world = set_up("own")
    older = [LastRevocation(seconds, THIRD) for seconds in (1, 2) if is_interrupted]
    world.add_acls([revocation_acl("a"), *(last_revocation_acl("a", record) for record in (*older, REVOKED))])
    [found] = await observe(world, user(world, "a"))
    await record_revocation(await world.admin(), "a", found, successor, START + timedelta(seconds=later))
    last = LastRevocation(REVOKED.seconds + recorded, successor)
    assert world.acls == {revocation_acl("a"), last_revocation_acl("a", last)}
    assert world.asked["CreateAcls"] == (successor != FIRST)


def test_the_allowed_acls_are_within_the_tenants_prefixes_and_a_standby_has_none():
    world = set_up("own")
    everything = world.resource(user(world, "a", acls=[{"resource": "Topic", "name": "*", "operations": ["Read"]}]))
    edit_cluster(world, tenants=[{"namespace": "ns", "prefixes": ["orders"]}])
    assert allowed_acls(world.resource(CLUSTER), everything) == {allow("a")._replace(pattern="Prefixed")}
    make_standby(world)
    assert allowed_acls(world.resource(CLUSTER), everything) == set()


@pytest.mark.parametrize("is_standby", [False, True])
def test_only_a_user_with_acls_needs_an_authorizer(is_standby):
    world = set_up("own")
    if is_standby:
        make_standby(world)
    cluster, unknown = world.resource(CLUSTER), ObservedUser(acls=None, scram={}, quotas={})
    assert wanted_acls(cluster, world.resource(user(world, "a", acls=[])), unknown) == set()
    with pytest.raises(KafkaRefusedError) as raised:
        wanted_acls(cluster, world.resource(user(world, "a")), unknown)
    assert raised.value.code == "SECURITY_DISABLED"
