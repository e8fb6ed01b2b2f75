"""A group with dead letters in a world that is archived. A dead letter's value is its number."""

import itertools

from harness.simulated_engine.world import CLUSTER
from harness.simulation.kafka.batches import NewRecord
from sluice.api.objects import Key
from sluice.plan.replay.planning.waiting_groups import WAITING_GROUPS
from tests.unit.engine.restore.reconciling import reconcile_often
from tests.unit.engine.restore.restores import pass_time, read_records, run_workers

GROUP = Key("ConsumerGroup", "ns", "billing")
GROUP_SPEC = {"topics": ["orders"], "deadLetters": {"topic": "dead", "format": "Connect"}}
FROM_WAITING = {"from": {"at": "Waiting"}}
_NUMBERS = itertools.count()


async def add_dead_letters(world, count=6, *, is_archived=True):
    """Each dead letter has its own transaction, so a restore changes all offsets: number n is at offset 2n."""
    if is_archived:
        world.put_archive()
    for topic in ("dead", "retries"):
        world.kafka.create_topic(topic, 1)
    fail(world.kafka, *range(count))
    await apply_group(world)


def fail(kafka, *numbers, origin=b"orders"):
    headers = [("__connect.errors.topic", origin), ("__connect.errors.partition", b"0")]
    for number in numbers:
        transaction = kafka.begin("connector")
        kafka.produce("dead", 0, NewRecord(b"%d" % number, b"%d" % number, headers=headers), transaction=transaction)
        kafka.commit(transaction)


async def apply_group(world, topics=("orders",)):
    await world.settle(CLUSTER)
    world.put(GROUP.kind, GROUP.name, GROUP_SPEC | {"topics": list(topics)})
    await world.settle(GROUP)


def build_redrive(range_=FROM_WAITING, origin="orders", on_unroutable="Fail", **fields):
    routes = [{"origin": origin, "target": "retries"}]
    redrive = {"format": "Connect", "topics": routes, "onUnroutable": on_unroutable}
    spec = {"mode": "Redrive", "source": {"topic": "dead", "range": range_}, "redrive": redrive}
    return spec | {"provenance": "Headers", "ordering": "AcceptReordering"} | fields


async def run_job(world, spec, ends_as="Completed"):
    """Run a ReplayJob to its end, and return its status."""
    await pass_time(world, 60)
    key = world.put("ReplayJob", f"job-{next(_NUMBERS)}", spec)
    await reconcile_often(world, key)
    await run_workers(world)
    await reconcile_often(world, key)
    assert world.status(key)["phase"] == ends_as, world.message(key)
    for job in world.find_keys("Job", "ns"):
        world.delete(job, force=True)
    return world.status(key)


async def dismiss_before(world, offset):
    source = {"deadLettersOf": GROUP.name, "range": FROM_WAITING | {"to": {"offset": offset}}}
    return await run_job(world, {"mode": "Dismiss", "source": source})


async def handle_first_four(world):
    """Send the dead letters 0 and 1, and give up 2 and 3."""
    await run_job(world, build_redrive(FROM_WAITING | {"to": {"offset": 4}}))
    await dismiss_before(world, 8)


async def redrive_waiting(world, **fields):
    """Return the numbers that a Redrive sends, and the codes of its warnings about earlier Redrives and dismissals."""
    before = len(read_records(world.kafka, "retries")[0])
    status = await run_job(world, build_redrive(**fields))
    sent = [int(value) for _, value, _, _ in read_records(world.kafka, "retries")[0][before:]]
    return sent, {"WaitingAgain", "CopiedBefore"}.intersection(status["plan"].get("warningCodes", ()))


def read_waiting_groups(kafka):
    groups = {name: group for name, group in kafka.groups.items() if name.startswith(WAITING_GROUPS)}
    return {name: dict(group.offsets) for name, group in groups.items() if group.offsets}


def list_waiting_again(restore):
    return [warning for warning in restore.get("warnings", ()) if "wait again" in warning]
