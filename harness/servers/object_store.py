"""Real object stores for tests: SeaweedFS and MinIO for S3, and Azurite for Azure's blobs."""

import base64
import hashlib
import hmac
import json
import os
import secrets
import shutil
import signal
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from email.utils import formatdate
from functools import cache
from pathlib import Path
from typing import Any, Final
from urllib.request import ProxyHandler, Request, build_opener

import boto3
from botocore.config import Config
from botocore.exceptions import BotoCoreError, ClientError
from obstore.store import AzureStore, S3Store

from harness.builds.builders import run
from harness.builds.cache import cached_state
from harness.local_kubernetes.embedded import binaries
from harness.processes.lifecycle import Process, free_port, server_listens
from harness.waiting import wait_until

SEAWEEDFS_OPTIONS: Final = (
    *("server", "-filer", "-s3", "-master.telemetry=false", "-s3.port.iceberg=0"),
    # Only S3 may be reached from elsewhere: the other parts ask for no credentials.
    *("-ip=127.0.0.1", "-ip.bind=127.0.0.1"),
    # Each bucket has volumes of its own. They take only the space of what is in them.
    *("-master.volumeSizeLimitMB=1024", "-volume.max=5000", "-volume.minFreeSpace=100MiB"),
    "-s3.allowDeleteBucketNotEmpty=false",  # as S3 has it
    "-s3.iam=false",  # with it, the policies in the file of identities allow nothing
)
SEAWEEDFS_ENVIRONMENT: Final = {"WEED_MASTER_VOLUME_GROWTH_COPY_1": "1"}
"""A new bucket gets one volume rather than seven."""
_AZURITE: Final = Path(__file__).parent / "azurite"
_FIRST_BUCKET: Final = "readiness"


@dataclass(frozen=True, kw_only=True)
class S3Access:
    """Where an S3 server is, and its two identities."""

    endpoint: str
    region: str = "us-east-1"
    access_key: str = "admin"
    secret_key: str = field(default_factory=lambda: secrets.token_hex(20))
    writer_access_key: str = "writer"
    """May read, write, list and lock in all buckets, but delete nothing."""
    writer_secret_key: str = field(default_factory=lambda: secrets.token_hex(20))
    further_access_keys: tuple[str, ...] = ()
    """Of the administrator, each with ``secret_key``."""

    def client(self, *, writer: bool = False) -> Any:
        """A client of boto3 that repeats no request; the administrator's, unless it is for the ``writer``."""
        access_key, secret_key = self._choose_keys(writer)
        config = Config(
            signature_version="s3v4",
            s3={"addressing_style": "path"},
            retries={"total_max_attempts": 1},
            proxies={},
            defaults_mode="legacy",  # with "auto" in a user's settings, it would ask the cloud where it runs
        )
        return _open_boto_session().client(
            "s3",
            endpoint_url=self.endpoint,
            region_name=self.region,
            aws_access_key_id=access_key,
            aws_secret_access_key=secret_key,
            config=config,
        )

    def open_store(self, bucket: str, *, writer: bool = False) -> S3Store:
        """A bucket for obstore."""
        access_key, secret_key = self._choose_keys(writer)
        return S3Store(
            bucket,
            endpoint=self.endpoint,
            region=self.region,
            access_key_id=access_key,
            secret_access_key=secret_key,
            client_options={"allow_http": True},
        )

    def create_bucket(self, name: str | None = None, *, locked: bool = False) -> str:
        """Create a bucket, and return its name. A ``locked`` one has versions, and its objects can be locked."""
        name = name or f"bucket-{secrets.token_hex(6)}"
        self.client().create_bucket(Bucket=name, **({"ObjectLockEnabledForBucket": True} if locked else {}))
        return name

    def render_identities(self) -> str:
        """SeaweedFS's file of identities."""
        # Its own right "Write" includes deleting, so the writer has a policy.
        actions = ["s3:Get*", "s3:List*", "s3:PutObject*", "s3:*MultipartUpload", "s3:UploadPart"]
        allowed = {"Effect": "Allow", "Action": actions, "Resource": ["*"]}
        policy = {"Version": "2012-10-17", "Statement": [allowed]}
        admin = [
            {"accessKey": key, "secretKey": self.secret_key} for key in (self.access_key, *self.further_access_keys)
        ]
        writer = {"accessKey": self.writer_access_key, "secretKey": self.writer_secret_key}
        identities = [
            {"name": "admin", "credentials": admin, "actions": ["Admin", "Read", "Write", "List", "Tagging"]},
            {"name": "writer", "credentials": [writer], "policyNames": ["no-deletion"]},
        ]
        return json.dumps(
            {"identities": identities, "policies": [{"name": "no-deletion", "content": json.dumps(policy)}]}
        )

    def stores_objects(self) -> bool:
        """Whether objects can be written.

        SeaweedFS answers requests before it has a volume. Once it has one, it holds back all writes until 15 s after
        its start, which no option changes. The second write here waits for that, so that no test meets it.
        """
        client = self.client()
        try:
            if _FIRST_BUCKET not in [bucket["Name"] for bucket in client.list_buckets()["Buckets"]]:
                self.create_bucket(_FIRST_BUCKET)
            for key in ("first", "second"):
                client.put_object(Bucket=_FIRST_BUCKET, Key=key, Body=b"probe")
        except BotoCoreError, ClientError:
            return False
        return True

    def _choose_keys(self, writer: bool) -> tuple[str, str]:
        return (self.writer_access_key, self.writer_secret_key) if writer else (self.access_key, self.secret_key)


