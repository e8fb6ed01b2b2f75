"""The steps that plan the changes of topics, count the records that they delete, and make them in Kafka."""

import logging
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, replace

from sluice.api.capabilities import Capability
from sluice.api.objects import Cluster, Key, Topic
from sluice.api.reasons import Reason
from sluice.api.retention_status import Shortening
from sluice.api.topic import RETENTION_KEYS, DeletionPolicy
from sluice.concurrent_tasks import iterate_cooperatively
from sluice.engine.runtime.bulk import PLANNED_AT_ONCE, collect_errors, confirm_unchanged
from sluice.engine.runtime.conditions import write_fields
from sluice.engine.runtime.deletion import Errors
from sluice.engine.runtime.errors import ChangedError
from sluice.engine.runtime.finalizers import add_finalizer
from sluice.engine.runtime.holds import all_held_topics
from sluice.engine.runtime.ignored_broker_settings import find_ignored_settings_error
from sluice.engine.runtime.reconciler import Context
from sluice.engine.topic.audit import shortening_entry
from sluice.engine.topic.config_changes import (
    ConfigRefusedError,
    apply_config_changes,
    await_brokers,
    find_refused_retentions,
)
from sluice.engine.topic.creation import create_missing_topics
from sluice.engine.topic.min_isr_changes import check_min_isr_changes
from sluice.engine.topic.replication_factor import (
    brokers_for_new_topics,
    change_replica_counts,
    count_free_moves,
    eligible_brokers,
)
from sluice.engine.topic.step_values import TopicScan
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.errors import KafkaError, KafkaRefusedError, ResultsByKey
from sluice.kafka.feature_support import find_support_error
from sluice.kafka.partition_ends import read_ends, read_offsets_by_age
from sluice.plan.hold.held_topics import LOCKED
from sluice.plan.kafka_types import SHARE, TopicDescription, TopicPartition
from sluice.plan.problem import Problem
from sluice.plan.settings.topic_plan import plan_with_constraints
from sluice.plan.times import truncate_to_ms
from sluice.plan.topic.applied_retention_tracking import is_retention_waiting
from sluice.plan.topic.changes import TopicChanges, kafka_name
from sluice.plan.topic.config_changes import managed_keys
from sluice.plan.topic.ignored_broker_settings import limit_while_ignored
from sluice.plan.topic.min_isr_changes import MIN_ISR
from sluice.plan.topic.shorter_retention_confirmation import RetentionCuts
from sluice.plan.topic.shorter_retention_effect import (
    TopicContents,
    describe_shortening,
    estimate_shortening,
    replay_positions,
)

logger = logging.getLogger(__name__)


async def plan_topics(scan: TopicScan) -> None:
    """Step: decide what each topic needs. It sends requests only if ``min.insync.replicas`` is to change."""
    await _plan_each_topic(scan)
    changing = {kafka_name(topic): topic.key for topic in scan.resources if MIN_ISR in scan.plans[topic.key].config}
    changes = {name: scan.plans[key].config[MIN_ISR] for name, key in changing.items()}
    if problems := await check_min_isr_changes(scan.cluster, scan.admin, changes):
        for name, problem in problems.items():
            scan.observed[changing[name]] = replace(scan.observed[changing[name]], min_isr_problem=problem)
        await _plan_each_topic(scan)


async def _plan_each_topic(scan: TopicScan) -> None:
    cluster = scan.cluster
    brokers = eligible_brokers(cluster, scan.brokers)
    resizes = count_free_moves(cluster, scan.moving) > 0
    for_new = brokers_for_new_topics(cluster, scan.brokers)
    async for topic in iterate_cooperatively(scan.resources, PLANNED_AT_ONCE):
        key = topic.key
        target_brokers = for_new if scan.observed[key].topic is None else brokers
        scan.plans[key] = plan_with_constraints(
            topic, scan.declared[key], cluster, scan.observed[key], scan.overrides[key], target_brokers, resizes=resizes
        )


async def apply_topic_plans(scan: TopicScan) -> None:
    """Step: make the planned changes in Kafka, and wait until brokers show the new topics.

    The results are stored in ``scan.failures``, ``scan.applied`` and ``scan.described``.
    """
    todo = [(topic, scan.plans[topic.key]) for topic in scan.resources if scan.plans[topic.key].due]
    todo, waiting = await _defer_while_settings_ignored(scan, todo)
    scan.failures = waiting | await _change_topics(scan.context, scan.admin, scan.cluster, todo)
    scan.applied = {key: _limit_to_applied(plan, scan.failures.get(key)) for key, plan in scan.plans.items()}

    created = [kafka_name(topic) for topic, plan in todo if plan.create and topic.key not in scan.failures]
    new = await _await_visible(scan.admin, created)
    scan.described = {}
    for topic in scan.resources:
        description = scan.observed[topic.key].topic or new.get(kafka_name(topic))
        if description is not None:
            scan.described[topic.key] = description


