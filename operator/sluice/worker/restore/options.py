"""The files that the operator keeps up to date for a restore's workers, in the folder of ``--archive``."""

import json
from collections.abc import Mapping
from dataclasses import asdict, dataclass, field
from typing import Final

from sluice.plan.restore.compaction_limits import LEAST_TRACKED_KEYS, CompactionLimits

ACCESS_FILE: Final = "access.json"
"""An `ArchiveAccess`: the bucket, its credentials and the root key."""
OPTIONS_FILE: Final = "options.json"


@dataclass(frozen=True)
class RestoreOptions:
    """The settings of a restore that may change while its workers run.

    Attributes:
        allowed_missing: objects whose offsets are skipped if they are damaged. A name that ends with / is a folder.
        compacted: by id in the archive, the topics whose superseded records are left out.
        most_keys: the memory for scans of compacted topics, in the unit of `divide_scan_memory`.
    """

    allowed_missing: tuple[str, ...] = ()
    compacted: Mapping[str, CompactionLimits] = field(default_factory=dict)
    most_keys: int = LEAST_TRACKED_KEYS

    def allows_missing(self, name: str) -> bool:
        """Whether the user has confirmed a restore without this object."""
        return any(
            name.startswith(allowed) if allowed.endswith("/") else name == allowed for allowed in self.allowed_missing
        )

    def to_json(self) -> str:
        """The contents of the file."""
        return json.dumps(asdict(self), sort_keys=True)

    @classmethod
    def from_json(cls, text: str) -> RestoreOptions:
        """Parse the file. Fields of later releases are ignored, since running workers outlive an upgrade."""
        value = json.loads(text)
        compacted = {topic_id: CompactionLimits(*limits) for topic_id, limits in value["compacted"].items()}
        return cls(tuple(value["allowed_missing"]), compacted, value["most_keys"])
