"""A revocation on the primary reaches the standby once, and the standby's User gets a new login."""

import itertools
import json
from contextlib import suppress
from datetime import timedelta

import pytest

from harness.simulated_engine.world import KilledError
from sluice.api.reasons import Reason
from sluice.engine.restore.revocations import AuditedRevocations, follow_revocations
from sluice.engine.runtime.audit import AuditService
from sluice.journal import audit
from sluice.plan.user.tokens import cutoff_acl
from tests.unit.engine.standby.audit_copies import copy_point, make_pass, make_plan, promote
from tests.unit.engine.standby.standby_status import show_standby
from tests.unit.engine.user.own_passwords import SOURCE, WITH_KEYS, list_logins, set_up, with_keys, works, write
from tests.unit.engine.user.users import (
    USER_KEY,
    annotate_and_reconcile,
    annotate_user,
    apply_user,
    back_up_secret,
    put_own_cluster,
    read_secret,
    reconcile_user,
    set_password,
)

from_any_primary = pytest.mark.parametrize("origin", WITH_KEYS)


async def make_pair(origin, where, **spec):
    """A primary that has revoked its User, and a standby whose User is older than that."""
    primary = set_up(origin)
    show_standby(standby := set_up(where))
    for world in (standby, primary):
        write(world, "first")
        await apply_user(world, **spec)
        world.now += timedelta(minutes=1)
    await revoke(primary)
    return primary, standby


async def revoke(world, value="1"):
    annotate_user(world, "revoke", value)
    await world.try_reconcile(USER_KEY)


async def follow(standby, plan):
    """Follow as an operator that has just started."""
    standby.context.audit = AuditService(standby.context)
    return await follow_revocations(await make_pass(standby), plan)


@from_any_primary
@with_keys
@pytest.mark.parametrize("hours_ahead", [-5, 5])
async def test_each_revocation_ends_the_standbys_logins_once_whatever_the_clocks_show(origin, where, hours_ahead):
    primary, standby = await make_pair(origin, where)
    (standby if hours_ahead > 0 else primary).now += timedelta(hours=abs(hours_ahead))
    for value in "23":
        await revoke(primary, value)
        old, standby.woken[:] = read_secret(standby), []
        assert await follow(standby, copy_point(primary, standby)) == []
        assert not list_logins(standby, old["password"])
        assert USER_KEY in standby.woken
        new = await reconcile_user(standby)
        for _ in range(2):
            await follow(standby, plan := copy_point(primary, standby))
            assert await reconcile_user(standby, minutes=1) == new
    assert await promote(standby, plan) == []
    assert await reconcile_user(standby) == new
    assert (works(standby, new), works(standby, old)) == (True, False)
    assert standby.facts.count("RevocationFollowed") == 2


@pytest.mark.parametrize("authentication", ["TLS", "SCRAM-SHA-512"])
async def test_the_promotion_follows_a_last_revocation_and_no_backup_undoes_it(authentication):
    primary, standby = await make_pair("own", "own", authentication=authentication)
    old, backup = read_secret(standby), back_up_secret(standby)
    await promote(standby, copy_point(primary, standby))
    assert works(standby, await reconcile_user(standby))
    standby.kubernetes.put(backup)
    assert works(standby, await reconcile_user(standby))
    assert not works(standby, old)


@with_keys
async def test_the_standbys_own_revocation_isnt_taken_for_the_primarys(where):
    show_standby(standby := set_up(where))
    await apply_user(standby)
    await revoke(standby)
    secret = await annotate_and_reconcile(standby)
    await promote(standby, make_plan())
    assert await reconcile_user(standby) == secret
    assert "RevocationFollowed" not in standby.facts


@from_any_primary
@with_keys
async def test_a_revoked_password_gets_no_access_and_the_next_one_does(origin, where):
    primary, standby = await make_pair(origin, where, **SOURCE)
    await promote(standby, copy_point(primary, standby))
    assert (await standby.try_reconcile(USER_KEY)).reason is Reason.PASSWORD_REVOKED
    assert not list_logins(standby, "first")
    write(standby, "second")
    assert works(standby, await reconcile_user(standby))


