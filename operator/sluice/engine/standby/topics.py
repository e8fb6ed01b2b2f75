"""Creates, changes and deletes a standby's topics, so that they match the newest restore point.

The operator may die after any write. A topic is removed from the record only after it was deleted, and it is added to
the record only after its start positions were committed. Workers get only the topics that are in the record.
"""

from collections import defaultdict
from collections.abc import Collection, Mapping, Sequence
from dataclasses import replace
from datetime import timedelta
from typing import Final

from sluice.api.reasons import Reason
from sluice.engine.restore.finishing import find_other_writers
from sluice.engine.restore.step import JOURNAL, block_restore
from sluice.engine.runtime.errors import WaitingError
from sluice.engine.runtime.ignored_broker_settings import find_ignored_settings_error
from sluice.engine.standby.archive_selection import check_archive_selection
from sluice.engine.standby.failover_refills import is_about_to_open, limit_refills_in_failover
from sluice.engine.standby.fill_ranges import find_state_fill_ends, read_needed_starts
from sluice.engine.standby.key_removal import remove_erased_keys
from sluice.engine.standby.lost_records import announce_deletions, note_primary_losses
from sluice.engine.standby.map_size import find_topics_enlarging_map
from sluice.engine.standby.refill_verification import verify_refills
from sluice.engine.standby.residency import check_residency
from sluice.engine.standby.settings import apply_standby_settings
from sluice.engine.standby.step import StandbyPass
from sluice.engine.standby.workers import StandbyWorkers, list_unassigned_topics, require_fitting_assignment
from sluice.engine.topic.replication_factor import brokers_for_new_topics
from sluice.journal import audit
from sluice.journal.replay_positions import reset_positions
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.errors import KafkaError, KafkaRefusedError
from sluice.manifests.names import OFFSET_MAP_TOPIC, RECORD_TOPIC
from sluice.plan.archive.application_topics import list_state_topics
from sluice.plan.archive.commits import ArchiveCommit, TopicAtPoint
from sluice.plan.erasure.compaction_settings import undo_erasure_settings
from sluice.plan.external_kafka.internal_topic_settings import IN_SYNC, count_in_sync
from sluice.plan.kafka_types import NewTopic, TopicDescription, TopicPartition, list_leaderless
from sluice.plan.restore import targets
from sluice.plan.standby import refill_obstacles
from sluice.plan.standby.kept_topics import (
    ALL_TOPICS_LOST,
    follow_return,
    has_lost_all_topics,
    is_still_archived,
    list_kept_by,
)
from sluice.plan.standby.promotion import list_given_up
from sluice.plan.standby.record import StandbyRecord, StandbyTopic
from sluice.plan.standby.residency import find_archived_regions
from sluice.plan.standby.topics import (
    ENLARGES_MAP,
    EXTRA_PARTITIONS,
    TopicRemoval,
    add_fills,
    decide_removal,
    follow_rejections,
    follow_settings,
    is_kept_for_loss,
    is_scanning_keys,
)
from sluice.plan.standby.ways_out import offer_giving_up
from sluice.plan.text import describe_partitions, name_items

_MAP_REPLICAS: Final = 3
_WRITERS_EVERY: Final = timedelta(seconds=30)
_WRITERS_PER_PARTITION: Final = timedelta(milliseconds=20)
"""Only the largest standbys look for other producers less often. Kafka remembers them for a day."""


