"""Decides what a change of a topic's retention class deletes, and which confirmations apply to the change.

With a class, a confirmation counts once: the status remembers those that were set when the retention was last applied.
Without one, it counts until the spec is applied. If Kafka keeps more after that, Kafka may know a newer spec.
"""

import dataclasses
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from typing import Any, Final

from sluice.api.cluster import MessagingClusterSpec
from sluice.api.duration import in_short, milliseconds, normalize_duration
from sluice.api.objects import Topic
from sluice.api.reasons import Reason
from sluice.api.retention import DISK, GROUPS, KEEP, TRIMMING_KEYS, AppliedRetention, RetentionClass
from sluice.api.topic import CLEANUP_POLICY, RETENTION_KEYS, RETENTION_MS, TopicSpec
from sluice.plan.topic.changes import ObservedTopic, TopicChanges
from sluice.plan.topic.config_changes import config_changes, confirms
from sluice.plan.topic.record_lifetime import MIN_LAG, policies_in
from sluice.plan.topic.shorter_retention_confirmation import RetentionCut, RetentionCuts, find_lowered_lag

_OF_CLASS: Final = "allowShorterKeep"
_NO_LIMIT: Final = "100%"


@dataclass(frozen=True)
class RetentionChange:
    """A topic's change from the retention class that it ``had`` to the ``wanted`` one; None is no class."""

    topic: Topic
    had: AppliedRetention | None
    wanted: AppliedRetention | None

    @classmethod
    def of(cls, topic: Topic, class_: RetentionClass | None) -> RetentionChange:
        """The change from the class in the Topic's status to the class that its spec names."""
        if class_ is None or topic.spec.retention is None:
            return cls(topic, topic.status.retention, None)
        confirmations = dict(_own_confirmations(topic.spec))
        if class_.allow_shorter_keep:
            confirmations[_OF_CLASS] = normalize_duration(class_.allow_shorter_keep)
        policy = topic.spec.config.get(CLEANUP_POLICY)
        wanted = AppliedRetention(
            class_=class_.name,
            keep=normalize_duration(class_.keep),
            at_least=normalize_duration(class_.at_least) if class_.at_least else None,
            at_most=normalize_duration(class_.at_most) if class_.at_most else None,
            late_records=class_.late_records,
            until_consumed_by=topic.spec.retention.until_consumed_by,
            cleanup_policy=policy if "compact" in policies_in(policy) else None,
            earlier_consents=confirmations or None,
        )
        return cls(topic, topic.status.retention, wanted)

    @property
    def spec(self) -> TopicSpec:
        """The Topic's spec with the confirmations that count: its own new ones, and a new one of its class."""
        if not self._confirmations:
            return self.topic.spec
        confirmations = {key: value for key, value in self._confirmations.items() if not self._is_earlier(key)}
        if self._is_lowered and self.had and self.wanted and confirmations.get(_OF_CLASS) == self.wanted.keep:
            confirmations[KEEP] = self.wanted.keep
            if _extra_ms(self.wanted) >= _extra_ms(self.had):  # else the Topic gives up more than the class asks for
                confirmations[RETENTION_MS] = str(self.wanted.longest_ms)
        confirmations.pop(_OF_CLASS, None)
        return self.topic.spec.model_copy(update={"allow_shorter_retention": confirmations})

    def add_cuts(self, observed: ObservedTopic) -> ObservedTopic:
        """Add to the observed topic the cuts that no Kafka limit shows: trimming by Sluice, or earlier compaction."""
        lag = tuple(self._earlier_compaction(observed))
        if self.had is None and self.wanted is None and not lag:
            return observed
        kept = observed.config.get(RETENTION_MS)
        trimming = tuple(self._find_trimming_cuts(int(kept.value) if kept and kept.value else None))
        return dataclasses.replace(observed, classed=True, trimming=trimming or lag)

    def complete_plan(self, plan: TopicChanges, observed: ObservedTopic) -> TopicChanges:
        """Add to the plan the wanted class, the limits of trimming, and further advice in a refusal's message."""
        shorter = plan.shorter
        problem = plan.problem
        if shorter is None:
            return dataclasses.replace(plan, retention=self.wanted)
        if observed.trimming:
            shorter = self._add_trimming(shorter, observed.trimming)
        if problem is not None and problem.reason is Reason.SHORTER_RETENTION_REFUSED and not problem.waiting:
            message = ". ".join([problem.message, *self._list_advice(shorter.refused)])
            problem = dataclasses.replace(problem, message=message)
        return dataclasses.replace(plan, shorter=shorter, problem=problem, retention=self.wanted)

    def _add_trimming(self, shorter: RetentionCuts, trimming: tuple[RetentionCut, ...]) -> RetentionCuts:
        """Add to the new limits that Sluice deletes consumed records, or else that the topic is compacted."""
        if not self.wanted or not self.wanted.until_consumed_by:
            return dataclasses.replace(shorter, compacts=True)
        is_for_disk = any(cut.key == DISK for cut in trimming)
        groups = () if is_for_disk else tuple(self.wanted.until_consumed_by.groups)
        return dataclasses.replace(shorter, trim_ms=milliseconds(self.wanted.keep), kept_for=groups)

    @property
    def _confirmations(self) -> Mapping[str, str]:
        return _confirmations(self.topic.spec, self.wanted)

    def _is_earlier(self, key: str) -> bool:
        if self.topic.status.retention_generation == self.topic.generation:
            return key in self._confirmations
        earlier = (self.had.earlier_consents if self.had else None) or {}
        return key in earlier and earlier[key] == self._confirmations.get(key)

    @property
    def _is_lowered(self) -> bool:
        """Whether the topic stays in its class, and the class has a lower ``keep`` now."""
        had, wanted = self.had, self.wanted
        if had is None or wanted is None:
            return False
        return had.class_ == wanted.class_ and milliseconds(wanted.keep) < milliseconds(had.keep)

    def _earlier_compaction(self, observed: ObservedTopic) -> Iterator[RetentionCut]:
        """Yield a cut if the spec lowers ``min.compaction.lag.ms`` of a topic that remains compacted.

        A compacted topic keeps every record for that lag, which is how it keeps a class's promise.
        """
        topic, wanted = self.topic, self.wanted
        stays_compacted = wanted.cleanup_policy if wanted else self.had or topic.status.floors
        if stays_compacted:
            changes = config_changes(topic.spec, topic.status.config_keys, observed.config)
            lags = find_lowered_lag(changes, observed.config)
            yield from [RetentionCut(KEEP, in_short(lags[0]), in_short(lags[1]))] if lags else []

    def _find_trimming_cuts(self, in_kafka_ms: int | None) -> Iterator[RetentionCut]:
        """The changes that let Sluice delete consumed records earlier, if the Topic has ``untilConsumedBy``.

        These are a shorter ``keep``, fewer groups to wait for, and a lower disk limit. ``in_kafka_ms`` is the topic's
        ``retention.ms`` in Kafka.
        """
        if self.wanted is None or self.wanted.until_consumed_by is None:
            return
        new = self.wanted.until_consumed_by
        old = self.had.until_consumed_by if self.had else None
        kept_ms = in_kafka_ms
        # With untilConsumedBy, retention.ms is only an upper limit, and consumed records are kept for ``keep``.
        # Kafka has that limit before the status has it, if the operator stops between the two.
        if self.had is not None and (old is not None or in_kafka_ms == new.cap_ms(self.wanted.keep)):
            kept_ms = milliseconds(self.had.keep)
        if kept_ms is None or kept_ms < 0:
            yield RetentionCut(KEEP, "unlimited", self.wanted.keep)
        elif milliseconds(self.wanted.keep) < kept_ms:
            yield RetentionCut(KEEP, in_short(kept_ms), self.wanted.keep)
        if old is None:
            return
        if set(old.groups) - set(new.groups):
            yield RetentionCut(GROUPS, ",".join(sorted(old.groups)), ",".join(sorted(new.groups)))
        if (new.disk_percent or 100) < (old.disk_percent or 100):
            yield RetentionCut(DISK, old.while_disk_below or _NO_LIMIT, new.while_disk_below)

    def _list_advice(self, refused: tuple[RetentionCut, ...]) -> Iterator[str]:
        """Further sentences for the message about the ``refused`` cuts: why they need a confirmation, and where.

        A cut is a change that shortens the retention. A confirmation that was already set when the retention was last
        applied doesn't count for a new cut.
        """
        applied = self.had
        wanted = self.wanted
        is_only_keep_refused = [cut.key for cut in refused] == [KEEP]
        if applied is None and wanted and is_only_keep_refused and wanted.until_consumed_by:
            yield (
                "If the Topic was renamed or recreated and nothing has changed, add that confirmation. Sluice asks "
                "for it because neither the Topic's status nor the ledger in Kafka shows that consumed records were "
                "already being deleted"
            )
        for cut in refused:
            if cut.new is not None and self._is_earlier(cut.key) and confirms(self._confirmations[cut.key], cut.new):
                yield (
                    f"The confirmation of {cut.key} was set before this change, and doesn't apply to it: remove the "
                    "confirmation, apply the Topic, and set the confirmation again"
                )
        # The class can confirm its lower ``keep``, unless the Topic also keeps unconsumed records for less time.
        if self._is_lowered and applied and wanted and _extra_ms(wanted) >= _extra_ms(applied):
            if self._confirmations.get(_OF_CLASS) != wanted.keep:
                yield (
                    f"To confirm the change for all Topics of the class, set {_OF_CLASS}: {wanted.keep} in retention "
                    f"class {applied.class_}"
                )
            elif self._is_earlier(_OF_CLASS):
                yield f"In retention class {applied.class_}, {describe_spent_confirmation(wanted.keep)}"
        if not applied or not applied.at_least:
            return
        if describe_lowered_minimum_retention(applied, wanted) or _keep_ms(wanted) < _keep_ms(applied):
            yield (
                f"Retention class {applied.class_} guaranteed atLeast: {applied.at_least} for the topic's existing "
                "records, and this change can delete them earlier"
            )


