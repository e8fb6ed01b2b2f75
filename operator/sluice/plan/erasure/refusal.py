"""Reasons to refuse an erasure, or to stop it. They are checked before each step."""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from datetime import timedelta

from sluice.api.choices import Framing
from sluice.api.erasure import ErasureMethod, ErasurePlan
from sluice.api.floor import Floor
from sluice.api.objects import Cluster, Erasure, Key
from sluice.api.topic import CLEANUP_POLICY
from sluice.plan.erasure.compaction_settings import settings_to_lower
from sluice.plan.erasure.key_search import KeySearch
from sluice.plan.kafka_types import ConfigValue, TopicDescription
from sluice.plan.ownership import allows_namespace
from sluice.plan.read_only import is_read_only
from sluice.plan.tenant.prefixes import Tenancy
from sluice.plan.tenant.used_names import NameKind, UsedName
from sluice.plan.text import name_items
from sluice.plan.times import describe_duration
from sluice.plan.topic.changes import is_reserved
from sluice.plan.topic.record_lifetime import MIN_LAG, policies_in


@dataclass(frozen=True, kw_only=True)
class ErasureTarget:
    """The topic that an erasure acts on, and the objects that may forbid or delay the erasure.

    Attributes:
        topic: None if Kafka has no topic of that name.
        config: the topic's present settings.
        previous: the original values of the settings that erasures have lowered.
        owner: the Topic object that manages the topic.
        hold: a RetentionHold that keeps the topic, or is about to.
        minimum_retentions: the minimum retentions of the topic's present and previous retention classes.
        window: the DeletedTopic that keeps the topic, if its Topic was deleted.
        coming_window: the deletion window that the topic gets when its Topic is deleted.
        kafka: id of the Kafka cluster that was asked.
        previous_ids: the ids that the topic had before it was restored from an archive.
        trimmed: whether Sluice deletes its consumed records, which leaves them in their segments.
        has_archives: whether an Archive may have the topic, although Kafka hasn't.
        framed_keys: whether its Topic says that keys have a schema id.
    """

    cluster: Cluster
    topic: TopicDescription | None = None
    config: Mapping[str, ConfigValue] = field(default_factory=dict)
    previous: Mapping[str, ConfigValue] = field(default_factory=dict)
    owner: Key | None = None
    hold: Key | None = None
    minimum_retentions: Sequence[Floor] = ()
    window: Key | None = None
    coming_window: str | None = None
    kafka: str | None = None
    previous_ids: frozenset[str] = frozenset()
    trimmed: bool = False
    has_archives: bool = False
    framed_keys: bool = False

    def explain_other_kafka(self, plan: ErasurePlan) -> str | None:
        """A message if the MessagingCluster now points to another Kafka than the plan has searched; else None."""
        if plan.cluster_id in (None, self.kafka):
            return None
        return (
            f"{self.cluster.key} now points to another Kafka cluster, and the key may still be in cluster "
            f"{plan.cluster_id}"
        )

    @property
    def compaction_lag(self) -> str | None:
        """The topic's ``min.compaction.lag.ms`` in words; None if it is zero, or the topic isn't compacted."""
        lag = int(self.values.get(MIN_LAG) or 0)
        if self.method is ErasureMethod.RETENTION or not lag:
            return None
        return describe_duration(timedelta(milliseconds=min(lag, 10**14)))

    @property
    def values(self) -> dict[str, str | None]:
        """The topic's settings, with the original values of those that erasures have lowered."""
        return {name: setting.value for name, setting in {**self.config, **self.previous}.items()}

    @property
    def method(self) -> ErasureMethod:
        """Whether compaction or only retention can remove a key's records from the topic."""
        policies = policies_in(self.values.get(CLEANUP_POLICY))
        return ErasureMethod.COMPACTION if "compact" in policies else ErasureMethod.RETENTION


def explain_refused_erasure(erasure: Erasure, target: ErasureTarget) -> str | None:
    """The reason to refuse or stop the erasure, or None. It reveals nothing about another namespace's topic."""
    return (
        _explain_not_allowed(erasure, target)
        or _explain_kept(erasure, target)
        or _explain_changed(erasure, target)
        or _explain_too_early(erasure, target)
        or _explain_other_framing(erasure, target)
    )


def _explain_not_allowed(erasure: Erasure, target: ErasureTarget) -> str | None:
    name, space, cluster = erasure.spec.topic, erasure.namespace, target.cluster
    if is_reserved(name):
        return f"topic {name} is reserved for Kafka or Sluice"
    if not allows_namespace(cluster, space):
        return f"{cluster.key} doesn't allow objects from namespace {space}"
    if is_read_only(cluster):
        return f"{cluster.key} is read-only. To erase keys there, set spec.external.readOnly to false"
    limits, used = Tenancy(cluster).of(space), UsedName(NameKind.TOPIC, name, "spec.topic")
    if limits is not None and not limits.allows(used):
        return limits.explain_refusal(used)
    if space != cluster.namespace and (target.owner is None or target.owner.namespace != space):
        return (
            f"no Topic in namespace {space} owns topic {name} of {cluster.key}. Create the Erasure in the Topic's "
            "namespace, or in the cluster's namespace"
        )
    return None


