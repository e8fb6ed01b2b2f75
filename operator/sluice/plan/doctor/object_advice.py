"""The doctor's findings about Sluice's own objects, from their conditions and from manual interventions."""

import json
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass, replace
from datetime import datetime, timedelta
from typing import Final

from sluice.api.base import PAUSED_ANNOTATION
from sluice.api.body import Body, spec_of, status_of
from sluice.api.erasure_terms import ErasurePhase
from sluice.api.node_requests import DrainState
from sluice.api.objects import KINDS, Key, is_paused, key_of, ready_condition
from sluice.api.reading import read
from sluice.api.reasons import Reason
from sluice.api.replay_phase import ENDED, ReplayPhase
from sluice.api.standby import PreviousPrimaryState
from sluice.api.storage_status import BrokerStorage, Room
from sluice.plan.doctor.finding import DoctorFinding, Severity, parse_time
from sluice.plan.text import join_sentences, name_items
from sluice.plan.user.restart_trouble import TROUBLE

LONG: Final = timedelta(minutes=15)
"""Work in progress becomes a problem after this time."""
SOON: Final = timedelta(minutes=2)
"""Time limit for work that the operator normally does within seconds."""

_DESCRIBE: Final = "kubectl -n {namespace} describe {plural}.sluice.dev {name}"
_NOTHING: Final = "nothing else"


@dataclass(frozen=True)
class Advice:
    """Advice for a reason: its severity, the work that it blocks, and the next command.

    ``transient``: the reason means work in progress, which is only a problem if it takes long.
    """

    severity: Severity
    blocks: str
    next: str = _DESCRIBE
    transient: bool = False


_LOG: Final = "kubectl -n {namespace} logs -l sluice.dev/replayjob={name} --tail=50 --prefix"
_WORKERS: Final = "kubectl -n {namespace} describe jobs.batch,pods -l sluice.dev/replayjob={name}"
_PODS: Final = "kubectl -n {namespace} get pods -l sluice.dev/cluster={name} -o wide"
_ROUTES: Final = "kubectl -n {namespace} describe tlsroutes -l sluice.dev/cluster={name}"
_CLAIMS: Final = "kubectl -n {namespace} describe persistentvolumeclaims -l sluice.dev/cluster={name}"
_EDIT: Final = "kubectl -n {namespace} edit {plural}.sluice.dev {name}"
_GROWTH: Final = "the automatic expansion of these volumes; a broker stops when its disk is full"
_THROUGH_GATEWAY: Final = "clients that connect through the Gateway"
_SPEC: Final = "the object, until its spec is corrected"
_NEW_SCHEMA: Final = "the new version of the schema; the topic itself is still managed"
_UNDER_WAY: Final = "the latest change, until it is complete"
_BOOTSTRAP_CLIENTS: Final = "the clients that use a name in spec.bootstrapServices"
_REST: Final = "the rest of the replay; the records copied so far remain in the target, without duplicates"
_ERASURE: Final = "the erasure: the topic may still contain the key"
_ARCHIVING: Final = "archiving, and replays and restores from this archive"
_NEW_POINTS: Final = "new restore points: a disaster would lose all records written since the last restore point"
_WRITER: Final = "kubectl -n {namespace} logs -l sluice.dev/archive={name} --tail=50 --prefix"
_STANDBY: Final = "kubectl sluice standby show {name} -n {namespace}"
_VERIFY: Final = "kubectl sluice topic verify {name} -n {namespace}"

