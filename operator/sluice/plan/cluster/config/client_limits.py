"""The dynamic settings with which a broker refuses clients, and which changes tighten them.

Other dynamic settings do their harm on disk, where no check of clients would see it.
"""

from collections.abc import Mapping
from contextlib import suppress
from typing import Final

from sluice.plan.kafka_types import ConfigValue

_PER_ADDRESS: Final = "max.connections.per.ip"
_OVERRIDES: Final = "max.connections.per.ip.overrides"
_KAFKA_DEFAULTS: Final = {
    "log.message.timestamp.after.max.ms": "3600000",
    "log.message.timestamp.before.max.ms": str(2**63 - 1),
    "max.connection.creation.rate": str(2**31 - 1),
    "max.connections": str(2**31 - 1),
    _PER_ADDRESS: str(2**31 - 1),
    _OVERRIDES: "",
    "message.max.bytes": "1048588",
}
MARKERS: Final = {key: f"sluice.trial.{key}" for key in _KAFKA_DEFAULTS}
"""A broker has this setting beside each limit that it tries. That tells the limit from one that was set by hand, even
if the cluster's status is lost. Kafka stores a setting that it doesn't know, and lists its name without the value."""


def read_limits(defaults: Mapping[str, ConfigValue]) -> dict[str, str]:
    """The limits of brokers that have these stored ``defaults``."""
    return _KAFKA_DEFAULTS | {key: defaults[key].value or "" for key in _KAFKA_DEFAULTS if key in defaults}


def find_tightened(config: Mapping[str, str], defaults: Mapping[str, ConfigValue]) -> dict[str, str]:
    """The limits that ``config`` makes stricter than the stored ``defaults``, also by leaving one out."""
    present = read_limits(defaults)
    wanted = {key: config.get(key, default) for key, default in _KAFKA_DEFAULTS.items()}
    tightened = {}
    for key, value in wanted.items():
        with suppress(ValueError):  # Kafka refuses such a value, and that is reported
            if _is_tightened(key, present, wanted):
                tightened[key] = value
    return tightened


def _is_tightened(key: str, present: Mapping[str, str], wanted: Mapping[str, str]) -> bool:
    if key != _OVERRIDES:
        return 0 <= int(wanted[key]) < int(present[key])
    old, new = _parse_overrides(present[key]), _parse_overrides(wanted[key])
    return any(
        int(new.get(host, wanted[_PER_ADDRESS])) < int(old.get(host, present[_PER_ADDRESS])) for host in old | new
    )


def _parse_overrides(text: str) -> dict[str, str]:
    entries = (entry.rpartition(":") for entry in text.split(",") if entry.strip())
    return {host.strip(): count for host, _, count in entries}
