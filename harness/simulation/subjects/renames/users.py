"""Renamed Users. Their clients keep the credentials that they started with, and their pods mount one Secret."""

from contextlib import contextmanager

from harness.simulation.subject import Subject, action
from harness.simulation.subjects.access.cluster import AccessCluster
from harness.simulation.subjects.cluster import CLUSTER, CLUSTER_REF
from harness.simulation.subjects.renames.tool import DEATHS, PACES
from harness.simulation.subjects.users.credentials import Credentials, encode_values
from sluice.api.objects import Key

SCRAM = "SCRAM-SHA-512"
_OPEN_USER = Key("User", CLUSTER.namespace, "anonymous")
_PERMISSIONS = {
    "acls": [{"resource": "Topic", "name": "orders", "operations": ["Read"]}],
    "quotas": {"consumerByteRate": 70_000},
}
_OWN_PASSWORD = {"passwordSecretRef": {"name": "chosen", "key": "password"}}
_OF_STRIMZI = {"strimzi.io/kind": "KafkaUser", "strimzi.io/cluster": "old"}
_KINDS = {
    "password": {"authentication": SCRAM},
    "own password": {"authentication": SCRAM, **_OWN_PASSWORD},
    "external": {"authentication": "External"},
    "certificate": {"authentication": "TLS"},
    "service account": {"authentication": "ServiceAccount", "serviceAccountName": "app"},
    "oidc": {"authentication": "OIDC", "subject": "app"},
}
_UNNOTICED = "a rename changes no ACL, password, quota or Secret"
_STILL_WORKS = "a client's credentials work after its User is renamed"
_STAYS_REVOKED = "what was revoked stays revoked"
_LOSES_ACCESS = "a deleted User loses its access"
_GOES = "the old object goes when its successor has taken over"


class ClusterWithOpenListener(AccessCluster):
    def prepare(self):
        super().prepare()
        plain = {"name": "plain", "port": 9092, "tls": False, "authentication": "None", "user": _OPEN_USER.name}
        self.spec["listeners"].append(plain)