def _explain_kept(erasure: Erasure, target: ErasureTarget) -> str | None:
    name = erasure.spec.topic
    if target.hold is not None:
        return f"{target.hold} keeps all records of topic {name}. Erase the key after the topic's last hold has ended"
    if target.minimum_retentions and target.method is ErasureMethod.COMPACTION:
        promise = describe_minimum_retention(name, target.minimum_retentions[0])
        return f"{promise}. Erase the key after that time, if the topic still contains it"
    if (window := target.window) is not None:
        return (
            f"{window} keeps topic {name} for its deletion window. Wait until the window ends, or restore the topic "
            "first"
        )
    return None


def describe_minimum_retention(name: str, minimum: Floor) -> str:
    """Say that a retention class's minimum retention forbids deleting the topic's records early."""
    return (
        f"topic {name} {'had' if minimum.left_at else 'has'} retention class {minimum.class_}, which keeps each record"
        f" for at least {minimum.at_least}"
    )


def describe_missing_topic(erasure: Erasure, target: ErasureTarget) -> str:
    """Say that neither Kafka nor an archive has the topic."""
    return f"{target.cluster.key} has no topic {erasure.spec.topic}. Set spec.topic to the topic's name in Kafka"


def explain_kept_in_archives(name: str, plan: ErasurePlan, target: ErasureTarget, hold: str | None) -> str | None:
    """The reason that archives may not hide a key, although Kafka needn't be changed for it; or None."""
    if hold is not None:
        return f"{hold} keeps all records of topic {name}. Erase the key after the topic's last hold has ended"
    if target.minimum_retentions and plan.partitions:
        promise = describe_minimum_retention(name, target.minimum_retentions[0])
        return (
            f"{promise}, and an archive also contains the topic. Erase the key "
            "after Kafka's retention has removed its records"
        )
    return None


def _explain_changed(erasure: Erasure, target: ErasureTarget) -> str | None:
    """The reason that an Erasure's topic no longer fits its search; None if it still does."""
    name = erasure.spec.topic
    plan = erasure.status.plan
    if plan is None:
        return None if target.topic or target.has_archives else describe_missing_topic(erasure, target)
    if plan.topic_id in target.previous_ids:
        return (
            f"topic {name} was restored from an archive after the search, so its offsets have changed, and it may "
            "contain the key. Create another Erasure"
        )
    if (other := target.explain_other_kafka(plan)) is not None:
        lowered = ", ".join(setting.name for setting in erasure.status.former_settings)
        return f"{other}. Sluice can't restore {lowered} of topic {name} in that cluster" if lowered else other
    # At the time of the search, only archives had the topic.
    if not plan.topic_id:
        return f"topic {name} was created after the search. Create another Erasure" if target.topic else None
    if target.topic is None or target.topic.id != plan.topic_id:
        return (
            f"topic {name} was deleted after the search. If a new topic with that name contains the key, create "
            "another Erasure"
        )
    if target.method is not plan.method:
        return f"{CLEANUP_POLICY} of topic {name} was changed after the search. Create another Erasure"
    return _explain_raised_setting(erasure, target)


def _explain_raised_setting(erasure: Erasure, target: ErasureTarget) -> str | None:
    """The reason if a setting has to be lowered that wasn't too high when the erasure lowered the others."""
    lowered = {setting.name for setting in erasure.status.former_settings}
    if not lowered:
        return None
    for setting in settings_to_lower(target.config):
        if setting.name not in lowered:
            return (
                f"{setting.name} of topic {erasure.spec.topic} was raised after the erasure had started. Create another"
                " Erasure"
            )
    return None


def _explain_other_framing(erasure: Erasure, target: ErasureTarget) -> str | None:
    if erasure.spec.key_framing is not Framing.NONE or not target.framed_keys:
        return None
    return (
        f"spec.keyFraming is None, but the Topic declares that the keys of topic {erasure.spec.topic} have schema ids "
        "(spec.schema.keyFraming). Erase the key without spec.keyFraming, or correct the Topic"
    )


def explain_other_ids(erasure: Erasure, readings: Iterable[KeySearch]) -> str | None:
    """The reason to stop if the key seems to have values under schema ids that the erasure would leave.

    Only the user can tell, because two long numbers can differ in the same bytes as two schema ids.
    """
    ids = sorted({number for reading in readings if not reading.any_id for number in reading.schema_ids})
    if not ids or erasure.spec.key_framing is Framing.NONE:
        return None
    forms = [f"under {name_items('schema id', [str(number) for number in ids if number])}"] if ids[-1] else []
    if 0 in ids:
        forms.append("without a schema id in front")
    return (
        f"topic {erasure.spec.topic} or its archive seems to contain the same key {' and '.join(forms)}, and these "
        "values would remain. If a schema registry's serializer writes the keys, erase the key with spec.keyFraming: "
        "Confluent (topic erase --key-framing Confluent), which covers every schema id. If keys that differ in their "
        "first five bytes are different keys, as numbers are, erase it with spec.keyFraming: None"
    )


def _explain_too_early(erasure: Erasure, target: ErasureTarget) -> str | None:
    if (long := target.compaction_lag) is None or erasure.spec.allow_early_compaction:
        return None
    return (
        f"topic {erasure.spec.topic} keeps superseded records for {long} ({MIN_LAG}), but an erasure would make Kafka "
        "remove the superseded records of all keys now. To accept that, erase the key with spec.allowEarlyCompaction "
        "(topic erase --allow-early-compaction)"
    )