ADVICE: Final[Mapping[Reason, Advice]] = {
    Reason.PROGRESSING: Advice(Severity.WARNING, _UNDER_WAY, transient=True),
    Reason.BUCKET_UNREACHABLE: Advice(Severity.ERROR, _ARCHIVING),
    Reason.BUCKET_REFUSED: Advice(Severity.ERROR, _ARCHIVING),
    Reason.FOREIGN_BUCKET: Advice(Severity.ERROR, _ARCHIVING),
    Reason.KEY_REFUSED: Advice(Severity.ERROR, _ARCHIVING),
    Reason.KEY_MANAGER_UNREACHABLE: Advice(Severity.WARNING, "reading the archive, and archiving new topics"),
    Reason.KEY_NOT_CONFIRMED: Advice(Severity.ERROR, "archiving, until a copy of the root key is confirmed"),
    Reason.ARCHIVE_DAMAGED: Advice(Severity.ERROR, _ARCHIVING),
    Reason.NEWER_FORMAT: Advice(Severity.ERROR, _ARCHIVING),
    Reason.ARCHIVE_NOT_FOUND: Advice(Severity.ERROR, "reading the archive", "kubectl get archives.sluice.dev -A"),
    Reason.OTHER_TIMELINE: Advice(Severity.WARNING, "archiving this cluster; the archive can be read"),
    Reason.ARCHIVE_BEHIND: Advice(Severity.ERROR, _NEW_POINTS, _WRITER),
    Reason.PARTITIONS_STUCK: Advice(Severity.WARNING, _NEW_POINTS, _WRITER),
    Reason.CLOCK_SKEW: Advice(
        Severity.ERROR, "accurate times of restore points; if the clocks are days apart, archiving is blocked too"
    ),
    Reason.TOPICS_LEFT_OUT: Advice(Severity.WARNING, "restoring these topics after a disaster"),
    Reason.EXPIRY_DELAYED: Advice(Severity.NOTE, "deleting archived records that are older than the keep setting"),
    Reason.LOCKS_BEHIND: Advice(Severity.WARNING, "protecting held records in the bucket from deletion"),
    Reason.READ_CHECK_FAILED: Advice(Severity.ERROR, "restores or replays from the archive; archiving continues"),
    Reason.BUCKET_CHECK_FAILED: Advice(Severity.WARNING, "expiry, Erasures or object locks; archiving continues"),
    Reason.RECORDS_MISSED: Advice(Severity.WARNING, "replays and restores of these offsets"),
    Reason.RECORDS_MISSED_EARLIER: Advice(Severity.NOTE, "replays and restores of these offsets"),
    Reason.VERIFICATION_FAILED: Advice(Severity.ERROR, "replays and restores, if they need a damaged object"),
    Reason.RECORDS_DAMAGED: Advice(Severity.ERROR, "replays and restores of these offsets"),
    Reason.INVALID_SPEC: Advice(Severity.ERROR, _SPEC),
    Reason.CLUSTER_NOT_FOUND: Advice(
        Severity.ERROR, "the object, until that cluster exists", "kubectl get messagingclusters.sluice.dev -A"
    ),
    Reason.CLUSTER_NOT_READY: Advice(Severity.WARNING, "the object, until its cluster is ready"),
    Reason.RESTORING: Advice(
        Severity.WARNING, "all objects that use the cluster, until it is restored from its archive"
    ),
    Reason.RESTORE_BLOCKED: Advice(Severity.ERROR, "the restore, and all objects that use the cluster"),
    Reason.STANDBY: Advice(Severity.NOTE, "the object, until its cluster is promoted"),
    Reason.PROMOTING: Advice(Severity.ERROR, "clients, until the standby is promoted", _STANDBY, transient=True),
    Reason.SWITCHING_OVER: Advice(Severity.ERROR, "clients, until the switchover ends", transient=True),
    Reason.DEMOTED: Advice(Severity.WARNING, "clients and archiving, because a standby has replaced the cluster"),
    Reason.ERASED_KEY_REMAINS: Advice(Severity.WARNING, "the erasure of a key, until you repeat its Erasure here"),
    Reason.CLUSTER_REFUSES_NAMESPACE: Advice(
        Severity.ERROR, "the object, because its cluster doesn't allow its namespace"
    ),
    Reason.OUTSIDE_TENANT: Advice(
        Severity.ERROR, "the object's use of names that the cluster doesn't assign to its namespace"
    ),
    Reason.READ_ONLY: Advice(Severity.NOTE, "every change in Kafka, because Sluice only reads from this cluster"),
    Reason.KAFKA_UNREACHABLE: Advice(Severity.WARNING, "every change that needs Kafka"),
    Reason.KAFKA_REFUSED: Advice(Severity.ERROR, _SPEC),
    Reason.CONFLICT: Advice(Severity.ERROR, "the object, because something else already has its name"),
    Reason.INTERNAL_ERROR: Advice(Severity.ERROR, _UNDER_WAY),
    Reason.CREATING_NODES: Advice(
        Severity.ERROR, "clients, because the cluster isn't ready yet", _PODS, transient=True
    ),
    Reason.WAITING_FOR_NODES: Advice(
        Severity.ERROR, "rolling restarts, upgrades, and partitions on these nodes", _PODS
    ),
    Reason.CERTIFICATES_NOT_LOADED: Advice(Severity.ERROR, "the renewal of certificates and CAs", _PODS),
    Reason.CERTIFICATE_REFUSED: Advice(Severity.ERROR, "the new certificate or CA; the current one remains in use"),
    Reason.WAITING_FOR_CERTIFICATE: Advice(Severity.WARNING, "the new certificate or CA", transient=True),
    Reason.MACHINE_LOST: Advice(Severity.ERROR, "rolling restarts, upgrades, and partitions on these nodes"),
    Reason.SICK_LEADER: Advice(Severity.ERROR, "writes to the partitions that this broker leads", _PODS),
    Reason.DISK_FAILED: Advice(Severity.ERROR, "rolling restarts, upgrades, and partitions on these nodes", _PODS),
    Reason.NODE_CANNOT_RESTART: Advice(Severity.ERROR, "restarts and evictions of these nodes", _CLAIMS),
    Reason.UNCLEAN_ELECTION: Advice(Severity.WARNING, "reads and writes of the partition", _PODS),
    Reason.UNCLEAN_ELECTION_REFUSED: Advice(Severity.ERROR, "reads and writes of the partition, if it has no leader"),
    Reason.GROWING_VOLUMES: Advice(Severity.WARNING, "the new size", _CLAIMS, transient=True),
    Reason.VOLUME_LIMIT_NEAR: Advice(Severity.WARNING, "nothing yet, but the volumes will soon stop growing", _EDIT),
    Reason.VOLUME_LIMIT_REACHED: Advice(Severity.WARNING, _GROWTH, _EDIT),
    Reason.VOLUME_NOT_EXPANDABLE: Advice(Severity.WARNING, _GROWTH, "kubectl get storageclasses"),
    Reason.VOLUME_EXPANSION_FAILED: Advice(Severity.ERROR, _GROWTH, _CLAIMS),
    Reason.VOLUME_ATTRIBUTES_NOT_APPLIED: Advice(Severity.WARNING, "the new attributes of the volumes", _CLAIMS),
    Reason.SETTINGS_NOT_IN_EFFECT: Advice(Severity.ERROR, "retention and durability on these brokers", _PODS),
    Reason.NOT_ENCRYPTED: Advice(Severity.ERROR, "encryption at rest, and new volumes", "kubectl get storageclasses"),
    Reason.TOKEN_KEYS_MISSING: Advice(Severity.ERROR, "clients that log in with tokens"),
    Reason.WAITING_FOR_ADDRESS: Advice(
        Severity.WARNING,
        "clients outside of Kubernetes",
        "kubectl -n {namespace} get services -l sluice.dev/cluster={name}",
        transient=True,
    ),
    Reason.GATEWAY_API_MISSING: Advice(
        Severity.ERROR, _THROUGH_GATEWAY, "kubectl get customresourcedefinitions tlsroutes.gateway.networking.k8s.io"
    ),
    Reason.GATEWAY_NOT_FOUND: Advice(Severity.ERROR, _THROUGH_GATEWAY, "kubectl get gateways -A"),
    Reason.WAITING_FOR_GATEWAY: Advice(Severity.WARNING, _THROUGH_GATEWAY, _ROUTES, transient=True),
    Reason.ROUTE_REFUSED: Advice(Severity.ERROR, _THROUGH_GATEWAY, _ROUTES),
    Reason.ROUTE_UNRESOLVED: Advice(Severity.ERROR, _THROUGH_GATEWAY, _ROUTES),
    Reason.ROLLING: Advice(Severity.WARNING, _UNDER_WAY, _PODS, transient=True),
    Reason.ROLL_BLOCKED: Advice(Severity.ERROR, "the restart of the next node, and the latest change", _PODS),
    Reason.UPGRADING: Advice(Severity.WARNING, _UNDER_WAY, transient=True),
    Reason.UPGRADE_PAUSED: Advice(
        Severity.ERROR, "the upgrade, because the health of the first upgraded nodes can't be assessed"
    ),
    Reason.CLIENTS_FAILING: Advice(Severity.ERROR, "the upgrade, and clients of the upgraded brokers"),
    Reason.UPGRADE_ROLLING_BACK: Advice(Severity.ERROR, "the upgrade, because it failed and is being rolled back"),
    Reason.UPGRADE_ROLLED_BACK: Advice(
        Severity.ERROR,
        "the upgrade, until it is retried or the spec changes",
        "kubectl -n {namespace} get {plural}.sluice.dev {name} "
        "-o jsonpath='{{.status.upgrade}}{{.status.settingsTrial}}'",
    ),
    Reason.IDENTITY_MISMATCH: Advice(
        Severity.CRITICAL, "every change to the cluster, until its identity and its volumes match"
    ),
    Reason.VERSION_NOT_REACHABLE: Advice(Severity.ERROR, "the new version"),
    Reason.SCALE_DOWN_REFUSED: Advice(Severity.WARNING, "the removal of nodes"),
    Reason.REASSIGNMENT_BLOCKED: Advice(
        Severity.WARNING, "the removal or drain of brokers, until other brokers have taken over their replicas"
    ),
    Reason.PARTITION_DECREASE: Advice(Severity.ERROR, _SPEC),
    Reason.PARTITION_INCREASE_REFUSED: Advice(Severity.ERROR, _SPEC),
    Reason.SHORTER_RETENTION_REFUSED: Advice(Severity.ERROR, _SPEC),
    Reason.CONFIG_IGNORED: Advice(Severity.ERROR, _SPEC),
    Reason.MIN_IN_SYNC_CHANGE_REFUSED: Advice(Severity.ERROR, _SPEC),
    Reason.FEWER_REPLICAS_REFUSED: Advice(Severity.ERROR, _SPEC),
    Reason.TOO_FEW_BROKERS: Advice(Severity.ERROR, _SPEC),
    Reason.REASSIGNING: Advice(Severity.WARNING, _UNDER_WAY, transient=True),
    Reason.SCHEMA_INVALID: Advice(Severity.ERROR, "replays that validate records with this schema"),
    Reason.SCHEMA_INCOMPATIBLE: Advice(Severity.ERROR, _NEW_SCHEMA),
    Reason.SCHEMA_UNPROVEN: Advice(Severity.ERROR, _NEW_SCHEMA),
    Reason.SCHEMA_NOT_REGISTERED: Advice(Severity.WARNING, "replays that need the topic's schema"),
    Reason.SCHEMA_UNVERSIONED: Advice(
        Severity.WARNING, "nothing, but replays can misread values that were written with another version of the schema"
    ),
    Reason.REGISTRY_UNREACHABLE: Advice(Severity.WARNING, "new versions of schemas, and new replays that need them"),
    Reason.REGISTRY_REFUSED: Advice(Severity.ERROR, _NEW_SCHEMA),
    Reason.HELD: Advice(
        Severity.NOTE,
        "a change to the topic, or its deletion, until its last hold ends",
        "kubectl get retentionholds.sluice.dev -A",
    ),
    Reason.IN_DELETION_WINDOW: Advice(
        Severity.ERROR,
        "use of the topic's name, until you restore the deleted topic or its deletion window ends",
        "kubectl -n {namespace} get deletedtopics.sluice.dev",
    ),
    Reason.BELOW_FLOOR: Advice(Severity.ERROR, _SPEC),
    Reason.HOLD_BROKEN: Advice(Severity.CRITICAL, "nothing else, but records that should have been kept may be lost"),
    Reason.MANAGED_BY_STRIMZI: Advice(Severity.CRITICAL, "nothing yet, but Strimzi is about to undo the hold"),
    Reason.STRIMZI_UNCHECKED: Advice(Severity.ERROR, "nothing yet, but Strimzi may undo the hold"),
    Reason.UNCONSUMED_AT_RISK: Advice(Severity.WARNING, "nothing yet, but unconsumed records may be deleted soon"),
    Reason.UNCONSUMED_DELETED: Advice(Severity.ERROR, "the group: it has missed records"),
    Reason.OPEN_TRANSACTION: Advice(Severity.WARNING, "consumers with read_committed, until the transaction ends"),
    Reason.DEAD_LETTERS_DELETED: Advice(
        Severity.WARNING, "redriving these dead letters, because Kafka has deleted them"
    ),
    Reason.TIERED_STORAGE: Advice(
        Severity.WARNING,
        "the retention class's maximum retention (atMost), because tiered storage may keep records for longer",
    ),
    Reason.UNSAFE_REPLICATION: Advice(
        Severity.WARNING, "the guarantee in spec.delivery: acknowledged records can be lost if a broker fails"
    ),
    Reason.NOT_IDEMPOTENT: Advice(
        Severity.WARNING, "the guarantee in spec.delivery: records can be lost or reordered", _VERIFY
    ),
    Reason.NOT_TRANSACTIONAL: Advice(
        Severity.WARNING, "the guarantee in spec.delivery: records can be written twice", _VERIFY
    ),
    Reason.WRONG_PARTITIONER: Advice(
        Severity.WARNING, "ordering by key, if two producers send the same key to different partitions", _VERIFY
    ),
    Reason.UNKNOWN_PARTITIONER: Advice(Severity.NOTE, "the check that each key is in only one partition", _VERIFY),
    Reason.PARTITIONS_ADDED: Advice(
        Severity.NOTE, "ordering by key, between records written before and after partitions were added", _VERIFY
    ),
    Reason.NO_EVIDENCE: Advice(Severity.NOTE, "the check of spec.delivery or spec.partitioner"),
    Reason.STRAY_FOLDERS: Advice(Severity.WARNING, "timely deletion: retention doesn't apply to stray folders"),
    Reason.UNCHECKED_DISKS: Advice(Severity.WARNING, "timely deletion: older records may remain on these disks"),
    Reason.FUTURE_RECORDS: Advice(
        Severity.WARNING,
        "timely deletion: records with timestamps far in the future make Kafka keep later records for too long",
    ),
    Reason.LATE_RECORDS: Advice(
        Severity.WARNING, "the full retention of records with old timestamps, which Kafka deletes early"
    ),
    Reason.BUDGET_BURNING: Advice(Severity.WARNING, "nothing yet, but the group's error budget will run out"),
    Reason.BUDGET_SPENT: Advice(Severity.WARNING, _NOTHING),
    Reason.NO_COMMITS: Advice(Severity.WARNING, "the group, in the partitions in which it commits nothing"),
    Reason.CANNOT_SLOW: Advice(Severity.WARNING, "backpressure: producers may outrun the group, or fill a disk"),
    Reason.SLOWED: Advice(Severity.WARNING, "this User's producers, which Kafka slows"),
    Reason.TOO_MANY_DEAD_LETTERS: Advice(Severity.WARNING, "records that the group has failed to process"),
    Reason.DEAD_LETTERS_EXPIRE_EARLY: Advice(Severity.WARNING, "redriving the dead letters of old records"),
    Reason.DEAD_LETTERS_UNKNOWN: Advice(Severity.WARNING, "the check of the group's dead-letter limits"),
    Reason.DEAD_LETTERS_DROPPED: Advice(
        Severity.ERROR, "dead letters: records that the group fails to process aren't written to the dead-letter topic"
    ),
    Reason.UNSUPPORTED: Advice(Severity.ERROR, "the share group, or one of its settings"),
    Reason.SEARCHING: Advice(Severity.WARNING, _ERASURE, transient=True),
    Reason.COMPACTING: Advice(Severity.WARNING, _ERASURE, transient=True),
    Reason.EXPIRING: Advice(Severity.NOTE, _ERASURE),
    Reason.KEY_NOT_FOUND: Advice(
        Severity.WARNING, "the erasure, if the topic contains the key with a different spelling"
    ),
    Reason.WRITTEN_AGAIN: Advice(Severity.ERROR, _ERASURE),
    Reason.NOT_ERASED: Advice(Severity.ERROR, _ERASURE),
    Reason.MAJORITY_IN_ONE_ZONE: Advice(
        Severity.WARNING, "nothing yet, but the whole cluster stops if that zone fails", _PODS
    ),
    Reason.MAJORITY_ON_ONE_MACHINE: Advice(
        Severity.WARNING, "nothing yet, but the whole cluster stops if that Kubernetes node fails", _PODS
    ),
    Reason.TOO_FEW_RACKS: Advice(Severity.WARNING, "nothing yet, but writes to these partitions stop if a zone fails"),
    Reason.ZONES_UNKNOWN: Advice(
        Severity.NOTE, "nothing, but Sluice can't warn you if the failure of one zone could stop the cluster"
    ),
    Reason.CONFIRMATION_REQUIRED: Advice(Severity.WARNING, _BOOTSTRAP_CLIENTS),
    Reason.LOG_LEVELS_PENDING: Advice(Severity.NOTE, "nothing, but some nodes may still use their previous log levels"),
    Reason.LOG_LEVELS_IGNORED: Advice(Severity.WARNING, "nothing, but some nodes don't use the log levels in the spec"),
    Reason.OPEN_LISTENERS_PENDING: Advice(Severity.WARNING, "the clients of a new listener without authentication"),
    Reason.SHARED_WITHOUT_TENANTS: Advice(Severity.WARNING, "nothing, but teams can access each other's topics"),
    Reason.PRINCIPAL_WITHOUT_USER: Advice(
        Severity.WARNING, "nothing, but the revoke command and spec.tenants have no effect on these principals"
    ),
    Reason.PASSWORD_MISSING: Advice(
        Severity.ERROR, "changes to the User; if the User is new, none of its clients can connect"
    ),
    Reason.PASSWORD_REVOKED: Advice(Severity.ERROR, "clients that use the revoked password"),
    Reason.PASSWORD_REFUSED: Advice(Severity.ERROR, "clients that connect with the User's Secret"),
    Reason.RIGHTS_DIFFER: Advice(Severity.ERROR, "the rotation of the User's password"),
    Reason.ROLLOUT_STUCK: Advice(Severity.ERROR, "the restarts of the User's other clients"),
    Reason.WORKLOAD_NOT_FOUND: Advice(Severity.WARNING, "the restart of that client after a rotation"),
    Reason.MANUAL_RESTART_NEEDED: Advice(Severity.ERROR, "that client, once its previous credentials stop working"),
    Reason.LAGGING: Advice(Severity.WARNING, _NOTHING),
    Reason.LAG_UNKNOWN: Advice(Severity.WARNING, "nothing, but the group's lag is unknown", transient=True),
    Reason.POSITION_OUT_OF_RANGE: Advice(Severity.ERROR, "the group: it may skip records, or stop"),
    Reason.OFFSETS_LOST: Advice(Severity.ERROR, "the group: it may skip or repeat records"),
    Reason.TOPIC_NOT_FOUND: Advice(
        Severity.WARNING, "the object, until that topic exists", "kubectl -n {namespace} get topics.sluice.dev"
    ),
    Reason.PLANNED: Advice(Severity.WARNING, _REST, transient=True),
    Reason.AWAITING_APPROVAL: Advice(
        Severity.WARNING,
        "the replay, until other users approve its plan",
        "kubectl sluice replay plan {name} -n {namespace}",
    ),
    Reason.WAITING_FOR_REPLAY: Advice(
        Severity.NOTE, "the dry run's plan, until the other replay ends", "kubectl sluice replay list -n {namespace}"
    ),
    Reason.HOLDING: Advice(Severity.WARNING, _REST, transient=True),
    Reason.SUSPENDED: Advice(Severity.NOTE, _REST, "kubectl sluice replay resume {name} -n {namespace}"),
    Reason.CANCELLED: Advice(Severity.NOTE, _REST),
    Reason.REVOKED: Advice(Severity.NOTE, _REST),
    Reason.REFUSED: Advice(Severity.ERROR, "the replay, which hasn't copied any records or moved any offsets"),
    Reason.WORKERS_NOT_STARTED: Advice(Severity.ERROR, _REST, _WORKERS),
    Reason.WORKERS_FAILING: Advice(Severity.ERROR, _REST, _WORKERS),
    Reason.WORKER_FAILED: Advice(Severity.ERROR, _REST, _LOG),
    Reason.DEADLINE_EXCEEDED: Advice(Severity.ERROR, _REST),
    Reason.POSITION_LOST: Advice(Severity.ERROR, _REST),
    Reason.RANGE_LOST: Advice(Severity.ERROR, _REST),
    Reason.RULES_CHANGED: Advice(Severity.ERROR, _REST),
    Reason.INVALID_RECORD: Advice(Severity.ERROR, _REST),
    Reason.GROUP_ACTIVE: Advice(Severity.WARNING, "the Rewind, until the group has no members"),
}
"""The advice for each reason that a condition can report."""
_OTHER: Final = Advice(Severity.WARNING, _UNDER_WAY)
_FINE: Final = frozenset({Reason.RUNNING, Reason.PAUSED})
"""Reasons of unready objects that need no finding about their condition."""
_WITHOUT_EFFECT: Final = (ReplayPhase.REFUSED, ErasurePhase.REFUSED, ErasurePhase.KEY_NOT_FOUND)
"""Phases of finished jobs that have left nothing half done."""


