"""Changes the ways in which clients reach a cluster of one node, and checks that they can connect as specified."""

import json
import random
from functools import partial
from unittest.mock import patch

from harness.simulation.played_kafka import calm_node, no_recovery
from harness.simulation.simulation import ViolationError
from harness.simulation.subject import Subject, action
from harness.simulation.subjects.cluster import ALL_NAMES, CLUSTER, NAMESPACES
from harness.simulation.subjects.endpoints.broker import ListeningNode, connect, split_address
from harness.simulation.subjects.endpoints.certificates import find_fault
from harness.simulation.subjects.endpoints.company import CompanyPki
from harness.simulation.subjects.endpoints.listeners import NAMES, draw_listener
from harness.simulation.subjects.endpoints.network_policies import draw_network_policy, find_wrong_access
from harness.simulation.subjects.endpoints.routing import SECTIONS, ConnectionFailedError, Routing
from harness.simulation.subjects.endpoints.token_issuers import TokenIssuers
from harness.simulation.subjects.own_cluster.cluster import prepare_for_own_nodes
from harness.simulation.subjects.users.credentials import read_secret
from sluice.api.objects import Key
from sluice.engine.cluster import token_keys
from sluice.engine.cluster.reconciler import ClusterReconciler
from sluice.handlers import startup

VARIANTS = range(100_000)
"""Each seeds the chance of one episode."""
DEATHS = (None, None, None, 2, 5, 9, 17)
"""After how many writes of an episode the operator dies."""
_PAUSES = (1, 1, 1, 1, 1, 1, 2, 2, 3, 3, 4, 5, 5, 10, 20, 30, 30, 30, 30)
PATIENCE = sum(_PAUSES)
"""Seconds in which the operator does all that is due."""
_DELAYS = (0, 0, 0, 0.5)
"""Seconds until other controllers react. Slow ones cost reconciliations."""
_SPEC = {
    "version": "4.4.0",
    "upgrade": {"canary": {"soakSeconds": 0}, "soakSeconds": 0},
    "probe": {"enabled": False},
    "nodePools": [{"name": "nodes", "roles": ["controller", "broker"], "replicas": 1, "storage": {"size": "10Gi"}}],
    "allowedNamespaces": list(NAMESPACES),
    "tenants": [ALL_NAMES],
}


def settle(simulation, check):
    """Let time pass until a check holds while the operator rests. A violation counts once it has had its time."""
    for pause in _PAUSES:
        operator, version = simulation.operator, simulation.kubernetes.version
        simulation.wait(pause)
        if not operator.alive or simulation.kubernetes.version != version:
            continue
        try:
            return check()
        except ViolationError:
            continue
    return check()


