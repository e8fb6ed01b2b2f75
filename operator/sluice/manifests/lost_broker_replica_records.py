"""Records of the replicas that a broker had before it was lost for too long, so that it can get them back.

A ConfigMap for each such broker, written before anything is moved; ``placements`` holds topic → partition → replicas.
A large record is compressed, since a ConfigMap holds only 1 MiB.
"""

import base64
import json
import zlib
from collections.abc import Mapping, Sequence
from typing import Any, Final

from sluice.api.body import MutableBody, labels_of
from sluice.manifests import labels, names
from sluice.manifests.metadata import make_config_map, metadata

PART: Final = "placements"
_KEY: Final = "placements"
_COMPRESSED_KEY: Final = "placements.zlib.base64"
_LONGEST_PLAIN: Final = 2**19
"""Characters up to which a record stays readable for people."""

Topics = Mapping[str, Mapping[int, Sequence[int]]]


def placements_record(
    cluster: str, namespace: str, broker: int, placements: Topics, owner: Mapping[str, Any] | None
) -> MutableBody:
    """ConfigMap with the replicas of each partition that a broker had."""
    marks = {**labels.cluster_labels(cluster), labels.NODE_ID: str(broker), labels.PART: PART}
    text = json.dumps(
        {
            topic: {str(number): list(placed) for number, placed in partitions.items()}
            for topic, partitions in placements.items()
        },
        sort_keys=True,
        separators=(",", ":"),
    )
    data = {_KEY: text}
    if len(text) > _LONGEST_PLAIN:
        data = {_COMPRESSED_KEY: base64.b64encode(zlib.compress(text.encode())).decode()}
    return make_config_map(metadata(names.placements(cluster, broker), namespace, marks, owner=owner), data)


def recorded_broker(body: Mapping[str, Any]) -> int | None:
    """Id of the broker whose previous replicas a ConfigMap records; None for any other ConfigMap."""
    marks = labels_of(body)
    known = marks.get(labels.PART) == PART and str(marks.get(labels.NODE_ID, "")).isdigit()
    return int(marks[labels.NODE_ID]) if known else None


def recorded_placements(body: Mapping[str, Any]) -> dict[str, dict[int, tuple[int, ...]]]:
    """The replicas by topic and partition that a ConfigMap records for a lost broker; empty if it is damaged."""
    broker, data = recorded_broker(body), body.get("data") or {}
    try:
        compressed = data.get(_COMPRESSED_KEY)
        placements = json.loads(zlib.decompress(base64.b64decode(compressed)) if compressed else data.get(_KEY, "{}"))
        return {
            str(topic): {
                int(number): tuple(map(int, replicas)) for number, replicas in partitions.items() if broker in replicas
            }
            for topic, partitions in placements.items()
        }
    except ValueError, TypeError, AttributeError, zlib.error:
        return {}
