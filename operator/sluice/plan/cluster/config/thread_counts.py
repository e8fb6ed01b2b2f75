"""Brokers' thread counts, which Kafka changes at runtime by at most a factor of two at a time.

A broker that is given a count outside that range doesn't ignore just this setting. It ignores all dynamic settings,
retention and ``min.insync.replicas`` among them, and reports that only in its log. This happens when it starts with
one count in its file, and then finds a very different one among the cluster's defaults. Sluice prevents and repairs it:

- Every node's ``server.properties`` has the counts of the spec, so a broker starts with them.
- A running broker is taken to its counts in steps, by settings for this broker alone. The cluster's default changes
  only when all brokers have arrived, and then their own settings are removed.

The default of a count that leaves the spec is set to Kafka's value, and not removed: a running broker would otherwise
fall back to the count that its file had when it started.
"""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from typing import Final

from sluice.api.reasons import Reason
from sluice.plan.kafka_types import ConfigValue
from sluice.plan.problem import Problem

KAFKA_DEFAULTS: Final[Mapping[str, int]] = {
    "background.threads": 10,
    "log.cleaner.threads": 1,
    "num.io.threads": 8,
    "num.network.threads": 3,
    "num.recovery.threads.per.data.dir": 2,
    "num.replica.fetchers": 1,
    "remote.log.manager.copier.thread.pool.size": 10,
    "remote.log.manager.expiration.thread.pool.size": 10,
    "remote.log.manager.follower.thread.pool.size": 2,
    "remote.log.reader.threads": 10,
}
"""The settings with this rule, and their values in a broker that doesn't set them."""
MOST_THREADS: Final = 1024
"""Sluice takes the steps for the user, so Kafka's rule no longer protects brokers from a mistyped count."""


@dataclass(frozen=True)
class ThreadStep:
    """The next changes of thread counts.

    Attributes:
        brokers: settings of single brokers, by broker id; None removes a setting.
        defaults: new defaults of all brokers, to be set after ``brokers``.
    """

    brokers: Mapping[int, Mapping[str, str | None]] = field(default_factory=dict)
    defaults: Mapping[str, str] = field(default_factory=dict)

    def __bool__(self) -> bool:
        return bool(self.brokers or self.defaults)


def requested_counts(config: Mapping[str, str]) -> dict[str, int]:
    """The valid thread counts of ``spec.config``."""
    counts = {key: _parse(config[key]) for key in KAFKA_DEFAULTS if key in config}
    return {key: count for key, count in counts.items() if count is not None}


def list_invalid_counts(config: Mapping[str, str]) -> Iterator[Problem]:
    """A problem for each thread count of ``spec.config`` that isn't applied."""
    for key in sorted((config.keys() & KAFKA_DEFAULTS.keys()) - requested_counts(config).keys()):
        message = (
            f"spec.config sets {key} to {config[key]!r}, which is invalid and wasn't applied: set a whole number from "
            f"1 to {MOST_THREADS}"
        )
        yield Problem(Reason.INVALID_SPEC, message)


def with_thread_counts(properties: str, config: Mapping[str, str]) -> str:
    """A ``server.properties`` with the thread counts of ``config`` in place of those that it has."""
    others = [line for line in properties.splitlines(keepends=True) if line.partition("=")[0] not in KAFKA_DEFAULTS]
    return "".join([*others, *(f"{key}={count}\n" for key, count in requested_counts(config).items())])


def plan_thread_step(
    config: Mapping[str, str],
    defaults: Mapping[str, ConfigValue],
    brokers: Mapping[int, Mapping[str, ConfigValue]],
    *,
    complete: bool,
) -> ThreadStep:
    """Plan the next step towards the thread counts of the spec.

    Kafka changes a count by at most a factor of two at a time. So each broker approaches the targets through settings
    of its own. The defaults change only when all brokers have reached the targets, and a later step then removes the
    brokers' own settings, by setting them to None.

    Args:
        config: ``spec.config``.
        defaults: the stored defaults of all brokers.
        brokers: the values in effect on each broker. ``overridden`` are those that are set for this broker alone.
        complete: whether every broker that serves is among ``brokers``.
    """
    stored = _read_counts(defaults)
    # An invalid count in the spec leaves the present one as it is. A count that left the spec gets Kafka's value.
    targets = {key: count if key in config else KAFKA_DEFAULTS[key] for key, count in stored.items()}
    targets |= requested_counts(config)
    new_defaults = {key: str(count) for key, count in targets.items() if stored.get(key) != count}
    changes: dict[int, Mapping[str, str | None]] = {}
    all_arrived = complete
    for broker, values in brokers.items():
        counts = _read_counts(values)
        overridden = [key for key in targets if key in counts and values[key].overridden]
        is_behind = any(counts.get(key, count) != count for key, count in targets.items())
        if is_behind:
            all_arrived = False
        if is_behind or (overridden and new_defaults):
            # All counts go into one request: Kafka refuses it while any stored count is out of this broker's reach.
            changes[broker] = {key: str(_step(counts[key], count)) for key, count in targets.items() if key in counts}
        elif overridden:
            changes[broker] = dict.fromkeys(overridden, None)
    return ThreadStep(changes, new_defaults if all_arrived else {})


def _step(present: int, target: int) -> int:
    """The count nearest to ``target`` that a broker with ``present`` threads accepts."""
    return max(min(target, 2 * present), present // 2)


def _read_counts(values: Mapping[str, ConfigValue]) -> dict[str, int]:
    return requested_counts({key: setting.value or "" for key, setting in values.items()})


def _parse(text: str) -> int | None:
    digits = text.strip().removeprefix("+")
    is_number = digits.isascii() and digits.isdigit()
    return int(digits) if is_number and 1 <= int(digits) <= MOST_THREADS else None
