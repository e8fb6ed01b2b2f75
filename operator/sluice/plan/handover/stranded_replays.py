"""The ReplayJobs that copy stranded records from the previous primary to the new one."""

import hashlib
import re
from collections.abc import Iterable, Sequence
from itertools import batched
from typing import Any, Final

from sluice.api.base import API_VERSION
from sluice.api.objects import Key
from sluice.api.replay_spec import Ordering
from sluice.api.standby import StrandedRange
from sluice.plan.standby.handover import StrandedOffsets

_MOST_OVERRIDES: Final = 1000


def build_stranded_replays(
    stranded: Iterable[StrandedRange | StrandedOffsets],
    promotion_id: str,
    *,
    source: Key,
    target: Key,
    compacted: Iterable[str] = (),
) -> list[dict[str, Any]]:
    """Build a manifest for each topic, in the namespace of the MessagingCluster ``source``.

    The copies follow the records that the new primary has received since. In a ``compacted`` topic they would replace
    newer values, so a record is skipped there if its key was written again.
    """
    by_topic: dict[str, list[StrandedOffsets]] = {}
    for each in sorted(StrandedOffsets(each.topic, each.partition, each.start, each.end) for each in stranded):
        by_topic.setdefault(each.topic, []).append(each)
    orderings = dict.fromkeys(by_topic, Ordering.ACCEPT_REORDERING) | dict.fromkeys(compacted, Ordering.SKIP_SUPERSEDED)
    return [
        _build_replay(some, promotion_id, source, target, orderings[topic])
        for topic, ranges in by_topic.items()
        for some in batched(ranges, _MOST_OVERRIDES, strict=False)
    ]


def _build_replay(
    ranges: Sequence[StrandedOffsets], promotion_id: str, source: Key, target: Key, ordering: Ordering
) -> dict[str, Any]:
    # The name doesn't depend on the offsets, so a manifest with grown ranges is rejected instead of repeating records.
    topic = ranges[0].topic
    digest = hashlib.sha256(f"{promotion_id}/{topic}/{ranges[0].partition // _MOST_OVERRIDES}".encode()).hexdigest()[:8]
    overrides = [
        {"partition": each.partition, "from": {"offset": each.start}, "to": {"offset": each.end}} for each in ranges
    ]
    return {
        "apiVersion": API_VERSION,
        "kind": "ReplayJob",
        "metadata": {
            "name": re.sub("[^a-z0-9]+", "-", f"stranded-{topic[:24].lower()}-{digest}"),
            "namespace": source.namespace,
        },
        "spec": {
            "clusterRef": {"name": source.name},
            "source": {
                "topic": topic,
                "range": {"partitions": [each.partition for each in ranges], "overrides": overrides},
            },
            "target": {"clusterRef": {"name": target.name, "namespace": target.namespace}, "topic": topic},
            "ordering": ordering.value,
        },
    }