async def follow_topics(
    step: StandbyPass, workers: StandbyWorkers, newest: ArchiveCommit, wanted: Mapping[str, TopicAtPoint]
) -> None:
    """Delete, create and change the standby's topics, so that they match those of the primary.

    ``newest`` is the archive commit with the newest restore point, and ``wanted`` has the topics that the standby needs
    for that point. ``step.record`` is the standby's stored list of the topics that it copies. The steps update it as
    they go, so each one works with the result of those before it.
    """
    check_residency(step, newest, wanted)
    await _read_worker_positions(step)
    on_standby = await _describe_copies(step)

    # Update the record from the archive, and remove the keys and topics that the standby must no longer have.
    await note_archive_changes(step, newest, wanted)
    await remove_erased_keys(step, newest, on_standby)
    with step.collect_problems():
        await _remove_topics(step, workers, newest, wanted, on_standby)
    if not step.is_failing_over:
        # Tell the primary, through the bucket, which topics the standby keeps although they have left the archive.
        await step.agree(list_kept_by(step.handover, step.record))

    remaining = {name: topic for name, topic in on_standby.items() if name in step.record.topics}
    await _check_leaders_and_writers(step, remaining)

    # Add the new topics and partitions, and then give all topics their settings.
    with step.collect_problems():
        remaining |= await _add_partitions(step, workers, newest, wanted)
    await apply_standby_settings(step, remaining)
    check_archive_selection(step, remaining)
    _report_refused_records(step)


async def _read_worker_positions(step: StandbyPass) -> None:
    """Set ``step.positions``, and read them again if a partition in the standby's record has none."""
    await step.read_positions()
    if step.positions.keys() != step.record.fills.keys():  # the coordinator may still be loading
        await step.read_positions(require_stable=True)


async def _describe_copies(step: StandbyPass) -> dict[str, TopicDescription]:
    """Describe the topics of the standby's record that exist in its Kafka cluster.

    The same request covers two of Sluice's own topics, which aren't in the result. The one for the offset map is
    created if it is missing.
    """
    admin = step.current.admin
    described = await admin.describe_topics([OFFSET_MAP_TOPIC, RECORD_TOPIC, *step.record.topics])
    unreported = {RECORD_TOPIC, *step.record.topics} - described.keys()
    await _require_deleted(admin, unreported)
    described.pop(RECORD_TOPIC, None)  # no promotion is possible without it, so the status has to report that
    map_topic = described.pop(OFFSET_MAP_TOPIC, None)
    await _ensure_map_topic(step, map_topic)
    return described


async def _check_leaders_and_writers(step: StandbyPass, topics: Mapping[str, TopicDescription]) -> None:
    """Set and report ``step.leaderless``. From time to time, also look for clients that write to the ``topics``."""
    step.leaderless = set(list_leaderless(topics.values()))
    _report_leaderless(step)
    interval = max(_WRITERS_EVERY, _WRITERS_PER_PARTITION * len(step.record.fills))
    if step.is_due("writers", interval):
        await look_for_other_writers(step, topics)


def _report_refused_records(step: StandbyPass) -> None:
    refused = sorted({place.topic for place, position in step.needed_positions.items() if position.note.is_refused})
    if refused:
        step.problems.append(
            f"the standby has rejected records of {name_items('topic', refused)}, and the workers are retrying. If this"
            f" continues, see their logs for Kafka's reason. {offer_giving_up(refused)}"
        )


def _report_leaderless(step: StandbyPass) -> None:
    dispensable = step.dispensable
    if needed := sorted(place for place in step.leaderless if place.topic not in dispensable):
        offer = offer_giving_up([place.topic for place in needed])
        step.problems.append(f"the standby has no leader for {describe_partitions(needed)}. Check its brokers. {offer}")
    warnings = step.known.warnings["leaders"] = []
    if others := sorted(step.leaderless.difference(needed)):
        warnings.append(
            f"the standby has no leader for {describe_partitions(others)}. Kafka can't end a worker's transaction that"
            " includes such a partition, so if the other topics don't advance, restore the leader or delete the topic"
            " on the standby"
        )


async def list_remaining_copies(admin: KafkaAdmin, record: StandbyRecord, names: Collection[str]) -> set[str]:
    """Those of these topics of the record that haven't been deleted on the standby."""
    found = await admin.describe_topics(sorted(names)) if names else {}
    await _require_deleted(admin, set(names).difference(found))
    return {name for name, topic in found.items() if topic.id == record.topics[name].target_id}


