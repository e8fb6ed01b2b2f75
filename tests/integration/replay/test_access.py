"""Revocation and renewal of the credentials of running workers, on a real API server and a real Kafka."""

import asyncio
import subprocess
from collections.abc import AsyncIterator, Mapping
from dataclasses import replace
from datetime import timedelta
from pathlib import Path
from typing import Any

import pytest

from harness.integration.replay import Replay, moved, outcome, until_moved
from harness.integration.replay_world import (
    Deaths,
    acls,
    guarded_world,
    job_of,
    pod,
    reach_phase,
    run_of,
)
from harness.integration.waiting import eventually, eventually_equals
from harness.integration.world import World
from harness.replay_checks.checker import check
from harness.servers.kafka import KafkaCluster
from sluice.api.base import API_VERSION
from sluice.api.objects import Key
from sluice.journal.audit import AuditLog
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.errors import KafkaRefusedError, KafkaUnreachableError
from sluice.kafka.settings import ConnectionSettings
from sluice.worker.errors import ExitCode
from sluice.worker.pace.rate import Rates
from tests.integration.support.replay_midway import COUNT, begun, in_the_middle, whole


@pytest.fixture
async def by_password(kubeconfig: Path, guarded: KafkaCluster) -> AsyncIterator[World]:
    """As ``here``, where workers log in by passwords, which live for a minute."""
    async with guarded_world(kubeconfig, guarded, "SCRAM") as made:
        made.context.settings = replace(made.context.settings, replay_credentials_seconds=60)
        yield made


async def later(here: World, key: Key, seconds: int) -> None:
    """The operator looks again."""
    here.now += timedelta(seconds=seconds)
    await here.settle(key)


async def wait_for_progress(replay: Replay) -> None:
    """Until the worker has committed more than it had."""
    before = await asyncio.to_thread(moved, replay)
    await asyncio.to_thread(until_moved, replay, before)


async def logs_in(replay: Replay, guarded: KafkaCluster, files: Mapping[str, str]) -> bool:
    """Whether somebody with these files is let in."""
    admin = KafkaAdmin(
        ConnectionSettings(
            bootstrap_servers=tuple(guarded.bootstrap_of("SCRAM").split(",")),
            tls=True,
            ca_pem=files["ca.crt"],
            sasl_mechanism="SCRAM-SHA-512",
            username=files["username"],
            password=files["password"],
        )
    )
    try:
        await admin.describe_topics([replay.plan.routes[0].target])
    except KafkaUnreachableError:
        return False
    finally:
        await admin.close()
    return True


async def wait_for_only_password(here: World, run: str, user: str) -> None:
    """Until the broker knows no other password of a replay's workers."""

    async def list_users() -> set[str]:
        return set(await here.admin.describe_scram_of(run))

    await eventually_equals(list_users, {user})


def denied_again(worker: subprocess.Popen[str]) -> None:
    """Until the worker, which nobody stops, has begun anew and was denied."""
    assert worker.stderr is not None
    denials = 0
    for line in worker.stderr:
        denials += "a required ACL is missing" in line
        if denials == 2:
            return
    raise AssertionError(f"the worker ended ({worker.wait()}) after {denials} denials")


