"""A cluster whose listeners come, change and go, and the checks of their protocols and peers."""

import random

from harness.simulation.subject import action
from harness.simulation.subjects.cluster import CLUSTER
from harness.simulation.subjects.endpoints.broker import BrokerListener
from harness.simulation.subjects.endpoints.cluster import settle
from harness.simulation.subjects.endpoints.network_policies import OWN_PODS, PEERS, list_admitted, list_meant
from harness.simulation.subjects.endpoints.routing import ConnectionFailedError, Routing
from harness.simulation.subjects.own_cluster import OwnCluster
from harness.simulation.subjects.own_cluster.nodes import OLD_IMAGE, PlayedNodes, list_open_listeners
from sluice.api.objects import Key
from sluice.kafka.tls_handshake import Handshake

SCRAM = "SCRAM-SHA-512"
PORTS = {"plain": 9092, "team": 9095, "outside": 9096}
"""The listeners that can be open. The listeners ``tls`` and ``scram`` are always there."""
OPEN_USERS = ("legacy", "reports")
_KINDS = {
    "open": {"authentication": "None", "tls": False},
    "open with TLS": {"authentication": "None"},
    "passwords": {"authentication": SCRAM, "tls": False},
    "certificates": {},
}
_DRAWN_KINDS = ("open", "open", "open", "open with TLS", "open with TLS", "passwords", "certificates")
_PEER_CHOICES = ((), (), (0, 4), (1, 2), (3, 4), (0, 1, 4), (2, 5))
"""Indexes in `PEERS`."""
_LAYOUTS = ("one node",) * 3 + ("two brokers and a controller",)
_PROTOCOLS = {
    (False, False): "PLAINTEXT",
    (False, True): "SSL",
    (True, False): "SASL_PLAINTEXT",
    (True, True): "SASL_SSL",
}
"""By whether the listener has SASL and TLS."""
_INTERNAL_LISTENERS = ("CONTROLLER", "REPLICATION")
_REFUSED_RETRY_SECONDS = 330


def is_open(listener):
    return listener.get("authentication") == "None"


def uses_tls(listener):
    return listener.get("tls", True)


def is_unprotected(settings):
    """Whether Sluice connects without TLS or a certificate, other than to try out a User's password."""
    is_as_user = settings.username and not settings.username.startswith("sluice-")
    return not is_as_user and not (settings.tls and settings.cert_pem)


def _write_peers(indexes):
    return [PEERS[index][0] for index in indexes] or None


def _write_listener(name, kind, user, peers):
    listener = {"name": name, "port": PORTS[name], **_KINDS[kind]}
    if is_open(listener):
        listener["user"] = user
    if peers:
        listener["clientPeers"] = _write_peers(peers)
    if name == "outside":
        listener |= {"type": "NodePort", "advertisedHost": "nodes.example.com"}
        if is_open(listener):
            listener["allowExternalAccess"] = True
    return listener


def _list_declared(cluster):
    return [one["name"] for one in cluster.declared_listeners if one["name"] in PORTS]


def _list_declared_open(cluster):
    return [one["name"] for one in cluster.declared_listeners if is_open(one)]


class _Nodes(PlayedNodes):
    def find_listener(self, node, port):
        """The `BrokerListener` that a running broker has at this port."""
        properties = self.properties[node] if node in self.loaded else {"listeners": ""}
        for entry in filter(None, properties["listeners"].split(",")):
            name, _, bound = entry.partition("://:")
            if int(bound) == port:
                return BrokerListener(name, properties, self.loaded[node])
        raise ConnectionFailedError(f"broker {node} doesn't listen at port {port}")

    async def shake_hands(self, host, port, cert_pem, key_pem):
        node = next((one.id for one in self._kafka.list_serving() if one.host == host), None)
        try:
            has_tls = self.find_listener(node, port).protocol.endswith("SSL")
        except ConnectionFailedError as error:
            return Handshake(None, str(error))
        if not has_tls:
            return Handshake(None, "the listener has no TLS")
        return await super().shake_hands(host, port, cert_pem, key_pem)


