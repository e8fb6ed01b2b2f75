"""The operator's process expires, verifies, locks and plans in a real store with 30 days of commits.

It is killed in the middle of the deletion and of the locks. Its clock is the real one: a day, and then the hour before
a deletion, pass by a change of ``status.retention.checkedAt``. A `RuntimeError` says what hasn't worked.

The part ``expiry`` fills SeaweedFS with 260,000 archive commits, and the part ``expiry-minio`` fills MinIO with a tenth
of that. The operator runs against a real API server and broker, with ``keep: 29d`` and ``Compliance`` locks.
``expiry_rss_mb`` is its peak memory in either part, and a part fails if the operator reaches the chart's memory limit.

The operator expires and deletes the oldest day, extends one day's locks for a hold, and plans a replay from the middle
of the archive. At the same time, the verification command checks the whole archive. Each result is compared with the
contents of the bucket.

The commits are generated, and cover four partitions. Every commit of the two oldest days has an object with records,
but only one in 30 of the later commits does, because filling the bucket takes most of the time. No archive writer runs,
so the benchmark adds a commit every ten seconds itself.
"""

import asyncio
import re
import tempfile
import time
from base64 import b64decode
from collections.abc import Awaitable, Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any, Final

import yaml

from bench.archive.month import DAYS, KEEP_DAYS, LOCK, PARTITIONS, FilledMonth
from bench.archive.programs import SLUICE, MeasuredProgram, ProgramCost, start_operator
from bench.archive.scene import ArchiveServers
from harness.integration.served_crds import serve_crds
from harness.local_kubernetes.embedded import control_plane
from harness.servers.object_store import S3Access, start_minio
from harness.simulation.bucket import make_root_key
from sluice.api.base import API_VERSION
from sluice.api.body import Body
from sluice.api.resources import parse_quantity
from sluice.archive.format.chain import commit_name
from sluice.archive.store.interface import DAY_MS, HOUR_MS, BucketAddress, read_clock_ms
from sluice.kube.client import Kube
from sluice.plan.archive.health import read_time
from sluice.plan.times import format_time

COMMITS: Final = {"expiry": 260_000, "expiry-minio": 26_000}
"""The number of archive commits for each part."""
_NAMESPACE: Final = "bench"
_CHART_VALUES: Final = Path(__file__).parents[2] / "helm" / "sluice" / "values.yaml"
_PATIENCE_SECONDS: Final = 3600
"""The timeout of each phase. The verification takes the longest."""


@dataclass
class ExpiryResult:
    """``rss_mb`` is the largest memory of any process of the operator, and ``seconds`` are by phase."""

    commits: int
    objects: int = 0
    deleted_commits: int = 0
    locked_commits: int = 0
    rss_mb: float = 0
    operator_cpu_seconds: float = 0
    seconds: dict[str, float] = field(default_factory=dict)
    verification: ProgramCost | None = None


class _OperatorPod:
    """Runs ``sluice operator``, and fails as soon as Kubernetes would kill it for its memory."""

    def __init__(self, folder: Path, kubeconfig: Path, result: ExpiryResult) -> None:
        self._folder, self._kubeconfig, self._result = folder, kubeconfig, result
        self._limit_mb = (
            parse_quantity(yaml.safe_load(_CHART_VALUES.read_text())["resources"]["limits"]["memory"]) / 2**20
        )
        self._program = self._start()

    def _start(self) -> MeasuredProgram:
        return start_operator(self._folder, self._kubeconfig, _NAMESPACE)

    def check(self) -> None:
        """Record the operator's memory usage."""
        if self._program.poll() is not None:
            raise RuntimeError(self._program.explain_exit())
        self._result.rss_mb = max(self._result.rss_mb, round(self._program.rss_mb, 1))
        if self._result.rss_mb > self._limit_mb:
            raise RuntimeError(f"the operator has {self._result.rss_mb} MB, which is beyond the chart's limit")

    def kill(self) -> None:
        """End it without warning."""
        self._program.kill()
        self._result.operator_cpu_seconds = round(self._result.operator_cpu_seconds + self._program.cpu_seconds, 1)

    def restart(self) -> None:
        """Kill it, and start another."""
        self.check()
        self.kill()
        self._program = self._start()


