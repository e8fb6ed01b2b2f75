"""Broker configurations that the operator owns: it computes them, so users may not set them."""

import re
from collections.abc import Mapping
from typing import Final

from sluice.api.base import CONFIG_KEY

OWNED_KEYS: Final[tuple[str, ...]] = (
    "advertised.listeners",
    "allow.everyone.if.no.acl.found",
    "authorizer.class.name",
    "auto.include.jmx.reporter",
    "broker.id",
    "broker.rack",
    "cluster.id",
    "early.start.listeners",
    "kafka.metrics.reporters",
    "listeners",
    "log.dir",
    "log.dirs",
    "metadata.log.dir",
    "metric.reporters",
    "node.id",
    "principal.builder.class",
    "process.roles",
    "security.inter.broker.protocol",
    "security.providers",
    "super.users",
    "unclean.leader.election.enable",
)
OWNED_PREFIXES: Final[tuple[str, ...]] = (
    "controller.",
    "inter.broker.",
    "listener.",
    "prometheus.metrics.reporter.",
    "sasl.",
    "ssl.",
    "zookeeper.",
)

QUORUM_TIMEOUTS: Final[tuple[str, ...]] = (
    "controller.quorum.election.timeout.ms",
    "controller.quorum.fetch.timeout.ms",
)
"""Exceptions from `OWNED_PREFIXES`. Sluice shortens these timeouts, and controllers with slow disks need longer ones."""

_OWNED_ADVICE: Final = (
    " (use the dedicated fields for listeners, storage, racks and authentication; to accept the loss of a "
    "partition's records, use failover.uncleanElection)"
)
OWNED_MESSAGE: Final = (
    "config contains a setting that Sluice manages itself: remove "
    + ", ".join(OWNED_KEYS)
    + " and all keys that start with "
    + ", ".join(OWNED_PREFIXES)
    + ", except "
    + " and ".join(QUORUM_TIMEOUTS)
    + _OWNED_ADVICE
)
"""The rule as the reference describes it. A rejection has the text of `owned_message_expression`."""

RETENTION_TIMES: Final[Mapping[str, int]] = {
    "log.retention.ms": 1,
    "log.retention.minutes": 60_000,
    "log.retention.hours": 3_600_000,
}
"""Configurations for how long topics keep records by default, with their units in milliseconds: the first set counts."""
RETENTION_DEFAULTS: Final = frozenset({"log.cleanup.policy", "log.retention.bytes", *RETENTION_TIMES})
"""Broker configurations that set the retention of topics without their own."""


def is_owned(key: str) -> bool:
    """Whether the operator alone sets this broker configuration."""
    return key not in QUORUM_TIMEOUTS and (key in OWNED_KEYS or key.startswith(OWNED_PREFIXES))


def may_set(key: str) -> bool:
    """Whether a user may set this broker configuration: its name is well-formed, and the operator doesn't own it."""
    return re.fullmatch(CONFIG_KEY, key) is not None and not is_owned(key)


def owned_rule() -> str:
    """The check of :func:`is_owned` as a CEL rule on the map of configurations."""
    return f"self.all(k, {_format_is_allowed()})"


def owned_message_expression() -> str:
    """A CEL expression for the message of `owned_rule`, which identifies one of the keys that break the rule.

    The API server can't limit the cost of joining all these keys, and would reject the CRD.
    """
    message = f'"config contains a setting that Sluice manages itself: remove " + k + "{_OWNED_ADVICE}"'
    return f"self.filter(k, !({_format_is_allowed()})).map(k, {message})[0]"


def _format_is_allowed() -> str:
    keys = ", ".join(f"'{key}'" for key in OWNED_KEYS)
    prefixes = " && ".join(f"!k.startsWith('{prefix}')" for prefix in OWNED_PREFIXES)
    allowed = ", ".join(f"'{key}'" for key in QUORUM_TIMEOUTS)
    return f"k in [{allowed}] || !(k in [{keys}]) && {prefixes}"
