"""A group falls behind, its producer is slowed and released, and the group goes back to a snapshot."""

from harness.scenarios import kafka, objects
from harness.scenarios.cluster import KafkaCluster, numbered
from harness.scenarios.environment import Environment
from harness.scenarios.kubectl import Kubectl, condition
from harness.scenarios.traffic import Traffic
from harness.waiting import PATIENCE

PARCELS, SORTER, SCANNER = "postcards", "parcel-sorter", "parcel-scanner"
USER, GROUP = "user.sluice.dev", "consumergroup"
BACKLOG, FIRST = 300, 100


def test_a_group_that_is_behind_slows_its_producer_until_it_has_caught_up(
    environment: Environment, solo: KafkaCluster, space: Kubectl
) -> None:
    writes = [{"resource": "Topic", "name": PARCELS, "operations": ["Write"]}]
    space.apply([objects.topic(PARCELS, solo.reference), objects.user(SCANNER, solo.reference, acls=writes)])
    space.wait_ready("topic", PARCELS)
    space.wait_ready(USER, SCANNER)
    solo.produce(PARCELS, numbered(BACKLOG))
    # Without Disk: volumes of a local Kubernetes are as full as the machine's disk.
    backpressure = {"users": [{"name": SCANNER}], "minBytesPerSecond": 1024, "after": "0s", "causes": ["Lag"]}
    group = objects.group(SORTER, solo.reference, [PARCELS], lagObjective={"maxRecords": 10}, backpressure=backpressure)

    with Traffic(solo.client(SCANNER, space=space), PARCELS, rate=400) as traffic:
        space.apply(group)
        slowed = space.wait_condition(USER, SCANNER, "Slowed", "True", reason="Lagging")
    assert traffic.failed == []
    assert f"ConsumerGroup {space.namespace}/{SORTER} " in condition(slowed, "Slowed")["message"]
    names = {"namespace": space.namespace, "user": SCANNER, "group": SORTER}
    environment.wait_for_metric("sluice_user_slowed_bytes_per_second", names, lambda limit: limit >= 1024)

    client, rest = solo.client(), BACKLOG + len(traffic.acknowledged) - FIRST
    assert kafka.consume_as_group(client, SORTER, PARCELS, FIRST, timeout=PATIENCE) == FIRST
    snapshot = space.run("sluice", "group", "snapshot", SORTER).split()[-1]
    assert kafka.consume_as_group(client, SORTER, PARCELS, rest, timeout=PATIENCE) == rest
    space.wait_condition(GROUP, SORTER, "LagWithinObjective", "True")
    released = space.wait(USER, SCANNER, lambda body: not condition(body, "Slowed"))
    assert released is not None
    assert "slowed" not in released["status"]

    cluster = f"--cluster={solo.space.namespace}/{solo.name}"
    space.run("sluice", "replay", "create", "sort-again", cluster, f"--rewind={SORTER}", f"--to={snapshot}")
    assert "Completed" in space.run("sluice", "replay", "watch", "sort-again", timeout=PATIENCE)
    assert kafka.committed_offsets(client, SORTER) == {(PARCELS, 0): FIRST}
