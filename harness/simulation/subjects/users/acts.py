"""What teams, the cluster's owner and other controllers do to Users."""

from harness.simulation.subject import action
from harness.simulation.subjects.cluster import ALL_NAMES, CLUSTER, CLUSTER_REF, NAMESPACES
from harness.simulation.subjects.users.credentials import encode_values
from harness.simulation.subjects.users.promises import REVOKE, USERS, AccessPromises, to_secret_key
from sluice.api.objects import Key

_ADMINISTRATOR = "CN=admin,O=Example"
"""It logs in with a certificate and is a super user, so Kafka has no password, ACL or quota of it."""
_MOST_LOGINS = 5
"""New logins that a Secret may cost which somebody keeps putting back."""
_POLICIES = {"on request": None, "monthly": {"passwordLifetime": "30d", "maxOverlap": "14d"}}
_MISTAKES = {
    "a listener that doesn't exist": {"listener": "renamed"},
    "a schedule from a web page": {
        "restartOnRotation": ["Deployment/app"],
        "restartWindows": [{"schedule": "0\u00a00 2 * * 6", "durationMinutes": 60}],
    },
}


def _has_user(users, team, **_):
    return users.simulation.get(USERS[team]) is not None


def _has_secret(users, team, **_):
    return users.find_present(USERS[team]) is not None


