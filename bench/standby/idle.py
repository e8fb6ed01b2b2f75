"""The requests of a standby's operator and of its worker to the bucket, while no records arrive."""

import asyncio
from collections import Counter
from collections.abc import Iterable
from typing import Any
from urllib.parse import urlsplit

from bench.archive.counting_relay import BilledRequest, CountingRelay
from bench.standby.contestants import TOPIC, SharedServers, open_primary
from harness.processes.lifecycle import free_port
from harness.servers.object_store import S3Access


async def measure_idle_standby(servers: SharedServers, seconds: float) -> dict[str, Any]:
    """Count the requests until the standby has settled, and those in the following seconds."""
    s3 = servers.s3
    port = urlsplit(s3.endpoint).port
    assert port is not None
    with CountingRelay(free_port(), port) as relay:
        async with open_primary(servers) as regions:
            await regions.primary.write(TOPIC, range(100))
            endpoint = f"http://{relay.address}:{relay.port}"
            regions.s3 = S3Access(
                endpoint=endpoint, region=s3.region, access_key=s3.access_key, secret_key=s3.secret_key
            )
            await regions.start_standby()
            await regions.wait_for_copy(TOPIC)
            # The workers are replaced when a topic is added, as Sluice's own topics are in the first seconds.
            for _ in range(3):
                await regions.wait_for_restore_point()
            first = len(relay.requests)
            await asyncio.sleep(seconds)
            requests = list(relay.requests)
            status = await regions.standby.read_standby()
            assert status["state"] == "Following", status
            assert not status.get("switchoverBlockers"), status
            assert len(regions.standby.kubelet.list_processes()) == 1, "one worker runs"
    return {"seconds": seconds, "warm_up": _count_kinds(requests[:first]), "idle": _count_kinds(requests[first:])}


def _count_kinds(requests: Iterable[BilledRequest]) -> dict[str, int]:
    return dict(sorted(Counter(request.kind for request in requests).items()))
