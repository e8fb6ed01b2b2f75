"""Reconciles external clusters, whose status reports Kafka's reachability, its cluster id and the usable features."""

import asyncio
import logging
from collections.abc import Awaitable, Mapping
from dataclasses import dataclass
from datetime import datetime, timedelta
from typing import Final

from sluice.api.capabilities import CapabilityStatus
from sluice.api.cluster import MessagingClusterStatus
from sluice.api.external import ExternalAuthenticationType
from sluice.api.objects import Cluster, Key
from sluice.api.reasons import Reason
from sluice.api.topic import CLEANUP_POLICY, RETENTION_MS
from sluice.engine.cluster.closure_step import check_closure
from sluice.engine.cluster.restore_step import ClusterRestores
from sluice.engine.cluster.status import complete_status
from sluice.engine.restore.step import RestoreReadiness
from sluice.engine.runtime import conditions
from sluice.engine.runtime.errors import UserError, WaitingError
from sluice.engine.runtime.reconciler import Context
from sluice.engine.topic.retention_classes import warn_of_longer_retention
from sluice.journal import audit, group_snapshots, ledger
from sluice.journal.internal_topic import InternalTopic
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.errors import (
    NOT_OFFERED,
    SETTING_REFUSED,
    KafkaError,
    KafkaRefusedError,
    KafkaUnreachableError,
)
from sluice.kafka.feature_support import read_offer
from sluice.kafka.principal_names import own_names
from sluice.kafka.probe_client import PROBE_CONFIG
from sluice.kafka.settings import ConnectionSettings
from sluice.manifests.names import PROBE_TOPIC
from sluice.plan.cluster.keys.rotations import describe_ignored_requests
from sluice.plan.cluster.node_requests.restart import warn_of_external_restart
from sluice.plan.cluster.readiness import ClusterReadiness
from sluice.plan.erasure.compaction_settings import LOWERED
from sluice.plan.external_kafka.capabilities import (
    CapabilityTrial,
    KafkaSurvey,
    assess_capabilities,
    explain_ignored_acls,
)
from sluice.plan.external_kafka.required_requests import OWN_TOPICS, find_lack
from sluice.plan.kafka_types import NewTopic, TopicDescription
from sluice.plan.read_only import describe_external_cluster, is_read_only
from sluice.plan.replicas.drains import warn_of_external_drain
from sluice.plan.tenant.prefixes import describe_overlaps
from sluice.plan.text import join_sentences
from sluice.plan.user.acl_and_quota_changes import principal
from sluice.plan.window.write_block_and_settings import NO_DELETION

logger = logging.getLogger(__name__)

_TRIAL_INTERVAL: Final = timedelta(minutes=10)
"""Interval between trials of a Kafka, none of which changes anything. Brokers log each refusal."""
_TRIAL_SECONDS: Final = 30.0
_NOBODY: Final = "sluice-nobody"
_SETTINGS: Final[Mapping[CapabilityTrial, Mapping[str, str]]] = {
    CapabilityTrial.CHANGE_SETTINGS: {RETENTION_MS: PROBE_CONFIG[RETENTION_MS]},
    CapabilityTrial.SET_FOR_HOLD: {CLEANUP_POLICY: ""},
    CapabilityTrial.SET_FOR_WINDOW: NO_DELETION,
    CapabilityTrial.SET_FOR_ERASURE: LOWERED,
}
_OWN_TOPICS: Final = (
    (CapabilityTrial.CREATE_JOURNAL, ledger.TOPIC, ledger.CONFIG),
    (CapabilityTrial.CREATE_JOURNAL, audit.TOPIC, audit.CONFIG),
    (CapabilityTrial.CREATE_SNAPSHOTS, group_snapshots.TOPIC, group_snapshots.CONFIG),
)
_NO_PROBE: Final = (
    f"Sluice can't test topic settings, because it can't find the topic {PROBE_TOPIC} that it uses for these tests"
)


