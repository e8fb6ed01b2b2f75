"""The crate kafka-backup-core behind ``peer/main.rs``: its build, and its configurations.

``python -m bench.archive.peer`` builds it ahead of a benchmark, and prints the program's path. The program takes the
path of a configuration. Start it with an empty environment: variables of AWS would override the bucket's endpoint.

The crate is compiled once with cargo, which takes more than 15 minutes. The build uses optimization level 3 and thin
LTO, except for the SQLite and PDF code, which these runs don't use. With its default settings, the peer recompresses
records with zstd and adds headers. The tuned peer uses lz4, no headers, segments of 32 MiB, and 4,000 records in each
restored batch.
"""

import hashlib
import json
import os
import shutil
import subprocess
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Final, Literal

import yaml

from bench.replay.listener import Listener
from harness.builds.cache import cache_folder, cached_state

Tuning = Literal["defaults", "tuned"]

_SOURCE: Final = Path(__file__).resolve().parent / "peer"
_PROGRAM: Final = "archive-peer"
_BACKUP_OPTIONS: Final[Mapping[Tuning, Mapping[str, object]]] = {
    "defaults": {},
    "tuned": {"compression": "lz4", "include_offset_headers": False, "segment_max_bytes": 32 * 1024 * 1024},
}
_RESTORE_OPTIONS: Final[Mapping[Tuning, Mapping[str, object]]] = {"defaults": {}, "tuned": {"produce_batch_size": 4000}}


@dataclass(frozen=True)
class PeerBucket:
    """A bucket that exists, at an S3 server's URL, and static credentials for it."""

    endpoint: str
    name: str
    access_key: str
    secret_key: str
    region: str = "us-east-1"


def build_peer() -> Path:
    """The program's path in the cache; it is compiled first if the lock, the manifest or ``main.rs`` is new.

    Raises:
        RuntimeError: in CI, without cargo, or if the build fails.
    """
    sources = b"".join((_SOURCE / name).read_bytes() for name in ("Cargo.lock", "Cargo.toml", "main.rs"))
    return cached_state(_PROGRAM, hashlib.sha256(sources).hexdigest(), _compile_into) / _PROGRAM


def write_backup_config(
    path: Path, tuning: Tuning, kafka: Listener, bucket: PeerBucket, *, backup: str, topic: str
) -> None:
    """Configure a backup of all that ``topic`` has now. ``backup`` is its folder in the bucket: a new one each time."""
    options = {"stop_at_current_offsets": True, **_BACKUP_OPTIONS[tuning]}
    _write_config(path, bucket, backup, {"mode": "backup", "source": _describe_kafka(kafka, topic), "backup": options})


def write_restore_config(
    path: Path, tuning: Tuning, kafka: Listener, bucket: PeerBucket, *, backup: str, topic: str, target: str
) -> None:
    """Configure a restore of ``topic`` from ``backup`` into ``target``, which must exist with as many partitions."""
    options = {"topic_mapping": {topic: target}, **_RESTORE_OPTIONS[tuning]}
    job = {"mode": "restore", "target": _describe_kafka(kafka, topic), "restore": options}
    _write_config(path, bucket, backup, job)


def count_backup_records(manifest: bytes) -> int:
    """The number of records that a backup's ``manifest.json`` lists."""
    count = 0
    for topic in json.loads(manifest)["topics"]:
        for partition in topic["partitions"]:
            count += sum(segment["record_count"] for segment in partition["segments"])
    return count


def _compile_into(folder: Path) -> None:
    if os.environ.get("CI"):
        raise RuntimeError("kafka-backup-core compiles too long for CI: run this benchmark on another machine")
    if shutil.which("cargo") is None:
        raise RuntimeError("kafka-backup-core is built with cargo, which isn't on PATH: install Rust")
    # The target folder stays, so that a build that was interrupted goes on where it was.
    target = cache_folder() / f"{_PROGRAM}-target"
    command = ["cargo", "build", "--release", "--locked", f"--manifest-path={_SOURCE / 'Cargo.toml'}"]
    if subprocess.run([*command, f"--target-dir={target}"]).returncode:
        raise RuntimeError("kafka-backup-core wasn't built: cargo's messages above say why")
    shutil.copy(target / "release" / _PROGRAM, folder)


def _describe_kafka(kafka: Listener, topic: str) -> dict[str, object]:
    section: dict[str, object] = {"bootstrap_servers": [kafka.bootstrap], "topics": {"include": [topic]}}
    if kafka.credentials is not None:
        section["security"] = {
            "security_protocol": "SSL",
            "ssl_ca_location": str(kafka.credentials / "ca.crt"),
            "ssl_certificate_location": str(kafka.credentials / "user.crt"),
            "ssl_key_location": str(kafka.credentials / "user.key"),
        }
    return section


def _write_config(path: Path, bucket: PeerBucket, backup: str, job: Mapping[str, object]) -> None:
    storage = {
        "backend": "s3",
        "endpoint": bucket.endpoint,
        "allow_http": bucket.endpoint.startswith("http://"),
        "region": bucket.region,
        "bucket": bucket.name,
        "access_key": bucket.access_key,
        "secret_key": bucket.secret_key,
    }
    path.write_text(yaml.safe_dump({**job, "backup_id": backup, "storage": storage}))


if __name__ == "__main__":
    print(build_peer())
