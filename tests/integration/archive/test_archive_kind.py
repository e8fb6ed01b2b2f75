"""An Archive on a real API server, Kafka with ACLs, SeaweedFS and Vault. Its Jobs' commands run as processes."""

import asyncio
import subprocess
import sys
from base64 import b64decode
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from datetime import UTC, datetime, timedelta
from pathlib import Path

from harness.integration.replay import fill, make_topic, outcome
from harness.integration.replay_world import acls
from harness.integration.waiting import eventually, eventually_equals
from harness.integration.world import World
from harness.servers.kafka import KafkaCluster
from harness.servers.object_store import S3Server
from harness.servers.vault import VaultServer
from sluice.api.objects import Key
from sluice.api.reasons import Reason
from sluice.archive.repository import ArchiveRepository
from sluice.engine.archive.writer import ARCHIVE_WORKERS, writer_group
from sluice.engine.runtime.errors import UserError
from sluice.plan.archive.commits import RestorePoint


@asynccontextmanager
async def run_job(here: World, noun: str, folder: Path) -> AsyncIterator[subprocess.Popen[str]]:
    """Run a Job's command on copies of its volumes."""
    jobs = await here.list("Job", "batch/v1")
    (job,) = (one for one in jobs if one["metadata"]["labels"]["app.kubernetes.io/name"] == f"sluice-{noun}")
    pod = job["spec"]["template"]["spec"]
    for volume in pod["volumes"]:
        (folder / volume["name"]).mkdir(parents=True)
        if "emptyDir" not in volume:
            is_secret = "secret" in volume
            name = volume["secret"]["secretName"] if is_secret else volume["configMap"]["name"]
            found = await here.kube.get("v1", "Secret" if is_secret else "ConfigMap", here.namespace, name)
            assert found is not None, name
            for file, text in found["data"].items():
                (folder / volume["name"] / file).write_bytes(b64decode(text) if is_secret else text.encode())
    arguments = [f"{folder}{word}" if word.startswith("/") else word for word in pod["containers"][0]["command"][1:]]
    command = [sys.executable, "-m", "harness.integration.sluice_command", *arguments]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as process:  # noqa: ASYNC220 - it doesn't wait
        try:
            yield process
        finally:
            process.kill()


async def open_archive(here: World, key: Key) -> ArchiveRepository:
    return await here.context.archives.open(here.context.archives.find(key.namespace, key.name))


async def test_the_archive_writer_works_with_its_generated_acls_and_verification_passes_after_a_rotation(
    here: World, guarded: KafkaCluster, s3: S3Server, vault: VaultServer, tmp_path: Path
) -> None:
    topic = await asyncio.to_thread(make_topic, guarded, 2)
    await asyncio.to_thread(fill, guarded, topic, 100, 2)
    bucket = await asyncio.to_thread(s3.create_bucket)
    logins = {"writer": (s3.writer_access_key, s3.writer_secret_key), "admin": (s3.access_key, s3.secret_key)}
    for name, (key_id, secret) in logins.items():
        await here.make_secret(name, {"AWS_ACCESS_KEY_ID": key_id, "AWS_SECRET_ACCESS_KEY": secret})
    token = (await asyncio.to_thread(vault.request, "POST", "auth/token/create", {}))["auth"]["client_token"]
    await here.make_secret("vault", {"token": token})
    storage = {"url": f"s3://{bucket}/main", "endpoint": s3.endpoint, "region": s3.region}
    spec = {
        "topics": {"names": [topic]},
        "storage": storage | {"secretName": "writer", "operatorSecretName": "admin"},
        "encryption": {"vault": {"address": vault.address, "secretName": "vault"}},
        "keep": "7d",
    }
    key, here.now = await here.apply("Archive", "main", spec), datetime.now(UTC)
    await here.settle(key)
    archive = here.context.archives.find(key.namespace, key.name)
    try:
        async with run_job(here, "archive", tmp_path / "writer") as writer:

            async def find_point() -> RestorePoint | None:
                assert writer.poll() is None, outcome(writer)
                found = await (await open_archive(here, key)).catalog.find_point()
                return found.point if found else None

            point = await eventually(find_point, "a restore point", pause=0.5)
        assert [list(one.ends) for one in point.topics if one.name == topic] == [[50, 50]]

        here.now = datetime.fromtimestamp(point.time_ms / 1000, UTC) + timedelta(seconds=15)
        await here.apply("Archive", "main", spec, annotations={"sluice.dev/rotate": "1"})
        await here.settle(key)
        assert await here.condition(key) == ("True", "Ready")
        assert (await here.status(key))["rotated"] == "1"
        await here.apply("Archive", "main", spec, annotations={"sluice.dev/rotate": "1", "sluice.dev/verify": "1"})
        await here.settle(key)
        async with run_job(here, "archive-verify", tmp_path / "verify") as verification:
            code, summary = await asyncio.to_thread(outcome, verification)
        assert (code, summary["result"]["sound"]) == (0, True), summary

        await asyncio.to_thread(vault.request, "POST", "auth/token/revoke", {"token": token})
        here.now += timedelta(minutes=5)
        refusal = (await here.reconcile(key))[key]
        assert isinstance(refusal, UserError), refusal
        assert (refusal.reason, "Renew the token" in refusal.message) == (Reason.KEY_REFUSED, True)
    finally:
        await here.delete(key)
        await here.settle(key)
        await here.admin.delete_topics([topic])
        await here.admin.delete_group(writer_group(archive))
    await eventually_equals(lambda: acls(here.admin, ARCHIVE_WORKERS.run_name(archive)), set())
    assert (await asyncio.to_thread(s3.client().head_object, Bucket=bucket, Key="main/archive.json"))["ContentLength"]
