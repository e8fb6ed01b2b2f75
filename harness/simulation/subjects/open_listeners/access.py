"""The Users of open listeners, and the checks of what a client without a login may do."""

import math
from typing import NamedTuple

from harness.simulation.subject import Subject, action
from harness.simulation.subjects.cluster import CLUSTER, CLUSTER_REF
from harness.simulation.subjects.faults import REPORT_SECONDS
from harness.simulation.subjects.gitops import PAUSED
from harness.simulation.subjects.open_listeners.cluster import OPEN_USERS, PORTS, SCRAM, is_open
from harness.simulation.subjects.users.credentials import Credentials
from harness.simulation.subjects.users.promises import to_secret_key
from sluice.api.objects import Key

_PROBES = (("Read", "orders"), ("Write", "orders"), ("Read", "payments"))
_EVERYTHING = {"resource": "Topic", "name": "*", "operations": ["All"]}
_PERMISSIONS = {
    "one topic": ([{"resource": "Topic", "name": "orders", "operations": ["Read"]}], _PROBES[:1]),
    "all topics": ([_EVERYTHING], _PROBES),
    "all but one": ([_EVERYTHING, _EVERYTHING | {"name": "payments", "permission": "Deny"}], _PROBES[:2]),
}
"""A User's ACLs, and the probes that they allow."""
_PUBLIC_TOPIC = "news"
_RACE_SECONDS = 1
"""A request to Kafka may still be under way when a spec changes."""
_REFUSED_RETRY_SECONDS = 300
_ONLY_AS_NAMED = "an anonymous client gets in only as the User that its listener names"


class Grant(NamedTuple):
    """The access that the specs give to the clients of a listener."""

    listener: str
    user_name: str
    probes: tuple


def to_user_key(name):
    return Key("User", CLUSTER.namespace, name)


def _read_user_name(body):
    return body["spec"].get("userName", body["metadata"]["name"])


def _read_probes(body):
    def shorten(acls):
        return [(acl["name"], acl.get("permission", "Allow")) for acl in acls]

    return next(probes for acls, probes in _PERMISSIONS.values() if shorten(acls) == shorten(body["spec"]["acls"]))


def _has_user(access, name, **_):
    key = to_user_key(name)
    return access.simulation.get(key) is not None and key in access.simulation.manifests


def _is_anonymous(access, name):
    return _has_user(access, name) and access.simulation.get(to_user_key(name))["spec"]["authentication"] == "None"


