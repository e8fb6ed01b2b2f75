"""The Topics that all subjects share, and what their owners do: change any field, hold, delete and restore them."""

import itertools
import json
import random
import re
from functools import reduce

from harness.simulation.kubernetes.values import merge_patch
from harness.simulation.subject import Subject, action
from harness.simulation.subjects.cluster import CLUSTER, CLUSTER_REF
from sluice.api.objects import Key, key_of

NAMESPACE = "shop"
ORDERS, CUSTOMERS, LETTERS = NAMES = "orders", "customers", "dlq.shop"
KEYS = {
    ORDERS: Key("Topic", NAMESPACE, ORDERS),
    CUSTOMERS: Key("Topic", NAMESPACE, "customer-data"),
    LETTERS: Key("Topic", NAMESPACE, LETTERS),
}
WEIGHTED_NAMES = (ORDERS, ORDERS, CUSTOMERS, CUSTOMERS, LETTERS)
RELEASE = "sluice.dev/release"
OLD_CONFIRMATION = {"retention.bytes": str(2**40)}
"""A confirmation that was left in the manifest. It covers none of the changes here."""
CLASSES = {
    "standard": {"keep": "3d"},
    "payments": {"keep": "30d", "atLeast": "10d"},
    "personal": {"keep": "2d", "atMost": "18d", "deletionWindow": "3d"},
}
_DAY_MS = 86_400_000
_SCHEMA = {"type": "object", "required": ["amount"], "properties": {"amount": {"type": "integer"}}}


def _by_config(policy, milliseconds):
    return {"retention": None, "config": {"cleanup.policy": policy, "retention.ms": str(milliseconds)}}


def _by_class(policy, class_, *groups):
    consumed = {"groups": list(groups), "atMost": "10d"} if groups else None
    retention = {"class": class_, "untilConsumedBy": consumed}
    return {"retention": retention, "config": {"cleanup.policy": policy, "retention.ms": None}}


RETENTIONS = {
    "a week": _by_config("delete", 7 * _DAY_MS),
    "a day": _by_config("delete", _DAY_MS),
    "for ever": _by_config("delete", -1),
    "standard": _by_class("delete", "standard"),
    "until billing has read": _by_class("delete", "standard", "billing"),
    "until all have read": _by_class("delete", "standard", "billing", "mail"),
    "payments": _by_class("delete", "payments"),
    "personal": _by_class("delete", "personal"),
    "compacted": _by_config("compact", -1),
    "compacted, a week": _by_config("compact,delete", 7 * _DAY_MS),
    "compacted standard": _by_class("compact", "standard"),
    "compacted payments": _by_class("compact", "payments"),
}
_FIRST_RETENTIONS = {
    ORDERS: ("a week", "standard", "until billing has read", "until all have read", "payments", "personal"),
    CUSTOMERS: ("compacted", "compacted", "compacted, a week", "compacted standard", "compacted payments"),
    LETTERS: ("a week", "for ever", "standard", "payments"),
}
_CHOICES = (
    {
        "any delivery": {"delivery": None},
        "at most once": {"delivery": "AtMostOnce"},
        "at least once": {"delivery": "AtLeastOnce"},
    },
    {"any partitioner": {"partitioner": None}, "murmur2": {"partitioner": "Murmur2"}},
    {"anywhere": {"residency": None}, "in eu": {"residency": ["eu"]}, "in eu or us": {"residency": ["eu", "us"]}},
    {
        "no approval": {"replayPolicy": None},
        "one approval": {"replayPolicy": {"approvals": 1}},
        "two approvals": {"replayPolicy": {"approvals": 2}},
    },
    {
        "no schema": {"schema": None},
        "a schema": {"schema": {"format": "JSONSchema", "definition": json.dumps(_SCHEMA)}},
    },
    {
        "retained": {"deletionPolicy": None, "deletionWindow": None},
        "deleted at once": {"deletionPolicy": "Delete", "deletionWindow": None},
        "a short window": {"deletionPolicy": "Delete", "deletionWindow": "3d"},
        "a long window": {"deletionPolicy": "Delete", "deletionWindow": "60d"},
    },
    {"no growth": {"allowPartitionIncrease": None}, "any growth": {"allowPartitionIncrease": True}},
)
"""Alternatives of each field. The first leaves the field out."""
SETTINGS = {name: patch for choices in _CHOICES for name, patch in choices.items()}


def draw_richness(seed):
    """The chance that an object begins with one of its optional fields."""
    return (0, 0.3, 0.5, 0.5, 0.7)[seed % 5]


def draw_patches(chance, richness, choices):
    """For some of the fields, one of the alternatives that set it."""
    return [chance.choice(list(patches.values())[1:]) for patches in choices if chance.random() < richness]


