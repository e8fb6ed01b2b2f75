"""The nodes of a cluster that Sluice runs: StatefulSet controller, kubelet, and the broker's image.

The operator creates the objects. A pod with its files becomes a broker of the Kafka double.
"""

import base64
import json
import re
import uuid
from datetime import UTC, datetime
from functools import lru_cache

from cryptography import x509
from cryptography.exceptions import InvalidSignature
from cryptography.hazmat.primitives.serialization import Encoding

from harness.simulation.kafka.errors import RefusalError
from harness.simulation.obstacles import QUOTA, build_pending_status, tell_creation
from harness.simulation.simulation import OPERATOR_PRINCIPAL
from harness.simulation.subjects.own_cluster.login_uses import LoginUseReports
from harness.simulation.subjects.users.credentials import read_secret
from sluice.kafka.errors import KafkaUnreachableError
from sluice.kafka.tls_handshake import Handshake

_REPLICATION_PORT = 9091
_CLUSTER = "sluice.dev/cluster"
_NODE_ID = "sluice.dev/node-id"
APPROVED = "example.com/approved"
OLD_IMAGE = "example.com/broker:without-open-listeners"
"""A value for ``spec.image``. It has the classes for logins, but not those for open listeners."""
PLAIN_IMAGE = "example.com/broker:without-logins"
"""A value for ``spec.image``. It has none of Sluice's classes."""
_AUTHORIZER = "dev.sluice.kafka.LoginAuthorizer"
_OPEN_BUILDER = "dev.sluice.kafka.OpenPrincipalBuilder"
_OPEN_LOGGER = "sluice.open-listeners"


@lru_cache(maxsize=64)
def parse_properties(text):
    return dict(line.split("=", 1) for line in text.splitlines() if "=" in line)


def list_open_listeners(properties):
    return [key.split(".")[2] for key, value in properties.items() if value == _OPEN_BUILDER]


@lru_cache(maxsize=1024)
def list_certificates(text):
    return x509.load_pem_x509_certificates(text.encode()) if "BEGIN CERTIFICATE" in text else []


@lru_cache(maxsize=4096)
def _is_signed(certificate, truststore):
    for authority in list_certificates(truststore):
        try:
            certificate.verify_directly_issued_by(authority)
        except ValueError, InvalidSignature:
            continue
        return True
    return False