@cache
def _open_boto_session() -> Any:
    """One for all clients: it reads the description of S3 once."""
    return boto3.Session()


@dataclass(frozen=True, kw_only=True)
class S3Server(S3Access):
    """A SeaweedFS in one process."""

    folder: Path
    command: tuple[str, ...]
    _started: list[Process] = field(default_factory=list)

    @property
    def process(self) -> Process:
        """The one that was started last."""
        return self._started[-1]

    def kill(self) -> None:
        """End it without warning; its data stay."""
        for process in self._started:
            process.kill()

    def restart(self) -> None:
        """Kill it if it runs, start it with the same ports and data, and wait until it stores objects."""
        self.kill()
        environment = {**SEAWEEDFS_ENVIRONMENT, "HOME": str(self.folder), "TMPDIR": str(self.folder)}
        self._started.append(Process(self.command, self.folder / "log", environment))
        wait_until(self._is_ready, lambda: f"SeaweedFS stores objects:\n{self.process.tail()}")

    def pause(self) -> None:
        """Freeze it: connections are accepted, and nothing is answered."""
        os.kill(self.process.pid, signal.SIGSTOP)
        os.waitpid(self.process.pid, os.WUNTRACED)  # until the last of its threads has stopped, it may answer

    def resume(self) -> None:
        """Let it go on, also with the requests that have waited."""
        os.kill(self.process.pid, signal.SIGCONT)

    def _is_ready(self) -> bool:
        return server_listens(self.process, self.endpoint) and self.stores_objects()


@contextmanager
def start_s3(
    folder: Path, *, host: str = "127.0.0.1", options: tuple[str, ...] = (), further_access_keys: tuple[str, ...] = ()
) -> Iterator[S3Server]:
    """SeaweedFS with its data and log in ``folder``, once it stores objects. S3 is served at the address ``host``."""
    (folder / "data").mkdir(parents=True)
    port = free_port()
    command = [str(binaries.seaweedfs()), *SEAWEEDFS_OPTIONS, *options, f"-dir={folder / 'data'}"]
    command += [f"-s3.config={folder / 's3.json'}", f"-s3.ip.bind={host}", f"-s3.port={port}"]
    command += [f"-{part}.port={free_port()}" for part in ("master", "volume", "filer")]
    command += [f"-{part}.port.grpc={free_port()}" for part in ("master", "volume", "filer", "s3")]
    server = S3Server(
        endpoint=f"http://{host}:{port}", folder=folder, command=tuple(command), further_access_keys=further_access_keys
    )
    (folder / "s3.json").write_text(server.render_identities())
    try:
        server.restart()
        yield server
    finally:
        server.kill()
        # It makes a socket for each of its ports there, whatever TMPDIR says.
        for number in (option.rpartition("=")[2] for option in command if ".port" in option):
            for left in Path("/tmp").glob(f"seaweedfs-*-{number}.sock"):  # noqa: S108
                left.unlink(missing_ok=True)


