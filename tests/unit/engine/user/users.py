"""A User on an external cluster, or on brokers in memory that understand logins as the image's do."""

from collections.abc import Mapping
from dataclasses import dataclass, field
from datetime import UTC, datetime, timedelta
from functools import partial
from typing import Any

from harness.simulated_engine.world import CLUSTER, KilledError, World
from harness.simulation.kafka import Acl
from harness.simulation.kubernetes.values import omit
from sluice.api.objects import Key
from sluice.engine.user.reconciler import UserReconciler
from sluice.kube.pki import make_authority
from sluice.manifests.metadata import decode_secret

SCRAM = "SCRAM-SHA-512"
START = datetime(2026, 3, 2, 12, tzinfo=UTC)  # a Monday
USER_KEY, SECRET_KEY = Key("User", "ns", "billing"), Key("Secret", "ns", "billing-kafka")
ACLS = [
    {"resource": "Topic", "name": "bills", "operations": ["Write"]},
    {"resource": "Group", "name": "bill", "pattern": "Prefixed", "operations": ["Read"]},
]
SPEC = {"acls": ACLS, "quotas": {"producerByteRate": 1000}}
Secret = dict[str, str]


@dataclass
class BillingUser:
    """The annotations of the User's manifest, and what brokers have seen of its logins.

    Attributes:
        started: when the brokers started.
        used: when broker 0 has last seen each login.
        connected: addresses of open connections, by login and broker.
        mute: brokers that don't answer about the use of logins.
    """

    annotations: dict[str, str] = field(default_factory=dict)
    started: datetime = START - timedelta(days=1000)
    used: dict[str, datetime] = field(default_factory=dict)
    connected: dict[tuple[str, int], list[str]] = field(default_factory=dict)
    mute: set[int] = field(default_factory=set)


def make_login_world() -> World:
    """A cluster that Sluice runs, before it has keys. ``world.billing`` is about a User in another namespace."""
    world = World(UserReconciler)
    world.now, world.billing = START, BillingUser()
    world.network.add("kafka:1", world.kafka)
    world.kafka.answer = partial(_answer_as_image, world, world.kafka.answer)
    authority = make_authority("clients", START)
    for name in ("demo-ca-cert", "demo-clients-issuer"):
        world.put_secret("kafka", name, {"ca.crt": authority.cert_pem, "ca.key": authority.key_pem})
    put_own_cluster(world, logins=False)
    return world


def make_external_world() -> World:
    """The same with an external cluster."""
    world = make_login_world()
    put_external_cluster(world, keys=None)
    return world


def _answer_as_image(world: World, answer: Any, request: Any, version: int, principal: str, node: int) -> Any:
    """The image's authorizer answers a question about ``LoginUse:`` with the use of a user's logins."""
    asked = getattr(request, "principal_filter", None) or ""
    if not asked.startswith("LoginUse:"):
        return answer(request, version, principal, node)
    if node in world.billing.mute:
        raise ConnectionResetError
    uses = []
    for login in _find_listed(world, asked.partition(":")[2]):
        used = world.billing.used.get(login) if node == 0 else None
        idle = (world.now - (used or world.billing.started)) // timedelta(milliseconds=1)
        hosts = [f"0 {client}" for client in world.billing.connected.get((login, node), ())]
        hosts = hosts or [f"{idle} 10.0.0.7" if used else str(idle)]
        uses += [Acl("User", login, "Literal", asked, host, "Describe", "Allow") for host in hosts]
    stored, world.kafka.acls = world.kafka.acls, uses
    try:
        return answer(request, version, principal, node)
    finally:
        world.kafka.acls = stored


def list_valid_logins(world: World, user: str) -> set[str]:
    """Valid logins, without the record of a revocation."""
    return _find_listed(world, user) - {f"{user}~revoked"}


def _find_listed(world: World, user: str) -> set[str]:
    return {acl.name for acl in world.kafka.acls if acl.principal == f"Login:{user}"}


def lets_in(world: World, secret: Secret, user: str = "billing") -> bool:
    """Whether the credentials of a Secret have the user's ACLs."""
    login = secret["username"]
    if "password" in secret and not world.kafka.accepts(login, secret["password"]):
        return False
    permissions = any(acl.principal == f"User:{user}" for acl in world.kafka.acls)
    return permissions and login in (_find_listed(world, user) or {user})


def put_own_cluster(world: World, *, logins: bool = True, **spec: Any) -> None:
    """The MessagingCluster, and whether its nodes understand logins."""
    pool = {"name": "n", "roles": ["broker", "controller"], "replicas": 3, "storage": {"size": "1Gi"}}
    listeners = [{"name": "tls", "port": 9093}, {"name": "scram", "port": 9094, "authentication": SCRAM}]
    full = {"nodePools": [pool], "listeners": listeners, "allowedNamespaces": ["ns"], **spec}
    world.put("MessagingCluster", CLUSTER.name, full, namespace=CLUSTER.namespace)
    addresses = [{"name": name, "bootstrapServers": "kafka:1"} for name in ("tls", "scram")]
    world.merge(CLUSTER, {"status": {"clusterId": "cluster", "listeners": addresses, "logins": logins or None}})
    world.start_nodes()


