"""A world for the reconciler of Users."""

import hashlib
from unittest.mock import patch

from sluice.engine.user.reconciler import UserReconciler
from tests.unit.engine.world import CLUSTER, World
from tests.unit.patches import UNTIL_TEST_ENDS

_PBKDF2 = hashlib.pbkdf2_hmac


def _salt_cheaply(digest, password, salt, iterations):
    """Thousands of iterations for each password would be most of these tests' time."""
    return _PBKDF2(digest, password, b"%b %d" % (salt, iterations), 1)


class UsersWorld(World):
    """``asked["logins"]`` counts the clients that were made with a password."""

    def __init__(self, allowed=("ns",)):
        super().__init__(UserReconciler, allowed=allowed)
        UNTIL_TEST_ENDS.enter_context(patch.object(hashlib, "pbkdf2_hmac", _salt_cheaply))

    def make_admin(self, settings):
        if settings.password:
            self.asked["logins"] += 1
        return super().make_admin(settings)

    def lead_elsewhere(self, *, day=10):
        """Have the MessagingCluster be one that was created on that day, with the address of another Kafka."""
        self.kafka = self.add_kafka("b:1", cluster_id="another")
        spec = self.get(CLUSTER)["spec"] | {"external": {"bootstrapServers": ["b:1"]}}
        self.put("MessagingCluster", CLUSTER.name, spec, namespace=CLUSTER.namespace, day=day)

    def find_mechanisms(self, user):
        """The mechanisms for which Kafka has a password of a user."""
        return set(self.kafka.credentials.get(user, ()))

    def set_password(self, user, password, iterations=8192):
        """Set a password as somebody else does."""
        self.kafka.set_password(user, password, iterations=iterations)
