"""The facts about a primary that the standby's operator needs to decide whether a promotion would work."""

from collections.abc import Mapping
from contextlib import suppress
from itertools import batched

from sluice.api.objects import key_of
from sluice.api.reasons import Reason
from sluice.engine.archive.handover.observation import Topics, read_logs, select_client_topics
from sluice.engine.archive.handover.removed_topics import confirm_removed_topics
from sluice.engine.archive.status import assess_archive_writer
from sluice.engine.archive.step_values import ArchiveScan
from sluice.engine.runtime.topic_policies import approvals_for, find_sibling_clusters
from sluice.journal import audit, ledger
from sluice.kafka.admin.groups import OFFSETS_TOPIC
from sluice.kafka.admin.requests import NAMES_PER_REQUEST
from sluice.kafka.errors import NO_ACLS, KafkaRefusedError
from sluice.plan.archive.topic_defaults import DEFAULTED_SETTINGS, find_topic_defaults
from sluice.plan.external_kafka.capabilities import explain_ignored_acls
from sluice.plan.handover.acceptance import SWITCHING, list_unfinished_work
from sluice.plan.handover.closing import DENY_WRITE
from sluice.plan.hold.deny_acls import has_acls_on_resources
from sluice.plan.kafka_types import SHARE, list_leaderless
from sluice.plan.standby.handover import Handover, PrimaryReport
from sluice.plan.standby.kept_topics import list_kept_topics
from sluice.plan.standby.map_size import is_recently_verified
from sluice.plan.text import describe_partitions, name_items
from sluice.plan.user.acl_lockout import SETTING


async def build_primary_report(scan: ArchiveScan, handover: Handover, topics: Topics) -> PrimaryReport:
    """Build the report from which a standby decides whether a promotion would work. ``topics`` are all of Kafka's.

    The caller sets ``waits_for``. The report contains no times or counters, because each change is written to the
    bucket. While the primary is closing for a switchover, its defaults and warnings are copied from the last report.
    """
    last_report = handover.primary or PrimaryReport()
    of_clients = select_client_topics(topics)
    is_closing = handover.stage in SWITCHING
    # The closing reads all these logs, so it would wait for a leader while no client can write.
    needed = {*of_clients, OFFSETS_TOPIC, audit.TOPIC, ledger.TOPIC}
    leaderless = [] if is_closing else list_leaderless(topic for name, topic in topics.items() if name in needed)
    offline = {place.topic for place in leaderless}
    unarchived = await _find_unarchived_topics(scan, of_clients, offline, last_report)
    blockers = _list_blockers(scan, is_closing=is_closing)
    if leaderless:
        blockers.append(f"the primary has no leader for {describe_partitions(leaderless)}: check its brokers")
    return PrimaryReport(
        blockers=tuple(blockers),
        unarchived=tuple(sorted(unarchived)),
        stop_clients_because=await explain_unclosable(scan),
        approvals=approvals_for(scan.context, scan.cluster, topics.keys()),
        defaults=last_report.defaults if is_closing else {**last_report.defaults, **await _read_defaults(scan)},
        warnings=last_report.warnings if is_closing else await _warn_of_share_groups(scan),
        is_recently_verified=is_recently_verified(scan.archive, scan.context.clock()),
        removed_topics=await confirm_removed_topics(scan, list_kept_topics(handover)),
        long_transactions=last_report.long_transactions,
        aborted_transactions=last_report.aborted_transactions,
    )


async def _find_unarchived_topics(
    scan: ArchiveScan, topics: Topics, offline: set[str], last_report: PrimaryReport
) -> set[str]:
    """The names of those ``topics`` that have records but aren't archived.

    The ``offline`` topics have a partition without a leader and can't be read, so they keep their last result.
    """
    # Only topics that the selection has seen count, because one that was created after it may still be selected.
    unselected_ids = set(scan.selection.all_ids).difference(scan.selection.names)
    readable = {name: topic for name, topic in topics.items() if topic.id in unselected_ids and name not in offline}
    logs, _ = await read_logs(scan.admin, readable)
    with_records = {name for name, log in logs.items() if log.starts != log.ends}
    return with_records | offline.intersection(last_report.unarchived)


def _list_blockers(scan: ArchiveScan, *, is_closing: bool) -> list[str]:
    """The reasons why the primary can't switch over now: unfinished work, or no recent restore point."""
    context = scan.context
    archive = scan.archive
    clusters = scan.cluster.key, *map(key_of, find_sibling_clusters(context, scan.cluster))
    kinds = "ReplayJob", "Erasure", "Archive"
    bodies = (body for cluster in clusters for kind in kinds for body in context.index.of_cluster(cluster, kind))
    blockers = list_unfinished_work((body for body in bodies if key_of(body) != archive.key), is_closing=is_closing)
    if archive.status.rewriting:
        blockers.append(f"a Job of the primary's {archive.key} is rewriting archived records: wait for it")
    # A closed cluster has no new restore points, because its writer may not read.
    if not is_closing and assess_archive_writer(scan)[0] is not Reason.READY:
        blockers.append(f"the primary has no recent restore point of all records: see the status of its {archive.key}")
    return blockers


async def explain_unclosable(scan: ArchiveScan) -> str:
    """Return why Deny ACLs can't close the cluster, or an empty string if they can."""
    admin = scan.admin
    if ignored := explain_ignored_acls(scan.cluster):
        return ignored
    try:
        wildcards = await admin.describe_acls(name=DENY_WRITE.name)
    except KafkaRefusedError as error:
        return "it has no authorizer" if error.code in NO_ACLS else "Sluice's own user isn't allowed to read its ACLs"
    if scan.cluster.spec.external is None:
        return ""
    if not (await admin.describe_cluster()).may_alter:
        return "Sluice's own user doesn't have the Alter permission on the cluster, which it needs to create ACLs"
    # The setting has no effect on topics once an ACL covers them all, as one of the archive writer's usually does.
    if has_acls_on_resources([DENY_WRITE], wildcards):
        return ""
    with suppress(KafkaRefusedError):
        settings = await admin.describe_settings_in_effect((await admin.broker_ids())[0], [SETTING])
        if SETTING not in settings or settings[SETTING].value == "false":  # Kafka may list it without its value
            return ""
    return f"it may have {SETTING}=true, and an ACL for all topics would then lock out the archive writer"


async def _read_defaults(scan: ArchiveScan) -> Mapping[str, str]:
    """Restore points have the defaults too, but a standby of release 0.4.0, which still follows, reads only these."""
    defaults: dict[str, str] = {}
    for names in batched(sorted(scan.selection.names.values()), NAMES_PER_REQUEST, strict=False):
        node = (await scan.admin.broker_ids())[0]  # always the same one, in case the brokers' defaults differ
        configs = await scan.admin.each_topic_config(dict.fromkeys(names, DEFAULTED_SETTINGS), node=node)
        defaults |= find_topic_defaults(configs.found.values())
        if len(defaults) == len(DEFAULTED_SETTINGS):
            break
    return defaults


async def _warn_of_share_groups(scan: ArchiveScan) -> tuple[str, ...]:
    shared = sorted(group for group, kind in (await scan.admin.list_groups()).items() if kind == SHARE)
    if not shared:
        return ()
    return (
        f"the progress of {name_items('share group', shared)} isn't copied to the standby, so records can be skipped or"
        " repeated after a promotion. Set the start offsets on the new primary before you start these consumers",
    )