async def report_external(
    context: Context, cluster: Cluster, surveys: KafkaSurveyor, restores: ClusterRestores
) -> None:
    """Ask the brokers of an external cluster, go on with its restore, and write its status.

    Raises:
        WaitingError: no broker answers.
        UserError: the brokers are those of another Kafka cluster than before.
    """
    admin = await context.clusters.admin_of(cluster.key)
    try:
        description = await admin.describe_cluster()
    except KafkaUnreachableError as error:
        raise WaitingError(Reason.KAFKA_UNREACHABLE, error.message, retry_after=30.0) from error
    known = cluster.status.cluster_id
    if known is not None and known != description.cluster_id:
        raise UserError(
            Reason.IDENTITY_MISMATCH,
            f"spec.external now points to Kafka cluster {description.cluster_id}; before, it pointed to {known}."
            f" Correct the addresses, or create another MessagingCluster for {description.cluster_id}",
        )
    notes = [*describe_overlaps(cluster.spec.tenants), *warn_of_longer_retention(context, cluster)]
    notes += context.clusters.tokens.list_warnings(cluster.key)
    notes += warn_of_external_restart(cluster.annotations)
    notes += _warn_of_unknown_name(cluster, admin.settings)
    notes += describe_ignored_requests(cluster.annotations, None, external=True)
    notes += warn_of_external_drain(cluster.annotations)
    observed = MessagingClusterStatus(
        cluster_id=description.cluster_id,
        brokers=len(description.brokers),
        capabilities=await surveys.list_capabilities(cluster, admin),
    )
    notes += surveys.list_warnings(cluster.key)
    message = join_sentences([describe_external_cluster(cluster, len(description.brokers)), *notes])
    readiness = ClusterReadiness(True, Reason.READY, message)
    restore = await restores.advance(cluster, observed, has_kafka=True, assess_readiness=RestoreReadiness)
    closure = await check_closure(context, cluster, has_kafka=True)
    status = complete_status(cluster, observed, readiness, restore, closure, context.clock())
    await conditions.write_status(context, cluster, status)
    await context.audit.check(cluster, admin)


def _warn_of_unknown_name(cluster: Cluster, settings: ConnectionSettings) -> list[str]:
    login = cluster.spec.external.authentication if cluster.spec.external else None
    if login is None or login.type is not ExternalAuthenticationType.OAUTHBEARER or own_names(settings):
        return []
    return [
        "Sluice can't determine its own principal from its token, so a User with the same name could lock Sluice out: "
        f"add the principal's name to Secret {login.secret_name}, under the key username"
    ]


@dataclass(frozen=True)
class _LastSurvey:
    """``inputs``: the object's UID and generation, and whether the probe had its topic."""

    at: datetime
    inputs: tuple[object, ...]
    capabilities: list[CapabilityStatus]


class KafkaSurveyor:
    """Finds out which of Sluice's features each external Kafka supports, by harmless requests every ten minutes."""

    def __init__(self, context: Context) -> None:
        self._context = context
        self._last: dict[Key, _LastSurvey] = context.index.make_cluster_cache()
        self._has_failed: dict[Key, bool] = context.index.make_cluster_cache()

    def list_warnings(self, key: Key) -> list[str]:
        """A warning if the last survey has failed. Its result remains in the status, because decisions rely on it."""
        if not self._has_failed.get(key):
            return []
        return ["Sluice can't check which features work with this cluster, so status.capabilities may be out of date"]

    async def list_capabilities(self, cluster: Cluster, admin: KafkaAdmin) -> list[CapabilityStatus]:
        """The status of each Sluice feature on an external Kafka; the recorded status while Kafka doesn't answer."""
        now = self._context.clock()
        last = self._last.get(cluster.key)
        try:
            async with asyncio.timeout(_TRIAL_SECONDS):
                probe = (await admin.each_topic([PROBE_TOPIC])).found.get(PROBE_TOPIC)
                inputs = cluster.uid, cluster.generation, probe is None
                if last is None or last.inputs != inputs or now - last.at >= _TRIAL_INTERVAL:
                    survey = await _Trials(self._context, admin).run(cluster, probe)
                    last = self._last[cluster.key] = _LastSurvey(now, inputs, assess_capabilities(survey))
        except (KafkaError, TimeoutError) as error:
            logger.info("%s: can't check which features work with this cluster right now: %r", cluster.key, error)
            self._has_failed[cluster.key] = True
            return cluster.status.capabilities
        self._has_failed[cluster.key] = False
        return last.capabilities


