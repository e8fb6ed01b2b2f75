"""Names in a MessagingCluster's ``spec.config`` that aren't broker settings. Kafka ignores them without an error.

``broker_settings.json`` is generated from Kafka's jars by ``hack/broker_settings.py``.
"""

import json
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from difflib import get_close_matches
from functools import cache
from importlib.resources import files
from typing import Any, Final

from sluice.api.body import spec_of, status_of
from sluice.api.broker_config import may_set
from sluice.api.topic_settings import load_definitions
from sluice.plan.text import join_some
from sluice.versions import DEFAULT_KAFKA_VERSION, KAFKA_VERSIONS

CLIENT_COUNTERPARTS: Final[Mapping[str, str]] = {
    "allow.auto.create.topics": "auto.create.topics.enable",
    "heartbeat.interval.ms": "group.consumer.heartbeat.interval.ms",
    "max.request.size": "message.max.bytes",
    "receive.buffer.bytes": "socket.receive.buffer.bytes",
    "send.buffer.bytes": "socket.send.buffer.bytes",
    "session.timeout.ms": "group.consumer.session.timeout.ms",
    "transaction.timeout.ms": "transaction.max.timeout.ms",
}
"""The closest broker setting for a client setting. Kafka's jars record this relation only for topic settings."""
_PLUGIN_PREFIXES: Final = ("config.providers.", "rlmm.config.", "rsm.config.")
"""Prefixes of the settings that Kafka passes on to its config providers and to the plugins for tiered storage."""
_MOST_SUGGESTIONS: Final = 5
"""Names for which a similar name is searched, which takes some milliseconds each."""


@dataclass(frozen=True)
class KafkaSettingNames:
    """The broker settings with the Kafka versions that have them, and the settings that only clients have."""

    of_brokers: Mapping[str, Sequence[str]]
    of_clients: frozenset[str]


@cache
def load_setting_names() -> KafkaSettingNames:
    """The names of the settings in all supported versions of Kafka."""
    names = json.loads(files("sluice.plan.cluster.config").joinpath("broker_settings.json").read_text(encoding="utf-8"))
    return KafkaSettingNames(names["broker"], frozenset(names["client"]))


def find_misplaced_settings(config: Iterable[str]) -> dict[str, str]:
    """A message for each name that belongs to topics or clients, and to no broker of a supported version."""
    names = load_setting_names()
    of_topics = load_definitions()
    found = {}
    for name in sorted(filter(may_set, config)):
        if name in names.of_brokers:
            continue
        if name in of_topics and of_topics[name].versions:
            found[name] = _explain_topic_setting(name, of_topics[name].synonyms)
        elif name in names.of_clients:
            found[name] = _explain_client_setting(name)
    return found


def _explain_topic_setting(name: str, synonyms: Sequence[str]) -> str:
    problem = f"{name} in spec.config is a topic setting, which brokers ignore"
    if synonyms:
        return f"{problem}: set {synonyms[0]} instead"
    return f"{problem}: remove it, and set it on the Topic objects that need it"


def _explain_client_setting(name: str) -> str:
    problem = f"{name} in spec.config is a client setting, which brokers ignore"
    if name in CLIENT_COUNTERPARTS:
        return f"{problem}: set it in your clients, or set {CLIENT_COUNTERPARTS[name]} for the brokers"
    return f"{problem}: remove it, and set it in your clients"


def describe_misplaced_settings(config: Iterable[str]) -> str | None:
    """A note for the ``Ready`` condition of a cluster that was accepted with topic or client settings."""
    misplaced = find_misplaced_settings(config)
    if len(misplaced) <= 1:
        return next(iter(misplaced.values()), None)
    return (
        f"spec.config contains topic or client settings, which brokers ignore: {join_some(list(misplaced))}. To see "
        "what to set instead, run kubectl sluice doctor"
    )


def warn_of_unknown_settings(cluster: Mapping[str, Any]) -> list[str]:
    """Warnings on the other names that a cluster's Kafka version doesn't have. A plugin may read them."""
    spec = spec_of(cluster)
    config = spec.get("config") or {}
    version = spec.get("version") or status_of(cluster).get("version") or DEFAULT_KAFKA_VERSION
    of_brokers = load_setting_names().of_brokers
    misplaced = find_misplaced_settings(config)
    warnings: list[str] = []
    for name in sorted(filter(may_set, config)):
        if name in misplaced or name.startswith(_PLUGIN_PREFIXES):
            continue
        if name not in of_brokers:
            suggestion = _suggest(name) if len(warnings) < _MOST_SUGGESTIONS else ""
            warnings.append(
                f"{name} in spec.config isn't a broker setting in Kafka {version}, so it has an effect only if a "
                f"plugin reads it{suggestion}"
            )
        elif version in KAFKA_VERSIONS and version not in of_brokers[name]:
            warnings.append(
                f"{name} in spec.config has no effect in Kafka {version}: remove it, or run Kafka {of_brokers[name][0]}"
            )
    return warnings


def _suggest(name: str) -> str:
    allowed = list(filter(may_set, load_setting_names().of_brokers))
    similar = get_close_matches(name.lower(), allowed, n=1, cutoff=0.85)
    return f". You may have meant {similar[0]}" if similar else ""
