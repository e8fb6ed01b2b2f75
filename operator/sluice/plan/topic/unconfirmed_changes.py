"""Admission warnings for changes of a Topic that are stored, but that Sluice applies only with a confirmation."""

from collections.abc import Iterator, Mapping
from typing import Final

from sluice.api.body import Body, spec_of, status_of
from sluice.api.objects import Cluster
from sluice.api.topic import CLEANUP_POLICY, RETENTION_BYTES, RETENTION_KEYS, RETENTION_MS
from sluice.api.topic_settings import normalize_settings
from sluice.plan.kafka_types import ConfigValue
from sluice.plan.topic.shorter_retention_confirmation import find_cuts, unconfirmed_cuts

_KAFKA_DEFAULTS: Final = {CLEANUP_POLICY: "delete", RETENTION_MS: "604800000", RETENTION_BYTES: "-1"}


def warn_of_unconfirmed_changes(body: Body, old: Body | None, cluster: Cluster | None) -> Iterator[str]:
    """The warnings for more partitions and a shorter retention. Only Kafka knows whether the topic contains records."""
    if old is None or "deletionTimestamp" in body["metadata"]:
        return
    spec = spec_of(body)
    before = spec_of(old)
    present = status_of(old).get("partitions") or before.get("partitions")
    if spec.get("partitions") != before.get("partitions") and (warning := warn_of_more_partitions(spec, present)):
        yield warning
    yield from _warn_of_shorter_retention(spec, before, cluster)


def warn_of_more_partitions(spec: Body, present: int | None) -> str | None:
    """The warning for a spec that has more than the ``present`` partitions, and doesn't confirm their number."""
    partitions = spec.get("partitions") or 0
    is_confirmed = spec.get("allowPartitionIncrease") or spec.get("allowPartitions") == partitions
    if present is None or partitions <= present or is_confirmed:
        return None
    return (
        "adding partitions moves keys to other partitions: if the topic was ever written to, Sluice adds them only if "
        f"you set spec.allowPartitions: {partitions}"
    )


def _warn_of_shorter_retention(spec: Body, before: Body, cluster: Cluster | None) -> Iterator[str]:
    defaults = {} if before.get("retention") else _find_known_defaults(cluster)  # a class has its own settings
    previous = defaults | _read_retention(before.get("config"))
    current = {key: ConfigValue(value, overridden=True) for key, value in previous.items()}
    cuts = find_cuts(_read_retention(spec.get("config")), current)
    for cut in unconfirmed_cuts(cuts, _read_retention(spec.get("allowShorterRetention"))):
        yield (
            f"the change {cut} deletes records: if the topic was ever written to, Sluice applies it only if you set "
            f'{cut.key}: "{cut.new}" in spec.allowShorterRetention'
        )


def _find_known_defaults(cluster: Cluster | None) -> dict[str, str]:
    """The retention of a topic that doesn't set any; empty unless it is certainly Kafka's default."""
    if cluster is None or cluster.spec.external is not None:
        return {}
    has_own = any(name.startswith(("log.retention.", "log.cleanup.")) for name in cluster.spec.config)
    return {} if has_own else _KAFKA_DEFAULTS


def _read_retention(config: Mapping[str, object] | None) -> dict[str, str]:
    return normalize_settings({key: str(value) for key, value in (config or {}).items() if key in RETENTION_KEYS})