def describe_spent_confirmation(keep: str) -> str:
    """The message that the confirmation of a class doesn't count, with the steps to give it again."""
    return (
        f"{_OF_CLASS}: {keep} was set before this change, and doesn't apply to it: remove the field, apply the "
        "MessagingCluster, and set the field again"
    )


def is_confirmation_spent(had: Mapping[str, Any], keep: str) -> bool:
    """Whether the class's ``allowShorterKeep`` for this ``keep`` was already set when ``had`` was applied."""
    return bool((had.get("earlierConsents") or {}).get(_OF_CLASS) == normalize_duration(keep))


def with_spent_confirmation(had: AppliedRetention | None, cluster: MessagingClusterSpec) -> AppliedRetention | None:
    """The applied retention with its class's ``allowShorterKeep`` marked as used: nobody saw what it would delete."""
    classes = cluster.retention.classes if cluster.retention else []
    confirmation = next((of.allow_shorter_keep for of in classes if had and of.name == had.class_), None)
    if had is None or confirmation is None:
        return had
    return had.model_copy(
        update={"earlier_consents": {**(had.earlier_consents or {}), _OF_CLASS: normalize_duration(confirmation)}}
    )


def may_continue_trimming(topic: Topic) -> bool:
    """Whether the Topic has had ``untilConsumedBy`` from its start, so that an earlier object's rule counts for it."""
    if topic.spec.retention is None or topic.spec.retention.until_consumed_by is None:
        return False
    is_as_created = topic.generation == 1 or topic.status.topic_name is None
    return is_as_created and topic.status.retention is None


