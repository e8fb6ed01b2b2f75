"""Runs commands without specifying a User, in a namespace that has a User for each application."""

import json
from itertools import product

from harness.simulation.subject import Subject, action
from harness.simulation.subjects.cluster import CLUSTER_REF
from harness.simulation.subjects.topics import NAMES
from sluice.api.objects import Key

_NAMESPACE = "billing"
_USERS = ("app", "shipping", "reports", "viewer")


def _write_acl(resource, name, operation):
    pattern = "Prefixed" if name != "*" and name.endswith("*") else "Literal"
    return {"resource": resource, "name": name.rstrip("*") or "*", "pattern": pattern, "operations": [operation]}


class Colleagues(Subject):
    name = "colleagues"

    def prepare(self):
        self._users = set()

    @action(
        3,
        user=_USERS,
        topics=("orders", "cust*", "*", "other"),
        groups=("of-orders", "of-c*", "*", "other"),
        operation=("Read", "Describe", "Write"),
    )
    def grant(self, user, topics, groups, operation):
        """Create a User, or change its permissions."""
        acls = [_write_acl("Topic", topics, operation), _write_acl("Group", groups, "Describe")]
        spec = {"clusterRef": CLUSTER_REF, "authentication": "SCRAM-SHA-512", "acls": acls}
        self.simulation.apply("User", _NAMESPACE, user, spec)
        self._users.add(user)

    @action(3, when=lambda colleagues: colleagues._users)
    def list_everything(self):
        simulation, kafka = self.simulation, self.simulation.kafka
        keys = [Key("User", _NAMESPACE, user) for user in self._users]
        if not simulation.person.is_calm() or not all(map(simulation.is_ready, keys)):
            return
        results = [simulation.command(kind, "list", "-n", _NAMESPACE, "-o", "json") for kind in ("topic", "group")]
        if not simulation.person.is_calm():
            return
        said = "".join(result.output for result in results)
        topics, groups = (
            {row["name"]: row for row in json.loads(result.stdout)[kind]}
            for result, kind in zip(results, ("topics", "groups"), strict=True)
        )
        for user, name in product(self._users, NAMES):
            if not kafka.allows(user, "Describe", "Topic", name):
                continue
            if topics.get(name, {}).get("offsets") is None:
                simulation.violate("a list has each topic that one of the person's Users may describe", said)
            group = kafka.groups.get(f"of-{name}")
            has_offsets = group and group.offsets and kafka.allows(user, "Describe", "Group", f"of-{name}")
            if has_offsets and name not in [one["topic"] for one in groups.get(f"of-{name}", {}).get("topics", ())]:
                simulation.violate("a list has each group that one of the person's Users may describe", said)
        if "AUTHORIZATION_FAILED" in said:
            simulation.violate("notes on rights have no error codes", said)
