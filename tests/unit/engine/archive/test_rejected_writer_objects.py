"""Expiry and object locks continue while Kubernetes rejects the writer's objects, but no key is replaced."""

from datetime import timedelta

from harness.simulated_engine.archive_aging import ARCHIVE, commit, go_on
from harness.simulation.kubernetes.errors import ApiError
from sluice.api.archive import REPLACE_KEYS_ANNOTATION
from sluice.engine.runtime.errors import WaitingError
from tests.unit.engine.archive.held_locks import find_first_end, start_hold


def reject(world, kind):
    def refuse(request):
        if request.key.kind == kind:
            raise ApiError(403, "Forbidden", f"no {kind} in this namespace")

    world.kubernetes.before_write = refuse


async def fail_later(world, **time):
    world.now += timedelta(**time)
    await commit(world)
    assert isinstance(await world.try_reconcile(ARCHIVE), WaitingError)


async def test_held_records_remain_locked_and_expiry_runs_without_the_writers_job():
    world, names = await start_hold(1)
    await go_on(world, seconds=1)
    locked_until = find_first_end(world, names)
    checked_at = world.status(ARCHIVE)["retention"]["checkedAt"]
    for job in world.find_keys("Job"):
        world.delete(job, force=True)
    reject(world, "Job")
    for _ in range(8):
        await fail_later(world, days=1)
    assert find_first_end(world, names) > locked_until
    assert world.status(ARCHIVE)["retention"]["checkedAt"] > checked_at
    assert world.condition(ARCHIVE) == ("False", "WorkersNotStarted")
    assert world.condition(ARCHIVE, "Locked") == ("True", "Kept")


async def test_no_key_is_replaced_while_the_writer_can_not_get_new_keys():
    world, _ = await start_hold(1)
    await go_on(world, seconds=1)
    world.kafka.create_topic("new", 1)
    world.merge(ARCHIVE, {"metadata": {"annotations": {REPLACE_KEYS_ANNOTATION: "topic orders"}}})
    reject(world, "Secret")
    await fail_later(world, days=1)
    assert world.condition(ARCHIVE, "KeysReplaced") == ("Unknown", "WorkersNotStarted")
    assert "keyReplacement" not in world.status(ARCHIVE)
    assert "new" not in world.status(ARCHIVE).get("topicNames", ())
