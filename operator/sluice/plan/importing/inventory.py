"""The inventory of a Kafka cluster's topics, users and groups, which the operator reads for ``sluice import``."""

from collections.abc import Collection, Iterable, Mapping
from typing import Final

from pydantic import BaseModel, ConfigDict, Field

from sluice.api.base import GROUP
from sluice.api.body import Body
from sluice.api.objects import Cluster, Key, key_of, ready_condition
from sluice.api.reasons import Reason
from sluice.plan.erasure.compaction_settings import LOWERED, has_erasure_settings
from sluice.plan.kafka_types import AclBinding, ConfigValue
from sluice.plan.ownership import find_owners
from sluice.plan.settings.temporary_topic_overrides import Overrides, own_settings
from sluice.plan.topic.config_changes import has_config_value
from sluice.plan.topic.retention_report import RetentionFacts
from sluice.plan.window.lookup import find_open_window, restore_command
from sluice.plan.window.write_block_and_settings import deny_write_acl, is_lifted

IMPORT_ANNOTATION: Final = f"{GROUP}/import"
"""On a MessagingCluster: a token that requests its inventory. The ConfigMap with the answer repeats the token."""
RETENTION_ONLY: Final = "retention-"
"""A token that starts with this asks only how long topics keep records."""
INVENTORY_KEY: Final = "inventory.json.gz"
"""In the ConfigMap: the inventory."""
ERROR_KEY: Final = "error"
"""In the ConfigMap, in the place of the inventory: why there is none."""


def inventory_name(cluster: str) -> str:
    """Name of the ConfigMap with a MessagingCluster's inventory."""
    return f"{cluster}-sluice-inventory"


class _InventoryModel(BaseModel):
    model_config = ConfigDict(frozen=True)


class TopicFacts(_InventoryModel):
    """A topic: its size, and the configuration that somebody set on it. None is a value that Kafka keeps secret."""

    partitions: int
    replicas: tuple[int, ...]
    """Numbers of replicas that its partitions have, each once."""
    config: dict[str, str | None]
    internal: bool = False
    id: str = Field(default="", exclude=True)
    """Known only to the operator: ids don't compress, and a ConfigMap is small."""
    changed_by: dict[str, str] = {}
    """For each setting that a hold or erasure has changed temporarily, that object. ``config`` has the original."""
    restore_command: str | None = None
    """If the topic is in its deletion window: the command that restores it."""


class QuotaFacts(_InventoryModel):
    """Limits of an entity, such as ``(("user", "shop"),)``; the name is None for the default of its type."""

    entity: tuple[tuple[str, str | None], ...]
    limits: dict[str, float]


class GroupFacts(_InventoryModel):
    """A group: its type in Kafka's words, and the topics in which it has committed offsets."""

    type: str
    topics: tuple[str, ...]


class NameOwner(_InventoryModel):
    """The object (namespace/name) that claims a Kafka name. ``conflict``: it reports the reason Conflict."""

    name: str
    conflict: bool = False


class Inventory(_InventoryModel):
    """The contents of a Kafka cluster. ``unread``: why a part, such as ``topics`` or ``topic orders``, is missing."""

    cluster_id: str
    topics: dict[str, TopicFacts] = {}
    acls: tuple[AclBinding, ...] = ()
    passwords: dict[str, dict[str, int]] = {}
    """Iterations of each user's passwords (SCRAM), by mechanism."""
    quotas: tuple[QuotaFacts, ...] = ()
    groups: dict[str, GroupFacts] = {}
    own_names: tuple[str, ...] = ()
    """Names by which Sluice itself logs in."""
    unread: dict[str, str] = {}
    owners: dict[str, dict[str, NameOwner]] = {}
    """Objects outside of the cluster's namespace, by kind and name in Kafka. Whoever imports may not see them."""
    tenants: dict[str, str] = {}
    """Namespaces of the cluster's tenants, by prefix."""
    retention: RetentionFacts | None = None
    """Set only if a retention report was requested; the other parts are empty then."""


def owner_of(body: Body) -> NameOwner:
    """Describe an object as the `NameOwner` of its Kafka name."""
    key = key_of(body)
    return NameOwner(
        name=f"{key.namespace}/{key.name}", conflict=ready_condition(body).get("reason") == Reason.CONFLICT
    )


def with_owners(inventory: Inventory, cluster: Cluster, objects: Mapping[str, Iterable[Body]]) -> Inventory:
    """The inventory with the cluster's tenants, and with the owners among ``objects`` (by kind) in other namespaces."""
    elsewhere = {}
    for kind, bodies in objects.items():
        by_key = {key_of(body): body for body in bodies}
        elsewhere[kind] = {
            name: owner_of(by_key[key])
            for name, key in sorted(find_owners(by_key.values(), cluster).items())
            if key.namespace != cluster.namespace
        }
    tenants = {prefix: tenant.namespace for tenant in cluster.spec.tenants for prefix in tenant.prefixes or ()}
    return inventory.model_copy(update={"owners": elsewhere, "tenants": tenants})


def with_own_settings(inventory: Inventory, cluster: Key, overrides: Overrides) -> Inventory:
    """Undo in the inventory the temporary settings of holds and erasures, and mark topics in a deletion window."""
    topics = {name: _own(cluster, name, topic, overrides) for name, topic in inventory.topics.items()}
    return inventory.model_copy(update={"topics": topics})


def _own(cluster: Key, name: str, topic: TopicFacts, overrides: Overrides) -> TopicFacts:
    """The facts of a topic with its own settings, without those that Sluice has overridden temporarily.

    A topic in its deletion window gets the command that restores it instead.
    """
    windows = overrides.windows.of(cluster, name, topic.id)
    if (window := find_open_window(window for window in windows if window.spec.topic_id in ("", topic.id))) is not None:
        return topic.model_copy(update={"restore_command": restore_command(window)})
    values = _values(topic)
    if not (active_overrides := overrides.of(cluster, name, topic.id, values)):
        return topic
    config = {key: own.value for key, own in own_settings(values, active_overrides).items() if own.overridden}
    changed_by = {
        key: str(override.owner)
        for override in active_overrides
        for key in override.previous
        if config.get(key) != topic.config.get(key)
    }
    return topic.model_copy(update={"config": config, "changed_by": changed_by})


def is_of_an_erasure(key: str, topic: TopicFacts) -> bool:
    """Whether a topic's setting still has the value to which an Erasure lowers it, as after one of another operator."""
    config = _values(topic) if key in LOWERED else {}
    return has_erasure_settings(config) and has_config_value(LOWERED[key], config.get(key))


def find_window_settings(name: str, topic: TopicFacts, acls: Collection[AclBinding]) -> list[str]:
    """The topic's settings that look like those of a deletion window, if it also has a window's Deny ACL."""
    config = _values(topic) if deny_write_acl(name) in acls else {}
    return [key for key in config if is_lifted(key, config)]


def _values(topic: TopicFacts) -> dict[str, ConfigValue]:
    return {key: ConfigValue(value, overridden=True) for key, value in topic.config.items()}
