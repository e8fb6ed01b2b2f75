"""A maximum retention while records remain in stray folders, on unused volumes, or on a broker that is down."""

from datetime import timedelta

import pytest

from harness.simulated_engine.world import CLUSTER
from sluice.api.cluster import MessagingClusterStatus
from sluice.engine.runtime.broker_volumes import find_broker_volumes
from sluice.engine.runtime.measurements import clear_measured_fields
from sluice.engine.topic.drift_scan import DriftScan
from sluice.plan.doctor.leftover_data import diagnose_leftover_data
from sluice.plan.replicas.listed_stray_folders import MOST_LISTED_FOLDERS, limit_listed_folders
from sluice.plan.replicas.stray_folders import (
    StrayFolder,
    StrayVerdict,
    report_stray_folders,
    report_unseen_folders,
)
from sluice.plan.times import format_time
from sluice.plan.topic.leftover_data import find_leftover_data
from sluice.plan.topic.retention_report import KeptLimits, KeptTopic, RetentionFacts, with_broken_maximum_retentions
from tests.unit.engine.cluster.clusters import POOL
from tests.unit.engine.topic.retention import KEY, make_retention_world, put_topic, reconcile_later, set_classes

TYPE = "CeilingKept"
RETIRED = {"broker": 3, "claim": "data-demo-n-3", "persistentVolume": "pv-3", "state": "Retired"}


@pytest.fixture
async def world():
    world = make_retention_world()
    set_classes(world, {"name": "personal", "keep": "7d", "atMost": "10d"})
    world.merge(CLUSTER, {"spec": {"external": None, "nodePools": [POOL | {"replicas": 3}]}})
    world.start_nodes()
    put_topic(world, "personal")
    await reconcile_later(world)
    return world


def report(*topics, broker=2):
    folders = [
        StrayFolder(name=f"{topic}-{n}.{'a' * 32}-stray", topic=topic, partition=n, topic_id="id", size_bytes=n + 1)
        for n, topic in enumerate(topics)
    ]
    return report_stray_folders(broker, dict.fromkeys(folders, StrayVerdict.NOT_IN_SYNC))


async def read_condition(world, **status):
    world.merge(CLUSTER, {"status": status})
    await reconcile_later(world)
    return next((one for one in world.status(KEY)["conditions"] if one["type"] == TYPE), None)


async def test_a_stray_folder_breaks_the_maximum_retention_of_its_topic_until_it_is_deleted(world):
    assert await read_condition(world, strayFolders=[report("bills").manifest()]) is None
    world.restart()
    condition = await read_condition(world, strayFolders=[report("bills", "orders").manifest()])
    assert (condition["status"], condition["reason"]) == ("False", "StrayFolders")
    facts = RetentionFacts(
        topics={
            "orders": KeptTopic(
                keeps="7d",
                shortest_ms=0,
                longest_ms=1,
                oldest_ms=None,
                limits=KeptLimits(retention_ms=None, retention_bytes=None, compacted=False),
            )
        }
    )
    row = with_broken_maximum_retentions(facts, [world.get(KEY)]).topics["orders"]
    assert (row.keeps, row.longest_ms) == ("7d; longer in stray folders", None)
    assert [finding.reason for finding in diagnose_leftover_data(world.get(CLUSTER))] == ["StrayFolders"]
    assert await read_condition(world, strayFolders=[]) is None


@pytest.mark.parametrize(
    ("status", "place"),
    [
        ({"volumes": [RETIRED]}, "PersistentVolumeClaim data-demo-n-3"),
        ({"volumes": [RETIRED | {"state": "Released"}]}, "PersistentVolume pv-3"),
        ({"strayFolders": [report_unseen_folders(2, "an old image", None).manifest()]}, "on broker 2"),
        ({"strayFolders": [report_unseen_folders(2, "no answer", report("bills")).manifest()]}, "on broker 2"),
        ({"strayFolders": [report("orders", *(f"t{n}" for n in range(300))).manifest()]}, "on broker 2"),
    ],
)
async def test_a_disk_that_is_not_fully_known_makes_the_maximum_retention_unknown(world, status, place):
    condition = await read_condition(world, **status)
    assert (condition["status"], condition["reason"]) == ("Unknown", "UncheckedDisks")
    assert place in condition["message"]


async def test_the_maximum_retention_is_unknown_while_the_clusters_disks_are_not_checked(world):
    assert await read_condition(world) is None
    withdrawn = clear_measured_fields(world.resource(CLUSTER).status)
    condition = await read_condition(world, brokers=withdrawn.brokers)
    assert (condition["status"], condition["reason"]) == ("Unknown", "UncheckedDisks")
    assert await read_condition(world, brokers=3) is None


async def test_a_broker_that_stays_down_is_reported_but_a_restart_is_not(world):
    nodes = [node | {"awaySince": format_time(world.now)} for node in world.status(CLUSTER)["nodes"][:1]]
    assert await read_condition(world, nodes=[*nodes, *world.status(CLUSTER)["nodes"][1:]]) is None
    world.now += timedelta(minutes=20)
    assert "a broker that is down deletes nothing" in (await read_condition(world))["message"]


async def test_new_leftover_data_makes_the_drift_scan_look_at_unchanged_topics(world):
    drift = DriftScan(world.context, CLUSTER)
    drift.trust(await drift.find_difference(await world.admin()))
    drift.note_leftover_data(world.resource(CLUSTER))
    assert await drift.find_difference(await world.admin()) is None
    world.merge(CLUSTER, {"status": {"volumes": [RETIRED]}})
    drift.note_leftover_data(world.resource(CLUSTER))
    assert await drift.find_difference(await world.admin()) is not None


async def test_a_persistent_volume_is_remembered_for_as_long_as_it_outlives_its_claim(world):
    world.merge(CLUSTER, {"status": {"volumes": [RETIRED | {"state": "InUse"}]}})
    cluster = world.resource(CLUSTER)
    assert await find_broker_volumes(world.context.kube, cluster, []) == []
    claim = {"namespace": CLUSTER.namespace, "name": "data-demo-n-3"}
    world.kubernetes.put({"kind": "PersistentVolume", "metadata": {"name": "pv-3"}, "spec": {"claimRef": claim}})
    [volume] = await find_broker_volumes(world.context.kube, cluster, [])
    assert volume.manifest() == RETIRED | {"state": "Released"}
    world.kubernetes.merge("PersistentVolume", None, "pv-3", {"spec": {"claimRef": {"name": "another"}}})
    assert await find_broker_volumes(world.context.kube, cluster, []) == []


def test_the_status_of_many_folders_is_bounded_and_still_has_every_topic(world):
    entries = [report("orders", *["bills"] * 3000, broker=broker) for broker in range(30)]
    status = MessagingClusterStatus(brokers=30, stray_folders=limit_listed_folders(entries))
    assert sum(len(entry.largest) for entry in status.stray_folders) <= MOST_LISTED_FOLDERS
    data = find_leftover_data(status, world.now)
    assert ({folder.topic for _, folder in data.folders}, data.unchecked) == ({"orders", "bills"}, ())
