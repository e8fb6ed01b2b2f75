"""The ConsumerGroups of the shared topics, with every field of their spec."""

import random
from functools import reduce

from harness.simulation.kubernetes.values import merge_patch
from harness.simulation.subject import Subject, action
from harness.simulation.subjects.cluster import CLUSTER_REF
from harness.simulation.subjects.shared.clients import GROUPS, SHARE_GROUP, SOURCES, USER
from harness.simulation.subjects.shared.topics import LETTERS, NAMESPACE, draw_patches, draw_richness
from sluice.api.objects import Key

GROUP_KEYS = {
    "billing": Key("ConsumerGroup", NAMESPACE, "billing-readers"),
    "mail": Key("ConsumerGroup", NAMESPACE, "mail"),
    SHARE_GROUP: Key("ConsumerGroup", NAMESPACE, SHARE_GROUP),
}
_BACKPRESSURE = {"users": [{"name": USER.name}], "minBytesPerSecond": 1024, "after": "1m"}
_CHOICES = (
    {
        "from the start": {"startPosition": None},
        "from the end": {"startPosition": {"from": "Latest"}},
        "as clients choose": {"startPosition": {"from": "Client"}},
    },
    {"no snapshots": {"snapshots": None}, "snapshots": {"snapshots": {"every": "1d"}}},
    {
        "no objective": {"lagObjective": None, "backpressure": None},
        "an objective": {"lagObjective": {"maxRecords": 6}},
        "backpressure": {"lagObjective": {"maxRecords": 6}, "backpressure": _BACKPRESSURE},
    },
    {
        "no dead letters": {"deadLetters": None},
        "dead letters": {"deadLetters": {"topic": LETTERS, "format": "Spring"}},
    },
    {"retained": {"deletionPolicy": None}, "deleted": {"deletionPolicy": "Delete"}},
)
"""Alternatives of each field. The first leaves the field out."""
_SETTINGS = {name: patch for choices in _CHOICES for name, patch in choices.items()}


class SharedGroups(Subject):
    """``billing`` and ``mail`` are consumer groups, and ``thumbnails`` is a share group. Each reads both topics."""

    name = "groups"

    def begin(self):
        simulation, richness = self.simulation, draw_richness(self.simulation.seed)
        chance = random.Random(f"groups {simulation.seed}")  # noqa: S311 - it has to be repeatable
        if richness:
            simulation.clients.consume(group="mail", left=1, then=0)  # its ConsumerGroup will adopt it
        for group in GROUPS:
            if richness and (group == "billing" or chance.random() < richness):
                confirmation = [{"allowRemovalOf": group}] if chance.random() < richness else []
                self._apply(group, *draw_patches(chance, richness, _CHOICES), *confirmation)
        if chance.random() < richness:
            self.declare_share_group(then=0)
        simulation.wait(2)
        simulation.expect_ready(*(key for key in GROUP_KEYS.values() if key in simulation.manifests))
        if richness:
            simulation.clients.consume(group="billing", left=1, then=0)

    @action(2, group=GROUPS, to=_SETTINGS)
    def change(self, group, to):
        self._apply(group, _SETTINGS[to])

    @action(0.3)
    def declare_share_group(self):
        letters = {"deadLetters": {"topic": LETTERS}} if self.simulation.clients.letter_format == "ShareGroup" else {}
        self._apply(SHARE_GROUP, {"type": "Share", "share": {"isolationLevel": "ReadCommitted"}}, letters)

    def heal(self):
        """Backpressure waits anew after each jump of the clock, so a group that stays behind never comes to rest."""
        for group in GROUPS:
            if "backpressure" in (self.simulation.get(GROUP_KEYS[group]) or {}).get("spec", {}):
                self._apply(group, {"lagObjective": {"maxRecords": 1000}})

    def _apply(self, group, *patches):
        key = GROUP_KEYS[group]
        first = {"clusterRef": CLUSTER_REF, "topics": list(SOURCES)} | ({"groupId": group} if group != key.name else {})
        spec = self.simulation.manifests.get(key, {}).get("spec", first)
        self.simulation.apply(*key, reduce(merge_patch, patches, spec))