async def apply_user(world: World, authentication: str = SCRAM, **spec: Any) -> Secret:
    """Create or change the User; its Secret afterwards."""
    put_user(world, authentication, **spec)
    return await reconcile_user(world)


def put_user(world: World, authentication: str = SCRAM, **spec: Any) -> None:
    acls = [{"resource": "Topic", "name": "bills", "operations": ["Write"]}]
    put_user_spec(world, {"authentication": authentication, "acls": acls, **spec})


def put_user_spec(world: World, spec: dict[str, Any]) -> None:
    world.put("User", "billing", spec, annotations=world.billing.annotations)


def annotate_user(world: World, what: str, value: str = "1") -> None:
    world.billing.annotations = {**world.billing.annotations, f"sluice.dev/{what}": value}
    put_user_spec(world, world.get(USER_KEY)["spec"])


async def reconcile_user(world: World, **later: float) -> Secret:
    """Reconcile so much later; the Secret afterwards."""
    world.now += timedelta(**later)
    await world.settle(USER_KEY)
    return read_secret(world)


def read_secret(world: World) -> Secret:
    return decode_secret(world.kubernetes.peek(*SECRET_KEY))


def back_up_secret(world: World) -> dict[str, Any]:
    """The Secret as backup tools restore it."""
    secret = world.get(SECRET_KEY)
    return {**secret, "metadata": omit(secret["metadata"], "uid", "ownerReferences", "managedFields")}


def list_previous_logins(world: World) -> list[dict[str, Any]]:
    return list(world.status(USER_KEY).get("formerLogins", ()))


async def die_and_go_on(world: World, lives: int) -> None:
    """Reconcile the User, be killed after so many writes, and have another operator reconcile it."""
    world.lives = lives
    try:
        await world.reconcile(USER_KEY)
    except KilledError:
        world.lives = None
        world.restart()
        await reconcile_user(world)


# External clusters


def join_group(world: World, group: str, address: str) -> None:
    world.kafka.client_host = address
    world.kafka.join(group, "bills", client_id="app")


def put_external_cluster(world: World, external: Mapping[str, Any] | None = None, **spec: Any) -> None:
    full = {"external": {"bootstrapServers": ["a:1"], **(external or {})}, "allowedNamespaces": ["ns"], "keys": {}}
    given = {name: value for name, value in (full | spec).items() if value is not None}
    world.put("MessagingCluster", CLUSTER.name, given, namespace=CLUSTER.namespace)


async def apply_before_keys(world: World, **spec: Any) -> Secret:
    """The Secret of a User that is older than the cluster's ``keys``."""
    first = await apply_user(world, **SPEC, **spec)
    put_external_cluster(world)
    assert await reconcile_user(world) == first
    return first


async def annotate_and_reconcile(world: World, what: str = "rotate", value: str = "1", **later: float) -> Secret:
    annotate_user(world, what, value)
    return await reconcile_user(world, **later)


def list_acl_names(world: World, login: str) -> set[str]:
    return {acl.name for acl in world.acls if acl.principal == f"User:{login}"}


def has_all_access(world: World, secret: Secret) -> bool:
    login, kafka = secret["username"], world.kafka
    known = kafka.accepts(login, secret["password"])
    return (
        known
        and list_acl_names(world, login) == {"bills", "bill"}
        and kafka.quotas[login]["producer_byte_rate"] == 1000
    )


def list_known_names(world: World) -> set[str]:
    """Names of which Kafka has anything, apart from the lasting record of a revocation."""
    quotas = {entity if isinstance(entity, str) else dict(entity)["user"] for entity in world.kafka.quotas}
    having = quotas | world.kafka.credentials.keys()
    principals = {acl.principal for acl in world.acls if not acl.principal.startswith("LastRevocation:")}
    return having | {principal.removeprefix("User:") for principal in principals}


def lead_elsewhere(world: World, *, day=10):
    """Have the MessagingCluster be one that was created on that day, with the address of another Kafka."""
    world.kafka = world.add_kafka("b:1", cluster_id="another")
    spec = world.get(CLUSTER)["spec"] | {"external": {"bootstrapServers": ["b:1"]}}
    world.put("MessagingCluster", CLUSTER.name, spec, namespace=CLUSTER.namespace, day=day)


def find_mechanisms(world: World, user):
    """The mechanisms for which Kafka has a password of a user."""
    return set(world.kafka.credentials.get(user, ()))


def set_password(world: World, user, password, iterations=8192):
    """Set a password as somebody else does."""
    world.kafka.set_password(user, password, iterations=iterations)