async def _defer_while_settings_ignored(
    scan: TopicScan, todo: list[tuple[Topic, TopicChanges]]
) -> tuple[list[tuple[Topic, TopicChanges]], Errors]:
    """The plans as far as they may be applied now, and the errors of those that wait for a broker's repair."""
    limited = {
        topic.key: limit_while_ignored(plan, scan.observed[topic.key], has_overrides=bool(scan.overrides[topic.key]))
        for topic, plan in todo
    }
    affected = [topic.key for topic, plan in todo if limited[topic.key] is not plan]
    if not affected or (error := await find_ignored_settings_error(scan.cluster, scan.admin, scan.brokers)) is None:
        return todo, {}
    return [(topic, limited[topic.key]) for topic, _ in todo if limited[topic.key].due], dict.fromkeys(affected, error)


def _limit_to_applied(plan: TopicChanges, error: Exception | None) -> TopicChanges:
    """The plan as far as it was applied."""
    if error is None:
        return plan
    if not isinstance(error, ConfigRefusedError):
        return replace(plan, refused=plan.refused | RETENTION_KEYS)
    problem = Problem(error.reason, error.message)
    refused = plan.refused | error.refused
    ignored = plan.ignored | error.ignored
    cuts = () if is_retention_waiting(error.refused) else plan.cuts  # Kafka takes a retention as a whole or not at all
    return replace(plan, problem=problem, refused=refused, ignored=ignored, cuts=cuts)


async def _change_topics(
    context: Context, admin: KafkaAdmin, cluster: Cluster, todo: Sequence[tuple[Topic, TopicChanges]]
) -> Errors:
    """Apply the plans in Kafka, with one request for each type of change; returns the errors by Topic."""
    if not todo:
        return {}
    if unsupported := await _find_unsupported(admin, todo):
        supported = [(topic, plan) for topic, plan in todo if topic.key not in unsupported]
        return unsupported | await _change_topics(context, admin, cluster, supported)

    errors = await _prepare_objects(context, admin, todo)
    ready = {kafka_name(topic): (topic, plan) for topic, plan in todo if topic.key not in errors}
    for topic, plan in ready.values():
        if plan.reasons:
            logger.info("%s on %s: %s", topic.key, cluster.key, "; ".join(plan.reasons))

    batch = _ChangeBatch(context, admin, cluster, ready, errors)
    unaudited = await batch.audit_shorter_retentions()
    await batch.create_topics()
    await batch.change_settings(unaudited)
    await batch.add_partitions()
    await batch.change_replicas()
    return batch.errors


async def _prepare_objects(context: Context, admin: KafkaAdmin, todo: Sequence[tuple[Topic, TopicChanges]]) -> Errors:
    """Before Kafka changes, check that the Topic objects are current, and store their finalizers and managed keys."""
    errors = await confirm_unchanged(context, [topic for topic, plan in todo if plan.irreversible])
    # `create_missing_topics` confirms what it creates, and adds the finalizer, with its own write.
    existing = [topic for topic, plan in todo if not plan.create]
    need_finalizer = [topic for topic in existing if topic.spec.deletion_policy is DeletionPolicy.DELETE]
    errors = await collect_errors(need_finalizer, lambda topic: add_finalizer(context, topic)) | errors
    errors |= await _remember_keys(context, admin, [(topic, plan) for topic, plan in todo if topic.key not in errors])
    return errors