async def _require_deleted(admin: KafkaAdmin, names: Collection[str]) -> None:
    """Wait if the controller knows one of these topics, which the brokers don't report."""
    if not names:
        return
    name = await admin.find_unreported_topic(names)
    if name is not None:
        raise WaitingError(Reason.RESTORING, f"Sluice is waiting for the standby's brokers to report topic {name}")


async def look_for_other_writers(step: StandbyPass, found: Mapping[str, TopicDescription]) -> None:
    """Mark the topics to which a client has written. Only a person may delete them, as no archive has the records."""
    offline = {place.topic for place in step.leaderless}
    led = {name: topic for name, topic in found.items() if name not in offline}
    names = {place.topic for place in await find_other_writers(step.current, led, step.positions)}
    await step.save(step.record.with_topics(*(replace(step.record.topics[n], has_other_records=True) for n in names)))
    step.note_done("writers")


async def _ensure_map_topic(step: StandbyPass, found: TopicDescription | None) -> None:
    admin = step.current.admin
    if found is None:
        replicas = min(_MAP_REPLICAS, await _count_brokers(step))
        settings = {**step.known.lifted, IN_SYNC: str(count_in_sync(replicas))}
        new = NewTopic(OFFSET_MAP_TOPIC, step.record.parallelism, replicas, tuple(settings.items()))
        error = (await admin.create_topics([new])).get(new.name)
        if error and error.code != "TOPIC_ALREADY_EXISTS":
            raise error
        found = (await admin.describe_topics([new.name])).get(new.name)
        if found is None:
            raise WaitingError(
                Reason.RESTORING, f"Sluice is waiting for the brokers to report the new topic {new.name}"
            )
    if len(found.partitions) < step.record.parallelism:
        raise block_restore(f"topic {OFFSET_MAP_TOPIC} is left from an earlier standby with fewer workers. Delete it")
    await step.save(replace(step.record, map_topic_id=found.id))


async def _count_brokers(step: StandbyPass) -> int:
    current = step.current
    description = await current.admin.describe_cluster()
    error = await find_ignored_settings_error(current.cluster, current.admin, description)
    if error is not None:
        raise error
    return len(brokers_for_new_topics(current.cluster, description))


async def note_archive_changes(step: StandbyPass, newest: ArchiveCommit, wanted: Mapping[str, TopicAtPoint]) -> None:
    """Update each topic in the standby's record from the archive commit ``newest``, and save the record.

    This covers the primary's losses and settings, the residency, whether the topic has left the archive, whether it
    contains an application's state (``ends_at_point``), and whether the standby has rejected its records.
    """
    await note_primary_losses(step)
    state_topic_ids = _list_state_topics(newest)
    commits = [step.repository.catalog.head or newest, newest]
    topics = []
    for name, before in step.record.topics.items():
        is_still_followed = name in wanted and wanted[name].topic_id == before.source_id
        topic = follow_settings(follow_return(before), wanted[name]) if is_still_followed else before
        # If the primary is lost during an Erasure, nobody would raise the settings that the Erasure has lowered.
        config = undo_erasure_settings(topic.config, before.config)
        topic = replace(
            topic, config=config, residency=find_archived_regions(topic.source_id, commits, topic.residency)
        )
        if name not in wanted and not topic.archived_until and not is_still_archived(topic, newest):
            archived = await step.repository.catalog.find_topic(topic.source_id)
            topic = replace(topic, archived_until=min(archived.last_commit if archived else 1, newest.number))
        if is_still_followed and topic.ends_at_point != (topic.source_id in state_topic_ids):
            topic = replace(topic, ends_at_point=topic.source_id in state_topic_ids)
        topics.append(follow_rejections(topic, step.positions, newest.number))
    await step.save(step.record.with_topics(*topics))


