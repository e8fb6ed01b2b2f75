"""Compares the defaults that Kafka has stored for all brokers with the values that each broker really uses."""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from functools import cached_property

from sluice.api.reasons import Reason
from sluice.plan.cluster.config.broker_config import DYNAMIC_KEYS
from sluice.plan.cluster.config.client_limits import MARKERS
from sluice.plan.cluster.config.thread_counts import KAFKA_DEFAULTS
from sluice.plan.kafka_types import ConfigValue
from sluice.plan.problem import Problem
from sluice.plan.text import join_some, name_items


@dataclass(frozen=True)
class BrokerSettings:
    """The dynamic settings of a cluster's brokers.

    Attributes:
        defaults: the stored defaults of all brokers.
        brokers: the values in effect, by broker id. ``overridden`` are those that are set for this broker alone.
        silent: brokers that were asked, and didn't answer.
    """

    defaults: Mapping[str, ConfigValue]
    brokers: Mapping[int, Mapping[str, ConfigValue]]
    silent: frozenset[int] = frozenset()

    @cached_property
    def ignored(self) -> Mapping[int, Sequence[str]]:
        """The defaults that brokers should use and don't, by broker id."""
        return self._find_differences(overridden=False)

    @cached_property
    def overridden(self) -> Mapping[int, Sequence[str]]:
        """The defaults for which brokers have another value of their own, by broker id."""
        return self._find_differences(overridden=True)

    @cached_property
    def tried(self) -> Mapping[int, set[str]]:
        """The limits that each broker has for a trial, by broker id."""
        return {one: {key for key in MARKERS if MARKERS[key] in values} for one, values in self.brokers.items()}

    def has_own_value(self, broker: int, keys: Iterable[str]) -> bool:
        """Whether any of these keys is set for this broker alone, other than for a trial."""
        values = self.brokers[broker]
        return any(values[key].overridden for key in keys if key in values and key not in self.tried[broker])

    @property
    def unverified(self) -> frozenset[int]:
        """Brokers that must get no replicas, because they might delete records that the spec wants kept."""
        return self.silent | self.ignored.keys()

    def describe(self, broker: int, keys: Sequence[str]) -> str:
        """A broker's values for these keys beside the defaults. Retention comes first, since it can lose records."""
        ordered = sorted(keys, key=lambda key: (not key.startswith("log.retention."), key))
        values = self.brokers[broker]
        return join_some(
            [f"{key} is {values[key].value or 'not set'} instead of {self.defaults[key].value}" for key in ordered]
        )

    def _find_differences(self, *, overridden: bool) -> dict[int, list[str]]:
        found: dict[int, list[str]] = {}
        for broker, values in sorted(self.brokers.items()):
            for key in sorted((self.defaults.keys() & values.keys() & DYNAMIC_KEYS) - self.tried[broker]):
                if values[key].overridden is overridden and not is_same_value(values[key], self.defaults[key]):
                    found.setdefault(broker, []).append(key)
        return found


def is_same_value(first: ConfigValue, second: ConfigValue) -> bool:
    """Whether two values mean the same. Kafka returns a stored value as it was typed, and one in effect as parsed."""
    return _parse(first.value or "") == _parse(second.value or "")


def _parse(text: str) -> object:
    # Java also reads 0.5d and 0.5f as numbers.
    for number in (int, lambda digits: float(digits.strip().rstrip("dDfF"))):
        try:
            return number(text)
        except ValueError:
            continue
    return {word.strip().lower() for word in text.split(",")}


def find_min_isr(reported: ConfigValue | None, stored_default: ConfigValue | None) -> int:
    """A topic's ``min.insync.replicas``, from the value that any broker reports for it.

    A broker that ignores the defaults reports its own value for topics that have none. Then the higher one counts.
    """
    candidates = [reported] if reported is not None and reported.overridden else [reported, stored_default]
    return max((int(setting.value) for setting in candidates if setting is not None and setting.value), default=1)


def ignored_settings_problem(settings: BrokerSettings) -> Problem | None:
    """The problem of a cluster whose brokers don't use the stored defaults; None if all do."""
    if not settings.ignored:
        return None
    return Problem(
        Reason.SETTINGS_NOT_IN_EFFECT,
        f"{_describe_ignored(settings)}. Until this is fixed, Sluice moves no replicas to an affected broker, and "
        "creates no new topics or partitions. If this persists, search the broker's log for 'could not be applied', "
        "and correct the setting in that error",
        waiting=True,
    )


def explain_waiting_topics(settings: BrokerSettings) -> str | None:
    """The reason that changes of topics have to wait; None if all brokers that answer use the stored defaults."""
    if not settings.ignored:
        return None
    return (
        f"{_describe_ignored(settings)}. An affected broker could delete records too early, so Sluice postpones new "
        "topics, new partitions and changes to an inherited retention until this is fixed. If this persists, check "
        "the cluster's status"
    )


def _describe_ignored(settings: BrokerSettings) -> str:
    first, keys = next(iter(settings.ignored.items()))
    brokers = name_items("broker", [str(broker) for broker in settings.ignored], "are")
    return f"{brokers} not using the settings in spec.config. On broker {first}, {settings.describe(first, keys)}"


def warn_of_own_settings(settings: BrokerSettings) -> list[str]:
    """A warning if somebody has given brokers other values than the spec has.

    Sluice doesn't remove these values: removing a longer retention would delete records.
    """
    if not settings.overridden:
        return []
    first, keys = next(iter(settings.overridden.items()))
    brokers = name_items("broker", [str(broker) for broker in settings.overridden], "override")
    return [
        f"{brokers} spec.config with settings that were made outside of Sluice. On broker {first}, "
        f"{settings.describe(first, keys)}. To use the spec's values, run kafka-configs.sh --alter --entity-type "
        f"brokers --entity-name {first} --delete-config {','.join(keys)}"
    ]


def warn_of_own_thread_counts(settings: BrokerSettings) -> list[str]:
    """A warning if single brokers have a thread count that the spec and the stored defaults lack.

    Somebody has set it by hand, or it left the spec while Sluice was taking brokers there. No file has this count, so
    the broker may find it out of reach when it starts, and then ignores all settings.
    """
    found = [
        f"{key} is {values[key].value} on broker {broker}"
        for broker, values in sorted(settings.brokers.items())
        for key in sorted((KAFKA_DEFAULTS.keys() & values.keys()) - settings.defaults.keys())
        if values[key].overridden
    ]
    if not found:
        return []
    return [
        f"some brokers have their own thread counts, which aren't set in spec.config: {join_some(found)}. Such a "
        "broker may ignore all of spec.config when it starts with a new disk. Add each of these keys to spec.config, "
        "with the count that all brokers should use"
    ]
