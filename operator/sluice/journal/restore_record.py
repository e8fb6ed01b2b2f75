"""Stores a restore's frozen plan and its stage in a topic of the restored Kafka cluster.

So it lasts exactly as long as the restored records do, whatever becomes of Kubernetes.
"""

import hashlib
import json
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from enum import StrEnum
from typing import Final

from pydantic import TypeAdapter

from sluice.api.restore import RestoreStatus
from sluice.journal.internal_topic import InternalTopic, Settings
from sluice.kafka.admin.client import KafkaAdmin
from sluice.manifests.names import RECORD_TOPIC
from sluice.plan.restore.frozen_plan import RestorePlan

STANDBY_KEY: Final = b"standby"
"""The key of a standby's record, which is in the same topic."""
_CONFIG: Final = (("cleanup.policy", "compact"),)
_PART_BYTES: Final = 400_000


class RestoreStage(StrEnum):
    """The stages of a restore, in their order. Each has its own key, so a late write undoes nothing."""

    FROZEN = "frozen"
    """The plan is approved. Topics may exist, and no worker has run."""
    COPYING = "copying"
    """Start positions are committed: from now on, a missing position has been lost."""
    ENDED = "ended"


@dataclass(frozen=True)
class RestoreRecord:
    """A restore's stage, its status when it reached that stage, and from `COPYING` on the new topics' ids by name."""

    stage: RestoreStage
    plan: RestorePlan
    status: RestoreStatus
    requested_by: str = ""
    topic_ids: Mapping[str, str] = field(default_factory=dict)


_RECORD: Final = TypeAdapter(RestoreRecord)


def encode_record(record: RestoreRecord) -> bytes:
    """A record as JSON."""
    return _RECORD.dump_json(record)


def decode_record(data: bytes) -> RestoreRecord:
    """The reverse of `encode_record`, for records of any release. Raises `ValueError` if it is malformed."""
    try:
        document = json.loads(data)
        # Releases 0.4.0 to 0.6.0 store some fields of the status beside it.
        document["status"] |= document.get("added_to_status", {})
    except (AttributeError, KeyError, TypeError) as error:
        raise ValueError(f"the restore's saved state in Kafka is malformed: {error!r}") from error
    return _RECORD.validate_python(document)


def open_record_topic(admin: KafkaAdmin, fence: Callable[[], None], optional: Settings = ()) -> InternalTopic:
    """The topic with the record of a restore or a standby."""
    return InternalTopic(admin, fence, RECORD_TOPIC, _CONFIG, optional)


class RestoreRecords:
    """The topic with the record. Only the leading operator writes to it."""

    def __init__(self, admin: KafkaAdmin, fence: Callable[[], None]) -> None:
        self._topic = open_record_topic(admin, fence)

    async def read(self) -> RestoreRecord | None:
        """The record of the latest stage; None if no restore has begun in this Kafka.

        Raises:
            KafkaError: it can't be read now.
            ValueError: it is malformed.
        """
        values = {key: value or b"" for key, value in await self._topic.read(lambda key, _: key != STANDBY_KEY)}
        for stage in reversed(RestoreStage):
            parts = values.get(stage.encode())
            if parts is not None:
                return decode_record(b"".join(values.get(key, b"") for key in parts.split()))
        return None

    async def write(self, record: RestoreRecord) -> None:
        """Write a record in parts, and last the list of their keys, by which it counts."""
        data = encode_record(record)
        parts = {
            f"{record.stage}/{hashlib.sha256(data).hexdigest()[:16]}/{at}".encode(): data[at : at + _PART_BYTES]
            for at in range(0, len(data), _PART_BYTES)
        }
        kept = await self._topic.ensure()
        await self._topic.append(kept.topic_id, [*parts.items(), (record.stage.encode(), b" ".join(parts))])