class SharedTopics(Subject):
    """``orders`` begins with retention by time, ``customers`` with compaction, and ``dlq.shop`` has dead letters."""

    name = "topics"

    def prepare(self):
        simulation = self.simulation
        self._numbers = itertools.count(1)
        classes = [{"name": name, **settings} for name, settings in CLASSES.items()]
        simulation.cluster.spec |= {"retention": {"classes": classes}, "regions": ["eu"]}
        if simulation.seed % 7 != 1:  # without an ACL on the cluster, Sluice only watches held topics
            simulation.kafka.add_acl("monitor", "Describe", "Cluster")

    def begin(self):
        simulation, richness = self.simulation, draw_richness(self.simulation.seed)
        chance = random.Random(f"topics {simulation.seed}")  # noqa: S311 - it has to be repeatable
        # Topics that exchange records mostly have the same regions, or nearly every replay would be refused.
        regions = draw_patches(chance, richness, [_CHOICES[2]])
        for name, key in KEYS.items():
            retention = chance.choice(_FIRST_RETENTIONS[name] if richness else _FIRST_RETENTIONS[name][:1])
            patches = [RETENTIONS[retention], *draw_patches(chance, richness, _CHOICES[:2] + _CHOICES[3:]), *regions]
            if chance.random() < richness:
                patches.append({"allowPartitions": 2, "allowShorterRetention": OLD_CONFIRMATION})
            config = {"min.insync.replicas": "2"}
            if name == LETTERS:
                config |= {"errors.deadletterqueue.group.enable": "true"}
            spec = {"clusterRef": CLUSTER_REF, "partitions": 2, "replicas": 3, "config": config}
            if name != key.name:
                spec |= {"topicName": name}
            simulation.apply(*key, reduce(merge_patch, patches, spec))
        simulation.wait(2)
        simulation.expect_ready(*KEYS.values())
        for name in NAMES:
            if chance.random() < richness:
                self.allow_removal(name=name, then=0)

    def is_present(self, name, **_):
        body = self.simulation.get(KEYS[name])
        return body is not None and "deletionTimestamp" not in body["metadata"]

    # Fields

    @action(4, when=is_present, name=WEIGHTED_NAMES, to=SETTINGS)
    def change(self, name, to):
        self.simulation.edit(KEYS[name], SETTINGS[to])

    @action(3, when=is_present, name=WEIGHTED_NAMES, to=RETENTIONS, confirms=(False, True, True))
    def change_retention(self, name, to, confirms=False):
        confirmation = self.simulation.manifests[KEYS[name]]["spec"].get("allowShorterRetention", {})
        withdrawn = {setting: None for setting in confirmation if setting not in OLD_CONFIRMATION}
        self.simulation.edit(KEYS[name], RETENTIONS[to] | ({"allowShorterRetention": withdrawn} if withdrawn else {}))
        if confirms:
            self.simulation.wait(2)
            self.confirm_as_advised(name=name, then=0)

    def _read_advice(self, name):
        message = self.simulation.get_condition(KEYS[name]).get("message", "")
        lines = re.findall(r"set ([^;]*?) in spec\.allowShorterRetention", message)
        return dict(pair for line in lines for pair in re.findall(r'([\w.]+): "([^"]*)"', line))

    @action(4, when=_read_advice, name=NAMES)
    def confirm_as_advised(self, name):
        self.simulation.edit(KEYS[name], {"allowShorterRetention": self._read_advice(name)})

    @action(1, when=is_present, name=WEIGHTED_NAMES, confirms=(False, True, True))
    def grow(self, name, confirms):
        self.simulation.edit(KEYS[name], {"partitions": 3} | ({"allowPartitions": 3} if confirms else {}))

    @action(0.5, when=is_present, name=NAMES)
    def allow_removal(self, name):
        if topic_id := self.simulation.get_status(KEYS[name]).get("topicId"):
            self.simulation.edit(KEYS[name], {"allowRemovalOf": topic_id})

    # Holds

    @action(2.5, name=(*WEIGHTED_NAMES, "all"))
    def hold(self, name):
        spec = {"clusterRef": CLUSTER_REF, "topics": list(NAMES) if name == "all" else [name], "reason": "a case"}
        self.simulation.apply("RetentionHold", CLUSTER.namespace, f"case-{next(self._numbers)}", spec)

    def list_holds(self):
        """The holds that nobody has released."""
        holds = self.simulation.kubernetes.peek_all("RetentionHold")
        return [body for body in holds if RELEASE not in body["metadata"].get("annotations", {})]

    @action(3, always=True, when=list_holds)
    def release(self):
        self.simulation.annotate(key_of(self.list_holds()[0]), {RELEASE: "closed"})

    # Deletion

    @action(2.5, when=is_present, name=WEIGHTED_NAMES, how=("a short window", "a long window", "a long window", None))
    def delete(self, name, how=None):
        """Without ``how``, the Topic is deleted as it is."""
        if how:
            self.change(name=name, to=how, then=0)
            self.allow_removal(name=name)
        self.simulation.delete(KEYS[name])

    def list_windows(self, name):
        """The topic's DeletedTopics that have a window, also those from which it was restored."""
        bodies = self.simulation.kubernetes.peek_all("DeletedTopic", CLUSTER.namespace)
        return [body for body in bodies if body["spec"]["topicName"] == name and "window" in body["spec"]]

    def find_open_window(self, name):
        return next((body for body in self.list_windows(name) if "restored" not in body.get("status", {})), None)

    @action(5, always=True, name=NAMES, when=lambda self, name: self.find_open_window(name) and self._can_restore())
    def restore(self, name):
        self.simulation.command("topic", "restore", name, "-n", NAMESPACE, ctrl_c=20)

    def _can_restore(self):
        return self.simulation.faults.is_calm()
