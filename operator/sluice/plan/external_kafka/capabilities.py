"""Decides which features work with an external cluster, from its API versions and from harmless test requests."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from enum import Enum, auto
from typing import Final

from sluice.api.capabilities import Capability, CapabilityStatus, Works
from sluice.api.choices import ExternalAuthenticationType
from sluice.api.objects import Cluster
from sluice.plan.external_kafka.required_requests import NEEDS, READING_SETTINGS, FeatureNeeds, KafkaOffer, find_lack


class CapabilityTrial(Enum):
    """A harmless test request that shows whether an external Kafka lets Sluice do something that it supports."""

    AUTHORIZER = auto()
    BIND_EVERYBODY = auto()
    READ_ACLS = auto()
    ALTER_CLUSTER = auto()
    ALTER_CLUSTER_SETTINGS = auto()
    ALTER_QUOTAS = auto()
    CREATE_TOPIC = auto()
    READ_PASSWORDS = auto()
    READ_QUOTAS = auto()
    READ_DISKS = auto()
    READ_GROUPS = auto()
    CREATE_JOURNAL = auto()
    CREATE_SNAPSHOTS = auto()
    WRITE_LEDGER = auto()
    WRITE_SNAPSHOTS = auto()
    CHANGE_SETTINGS = auto()
    SET_FOR_HOLD = auto()
    SET_FOR_WINDOW = auto()
    SET_FOR_ERASURE = auto()


@dataclass(frozen=True)
class KafkaSurvey:
    """The API versions of an external Kafka, and the results of Sluice's test requests to it.

    Attributes:
        refusals: Kafka's words for each trial that it has refused.
        untried: the reason for each trial that couldn't be made.
        risks: warnings about Sluice's own topics, by the trial of their creation.
    """

    offer: KafkaOffer
    refusals: Mapping[CapabilityTrial, str] = field(default_factory=dict)
    untried: Mapping[CapabilityTrial, str] = field(default_factory=dict)
    risks: Mapping[CapabilityTrial, str] = field(default_factory=dict)
    read_only: bool = False


_OF_USERS: Final = (CapabilityTrial.READ_ACLS,)
_REQUIRED: Final[Mapping[Capability, Sequence[CapabilityTrial]]] = {
    Capability.TOPICS: (CapabilityTrial.CREATE_TOPIC,),
    Capability.REPLICA_CHANGES: (CapabilityTrial.ALTER_CLUSTER,),
    Capability.ACLS: (*_OF_USERS, CapabilityTrial.AUTHORIZER, CapabilityTrial.ALTER_CLUSTER),
    Capability.PASSWORDS: (*_OF_USERS, CapabilityTrial.READ_PASSWORDS, CapabilityTrial.ALTER_CLUSTER),
    Capability.QUOTAS: (*_OF_USERS, CapabilityTrial.READ_QUOTAS, CapabilityTrial.ALTER_QUOTAS),
    Capability.SNAPSHOTS: (CapabilityTrial.CREATE_SNAPSHOTS, CapabilityTrial.WRITE_SNAPSHOTS),
    Capability.BACKPRESSURE: (
        *_OF_USERS,
        CapabilityTrial.READ_QUOTAS,
        CapabilityTrial.ALTER_QUOTAS,
        CapabilityTrial.READ_DISKS,
    ),
    Capability.REPLAYS: (CapabilityTrial.CREATE_JOURNAL, CapabilityTrial.WRITE_LEDGER),
    Capability.REWINDS: (CapabilityTrial.CREATE_JOURNAL, CapabilityTrial.WRITE_LEDGER),
    Capability.HOLDS: (CapabilityTrial.CREATE_JOURNAL, CapabilityTrial.SET_FOR_HOLD),
    Capability.DELETION_WINDOWS: (
        CapabilityTrial.CREATE_JOURNAL,
        CapabilityTrial.WRITE_LEDGER,
        CapabilityTrial.SET_FOR_WINDOW,
    ),
    Capability.ERASURES: (CapabilityTrial.CREATE_JOURNAL,),
}
_FOR_RULES: Final = (
    NEEDS[Capability.ACLS],
    CapabilityTrial.AUTHORIZER,
    CapabilityTrial.READ_ACLS,
    CapabilityTrial.ALTER_CLUSTER,
    CapabilityTrial.BIND_EVERYBODY,
)
_USEFUL: Final[Mapping[Capability, Mapping[str, Sequence[CapabilityTrial | FeatureNeeds]]]] = {
    Capability.TOPICS: {
        "Topic objects can't set config or retention": (READING_SETTINGS,),
        "Sluice can't detect that a topic was deleted and created again": (
            FeatureNeeds("topic ids", {"Metadata": 10}, topic_ids=True),
        ),
    },
    Capability.TOPIC_CHANGES: {"Kafka rejects some settings": (CapabilityTrial.CHANGE_SETTINGS,)},
    Capability.HOLDS: {"clients can still delete held records": (*_FOR_RULES, CapabilityTrial.ALTER_CLUSTER_SETTINGS)},
    Capability.DELETION_WINDOWS: {"producers aren't stopped": _FOR_RULES},
    Capability.ERASURES: {
        "keys can't be erased from compacted topics": (NEEDS[Capability.TOPIC_CHANGES], CapabilityTrial.SET_FOR_ERASURE)
    },
    Capability.IMPORT: {
        "Topics are left out": (READING_SETTINGS,),
        "Users are left out": (CapabilityTrial.READ_ACLS,),
        "Users without ACLs or quotas are left out": (CapabilityTrial.READ_PASSWORDS,),
        "quotas are left out": (CapabilityTrial.READ_QUOTAS,),
        "ConsumerGroups are left out": (CapabilityTrial.READ_GROUPS,),
    },
}
"""Consequences for a feature that still works, each with its possible causes."""
_ONLY_READING: Final = (Capability.LAG, Capability.IMPORT)
_READ_ONLY: Final = "spec.external.readOnly is true, so Sluice doesn't check features that change Kafka"


def assess_capabilities(survey: KafkaSurvey) -> list[CapabilityStatus]:
    """For each feature, whether it works with this Kafka, and what is missing."""
    verdicts = {capability: _assess(capability, survey) for capability in Capability}
    return [CapabilityStatus(name=name.value, works=works, message=why) for name, (works, why) in verdicts.items()]


def _assess(capability: Capability, survey: KafkaSurvey) -> tuple[Works, str | None]:
    """Whether a capability works with the surveyed Kafka cluster, and the obstacle, doubts or limits."""
    required = _REQUIRED.get(capability, ())
    obstacle = _find_obstacle([NEEDS[capability], *required], survey)
    if obstacle is not None:
        return Works.NO, obstacle
    if survey.read_only and capability not in _ONLY_READING:
        return Works.UNKNOWN, _READ_ONLY
    # The capability works. Collect its restrictions (limits), and the test requests that couldn't be made (doubts).
    limits = []
    trials = list(required)
    for restriction, causes in _USEFUL.get(capability, {}).items():
        if why := _find_obstacle(causes, survey):
            limits.append(f"{restriction}: {why}")
        trials += [cause for cause in causes if isinstance(cause, CapabilityTrial)]
    limits += [survey.risks[trial] for trial in required if trial in survey.risks]
    doubts = list(dict.fromkeys(survey.untried[trial] for trial in trials if trial in survey.untried))
    message = ". ".join(part.rstrip(".") for part in (*doubts, *limits)) or None
    if doubts:
        return Works.UNKNOWN, message
    return Works.PARTLY if limits else Works.YES, message


def _find_obstacle(causes: Sequence[CapabilityTrial | FeatureNeeds], survey: KafkaSurvey) -> str | None:
    answers = (
        survey.refusals.get(cause) if isinstance(cause, CapabilityTrial) else find_lack(cause, survey.offer)
        for cause in causes
    )
    return next(filter(None, answers), None)


def explain_ignored_acls(cluster: Cluster) -> str:
    """The reason that an ACL for everybody doesn't bind all clients of this cluster; empty if none is known."""
    login = cluster.spec.external.authentication if cluster.spec.external else None
    if login is None or login.type is not ExternalAuthenticationType.AWS_MSK_IAM:
        return ""
    return "MSK doesn't apply ACLs to clients that authenticate with IAM"
