"""Prints the memory, in MB, that the first archive or schema adds to a process, and that each further one adds.

The archives to open, or the schemas to check, are read from standard input.

It imports only what the operator does, so that the libraries that are loaded at their first use count.
"""

import asyncio
import gc
import json
import os
import sys
from typing import Any

import sluice.handlers.process  # noqa: F401 - the operator's modules
from bench.production.soak_usage import read_usage
from harness.simulation.bucket import make_root_key
from sluice.api.base import build_models
from sluice.api.schema import TopicSchema
from sluice.archive.repository import ArchiveRepository
from sluice.archive.store.interface import BucketAddress, open_store
from sluice.plan.schema.compatibility import check_schema_change


async def _open_archive(address: Any) -> object:
    repository = await ArchiveRepository.open(open_store(BucketAddress(**address)), make_root_key())
    if not await repository.catalog.topics():
        raise RuntimeError("the archive has no topics")
    return repository


async def _check_schema(spec: Any) -> object:
    verdict = check_schema_change(TopicSchema.model_validate(spec))
    if verdict.refusals:
        raise RuntimeError(f"the schema is refused: {verdict.refusals}")
    return verdict


def _read_megabytes() -> float:
    gc.collect()
    return read_usage(os.getpid(), 0).rss_mb


async def _measure(subject: str, items: list[Any]) -> tuple[float, float]:
    add = _open_archive if subject == "archives" else _check_schema
    build_models()
    before = _read_megabytes()
    kept = [await add(items[0])]
    with_one = _read_megabytes()
    kept += [await add(item) for item in items[1:]]
    return with_one - before, (_read_megabytes() - with_one) / (len(kept) - 1)


if __name__ == "__main__":
    print(json.dumps(asyncio.run(_measure(sys.argv[1], json.load(sys.stdin)))))
