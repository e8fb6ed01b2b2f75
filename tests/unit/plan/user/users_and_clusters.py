"""The User ``billing``, its cluster, and the state of its principal, for the tests of decisions."""

from dataclasses import replace
from datetime import UTC, datetime

from sluice.api.base import Condition
from sluice.api.keys import FormerLogin, Login, NextLogin
from sluice.api.objects import parse
from sluice.api.user import UserStatus
from sluice.plan.kafka_types import AclBinding
from sluice.plan.user.acl_and_quota_changes import ObservedUser
from tests.unit.plan.stored_objects import body

NOW = datetime(2026, 11, 24, 12, tzinfo=UTC)
SCRAM = "SCRAM-SHA-512"
FIRST, SECOND, THIRD = "billing~00000001", "billing~00000002", "billing~00000003"


def make_user(spec=None, *, namespace="kafka", annotations=None, **status):
    full = {"clusterRef": {"name": "demo", "namespace": "kafka"}, "authentication": SCRAM, **(spec or {})}
    user = parse(body("User", "billing", full, namespace=namespace))
    return replace(user, annotations=annotations or {}, status=UserStatus(**status))


def make_own_cluster(status=None, **spec):
    pool = {"name": "n", "roles": ["broker", "controller"], "replicas": 3, "storage": {"size": "1Gi"}}
    return parse(
        body("MessagingCluster", "demo", {"nodePools": [pool], **spec}, namespace="kafka", status=status or {})
    )


def make_external_cluster(**spec):
    return parse(
        body("MessagingCluster", "demo", {"external": {"bootstrapServers": ["a:1"]}, **spec}, namespace="kafka")
    )


def make_ready(status="True", reason="Ready", generation=1):
    """The conditions of a status."""
    fields = {"type": "Ready", "status": status, "reason": reason, "message": "", "observedGeneration": generation}
    return [Condition.model_validate(fields | {"lastTransitionTime": "2026-11-02T00:00:00Z"})]


def name_logins(current=None, *previous, following=None):
    """The fields of a status that list logins."""
    return {
        "login": current and Login(name=current, since=NOW),
        "former_logins": [FormerLogin(name=name, replaced_at=NOW) for name in previous],
        "next_login": following and NextLogin(name=following, cause="Rotation"),
    }


def make_acl(name="bills", operation="Read", *, resource="Topic", pattern="Literal", permission="Allow"):
    return AclBinding(resource, name, pattern, "User:billing", "*", operation, permission)


def observe(*acls, iterations=None, **more):
    """A principal with these ACLs, and with a password if there are ``iterations``."""
    usual = {"acls": frozenset(acls), "scram": {SCRAM: iterations} if iterations else {}, "quotas": {}}
    return ObservedUser(**usual | more)