class AnonymousAccess(Subject):
    """The subject ``gitops`` deletes and pauses the Users, and applies them again."""

    name = "access"

    def prepare(self):
        simulation = self.simulation
        self._granted_until, self._acting, self._wrong_since = {}, {}, {}
        self._credentials = {name: set() for name in OPEN_USERS}
        self._disturbed, self._last_seen = set(), {}
        self._able_since, self._operator = 0.0, None
        simulation.kubernetes.watch(self._note_write, {"User", CLUSTER.kind})
        simulation.kafka.after_change = self._note_change

    def begin(self):
        chance = self.simulation.cluster.chance
        for name in OPEN_USERS:
            if chance.random() < 0.7:
                self._apply_user(name, "None", chance.choice(list(_PERMISSIONS)))
        if chance.random() < 0.5:
            self.allow_everybody(then=0)

    # Acts

    @action(4, always=True, name=OPEN_USERS, authentication=("None",) * 4 + (SCRAM, "TLS"), permissions=_PERMISSIONS)
    def apply_user(self, name, authentication="None", permissions="one topic"):
        self._apply_user(name, authentication, permissions)

    @action(1.5, name=OPEN_USERS, permissions=_PERMISSIONS, when=_has_user)
    def rename_principal(self, name, permissions):
        """The field ``userName`` can't be changed, so the User is replaced."""
        simulation, key = self.simulation, to_user_key(name)
        has_other_name = "userName" in simulation.get(key)["spec"]
        simulation.delete(key)
        simulation.wait(2)
        if simulation.get(key) is None:
            del simulation.manifests[key]
            self._apply_user(name, "None", permissions, **({} if has_other_name else {"userName": f"{name}-2"}))

    @action(0.7, name=OPEN_USERS, when=_has_user)
    def remove_finalizer(self, name):
        """Somebody deletes the User by force, so its principal remains in Kafka."""
        self._disturbed.add(name)
        self.simulation.kubernetes.delete(*to_user_key(name), force=True)

    @action(1, name=OPEN_USERS)
    def apply_namesake(self, name):
        """A team has a User with the same name in its own namespace."""
        spec = {"clusterRef": CLUSTER_REF, "userName": f"shop-{name}", "acls": [_EVERYTHING]}
        self.simulation.apply("User", "shop", name, spec)

    @action(1)
    def allow_everybody(self):
        self.simulation.kafka.add_acl("*", "Read", "Topic", _PUBLIC_TOPIC)

    @action(0.7, name=OPEN_USERS, when=_is_anonymous)
    def revoke(self, name):
        simulation = self.simulation
        result = simulation.command(
            "revoke", "user", name, "-n", CLUSTER.namespace, "--reason", "a leak", answers="y\n"
        )
        listeners = [one["name"] for one in simulation.cluster.stored["listeners"] if one.get("user") == name]
        is_explained = all(listener in result.output for listener in listeners)
        is_changing = simulation.get(to_secret_key(to_user_key(name))) or not simulation.is_ready(to_user_key(name))
        if result.exit_code == 0 or not (is_explained or is_changing):
            simulation.violate("revoke refuses a User without credentials, and names its listeners", result.output)

    @action(6, always=True, when=lambda access: access._wrong_since and access._can_close())
    def await_closing(self):
        """Closing a listener must not wait for the end of other faults."""
        simulation, end = self.simulation, self.simulation.now + REPORT_SECONDS + 10
        while self._wrong_since and simulation.now < end:
            simulation.wait(5)

    def _apply_user(self, name, authentication, permissions, **fields):
        simulation, key = self.simulation, to_user_key(name)
        if present := simulation.get(key):
            fields |= {field: value for field, value in present["spec"].items() if field == "userName"}
        spec = {"clusterRef": CLUSTER_REF, "authentication": authentication, "acls": _PERMISSIONS[permissions][0]}
        simulation.apply(*key, spec | fields)

    def notice_restore(self, backup_time, with_statuses):
        """Kafka may have credentials that the restored User knows nothing of. Its owner then has to adopt them."""
        self._disturbed |= {name for name, time in self._last_seen.items() if time >= backup_time}
        self._note_grants()

    # Checks

    def _list_grants(self):
        simulation, grants = self.simulation, {}
        if not simulation.cluster.allows_open_listeners or simulation.get(CLUSTER) is None:
            return grants
        for listener in filter(is_open, simulation.cluster.stored["listeners"]):
            user = simulation.get(to_user_key(listener["user"]))
            if user and user["spec"]["authentication"] == "None" and "deletionTimestamp" not in user["metadata"]:
                grants[listener["name"]] = Grant(listener["name"], _read_user_name(user), _read_probes(user))
        return grants

    def _note_grants(self):
        grants = self._list_grants()
        for grant, until in self._granted_until.items():
            self._granted_until[grant] = min(until, self.simulation.now)
        self._granted_until |= dict.fromkeys(grants.values(), math.inf)
        return grants

    def _note_write(self, _, body):
        self._note_grants()

    def _note_change(self, change):
        """Judge a listener at the very request that opens it."""
        if change.kind != "acl":
            return
        for listener in PORTS:
            before, name = self._acting.get(listener), self.simulation.kafka.find_listener_user(listener)
            self._acting[listener] = name
            if name is not None and name != before:
                self._check_opening(listener, name)

    def _check_opening(self, listener, name):
        simulation, cluster = self.simulation, self.simulation.cluster
        self._note_grants()
        recent = [grant for grant, until in self._granted_until.items() if until > simulation.now - _RACE_SECONDS]
        grants = [grant for grant in recent if (grant.listener, grant.user_name) == (listener, name)]
        probes = self._probe(listener)
        if not grants:
            cluster.note_breach(_ONLY_AS_NAMED, f"listener {listener} opens as {name}")
        elif all(grant.probes != probes for grant in grants):
            cluster.note_breach("a listener opens only after its User's ACLs are complete", f"{name} may {probes}")
        if old := cluster.nodes.properties.keys() - cluster.nodes.with_new_classes:
            cluster.note_breach("a listener opens only when all nodes have the new classes", f"{listener}: {old}")

    def _probe(self, listener):
        kafka = self.simulation.kafka
        return tuple(one for one in _PROBES if kafka.allows_anonymously(listener, one[0], "Topic", one[1]))

    def _can_close(self):
        simulation, kafka = self.simulation, self.simulation.kafka
        is_answering = kafka.list_serving() and not kafka.unreachable and "DeleteAcls" not in kafka.refuses
        return simulation.operator.alive and bool(is_answering)

    def _list_wrongly_open(self, grants):
        """The served listeners that act as another User than the specs allow, each with that User."""
        simulation, wrong = self.simulation, {}
        for listener in PORTS:
            name = simulation.kafka.find_listener_user(listener)
            is_granted = listener in grants and grants[listener].user_name == name
            if name is not None and not is_granted and simulation.cluster.nodes.list_serving_openly(listener):
                wrong[listener] = name
        return wrong

    def check(self):
        simulation, now = self.simulation, self.simulation.now
        self._remember_credentials()
        if simulation.operator is not self._operator or not self._can_close():
            retry = _REFUSED_RETRY_SECONDS if "DeleteAcls" in simulation.kafka.refuses else 0
            self._able_since, self._operator = max(self._able_since, now + retry), simulation.operator
        wrong = self._list_wrongly_open(self._note_grants())
        self._wrong_since = {pair: self._wrong_since.get(pair, now) for pair in wrong.items()}
        for (listener, name), since in self._wrong_since.items():
            is_early = now - max(since, self._able_since, simulation.loop.jumped_to) < REPORT_SECONDS
            simulation.cluster.require(_ONLY_AS_NAMED, is_early, f"listener {listener} still acts as {name}")

    def _remember_credentials(self):
        simulation = self.simulation
        for name in OPEN_USERS:
            key = to_user_key(name)
            user = simulation.get(key)
            if user and user["spec"]["authentication"] != "None":
                self._last_seen[name] = simulation.now
            if credentials := Credentials.read(key, None, simulation.get(to_secret_key(key))):
                self._credentials[name].add(credentials)
                self._last_seen[name] = simulation.now

    def check_settled(self):
        cluster, grants = self.simulation.cluster, self._list_grants()
        wrong = self._list_wrongly_open(grants)
        cluster.require(_ONLY_AS_NAMED, not wrong, wrong)
        if not cluster.can_run_spec:
            return
        for listener in filter(is_open, cluster.stored["listeners"]):
            self._check_listener(listener, grants.get(listener["name"]))
        for name in OPEN_USERS:
            if _is_anonymous(self, name) and self.simulation.is_ready(to_user_key(name)):
                self._check_end_of_credentials(name)

    def _check_listener(self, listener, grant):
        simulation, cluster, name = self.simulation, self.simulation.cluster, listener["name"]
        acting = simulation.kafka.find_listener_user(name)
        closed = self.read_status(name).get("closed")
        cluster.require(
            "the status reports exactly the listeners that allow nothing", bool(closed) != bool(acting), name
        )
        if grant is None:
            return
        user = simulation.get(to_user_key(listener["user"]))
        if PAUSED in user["metadata"].get("annotations", {}):
            return
        ready = simulation.get_condition(to_user_key(listener["user"]))
        if listener["user"] in self._disturbed and ready.get("reason") == "Conflict":
            return
        promise = "an anonymous client may do exactly what the ACLs of its listener's User allow"
        cluster.require(
            promise, self._probe(name) == grant.probes, f"{name} allows {self._probe(name)}: {closed}: {ready}"
        )
        simulation.expect_ready(to_user_key(listener["user"]))

    def _check_end_of_credentials(self, name):
        simulation, key = self.simulation, to_user_key(name)
        promise, principal = "a User that loses its login has no credentials", _read_user_name(simulation.get(key))
        for credentials in self._credentials[name]:
            works = credentials.find_principal(simulation) == f"User:{principal}"
            simulation.cluster.require(promise, not works, f"{credentials.login} still works")
        simulation.cluster.require(promise, simulation.get(to_secret_key(key)) is None, f"{name} still has a Secret")

    def read_status(self, listener):
        entries = self.simulation.get_status(CLUSTER).get("openListeners") or ()
        return next((one for one in entries if one["name"] == listener), {})