class PlayedNodes:
    """Call `play` whenever the operator may have written something.

    Attributes:
        loaded: the keystores and truststores of the listeners that each running broker has in memory, by its id.
        properties: the ``server.properties`` with which each running node has started, by its id.
        with_new_classes: the ids of the running nodes whose authorizer knows open listeners.
        obstacle: one of `OBSTACLES`, which keeps new pods from starting for as long as it is set.
        approval: the value of the label `APPROVED` with which a pod doesn't meet the obstacle.
        connected: gives pairs of a login and a client's address, for the connections that are open.
    """

    def __init__(self, server, kafka, namespace, name):
        self._server, self._kafka, self._namespace, self._name = server, kafka, namespace, name
        self.loaded, self.connected = {}, list
        self.properties, self.with_new_classes = {}, set()
        self.obstacle = self.approval = None
        self._running = {}
        kafka.authorizer, kafka.super_users = True, {OPERATOR_PRINCIPAL}
        kafka.trusts = lambda pem: any(self.accepts(files["cluster-ca.pem"], pem) for files in self.loaded.values())
        self._answer = LoginUseReports(kafka, lambda: self.connected()).answer
        kafka.answer = self._answer_as_image
        kafka.check_broker_config = self._load_classes

    def accepts(self, truststore, keystore):
        """Whether somebody with this truststore accepts the first certificate of a keystore now."""
        is_signed = self.is_signed(truststore, keystore)
        return is_signed and self._kafka.now() < list_certificates(keystore)[0].not_valid_after_utc.timestamp()

    def is_signed(self, truststore, keystore):
        return any(_is_signed(one, truststore) for one in list_certificates(keystore)[:1])

    def accepts_client(self, certificate):
        """Whether a broker accepts it. While none runs, nobody is refused."""
        return not self.loaded or any(self.accepts(one["clients-ca.pem"], certificate) for one in self.loaded.values())

    def find_principal(self, login):
        """The principal of a login by the rules of the broker's image; None if it is revoked."""
        listed = [acl for acl in self._kafka.acls if acl.principal.startswith("Login:")]
        if owner := next((acl.principal for acl in listed if acl.name == login), None):
            return owner.removeprefix("Login:")
        ended = re.search(r"~[0-9a-f]{8}$", login) or any(acl.principal == f"Login:{login}" for acl in listed)
        return None if ended else login

    def play(self):
        """Bind volumes, stop the nodes whose pods are gone, and start those that are wanted."""
        server, namespace = self._server, self._namespace
        for claim in self._list("PersistentVolumeClaim"):
            if not claim["spec"].get("volumeName"):
                bound = {"phase": "Bound", "capacity": claim["spec"]["resources"]["requests"]}
                patch = {"spec": {"volumeName": f"pv-{claim['metadata']['name']}"}, "status": bound}
                server.merge("PersistentVolumeClaim", namespace, claim["metadata"]["name"], patch)
        wanted = {f"{one['metadata']['name']}-0": one for one in self._list("StatefulSet") if one["spec"]["replicas"]}
        for pod in self._list("Pod"):
            if pod["metadata"]["name"] not in wanted or "deletionTimestamp" in pod["metadata"]:
                server.delete("Pod", namespace, pod["metadata"]["name"], force=True)
        pods = {pod["metadata"]["name"]: pod for pod in self._list("Pod")}
        for node, uid in list(self._running.items()):
            if all(pod["metadata"]["uid"] != uid for pod in pods.values()):
                del self._running[node]
                self.properties.pop(node, None)
                self.with_new_classes.discard(node)
                if self.loaded.pop(node, None) is not None:
                    self._kafka.stop_broker(node)
        for name, stateful_set in wanted.items():
            if name not in pods and self._find_obstacle(stateful_set["spec"]["template"]) == QUOTA:
                tell_creation(server, stateful_set, self._kafka.now(), QUOTA)
                continue
            pod = pods.get(name) or self._create_pod(name, stateful_set)
            if int(pod["metadata"]["labels"][_NODE_ID]) in self._running:
                continue
            if self._find_obstacle(pod) in (None, QUOTA):
                self._start(pod)
            elif name not in pods:
                server.merge("Pod", namespace, name, {"status": build_pending_status(self.obstacle, "kafka")})

    async def shake_hands(self, host, port, cert_pem, _key_pem):
        """In place of ``sluice.kafka.tls_handshake.shake_hands``."""
        node = next((one.id for one in self._kafka.list_serving() if one.host == host), None)
        if node not in self.loaded or self._kafka.unreachable:
            return Handshake(None, "no answer")
        files, among_peers = self.loaded[node], port == _REPLICATION_PORT
        shown = list_certificates(self.find_keystore(node))[0].public_bytes(Encoding.PEM).decode()
        accepted = self.accepts(files["cluster-ca.pem" if among_peers else "clients-ca.pem"], cert_pem)
        return Handshake(shown, "" if accepted else "unknown CA")

    async def read_levels(self, address, _tls, node, loggers):
        """In place of ``sluice.kafka.log_levels.read_log_levels``. Only the authorizer's logger is played."""
        if node not in self.properties or self._kafka.unreachable:
            raise KafkaUnreachableError(f"{address} can't be reached: no answer")
        return {name: "INFO" for name in loggers if name == _OPEN_LOGGER and node in self.with_new_classes}

    def list_serving_openly(self, listener):
        """The ids of the running brokers on which this listener has no authentication."""
        return sorted(node for node in self.loaded if listener in list_open_listeners(self.properties[node]))

    def connect_anonymously(self, listener, address="10.0.0.7", node=None):
        """An `AnonymousConnection` to this broker, or to the first that has the open listener; None if none has."""
        chosen = [one for one in self.list_serving_openly(listener) if node in (None, one)]
        return self._kafka.connect_anonymously(listener, address, chosen[0]) if chosen else None

    def find_keystore(self, node):
        """A broker's own key and certificate. Listeners with a certificate of their own aren't played."""
        return _find_keystore(self.loaded[node])

    def list_next_keystores(self):
        """The keystores in the Secrets of the brokers' pods, which brokers may not have loaded yet."""
        brokers = [pod for pod in self._list("Pod") if "sluice.dev/broker" in pod["metadata"]["labels"]]
        return [_find_keystore(files) for files in map(self._read_files, brokers) if files]

    def _find_obstacle(self, pod):
        return None if self.approval and pod["metadata"]["labels"].get(APPROVED) == self.approval else self.obstacle

    def _list(self, kind):
        bodies = self._server.peek_all(kind, self._namespace)
        return [body for body in bodies if body["metadata"].get("labels", {}).get(_CLUSTER) == self._name]

    def _create_pod(self, name, stateful_set):
        template, meta = stateful_set["spec"]["template"], stateful_set["metadata"]
        owner = {"apiVersion": "apps/v1", "kind": "StatefulSet", "name": meta["name"], "uid": meta["uid"]}
        own = {"name": name, "namespace": self._namespace, "ownerReferences": [{**owner, "controller": True}]}
        tell_creation(self._server, stateful_set, self._kafka.now())
        self._server.put({**template, "apiVersion": "v1", "kind": "Pod", "metadata": template["metadata"] | own})
        return self._server.peek("Pod", self._namespace, name)

    def _read_files(self, pod):
        """The pod's keys; the listeners' own replace those of the quorum. None while one of its Secrets is missing."""
        names = [one["secret"]["secretName"] for one in pod["spec"]["volumes"] if "secret" in one]
        names.sort(key=lambda name: name.endswith("-listeners"))
        bodies = [self._server.peek("Secret", self._namespace, name) for name in names]
        return None if None in bodies else {key: text for body in bodies for key, text in read_secret(body).items()}

    def _read_properties(self, pod):
        """None while the pod's ConfigMap is missing."""
        [name] = [one["configMap"]["name"] for one in pod["spec"]["volumes"] if one["name"] == "config"]
        body = self._server.peek("ConfigMap", self._namespace, name)
        return body and parse_properties(body["data"]["server.properties"])

    def _load_classes(self, changes, node):
        """A broker loads the classes in the settings that it validates."""
        own = [value for value in changes.values() if str(value).startswith("dev.sluice.")]
        pods = (pod for pod in self._list("Pod") if pod["metadata"]["labels"][_NODE_ID] == str(node))
        if own and any(_read_image(pod) == PLAIN_IMAGE for pod in pods):
            raise RefusalError("INVALID_REQUEST", f"Class {own[0]} could not be found")

    def _fail_to_start(self, pod, missing):
        ended = {"exitCode": 1, "reason": "Error", "message": f"fatal: Class {missing} could not be found"}
        container = {
            "name": "kafka",
            "ready": False,
            "restartCount": 3,
            "state": {"waiting": {"reason": "CrashLoopBackOff"}},
            "lastState": {"terminated": ended},
        }
        conditions = [{"type": "Ready", "status": "False"}]
        status = {"phase": "Running", "conditions": conditions, "containerStatuses": [container]}
        self._server.merge("Pod", self._namespace, pod["metadata"]["name"], {"status": status})

    def _start(self, pod):
        files, properties = self._read_files(pod), self._read_properties(pod)
        if files is None or properties is None:
            return
        kafka, meta = self._kafka, pod["metadata"]
        node = int(meta["labels"][_NODE_ID])
        self._running[node] = meta["uid"]
        has_old_image = _read_image(pod) == OLD_IMAGE
        if has_old_image and list_open_listeners(properties):
            self._fail_to_start(pod, _OPEN_BUILDER)
            return
        if _read_image(pod) == PLAIN_IMAGE and properties.get("authorizer.class.name") == _AUTHORIZER:
            self._fail_to_start(pod, _AUTHORIZER)
            return
        self.properties[node] = properties
        if not has_old_image and properties.get("authorizer.class.name") == _AUTHORIZER:
            self.with_new_classes.add(node)
        identity = read_secret(self._server.peek("Secret", self._namespace, f"{self._name}-identity"))
        if not kafka.voters:
            kafka.cluster_id = identity["cluster-id"]
            directories = json.loads(identity["directories"]).items()
            kafka.voters = {int(one): parse_id(text) for one, text in directories if one.isdigit()}
        if "sluice.dev/broker" in meta["labels"]:
            self.loaded[node] = files
            host = f"{meta['name']}.{self._name}-nodes.{self._namespace}.svc"
            kafka.start_broker(
                node, host=host, port=_REPLICATION_PORT, knows_open_listeners=node in self.with_new_classes
            )
        since = datetime.fromtimestamp(kafka.now(), UTC).strftime("%Y-%m-%dT%H:%M:%SZ")
        container = {"name": "kafka", "ready": True, "restartCount": 0, "state": {"running": {"startedAt": since}}}
        status = {
            "phase": "Running",
            "conditions": [{"type": "Ready", "status": "True", "lastTransitionTime": since}],
            "containerStatuses": [container],
        }
        self._server.merge("Pod", self._namespace, meta["name"], {"status": status})

    def _reload(self, node):
        """Kafka keeps its files unless the old and the new ones accept each other."""
        pod = next((one for one in self._list("Pod") if one["metadata"]["uid"] == self._running.get(node)), None)
        if pod is None or node not in self.loaded or (new := self._read_files(pod)) is None:
            return
        old = self.loaded[node]
        if all(self.accepts(one["cluster-ca.pem"], _find_keystore(other)) for one, other in ((old, new), (new, old))):
            self.loaded[node] = new

    def _answer_as_image(self, request, version, principal, node):
        """A login acts as its User's principal, and a change of a broker's configuration reloads its files."""
        principal = OPERATOR_PRINCIPAL if principal == "User:sluice-operator" else principal  # as checks know it
        if "~" in (principal or "") and (owner := self.find_principal(principal.removeprefix("User:"))):
            principal = f"User:{owner}"
        if request.name.startswith("IncrementalAlterConfigs") and not request.validate_only:
            for resource in request.resources:
                if resource.resource_type == 4 and resource.resource_name:
                    self._reload(int(resource.resource_name))
        return self._answer(request, version, principal, node)


def _read_image(pod):
    return pod["spec"]["containers"][0]["image"]


def _find_keystore(files):
    return files.get("keystore-replication.pem") or files["keystore.pem"]


def parse_id(text):
    return uuid.UUID(bytes=base64.urlsafe_b64decode(f"{text}=="))