class _ExpiryRun:
    """The phases, in their order."""

    def __init__(self, kube: Kube, operator: _OperatorPod, month: FilledMonth, result: ExpiryResult) -> None:
        self._kube, self._operator, self._month, self._result = kube, operator, month, result
        self._store = month.repository.store
        self._verification: MeasuredProgram | None = None
        self._verified_at: float | None = None

    async def create(self, kind: str, name: str, spec: Body, **metadata: Any) -> None:
        """Create an object of Sluice."""
        metadata |= {"name": name, "namespace": _NAMESPACE}
        await self._kube.create({"apiVersion": API_VERSION, "kind": kind, "metadata": metadata, "spec": spec})

    async def read_status(self, kind: str = "Archive", name: str = "main") -> Body:
        """An object's status, with its conditions by type."""
        status = (await self._kube.get(API_VERSION, kind, _NAMESPACE, name) or {}).get("status") or {}
        return {**status, "conditions": {one["type"]: one for one in status.get("conditions", ())}}

    async def wait_for(self, what: str, is_done: Callable[[], Awaitable[object]]) -> None:
        """Wait while the operator stays within its limit, and note how long that took."""
        began = time.monotonic()
        while not await is_done():
            self._operator.check()
            if self._verification is not None and self._verification.poll() is not None:  # which notes its memory
                self._verified_at = self._verified_at or time.monotonic()
            if time.monotonic() - began > _PATIENCE_SECONDS:
                raise RuntimeError(f"{what} hasn't ended. The Archive has: {await self.read_status()}")
            await asyncio.sleep(1)
        self._operator.check()
        self._result.seconds[what] = round(time.monotonic() - began, 1)

    async def has_conditions(self, *types: str) -> bool:
        """Whether these conditions of the Archive are true."""
        conditions = (await self.read_status())["conditions"]
        return all(conditions.get(type_, {}).get("status") == "True" for type_ in types)

    async def _date_back_last_expiry(self, hours: float) -> None:
        """Repeat this until it has taken effect, because a running pass may write the previous time again."""
        now, stored = datetime.now(UTC), (await self.read_status())["retention"]["checkedAt"]
        if now - datetime.fromisoformat(stored) < timedelta(hours=hours - 1):
            patch = {"status": {"retention": {"checkedAt": format_time(now - timedelta(hours=hours))}}}
            await self._kube.patch(API_VERSION, "Archive", _NAMESPACE, "main", patch, subresource="status")

    async def expire(self) -> None:
        """Let the oldest day expire, and have it deleted by two processes of the operator."""
        catalog, folder = self._month.repository.catalog, f"packs/{self._month.leftover_day}"
        (first_pack,) = await self._store.list(folder, limit=1)

        async def has_expired() -> bool:
            await catalog.refresh_amendments()
            if catalog.first_commit == 1:
                await self._date_back_last_expiry(25)
            return catalog.first_commit > 1

        async def has_begun() -> bool:
            await self._date_back_last_expiry(2)
            return await self._store.get(first_pack) is None

        async def is_deleted() -> bool:
            await catalog.refresh_amendments()  # The last expiry may have been dated back once too often.
            return (
                await self._store.get(commit_name(catalog.first_commit - 1)) is None
                and await self._store.list("commits", limit=1, hidden=True) == [commit_name(catalog.first_commit)]
                and not await self._store.list(folder, limit=1, hidden=True)
            )

        await self.wait_for("expiry", has_expired)
        expired = catalog.first_commit - 1
        if not 0.9 < expired * DAYS / self._month.commits < 1.2:
            raise RuntimeError(f"{expired} commits have expired, which isn't one day")
        await self.wait_for("start of the deletion", has_begun)
        self._operator.restart()
        await self.wait_for("deletion", is_deleted)
        self._result.deleted_commits = expired

    async def hold(self) -> None:
        """Hold a topic, whose oldest day is then locked for longer by two processes of the operator."""
        catalog, reached = self._month.repository.catalog, 0
        await catalog.refresh(thorough=False)
        due = await catalog.commit_at(read_clock_ms() - (KEEP_DAYS - 1) * DAY_MS - HOUR_MS)
        assert due is not None

        async def has_reached(number: int) -> bool:
            nonlocal reached
            before, reached = reached, ((await self.read_status()).get("locks", {}).get("commits") or {}).get("last", 0)
            if reached < before:
                raise RuntimeError(f"the locks had reached commit {before}, and have begun again")
            return reached >= number and await self.has_conditions("Locked")

        await self.create("RetentionHold", "case", {"clusterRef": {"name": "kafka"}, "topics": ["held"], "reason": "a"})
        await self.wait_for("start of the locks", lambda: has_reached(1))
        self._operator.restart()
        await self.wait_for("locks", lambda: has_reached(due.number))
        numbers = range(catalog.first_commit, due.number + 1)
        for number in (*numbers[:: max(1, len(numbers) // 20)], due.number):
            for name in (commit_name(number), self._month.packs.get(number, commit_name(number))):
                if (await self._store.locked_until(name) or 0) < read_clock_ms() + 6 * DAY_MS:
                    raise RuntimeError(f"{name} has held records, but its lock wasn't extended")
        self._result.locked_commits = len(numbers)

    async def plan_replay(self, target: str) -> None:
        """Plan the replay of an hour, or of a few packs if that is longer, from the middle of the archive."""
        since = (self._month.begin_ms + DAYS // 2 * DAY_MS) // 1000 * 1000
        until = since + max(HOUR_MS, 2 * self._month.quiet_pack_ms)
        bounds = {
            "from": {"time": format_time(read_time(since))},
            "to": {"time": format_time(read_time(until))},
            "readToEnd": False,
        }
        source = {"topic": "replayed", "archive": {"name": "main"}, "range": bounds}
        await self.create(
            "ReplayJob", "range", {"clusterRef": {"name": "kafka"}, "source": source, "target": {"topic": target}}
        )

        async def read_plan() -> Any:
            status = await self.read_status("ReplayJob", "range")
            if "Stalled" in status["conditions"] or status.get("phase") == "Failed":
                raise RuntimeError(f"the replay isn't planned: {status['conditions']}")
            return status.get("plan")

        await self.wait_for("plan", read_plan)
        starts = [partition["start"] for partition in (await read_plan())["partitions"]]
        if starts != [self._month.find_offset(since)] * PARTITIONS:
            raise RuntimeError(
                f"the range begins at offset {self._month.find_offset(since)}, but the plan has {starts}"
            )

    async def start_verification(self, folder: Path) -> MeasuredProgram:
        """Run the command of the Job that the operator has made, with the files of its Secret."""
        pod: dict[str, Any] = {}
        files: dict[str, str] = {}

        async def read_job() -> bool:
            """The operator replaces the Job and its Secret once, when the writer has started."""
            labels = {"app.kubernetes.io/name": "sluice-archive-verify"}
            for job in await self._kube.list("batch/v1", "Job", _NAMESPACE, labels):
                pod.update(job["spec"]["template"]["spec"])
                (volume,) = (one for one in pod["volumes"] if one["name"] == "task")
                secret = await self._kube.get("v1", "Secret", _NAMESPACE, volume["secret"]["secretName"])
                files.update((secret or {}).get("data", {}))
            return bool(files)

        await self.wait_for("Job of the verification", read_job)
        (folder / "task").mkdir()
        for name, data in files.items():
            (folder / "task" / name).write_bytes(b64decode(data))
        words = [f"{folder}{word}" if word.startswith("/") else word for word in pod["containers"][0]["command"][1:]]
        self._verification = MeasuredProgram([*SLUICE, *words], folder / "verification.log")
        return self._verification

    async def finish_verification(self, program: MeasuredProgram) -> None:
        """Wait for the verification, which has to find the archive sound."""

        async def has_ended() -> bool:
            return program.poll() is not None

        await self.wait_for("rest of the verification", has_ended)
        self._result.verification = await program.finish(done_at=self._verified_at)
        if not re.search(r'"sound": ?true', program.log.read_text()):
            raise RuntimeError(program.explain_exit())


@contextmanager
def _make_locked_bucket(part: str, servers: ArchiveServers, folder: Path) -> Iterator[tuple[S3Access, str]]:
    """The bucket is deleted with its server, because its locks prevent any other deletion."""
    if part == "expiry":
        yield servers.s3, servers.s3.create_bucket(locked=True)
    else:
        with start_minio(folder / "minio") as minio:
            yield minio, minio.create_bucket(locked=True)


async def _apply_archive(kube: Kube, run: _ExpiryRun, servers: ArchiveServers, s3: S3Access, url: str) -> None:
    secrets = {
        "pods": {"AWS_ACCESS_KEY_ID": s3.writer_access_key, "AWS_SECRET_ACCESS_KEY": s3.writer_secret_key},
        "operator": {"AWS_ACCESS_KEY_ID": s3.access_key, "AWS_SECRET_ACCESS_KEY": s3.secret_key},
        "root": {"key": "01" * 32},
    }
    for name, data in secrets.items():
        metadata = {"name": name, "namespace": _NAMESPACE}
        await kube.create({"apiVersion": "v1", "kind": "Secret", "metadata": metadata, "stringData": data})
    await run.create("MessagingCluster", "kafka", {"external": {"bootstrapServers": [servers.plain.bootstrap]}})
    spec = {
        "clusterRef": {"name": "kafka"},
        "topics": {"all": True},
        "storage": {"url": url, "endpoint": s3.endpoint, "secretName": "pods", "operatorSecretName": "operator"},
        "encryption": {"secretName": "root", "confirmedCopy": make_root_key().name},
        "keep": f"{KEEP_DAYS}d",
        "lock": LOCK.mode,
    }
    await run.create("Archive", "main", spec, annotations={"sluice.dev/verify": "1"})


async def _run_phases(
    servers: ArchiveServers, s3: S3Access, month: FilledMonth, folder: Path, kubeconfig: Path, result: ExpiryResult
) -> None:
    kube = await Kube.connect(kubeconfig=str(kubeconfig), field_manager="bench")
    await serve_crds(kube)
    await kube.create({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": _NAMESPACE}})
    operator, writing = _OperatorPod(folder, kubeconfig, result), asyncio.create_task(month.keep_writing())
    try:
        run = _ExpiryRun(kube, operator, month, result)
        await _apply_archive(kube, run, servers, s3, month.repository.store.url)
        await run.wait_for("first pass", lambda: run.has_conditions("Readable", "ExpiredOnTime", "Locked"))
        with await run.start_verification(folder) as verification:
            await run.expire()
            await run.hold()
            async with servers.make_topics(PARTITIONS) as (target,):
                await run.plan_replay(target.name)
            await run.finish_verification(verification)
        await run.wait_for("last pass", lambda: run.has_conditions("Readable", "ExpiredOnTime", "Locked"))
        if writing.done():
            writing.result()
    finally:
        writing.cancel()
        operator.kill()
        await kube.close()


async def measure_expiry(part: str, servers: ArchiveServers, scale: float) -> ExpiryResult:
    """Fill the part's store, and run all phases."""
    result, folder = (
        ExpiryResult(max(10 * DAYS, round(COMMITS[part] * scale))),
        Path(tempfile.mkdtemp(dir=servers.folder)),
    )
    with _make_locked_bucket(part, servers, folder) as (s3, bucket):
        keys = {"AWS_ACCESS_KEY_ID": s3.access_key, "AWS_SECRET_ACCESS_KEY": s3.secret_key}
        address, began = (
            BucketAddress(url=f"s3://{bucket}/main", endpoint=s3.endpoint, region=s3.region, credentials=keys),
            time.monotonic(),
        )
        month = await FilledMonth.create(address, servers.kafka_id, result.commits)
        result.objects, result.seconds["filling"] = month.objects, round(time.monotonic() - began, 1)
        with control_plane.start(folder / "control-plane") as running:
            await _run_phases(servers, s3, month, folder, running.kubeconfig, result)
    return result
