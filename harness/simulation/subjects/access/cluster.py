"""A cluster of one node with listeners of every kind, and the steps that all acts on its Users share."""

import json
from itertools import count
from unittest.mock import patch

from harness.simulation.kubernetes.values import merge_patch
from harness.simulation.subjects.cluster import CLUSTER, CLUSTER_REF
from harness.simulation.subjects.own_cluster import OwnCluster
from harness.simulation.subjects.users.credentials import Credentials
from sluice.api.objects import Key
from sluice.engine.cluster import token_keys

SCRAM = "SCRAM-SHA-512"
PORTS = {"tls": 9093, "scram": 9094, "partners": 9095, "pods": 9096, "company": 9097}
DEATHS = (None, None, *range(1, 9))
"""After how many of its writes in each step the operator dies."""
HOUR, DAY = 3600, 86_400
SOME_RIGHT = [{"resource": "Topic", "name": "orders", "operations": ["Read"]}]
_OIDC = {"issuer": "https://login.example", "audience": "kafka"}


async def _read_issuer_keys(_, _namespace, oidc):
    keys = json.dumps({"keys": [{"kty": "RSA", "kid": "first", "n": "AQAB", "e": "AQAB"}]})
    return token_keys.IssuerKeys(oidc.issuer if oidc else "https://kubernetes.default.svc", keys)


class AccessCluster(OwnCluster):
    """``death`` is that of the present act. The maintenance window is open on Saturdays from 02:00 to 04:00 UTC."""

    delete_pod = keep_pod_from_starting = delete_advised_pods = None

    def prepare(self):
        super().prepare()
        self.death, self._numbers = None, count(1)
        self.size = self.spec["nodePools"][0]["replicas"] = 1
        self.spec["maintenanceWindows"] = [{"schedule": "0 2 * * 6", "durationMinutes": 120}]
        self.spec["listeners"] += [
            {"name": "partners", "port": PORTS["partners"], "authentication": SCRAM},
            {"name": "pods", "port": PORTS["pods"], "authentication": "ServiceAccount"},
            {"name": "company", "port": PORTS["company"], "authentication": "OIDC", "oidc": _OIDC},
        ]
        self.simulation.keep(patch.object(token_keys.TokenKeys, "_read_issuer_keys", _read_issuer_keys))

    def settle(self):
        """Let the operator do all that it can do now, though it dies once."""
        simulation = self.simulation
        operator = simulation.operator
        operator.writes_left = self.death
        simulation.wait(3)
        operator.writes_left = None
        if not operator.alive:
            simulation.wait(9)

    def skip_to(self, time):
        self.simulation.skip(time - self.simulation.now, looks=1)

    def name_user(self, namespace="shop", prefix=""):
        return Key("User", namespace, f"{prefix}app-{next(self._numbers)}")

    def apply_user(self, key, **fields):
        """Returns whether the API server accepts the User."""
        spec = merge_patch({"clusterRef": CLUSTER_REF, "authentication": SCRAM, "acls": SOME_RIGHT}, fields)
        is_accepted = self.simulation.apply(*key, spec)
        self.settle()
        return bool(is_accepted)

    def create_user(self, namespace="shop", **fields):
        key = self.name_user(namespace)
        self.apply_user(key, **fields)
        self.simulation.expect_ready(key)
        return key

    def read_credentials(self, key, secret=None):
        """The credentials that a client gets if it starts now, or None."""
        body = self.simulation.get(Key("Secret", key.namespace, secret or f"{key.name}-kafka"))
        return Credentials.read(key, None, body)

    def require(self, key, holds, promise, details=""):
        if not holds:
            self.simulation.violate(promise, f"{key}: {details} ({self.simulation.get_condition(key)})")

    def clean_up(self, key):
        """Delete the User and undo the changes of the cluster, so that later acts don't pay for them."""
        self.nodes.connected = list
        if self.simulation.get(key):
            self.simulation.delete(key)
        self.simulation.apply(*CLUSTER, self.spec)