def _list_state_topics(newest: ArchiveCommit) -> frozenset[str]:
    return list_state_topics(newest.point) if newest.point else frozenset()


async def _remove_topics(
    step: StandbyPass,
    workers: StandbyWorkers,
    newest: ArchiveCommit,
    wanted: Mapping[str, TopicAtPoint],
    found: Mapping[str, TopicDescription],
) -> None:
    """Delete the topics that can safely be removed or filled again, and take them out of the standby's record."""
    removals = await _list_removals(step, newest, wanted, found)
    kept_copies = {name for name in removals if is_kept_for_loss(step.record.topics[name], found.get(name))}
    if is_about_to_open(step):  # the failover may be for the sake of these copies
        _report_blocked_refills(step, removals, dict.fromkeys(kept_copies, refill_obstacles.LOST_ON_PRIMARY))
        removals = {name: removal for name, removal in removals.items() if name not in kept_copies}
        kept_copies = set()
    safe = await _select_safe_removals(step, workers, newest, wanted, removals)
    safe -= announce_deletions(step, kept_copies)
    # The audit log also has the standby's own entries. It is copied again instead, and its readers drop duplicates.
    deleting = {name: step.record.topics[name].target_id for name in safe if name != audit.TOPIC}
    failed = _collect_refusals(step, await step.current.admin.delete_topics(deleting)) if deleting else set()
    removed = safe - failed
    await step.save(step.record.without_topics(removed))

    checks = step.known.checks
    # Remember the topics that were deleted for a refill until they have been created again.
    checks.removed = {name for name in (*checks.removed, *safe) if name in wanted and name not in step.record.topics}
    for name in sorted(removed):
        is_filled = name in wanted and name not in step.given_up
        act = f"fills topic {name} again" if is_filled else f"has stopped following topic {name} and removed it"
        step.publish(Reason.FOLLOWING, f"the standby {act}, because {removals[name].reason}")


async def _list_removals(
    step: StandbyPass, newest: ArchiveCommit, wanted: Mapping[str, TopicAtPoint], found: Mapping[str, TopicDescription]
) -> dict[str, TopicRemoval]:
    """The topics that have to be removed from the standby or filled again, each with the reason."""
    has_primary_lost_all = newest.point is not None and has_lost_all_topics(step.record, newest.point)
    step.known.warnings["primary"] = [ALL_TOPICS_LOST] if has_primary_lost_all else []
    removed_on_primary: set[str] = set()
    if step.handover.primary and not has_primary_lost_all:
        removed_on_primary.update(step.handover.primary.removed_topics)
    enlarging_map = await find_topics_enlarging_map(step, wanted)
    given_up = step.dispensable if step.is_failing_over else list_given_up(step.record)

    removals = {}
    for name, topic in step.record.topics.items():
        removal = decide_removal(
            topic, wanted.get(name), found.get(name), newest, step.positions, removed_on_primary, given_up
        )
        # A topic that its residency forbids here can't be filled again, so it is deleted only to remove an erased key.
        if name in step.residency.forbidden and (removal is None or removal.needs_replacement):
            if topic.key_removal and not step.is_failing_over:  # no worker brings the tombstone, or refills the topic
                removals[name] = TopicRemoval("a key was erased", True)
        elif removal is not None or name in enlarging_map:
            removals[name] = removal or ENLARGES_MAP
    return removals