@contextmanager
def start_minio(folder: Path) -> Iterator[S3Access]:
    """MinIO on loopback, with its data and log in ``folder``. Its writer is its administrator, and so may delete."""
    (folder / "data").mkdir(parents=True)
    address, secret = f"127.0.0.1:{free_port()}", secrets.token_hex(20)
    server = S3Access(
        endpoint=f"http://{address}", secret_key=secret, writer_access_key="admin", writer_secret_key=secret
    )
    environment = {"HOME": str(folder), "MINIO_ROOT_USER": server.access_key, "MINIO_ROOT_PASSWORD": secret}
    # It would look for updates, could report to its maker, and would serve a console on all addresses.
    environment |= dict.fromkeys(("MINIO_UPDATE", "MINIO_CALLHOME_ENABLE", "MINIO_BROWSER"), "off")
    command = [str(binaries.minio()), "server", "--quiet", "--address", address, str(folder / "data")]
    process = Process(command, folder / "log", environment)
    try:
        wait_until(
            lambda: server_listens(process, server.endpoint) and server.stores_objects(),
            lambda: f"MinIO stores objects:\n{process.tail()}",
        )
        yield server
    finally:
        process.kill()


@dataclass(frozen=True)
class AzuriteServer:
    """Microsoft's emulator of Azure's blobs. It has no versions and no locks."""

    endpoint: str
    """With the account as its path."""
    account: str
    key: str

    def create_container(self, name: str | None = None) -> str:
        """Create a container, and return its name."""
        name = name or f"container-{secrets.token_hex(6)}"
        headers = {"x-ms-date": formatdate(usegmt=True), "x-ms-version": "2023-11-03"}
        # Azure's Shared Key: the method, eleven standard headers (all empty here), Azure's own, and the resource.
        lines = ["PUT", *[""] * 11, *(f"{header}:{value}" for header, value in headers.items())]
        lines += [f"/{self.account}/{self.account}/{name}", "restype:container"]
        signature = base64.b64encode(hmac.digest(base64.b64decode(self.key), "\n".join(lines).encode(), "sha256"))
        headers["Authorization"] = f"SharedKey {self.account}:{signature.decode()}"
        request = Request(f"{self.endpoint}/{name}?restype=container", headers=headers, method="PUT")  # noqa: S310
        build_opener(ProxyHandler({})).open(request, timeout=60).close()
        return name

    def open_store(self, container: str) -> AzureStore:
        """A container for obstore."""
        return AzureStore(
            container,
            endpoint=self.endpoint,
            account_name=self.account,
            account_key=self.key,
            client_options={"allow_http": True},
        )


@contextmanager
def start_azurite(folder: Path) -> Iterator[AzuriteServer]:
    """Azurite on loopback, with its data and log in ``folder``."""
    run([str(Path(__file__).parents[2] / "hack" / "setup.sh"), "node"], "installing Node.js")
    folder.mkdir(parents=True, exist_ok=True)
    port, account, key = free_port(), "sluice", base64.b64encode(secrets.token_bytes(64)).decode()
    command = ["node", str(_install_azurite()), "--blobHost", "127.0.0.1", "--blobPort", str(port)]
    command += ["--location", str(folder), "--disableTelemetry", "--skipApiVersionCheck"]
    process = Process(command, folder / "log", {"PATH": os.environ["PATH"], "AZURITE_ACCOUNTS": f"{account}:{key}"})
    server = AzuriteServer(f"http://127.0.0.1:{port}/{account}", account, key)
    try:
        wait_until(lambda: server_listens(process, server.endpoint), lambda: f"Azurite listens:\n{process.tail()}")
        yield server
    finally:
        process.kill()


def _install_azurite() -> Path:
    """The script of its server of blobs, in the cache. npm checks each package against the lock file's hash."""

    def fill(work: Path) -> None:
        for name in ("package.json", "package-lock.json"):
            shutil.copy(_AZURITE / name, work)
        options = ["--ignore-scripts", "--no-audit", "--no-fund", "--no-update-notifier"]
        run(["npm", "ci", "--prefix", str(work), *options], "installing Azurite")

    stamp = hashlib.sha256((_AZURITE / "package-lock.json").read_bytes()).hexdigest()
    return cached_state("azurite", stamp, fill) / "node_modules" / ".bin" / "azurite-blob"
