"""Queries Kafka for the facts that decide whether a stray folder may be deleted.

These facts are the folder's topic, the topic's retention, and whether the live partition contains the folder's last
batch.
"""

from collections.abc import AsyncIterator, Collection, Mapping, Sequence
from datetime import datetime
from itertools import batched
from typing import Final, NamedTuple

from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.admin.samples import ANSWER_BYTES
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.replicas.expired_stray_folders import EXPIRY_KEYS, has_folder_expired
from sluice.plan.replicas.stray_folders import (
    HeldNames,
    StrayBatch,
    StrayFolder,
    StrayTopics,
    StrayVerdict,
    judge_live_batch,
    judge_stray_folder,
)
from sluice.plan.settings.temporary_topic_overrides import OwnSettings

_TOPICS_AT_ONCE: Final = 200
"""Topics that are described together, which limits the memory for a broker that returns with thousands."""
_ROUNDS: Final = 8
"""The rounds of Fetch requests in one check. Each asks for about `ANSWER_BYTES` from all leaders together."""
_BEFORE_COMPARISON: Final = (StrayVerdict.COMPARING, StrayVerdict.NOT_IN_SYNC, StrayVerdict.UNKNOWN)
"""The verdicts that only wait for a comparison, so that the result of an earlier one replaces them."""


class _Comparison(NamedTuple):
    folder: StrayFolder
    place: TopicPartition
    last: StrayBatch


async def judge_stray_folders(
    admin: KafkaAdmin,
    folders: Sequence[StrayFolder],
    held: HeldNames,
    not_continued: Collection[StrayFolder],
    own_settings: OwnSettings,
    now: datetime,
) -> Mapping[StrayFolder, StrayVerdict]:
    """Return a verdict for each stray directory, based on what Kafka reports now.

    ``not_continued`` contains the directories that an earlier check has already compared, so they aren't compared
    again. A directory keeps the verdict `StrayVerdict.COMPARING` only if this check has decided on another one.
    Otherwise its verdict is `StrayVerdict.UNKNOWN`, so that the checks don't repeat for ever without progress.
    """
    verdicts = {folder: StrayVerdict.HELD for folder in folders if held.cover(folder)}
    rounds = 0
    has_decided = False
    async for group, topics in _describe_topics(admin, [folder for folder in folders if folder not in verdicts]):
        for folder in group:
            verdicts[folder] = judge_stray_folder(folder, topics, held)
            if folder in not_continued and verdicts[folder] in _BEFORE_COMPARISON:
                verdicts[folder] = StrayVerdict.NOT_CONTINUED
        kept = [folder for folder in group if verdicts[folder] is not StrayVerdict.DELETE]
        verdicts |= dict.fromkeys(await _find_expired(admin, kept, topics, own_settings, now), StrayVerdict.DELETE)
        # Comparing records is limited to `_ROUNDS` rounds for all groups together.
        while rounds < _ROUNDS and (comparisons := _choose_round(group, verdicts, topics)):
            rounds += 1
            compared = await _compare(admin, comparisons, topics)
            has_decided |= any(verdict is not StrayVerdict.UNKNOWN for verdict in compared.values())
            verdicts |= compared
    if not has_decided:
        verdicts |= {folder: StrayVerdict.UNKNOWN for folder in folders if verdicts[folder] is StrayVerdict.COMPARING}
    return verdicts


async def _describe_topics(
    admin: KafkaAdmin, folders: Sequence[StrayFolder]
) -> AsyncIterator[tuple[list[StrayFolder], StrayTopics]]:
    """Groups of folders, each with its topics. A folder with a shortened name may belong to any topic."""
    by_topic: dict[str, list[StrayFolder]] = {}
    for folder in folders:
        if not folder.is_shortened:
            by_topic.setdefault(folder.topic, []).append(folder)
    for names in batched(sorted(by_topic), _TOPICS_AT_ONCE, strict=False):
        answers = await admin.each_topic(names)
        yield [folder for name in names for folder in by_topic[name]], StrayTopics(answers.found, answers.errors.keys())
    if shortened := [folder for folder in folders if folder.is_shortened]:
        answers = await admin.each_topic()
        yield shortened, StrayTopics(answers.found, answers.errors.keys())


async def _find_expired(
    admin: KafkaAdmin, folders: Sequence[StrayFolder], topics: StrayTopics, own_settings: OwnSettings, now: datetime
) -> list[StrayFolder]:
    """The folders that retention would have deleted. A folder whose topic's config can't be read isn't among them."""
    dated = {}
    for folder in folders:
        topic = topics.find_topic(folder)
        if topic is not None and folder.evidence.max_timestamp_ms is not None:
            dated[folder] = topic
    configs = (await admin.each_topic_config({topic.name: EXPIRY_KEYS for topic in dated.values()})).found
    live = {topic.name: topic for topic in dated.values() if topic.name in configs}
    own = {name: own_settings(topic, configs[name]) for name, topic in live.items()}
    return [
        folder
        for folder, topic in dated.items()
        if topic.name in live and has_folder_expired(folder, topic, configs[topic.name], own[topic.name], now)
    ]


def _choose_round(
    folders: Sequence[StrayFolder], verdicts: Mapping[StrayFolder, StrayVerdict], topics: StrayTopics
) -> list[_Comparison]:
    """Choose the directories whose last batches are compared with Kafka in the next request.

    A request can fetch only one offset of each partition. The batches must fit in `ANSWER_BYTES` together, but the
    first one is always chosen.
    """
    chosen: dict[TopicPartition, _Comparison] = {}
    size = 0
    for folder in folders:
        topic = topics.find_topic(folder)
        last = folder.evidence.last_batch
        if verdicts[folder] is not StrayVerdict.COMPARING or topic is None or last is None:
            continue
        place = TopicPartition(topic.name, folder.partition)
        fits = not chosen or size + last.size_bytes <= ANSWER_BYTES
        if fits and place not in chosen:
            chosen[place] = _Comparison(folder, place, last)
            size += last.size_bytes
    return list(chosen.values())


async def _compare(
    admin: KafkaAdmin, comparisons: Sequence[_Comparison], topics: StrayTopics
) -> dict[StrayFolder, StrayVerdict]:
    """Judge each stray folder by whether the live partition has the same batch at the folder's last offset.

    Each fetch asks for as many bytes as that batch has, and Kafka may return nothing in place of a larger batch. An
    empty result proves nothing if other partitions may have used up the response's space (``crowded``).
    """
    wanted = {one.place: (one.last.last_offset, one.last.size_bytes) for one in comparisons}
    answers = await admin.each_sample(wanted, topics.described, committed=False)
    verdicts = {}
    for folder, place, last in comparisons:
        sample = answers.found.get(place)
        error = answers.errors.get(place)
        if sample is not None and (sample.batches or not sample.crowded):
            verdicts[folder] = judge_live_batch(last, sample.batches)
        elif error is not None and error.code == "OFFSET_OUT_OF_RANGE":
            verdicts[folder] = StrayVerdict.NOT_CONTINUED
        else:
            verdicts[folder] = StrayVerdict.UNKNOWN
    return verdicts