async def _select_safe_removals(
    step: StandbyPass,
    workers: StandbyWorkers,
    newest: ArchiveCommit,
    wanted: Mapping[str, TopicAtPoint],
    removals: Mapping[str, TopicRemoval],
) -> set[str]:
    """Choose which of the ``removals`` can be carried out now, and return the names of those topics.

    A topic that has to be filled again is deleted only after its records in the archive were verified. If that isn't
    possible, an urgent removal is added to ``step.problems``, and any other removal becomes a warning.
    """
    topics = step.record.topics
    safe = set()
    to_verify = []
    obstacles = {}
    can_pause_workers = not step.is_failing_over and not _is_scanning_keys(step)
    for name, removal in removals.items():
        # The audit log is never deleted, only copied again, so no records can be lost.
        is_only_copied_again = name == audit.TOPIC and name in wanted and removal.is_urgent
        if is_only_copied_again or not removal.needs_replacement:
            safe.add(name)
        elif name not in wanted:
            obstacles[name] = refill_obstacles.NOT_ARCHIVED
        elif topics[name].has_other_records:
            obstacles[name] = refill_obstacles.OTHER_RECORDS
        elif removal.is_urgent or can_pause_workers:
            to_verify.append(wanted[name])

    findings = await verify_refills(step, newest, to_verify)
    findings = await limit_refills_in_failover(step, workers, findings)
    safe |= findings.verified
    obstacles |= findings.obstacles
    _report_blocked_refills(step, removals, obstacles)

    # The record has to mark the topics that keep extra partitions. The progress already shows the other reasons.
    marked = [
        replace(topics[name], outdated=topics[name].outdated or EXTRA_PARTITIONS)
        for name, removal in removals.items()
        if not removal.is_urgent and removal.reason == EXTRA_PARTITIONS and name not in safe
    ]
    await step.save(step.record.with_topics(*marked))
    return safe


def _report_blocked_refills(
    step: StandbyPass, removals: Mapping[str, TopicRemoval], obstacles: Mapping[str, str]
) -> None:
    """Report the ``removals`` that have an obstacle: the urgent ones as problems, and the others as warnings."""
    urgent = {name: removal.reason for name, removal in removals.items() if removal.is_urgent}
    not_urgent = {name: removal.reason for name, removal in removals.items() if not removal.is_urgent}
    step.problems += refill_obstacles.describe_blocked_refills(urgent, obstacles, blocks_failover=True)
    step.known.warnings["refills"] = refill_obstacles.describe_blocked_refills(not_urgent, obstacles)


def _is_scanning_keys(step: StandbyPass) -> bool:
    return is_scanning_keys(step.record, step.positions, list_unassigned_topics(step))


async def _add_partitions(
    step: StandbyPass, workers: StandbyWorkers, newest: ArchiveCommit, wanted: Mapping[str, TopicAtPoint]
) -> dict[str, TopicDescription]:
    """Create the missing topics and partitions, and give them to the workers. Returns the topics that have grown."""
    current = step.current
    record = step.record
    growing = _find_growing_topics(step, wanted)
    if not growing:
        return {}
    # New partitions restart the workers, so they wait for a scan, unless a refill has restarted the workers anyway.
    if growing.keys().isdisjoint({*JOURNAL, *step.known.checks.removed}) and _is_scanning_keys(step):
        return {}

    found = await _create_partitions(step, growing, {name: len(wanted[name].ends) for name in growing})
    if not found:
        return {}
    ready = [replace(growing[name], target_id=growing[name].target_id or topic.id) for name, topic in found.items()]
    extended = await _plan_fills(step, ready, wanted, newest)
    require_fitting_assignment(extended)

    starts: dict[int, dict[TopicPartition, int]] = defaultdict(dict)
    for place, fill in extended.fills.items():
        if place not in record.fills:
            starts[fill.shard][place] = fill.start
    await workers.pause(current)
    await reset_positions(current.admin, current.context.fence, current.run_name, record.parallelism, starts)
    step.known.checks.losses_commit = 0  # a new fill can end before a loss that the search has passed
    await step.save(extended)
    await step.read_positions()
    return found


async def _plan_fills(
    step: StandbyPass, topics: Sequence[StandbyTopic], wanted: Mapping[str, TopicAtPoint], newest: ArchiveCommit
) -> StandbyRecord:
    catalog = step.repository.catalog
    state = _list_state_topics(newest)
    topics = [replace(topic, ends_at_point=topic.source_id in state) for topic in topics]
    needed = await read_needed_starts(catalog, newest.point) if newest.point else {}
    ends = await find_state_fill_ends(catalog, newest, [wanted[topic.name] for topic in topics if topic.ends_at_point])
    return add_fills(step.record, topics, wanted, newest, needed, ends)