_TOPIC_CHECKS: Final = ("ReplicationFits", "WritersFit", "KeysFit")
_PROBLEM_TESTS: Final[Mapping[str, Callable[[Body, Body], bool]]] = {
    "LagWithinObjective": lambda own, ready: own["status"] == "False" and own["reason"] != ready["reason"],
    **dict.fromkeys(("DeadLettersWithinLimit", "DeadLettersKept"), lambda own, _: own["status"] == "False"),
    "ClientsRestarted": lambda own, _: own["reason"] in TROUBLE,
    **dict.fromkeys(
        ("KeptUntilConsumed", "FloorKept", "CeilingKept", "OffsetsKept"),
        lambda own, ready: own["reason"] not in (Reason.KEPT, ready["reason"]),
    ),
    "SchemaReady": lambda own, ready: own["status"] != "True" and own["reason"] != ready["reason"],
    **dict.fromkeys(
        _TOPIC_CHECKS, lambda own, ready: own["reason"] not in (Reason.KEPT, Reason.PROGRESSING, ready["reason"])
    ),
    **dict.fromkeys(("Readable", "BucketSuitable", "Locked"), lambda own, _: own["status"] == "False"),
    **dict.fromkeys(("PrincipalsManaged", "QuorumSpread", "PartitionsSpread"), lambda _own, _ready: True),
    **dict.fromkeys(("LogLevelsApplied", "OpenListenersSupported"), lambda own, _: own["status"] != "True"),
    **dict.fromkeys(("BootstrapServicesReady", "TenantsListed"), lambda own, _: own["status"] == "False"),
}
"""By a condition's type, whether that condition needs a diagnosis. Each test also gets the ``Ready`` condition, so that
it can skip a reason that is reported there already."""


