"""Settings by which a topic keeps less than before, and the confirmation that they need."""

import math
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass

from sluice.api.duration import in_short
from sluice.api.topic import CLEANUP_POLICY, RETENTION_BYTES, RETENTION_KEYS, RETENTION_MS, TopicSpec
from sluice.plan.kafka_types import ConfigValue
from sluice.plan.topic.config_changes import confirms, wanted_config
from sluice.plan.topic.record_lifetime import CLASS_KEYS, MIN_LAG, policies_in


@dataclass(frozen=True)
class RetentionCut:
    """A config change that shortens a topic's retention. ``new`` is None for a reset to an unknown default."""

    key: str
    old: str
    new: str | None

    def __str__(self) -> str:
        old = self.old or '""'
        return f"{self.key} {old} → {self.new or 'an unknown default'}"


@dataclass(frozen=True, kw_only=True)
class RetentionCuts:
    """The limits of a topic after changes that shorten its retention.

    Attributes:
        refused: the changes without confirmation.
        limit_ms: age beyond which records go then; None if age doesn't count.
        limit_bytes: size of a partition beyond which they go.
        compacts: whether compaction begins.
        trim_ms: age beyond which Sluice itself deletes records, if it deletes more of them than before.
        kept_for: groups whose unconsumed records Sluice leaves then.
    """

    refused: tuple[RetentionCut, ...]
    limit_ms: int | None
    limit_bytes: int | None
    compacts: bool
    trim_ms: int | None = None
    kept_for: tuple[str, ...] = ()


def shortened_limits(
    refused: Iterable[RetentionCut], changes: Mapping[str, str | None], current: Mapping[str, ConfigValue]
) -> RetentionCuts:
    """The limits of a topic after changes of its configuration."""
    before, after = _before_and_after(changes, current)
    policies = _policies(after.get(CLEANUP_POLICY))
    age, size = (
        parse_limit(after.get(key)) if "delete" in policies else math.inf for key in (RETENTION_MS, RETENTION_BYTES)
    )
    return RetentionCuts(
        refused=tuple(refused),
        limit_ms=None if age == math.inf else int(age),
        limit_bytes=None if size == math.inf else int(size),
        compacts="compact" in policies - _policies(before.get(CLEANUP_POLICY)),
    )


def resets_retention(spec: TopicSpec, managed: Iterable[str]) -> bool:
    """Whether the spec drops a retention key that Sluice had set, so that the brokers' default has to be read."""
    return bool((set(managed) - wanted_config(spec).keys()) & RETENTION_KEYS)


def find_cuts(changes: Mapping[str, str | None], current: Mapping[str, ConfigValue]) -> list[RetentionCut]:
    """The config changes after which Kafka deletes records that it would have kept."""
    before, after = _before_and_after(changes, current)
    return [RetentionCut(key, before[key], after[key]) for key in sorted(before) if _keeps_less(key, before, after)]


def _before_and_after(
    changes: Mapping[str, str | None], current: Mapping[str, ConfigValue]
) -> tuple[dict[str, str], dict[str, str | None]]:
    before = {
        key: setting.value for key in RETENTION_KEYS if (setting := current.get(key)) and setting.value is not None
    }
    after: dict[str, str | None] = dict(before)
    for key in before.keys() & changes.keys():
        after[key] = changes[key] if changes[key] is not None else current[key].default
    return before, after


def unconfirmed_cuts(found: Iterable[RetentionCut], allowed: Mapping[str, str]) -> list[RetentionCut]:
    """The retention cuts whose exact new value isn't in ``allowed``, the spec's ``allowShorterRetention``."""
    return [
        cut for cut in found if cut.new is None or cut.key not in allowed or not confirms(allowed[cut.key], cut.new)
    ]


def withheld_keys(changes: Iterable[str], refused: Iterable[RetentionCut], *, of_class: bool) -> frozenset[str]:
    """Config keys to leave unchanged because of refused cuts. With a retention class, all its changed keys wait."""
    keys = frozenset(cut.key for cut in refused)
    return keys | (CLASS_KEYS & set(changes)) if keys and of_class else keys