class Users(AccessPromises):
    """Each namespace has a team with one User. Every other external cluster begins without ``spec.keys``."""

    name = "users"

    def __init__(self, simulation):
        super().__init__(simulation)
        self._count = 0
        self._may_get_principals = set()

    def prepare(self):
        super().prepare()
        simulation = self.simulation
        simulation.kafka.super_users.add(f"User:{_ADMINISTRATOR}")
        self.foreign.add(_ADMINISTRATOR)
        if self.is_external and simulation.seed // 2 % 2:
            simulation.cluster.spec["keys"] = {}
        if self.is_external and simulation.seed // 4 % 2:  # as with ZooKeeper
            simulation.kafka.unsupported.add("DescribeQuorum")
            simulation.kafka.encodes_listed_users = True

    def begin(self):
        for team, user in USERS.items():
            has_certificate = team == "billing" and not self.is_external
            spec = {"clusterRef": CLUSTER_REF, "authentication": "TLS" if has_certificate else "SCRAM-SHA-512"}
            self.simulation.apply(*user, spec | {"acls": _write_acls("*"), "quotas": {"consumerByteRate": 1_000_000}})
        self.simulation.wait(4)
        for user in USERS.values():
            self.simulation.expect_ready(user)
            self.start_client(user)

    def check(self):
        super().check()
        if not self.is_external or "keys" in self.cluster_spec:
            self._may_get_principals.update(USERS.values())
        for one in self.issued:
            if one.login != one.user.name and one.user not in self._may_get_principals:
                self.simulation.violate("without keys, only a revocation changes a User's principal", one.login)

    # The cluster's owner

    @action(3, always=True, policy=_POLICIES)
    def set_keys(self, policy):
        self._edit_cluster({"keys": {"users": _POLICIES[policy]} if _POLICIES[policy] else {}})

    @action(1.5, allowed=("shop", "billing", "shop billing", "shop billing"), tenants=(True, False))
    def allow(self, allowed, tenants):
        listed = [{"namespace": team, "prefixes": [f"{team}."]} for team in NAMESPACES] if tenants else [ALL_NAMES]
        self._edit_cluster({"allowedNamespaces": allowed.split(), "tenants": listed})

    def _edit_cluster(self, changes):
        simulation = self.simulation
        simulation.edit(CLUSTER, changes)
        for team in set(NAMESPACES) - set(self.cluster_spec["allowedNamespaces"]):
            self.upset(USERS[team])

    @action(3, when=lambda users: users.simulation.faults.is_calm())
    def review_access(self):
        """Give the operator its time, and check what has to hold then."""
        self.simulation.operator.writes_left = None
        self.simulation.skip(900, looks=1)
        self.simulation.wait(10)
        self.check_calm()

    # Teams

    @action(1, team=NAMESPACES, topics=("*", "own"), when=_has_user)
    def change_permissions(self, team, topics):
        self.simulation.edit(USERS[team], {"acls": _write_acls("*" if topics == "*" else f"{team}.orders")})

    @action(1.5, team=NAMESPACES, mistake=_MISTAKES, when=_has_user)
    def make_mistake(self, team, mistake):
        """The webhook would refuse a listener, so that mistake is made while it doesn't answer."""
        kubernetes, webhooks = self.simulation.kubernetes, self.simulation.kubernetes.webhooks
        kubernetes.webhooks = None if "listener" in _MISTAKES[mistake] else webhooks
        self.simulation.edit(USERS[team], _MISTAKES[mistake])
        if self.simulation.operator.alive:
            kubernetes.webhooks = kubernetes.webhooks or webhooks

    @action(1.5, team=NAMESPACES, when=_has_user)
    def correct_mistakes(self, team):
        self.simulation.edit(USERS[team], {field: None for mistake in _MISTAKES.values() for field in mistake})

    @action(2, team=NAMESPACES, when=_has_secret)
    def add_client(self, team):
        self.start_client(USERS[team])

    @action(1, team=NAMESPACES, when=_has_secret)
    def restart_clients(self, team):
        self.clients = [one for one in self.clients if one.credentials.user != USERS[team]]
        self.start_client(USERS[team])

    @action(2, team=NAMESPACES, when=_has_user)
    def rotate(self, team):
        self.simulation.command("rotate", "user", USERS[team].name, "-n", team, "--timeout", "5")

    @action(4, always=True, team=NAMESPACES, when=_has_user)
    def revoke(self, team):
        simulation, user = self.simulation, USERS[team]
        self._count += 1
        self._may_get_principals.add(user)
        value, ending = f"{self._count} leaked", self.list_issued(user)
        self.upset(user)
        self.requests[value] = ending
        simulation.annotate(user, {REVOKE: value})

    @action(0.5, team=NAMESPACES)
    def limit_administrator(self, team):
        spec = {"clusterRef": CLUSTER_REF, "authentication": "External", "userName": _ADMINISTRATOR}
        self.simulation.apply(*Key("User", team, "admin"), spec | {"quotas": {"consumerByteRate": 1}})

    @action(1.5, team=NAMESPACES, when=lambda users, team: users.is_external and users.simulation.get(USERS[team]))
    def delete_user(self, team):
        simulation, user = self.simulation, USERS[team]
        present, operator, since = self.find_present(user), simulation.operator, simulation.now
        is_known = present and simulation.get_status(user).get("origin") == "Created" and user not in self._upset
        simulation.delete(user)
        simulation.wait(2)
        if is_known and operator.alive and not simulation.get(user):
            is_told = any(one.reason == "PrincipalKept" for one in simulation.find_notices(user, since))
            if simulation.kafka.accepts(present.login, present.password) and not is_told:
                simulation.violate("a deleted User's password ends, or an Event says that it stays", present.login)

    # Other controllers and scripts

    @action(0.7, team=NAMESPACES, when=_has_secret)
    def delete_secret(self, team):
        self.simulation.delete(to_secret_key(USERS[team]))

    @action(1.5, team=NAMESPACES, when=_has_secret)
    def sync_password(self, team):
        """A vault has the first password, and merges it into the Secret."""
        user = USERS[team]
        if password := self.list_issued(user)[0].password:
            self.upset(user)
            patch = {"data": encode_values({"password": password})}
            self.simulation.kubectl("patch", *to_secret_key(user), patch, manager="external-secrets")

    @action(1.2, team=NAMESPACES, times=(1, 1, 8), when=_has_secret)
    def put_secret_back(self, team, times):
        """Git has the first Secret, and a tool heals every change."""
        simulation, user = self.simulation, USERS[team]
        first, before = self.list_issued(user)[0].secret, len(self.list_issued(user))
        self.upset(user)
        for _ in range(times):
            patch = {"data": first["data"], "metadata": {"annotations": first["metadata"].get("annotations", {})}}
            simulation.kubectl("patch", *to_secret_key(user), patch, manager="argocd")
            simulation.wait(2)
        if (count := len({one.login for one in self.list_issued(user)[before:]})) > _MOST_LOGINS:
            simulation.violate("rotation ends", f"{user} got {count} new logins that nobody asked for")

    def _is_free(self, team, **_):
        kafka, user = self.simulation.kafka, USERS[team]
        status = self.simulation.get_status(user)
        named = [one["name"] for one in (status.get("login", {"name": user.name}), *status.get("formerLogins", ()))]
        has_acls = any(acl.principal == f"User:{user.name}" for acl in kafka.acls)
        is_taken = user.name in named or user.name in kafka.credentials or has_acls
        return self.is_external and not is_taken and self.simulation.is_ready(user) and self.simulation.faults.is_calm()

    @action(3, team=NAMESPACES, by=("the first script", "another team"), when=_is_free)
    def create_scram_user(self, team, by):
        """The User has a login of another name, so its own looks free in Kafka."""
        kafka, user = self.simulation.kafka, USERS[team]
        self.check()
        self.foreign.add(user.name)
        kafka.set_password(user.name, self.list_issued(user)[0].password if by == "the first script" else "theirs")
        if by == "another team":
            kafka.add_acl(user.name, "Read", "Topic", "theirs")


def _write_acls(topic):
    return [{"resource": "Topic", "name": topic, "operations": ["Read"]}]