def is_finished(body: Body) -> bool:
    """Whether the object is a replay that has ended, or an erasure that has its result."""
    status = status_of(body)
    if body["kind"] == "Erasure":
        return "phase" in status and (status.get("result") or {}).get("phase") == status["phase"]
    return body["kind"] == "ReplayJob" and status.get("phase") in ENDED


def is_dry_run(body: Body) -> bool:
    """Whether the object is a replay that is only planned. Its refusal is an answer, and nothing depends on it."""
    return body["kind"] == "ReplayJob" and bool(spec_of(body).get("dryRun"))


def is_standing_by(body: Body) -> bool:
    """Whether the object only waits for its cluster's promotion. That is normal, except for a job."""
    return body["kind"] not in ("ReplayJob", "Erasure") and ready_condition(body).get("reason") == Reason.STANDBY


def diagnose_object(body: Body, now: datetime) -> Iterator[DoctorFinding]:
    """Findings from the conditions, annotations and status of one Sluice object."""
    key = key_of(body)
    yield from _diagnose_deletion(body, key, now)
    if "deletionTimestamp" in body["metadata"]:
        return
    yield from _diagnose_pause(body, key)
    conditions = {entry["type"]: entry for entry in status_of(body).get("conditions") or ()}
    ready = conditions.get("Ready")
    if ready is None:
        yield from _diagnose_unprocessed(body, key, now)
        return
    yield from _diagnose_generation(body, key, ready, now)
    yield from _diagnose_ready(body, key, ready, now)
    yield from _diagnose_other_conditions(key, conditions, now)
    if key.kind == "MessagingCluster" and ready["status"] == "True":
        yield from _diagnose_postponed(body, key, ready)
        yield from _diagnose_standby(body, key)
        yield from _diagnose_reassignment(body, key, ready, conditions.get("Reconciling"), now)
    if key.kind == "Archive":
        yield from _diagnose_archive_conditions(key, conditions, now)
        yield from _diagnose_connect_offsets(body, key)
        yield from _diagnose_standby_choice(body, key)
    erasures = conditions.get("ErasuresComplete") or {}
    if erasures.get("reason") == Reason.ERASED_KEY_REMAINS:
        yield from _diagnose_condition(key, erasures, now)
    growth = conditions.get("VolumesCanGrow") or {}
    if growth.get("status") == "False":
        yield from _diagnose_condition(key, growth, now)
    yield from _diagnose_disks(body, key, can_grow=growth.get("status") == "True")
    yield from _diagnose_safeguards(key, conditions, now)