class _Trials:
    """One round of read-only and validate-only requests that show what an external Kafka allows."""

    def __init__(self, context: Context, admin: KafkaAdmin) -> None:
        self._fence = context.fence
        self._admin = admin
        self._refusals: dict[CapabilityTrial, str] = {}
        self._untried: dict[CapabilityTrial, str] = {}
        self._risks: dict[CapabilityTrial, str] = {}

    async def run(self, cluster: Cluster, probe: TopicDescription | None) -> KafkaSurvey:
        """Send the trial requests, and return what Kafka offers, what it has refused, and what couldn't be tried.

        ``probe`` is the topic on which topic settings are tried, or None if it doesn't exist. A read-only cluster gets
        no trials of changes.
        """
        admin = self._admin
        read_only = is_read_only(cluster)
        if ignored := explain_ignored_acls(cluster):
            self._refusals[CapabilityTrial.BIND_EVERYBODY] = ignored
        await admin.renew_versions()
        offer = await read_offer(admin, None if probe is None else [probe])
        await self._ask(CapabilityTrial.READ_ACLS, admin.describe_acls(principal(_NOBODY)))
        await self._ask(CapabilityTrial.READ_PASSWORDS, admin.describe_passwords([_NOBODY]))
        await self._ask(CapabilityTrial.READ_QUOTAS, admin.describe_user_quotas([_NOBODY]))
        await self._ask(CapabilityTrial.READ_DISKS, admin.check_log_dirs())
        await self._ask(CapabilityTrial.READ_GROUPS, admin.list_groups())
        described = await admin.describe_cluster()
        if not described.may_alter_configs:
            self._refusals[CapabilityTrial.ALTER_CLUSTER_SETTINGS] = (
                "Sluice isn't a super user, or Kafka doesn't report whether it is"
            )
            if described.lists_permissions:
                self._refusals[CapabilityTrial.ALTER_QUOTAS] = (
                    "Sluice's own user doesn't have the AlterConfigs permission on the cluster"
                )
        if not described.may_alter:
            self._refusals[CapabilityTrial.ALTER_CLUSTER] = (
                "Sluice's own user doesn't have the Alter permission on the cluster"
            )
        if not read_only and find_lack(OWN_TOPICS, offer) is None:
            for trial, name, config in _OWN_TOPICS:
                await self._ask(trial, self._try_topic(trial, InternalTopic(admin, self._fence, name, config)))
            await self._ask(CapabilityTrial.WRITE_LEDGER, ledger.Ledger(admin, self._fence).check_topic())
            await self._ask(
                CapabilityTrial.WRITE_SNAPSHOTS, group_snapshots.SnapshotTopic(admin, self._fence).check_topic()
            )
        if not read_only:
            await self._ask(CapabilityTrial.CREATE_TOPIC, self._try_creation())
            for trial, settings in _SETTINGS.items():
                await self._ask(trial, self._try_settings(trial, settings, probe))
        return KafkaSurvey(offer, self._refusals, self._untried, self._risks, read_only)

    async def _ask(self, trial: CapabilityTrial, asking: Awaitable[object]) -> None:
        """Await a trial request and record Kafka's refusal. Unsupported APIs are known from ApiVersions already."""
        try:
            await asking
        except KafkaRefusedError as error:
            if error.code == "SECURITY_DISABLED":
                self._refusals[CapabilityTrial.AUTHORIZER] = "this Kafka cluster has no authorizer"
            elif error.code != NOT_OFFERED:
                self._refusals.setdefault(trial, error.message)
        except KafkaUnreachableError as error:
            if not error.may_last:  # a lasting error must not fail the other trials
                raise
            self._untried.setdefault(trial, error.message)

    async def _try_creation(self) -> None:
        """Only a missing permission counts: any other refusal may be about this topic's name or replicas."""
        error = (await self._admin.create_topics([NewTopic(_NOBODY, 1, 1, ())], validate_only=True)).get(_NOBODY)
        if error is not None and (error.code or "").endswith("_AUTHORIZATION_FAILED"):
            self._untried[CapabilityTrial.CREATE_TOPIC] = (
                f"Sluice's own user doesn't have the Create permission for the test topic {_NOBODY}, but might have "
                "it for other topic names"
            )

    async def _try_topic(self, trial: CapabilityTrial, topic: InternalTopic) -> None:
        risk = await topic.inspect()
        if risk is not None:
            self._risks.setdefault(trial, risk)

    async def _try_settings(
        self, trial: CapabilityTrial, settings: Mapping[str, str], probe: TopicDescription | None
    ) -> None:
        if probe is None:
            self._untried[trial] = _NO_PROBE
            return
        error = (await self._admin.alter_topic_configs({PROBE_TOPIC: settings}, validate_only=True))[PROBE_TOPIC]
        if isinstance(error, KafkaRefusedError) and error.code not in SETTING_REFUSED:
            self._untried[trial] = f"Sluice can't test settings on the probe's topic (AlterConfigs): {error.message}"
        elif isinstance(error, KafkaRefusedError):
            self._refusals[trial] = f"Kafka rejected a dry run that sets {', '.join(settings)}: {error.message}"
        elif error is not None:
            raise error