class OpenCluster(OwnCluster):
    """Other subjects may have ``check_settled``, for all that has to hold once the operator has had its time.

    Attributes:
        chance: the seed's choices for the beginning of the history.
    """

    nodes_class = _Nodes
    keep_pod_from_starting = None

    def __init__(self, simulation):
        super().__init__(simulation)
        self.chance = random.Random(f"open listeners {simulation.seed}")  # noqa: S311 - it has to be repeatable
        self._breaches, self._has_met_refusals = [], False

    def prepare(self):
        super().prepare()
        simulation, chance = self.simulation, self.chance
        self.routing = Routing(simulation.kubernetes)
        simulation.kubernetes.watch(self._call_kubelet, {"Service"})
        simulation.kafka.check_client = self._check_own_connection
        self._choose_layout(chance.choice(_LAYOUTS))
        self.spec["listeners"][1]["tls"] = chance.random() < 0.5
        if chance.random() < 0.25:
            self.spec |= {"image": OLD_IMAGE, "keys": {}}  # so the image isn't checked first
            return
        for name in chance.sample(sorted(PORTS), 2):
            choices = chance.choice(_DRAWN_KINDS), chance.choice(OPEN_USERS), chance.choice(_PEER_CHOICES)
            self.spec["listeners"].append(_write_listener(name, *choices))

    def _choose_layout(self, layout):
        [pool] = self.spec["nodePools"]
        self.size = pool["replicas"] = 1
        if layout == "two brokers and a controller":
            self.spec["nodePools"].append(pool | {"name": "controllers", "roles": ["controller"]})
            self.size = pool["replicas"] = 2
            pool["roles"] = ["broker"]

    def _play(self):
        self.routing.play()
        super()._play()

    @property
    def stored(self):
        """The spec in Kubernetes. After a restore, it is older than the one in Git."""
        return self.simulation.get(CLUSTER)["spec"]

    @property
    def declared_listeners(self):
        return self.simulation.manifests[CLUSTER]["spec"]["listeners"]

    @property
    def allows_open_listeners(self):
        return self.simulation.operator_settings.get("allow_open_listeners", True)

    @property
    def can_run_spec(self):
        """Whether the brokers can start with the spec."""
        return self.stored.get("image") != OLD_IMAGE or not any(map(is_open, self.stored["listeners"]))

    # Acts

    @action(5, always=True, name=PORTS, kind=_DRAWN_KINDS, user=OPEN_USERS, peers=_PEER_CHOICES)
    def set_listener(self, name, kind, user="legacy", peers=()):
        self._replace_listener(name, _write_listener(name, kind, user, peers))

    @action(1.5, name=_list_declared)
    def remove_listener(self, name):
        self._replace_listener(name, None)

    @action(3, name=_list_declared_open, user=OPEN_USERS)
    def name_user(self, name, user):
        if name in _list_declared_open(self):
            self._change_listener(name, user=user)

    @action(1.5, name=_list_declared, peers=_PEER_CHOICES)
    def set_peers(self, name, peers):
        self._change_listener(name, clientPeers=_write_peers(peers))

    @action(1, peers=_PEER_CHOICES)
    def set_peers_of_cluster(self, peers):
        self.simulation.edit(CLUSTER, {"networkPolicy": {"clientPeers": _write_peers(peers)}})

    @action(0.7, name=_list_declared)
    def move_port(self, name):
        self._change_listener(name, port=PORTS[name] + 10_000)

    @action(1, tls=(False, True))
    def encrypt_passwords(self, tls):
        self._change_listener("scram", tls=tls)

    @action(0.5)
    def forget_confirmation(self):
        listener = _write_listener("outside", "open", "legacy", ())
        del listener["allowExternalAccess"]
        if self._replace_listener("outside", listener):
            self.simulation.violate("an open listener outside Kubernetes needs a confirmation", listener)

    @action(0.5)
    def pin_old_image(self):
        self.simulation.edit(CLUSTER, {"image": OLD_IMAGE})

    @action(4, always=True, when=lambda cluster: "image" in cluster.stored)
    def update_image(self):
        self.simulation.edit(CLUSTER, {"image": None})

    @action(0.7)
    def forbid_open_listeners(self):
        self._install_chart(allow_open_listeners=False)

    @action(3, always=True, when=lambda cluster: not cluster.allows_open_listeners)
    def allow_open_listeners(self):
        self._install_chart(allow_open_listeners=True)

    @action(7, always=True, when=lambda cluster: cluster.simulation.faults.is_calm())
    def review(self):
        """Give the operator its time, and check what has to hold then."""
        self.simulation.operator.writes_left = None
        if self._has_met_refusals:
            self.simulation.skip(_REFUSED_RETRY_SECONDS, looks=1)
            self._has_met_refusals = False
        self.check_calm()

    def _install_chart(self, **settings):
        simulation = self.simulation
        simulation.operator_settings |= settings
        if not simulation.operator_stays_away:
            simulation.start_operator()

    def _change_listener(self, name, **changes):
        for listener in self.declared_listeners:
            if listener["name"] == name:
                changed = {key: value for key, value in (listener | changes).items() if value is not None}
                self._replace_listener(name, changed)

    def _replace_listener(self, name, listener):
        """Returns whether the API server accepts the change."""
        simulation = self.simulation
        was_there = any(one["name"] == name and is_open(one) for one in self.stored["listeners"])
        listeners = {one["name"]: one for one in self.declared_listeners} | {name: listener}
        has_webhook = simulation.kubernetes.webhooks is not None and simulation.operator.writes_left is None
        changes = {"listeners": [one for one in listeners.values() if one], "allowListenerOutage": [name]}
        is_accepted = simulation.edit(CLUSTER, changes)
        is_new_and_open = listener is not None and is_open(listener) and not was_there
        if is_accepted and is_new_and_open and has_webhook and not self.allows_open_listeners:
            simulation.violate("the chart can forbid open listeners", f"listener {name} was accepted")
        return bool(is_accepted)

    def heal(self):
        self.allow_open_listeners(then=0)
        self.update_image(then=0)

    # Checks

    def require(self, promise, is_kept, details=""):
        if not is_kept:
            ready = self.simulation.get_condition(CLUSTER)
            self.simulation.violate(promise, f"{details} ({ready.get('reason')}: {ready.get('message')})")

    def note_breach(self, promise, details):
        """Report a violation from inside a request, where the product would catch an exception."""
        self._breaches.append((promise, details))

    def reach(self, host, port):
        """The `BrokerListener` at which a client inside Kubernetes arrives."""
        pod, target = self.routing.reach(host, port, from_inside=True)
        return self.nodes.find_listener(int(pod["metadata"]["labels"]["sluice.dev/node-id"]), target)

    def check(self):
        self._has_met_refusals |= bool(self.simulation.kafka.refuses)
        for promise, details in self._breaches:
            self.require(promise, False, details)
        for node, properties in self.nodes.properties.items():
            self._check_authentication(node, properties)

    def check_calm(self):
        subjects = [one for one in self.simulation.subjects if hasattr(one, "check_settled")]
        settle(self.simulation, lambda: [subject.check_settled() for subject in subjects])

    def check_settled(self):
        if self.can_run_spec:
            self._check_protocols()
            if self.allows_open_listeners:
                self.simulation.expect_ready(CLUSTER)
        self._check_peers()

    def _check_own_connection(self, settings, where):
        if is_unprotected(settings):
            self.note_breach("Sluice's own connections use TLS with certificates", where)

    def _check_authentication(self, node, properties):
        open_listeners = list_open_listeners(properties)
        for entry in properties["listener.security.protocol.map"].split(","):
            name, _, protocol = entry.partition(":")
            client_auth = properties.get(f"listener.name.{name.lower()}.ssl.client.auth")
            has_certificates = protocol == "SSL" and client_auth == "required"
            if name in _INTERNAL_LISTENERS:
                self.require("nodes talk over TLS with certificates", has_certificates, f"{entry} on node {node}")
            elif not has_certificates and not protocol.startswith("SASL") and node in self.nodes.loaded:
                is_guarded = name.lower() in open_listeners and node in self.nodes.with_new_classes
                self.require("nobody is Kafka's own anonymous principal", is_guarded, f"{entry} on node {node}")

    def _check_protocols(self):
        promise = "each broker has the listeners of the spec, with their encryption and authentication"
        self.require(promise, len(self.nodes.loaded) == self.size, f"only {list(self.nodes.loaded)} run")
        listeners = self.stored["listeners"]
        for node in self.nodes.loaded:
            served = set(list_open_listeners(self.nodes.properties[node]))
            self.require(promise, served == {one["name"] for one in listeners if is_open(one)}, f"{served} are open")
            for listener in listeners:
                try:
                    protocol = self.nodes.find_listener(node, listener["port"]).protocol
                except ConnectionFailedError as error:
                    protocol = error
                wanted = _PROTOCOLS[listener["authentication"] == SCRAM, uses_tls(listener)]
                self.require(promise, protocol == wanted, f"{listener['name']}: {protocol}")

    def _check_peers(self):
        promise = "the network admits exactly the peers of each listener"
        simulation = self.simulation
        pod = simulation.get(Key("Pod", CLUSTER.namespace, f"{CLUSTER.name}-nodes-0-0"))
        self.require(promise, pod, "the broker has no pod")
        for listener in self.stored["listeners"]:
            peers = listener.get("clientPeers") or self.stored["networkPolicy"].get("clientPeers")
            wanted = list_meant(peers, pod) | _list_own_pods(listener)
            admitted = list_admitted(simulation.kubernetes, pod, listener["port"])
            self.require(promise, admitted <= wanted, f"{sorted(admitted - wanted)} reach {listener['name']}")
            if self.can_run_spec:  # otherwise, the brokers may still have another listener at this port
                self.require(promise, admitted == wanted, f"{sorted(wanted - admitted)} don't reach {listener['name']}")


def _list_own_pods(listener):
    """Anybody can give a pod a worker's labels, so only a listener with a login admits the workers."""
    if not is_open(listener):
        return OWN_PODS
    return {"operator"} if uses_tls(listener) else set()