@dataclass
class _ChangeBatch:
    """The planned changes of a cluster's topics, by topic name, and the errors that they have met so far."""

    context: Context
    admin: KafkaAdmin
    cluster: Cluster
    plans: Mapping[str, tuple[Topic, TopicChanges]]
    errors: Errors

    async def audit_shorter_retentions(self) -> Collection[str]:
        """Write the audit entries of shorter retentions. Returns the topics for which Kafka would refuse the change."""
        # The entry comes before the change, which can't be undone. So Kafka is asked first whether it would refuse.
        shorter = {name: plan.config for name, (_, plan) in self.plans.items() if plan.cuts}
        refused = await find_refused_retentions(self.admin, shorter)
        await self._audit(shorter.keys() - refused)
        return refused

    async def create_topics(self) -> None:
        """Create the topics that don't exist yet."""
        missing = [(topic, plan.create) for topic, plan in self.plans.values() if plan.create]
        if missing:
            self.errors |= await create_missing_topics(self.context, self.admin, missing)

    async def change_settings(self, unaudited: Iterable[str]) -> None:
        """Change the topics' settings, and audit the ``unaudited`` retentions that Kafka has accepted after all."""
        changes = {name: plan.config for name, (_, plan) in self.plans.items() if plan.config}
        holds = all_held_topics(self.context.index)
        for name, (topic, plan) in self.plans.items():
            is_held = holds.find(self.cluster.key, name, topic.status.topic_id)
            if is_held and any(key.startswith(LOCKED) for key in plan.config):
                del changes[name]
                self.errors[topic.key] = ChangedError(str(topic.key))  # the hold has begun since the plan was made
        if changes:
            self._add_errors(await apply_config_changes(self.admin, changes))
            await self._audit(name for name in unaudited if _has_taken_retention(self.errors.get(self._key_of(name))))

    async def add_partitions(self) -> None:
        """Increase the topics' numbers of partitions."""
        counts = {name: plan.partitions for name, (_, plan) in self.plans.items() if plan.partitions}
        if counts:
            self._add_errors(await self.admin.create_partitions(counts))

    async def change_replicas(self) -> None:
        """Start the reassignments that change the topics' numbers of replicas."""
        moves = {
            TopicPartition(name, partition): replicas
            for name, (_, plan) in self.plans.items()
            for partition, replicas in plan.placements.items()
        }
        if not moves:
            return
        unsupported = await find_support_error(self.admin, Capability.REPLICA_CHANGES)
        if unsupported is None:
            self._add_errors(await change_replica_counts(self.context, self.cluster, self.admin, moves))
        else:
            self._add_errors({place.topic: unsupported for place in moves})

    async def _audit(self, names: Iterable[str]) -> None:
        entries = []
        for name in sorted(names):
            topic, plan = self.plans[name]
            entries.append((topic, shortening_entry(self.context.index, self.cluster, topic, plan)))
        await self.context.audit.try_write(entries, self.cluster, self.admin)

    def _add_errors(self, answers: Mapping[str, Exception | None]) -> None:
        """Add the errors among Kafka's responses. A Topic keeps its first error."""
        for name, error in answers.items():
            if error is not None:
                self.errors.setdefault(self._key_of(name), error)

    def _key_of(self, name: str) -> Key:
        topic, _ = self.plans[name]
        return topic.key


def _has_taken_retention(error: Exception | None) -> bool:
    return error is None or (isinstance(error, ConfigRefusedError) and not is_retention_waiting(error.refused))


async def _find_unsupported(admin: KafkaAdmin, todo: Sequence[tuple[Topic, TopicChanges]]) -> Errors:
    """Errors of the Topics whose plans need a request that this Kafka doesn't support."""
    errors: Errors = {}
    for capability, needing in (
        (Capability.TOPICS, [topic for topic, plan in todo if plan.create]),
        (Capability.TOPIC_CHANGES, [topic for topic, plan in todo if plan.config]),
    ):
        if needing and (lack := await find_support_error(admin, capability)) is not None:
            errors |= {topic.key: lack for topic in needing}
    return errors


def _was_refused(topic: Topic) -> bool:
    """Whether Kafka has refused a part of the present spec."""
    is_refused = any(condition.reason == Reason.KAFKA_REFUSED.value for condition in topic.status.conditions)
    return is_refused and topic.status.observed_generation == topic.generation


async def _remember_keys(context: Context, admin: KafkaAdmin, todo: Sequence[tuple[Topic, TopicChanges]]) -> Errors:
    """Record in ``status.configKeys`` the keys about to be set, so that they can be reset even after a crash.

    New topics don't need that: Kafka creates a topic with all its keys, or not at all.

    Returns the errors of the Topics whose status couldn't be written.
    """
    managed = {
        topic.key: {*topic.status.config_keys, *managed_keys(topic.spec, topic.status.config_keys, plan.refused)}
        for topic, plan in todo
        if plan.config
    }
    with_new_keys = [topic for topic, _ in todo if managed.get(topic.key, set()) - set(topic.status.config_keys)]
    # Keys that Kafka goes on refusing would enter and leave the status at each try.
    refused_before = {
        kafka_name(topic): plan.config for topic, plan in todo if _was_refused(topic) and topic in with_new_keys
    }
    refusals = await admin.alter_topic_configs(refused_before, validate_only=True) if refused_before else {}
    with_new_keys = [
        topic for topic in with_new_keys if not isinstance(refusals.get(kafka_name(topic)), KafkaRefusedError)
    ]

    async def write(topic: Topic) -> None:
        await write_fields(context, topic, {"configKeys": sorted(managed[topic.key])})

    return await collect_errors(with_new_keys, write)


async def _await_visible(admin: KafkaAdmin, names: Sequence[str]) -> dict[str, TopicDescription]:
    """Descriptions of newly created topics, as soon as brokers know them."""
    descriptions: dict[str, TopicDescription] = {}

    async def find_unaware(missing: Sequence[str]) -> Sequence[str]:
        descriptions.update((await admin.each_topic(missing)).found)
        return [name for name in missing if name not in descriptions]

    await await_brokers(names, find_unaware)
    return descriptions


