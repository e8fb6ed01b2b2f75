"""A real API server lets admission record who confirms and who deletes."""

import asyncio
from pathlib import Path

from harness.chart.helm import Helm
from harness.integration.admission import admission
from harness.integration.replica import running_replica
from harness.integration.waiting import eventually
from harness.local_kubernetes.embedded import binaries
from sluice.api.base import API_VERSION
from sluice.plan.topic.requesters import confirming_users, deleter_of


async def test_the_users_who_confirm_a_change_and_delete_an_object_are_recorded(here, kubeconfig: Path, tmp_path: Path):
    chart = await asyncio.to_thread(Helm(binaries.helm(), tmp_path).render)
    numbers = iter(range(10_000))

    async def confirmation_is_recorded():
        key = await here.apply("Topic", f"c{next(numbers)}", {"allowShorterRetention": {"retention.ms": "1000"}})
        return confirming_users(await here.body(key))["retention.ms: 1000"]

    async def deletion_is_recorded():
        key = await here.apply("Topic", f"d{next(numbers)}", {}, finalizers=["example.com/test"])
        await here.kube.delete(API_VERSION, *key)
        return deleter_of(await here.body(key))

    with running_replica(kubeconfig, here.namespace, tmp_path) as replica:
        await eventually(replica.ready, "the replica is ready")
        async with admission(here.kube, here.namespace, replica, chart, tmp_path):
            user = await eventually(confirmation_is_recorded)
        async with admission(here.kube, here.namespace, replica, chart, tmp_path, which="Validating"):
            assert await eventually(deletion_is_recorded) == user
