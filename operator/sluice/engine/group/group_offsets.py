"""Positions of groups of both types: committed offsets, or a share group's first unfinished offsets."""

from collections.abc import Mapping, Sequence

from sluice.api.capabilities import Capability
from sluice.api.objects import ConsumerGroup
from sluice.api.reasons import Reason
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.admin.group_offsets import get_metadata, get_offsets
from sluice.kafka.errors import KafkaRefusedError, ResultsByKey
from sluice.kafka.feature_support import require_support
from sluice.plan.group.lag import Lag
from sluice.plan.group.share_groups import TOO_OLD, SharePosition, share_lag, share_position
from sluice.plan.group.snapshot import OffsetMetadata, Positions
from sluice.plan.group.start_positions import group_id, partitions_of
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.records.commit_metadata import carry_metadata

Offsets = dict[TopicPartition, int]


class GroupOffsets:
    """Reads the positions of one cluster's groups. Only share groups cost requests of their own."""

    def __init__(self) -> None:
        self._shares: dict[str, dict[TopicPartition, SharePosition]] = {}
        self._last_read: dict[str, tuple[Positions, OffsetMetadata]] = {}
        """The commits of groups that have metadata. A snapshot needs the metadata of the same moment as its offsets."""

    def forget(self, name: str) -> None:
        """Drop what is cached for a group id."""
        self._last_read.pop(name, None)
        self._shares.pop(name, None)

    async def read(self, admin: KafkaAdmin, groups: Sequence[ConsumerGroup]) -> ResultsByKey[str, Offsets]:
        """The position of each group, by its id, in the partitions in which it has one."""
        plain = [group_id(group) for group in groups if not group.spec.is_share]
        shared = [group for group in groups if group.spec.is_share]
        answers = await self._read_shares(admin, shared) if shared else ResultsByKey[str, Offsets]()
        if plain:
            await require_support(admin, Capability.LAG)
            answers.add(await self._read_with_metadata(admin, plain))
        return answers

    def get_metadata(self, group: ConsumerGroup, committed: Positions) -> OffsetMetadata:
        """The metadata of a group's ``committed`` offsets as of the last `read`."""
        offsets, metadata = self._last_read.get(group_id(group), ({}, {}))
        return carry_metadata(metadata, offsets, committed)

    async def _read_with_metadata(self, admin: KafkaAdmin, names: Sequence[str]) -> ResultsByKey[str, Offsets]:
        commits = await admin.each_group_position(dict.fromkeys(names))
        answers: ResultsByKey[str, Offsets] = ResultsByKey(errors=commits.errors)
        for name, committed in commits.found.items():
            answers.found[name] = get_offsets(committed)
            self._last_read.pop(name, None)
            if metadata := get_metadata(committed):
                self._last_read[name] = answers.found[name], metadata
        return answers

    def lags(self, group: ConsumerGroup, from_position: Mapping[TopicPartition, Lag]) -> Mapping[TopicPartition, Lag]:
        """Subtract a share group's finished records from its measured lag. Other groups' lag is unchanged."""
        if not group.spec.is_share:
            return from_position
        positions = self._shares.get(group_id(group), {})
        return {place: share_lag(lag, positions.get(place)) for place, lag in from_position.items()}

    async def _read_shares(self, admin: KafkaAdmin, groups: Sequence[ConsumerGroup]) -> ResultsByKey[str, Offsets]:
        """Read the first unfinished offsets of share groups, by group id, and cache their details for `lags`."""
        names = sorted({name for group in groups for name in group.spec.topics})
        topics = (await admin.each_topic(names)).found
        # Before the lag: a group without lag has then finished everything before these ends.
        ends = (await admin.each_latest_offset(partitions_of(names, topics), topics)).found
        shares = await admin.each_share_offsets([group_id(group) for group in groups])

        answers: ResultsByKey[str, Offsets] = ResultsByKey()
        for name, offsets in shares.found.items():
            before = self._shares.get(name, {})
            self._shares[name] = {
                place: share_position(offset, ends.get(place), before.get(place)) for place, offset in offsets.items()
            }
            answers.found[name] = {place: share.offset for place, share in self._shares[name].items()}
        too_old = KafkaRefusedError(Reason.UNSUPPORTED, TOO_OLD)
        for name, error in shares.errors.items():
            answers.errors[name] = too_old if error.code == "UNSUPPORTED_VERSION" else error
        return answers