def _find_growing_topics(step: StandbyPass, wanted: Mapping[str, TopicAtPoint]) -> dict[str, StandbyTopic]:
    """The topics that have fewer partitions in the standby's record than on the primary, including new topics."""
    erasures = len(step.repository.catalog.amendments.erased)
    growing = {}
    for name, source in wanted.items():
        config = undo_erasure_settings(source.config, {})
        new = StandbyTopic(
            name=name,
            source_id=source.topic_id,
            target_id="",
            replicas=source.replicas,
            config=config,
            erasures=erasures,
            is_journal=name in JOURNAL,
        )
        topic = step.record.topics.get(name, new)
        lacks_partitions = topic.source_id == source.topic_id and len(topic.fills) < len(source.ends)
        if lacks_partitions and name not in step.residency.forbidden:
            growing[name] = topic
    return growing


async def _create_partitions(
    step: StandbyPass, topics: Mapping[str, StandbyTopic], counts: Mapping[str, int]
) -> dict[str, TopicDescription]:
    """Give the ``topics`` these numbers of partitions. Returns those that have them, and that workers may write to."""
    admin = step.current.admin
    brokers = await _count_brokers(step)
    found = await admin.describe_topics(list(topics))

    # A topic that the standby hasn't recorded as its own can only be used if it is empty and not too large.
    unknown = [topic for name, topic in found.items() if not topics[name].target_id and name != audit.TOPIC]
    unfit = await step.current.find_written(unknown)
    unfit |= {topic.name for topic in unknown if len(topic.partitions) > counts[topic.name]}
    if unfit:
        step.problems.append(
            f"{name_items('topic', sorted(unfit), 'exist')} on the standby with other records or more partitions than"
            " on the primary. Stop the standby's clients, and delete each such topic on the standby"
        )

    missing = {name: topic for name, topic in topics.items() if name not in found}
    await _create_missing_topics(step, missing, counts, brokers)
    too_small = [name for name, topic in found.items() if name not in unfit and len(topic.partitions) < counts[name]]
    if too_small:
        _collect_refusals(step, await admin.create_partitions({name: counts[name] for name in too_small}))

    # A topic that the brokers don't report yet is added by the next reconciliation.
    found = await admin.describe_topics(list(topics))
    return {name: topic for name, topic in found.items() if name not in unfit and len(topic.partitions) == counts[name]}


async def _create_missing_topics(
    step: StandbyPass, topics: Mapping[str, StandbyTopic], counts: Mapping[str, int], brokers: int
) -> None:
    # While a broker restarts, a new topic would get too few replicas for good.
    may_shrink = step.current.readiness.can_copy or step.is_failing_over
    settings = tuple(step.known.lifted.items())  # the other settings follow before a worker starts
    new = [
        NewTopic(name, counts[name], targets.count_replicas(topic.as_restored(), brokers), settings)
        for name, topic in topics.items()
        if may_shrink or topic.replicas <= brokers
    ]
    if new:
        _collect_refusals(step, await step.current.admin.create_topics(new))


def _collect_refusals(step: StandbyPass, results: Mapping[str, KafkaError | None]) -> set[str]:
    """Add Kafka's first rejection to the problems, and return the rejected topics. Any other error is raised."""
    errors = {name: error for name, error in results.items() if error and error.code != "TOPIC_ALREADY_EXISTS"}
    for error in errors.values():
        if not isinstance(error, KafkaRefusedError):
            raise error
    if errors:
        first = errors[min(errors)].message
        step.problems.append(
            f"the standby's Kafka cluster rejects a change of {name_items('topic', sorted(errors))}: {first}"
        )
    return set(errors)