async def count_shortenings(scan: TopicScan) -> None:
    """Step: add to each plan that shortens a retention how many records that deletes, and who still needs them."""
    shortened = {}
    for key, plan in scan.plans.items():
        if plan.shorter is None:
            continue
        topic = scan.observed[key].topic
        if topic is not None:
            shortened[key] = (topic, plan.shorter)
    if not shortened:
        return

    by_name = {topic.name: (topic, cuts) for topic, cuts in shortened.values()}
    try:
        counted = await _count(scan.context, scan.admin, by_name)
    except KafkaError as error:
        counted = ResultsByKey(errors=dict.fromkeys(by_name, error))

    for key, (topic, cuts) in shortened.items():
        shortening = counted.found.get(topic.name)
        if shortening is not None:
            effect = describe_shortening(
                shortening.records or 0, shortening.bytes, shortening.groups, shortening.replays
            )
        else:
            shortening = Shortening(changes=[str(change) for change in cuts.refused])
            why = counted.errors[topic.name].message.rstrip(".")
            effect = f"Sluice can't count the records that this change deletes: {why}"
        scan.plans[key] = _add_shortening(scan.plans[key], shortening, effect, is_refused=bool(cuts.refused))


def _add_shortening(plan: TopicChanges, shortening: Shortening, effect: str, *, is_refused: bool) -> TopicChanges:
    """Add the count to a plan whose change waits for a confirmation, and the effect to one that is carried out."""
    problem = plan.problem
    if problem is not None and problem.reason is Reason.SHORTER_RETENTION_REFUSED and not problem.waiting:
        problem = problem.add_effect(effect)
    if is_refused:
        return replace(plan, problem=problem, shortening=shortening, effect=None)
    return replace(plan, problem=problem, shortening=None, effect=effect)


async def _count(
    context: Context, admin: KafkaAdmin, shorter: Mapping[str, tuple[TopicDescription, RetentionCuts]]
) -> ResultsByKey[str, Shortening]:
    """Estimate what each topic's shorter retention deletes, and which groups and replays still need that.

    Two limits can apply: Kafka's own retention (``limit_ms``), and the age from which Sluice itself deletes records
    (``trim_ms``).
    """
    now_ms = truncate_to_ms(context.clock())
    topics = {name: topic for name, (topic, _) in shorter.items()}
    cuts = {name: topic_cuts for name, (_, topic_cuts) in shorter.items()}
    ends = await read_ends(admin, topics)

    def to_times(ages: Mapping[str, int | None]) -> dict[str, int]:
        return {name: now_ms - age for name, age in ages.items() if age is not None}

    # Kafka deletes segments without timestamps by the age of their files, which no client can see.
    retention_cutoffs = to_times({name: cuts[name].limit_ms for name in ends.found})
    before_limit = await read_offsets_by_age(admin, retention_cutoffs, ends.found, topics, count_undated=True)
    trim_cutoffs = to_times({name: cuts[name].trim_ms for name in ends.found})
    trimmable = await read_offsets_by_age(admin, trim_cutoffs, ends.found, topics)
    groups = await _read_committed_offsets(admin)
    sizes = await _read_sizes(admin)
    jobs = context.index.list("ReplayJob")

    counted: ResultsByKey[str, Shortening] = ResultsByKey(errors=ends.errors | before_limit.errors | trimmable.errors)
    for name in ends.found.keys() - counted.errors.keys():
        contents = TopicContents(
            ends.found[name], before_limit.found.get(name, {}), sizes, trimmable.found.get(name, {})
        )
        replays = replay_positions(topics[name], jobs)
        counted.found[name] = estimate_shortening(cuts[name], contents, groups, replays)
    return counted


async def _read_committed_offsets(admin: KafkaAdmin) -> Mapping[str, Mapping[TopicPartition, int]]:
    """The committed offsets of all groups except share groups."""
    types = await admin.list_groups()
    names = [name for name, type_ in types.items() if type_ != SHARE]
    if not names:
        return {}
    answers = await admin.each_group_offsets(dict.fromkeys(names))
    return answers.all()


async def _read_sizes(admin: KafkaAdmin) -> dict[TopicPartition, int]:
    """Bytes of the largest replica of each partition; none where Kafka doesn't tell, as many managed ones don't."""
    sizes: dict[TopicPartition, int] = {}
    try:
        folders = await admin.describe_log_dirs()
    except KafkaError as error:
        logger.info("the brokers don't report the sizes of partitions: %s", error)
        return sizes
    for replica in (replica for folder in folders for replica in folder.replicas):
        place = TopicPartition(replica.topic, replica.partition)
        sizes[place] = max(replica.size_bytes, sizes.get(place, 0))
    return sizes