def _diagnose_ready(body: Body, key: Key, ready: Body, now: datetime) -> Iterator[DoctorFinding]:
    if ready["status"] == "True" or is_standing_by(body):
        return
    is_harmless = is_finished(body) and body["status"]["phase"] in _WITHOUT_EFFECT
    for finding in _diagnose_condition(key, ready, now, body["status"].get("completionTime")):
        yield replace(finding, severity=Severity.NOTE) if is_harmless else finding


def _diagnose_other_conditions(key: Key, conditions: Mapping[str, Body], now: datetime) -> Iterator[DoctorFinding]:
    """Findings for the conditions in `_PROBLEM_TESTS`."""
    for type_, is_problem in _PROBLEM_TESTS.items():
        condition = conditions.get(type_)
        if condition is None or not is_problem(condition, conditions["Ready"]):
            continue
        for finding in _diagnose_condition(key, condition, now):
            yield _adjust_to_condition(finding, condition)


def _adjust_to_condition(finding: DoctorFinding, condition: Body) -> DoctorFinding:
    """Correct a finding whose reason has less effect in this condition than it has in the ``Ready`` condition."""
    if condition["type"] == "BootstrapServicesReady":
        return replace(finding, blocks=_BOOTSTRAP_CLIENTS)
    is_unread = condition["reason"] in (Reason.KAFKA_REFUSED, Reason.KAFKA_UNREACHABLE)
    if is_unread and condition["type"] in _TOPIC_CHECKS:
        return replace(finding, severity=Severity.WARNING, blocks=ADVICE[Reason.NO_EVIDENCE].blocks)
    return finding


