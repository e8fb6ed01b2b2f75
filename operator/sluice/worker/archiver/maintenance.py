"""The process of a maintenance Job. It prints its progress, and its termination message has the result."""

import asyncio
import json
from functools import lru_cache
from pathlib import Path

from sluice.archive.errors import ArchiveError, BucketUnreachableError, KeyManagerUnreachableError
from sluice.archive.keys.access import ArchiveAccess
from sluice.archive.repository import ArchiveRepository
from sluice.archive.store.interface import open_store
from sluice.archive.upkeep.maintenance import Progress, run_task
from sluice.worker.archiver.assignment import read_file
from sluice.worker.errors import BadPlanError, ExitCode
from sluice.worker.lifecycle import report_exit


async def run_mounted_task(
    access_file: Path, task_file: Path, progress: Progress
) -> tuple[ExitCode, dict[str, object]]:
    """Run one task, and return the exit code and the termination message. Kubernetes retries after an outage."""
    try:
        access, work = ArchiveAccess.from_json(read_file(access_file).decode()), json.loads(read_file(task_file))
        repository = await ArchiveRepository.open(open_store(access.bucket, access.lock), access.make_root_key())
        return ExitCode.DONE, {"result": await run_task(repository, work, progress)}
    except (ArchiveError, BadPlanError) as error:
        may_pass = isinstance(error, BucketUnreachableError | KeyManagerUnreachableError)
        return ExitCode.UNEXPECTED if may_pass else ExitCode.REFUSED, {"error": str(error)[:3000]}


def main(access_file: Path, task_file: Path) -> int:
    """Run one task, and return the exit code."""

    @lru_cache(maxsize=1)  # so that a line isn't repeated
    def print_progress(percent: int) -> None:
        print(json.dumps({"percent": percent}), flush=True)

    return report_exit(*asyncio.run(run_mounted_task(access_file, task_file, print_progress)))
