"""When an Archive counts as late: its own limit, open transactions, new topics and wrong clocks."""

import asyncio
from datetime import datetime, timedelta

import pytest

from sluice.engine.workers.credentials import WorkerCredentials
from sluice.kube.pki import make_authority
from sluice.plan.archive.commits import WRITER_CLOCK, ArchivePosition, PartitionId, TopicAtPoint
from sluice.plan.times import format_time
from tests.unit.engine.archive.archives import METRIC, commit, end_pod, find_jobs, go_on, put_pod, read_topics

SINK = PartitionId("id", 0)
WAITS = "sink-0 waits at offset 5 for an open transaction of producer 7"
DAYS = timedelta(days=3)


def run_writer(world):
    put_pod(world, *find_jobs(world), "Running", {"running": {"startedAt": format_time(world.now)}})


async def hold_back(world, archive, since, minutes):
    """Commit a point, some minutes after ``since``, that has ``sink-0`` only as of then."""
    world.now = since + timedelta(minutes=minutes)
    point = {
        "topics": [TopicAtPoint(topic_id="id", name="sink", replicas=3, config={}, starts=[0], ends=[5])],
        "held_back": {SINK: int(since.timestamp() * 1000)},
    }
    await commit(world, point=point, names={"id": "sink"}, stuck={SINK: WAITS})
    await go_on(world, archive)


async def test_late_after_sets_the_condition_and_the_metric_of_the_alert(world, archive):
    run_writer(world)
    assert world.read_metric("sluice_archive_late_after_seconds", namespace="kafka", name="main") == 120
    await go_on(world, world.put_archive(lateAfter="10m"), 590)
    assert world.condition(archive) == ("True", "Ready")
    assert world.read_metric("sluice_archive_late_after_seconds", namespace="kafka", name="main") == 600
    await go_on(world, archive)
    assert world.condition(archive) == ("False", "ArchiveBehind")


async def test_a_long_transaction_is_shown_and_only_one_that_outlasts_kafkas_limit_is_stuck(world, archive):
    since = world.now
    await hold_back(world, archive, since, 16)
    assert (world.condition(archive)[0], world.condition(archive, "Stuck")[0]) == ("True", "False")
    assert world.status(archive)["heldBack"] == {"count": 1, "partitions": ["sink-0"], "since": format_time(since)}
    await hold_back(world, archive, since, 17)
    assert (world.condition(archive), world.message(archive, "Stuck")) == (("False", "PartitionsStuck"), WAITS)
    assert f"sink-0 and the committed offsets of all groups only up to {format_time(since)}: {WAITS}" in world.message(
        archive
    )
    await go_on(world, world.put_archive(lateAfter="1h"))
    assert (world.condition(archive)[0], world.condition(archive, "Stuck")[0]) == ("True", "False")
    await commit(world)
    await go_on(world, archive, 61)
    assert "heldBack" not in world.status(archive)


@pytest.mark.parametrize(("stuck", "reason"), [(False, "Progressing"), (True, "TopicsLeftOut")])
async def test_a_topic_that_points_still_lack_is_told(world, archive, stuck, reason):
    names = {topic_id: name for topic_id, name in read_topics(world).names.items() if name == "orders"}
    place = PartitionId(*names, 0)
    await commit(world, names=names, positions={place: ArchivePosition(1, 0)}, stuck={place: "why"} if stuck else {})
    await go_on(world, archive)
    assert (world.condition(archive)[0], world.condition(archive, "AllTopicsArchived")) == ("True", ("False", reason))
    assert world.message(archive, "AllTopicsArchived").startswith("restore points don't include topic orders")


async def test_a_commit_in_the_future_is_not_ready_and_the_writer_is_told_to_leave_it_behind(world, archive):
    future = await commit(world, skew=DAYS)
    await go_on(world, archive)
    assert world.condition(archive) == ("False", "ClockSkew")
    assert world.message(archive).startswith(
        "the archive's latest timestamps are 3 days ahead of the operator's clock. Check the clock"
    )
    assert read_topics(world).future_ms == future.time_ms
    await commit(world)
    await go_on(world, archive)
    assert (world.condition(archive)[0], read_topics(world).future_ms) == ("True", 0)
    assert world.status(archive)["restorePoint"] < format_time(world.now)


async def test_a_writer_that_doubts_its_clock_is_not_ready(world, archive):
    await commit(world, stuck={WRITER_CLOCK: "its clock is behind"})
    await go_on(world, archive)
    assert (world.condition(archive), world.message(archive)) == (("False", "ClockSkew"), "its clock is behind")
    assert world.condition(archive, "Stuck")[0] == "False"


@pytest.mark.parametrize("error", [DAYS, -DAYS])
async def test_an_operator_with_a_wrong_clock_is_not_ready_and_still_gives_the_writer_todays_keys(
    world, archive, error
):
    world.put_archive(lateAfter="7d")
    run_writer(world)
    today = f"{world.now:%Y-%m-%d}"
    world.now += error
    for _ in range(4):
        await commit(world, skew=-error)
        await go_on(world, archive)
    assert world.condition(archive) == ("False", "ClockSkew")
    assert today in {key.day for key in read_topics(world).keys}
    world.now -= error
    last = await commit(world)
    await go_on(world, archive)
    assert (world.condition(archive)[0], world.status(archive)["lastCommit"]["number"]) == ("True", last.number)


async def test_commits_whose_uploads_take_minutes_are_no_sign_of_a_wrong_clock(world, archive):
    await commit(world)
    for _ in range(4):
        await go_on(world, archive, seconds=290)
        await commit(world, skew=-timedelta(seconds=290))
        await go_on(world, archive, seconds=1)
        assert world.condition(archive)[1] != "ClockSkew"


async def test_a_certificate_that_was_issued_while_the_operators_clock_was_ahead_is_replaced(world):
    authority, credentials = make_authority("clients", world.now), WorkerCredentials(world.context)
    world.now += DAYS
    early, _ = credentials._ensure_certificate(authority, "writer", {})
    present = {"user.crt": early.cert_pem, "user.key": early.key_pem}
    assert credentials._ensure_certificate(authority, "writer", present)[0] == early
    world.now -= DAYS
    replaced, due = credentials._ensure_certificate(authority, "writer", present)
    assert (replaced != early, world.now < due < world.now + DAYS) == (True, True)


async def test_a_writer_that_failed_on_a_node_with_a_clock_ahead_is_started_again(world, archive):
    (job,) = find_jobs(world)
    world.now += DAYS
    end_pod(world, job, 1, {"error": "no luck"})
    world.now -= DAYS
    await go_on(world, archive, 40)
    assert [one["metadata"]["uid"] == job["metadata"]["uid"] for one in find_jobs(world)] == [False]


async def test_a_paused_archive_has_the_metrics_of_its_alert_also_in_a_new_operator(world, archive):
    shown = datetime.fromisoformat(world.status(archive)["restorePoint"])
    world.put_archive(annotations={"sluice.dev/paused": "true"})
    for metric in (world.context.metrics.archive_restore_point, world.context.metrics.archive_late_after):
        world.context.metrics.replace(archive, metric, {})
    world.restart()
    async with world.run_loop(), asyncio.timeout(60):
        while world.condition(archive)[1] != "Paused":  # noqa: ASYNC110 - the double has no event for it
            await asyncio.sleep(0.01)
    assert world.read_metric(METRIC, namespace="kafka", name="main") == shown.timestamp()
    assert world.read_metric("sluice_archive_late_after_seconds", namespace="kafka", name="main") == 120
