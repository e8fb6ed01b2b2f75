"""Listeners that are renamed or swapped; and the checks that clients can reach what brokers advertise."""

import re

from harness.simulation.kubernetes.server import OPERATOR
from harness.simulation.kubernetes.values import matches_labels
from harness.simulation.subject import Subject, action
from harness.simulation.subjects.cluster import CLUSTER

_NAMESPACE = CLUSTER.namespace
_BETWEEN_NODES = ("REPLICATION", "CONTROLLER")
_ADVERTISED = re.compile(r"^advertised\.listeners=(.*)$", re.MULTILINE)
_MACHINES = "nodes.example.com"
_FIRST_NODE_PORT = 30_000


class Listeners(Subject):
    name = "listeners"

    def __init__(self, simulation):
        super().__init__(simulation)
        self._cluster = simulation.cluster
        self._server = simulation.kubernetes
        self._renames = 0
        self._reached = {}
        """By a broker's id and an address: the length of Kubernetes' journal when the address last led there."""
        self._published = set()

    def prepare(self):
        self._cluster.after_reconciliation.append(self._check_addresses)

    @action(0.8, changes_port=(False, True), is_broken=(False, True), restarted=(0, 2, 15))
    def replace_listener(self, changes_port, is_broken, restarted):
        """With ``is_broken``, the same edit has a fault for which the upgrade is rolled back."""
        self._renames += 1
        [old] = self._cluster.fields["listeners"]
        port = 9093 + self._renames if changes_port else old["port"]
        self.set_listener(old | {"name": f"tls{self._renames}", "port": port}, is_broken, restarted)

    def set_listener(self, listener, is_broken=False, restarted=15):
        [old] = self._cluster.fields["listeners"]
        self._cluster.fields |= {"listeners": [listener], "allowListenerOutage": [old["name"]]}
        changes = self.simulation.changes
        changes.change_static_setting(restarted=0 if is_broken else restarted, then=0)
        if is_broken:
            changes.break_pods(group=1 if self._cluster.layout.brokers.replicas else 0, then=0)

    def use_node_ports(self):
        """Replace the listener by one with fixed node ports. Nothing here assigns any for brokers that come later."""
        ports = {str(node): _FIRST_NODE_PORT + 1 + node for node in self._cluster.list_brokers()}
        outside = {
            "type": "NodePort",
            "advertisedHost": _MACHINES,
            "nodePorts": ports | {"bootstrap": _FIRST_NODE_PORT},
        }
        self.set_listener({"name": "outside", "port": 9094, **outside})

    def list_published(self):
        return {
            one["name"]: one["bootstrapServers"] for one in self.simulation.get_status(CLUSTER).get("listeners", ())
        }

    # Checks

    def _check_addresses(self):
        """An address counts from when it has worked, since Kubernetes may refuse to create a Service."""
        brokers = [one for one in self._cluster.nodes.processes.values() if one.is_broker]
        advertised = {one: self._read_advertised(one.pod) for one in brokers if self._cluster.is_serving(one.id)}
        published = self.list_published()
        for process, addresses in advertised.items():
            for name, address in addresses.items():
                for target in filter(None, (address, published.get(name))):
                    self._check_address(process, name, target)
        if brokers and len(advertised) == len(brokers):
            for name in set.intersection(*map(set, advertised.values())):
                self._check_published(name, published)

    def _check_address(self, process, name, address):
        fault = self._explain_unreachable(process.pod, address)
        since = self._reached.pop((process.id, address), None)
        if fault is None:
            self._reached[process.id, address] = len(self._server.journal)
        elif since is not None and self._has_sluice_changed(address, since):
            details = f"broker {process.id} serves listener {name} at {address}, but {fault}"
            self._cluster.report("every address that a broker advertises leads to it", details)

    def _check_published(self, name, published):
        if name in published:
            self._published.add(name)
        elif name in self._published:
            self._cluster.report("the status lists a listener while all brokers serve it", f"{name} is missing")

    def check_calm(self):
        wanted = {listener["name"] for listener in self._cluster.fields["listeners"]}
        services = self._server.peek_all("Service", _NAMESPACE)
        found = {one["metadata"]["labels"].get("sluice.dev/listener") for one in services} - {None}
        if found != wanted or self.list_published().keys() != wanted:
            details = f"Services have {sorted(found)}, and the status has {sorted(self.list_published())}"
            self.simulation.violate("in the end only the spec's listeners are left", details)

    def _read_advertised(self, pod):
        volume = next(one for one in pod["spec"]["volumes"] if one["name"] == "config")
        config = self._server.peek("ConfigMap", _NAMESPACE, volume["configMap"]["name"])
        if config is None:
            return {}
        entries = (one.split("://") for one in _ADVERTISED.search(config["data"]["server.properties"])[1].split(","))
        return {name.lower(): address for name, address in entries if name not in _BETWEEN_NODES}

    def _has_sluice_changed(self, address, since):
        """Somebody else may have deleted the Service. Any Service may have had a node port."""
        service = address.partition(".")[0]
        for entry in self._server.journal[since:]:
            is_service = entry.key.kind == "Service" and (entry.key.name == service or address.startswith(_MACHINES))
            if entry.user == OPERATOR and entry.changed and (is_service or entry.key.kind == "NetworkPolicy"):
                return True
        return False

    def _explain_unreachable(self, pod, address):
        host, _, port = address.rpartition(":")
        if host == _MACHINES:
            services = self._server.peek_all("Service", _NAMESPACE)
        else:
            services = filter(None, [self._server.peek("Service", _NAMESPACE, host.partition(".")[0])])
        field = "nodePort" if host == _MACHINES else "port"
        targets = {
            one["targetPort"]
            for service in services
            if matches_labels({"matchLabels": service["spec"]["selector"]}, pod["metadata"]["labels"])
            for one in service["spec"]["ports"]
            if one.get(field) == int(port)
        }
        opened = pod["spec"]["containers"][0]["ports"]
        reached = {one["containerPort"] for one in opened if targets & {one["name"], one["containerPort"]}}
        if not reached:
            return "no Service leads there"
        policies = self._server.peek_all("NetworkPolicy", _NAMESPACE)
        allowed = {one["port"] for policy in policies for rule in policy["spec"]["ingress"] for one in rule["ports"]}
        return "the NetworkPolicy blocks the port" if policies and not reached & allowed else None
