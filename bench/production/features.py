"""The memory that archives and schemas add to the operator. `features_process` measures each in a new process."""

import argparse
import asyncio
import json
import sys
import tempfile
from dataclasses import asdict
from pathlib import Path
from typing import Final, cast

from bench.archive.year import GeneratedYear
from bench.archive.year_plan import WatchedStore
from bench.production.results import PartResult
from bench.production.soak_scene import make_schema
from harness.scenarios.environment import run
from harness.servers.object_store import start_s3
from harness.simulation.bucket import make_root_key
from sluice.archive.repository import ArchiveRepository
from sluice.archive.store.interface import BucketAddress, ObjectStore, open_store
from sluice.plan.archive.amendments import NewTimeline

_FORMATS: Final = {"avro": "Avro", "protobuf": "Protobuf", "json": "JSONSchema"}
_FURTHER_SCHEMAS: Final = 100
_FIELDS: Final = 50
_FURTHER_ARCHIVES: Final = 4
_ARCHIVED_TOPICS: Final = 100
"""The number of archived topics. Each has ten partitions."""


def add_arguments(_: argparse._ArgumentGroup) -> None:
    """Add nothing, because this part has no flags."""


def measure(_: argparse.Namespace) -> PartResult:
    """The growth by the first archive or schema, which loads libraries, and by each further one."""
    figures: dict[str, float] = {}
    with tempfile.TemporaryDirectory() as folder, start_s3(Path(folder)) as s3:
        login = {"AWS_ACCESS_KEY_ID": s3.access_key, "AWS_SECRET_ACCESS_KEY": s3.secret_key}
        address = BucketAddress(
            url=f"s3://{s3.create_bucket(locked=True)}/main", endpoint=s3.endpoint, region=s3.region, credentials=login
        )
        asyncio.run(_generate_year(address))
        first, further = _measure_alone("archives", [asdict(address)] * (1 + _FURTHER_ARCHIVES))
    figures |= {"first_archive_mb": round(first, 1), "further_archive_mb": round(further, 1)}
    for name, format_ in _FORMATS.items():
        schemas = [make_schema(format_, _FIELDS, f"topic_{number}") for number in range(1 + _FURTHER_SCHEMAS)]
        first, further = _measure_alone("schemas", schemas)
        figures |= {f"first_{name}_schema_mb": round(first, 1), f"further_{name}_schema_kb": round(further * 1000)}
    return PartResult(figures, {"fields": _FIELDS, "archived_partitions": 10 * _ARCHIVED_TOPICS})


async def _generate_year(address: BucketAddress) -> None:
    """Store those of a year's commits and summaries that the Archive's reconciler reads."""
    repository = await ArchiveRepository.create(open_store(address), make_root_key())
    await repository.catalog.amend(NewTimeline(1, "generated"))
    year = GeneratedYear(repository, _ARCHIVED_TOPICS)
    await year.create_first_objects()
    generating = cast("ObjectStore", WatchedStore(open_store(address), year.create_object))
    await (await ArchiveRepository.open(generating, make_root_key())).catalog.topics()


def _measure_alone(subject: str, items: object) -> list[float]:
    command = [sys.executable, "-m", "bench.production.features_process", subject]
    return cast("list[float]", json.loads(run(command, stdin=json.dumps(items))))
