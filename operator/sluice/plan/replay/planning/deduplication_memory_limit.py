"""The limit on keys and ids that workers can track, and advice for replays that may exceed it.

Users split a larger number of keys among replays. Workers could instead read everything once for each share, but
records that other producers write to the target meanwhile would count in only some of the shares.

Workers load this module: it does without the models of the API.
"""

from collections.abc import Iterable
from typing import Final

from sluice.plan.warnings.warning_codes import ReplayWarning, WarningCode, warning_sentence

MOST_ENTRIES: Final = 2_000_000
"""Keys and ids that one worker can track in all its partitions. Each takes 16 bytes, and briefly more in a merge."""
ADVICE: Final = (
    "increase spec.parallelism (up to one worker for each partition), or replay a shorter range. If the workers "
    "track keys, you can also split the keys among several ReplayJobs with spec.select.key.hashRange"
)


def key_memory_warnings(to_remember: Iterable[tuple[int, int]]) -> list[ReplayWarning]:
    """Warn if a worker may have too many keys to track; ``to_remember``: (worker, most keys) for each partition."""
    shares: dict[int, int] = {}
    for shard, entries in to_remember:
        shares[shard] = shares.get(shard, 0) + entries
    most = max(shares.values(), default=0)
    return [warn_of_many_keys(most)] if most > MOST_ENTRIES else []


@warning_sentence(WarningCode.TOO_MANY_KEYS)
def warn_of_many_keys(records: int) -> str:
    """One worker scans more records than it can track keys."""
    return (
        f"a worker can track at most {MOST_ENTRIES:,} distinct keys and ids, and one worker has to scan {records:,} "
        "records. If those records contain more distinct keys and ids than the limit, the replay fails, usually "
        f"before it copies anything. To avoid that, {ADVICE}"
    )