class RenamedUsers(Subject):
    name = "users"

    def prepare(self):
        self.is_external = "external" in self.simulation.cluster.spec
        self._secret_versions = []
        self.simulation.kubernetes.watch(self._note_secret, {"Secret"})
        if self.is_external and self.simulation.seed % 2:
            self.simulation.cluster.spec["keys"] = {}

    def list_kinds(self):
        return list(_KINDS)[:3] if self.is_external else list(_KINDS)

    def list_rotated_kinds(self):
        if self.is_external and "keys" not in self.simulation.cluster.spec:
            return []
        return ["password"] if self.is_external else ["password", "certificate"]

    @action(3, always=True, kind=list_kinds, has_secret_name=(False, True), pace=PACES, death=DEATHS)
    def rename(self, kind, has_secret_name, pace, death):
        """The User is renamed twice, and then deleted."""
        tool = self.simulation.tool
        first = self._create(kind, has_secret_name=has_secret_name and kind != "external")
        credentials = self.read_credentials(first)
        with self.expect_no_change(first):
            second = tool.rename(first, pace, death)
            third = tool.rename(second, "one sync", None)
        self.simulation.expect_ready(third)
        tool.require(not self.simulation.get(first) and not self.simulation.get(second), _GOES, first)
        tool.require(credentials is None or self.works(credentials), _STILL_WORKS, third)

        tool.remove(third)
        has_permissions = self._may_read(f"User:{first.name}") or (credentials and self.works(credentials))
        tool.require(not has_permissions and self._read_secret(first) is None, _LOSES_ACCESS, third)

    @action(2, always=True, kind=list_rotated_kinds, interrupted=DEATHS, death=DEATHS)
    def rename_in_rotation(self, kind, interrupted, death):
        """``interrupted``: the writes of the rotation after which the operator dies, and misses the rename."""
        tool = self.simulation.tool
        old = self._create(kind)
        before = self.read_credentials(old)
        self._request(old, "sluice.dev/rotate", interrupted)
        between = self.read_credentials(old)
        new = tool.rename(old, "operator away", death)

        after = self.read_credentials(old)
        tool.require(after and after.login != before.login, "a rotation survives a rename", new)
        tool.require(all(map(self.works, (before, between, after))), _STILL_WORKS, new)
        tool.remove(new)

    @action(2, always=True, kind=list_rotated_kinds, interrupted=(0, *DEATHS), death=DEATHS)
    def rename_in_revocation(self, kind, interrupted, death):
        """The new manifest doesn't have the request, because the command has set it."""
        tool = self.simulation.tool
        old = self._create(kind)
        leaked = self.read_credentials(old)
        self._request(old, "sluice.dev/revoke", interrupted)
        new = tool.rename(old, "operator away", death)

        tool.require(not leaked.list_principals(self.simulation), _STAYS_REVOKED, new)
        present = self.read_credentials(old)
        tool.require(present and self.works(present), "the Secret of a ready User works", new)
        tool.remove(new)

    @action(1.5, always=True, stranger=("other namespace", "late", "can't read the password"), pace=PACES)
    def leave_name_to_stranger(self, stranger, pace):
        simulation = self.simulation
        tool = self.simulation.tool
        old = self._create("own password" if stranger == "can't read the password" else "password")
        credentials = self.read_credentials(old)
        if stranger == "other namespace":
            new = tool.rename(old, pace, None, namespace="billing")
        elif stranger == "late":
            tool.stop_operator()
            simulation.delete(old)
            simulation.wait(2)
            new = tool.rename(old, "operator away", None)
        else:
            new = tool.rename(old, pace, None, changes={"passwordSecretRef": None, "secretName": "mine"})

        tool.require(not credentials.list_principals(simulation), _LOSES_ACCESS, old)
        simulation.expect_ready(new)
        tool.remove(new)

    @action(1.5, always=True, owner=("a User", "Strimzi", "somebody else"), waited=(5, 400))
    def wait_for_secret_name(self, owner, waited):
        """The new User is another principal, whose pods are to mount a Secret of the same name."""
        simulation = self.simulation
        tool = self.simulation.tool
        old = self._create("password") if owner == "a User" else Key("User", "shop", tool.choose_name())
        secret = Key("Secret", old.namespace, f"{old.name}-kafka")
        if owner != "a User":
            labels = _OF_STRIMZI if owner == "Strimzi" else {}
            metadata = {"namespace": secret.namespace, "name": secret.name, "labels": labels}
            simulation.kubernetes.put({"kind": "Secret", "metadata": metadata, "data": encode_values({"a": "b"})})
        before = simulation.get(secret)
        new = old._replace(name=f"after-{old.name}")
        simulation.apply(
            *new, {"clusterRef": CLUSTER_REF, "secretName": secret.name, **_KINDS["password"], **_PERMISSIONS}
        )
        simulation.wait(waited)
        tool.require(simulation.get(secret) == before, "a User changes only its own Secret", new)

        simulation.delete(old if owner == "a User" else secret)
        simulation.wait(10)
        credentials = Credentials.read(new, None, simulation.get(secret))
        tool.require(
            credentials and self.works(credentials), "a User gets a Secret's name seconds after it is free", new
        )
        tool.remove(new)

    @action(1.5, always=True, when=lambda users, **_: not users.is_external, is_early=(True, False), death=DEATHS)
    def rename_user_of_listener(self, is_early, death):
        """``is_early``: the listener gets the new name before the old User is deleted, and otherwise afterwards."""
        simulation = self.simulation
        tool = self.simulation.tool
        old = _OPEN_USER._replace(name=tool.choose_name())
        self._point_listener(old)
        tool.create(old, authentication="None", **_PERMISSIONS)
        client = simulation.cluster.nodes.connect_anonymously("plain")
        with self.expect_no_change(old):
            new = tool.rename(old, "two commits", death, between=self._point_listener if is_early else lambda _: None)
            self._point_listener(new)
            tool.settle()
        tool.require(client.may("Read", "Topic", "orders"), _STILL_WORKS, new)
        tool.require(simulation.get(old) is None, _GOES, old)

        tool.remove(new)
        tool.require(not client.may("Read", "Topic", "orders"), _LOSES_ACCESS, new)

    @action(1, always=True, when=lambda users, **_: not users.is_external, pace=PACES, death=DEATHS)
    def rename_user_of_listener_twice(self, pace, death):
        """The listener keeps the first name until the end, so the first User remains."""
        simulation = self.simulation
        tool = self.simulation.tool
        first = _OPEN_USER._replace(name=tool.choose_name())
        self._point_listener(first)
        tool.create(first, authentication="None", **_PERMISSIONS)
        client = simulation.cluster.nodes.connect_anonymously("plain")
        with self.expect_no_change(first):
            second = tool.rename(first, "two commits", None)
            third = tool.rename(second, pace, death)
            self._point_listener(third)
            tool.settle()
        tool.require(client.may("Read", "Topic", "orders"), _STILL_WORKS, third)
        tool.require(not simulation.get(first) and not simulation.get(second), _GOES, first)
        tool.remove(third)

    def _point_listener(self, user):
        listeners = self.simulation.cluster.spec["listeners"]
        self.simulation.edit(CLUSTER, {"listeners": [*listeners[:-1], listeners[-1] | {"user": user.name}]})

    def _create(self, kind, *, has_secret_name=False):
        tool = self.simulation.tool
        namespace = CLUSTER.namespace if kind in ("external", "oidc") else "shop"
        key = Key("User", namespace, tool.choose_name())
        if kind == "own password":
            chosen = {"metadata": {"namespace": namespace, "name": "chosen"}}
            data = encode_values({"password": f"the-password-of-{key.name}"})
            self.simulation.kubernetes.put({"kind": "Secret", "data": data, **chosen})
        secret_name = f"{key.name}-kafka" if has_secret_name else None
        tool.create(key, secretName=secret_name, **_KINDS[kind], **_PERMISSIONS)
        return key

    def _request(self, user, annotation, interrupted):
        """The operator dies after so many writes. With 0 it dies immediately, and with None it finishes."""
        simulation = self.simulation
        simulation.operator_stays_away = True
        is_accepted = simulation.annotate(user, {annotation: "first a test"})
        simulation.tool.require(is_accepted, "a valid change is accepted", user)
        simulation.operator.writes_left = interrupted
        if interrupted == 0:
            simulation.operator.kill()
        simulation.wait(3)

    def _read_secret(self, first):
        """The Secret that the pods of a User's clients have mounted from the start."""
        return self.simulation.get(Key("Secret", first.namespace, f"{first.name}-kafka"))

    def read_credentials(self, first):
        return Credentials.read(first, None, self._read_secret(first))

    def works(self, credentials):
        principal = credentials.find_principal(self.simulation)
        return principal is not None and self._may_read(principal)

    def _may_read(self, principal):
        return self.simulation.kafka.allows(principal, "Read", "Topic", "orders")

    def _note_secret(self, change, body):
        self._secret_versions.append((body["metadata"]["name"], None if change == "DELETED" else body.get("data")))

    @contextmanager
    def expect_no_change(self, first):
        """Check every write in between, so that no gap is too short to be seen."""
        simulation = self.simulation
        start = len(simulation.kafka.journal)
        data = (self._read_secret(first) or {}).get("data")
        self._secret_versions.clear()
        yield
        changes = [one for one in simulation.kafka.journal[start:] if one.kind in ("acl", "password", "quota")]
        own_changes = [(one.kind, one.subject) for one in changes if first.name in str(one)]
        simulation.tool.require(not own_changes, _UNNOTICED, first, own_changes)
        versions = [version for name, version in self._secret_versions if name == f"{first.name}-kafka"]
        simulation.tool.require(all(version == data for version in versions), _UNNOTICED, first, "its Secret")
