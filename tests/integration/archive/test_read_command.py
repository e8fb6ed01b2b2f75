"""The real ``sluice archive read`` and ``verify``, on SeaweedFS and with a root key in Vault."""

import asyncio
import json
import subprocess
import sys
from pathlib import Path

from harness.servers.object_store import S3Server
from harness.servers.vault import VaultServer
from harness.simulation.archive_builder import ArchiveBuilder
from sluice.archive.keys.root_keys import VaultAddress, VaultRootKey
from sluice.archive.store.interface import BucketAddress, open_store

SLUICE = str(Path(sys.executable).with_name("sluice"))


async def test_records_are_read_with_only_the_bucket_and_the_root_key(s3: S3Server, vault: VaultServer) -> None:
    url = f"s3://{s3.create_bucket()}/main"
    login = {"AWS_ACCESS_KEY_ID": s3.writer_access_key, "AWS_SECRET_ACCESS_KEY": s3.writer_secret_key}
    store = open_store(BucketAddress(url=url, endpoint=s3.endpoint, region=s3.region, credentials=login))
    archive = await ArchiveBuilder.create(store, VaultRootKey(VaultAddress(url=vault.address, token=vault.token)))
    orders, values = archive.add_topic("orders"), [f"{n:0500}" for n in range(3000)]  # more than a pipe holds
    archive.append(orders, 0, [(b"ann", b"erased"), *(value.encode() for value in values)])
    await archive.commit(point=True)
    await archive.erase(orders, b"ann")
    environment = {**login, "AWS_ENDPOINT_URL": s3.endpoint, "AWS_REGION": s3.region, "VAULT_TOKEN": vault.token}

    def run(command: str, *flags: str, only_a_line: bool = False) -> tuple[int, bytes, bytes]:
        words = [SLUICE, "archive", command, url, "--vault", vault.address, *flags]
        with subprocess.Popen(words, env=environment, stdout=subprocess.PIPE, stderr=subprocess.PIPE) as process:
            printed = process.stdout.readline() if only_a_line else process.stdout.read()
            process.stdout.close()
            told = process.stderr.read()
        return process.returncode, printed, told

    code, printed, told = await asyncio.to_thread(run, "read", "--topic", "orders", "--json")
    assert (code, told) == (0, b"")
    assert [json.loads(line)["value"] for line in printed.splitlines()] == values
    code, printed, told = await asyncio.to_thread(run, "read", "--topic", "orders", only_a_line=True)
    assert (code, b"  0:1  " in printed, told) == (141, True, b"")
    code, printed, told = await asyncio.to_thread(run, "verify")
    assert (code, b"is intact" in printed, told) == (0, True, b"")
