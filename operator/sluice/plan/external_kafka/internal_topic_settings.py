"""The settings of Sluice's own topics, and the messages for a Kafka cluster that rejects some of these settings."""

from collections.abc import Iterable, Mapping
from typing import Final

from sluice.plan.kafka_types import TopicDescription

IN_SYNC: Final = "min.insync.replicas"
UNCLEAN: Final = "unclean.leader.election.enable"


def count_in_sync(copies: int) -> int:
    """In-sync replicas required for a write, so that one broker may be down and no broker holds the only copy."""
    return max(1, copies - 1)


def describe_risk(topic: TopicDescription, config: Mapping[str, str]) -> str | None:
    """A warning if an internal topic's settings let Kafka lose acknowledged records; otherwise None."""
    copies = len(topic.partitions[0].replicas)
    wanted = {}
    if copies > 1 and config.get(UNCLEAN) == "true":
        wanted[UNCLEAN] = "false"
    if config.get(IN_SYNC) == "1" and count_in_sync(copies) > 1:
        wanted[IN_SYNC] = "2"
    if not wanted:
        return None
    return (
        f"topic {topic.name} has {_list_settings((key, config[key]) for key in wanted)}, so it can lose its newest "
        f"records when a broker fails. Ask the cluster's administrators to set {_list_settings(wanted.items())}"
    )


def explain_refusal(name: str, config: Iterable[tuple[str, str]], refusal: str) -> str:
    """Extend Kafka's ``refusal`` to create an internal topic with instructions for creating it by hand."""
    return (
        f"{refusal.rstrip('.')}. Alternatively, ask an administrator to create the topic {name}, with 1 partition and "
        f"{_list_settings(config)}"
    )


def _list_settings(config: Iterable[tuple[str, str]]) -> str:
    return ", ".join(f"{key}={value}" for key, value in config)