def _diagnose_archive_conditions(key: Key, conditions: Mapping[str, Body], now: datetime) -> Iterator[DoctorFinding]:
    for condition in conditions.values():
        healthy_status = "False" if condition["type"] == "Stuck" else "True"
        if condition["status"] == healthy_status:
            continue
        if condition["reason"] not in (conditions["Ready"]["reason"], Reason.PROGRESSING):
            yield from _diagnose_condition(key, condition, now)


def format_command(template: str, key: Key) -> str:
    """Fill an object's namespace, name, kind and plural into a command template."""
    plural = KINDS[key.kind].plural
    return template.format(namespace=key.namespace, name=key.name, plural=plural, kind=key.kind)


def _diagnose_condition(key: Key, condition: Body, now: datetime, ended: str | None = None) -> Iterator[DoctorFinding]:
    """The finding for an unhealthy condition. A finished job's is dated ``ended``, as it may never have been ready."""
    reason = condition["reason"]
    if reason in _FINE:
        return
    advice = _choose_advice(key.kind, reason)
    since = parse_time(ended) or parse_time(condition.get("lastTransitionTime"))
    severity = advice.severity
    if reason == Reason.WAITING_FOR_NODES and since is not None and now - since < SOON:
        severity = Severity.NOTE  # a node that restarts
    if key.kind == "MessagingCluster" and reason == Reason.KAFKA_UNREACHABLE:
        severity = Severity.CRITICAL  # for other kinds it is only a consequence
    if advice.transient and since is not None and now - since < LONG:
        severity = Severity.NOTE
    what = condition.get("message") or "its condition has no message"
    yield DoctorFinding(
        severity=severity,
        about=key,
        reason=reason,
        what=what,
        blocks=advice.blocks,
        next=format_command(advice.next, key),
        since=since,
    )


def _choose_advice(kind: str, reason: str) -> Advice:
    """The advice for a reason. Some reasons have a different effect in each kind of object."""
    advice = ADVICE.get(Reason(reason), _OTHER) if reason in set(Reason) else _OTHER
    if kind == "Erasure" and reason in (Reason.AWAITING_APPROVAL, Reason.REFUSED):
        return Advice(advice.severity, _ERASURE)
    if kind == "Archive" and reason in (Reason.WORKER_FAILED, Reason.WORKERS_NOT_STARTED):
        return ADVICE[Reason.ARCHIVE_BEHIND]
    if kind == "ReplayJob" and reason == Reason.ARCHIVE_BEHIND:
        return Advice(Severity.WARNING, "the replay's start", ADVICE[Reason.ARCHIVE_NOT_FOUND].next)
    if kind == "MessagingCluster" and reason in (Reason.AWAITING_APPROVAL, Reason.WORKERS_NOT_STARTED):
        return Advice(advice.severity, ADVICE[Reason.RESTORE_BLOCKED].blocks)
    if kind == "MessagingCluster" and reason in (Reason.SWITCHING_OVER, Reason.DEMOTED):
        return replace(advice, next=_STANDBY)
    return advice


