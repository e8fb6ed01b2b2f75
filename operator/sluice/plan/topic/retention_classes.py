"""Derives the topic settings that implement a retention class, and checks how Topics and clusters use classes."""

import dataclasses
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Final

from sluice.api.body import Body, spec_of, status_of
from sluice.api.cluster import MessagingClusterSpec
from sluice.api.duration import in_short, milliseconds
from sluice.api.objects import Cluster, Topic, is_paused, key_of
from sluice.api.reading import read_what_is_known
from sluice.api.retention import AppliedRetention, LateRecords, Retention, RetentionClass
from sluice.api.topic import CLEANUP_POLICY, RETENTION_BYTES, RETENTION_MS, TopicSpec
from sluice.plan.kafka_types import ConfigValue
from sluice.plan.text import join_some, name_items
from sluice.plan.topic.applied_retention_tracking import describe_spent_confirmation, is_confirmation_spent
from sluice.plan.topic.changes import ObservedTopic, TopicChanges
from sluice.plan.topic.config_changes import has_config_value, is_same_value
from sluice.plan.topic.record_lifetime import (
    AFTER_MAX_MS,
    BEFORE_MAX_MS,
    DELETE_DELAY_MS,
    MAX_LAG,
    MIN_LAG,
    REMOTE_STORAGE,
    SEGMENT_MS,
    DeletionDelays,
    policies_in,
)
from sluice.plan.topic.shorter_retention_confirmation import find_cuts, find_lowered_lag, is_compacted
from sluice.plan.topic.shorter_retention_effect import describe_total_loss, is_keep_lowered, is_shortening_waiting

_MINUTE: Final = 60_000
_HOUR: Final = 60 * _MINUTE
_WEEK: Final = 7 * 24 * _HOUR
_DROP_REMOTE: Final = "remote.log.delete.on.disable"
_SEGMENTS: Final = 100
"""Most segments that ``atMost`` may cause in a partition: each is several open files."""


@dataclass(frozen=True)
class ClassSetting:
    """Value of a topic's setting, and the reason for it."""

    value: str
    why: str