def is_retention_waiting(refused: frozenset[str]) -> bool:
    """Whether a change of retention is pending, because one of the ``refused`` config keys affects retention."""
    return bool(refused & (RETENTION_KEYS | TRIMMING_KEYS | {MIN_LAG}))


def applied_retention(
    topic: Topic, wanted: AppliedRetention | None, refused: frozenset[str]
) -> AppliedRetention | None:
    """The class that a topic has in Kafka: ``wanted``, or the previous one if retention keys were ``refused``."""
    if not is_retention_waiting(refused):
        return wanted
    if (had := topic.status.retention) is None:
        return None
    still = dict((had.earlier_consents or {}).items() & _confirmations(topic.spec, wanted).items())
    return had.model_copy(update={"earlier_consents": still or None})


def applied_generation(topic: Topic, refused: frozenset[str]) -> int | None:
    """The generation whose ``allowShorterRetention`` is used up, for ``status.retentionGeneration``."""
    if topic.spec.retention is not None or not topic.spec.allow_shorter_retention:
        return None
    return topic.status.retention_generation if is_retention_waiting(refused) else topic.generation


def describe_lowered_minimum_retention(had: AppliedRetention | None, has: AppliedRetention | None) -> str | None:
    """The notice for a topic whose ``atLeast`` is lower than before, or gone; else None."""
    if had is None or had.at_least is None:
        return None
    now = has.at_least if has else None
    if now is not None and milliseconds(now) >= milliseconds(had.at_least):
        return None
    promise = f"atLeast: {now} of retention class {has.class_}" if has and now else "no atLeast"
    return (
        f"the topic had the minimum retention atLeast: {had.at_least} of retention class {had.class_}, and has "
        f"{promise} now"
    )


def describe_raised_maximum_retention(had: AppliedRetention | None, has: AppliedRetention | None) -> str | None:
    """The notice for a topic whose ``atMost`` is higher than before, or gone; else None."""
    if had is None or had.at_most is None:
        return None
    now = has.at_most if has else None
    if now is not None and milliseconds(now) <= milliseconds(had.at_most):
        return None
    promise = f"atMost: {now} of retention class {has.class_}" if has and now else "no atMost"
    return (
        f"the topic had the maximum retention atMost: {had.at_most} of retention class {had.class_}, and has "
        f"{promise} now. The change also applies to existing records"
    )


def _keep_ms(retention: AppliedRetention | None) -> int:
    return milliseconds(retention.keep) if retention else 0


def _extra_ms(retention: AppliedRetention) -> int:
    """Milliseconds that unconsumed records stay beyond ``keep``."""
    return milliseconds(retention.until_consumed_by.at_most) if retention.until_consumed_by else 0


def _confirmations(spec: TopicSpec, wanted: AppliedRetention | None) -> Mapping[str, str]:
    """Confirmations that are set now, in the Topic and in its class."""
    return _own_confirmations(spec) if wanted is None else wanted.earlier_consents or {}


def _own_confirmations(spec: TopicSpec) -> dict[str, str]:
    return {
        key: normalize_duration(value) if key == KEEP else value for key, value in spec.allow_shorter_retention.items()
    }