class PublishedCluster(Subject):
    """The first episode that needs the cluster creates it, and each later one changes it.

    Attributes:
        listeners: the `DrawnListener` of each name.
        authorities: the `Source` of ``keys.ca`` and ``keys.clientsCa``, as far as they are set.
        spec: as it was last applied.
        delay: the seconds until the controllers of other projects react.
    """

    name = "cluster"

    def prepare(self):
        simulation = self.simulation
        self.nodes = ListeningNode(simulation.kubernetes, simulation.kafka, CLUSTER.namespace, CLUSTER.name)
        reconciler = partial(ClusterReconciler, read=calm_node, shake=self.nodes.shake_hands, read_recovery=no_recovery)
        simulation.keep(patch.object(startup, "ClusterReconciler", reconciler))
        prepare_for_own_nodes(simulation)
        self.company, self.routing = CompanyPki(simulation), Routing(simulation.kubernetes)
        self.issuers = TokenIssuers(simulation)
        simulation.keep(patch.object(token_keys, "fetch_page", self.issuers.fetch_page))
        kinds = {"StatefulSet", "Pod", "PersistentVolumeClaim", "Service", "TLSRoute", "Certificate"}
        simulation.kubernetes.watch(self.call_controllers, kinds)
        self.listeners, self.authorities, self.spec, self.episode = {}, {}, {}, 0
        self._admitted, self._is_due = set(), False
        self.delay = random.Random(f"controllers {simulation.seed}").choice(_DELAYS)  # noqa: S311 - to be repeatable

    @action(3, always=True, variant=VARIANTS, death=DEATHS)
    def publish(self, variant, death):
        """Draw the listeners, the network policy and the company's CAs, and follow the change to its end."""
        chance = self.begin_episode(variant, death)
        names = [name for name in NAMES if name == NAMES[0] or chance.random() < 0.8]
        listeners = {name: draw_listener(self, chance, name, self.listeners.get(name)) for name in names}
        for field in ("ca", "clientsCa"):
            if chance.random() < 0.3:
                self.authorities.pop(field, None)
            elif not self.spec or chance.random() < 0.4:
                self.authorities[field] = self.company.draw_source(chance)
        keys = {"caOverlap": overlap} if self.spec and (overlap := chance.choice((None, "3d"))) else {}
        self.issuers.replace_keys()
        self.apply(listeners, keys, policy=draw_network_policy(chance))
        self._check_ungranted_subject()
        self.simulation.renewals.follow(days=chance.choice((0, 0, 0, 21)), most=1)

    def begin_episode(self, variant, death):
        """Returns the episode's chance."""
        self.episode += 1
        self.simulation.operator.writes_left = death
        return random.Random(f"endpoints {variant}")  # noqa: S311 - it has to be repeatable

    def apply(self, listeners, keys, policy=None, **fields):
        """Apply the cluster and its Users, and wait until all promises hold."""
        simulation, previous = self.simulation, self.listeners
        users = [listener.login.user for listener in listeners.values()]
        for listener in previous.values():
            if listener.login.user not in users:
                simulation.delete(listener.login.user)
        if policy is None and not self.spec:
            policy = draw_network_policy(random.Random(simulation.seed))  # noqa: S311 - it has to be repeatable
        network_policy, self._admitted = policy or (self.spec["networkPolicy"], self._admitted)
        keys = keys | {field: source.fields for field, source in self.authorities.items()}
        self.listeners = listeners
        self.spec = _SPEC | fields | {"keys": keys, "networkPolicy": network_policy}
        self.spec["listeners"] = [listener.fields for listener in listeners.values()]
        stored = simulation.get(CLUSTER)["spec"]["listeners"] if simulation.get(CLUSTER) else ()
        unchanged = {name for name, listener in listeners.items() if previous.get(name) == listener}
        if replaced := [one["name"] for one in stored if one["name"] not in unchanged]:
            self.spec["allowListenerOutage"] = replaced
        if simulation.apply(*CLUSTER, self.spec) is None:
            simulation.violate("a valid change is accepted", simulation.notices[-1].text)
        simulation.renewals.note_change(previous)
        if new := [listener for listener in listeners.values() if simulation.get(listener.login.user) is None]:
            settle(simulation, partial(simulation.expect_ready, CLUSTER))
            for listener in new:
                user = listener.login.user
                simulation.apply(*user, listener.login.write_user_spec(listener.name, user.name))
        self.settle()

    def settle(self):
        settle(self.simulation, self._check_all)

    def call_controllers(self, *_):
        if not self._is_due:
            self._is_due = True
            self.simulation.loop.call_later(self.delay, self._play)

    def _play(self):
        self._is_due = False
        for controller in (self.routing, self.company, self.nodes):
            controller.play()

    def heal(self):
        self.simulation.operator.writes_left = None

    # Checks

    def require(self, promise, is_kept, details=""):
        if not is_kept:
            ready = self.simulation.get_condition(CLUSTER)
            self.simulation.violate(promise, f"{details} ({ready.get('reason')}: {ready.get('message')})")

    def read_user_secret(self, listener):
        user = listener.login.user
        return read_secret(self.simulation.get(Key("Secret", user.namespace, f"{user.name}-kafka")))

    def check_client(self, listener):
        """Connect with the Secret of the listener's User. Returns the broker's listener."""
        promise, user = "a client that follows its Secret logs in as its User", listener.login.user
        config = json.loads(self.read_user_secret(listener).get("librdkafka.json", "{}"))
        self.require(promise, config, f"{user} has no Secret")
        try:
            reached = connect(self, config["bootstrap.servers"], config["ssl.ca.pem"], from_inside=listener.is_inside)
            principal = self.nodes.log_in(reached, config, listener.login.fetch_token(user.name))
        except ConnectionFailedError as error:
            self.require(promise, False, f"listener {listener.name}: {error}")
        self.require(promise, principal == user.name, f"{user} is {principal}")
        return reached

    def _check_all(self):
        simulation = self.simulation
        simulation.expect_ready(CLUSTER, *(listener.login.user for listener in self.listeners.values()))
        for listener in self.listeners.values():
            self._check_addresses(listener, self.check_client(listener))
        simulation.renewals.check_settled()
        ports = [listener.address["port"] for listener in self.listeners.values()]
        wrong = find_wrong_access(
            simulation.kubernetes, self.nodes.pod, ports, self.spec["networkPolicy"], self._admitted
        )
        self.require("the network admits exactly the pods and addresses that the spec names", not wrong, wrong)

    def _check_addresses(self, listener, reached):
        promise = "a listener is at the addresses of the status and the manual, and at no other port of its Gateway"
        trusted, (host, _) = self.read_user_secret(listener)["ca.crt"], split_address(reached.advertised)
        self.require(promise, listener.broker_host in (None, host), f"{listener.name} sends clients to {host}")
        published = {one["name"]: one["bootstrapServers"] for one in self.simulation.get_status(CLUSTER)["listeners"]}
        self.require(promise, published.keys() == self.listeners.keys(), published)
        wanted = dict.fromkeys(filter(None, (published[listener.name], listener.bootstrap_address)), True)
        if route := listener.address.get("tlsRoute"):
            section = route["parentRefs"][0].get("sectionName")
            wanted |= {f"{route['bootstrapHost']}:{port}": section in (None, name) for name, port in SECTIONS.items()}
        for address, is_open in wanted.items():
            try:
                found = connect(self, address, trusted, from_inside=listener.is_inside).advertised
            except ConnectionFailedError as error:
                found = error
            self.require(promise, (found == reached.advertised) == is_open, f"{address}: {found}")
        for name in (listener.options or {}).get("additionalNames", ()):
            is_waiting = listener.name in self.simulation.renewals.list_waiting()
            fault = not is_waiting and find_fault(reached.keystore, trusted, self.simulation.now, name)
            self.require("a listener's certificate is valid for its additional names", not fault, fault)

    def _check_ungranted_subject(self):
        """A User names a subject that only another namespace may use."""
        simulation = self.simulation
        listener = next((one for one in self.listeners.values() if "oidc" in one.login.fields), None)
        if listener is None:
            return
        user, promise = Key("User", "shop", f"other-{self.episode}"), "a namespace gets only the subjects of its list"
        simulation.apply(*user, listener.login.write_user_spec(listener.name, user.name))

        def check():
            ready = simulation.get_condition(user)
            self.require(promise, "oidc.namespaces" in ready.get("message", ""), ready)

        settle(simulation, check)
        config = json.loads(self.read_user_secret(listener)["librdkafka.json"])
        principal = self.nodes.log_in(self.check_client(listener), config, listener.login.fetch_token(user.name))
        self.require(promise, principal is None, f"its token logs in as {principal}")
        simulation.delete(user)
        settle(simulation, lambda: self.require("a deleted User goes", simulation.get(user) is None, user))
