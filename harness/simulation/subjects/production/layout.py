"""The node pools in Git: groups of like nodes, written with ``zones``, with a pool for each rack, or without racks."""

from dataclasses import dataclass, field

from harness.simulation.subjects.production.machines import ZONE_KEY, ZONES

MOST_BROKERS = 12
DISK_GIB = 100
BROKEN_OPTION = "-XX:+NoSuchOption"
"""Java ends at once with it."""
_BROKERS = {3: 24, 4: 26, 5: 14, 6: 28, 9: 5, 12: 3}
"""How many histories in a hundred begin with each number of brokers. A history costs by the node."""


@dataclass
class Group:
    """Nodes that are alike. ``fields`` go into each of its pools, and ``storage`` into their storage."""

    name: str
    roles: tuple
    replicas: int
    gib: int = DISK_GIB
    fields: dict = field(default_factory=dict)
    storage: dict = field(default_factory=dict)
    headroom_gib: int | None = None


class Layout:
    """``has_racks`` is false until somebody adds them. Without ``uses_zones``, each zone has a pool of each group."""

    def __init__(self, chance):
        [brokers] = chance.choices(list(_BROKERS), list(_BROKERS.values()))
        self.removed_ids = {}
        """By the name of the pool."""
        self.uses_zones = chance.random() < 0.6
        self.has_racks = chance.random() < 0.75
        if chance.random() < 0.65:
            self.groups = [Group("controllers", ("controller",), 3), Group("brokers", ("broker",), brokers)]
        else:
            self.groups = [Group("nodes", ("controller", "broker"), 3), Group("brokers", ("broker",), brokers - 3)]

    @property
    def brokers(self):
        """The group of the nodes that are only brokers."""
        return self.groups[1]

    def count_brokers(self):
        return sum(group.replicas for group in self.groups if "broker" in group.roles)

    def write_pools(self):
        return [pool for group in self.groups for pool in self.write_pools_of(group)]

    def write_pools_of(self, group):
        limit = {"growTo": f"{group.gib + group.headroom_gib}Gi"} if group.headroom_gib else {}
        pool = {
            "name": group.name,
            "roles": list(group.roles),
            "replicas": group.replicas,
            "storage": {"size": f"{group.gib}Gi", **limit, **group.storage},
            "resources": {"limits": {"memory": "8Gi"}},
            "startupTimeoutSeconds": 6 * 3600,
            **group.fields,
        }
        if "broker" not in group.roles:
            pools = [pool]
        elif self.uses_zones:
            pools = [pool | {"zones": list(ZONES)} if self.has_racks else pool]
        else:
            pools = [
                pool
                | {"name": f"{group.name}-{zone}", "replicas": len(range(index, group.replicas, len(ZONES)))}
                | ({"rack": zone} if self.has_racks else {"template": {"nodeSelector": {ZONE_KEY: zone}}})
                for index, zone in enumerate(ZONES)
            ]
        for one in pools:
            if one["name"] in self.removed_ids:
                one |= {"removedIds": list(self.removed_ids[one["name"]])}
        return [one for one in pools if one["replicas"]]