def _diagnose_safeguards(key: Key, conditions: Mapping[str, Body], now: datetime) -> Iterator[DoctorFinding]:
    """Findings for a slowed User, and a group's error budget, commits, backpressure and snapshots, even if ready."""
    if (slowed := conditions.get("Slowed")) is not None:
        yield from _diagnose_condition(key, {**slowed, "reason": Reason.SLOWED.value}, now)
    for other in conditions.values():
        is_trouble = other.get("reason") in (Reason.BUDGET_BURNING, Reason.BUDGET_SPENT, Reason.NO_COMMITS)
        if is_trouble and other["type"] != "Ready":
            yield from _diagnose_condition(key, other, now)
    if (backpressure := conditions.get("Backpressure")) is not None and backpressure["reason"] == Reason.CANNOT_SLOW:
        yield from _diagnose_condition(key, backpressure, now)
    if (snapshots := conditions.get("SnapshotsTaken")) is not None and snapshots["status"] != "True":
        if snapshots["reason"] == conditions["Ready"]["reason"]:
            return
        for finding in _diagnose_condition(key, snapshots, now):
            yield replace(finding, blocks="new snapshots of the group")


def _diagnose_pause(body: Body, key: Key) -> Iterator[DoctorFinding]:
    if is_paused(body):
        blocks = "every change to the object, and the renewal of its certificates"
        what = f"the annotation {PAUSED_ANNOTATION} suspends its reconciliation"
        ready = ready_condition(body)
        if key.kind == "MessagingCluster" and (ready.get("status"), ready.get("reason")) == ("False", Reason.PAUSED):
            what = ready["message"]  # it may report a stopped broker
        yield DoctorFinding(
            severity=Severity.WARNING,
            about=key,
            reason=Reason.PAUSED.value,
            what=what,
            blocks=blocks if key.kind != "ReplayJob" else "its workers: nothing is copied",
            next=format_command(
                f"kubectl -n {{namespace}} annotate {{plural}}.sluice.dev {{name}} {PAUSED_ANNOTATION}-", key
            ),
        )


def _diagnose_deletion(body: Body, key: Key, now: datetime) -> Iterator[DoctorFinding]:
    """A finding if an object's deletion hangs."""
    since = parse_time(body["metadata"].get("deletionTimestamp"))
    if since is None or now - since < SOON:
        return
    finalizers = list(body["metadata"].get("finalizers") or ())
    ready = [c for c in status_of(body).get("conditions") or () if c["type"] == "Ready"]
    detail = (
        (f"; its Ready condition reports: {ready[0].get('message', '')}")
        if ready and ready[0]["status"] != "True"
        else ""
    )
    what = f"its deletion hasn't finished; remaining finalizers: {', '.join(finalizers) or 'none'}{detail}"
    blocks = "deleting its namespace, and creating a new object with the same name"
    then = format_command("kubectl -n {namespace} get {plural}.sluice.dev {name} -o yaml", key)
    yield DoctorFinding(
        severity=Severity.ERROR, about=key, reason="DeletionHangs", what=what, blocks=blocks, next=then, since=since
    )


def _diagnose_unprocessed(body: Body, key: Key, now: datetime) -> Iterator[DoctorFinding]:
    since = parse_time(body["metadata"].get("creationTimestamp"))
    if since is not None and now - since >= SOON:
        what = "no operator has processed it yet"
        then = "kubectl get deployments -A -l app.kubernetes.io/name=sluice"
        yield DoctorFinding(
            severity=Severity.ERROR,
            about=key,
            reason="NotLookedAt",
            what=what,
            blocks="everything in its spec",
            next=then,
            since=since,
        )


def _diagnose_generation(body: Body, key: Key, ready: Body, now: datetime) -> Iterator[DoctorFinding]:
    """A finding if the operator is late with the latest generation of an unpaused object."""
    observed, wanted = ready.get("observedGeneration"), body["metadata"].get("generation")
    if (
        not isinstance(observed, int)
        or not isinstance(wanted, int)
        or observed >= wanted
        or ready["reason"] == Reason.PAUSED
    ):
        return
    # What was written to the status says nothing of when the spec changed.
    writes = [write for write in body["metadata"].get("managedFields") or () if write.get("subresource") != "status"]
    spec_changed_at = max((at for write in writes if (at := parse_time(write.get("time"))) is not None), default=None)
    if spec_changed_at is None or now - spec_changed_at >= SOON:
        what = f"the operator has processed generation {observed} of its spec, but not yet {wanted}"
        then = "kubectl get deployments -A -l app.kubernetes.io/name=sluice"
        yield DoctorFinding(
            severity=Severity.WARNING,
            about=key,
            reason="Outdated",
            what=what,
            blocks="the latest change to its spec",
            next=then,
            since=spec_changed_at,
        )


def _diagnose_reassignment(
    body: Body, key: Key, ready: Body, reconciling: Body | None, now: datetime
) -> Iterator[DoctorFinding]:
    """A finding if a ready cluster is moving replicas, or can't move them."""
    if reconciling is not None and reconciling["reason"] == Reason.REASSIGNMENT_BLOCKED:
        yield from _diagnose_condition(key, reconciling, now)
    elif any(
        node.get("transfer") and (node.get("drain") or {}).get("state") != DrainState.DRAINED
        for node in status_of(body).get("nodes") or ()
    ):
        since = parse_time((reconciling or {}).get("lastTransitionTime"))
        what, blocks = ready.get("message", ""), "nothing: clients aren't affected"
        yield DoctorFinding(
            severity=Severity.NOTE,
            about=key,
            reason=Reason.REASSIGNING.value,
            what=what,
            blocks=blocks,
            next=format_command(_DESCRIBE, key),
            since=since,
        )


