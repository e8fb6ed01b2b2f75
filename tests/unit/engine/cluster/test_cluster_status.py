"""A cluster's status when a disk is full, and when there are several problems at the same time."""

from dataclasses import replace

import pytest

from sluice.api.containers import OWN_CONTAINER
from sluice.api.node_requests import DRAIN_ANNOTATION
from sluice.api.reasons import Reason
from sluice.api.upgrade import UpgradePhase, UpgradeStatus
from sluice.engine.cluster.status import ClusterReport, build_cluster_status
from sluice.engine.cluster.step_values import NodeDecision
from sluice.plan.browse.cluster_view import summarise_cluster
from sluice.plan.cluster.keys.certificates import AUTHORITY_LIFETIME, LIFETIME
from sluice.plan.cluster.restarts.restart_gate import RestartWait
from sluice.plan.problem import Problem
from tests.unit.engine.cluster.clusters import DEMO
from tests.unit.engine.cluster.zoned_nodes import apply_pools, make_pool, schedule_pod

FULL = 'disk full: 24 MiB of 1024 MiB are free\ndisk-values: {"freeMiB":24,"sizeMiB":1024}'
ATTRIBUTES = Problem(Reason.VOLUME_ATTRIBUTES_NOT_APPLIED, "volume a: the storage driver rejected the class")


async def stop_broker(world, message):
    """Broker 1 ends with this termination message, after all disks were measured with enough free space."""
    node = (await apply_pools(world, make_pool(3))).desired.nodes[1]
    disks = [{"broker": broker, "room": "Enough", "size": "1Gi", "used": "100Mi"} for broker in range(3)]
    world.merge(DEMO, {"status": {"storage": disks}})
    schedule_pod(world, node, "a1")
    ended = {"exitCode": 1, "message": message, "finishedAt": world.context.clock().isoformat()}
    container = {"name": OWN_CONTAINER, "ready": False, "lastState": {"terminated": ended}}
    world.kubernetes.merge("Pod", "ns", node.pod, {"status": {"containerStatuses": [container]}})
    return ClusterReport.before_kafka(await apply_pools(world, make_pool(3)))


def build_status(world, report):
    return build_cluster_status(world.context.index.resource(DEMO), report, world.context.clock())


def read_ready(world, report):
    return next(one for one in build_status(world, report).conditions if one.type == "Ready")


@pytest.mark.parametrize("do_others_answer", [True, False])
async def test_a_broker_that_waits_on_a_full_disk_is_not_reported_with_enough_space(world, do_others_answer):
    report = await stop_broker(world, FULL)
    if do_others_answer:
        report = replace(report, kafka=replace(report.kafka, storage=world.context.index.resource(DEMO).status.storage))
    disks = [(disk.room, disk.used, disk.size) for disk in build_status(world, report).storage]
    others = [("Enough", "100Mi", "1Gi")] if do_others_answer else []
    assert disks == [*others, ("Low", "1000Mi", "1Gi"), *others]


@pytest.mark.parametrize(("mebibytes", "shared"), [(1024, None), (500_000, True)])
async def test_a_broker_that_waits_on_a_full_disk_reports_whether_it_shares_that_disk(world, mebibytes, shared):
    report = await stop_broker(world, FULL.replace("1024", str(mebibytes)))
    (disk,) = build_status(world, report).storage
    assert disk.shared is shared


async def test_disks_and_brokers_are_not_reported_while_kafka_does_not_answer(world):
    report = await stop_broker(world, "disk unwritable: read-only file system")
    world.merge(DEMO, {"status": {"brokers": 3}})
    status = build_status(world, report)
    assert status.storage == []
    assert status.brokers is None


@pytest.mark.parametrize(
    ("stale", "start"), [({1}, "1 of 3 nodes is still to be restarted"), (set(), "all nodes have been restarted")]
)
async def test_a_rollback_counts_only_the_nodes_that_it_restarts(world, stale, start):
    report = ClusterReport.before_kafka(await apply_pools(world, make_pool(3)))
    members = [
        replace(one, why_target="a change", node=replace(one.node, why_stale="back" if one.node.id in stale else None))
        for one in report.decided.view.members
    ]
    upgrade = UpgradeStatus(phase=UpgradePhase.ROLLING_BACK, target="t", what="a change", started_at="")
    view = replace(report.decided.view, members=members, upgrade=upgrade)
    assert (
        replace(report, decided=NodeDecision(step=RestartWait(["a pod"], False), view=view))
        .progress()[1]
        .startswith(start)
    )


async def test_each_problem_starts_a_sentence(world):
    problems = [Problem(Reason.INVALID_SPEC, "add a broker first"), ATTRIBUTES]
    report = replace(ClusterReport.before_kafka(await apply_pools(world, make_pool(3))), lost=problems)
    assert read_ready(world, report).message.startswith("add a broker first. Volume a: ")


async def test_a_note_on_a_bad_annotation_starts_a_sentence(world, monkeypatch):
    world.merge(DEMO, {"metadata": {"annotations": {DRAIN_ANNOTATION: "one"}}})
    monkeypatch.setattr(ClusterReport, "progress", lambda _: (None, "3 nodes run Kafka"))
    report = ClusterReport.before_kafka(await apply_pools(world, make_pool(3)))
    assert f". The annotation {DRAIN_ANNOTATION} must be" in read_ready(world, report).message


async def test_a_failed_disk_is_reported_before_the_attributes_of_a_volume(world):
    ready = read_ready(world, replace(await stop_broker(world, FULL), lost=[ATTRIBUTES]))
    assert ready.reason == "DiskFailed"
    assert "its disk is full" in ready.message
    assert ready.message.endswith(f". Also: {ATTRIBUTES.message}")


async def test_other_problems_are_still_reported_before_a_failed_disk(world):
    growing = Problem(Reason.GROWING_VOLUMES, "volumes are being resized", waiting=True)
    ready = read_ready(world, replace(await stop_broker(world, FULL), lost=[growing, ATTRIBUTES]))
    assert ready.reason == "GrowingVolumes"
    assert ready.message.index("its disk is full") < ready.message.index(ATTRIBUTES.message)


async def test_a_cluster_of_one_node_doesnt_count_its_nodes(world):
    report = ClusterReport.before_kafka(await apply_pools(world, make_pool(1)))
    members = [replace(one, why_target="a change") for one in report.decided.view.members]
    upgrade = UpgradeStatus(phase=UpgradePhase.PROGRESSING, target="t", what="a change", started_at="")
    view = replace(report.decided.view, members=members, upgrade=upgrade)
    _, message = replace(report, decided=NodeDecision(step=RestartWait(["a pod"], False), view=view)).progress()
    assert message.startswith("the only node is still to be restarted")


async def test_without_keys_the_nodes_certificates_are_shown_before_the_ca_that_outlives_them(world):
    world.merge(DEMO, {"spec": {"image": "example.com/kafka:unchecked"}})
    status = build_status(world, ClusterReport.before_kafka(await apply_pools(world, make_pool(3))))
    now = world.context.clock()
    body = {"kind": "MessagingCluster", "metadata": {"namespace": "ns", "name": "demo"}, "status": status.manifest()}
    first, second = summarise_cluster(body, now, ca_expires=now + AUTHORITY_LIFETIME).certificates
    assert (first.what, first.expires.date()) == ("the nodes' certificates", (now + LIFETIME).date())
    assert second.what == "the listeners' CA"
