"""The guide's steps get the records back that the primary has lost, also after the standby has given up its copy."""

import re
from datetime import UTC, datetime
from pathlib import Path

import pytest
import yaml

from harness.simulated_engine.world import ADDRESS, CLUSTER
from sluice.plan.archive.commits import Gap, GapCause, PartitionId
from sluice.plan.archive.health import describe_gaps
from tests.unit.engine.restore.restores import (
    EXTERNAL,
    lose_kubernetes,
    pass_time,
    read_records,
    read_restore,
    run_workers,
    story,
)
from tests.unit.engine.standby.standbys import follow, start_standby

GUIDE = Path(__file__).parents[4] / "docs/guides/unclean-election.md"


def read_manifest(kind):
    blocks = re.findall(r"```yaml\n(.*?)```", GUIDE.read_text(encoding="utf-8"), re.DOTALL)
    (manifest,) = (each for each in map(yaml.safe_load, blocks) if each.get("kind") == kind)
    return manifest["metadata"]["name"], manifest["spec"]


def read_departures(kafka):
    return [record[1] for record in read_records(kafka, "departures")[1]]


async def run_until(world, key, is_done):
    for _ in range(12):
        await world.reconcile(key)
        if is_done(world.status(key)):
            return
        await run_workers(world)
    pytest.fail(str(world.status(key)))


@pytest.mark.parametrize(
    ("first_lost", "expected"),
    [(2, [b"0", b"1", b"new", b"1", b"2", b"3"]), (0, [b"new", b"0", b"1", b"2", b"3"])],
    ids=["the end of the log", "the whole log"],
)
@story
async def test_a_restore_and_a_replay_bring_the_lost_records_back(world, first_lost, expected):
    world.kafka.create_topic("departures", 2)
    primary = await start_standby(world)
    primary.produce("departures", 0, b"not lost")
    for value in (b"0", b"1", b"2", b"3"):
        await pass_time(world, 1)
        primary.produce("departures", 1, value)
    await follow(world)
    primary.topics["departures"].partitions[1].elect_unclean(first_lost)
    primary.produce("departures", 1, b"new")
    await follow(world)
    (until,) = re.findall(r"is complete until ([\dTZ:-]+)", str(read_restore(world)["warnings"]))

    # The user works in the primary's region from here on.
    world.kafka = primary
    world.network.add(ADDRESS, primary)
    await lose_kubernetes(world, None)
    await world.settle(CLUSTER)
    start = {"at": "Earliest"}
    if first_lost:
        timestamp = read_records(primary, "departures")[1][first_lost - 1][3]
        start = {"time": datetime.fromtimestamp(timestamp / 1000, UTC).isoformat(timespec="milliseconds")}

    name, spec = read_manifest("MessagingCluster")
    world.add_kafka("recovery:1", cluster_id="recovery")
    external = EXTERNAL | {"external": {"bootstrapServers": ["recovery:1"]}}
    restore_from = spec["restoreFrom"] | {"time": until}
    recovery = world.put(
        "MessagingCluster", name, external | {"restoreFrom": restore_from}, namespace=CLUSTER.namespace
    )
    await run_until(world, recovery, lambda status: "allowOlderThan" in str(status))
    (newest,) = re.findall(r'allowOlderThan: "(.*?)"', world.status(recovery)["restore"]["message"])
    world.merge(recovery, {"spec": {"restoreFrom": {"allowOlderThan": newest}}})
    await run_until(world, recovery, lambda status: status["restore"]["phase"] == "Completed")

    name, spec = read_manifest("ReplayJob")
    spec["source"]["range"]["from"] = start
    replay = world.put("ReplayJob", name, spec, namespace=CLUSTER.namespace)
    await run_until(world, replay, lambda _: len(read_departures(primary)) >= len(expected))
    assert read_departures(primary) == expected
    assert len(read_records(primary, "departures")[0]) == 1


def test_the_primarys_archive_reports_the_lost_offsets_and_what_they_mean_for_a_standby():
    place = PartitionId("id", 1)
    message = describe_gaps([Gap(place, 9036, 9040, GapCause.REPLACED)], {"id": "departures"})
    assert "offsets 9036 to 9039 of departures-1" in message
    assert "A standby adds no new records to its copy of such a partition" in message
    assert "standby" not in describe_gaps([Gap(place, 9036, 9040, GapCause.EXPIRED)], {"id": "departures"})
