"""Collects the problems that would block a promotion, which the status reports before anybody requests one."""

from dataclasses import replace
from datetime import timedelta

from sluice.api.objects import Archive
from sluice.archive.errors import ArchiveKeyError
from sluice.archive.format.chain import parse_commit_name
from sluice.archive.keys.root_keys import SecretRootKey
from sluice.engine.restore.step import RestorePass, block_restore
from sluice.engine.runtime.errors import UserError, WaitingError
from sluice.engine.standby.approvals import count_needed_approvals
from sluice.engine.standby.lost_amendments import find_lost_amendment
from sluice.engine.standby.step import StandbyPass
from sluice.journal import audit
from sluice.kafka.admin.groups import OFFSETS_TOPIC
from sluice.kafka.admin.transactions import TRANSACTIONS_TOPIC
from sluice.manifests.names import OFFSET_MAP_TOPIC, RECORD_TOPIC
from sluice.plan.archive.incomplete_archives import offer_earlier_failover, refuse_switchover
from sluice.plan.kafka_types import list_leaderless
from sluice.plan.restore.missing_records_confirmation import MissingConfirmation, ask_for_damage
from sluice.plan.standby import promotion
from sluice.plan.standby import status as standby_status
from sluice.plan.standby.progress import StandbyProgress
from sluice.plan.standby.promotion import PromotionBlockers
from sluice.plan.text import describe_partitions


def require_own_archive(current: RestorePass, archive: Archive) -> None:
    """Raise `UserError` unless the Archive refers to the standby."""
    other = archive.spec.cluster_ref.name
    if other != current.cluster.name:
        raise block_restore(
            f"{archive.key} belongs to MessagingCluster {other}, but a standby needs an Archive of its own, which"
            f" continues the archive after the promotion. Create a copy with clusterRef.name: {current.cluster.name},"
            " and refer to that copy in spec.restoreFrom.archive"
        )


async def list_blockers(step: StandbyPass, progress: StandbyProgress, until: str | None) -> PromotionBlockers:
    """Collect the reasons against a promotion, for the status and for the promotion's own decision.

    ``until`` is the time up to which the standby has all records.
    """
    spec = step.current.restore_from
    seconds = standby_status.measure_delay_seconds(until, step.current.context.clock())
    delay = None if seconds is None else timedelta(seconds=seconds)
    lost_amendment = await find_lost_amendment(step)  # first, because it notes a confirmed loss in the archive

    refusals = list(step.residency.refusals)
    if lost_amendment:
        refusals.append(str(lost_amendment))
    try:
        count_needed_approvals(step.current, step.record)
    except WaitingError as error:
        refusals.append(error.message)

    damage = ask_for_damage(spec, step.needed_positions)
    switchover_obstacles = _list_switchover_obstacles(step)
    problems = [*refusals, *step.problems, *await _check_own_leaders(step)]
    allow_missing_entries: list[str] = []
    if damage:
        problems.append(_describe_damage(damage, step.seen_commit))
        allow_missing_entries += damage.entries

    blockers = promotion.list_promotion_blockers(spec, step.record, step.handover, progress, problems, delay)
    allow_missing_entries += [*blockers.entries, *step.residency.entries]
    if lost_amendment:
        allow_missing_entries += lost_amendment.entries
    return replace(
        blockers,
        differences=[*blockers.differences, *step.residency.differences],
        before_closing=[*blockers.before_closing, *switchover_obstacles],
        entries=allow_missing_entries,
        refusals=refusals,
    )


def _list_switchover_obstacles(step: StandbyPass) -> list[str]:
    """The reasons why the primary must not be closed for this standby."""
    reasons = []
    if obstacles := step.current.readiness.client_obstacles:
        reasons.append(
            f"the standby's Kafka cluster isn't ready for clients: {'; '.join(obstacles)}. See its Ready condition"
        )
    try:
        require_own_archive(step.current, step.archive)
        root_key = step.repository.keyrings.root_key
        if isinstance(root_key, SecretRootKey):
            root_key.check_confirmed()
    except (ArchiveKeyError, UserError) as error:
        reasons.append(f"the archive couldn't continue after the switchover: {error}")
    if confirmed := step.repository.confirmed_entries:
        reasons.append(refuse_switchover(confirmed))
    return reasons


def _describe_damage(damage: MissingConfirmation, seen_commit: int) -> str:
    """The message about damaged objects. If archive commits are among them, it offers a failover to an earlier one."""
    lost_commits = [number for number in map(parse_commit_name, damage.entries) if number]
    if not lost_commits:
        return damage.message
    return f"{damage.message}. {offer_earlier_failover(min(lost_commits), seen_commit)}"


async def _check_own_leaders(step: StandbyPass) -> list[str]:
    """An idle standby doesn't write to these topics, but each promotion does."""
    # On an external cluster, Sluice needs no ACL for Kafka's own topics, and then can't check their leaders.
    names = OFFSETS_TOPIC, TRANSACTIONS_TOPIC, OFFSET_MAP_TOPIC, RECORD_TOPIC, audit.TOPIC
    topics = await step.current.admin.each_topic([name for name in names if name not in step.record.topics])
    if leaderless := list_leaderless(topics.found.values()):
        return [f"the standby has no leader for {describe_partitions(leaderless)}. Check its brokers"]
    return []