def _diagnose_disks(body: Body, key: Key, *, can_grow: bool) -> Iterator[DoctorFinding]:
    """Findings for brokers' disks that will be full soon. ``can_grow``: nothing hinders ``storage.growTo``."""
    for entry in status_of(body).get("storage") or ():
        if entry["room"] != Room.ENOUGH:
            disk, _ = read(BrokerStorage, entry)
            yield _diagnose_filling_disk(body, key, disk, can_grow=can_grow)


def _diagnose_filling_disk(body: Body, key: Key, disk: BrokerStorage, *, can_grow: bool) -> DoctorFinding:
    # Late: they load the models of a cluster's spec, which most commands don't need.
    from sluice.plan.cluster.storage.disk_forecast import warn_of_full_disk
    from sluice.plan.cluster.storage.volume_limits import read_pool

    pool = read_pool(body, disk.broker)
    grow_to = pool.storage.grow_to if pool else None
    will_grow = grow_to is not None and can_grow and not disk.shared
    if disk.room is Room.LOW:
        severity = Severity.WARNING if will_grow else Severity.ERROR
    else:
        severity = Severity.NOTE if will_grow else Severity.WARNING
    if disk.shared:
        command = f"kubectl sluice topic list --cluster {key.namespace}/{key.name}"
    elif pool is not None and grow_to is None:
        command = format_command(_EDIT, key)
    else:
        command = format_command(_DESCRIBE, key)
    what = warn_of_full_disk(disk, grow_to, has_pool=pool is not None)
    blocks = "nothing yet, but a broker stops when its disk is full"
    return DoctorFinding(
        severity=severity, about=key, reason=Reason.DISK_FILLING.value, what=what, blocks=blocks, next=command
    )


def _diagnose_connect_offsets(body: Body, key: Key) -> Iterator[DoctorFinding]:
    """A suggestion for an Archive. It is only a note, because Sluice can't be sure what a topic is used for."""
    topics = spec_of(body).get("topics") or {}
    listed = topics.get("connectOffsets") or []
    if unlisted := [name for name in body["status"].get("unlistedConnectOffsets") or () if name not in listed]:
        what = (
            f"Kafka Connect uses this cluster, and {name_items('topic', unlisted, 'seem')} to contain its offsets. If"
            f" so, set this in spec.topics: connectOffsets: {json.dumps([*listed, *unlisted])}"
        )
        blocks = "nothing yet, but source connectors may skip or repeat records after a restore or a failover"
        yield DoctorFinding(
            severity=Severity.NOTE,
            about=key,
            reason="ConnectOffsetsNotListed",
            what=what,
            blocks=blocks,
            next=format_command(_EDIT, key),
        )


def _diagnose_standby_choice(body: Body, key: Key) -> Iterator[DoctorFinding]:
    """A primary that closes for any standby, or that won't close for one of its standbys."""
    if "standbys" in spec_of(body):
        reason, blocks = "StandbyNotAllowed", "a switchover to that standby, and closing this cluster after a failover"
    else:
        reason, blocks = "StandbysNotListed", "nothing, but a standby that you didn't choose can close this cluster"
    for warning in (body["status"].get("handover") or {}).get("warnings") or ():
        yield DoctorFinding(
            severity=Severity.WARNING,
            about=key,
            reason=reason,
            what=warning,
            blocks=blocks,
            next=format_command(_EDIT, key),
        )


def _diagnose_standby(body: Body, key: Key) -> Iterator[DoctorFinding]:
    """The risks of a standby or a promoted cluster, which are both ready despite them."""
    standby, then = (body["status"].get("restore") or {}).get("standby") or {}, format_command(_STANDBY, key)
    if blockers := standby.get("switchoverBlockers"):
        what = join_sentences(blockers)
        yield DoctorFinding(
            severity=Severity.WARNING,
            about=key,
            reason="SwitchoverBlocked",
            what=what,
            blocks="a switchover to this standby",
            next=then,
        )
    previous = standby.get("previousPrimary") or {}
    if previous.get("state") == PreviousPrimaryState.MAY_BE_OPEN and "restoreFrom" in body["spec"]:
        blocks = "nothing, but records that clients write to the previous primary don't reach this cluster"
        yield DoctorFinding(
            severity=Severity.WARNING,
            about=key,
            reason="PreviousPrimaryMayBeOpen",
            what=previous["message"],
            blocks=blocks,
            next=then,
        )


def _diagnose_postponed(body: Body, key: Key, ready: Body) -> Iterator[DoctorFinding]:
    """Findings about changes that a healthy cluster postpones on request."""
    status = status_of(body)
    waiting = [node["name"] for node in status.get("nodes") or () if not node.get("current", True)]
    if waiting:
        what = f"nodes are waiting for a restart ({', '.join(waiting)}): {ready.get('message', '')}"
        blocks = "the changes that a new release of Sluice makes to these nodes"
        then = format_command("kubectl sluice upgrade roll {name} -n {namespace}", key)
        yield DoctorFinding(
            severity=Severity.NOTE, about=key, reason="RestartPostponed", what=what, blocks=blocks, next=then
        )
    if left := status.get("features"):
        names = ", ".join(feature["name"] for feature in left)
        what = f"Kafka's feature levels haven't been raised since the last upgrade: {names}"
        blocks = "Kafka features that need these levels; until you raise them, you can still downgrade"
        then = format_command("kubectl sluice upgrade finalize {name} -n {namespace}", key)
        yield DoctorFinding(
            severity=Severity.NOTE, about=key, reason="NotFinalized", what=what, blocks=blocks, next=then
        )
