"""The part ``idle``: the requests of the operator's process and of the archive writers, while no records arrive.

Two Archives run side by side with a real API server, one in a bucket without versions, and one in a bucket with
versions and ``Compliance`` locks. A relay in front of SeaweedFS counts all requests for 310 seconds after a warm-up,
which includes one of the operator's openings of the archive.

``idle_dollars_per_month`` prices 30 days of the more expensive bucket. The warm-up contains the hourly and daily checks
and the creation of keys, so all its requests are added once for each hour, which overestimates them. One summary for
every 64 archive commits is added by calculation. The part also records the size of archive commits.
"""

import asyncio
import tempfile
import time
from collections import Counter
from collections.abc import Iterable, Mapping
from contextlib import ExitStack
from pathlib import Path
from typing import Any, Final
from urllib.parse import urlsplit

from bench.archive.commit_sizes import measure_commit_sizes
from bench.archive.counting_relay import BilledRequest, CountingRelay
from bench.archive.operated_restore import start_api_server, start_pod
from bench.archive.programs import PATIENCE_SECONDS, MeasuredProgram, start_operator
from bench.archive.scene import ROOT_KEY, ArchiveServers
from harness.integration.served_crds import serve_crds
from harness.processes.lifecycle import free_port
from harness.simulation.bucket import make_root_key
from sluice.api.base import API_VERSION
from sluice.api.body import Body
from sluice.kube.client import Kube

IDLE_SECONDS: Final = 310
"""The operator and the writer repeat some requests in their first turn after five minutes, so this includes one."""
_SETTLING_SECONDS: Final = 20
_NAMESPACE: Final = "idle"


def measure_idle(servers: ArchiveServers, seconds: float) -> dict[str, Any]:
    """For each bucket, the requests from its creation until it is ready, and those in the following seconds."""
    folder = Path(tempfile.mkdtemp(dir=servers.folder))
    port = urlsplit(servers.s3.endpoint).port
    assert port is not None
    with start_api_server(servers) as kubeconfig, CountingRelay(free_port(), port) as relay:
        buckets = asyncio.run(_count_requests(servers, folder, kubeconfig, relay, seconds))
    return {"seconds": seconds, "buckets": buckets, "commit_sizes": measure_commit_sizes()}


async def _count_requests(
    servers: ArchiveServers, folder: Path, kubeconfig: Path, relay: CountingRelay, seconds: float
) -> dict[str, Any]:
    buckets = {"plain": servers.s3.create_bucket(), "locked": servers.s3.create_bucket(locked=True)}
    kube = await Kube.connect(kubeconfig=str(kubeconfig), field_manager="bench")
    try:
        await serve_crds(kube)
        async with servers.make_topics(10):
            await _apply_archives(kube, servers, buckets, f"http://{relay.address}:{relay.port}")
            with ExitStack() as stack:
                programs = [stack.enter_context(start_operator(folder, kubeconfig, _NAMESPACE))]
                for job in await _await_jobs(kube, len(buckets), programs):
                    pod_folder = Path(tempfile.mkdtemp(dir=folder))
                    programs.append(stack.enter_context(await start_pod(kube, job, pod_folder)))
                await _await_readiness(kube, programs)
                await asyncio.sleep(_SETTLING_SECONDS)
                first = len(relay.requests)
                await asyncio.sleep(seconds)
                requests = list(relay.requests)
                _require_running(programs)
                if problems := await _list_problems(kube):
                    raise RuntimeError(f"an Archive is no longer ready: {problems}")
    finally:
        await kube.close()
    writer_key = servers.s3.writer_access_key
    return {
        name: {
            "warm_up": _count_kinds(each for each in requests[:first] if each.bucket == bucket),
            "writer": _count_kinds(each for each in requests[first:] if each[:2] == (bucket, writer_key)),
            "operator": _count_kinds(
                each for each in requests[first:] if each.bucket == bucket and each.access_key != writer_key
            ),
        }
        for name, bucket in buckets.items()
    }


def _count_kinds(requests: Iterable[BilledRequest]) -> dict[str, int]:
    return dict(sorted(Counter(request.kind for request in requests).items()))


async def _apply_archives(kube: Kube, servers: ArchiveServers, buckets: Mapping[str, str], endpoint: str) -> None:
    async def create(api_version: str, kind: str, name: str, **body: Any) -> None:
        metadata = {"name": name, "namespace": _NAMESPACE}
        await kube.create({"apiVersion": api_version, "kind": kind, "metadata": metadata, **body})

    s3 = servers.s3
    await kube.create({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": _NAMESPACE}})
    secrets = {
        "pods": {"AWS_ACCESS_KEY_ID": s3.writer_access_key, "AWS_SECRET_ACCESS_KEY": s3.writer_secret_key},
        "operator": {"AWS_ACCESS_KEY_ID": s3.access_key, "AWS_SECRET_ACCESS_KEY": s3.secret_key},
        "root": {"key": ROOT_KEY},
    }
    for name, data in secrets.items():
        await create("v1", "Secret", name, stringData=data)
    cluster = {"external": {"bootstrapServers": [servers.plain.bootstrap]}, "probe": {"enabled": False}}
    await create(API_VERSION, "MessagingCluster", "kafka", spec=cluster)
    for name, bucket in buckets.items():
        storage = {"url": f"s3://{bucket}/main", "endpoint": endpoint}
        spec = {
            "clusterRef": {"name": "kafka"},
            "topics": {"all": True},
            "storage": storage | {"secretName": "pods", "operatorSecretName": "operator"},
            "encryption": {"secretName": "root", "confirmedCopy": make_root_key().name},
            "keep": "400d",
        }
        if name == "locked":
            spec["lock"] = "Compliance"
        await create(API_VERSION, "Archive", name, spec=spec)


async def _await_jobs(kube: Kube, number: int, programs: Iterable[MeasuredProgram]) -> list[Body]:
    deadline = time.monotonic() + PATIENCE_SECONDS
    while len(jobs := await kube.list("batch/v1", "Job", _NAMESPACE)) < number:
        _require_running(programs)
        if time.monotonic() > deadline:
            raise RuntimeError(f"the operator hasn't started the archive writers: {await _list_problems(kube)}")
        await asyncio.sleep(1)
    return list(jobs)


async def _await_readiness(kube: Kube, programs: Iterable[MeasuredProgram]) -> None:
    deadline = time.monotonic() + PATIENCE_SECONDS
    while problems := await _list_problems(kube):
        _require_running(programs)
        if time.monotonic() > deadline:
            raise RuntimeError(f"an Archive hasn't become ready: {problems}")
        await asyncio.sleep(1)


async def _list_problems(kube: Kube) -> list[object]:
    """The conditions of each Archive that isn't ready."""
    problems: list[object] = []
    for archive in await kube.list(API_VERSION, "Archive", _NAMESPACE):
        conditions = (archive.get("status") or {}).get("conditions", [])
        if not any(each["type"] == "Ready" and each["status"] == "True" for each in conditions):
            problems.append(conditions)
    return problems


def _require_running(programs: Iterable[MeasuredProgram]) -> None:
    for program in programs:
        if program.poll() is not None:
            raise RuntimeError(program.explain_exit())
