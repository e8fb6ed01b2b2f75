"""The number of brokers that new partitions need, which limits how many brokers can be cordoned."""

from collections.abc import Iterable, Mapping

from sluice.plan.cluster.config.broker_config import COPIES, WHOLE, static_defaults
from sluice.plan.replicas.cordons import NeededBrokers


def find_needed_brokers(config: Mapping[str, str], brokers: int, topics: Iterable[tuple[str, int]]) -> NeededBrokers:
    """The number of brokers that have to remain open for new partitions.

    Args:
        config: the cluster's ``spec.config``.
        brokers: the number of brokers that the defaults follow. A topic that needs more can't be created anyway.
        topics: names of Topic objects with their ``spec.replicas``.
    """
    defaults = static_defaults(brokers)
    # Sluice creates its own topics with the same factor that it makes the default.
    needs = [NeededBrokers(int(defaults["default.replication.factor"]), "new topics")]
    needs += [
        NeededBrokers(int(value), f"topics that are created with {key}")
        for key in COPIES
        if WHOLE.fullmatch(value := config.get(key, "").strip())
    ]
    needs += [NeededBrokers(replicas, f"the partitions of Topic {name}") for name, replicas in sorted(topics)]
    return max((need for need in needs if need.number <= brokers), key=lambda need: need.number)