def deferred_keys(
    changes: Mapping[str, str | None], current: Mapping[str, ConfigValue], locked: tuple[str, ...]
) -> frozenset[str]:
    """Config keys whose changes wait for an override's end: ``locked`` ones, and cuts while the policy is locked."""
    keys = {key for key in changes if key.startswith(locked)}
    if CLEANUP_POLICY in keys:
        others = {key: value for key, value in changes.items() if key not in keys}
        keys |= {cut.key for cut in find_cuts(others, current)} | (others.keys() & {MIN_LAG})
    return frozenset(keys)


def find_lowered_lag(changes: Mapping[str, str | None], current: Mapping[str, ConfigValue]) -> tuple[int, int] | None:
    """Old and new ``min.compaction.lag.ms``, if the changes lower it on a compacted topic. A default counts as 0."""
    if MIN_LAG not in changes.keys() & current.keys() or not is_compacted(current):
        return None
    old, new = parse_limit(current[MIN_LAG].value), parse_limit(changes[MIN_LAG])
    return (int(old), int(new)) if new < old < math.inf else None


def is_compacted(config: Mapping[str, ConfigValue]) -> bool:
    """Whether a topic with these settings is compacted."""
    return CLEANUP_POLICY in config and "compact" in policies_in(config[CLEANUP_POLICY].value)


def describe_retention_choice(refused: Sequence[RetentionCut], *, of_class: bool = False) -> str:
    """The changes of the spec that keep the records or delete them; ``of_class``: the topic has a retention class."""
    confirmation = ", ".join(f'{cut.key}: "{cut.new}"' for cut in refused if cut.new is not None)
    keep = ", ".join(f'{cut.key}: "{cut.old}"' for cut in refused)
    alternative = (
        f". To confirm the change, set {confirmation} in spec.allowShorterRetention"
        if confirmation
        else ", or set another value"
    )
    undo = "undo the change of spec.retention or of its class" if of_class else f"set {keep} in spec.config"
    if of_class and (policy := next((cut.old for cut in refused if cut.key == CLEANUP_POLICY), None)):
        undo = f'set {CLEANUP_POLICY}: "{policy}" in spec.config, and undo any change of spec.retention or of its class'
    return f"To keep the records, {undo}{alternative}"


def describe_cuts(cuts: Sequence[RetentionCut]) -> str:
    """Cuts for a message, in which milliseconds are also given in days and hours."""
    return ", ".join(f"{cut}{_describe_times(cut)}" for cut in cuts)


def _describe_times(cut: RetentionCut) -> str:
    if cut.key != RETENTION_MS or not (cut.new or "").isdecimal():
        return ""
    old = in_short(int(cut.old)) if cut.old.isdecimal() else "forever"
    return f" ({old} → {in_short(int(cut.new or 0))})"


def _keeps_less(key: str, before: Mapping[str, str | None], after: Mapping[str, str | None]) -> bool:
    """Whether changing this key shortens the retention, alone or together with the other changes.

    None in ``after`` is an unknown default, which may be shorter. A new cleanup policy keeps less if it starts
    compaction, or if it starts deletion while a limit is set.
    """
    if before[key] == after[key]:
        return False
    if after[key] is None:
        return True
    old, new = _policies(before.get(CLEANUP_POLICY)), _policies(after.get(CLEANUP_POLICY))
    if key == CLEANUP_POLICY:
        limited = any(parse_limit(after.get(limit)) < math.inf for limit in (RETENTION_MS, RETENTION_BYTES))
        return "compact" in new - old or ("delete" in new - old and limited)
    # Kafka applies retention.ms and retention.bytes only to topics whose cleanup.policy includes `delete`.
    return "delete" in old | new and parse_limit(after[key]) < parse_limit(before[key])


def _policies(value: str | None) -> set[str]:
    """The policies in a value of ``cleanup.policy``; an unknown default counts as one that deletes."""
    return {"delete"} if value is None else policies_in(value)


def parse_limit(value: str | None) -> float:
    """Up to how many milliseconds or bytes are kept; none if that isn't known. Kafka refuses what is no number."""
    try:
        number = int(value or "")
    except ValueError:
        return 0 if value is None else math.inf
    return number if number >= 0 else math.inf
