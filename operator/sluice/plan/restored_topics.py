"""The ids that topics had before their Kafka was restored from an archive.

A restored topic is the same topic with another id and other offsets. So a promise about the topic, such as a hold or a
minimum retention, follows it to the new id. An offset from before the restore names another record now, and is never
used.
"""

from collections.abc import Mapping
from dataclasses import dataclass, field
from datetime import datetime
from functools import cached_property
from typing import Final


@dataclass(frozen=True)
class RestoredTopics:
    """The topics that a restore has brought into one Kafka.

    Attributes:
        new_ids: each restored topic's id in this Kafka, by each of its previous ids.
        completed_at: when the restore ended; None if there was none.
        older_point: the time of the restore point, if it wasn't the newest, or else of its held-back partitions.
            The ledger is newer than that.
        is_complete: False if the restore was abandoned, so that the topics may lack records.
    """

    new_ids: Mapping[str, str] = field(default_factory=dict)
    completed_at: datetime | None = None
    older_point: datetime | None = None
    is_complete: bool = False

    def current_id(self, topic_id: str) -> str:
        """The id that a topic has in this Kafka: the restored topic's, if ``topic_id`` is a previous one."""
        return self.new_ids.get(topic_id, topic_id)

    def is_previous(self, topic_id: str) -> bool:
        """Whether this is the id that a restored topic had before the restore."""
        return topic_id in self.new_ids

    def previous_ids(self, topic_id: str) -> frozenset[str]:
        """The ids that the topic with this id had before the restore; empty if it wasn't restored."""
        return self._previous_by_new_id.get(topic_id, frozenset())

    def is_after(self, time: datetime) -> bool:
        """Whether the restore ended after ``time``. Offsets that were chosen at that time are the previous ones."""
        return self.completed_at is not None and time < self.completed_at

    def has_lost(self, time: datetime) -> bool:
        """Whether the restored topics and groups may lack what happened at ``time``, though the ledger has it."""
        return self.older_point is not None and time >= self.older_point

    @cached_property
    def _previous_by_new_id(self) -> dict[str, frozenset[str]]:
        previous: dict[str, frozenset[str]] = {}
        for previous_id, new_id in self.new_ids.items():
            previous[new_id] = previous.get(new_id, frozenset()) | {previous_id}
        return previous


NOT_RESTORED: Final = RestoredTopics()
