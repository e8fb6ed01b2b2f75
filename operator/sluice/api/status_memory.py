"""The status fields that are only Sluice's own memory, which the reference of each kind marks.

A field belongs here if the operator stores it to continue its work later, and if users aren't directed to it by the
manual, a command, a printer column, an alert or a health check. The mark doesn't change the CRDs, and a released field
must keep working whether or not it is listed.
"""

from collections.abc import Mapping
from typing import Final

MEMORY_FIELDS: Final[Mapping[str, tuple[str, ...]]] = {
    "MessagingCluster": (
        "changedSettings",
        "keys.ca.rotations",
        "keys.certificates.rotations",
        "keys.clientsCa.rotations",
        "keys.quorumCa.rotations",
        "openListeners[].confirmedAt",
        "openListeners[].unused",
        "restart.handled",
        "restart.podUid",
        "restore.newestCommit",
        "settingsTrial.baseline",
        "settingsTrial.podUid",
        "settingsTrial.soakSince",
        "sickLeaderStops[].podUid",
        "strayDeletion.handled",
        "uncleanElections[].audited",
        "upgrade.baseline",
        "upgrade.nodes[].behindSince",
        "upgrade.nodes[].caughtUp",
        "upgrade.nodes[].excusedCrash",
        "upgrade.nodes[].hopelessSince",
        "upgrade.nodes[].interruptions",
        "upgrade.nodes[].replicasBehind",
        "upgrade.nodes[].waitedUntil",
        "upgrade.nodes[].wasReady",
        "upgrade.soak",
        "upgrade.soaked",
    ),
    "Topic": (
        "configKeys",
        "expiredBefore",
        "floors[].earlierConsent",
        "ignoredConfig",
        "initialPartitions",
        "retention.earlierConsents",
        "retentionGeneration",
        "retentionWatch",
        "schema.structureHash",
        "schema.versions[].structureHash",
    ),
    "User": (
        "restarts[].attempts",
        "restarts[].progressAt",
        "restarts[].updatedPods",
        "revokedPasswords",
        "secretRepairs",
        "slowed.loweredAt",
        "tokensRevoke",
    ),
    "ConsumerGroup": (
        "backpressure.behindSince",
        "backpressure.users[].changedAt",
        "backpressure.users[].measuredBytesPerSecond",
        "backpressure.users[].raises",
        "observedStartTime",
        "snapshots.activeAt",
        "snapshots.offsetsHash",
        "unstartedTopicIds",
    ),
    "ReplayJob": (
        "control.handled",
        "plan.expressionRules",
        "plan.schemaHash",
        "plan.sharing",
        "plan.topics[].schemaHash",
    ),
    "RetentionHold": ("firstOffsets",),
    "DeletedTopic": ("deniesWrites", "endOffsets", "retentionPausedAt"),
    "Erasure": (
        "compaction.awaited",
        "compaction.rolledAt",
        "compaction.rollingSince",
        "compaction.tombstones",
        "formerSettings",
        "plan.keyHeader",
    ),
    "Archive": (
        "checkedGeneration",
        "cleanedDays",
        "lastAmendment",
        "retention.checkedAt",
        "rewriting",
        "writerSince",
    ),
}
"""By kind, the paths below ``status``, with ``[]`` for the items of a list. A path includes all fields below it."""


def is_memory_field(kind: str, path: str) -> bool:
    """Whether a path below ``status`` is a listed field of the kind, or is inside such a field."""
    return any(path == field or path.startswith((f"{field}.", f"{field}[]")) for field in MEMORY_FIELDS[kind])
