"""Warnings on entries of ``spec.logging.levels``: loggers that don't exist, and loggers that print requests.

Log4j accepts a level for any name, so a node can't tell a typo from a class that it hasn't loaded yet.
``kafka_loggers.json`` is generated from the broker image's jars by ``hack/kafka_loggers.py``.
"""

import json
from collections.abc import Mapping
from difflib import get_close_matches
from functools import cache
from importlib.resources import files
from typing import Any, Final

from sluice.api.body import spec_of
from sluice.api.logging import ROOT_LOGGER, Logging, LogLevel
from sluice.api.reading import read_what_is_known
from sluice.plan.text import join_alternatives, join_some

_NAMED_LOGGERS: Final = (
    "LogFutureTimestampLogger",
    "kafka.authorizer.logger",
    "kafka.log.LogCleaner",
    "kafka.request.logger",
    "org.apache.kafka.server.logger.LoggingController",
    "sluice.open-listeners",
    "state.change.logger",
)
"""Loggers that a running node lists, although the jars show no class of that name that uses a logger."""
_REQUEST_LOGGER: Final = "kafka.request.logger"
"""The image sets its level, so it inherits none."""
_SENSITIVE: Final = (
    "kafka.network.RequestChannel$",
    "kafka.server.ControllerApis",
    "kafka.server.KafkaApis",
    "org.apache.kafka.clients.NetworkClient",
    "org.apache.kafka.common.security",
    "org.jose4j",
)
"""Further loggers that see whole requests, or clients' credentials."""
_MOST_SUGGESTIONS: Final = 3
"""Entries for which a similar name is searched, which takes some milliseconds each."""


@cache
def _read_loggers() -> frozenset[str]:
    """All loggers of the image, and the packages that contain them."""
    packages = json.loads(
        files("sluice.plan.cluster.config").joinpath("kafka_loggers.json").read_text(encoding="utf-8")
    )
    loggers = [*_NAMED_LOGGERS, *(f"{package}.{name}" for package, classes in packages.items() for name in classes)]
    return frozenset({ROOT_LOGGER, *(parent for logger in loggers for parent in _list_lineage(logger))})


def _list_lineage(logger: str) -> list[str]:
    """A logger and its parents, the nearest first, without the root logger."""
    parts = logger.split(".")
    return [".".join(parts[:length]) for length in range(len(parts), 0, -1)]


def is_known_logger(name: str) -> bool:
    """Whether Sluice's broker image has a logger of this name, or loggers below it."""
    return name.partition("$")[0] in _read_loggers()


def warn_of_unknown_loggers(levels: Mapping[str, LogLevel]) -> list[str]:
    """Warnings on entries that have no effect with Sluice's broker image."""
    return [
        f"Sluice's broker image has no logger {name}, so this entry of spec.logging.levels has an effect only if a "
        f"plugin uses that name{_suggest(name) if number < _MOST_SUGGESTIONS else ''}"
        for number, name in enumerate(sorted(name for name in levels if not is_known_logger(name)))
    ]


def _suggest(name: str) -> str:
    # A log line shows only the last part of its logger's name, and classes move between Kafka's packages.
    known, last = sorted(_read_loggers()), name.rpartition(".")[2].lower()
    similar = [other for other in known if other.rpartition(".")[2].lower() == last]
    similar = get_close_matches(name, similar, n=1) or similar or get_close_matches(name, known, n=1, cutoff=0.85)
    return f". You may have meant {join_alternatives(similar)}" if similar else ""


def warn_of_sensitive_loggers(levels: Mapping[str, LogLevel]) -> list[str]:
    """A warning if the levels make nodes log the contents of requests, or the details of logins."""
    # The entry from which each sensitive logger inherits its level, and the entries for loggers at or below them.
    deciding = {
        next((name for name in _list_lineage(logger) if name in levels), ROOT_LOGGER) for logger in _SENSITIVE
    } | {name for name in levels if name == _REQUEST_LOGGER or set(_list_lineage(name)) & set(_SENSITIVE)}
    if not (verbose := sorted(name for name in deciding if levels.get(name) in (LogLevel.DEBUG, LogLevel.TRACE))):
        return []
    return [
        f"with the level of {join_some(verbose)} in spec.logging.levels, the nodes may log the contents of requests "
        "and the details of logins, which can include credentials. Restrict access to the logs, and lower the level "
        "when you no longer need it"
    ]


def warn_of_log_levels(body: Mapping[str, Any]) -> list[str]:
    """The admission warnings on a MessagingCluster's log levels."""
    logging = read_what_is_known(Logging, spec_of(body).get("logging") or {}) or Logging()
    return [*warn_of_unknown_loggers(logging.levels), *warn_of_sensitive_loggers(logging.levels)]
