"""The memory, open files and threads of the operator's process, and the soak's figures that follow from them."""

import re
import statistics
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path
from typing import Final, NamedTuple

_PROC: Final = Path("/proc")
_WARM_UP_DIVISOR: Final = 3
"""The first third of a run, 20 minutes of an hour, is for caches to fill."""
_WINDOW: Final = 1 / 60
"""The share of the run (a minute of an hour) whose lowest counts are used, because requests add files and threads."""


class Usage(NamedTuple):
    """The resource usage of the operator's process at one moment of the run."""

    seconds: float
    rss_mb: float
    peak_mb: float
    """The kernel's record of the largest ``rss_mb`` so far, which misses no peak between two samples."""
    children_mb: float
    """Of the processes that it starts for dry runs and schemas. They count against the container's limit too."""
    open_files: int
    threads: int
    bucket_threads: int = 0
    """Those of ``threads`` that are in the pool of the bucket's client, which grows and shrinks with its requests."""


def find_main_process(container_id: str) -> int:
    """The id on this machine of a container's first process. Raises LookupError if it doesn't run here."""
    for folder in _PROC.glob("[0-9]*"):
        with suppress(OSError):  # a process that has just ended
            is_first = re.search(r"^NSpid:.*\s1$", (folder / "status").read_text(), re.MULTILINE)
            if is_first and container_id in (folder / "cgroup").read_text():
                return int(folder.name)
    raise LookupError(f"container {container_id} has no process on this machine: use the embedded Kubernetes")


def read_usage(pid: int, seconds: float) -> Usage:
    """Raises OSError if the process has ended."""
    folder = _PROC / str(pid)
    status = (folder / "status").read_text()
    children = 0.0
    for file in folder.glob("task/*/children"):
        with suppress(OSError):  # a thread or a child that has just ended
            for child in file.read_text().split():
                children += _read_megabytes((_PROC / child / "status").read_text(), "RssAnon")
    return Usage(
        round(seconds, 1),
        _read_megabytes(status, "VmRSS"),
        _read_megabytes(status, "VmHWM"),
        children,
        open_files=len(list((folder / "fd").iterdir())),
        threads=len(names := _read_thread_names(folder)),
        bucket_threads=sum(name.startswith("tokio") for name in names),
    )


def _read_thread_names(folder: Path) -> list[str]:
    names = []
    for file in folder.glob("task/*/comm"):
        with suppress(OSError):  # a thread that has just ended
            names.append(file.read_text())
    return names


def _read_megabytes(status: str, field: str) -> float:
    found = re.search(rf"^{field}:\s+(\d+) kB", status, re.MULTILINE)
    if found is None:
        raise ProcessLookupError(f"the process has no {field}, so it has ended")
    return round(int(found[1]) * 1024 / 1e6, 1)


def compute_figures(samples: Sequence[Usage], seconds: float) -> dict[str, float]:
    """The figures of a run of this length."""
    peaks = {
        "soak_peak_mb": max(one.peak_mb for one in samples),
        "soak_peak_with_children_mb": round(max(one.rss_mb + one.children_mb for one in samples), 1),
    }
    if not (counts := compute_count_growth(samples, seconds)):
        return peaks
    later = [one for one in samples if one.seconds >= seconds / _WARM_UP_DIVISOR]
    hours, megabytes = [one.seconds / 3600 for one in later], [one.rss_mb for one in later]
    return peaks | {"soak_growth_mb_per_hour": round(statistics.linear_regression(hours, megabytes).slope, 1)} | counts


def compute_count_growth(samples: Sequence[Usage], seconds: float) -> dict[str, float]:
    """The growth of the open files and threads from the end of the warm-up to the end of a run of this length.

    Only growth is a sign of a leak, so a falling number gives a negative figure. A run that ended early has no figures.
    """
    warm, window = seconds / _WARM_UP_DIVISOR, max(seconds * _WINDOW, 10)
    at_warm = [one for one in samples if warm - window <= one.seconds <= warm]
    at_end = [one for one in samples if one.seconds >= seconds - window]
    if not at_warm or not at_end:
        return {}
    return {
        "soak_open_files_growth": min(one.open_files for one in at_end) - min(one.open_files for one in at_warm),
        "soak_threads_growth": min(one.threads for one in at_end) - min(one.threads for one in at_warm),
    }


def summarize(samples: Sequence[Usage], every: float) -> list[dict[str, float]]:
    """The medians of each interval of this many seconds."""
    intervals: dict[int, list[Usage]] = {}
    for one in samples:
        intervals.setdefault(int(one.seconds // every), []).append(one)
    return [
        {"minute": round((number + 1) * every / 60, 1)}
        | {
            name: statistics.median_low(getattr(one, name) for one in some)
            for name in ("rss_mb", "open_files", "threads", "bucket_threads")
        }
        for number, some in intervals.items()
    ]