def class_settings(
    class_: RetentionClass, delays: DeletionDelays, cap: str | None = None, policy: str = "delete"
) -> dict[str, ClassSetting]:
    """The topic settings that implement a retention class, each with its reason (`sluice.plan.topic.record_lifetime`).

    ``cap`` is the topic's ``untilConsumedBy.atMost``: Kafka keeps records that much longer, and Sluice deletes earlier.
    ``policy`` is its ``cleanup.policy``.
    """
    keep = milliseconds(class_.keep)
    by_key = {
        CLEANUP_POLICY: ClassSetting(policy, "a class deletes records by their age, or compacts them"),
        RETENTION_MS: ClassSetting(str(keep), f"it is set to the class's `keep`, {class_.keep}"),
    }
    if cap is not None:
        by_key[RETENTION_MS] = ClassSetting(
            str(keep + milliseconds(cap)), f"it is set to the class's `keep` plus untilConsumedBy.atMost: {cap}"
        )
        by_key[RETENTION_BYTES] = ClassSetting("-1", "a size limit could delete unconsumed records")
    if class_.at_least is not None:
        why = f"a size limit could delete records before atLeast: {class_.at_least} has passed"
        by_key[RETENTION_BYTES] = ClassSetting("-1", why)
        if class_.late_records is not LateRecords.ACCEPT:
            why = f"Kafka would delete records with older timestamps before atLeast: {class_.at_least} has passed"
            by_key[BEFORE_MAX_MS] = ClassSetting(str(keep - milliseconds(class_.at_least)), why)
    if "compact" in (policies := policies_in(policy)) and ("delete" not in policies or class_.at_least is not None):
        why = f"compaction could remove records before the class's `keep` ({class_.keep}) has passed"
        by_key[MIN_LAG] = ClassSetting(str(keep), why)
    if class_.at_most is not None:
        why = f"records must be deleted within atMost: {class_.at_most}"
        # The time that atMost leaves is split between timestamps that are ahead and the filling of a segment.
        spare = _spare_ms(class_, delays, cap)
        ahead = min(_HOUR, spare // 4)
        by_key |= {
            AFTER_MAX_MS: ClassSetting(str(ahead), why),
            SEGMENT_MS: ClassSetting(str(min(_WEEK, spare - ahead)), why),
            DELETE_DELAY_MS: ClassSetting(str(delays.delete_ms), why),
        }
    return by_key


def _spare_ms(class_: RetentionClass, delays: DeletionDelays, cap: str | None = None) -> int:
    """Milliseconds that are left between ``keep`` plus the cap, and ``atMost``, in which segments are filled."""
    kept = milliseconds(class_.keep) + milliseconds(cap or "0s")
    return milliseconds(class_.at_most or class_.keep) - kept - delays.check_ms - delays.delete_ms


def explain_tight_class(class_: RetentionClass, delays: DeletionDelays) -> str | None:
    """The reason that no settings can meet the class's ``atMost``, or None."""
    keep = milliseconds(class_.keep)
    needed = max(keep // _SEGMENTS, 4)
    if class_.at_most is None or _spare_ms(class_, delays) >= needed:
        return None
    least = keep + delays.check_ms + delays.delete_ms + needed
    rounded = least if least < _HOUR else -(-least // _MINUTE) * _MINUTE
    return (
        f"retention class {class_.name} can't guarantee atMost: {class_.at_most}, because Kafka deletes whole "
        f"segments, and checks for expired segments only every {in_short(delays.check_ms)}. Set atMost: "
        f"{in_short(rounded)} or more, or lower `keep`"
    )


def class_of(spec: TopicSpec, cluster: MessagingClusterSpec) -> RetentionClass | None:
    """The retention class that a Topic names; None if it names none, or the cluster doesn't define it."""
    if spec.retention is None or cluster.retention is None:
        return None
    return next((class_ for class_ in cluster.retention.classes if class_.name == spec.retention.class_), None)


def explain_refused_class(spec: TopicSpec, cluster: Cluster, delays: DeletionDelays | None) -> str | None:
    """The reason to refuse the class that a Topic names, or None. ``delays`` is None if they are unknown."""
    if spec.retention is None:
        return None
    of = class_of(spec, cluster.spec)
    if of is None:
        there = [class_.name for class_ in cluster.spec.retention.classes] if cluster.spec.retention else []
        return (
            f"{cluster.key} has no retention class {spec.retention.class_}"
            + (f" (available classes: {join_some(there)})" if there else "")
            + ". Set another class in spec.retention, or add this one to spec.retention.classes of the cluster"
        )
    if delays is not None and (why := explain_tight_class(of, delays)) is not None:
        return why
    return _find_conflict(spec, of, delays)


def _find_conflict(spec: TopicSpec, class_: RetentionClass, delays: DeletionDelays | None) -> str | None:
    """The conflict between a Topic's settings and a class, or None."""
    if (cap := _cap(spec)) is not None and (why := _check_cap(cap, class_, delays)) is not None:
        return why
    if (why := _check_policy(spec, class_)) is not None:
        return why
    if class_.at_most is not None and is_same_value(spec.config.get(REMOTE_STORAGE, ""), "true"):
        return (
            f"retention class {class_.name} has atMost, which can't be guaranteed with tiered storage. Remove"
            f" {REMOTE_STORAGE} from spec.config, or set another class"
        )
    if class_.at_least is not None and (why := explain_remote_deletion(spec, class_.name, class_.at_least)) is not None:
        return why
    wanted = class_settings(class_, delays or DeletionDelays(), cap, _policy(spec))
    max_lag = spec.config.get(MAX_LAG, "").strip()
    if MIN_LAG in wanted and max_lag.isdecimal() and int(max_lag) < milliseconds(class_.keep):
        return (
            f"retention class {class_.name} delays compaction for {class_.keep} (`keep`), so Kafka refuses a shorter "
            f"{MAX_LAG}. Remove that setting from spec.config, or set another class"
        )
    set_by_both = sorted((wanted.keys() & spec.config.keys()) - {CLEANUP_POLICY})
    if not set_by_both:
        return None
    reasons = "; ".join(f"{key}, because {wanted[key].why}" for key in set_by_both)
    return (
        f"spec.config contains settings that retention class {class_.name} controls ({reasons}). Remove them from "
        "spec.config, or set another class"
    )


def _policy(spec: TopicSpec) -> str:
    return spec.config.get(CLEANUP_POLICY, "delete")


def _check_policy(spec: TopicSpec, class_: RetentionClass) -> str | None:
    policies = policies_in(_policy(spec))
    if not policies:
        return (
            f"retention class {class_.name} has no effect with an empty {CLEANUP_POLICY}. Set it to delete or"
            " compact, or remove spec.retention"
        )
    if "compact" in policies and class_.at_most is not None:
        return (
            f"retention class {class_.name} has atMost, which Kafka can't guarantee for a compacted topic, because "
            "compaction merges old segments with newer segments and so postpones their deletion. Set a class without "
            "atMost. To remove the records of a key, create an Erasure"
        )
    if "compact" in policies and _cap(spec) is not None:
        return (
            "a compacted topic can't have untilConsumedBy, because compaction doesn't wait for consumer groups. "
            "Remove untilConsumedBy"
        )
    return None


def explain_ended_compaction(
    name: str,
    spec: TopicSpec,
    had: AppliedRetention | None,
    config: Mapping[str, ConfigValue],
    *,
    has_maximum_retention: bool,
) -> str | None:
    """The refusal if a class would end a topic's compaction, and the spec doesn't ask for that; else None.

    Compaction that somebody has switched on in Kafka since the class was applied is drift.
    """
    is_named = CLEANUP_POLICY in spec.config or CLEANUP_POLICY in spec.allow_shorter_retention
    if spec.retention is None or is_named or not is_compacted(config) or (had and had.cleanup_policy is None):
        return None
    other_class = ", and a class without atMost" if has_maximum_retention else ""
    return (
        f"topic {name} is compacted, and retention class {spec.retention.class_} would turn off its compaction. To "
        f'keep it compacted, set {CLEANUP_POLICY}: "{config[CLEANUP_POLICY].value}" in spec.config{other_class}. To '
        f"turn off compaction, set {CLEANUP_POLICY}: delete. Until then, Sluice doesn't change the topic in Kafka"
    )


def with_repairs(plan: TopicChanges, had: AppliedRetention | None, observed: ObservedTopic) -> TopicChanges:
    """Add to a plan that waits for confirmation the harmless repairs of drift from the topic's present class.

    Drift is a setting in Kafka that differs from the class that the topic ``had``. While the plan's changes are
    refused, such settings are set back, unless that would itself delete records or an override has locked them.
    """
    if had is None or plan.shorter is None or not plan.shorter.refused:
        return plan
    present_class = RetentionClass(name=had.class_, keep=had.keep, at_least=had.at_least, late_records=had.late_records)
    cap = had.until_consumed_by.at_most if had.until_consumed_by else None
    present_settings = class_settings(present_class, DeletionDelays(), cap, had.cleanup_policy or "delete")
    drift = {}
    for key, setting in present_settings.items():
        is_repairable = key in plan.refused and not key.startswith(observed.locked)
        if is_repairable and not has_config_value(setting.value, observed.config.get(key)):
            drift[key] = setting.value
    harmful = {cut.key for cut in find_cuts(drift, observed.config)}
    if find_lowered_lag(drift, observed.config):
        harmful.add(MIN_LAG)
    repairs = {key: value for key, value in drift.items() if key not in harmful}
    reasons = [f"{key}: back to {value}" for key, value in repairs.items()]
    return dataclasses.replace(plan, config={**plan.config, **repairs}, reasons=(*plan.reasons, *reasons))


def explain_remote_deletion(spec: TopicSpec, name: str, at_least: str) -> str | None:
    """The refusal if a Topic could delete records in tiered storage before its class's ``atLeast``; else None."""
    if spec.config.get(_DROP_REMOTE, "").strip().lower() != "true":
        return None
    return (
        f"with {_DROP_REMOTE}, Kafka could delete records in tiered storage before atLeast: {at_least} of retention "
        f"class {name} has passed. Remove the setting from spec.config"
    )


def _cap(spec: TopicSpec) -> str | None:
    return spec.retention.until_consumed_by.at_most if spec.retention and spec.retention.until_consumed_by else None


def _check_cap(cap: str, class_: RetentionClass, delays: DeletionDelays | None) -> str | None:
    """The reason to refuse ``cap``, the Topic's ``untilConsumedBy.atMost``, with this class; or None.

    Unconsumed records are kept for the class's ``keep`` plus the cap, and must still be deleted within its ``atMost``.
    """
    if milliseconds(cap) == 0:
        return (
            f"untilConsumedBy.atMost: {cap} adds no time to the {class_.keep} for which retention class"
            f" {class_.name} keeps records. Raise it, or remove untilConsumedBy"
        )
    if class_.at_most is None:
        return None
    keep = milliseconds(class_.keep)
    # `room` is atMost without the brokers' delays. A share of it has to remain for filling a segment, because a
    # partition would otherwise have too many segments.
    room = keep + _spare_ms(class_, delays or DeletionDelays(0, 0))
    highest = room - max(room // (_SEGMENTS + 1) + 1, 4) - keep
    if milliseconds(cap) <= highest:
        return None
    # The advice is rounded down to whole hours or minutes.
    unit = next((unit for unit in (_HOUR, _MINUTE) if highest >= unit), 1)
    remedy = f"Set {in_short(highest - highest % unit)} or less" if highest > 0 else "Remove untilConsumedBy"
    return (
        f"untilConsumedBy.atMost: {cap} is too long for retention class {class_.name}. The class requires records to "
        f"be deleted within {class_.at_most} (`atMost`), and already keeps them for {class_.keep} (`keep`). {remedy}, "
        "or set another class"
    )


def with_class(topic: Topic, class_: RetentionClass, delays: DeletionDelays) -> Topic:
    """The Topic as if its spec had the settings of its class."""
    wanted = class_settings(class_, delays, _cap(topic.spec), _policy(topic.spec))
    config = {key: setting.value for key, setting in wanted.items()}
    return dataclasses.replace(topic, spec=topic.spec.model_copy(update={"config": {**topic.spec.config, **config}}))


# Admission


def check_topic_class(old: Body | None, body: Body, spec: TopicSpec, cluster: Cluster) -> str | None:
    """The reason to refuse a write of a Topic because of its class; None if its retention and config are unchanged."""
    if old is not None and all(old["spec"].get(key) == body["spec"].get(key) for key in ("retention", "config")):
        return None
    return explain_refused_class(spec, cluster, _known_delays(cluster.spec))


def check_cluster_classes(old: Body | None, spec: MessagingClusterSpec, topics: Sequence[Body]) -> Iterator[str]:
    """Reasons to refuse a cluster's retention classes: impossible, in conflict with Topics, or removed while in use."""
    classes = spec.retention.classes if spec.retention else []
    delays = _known_delays(spec)
    if delays is not None:
        yield from filter(None, (explain_tight_class(class_, delays) for class_ in classes))
    old_spec = spec_of(old or {})
    old_entries = (old_spec.get("retention") or {}).get("classes") or ()

    old_names = {entry.get("name") for entry in old_entries}
    removed_names = old_names - {class_.name for class_ in classes}
    for name, users in _by_class(topics, removed_names).items():
        yield (
            f"retention class {name} can't be removed, because {name_items('Topic', users, 'use')} it. Set another "
            "class in spec.retention of each Topic first"
        )

    # Check each changed class against the Topics that use it. An old class that can't be parsed isn't compared.
    readable = (read_what_is_known(RetentionClass, entry) for entry in old_entries)
    old_classes = {class_.name: class_ for class_ in readable if class_ is not None}
    for class_ in classes:
        old_class = old_classes.get(class_.name)
        if old_class is not None and old_class != class_:
            yield from _explain_misfits(old_class, class_, delays, topics)


def _explain_misfits(
    old: RetentionClass, new: RetentionClass, delays: DeletionDelays | None, topics: Iterable[Body]
) -> Iterator[str]:
    """A sentence if Topics that fit a class don't fit it after a change: they wouldn't get its new promises."""
    conflicts = {}
    for body in topics:
        if _class_name(body) != new.name or "deletionTimestamp" in body["metadata"]:
            continue
        if not body["spec"].get("config") and "untilConsumedBy" not in body["spec"]["retention"]:
            continue  # reading thousands of specs would take longer than admission may
        spec = read_what_is_known(TopicSpec, body["spec"])
        if spec and (why := _find_conflict(spec, new, delays)) and _find_conflict(spec, old, delays) is None:
            conflicts["/".join(key_of(body)[1:])] = why
    if conflicts:
        names = sorted(conflicts)
        yield (
            f"this change of retention class {new.name} conflicts with {name_items('Topic', names)}, which you must "
            f"change first. In {names[0]}, {conflicts[names[0]]}"
        )


def _known_delays(spec: MessagingClusterSpec) -> DeletionDelays | None:
    """Times of the cluster's brokers; those of an external cluster are in Kafka only."""
    return DeletionDelays.of(spec.config) if spec.external is None else None


# The cluster's condition


def describe_longer_retention(retention: Retention, topics: Iterable[Body]) -> list[str]:
    """Sentences about topics that keep records for longer than their class says, until somebody confirms."""
    waiting = [body for body in topics if is_shortening_waiting(status_of(body)) or is_paused(body)]
    warnings = []
    for class_ in sorted(retention.classes, key=lambda class_: class_.name):
        bodies = [
            body for body in waiting if is_keep_lowered(body, class_) and not (class_.has_consent and is_paused(body))
        ]
        names = _by_class(bodies, [class_.name]).get(class_.name)
        if not names:
            continue
        if any(is_confirmation_spent(body["status"]["retention"], class_.keep) for body in bodies):
            advice = f"In the class, {describe_spent_confirmation(class_.keep)}"
        else:
            advice = f"To confirm the change, set allowShorterKeep: {class_.keep} in the class"
        warnings.append(
            f"{name_items('Topic', names, 'keep')} records for longer than {class_.keep}, because the lower `keep` of "
            f"retention class {class_.name} needs confirmation. {describe_total_loss(bodies)}. {advice}"
        )
    return warnings


def _by_class(topics: Iterable[Body], classes: Iterable[str | None]) -> dict[str, list[str]]:
    """Names of the Topics that aren't being deleted and use one of ``classes``, by class."""
    wanted = set(classes)
    if not wanted:
        return {}
    by_class: dict[str, list[str]] = {}
    for body in topics:
        name = _class_name(body)
        if name in wanted and "deletionTimestamp" not in body["metadata"]:
            by_class.setdefault(name, []).append("/".join(key_of(body)[1:]))
    return {name: sorted(having) for name, having in sorted(by_class.items())}


def _class_name(body: Body) -> str:
    return str((body["spec"].get("retention") or {}).get("class", ""))
