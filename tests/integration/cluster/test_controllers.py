"""Controllers that are added, lose their disk, and are removed, on a real Kafka as the operator configures it."""

import asyncio
import shutil
from collections.abc import AsyncIterator
from pathlib import Path

import pytest

from harness.integration.configured_kafka import RunningCluster, lay_out
from harness.waiting import PATIENCE
from sluice.engine.cluster.controllers import change_voters
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.errors import KafkaError
from sluice.plan.cluster.nodes.controllers import explain_needed_controller
from sluice.plan.kafka_types import QuorumDescription
from sluice.versions import KAFKA_VERSIONS

FIRST, SECOND, THIRD, FOURTH = 0, 100, 101, 102


@pytest.fixture
async def cluster(tmp_path: Path) -> AsyncIterator[RunningCluster]:
    """One node that is everything, and three controllers that aren't started yet."""
    made = lay_out(tmp_path, KAFKA_VERSIONS[-1], combined=1, later=3)
    try:
        made.nodes[FIRST].start()
        yield made
    finally:
        for admin in made.admins:
            await admin.close()
        for node in made.nodes.values():
            if node.process is not None:
                node.process.kill()


def voters(quorum: QuorumDescription) -> set[int]:
    return {voter.id for voter in quorum.voters}


async def changed(cluster: RunningCluster, admin: KafkaAdmin, *wanted: int, until: str) -> list[str]:
    """Change the voters as a reconciler does, again and again, until nothing but ``until`` is waited for."""
    done: list[str] = []
    end, last = asyncio.get_running_loop().time() + PATIENCE, ""
    while asyncio.get_running_loop().time() < end:
        try:
            running = [
                one
                for one, node in cluster.nodes.items()
                if one not in wanted and node.process is not None and node.process.running
            ]
            votes = await change_voters(admin, cluster.controllers(*wanted), running, await admin.describe_quorum())
            done += votes.changes
            if votes.waits == until:
                return done
            last = votes.waits
        except KafkaError as error:
            last = error.message
        await asyncio.sleep(0.2)
    raise AssertionError(f"not within a minute: {until or 'nothing to wait for'}; last: {last}")


async def test_one_controller_becomes_three_and_voters_are_replaced_while_other_controllers_fail(
    cluster: RunningCluster,
) -> None:
    admin, nodes = cluster.operator(), cluster.nodes
    await changed(cluster, admin, FIRST, until="")
    (cluster.folder / "identity" / "bootstrapped").write_text("true")

    # With two voters either could stop the cluster: the first one gets no vote before the second one is there, too.
    nodes[SECOND].start()
    missing = "node-101 will be added to the quorum's voters as soon as it has caught up"
    assert await changed(cluster, admin, FIRST, SECOND, THIRD, until=missing) == []
    assert voters(await admin.describe_quorum()) == {FIRST}
    nodes[THIRD].start()
    await changed(cluster, admin, FIRST, SECOND, THIRD, until="")
    assert voters(await admin.describe_quorum()) == {FIRST, SECOND, THIRD}

    # One dies, and comes back without its disk.
    before = {voter.id: voter.directory_id for voter in (await admin.describe_quorum()).voters}
    nodes[THIRD].container.kill()
    shutil.rmtree(nodes[THIRD].data)
    nodes[THIRD].start()

    while (quorum := await admin.describe_quorum()).voters and before[THIRD] in {v.directory_id for v in quorum.voters}:
        await changed(cluster, admin, FIRST, SECOND, THIRD, until="")
    await changed(cluster, admin, FIRST, SECOND, THIRD, until="")
    assert voters(await admin.describe_quorum()) == {FIRST, SECOND, THIRD}

    # Another one takes a place. Whoever had it keeps its vote for as long as it runs, and is forgotten then.
    nodes[FOURTH].start()
    rest = {one: f"node-{one}" for one in (FIRST, THIRD, FOURTH)}
    assert (
        explain_needed_controller(SECOND, rest, await admin.describe_quorum())
        == "waiting for node-102 to join the quorum's voters first"
    )
    await changed(cluster, admin, *rest, until="")
    quorum = await admin.describe_quorum()
    assert voters(quorum) == {SECOND, *rest}
    assert explain_needed_controller(SECOND, rest, quorum) is None
    nodes[SECOND].container.stop()
    await changed(cluster, admin, *rest, until="")
    assert voters(await admin.describe_quorum()) == set(rest)
    await admin.unregister_controller(SECOND)
    await admin.unregister_controller(SECOND)

    # It may come back with what it had, and that says that it votes.
    nodes[SECOND].start()
    await changed(cluster, admin, *rest, SECOND, until="")
    assert voters(await admin.describe_quorum()) == {*rest, SECOND}