@with_keys
async def test_a_new_password_that_arrives_before_the_revocation_remains_valid(where):
    primary, standby = await make_pair("own", where, **SOURCE)
    for world in (primary, standby):
        write(world, "second")
        await reconcile_user(world)
    await promote(standby, copy_point(primary, standby))
    assert works(standby, secret := await reconcile_user(standby))
    assert list_logins(standby, "second") == [secret["username"]] != ["billing"]
    assert (secret["username"] == read_secret(primary)["username"]) == (where == "own")


@with_keys
async def test_without_fingerprints_an_unchanged_password_counts_as_revoked(where):
    primary, standby = await make_pair("external", where, **SOURCE)
    copy_point(primary, standby)
    await promote(standby, make_plan())
    assert (await standby.try_reconcile(USER_KEY)).reason is Reason.PASSWORD_REVOKED
    write(standby, "second")
    assert works(standby, await reconcile_user(standby))


@with_keys
async def test_a_revocation_in_both_clusters_doesnt_revoke_the_new_password(where):
    primary, standby = await make_pair("own", where, **SOURCE)
    await revoke(standby)
    write(standby, "second")
    await promote(standby, copy_point(primary, standby))
    assert works(standby, await reconcile_user(standby))
    assert not list_logins(standby, "first")


@with_keys
async def test_the_operator_may_die_after_any_write(where):
    for lives in itertools.count():
        primary, standby = await make_pair("own", where)
        old, plan, standby.lives = read_secret(standby), copy_point(primary, standby), lives
        with suppress(KilledError):
            await standby.run_as_process(follow(standby, plan))
            break
        standby.lives = None
        await reconcile_user(standby)
        await promote(standby, plan)
        assert works(standby, await reconcile_user(standby))
        assert not list_logins(standby, old["password"])
    assert lives > 2


async def test_an_open_transaction_in_the_audit_log_repeats_no_revocation():
    primary, standby = await make_pair("own", "own")
    plan = copy_point(primary, standby)
    standby.kafka.produce(audit.TOPIC, 0, b"{}", transaction=standby.kafka.begin("worker"))
    await follow(standby, plan)
    secret = await reconcile_user(standby)
    await follow_revocations(await make_pass(standby), plan)
    assert await reconcile_user(standby) == secret


@pytest.mark.parametrize("is_created_again", [False, True])
async def test_a_read_that_continues_misses_no_revocation_and_forgets_none(is_created_again):
    primary, standby = await make_pair("own", "own")
    known, current = AuditedRevocations(), await make_pass(standby)
    copy_point(primary, standby)
    (first,) = await known.read(current)
    assert await known.read(current) == [first]
    if is_created_again:
        standby.kafka.delete_topic(audit.TOPIC)
        standby.kafka.create_topic(audit.TOPIC, 1, dict(audit.CONFIG))
    second, transaction = first | {"id": "second"}, standby.kafka.begin("worker")
    values = [json.dumps(second, separators=(",", ":")), *["{}"] * 20]
    standby.kafka.produce(audit.TOPIC, 0, *values, transaction=transaction)
    if not is_created_again:
        assert await known.read(current) == [first]
    standby.kafka.commit(transaction)
    assert await known.read(current) == [first, second]


async def test_a_standby_without_keys_warns_and_follows_when_it_has_them():
    primary, standby = await make_pair("own", "own without keys")
    old, plan = read_secret(standby), copy_point(primary, standby)
    assert "run kubectl sluice upgrade roll" in "".join(await follow(standby, plan))
    put_own_cluster(standby, keys={})
    show_standby(standby)
    assert await promote(standby, plan) == []
    assert works(standby, await reconcile_user(standby))
    assert not works(standby, old)


async def test_somebody_elses_principal_in_an_external_standby_is_kept():
    primary, _ = await make_pair("own", "own")
    show_standby(standby := set_up("external"))
    set_password(standby, "billing", "theirs")
    await follow(standby, copy_point(primary, standby))
    assert list_logins(standby, "theirs") == ["billing"]


async def test_token_cutoffs_are_copied_unless_the_standby_has_a_later_one():
    show_standby(standby := set_up("own"))
    standby.add_acls([cutoff_acl("realm/mail", 9)])
    await follow(standby, make_plan([cutoff_acl("realm/mail", 7), cutoff_acl("realm/shop", 7)]))
    assert standby.acls == {cutoff_acl("realm/mail", 9), cutoff_acl("realm/shop", 7)}