async def test_a_running_worker_writes_nothing_after_a_revocation_although_operators_are_killed(
    here: World, guarded: KafkaCluster, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    key, replay, source, target = await begun(here, guarded, tmp_path)
    worker = await in_the_middle(replay)
    patch = {"metadata": {"annotations": {"sluice.dev/revoke": "its key leaked"}}}
    await here.kube.patch(API_VERSION, key.kind, key.namespace, key.name, patch)

    async def revoked(body: dict[str, Any]) -> bool:
        return body["status"]["phase"] == "Cancelled" and not body["metadata"].get("finalizers")

    assert await Deaths(here, key, monkeypatch).go_on(revoked) >= 2
    copied = await whole(guarded, target)
    await asyncio.to_thread(denied_again, worker)
    worker.kill()
    await asyncio.to_thread(worker.communicate)
    assert 0 < len(copied) < COUNT
    assert await whole(guarded, target) == copied
    assert copied == (await whole(guarded, source))[: len(copied)]
    assert await asyncio.to_thread(moved, replay) == len(copied)
    assert (await here.status(key))["progress"]["records"] == len(copied)
    assert await here.condition(key, "Failed") == ("True", "Revoked")
    await eventually_equals(lambda: acls(here.admin, run_of(here, key)[1]), set())
    name, job = await job_of(here, key)
    assert (job, await here.secret(name)) == (None, None)
    uid = (await here.body(key))["metadata"]["uid"]
    facts = [fact for fact in await AuditLog(here.admin, lambda: None).read() if fact["uid"] == uid]
    assert [fact["fact"] for fact in facts] == ["Planned", "Started", "Revoke", "Cancelled"]
    assert facts[2]["reason"] == "its key leaked"


async def test_a_worker_outlives_its_passwords_and_copies_each_record_once(
    by_password: World, guarded: KafkaCluster, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    here = by_password
    key, replay, source, target = await begun(here, guarded, tmp_path)
    run, name = run_of(here, key)[1], (await job_of(here, key))[0]
    replay.limit(Rates(records=500))
    worker = await in_the_middle(replay)

    async def shown() -> dict[str, str]:
        """What the kubelet shows the worker: the Secret as it is now."""
        await pod(here, key, tmp_path, guarded)
        return await here.secret(name) or {}

    first = await shown()
    assert await logs_in(replay, guarded, first)

    # Renewed by operators that die after each effect, taken away once the worker has had time to see it.
    here.now += timedelta(seconds=30)

    async def renewed(_: dict[str, Any]) -> bool:
        return (await here.secret(name) or {}).get("username") not in (None, first["username"])

    with monkeypatch.context() as patched:
        assert await Deaths(here, key, patched).go_on(renewed) >= 2
    second = await shown()
    await wait_for_progress(replay)
    await later(here, key, 15)
    await wait_for_only_password(here, run, second["username"])
    await eventually_equals(lambda: acls(here.admin, first["username"]), set())

    async def is_locked_out() -> bool:
        return not await logs_in(replay, guarded, first)

    await eventually(is_locked_out, despite=KafkaRefusedError)  # for a moment it has a password and no ACLs
    await wait_for_progress(replay)

    # A kubelet that is late: the worker's login is gone before it is shown the next one.
    await later(here, key, 15)
    await later(here, key, 15)
    third = await here.secret(name) or {}
    await wait_for_only_password(here, run, third["username"])
    stands = await asyncio.to_thread(moved, replay)
    assert third == await shown()
    await asyncio.to_thread(until_moved, replay, stands)

    # Somebody deletes all of it, but for the Secret; then that, too.
    await here.admin.delete_acls_of(f"User:{third['username']}")
    await here.admin.delete_scram(third["username"], ["SCRAM-SHA-512"])
    await eventually_equals(lambda: here.admin.describe_scram_of(run), {})
    await later(here, key, 10)
    assert await here.secret(name) == third
    await eventually(lambda: logs_in(replay, guarded, third), "password and rights are back", despite=KafkaRefusedError)
    await wait_for_progress(replay)
    await here.kube.delete("v1", "Secret", here.namespace, name)
    await later(here, key, 10)
    fourth = await shown()
    assert fourth["username"] not in (first["username"], second["username"], third["username"])

    replay.limit(Rates())
    code, summary = await asyncio.to_thread(outcome, worker)
    assert (code, summary["records"]) == (ExitCode.DONE, COUNT), summary
    await reach_phase(here, key, "Completed")
    await here.settle(key)
    await eventually_equals(lambda: here.admin.describe_scram_of(run), {})
    faults = "4 passwords, whose rights, login and Secret were deleted; operators killed"
    check({0: await whole(guarded, target)}, {0: await whole(guarded, source)}, faults)
