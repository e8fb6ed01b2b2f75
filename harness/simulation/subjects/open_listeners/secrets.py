"""A User with credentials, whose Secret may also have the keys that Strimzi writes."""

import base64
import json
import re
from functools import lru_cache

from cryptography.hazmat.primitives.serialization import load_pem_private_key, pkcs12

from harness.simulation.subject import Subject, action
from harness.simulation.subjects.cluster import CLUSTER_REF
from harness.simulation.subjects.endpoints.broker import split_address
from harness.simulation.subjects.endpoints.routing import ConnectionFailedError
from harness.simulation.subjects.open_listeners.cluster import SCRAM
from harness.simulation.subjects.users.credentials import Credentials, read_certificate, read_secret
from harness.simulation.subjects.users.promises import REVOKE, to_secret_key
from sluice.api.objects import Key

APP = Key("User", "shop", "checkout")
_SECRET = to_secret_key(APP)
_LISTENERS = {SCRAM: "scram", "TLS": "tls"}
_STRIMZI_KEYS = {SCRAM: {"sasl.jaas.config"}, "TLS": {"user.p12", "user.password"}}
_ALL_STRIMZI_KEYS = set().union(*_STRIMZI_KEYS.values())
_JAAS = re.compile(
    r'org\.apache\.kafka\.common\.security\.scram\.ScramLoginModule required username="(.*)" password="(.*)";'
)
_MATCHES = "Strimzi's keys in a Secret always match its credentials"


@lru_cache(maxsize=64)
def _is_keystore_of(encoded_keystore, password, certificate_pem, key_pem):
    try:
        key, certificate, _ = pkcs12.load_key_and_certificates(base64.b64decode(encoded_keystore), password.encode())
    except ValueError:
        return False
    has_key = key is not None and key.public_key() == load_pem_private_key(key_pem.encode(), None).public_key()
    return has_key and certificate == read_certificate(certificate_pem)


def _find_stale_key(secret):
    data = read_secret(secret)
    if "sasl.jaas.config" in data:
        found = _JAAS.fullmatch(data["sasl.jaas.config"])
        if found is None or found.groups() != (data.get("username"), data.get("password")):
            return "sasl.jaas.config"
    if "user.p12" in data:
        parts = [data.get(key) for key in ("user.password", "user.crt", "user.key")]
        if None in parts or not _is_keystore_of(secret["data"]["user.p12"], *parts):
            return "user.p12"
    return None


def _has_user(secrets):
    return secrets.simulation.get(APP) is not None


class StrimziKeys(Subject):
    """A client may still have the certificate that Strimzi issued, until something replaces the User's first login."""

    name = "secrets"

    def prepare(self):
        self._count, self._old_certificate = 0, None
        self._is_old_certificate_due = False
        self.simulation.kubernetes.watch(self._note_secret, {"Secret"})

    def begin(self):
        simulation, chance = self.simulation, self.simulation.cluster.chance
        authentication, strimzi_keys = chance.choice(list(_LISTENERS)), chance.random() < 0.8
        self.apply_user(authentication=authentication, strimzi_keys=strimzi_keys, then=4)
        self._old_certificate = simulation.strimzi.issue_certificate(APP.name)
        self._is_old_certificate_due = simulation.strimzi.lends_authorities and authentication == "TLS" and strimzi_keys
        simulation.gitops.back_up(then=0)

    @action(2, always=True, authentication=_LISTENERS, strimzi_keys=(True, True, False))
    def apply_user(self, authentication, strimzi_keys):
        self._is_old_certificate_due = False
        spec = {
            "clusterRef": CLUSTER_REF,
            "authentication": authentication,
            "listener": _LISTENERS[authentication],
            "strimziKeys": strimzi_keys,
            "acls": [{"resource": "Topic", "name": "orders", "operations": ["Read"]}],
        }
        self.simulation.apply(*APP, spec)

    @action(1.5, when=_has_user)
    def rotate(self):
        self._request("sluice.dev/rotate")

    @action(1.5, when=_has_user)
    def revoke(self):
        self._request(REVOKE)

    @action(0.5, when=_has_user)
    def delete_secret(self):
        self._is_old_certificate_due = False
        self.simulation.delete(_SECRET)

    def _request(self, annotation):
        self._count += 1
        self._is_old_certificate_due = False
        self.simulation.annotate(APP, {annotation: f"request {self._count}"})

    # Checks

    def _note_secret(self, change, body):
        if change != "DELETED" and body["metadata"]["name"] == _SECRET.name and (key := _find_stale_key(body)):
            self.simulation.cluster.note_breach(_MATCHES, key)

    def check(self):
        user = self.simulation.get(APP)
        if user is None or "deletionTimestamp" in user["metadata"]:
            self._is_old_certificate_due = False

    def check_settled(self):
        simulation, cluster = self.simulation, self.simulation.cluster
        if not cluster.can_run_spec or not simulation.is_ready(APP):
            return
        spec, secret = simulation.get(APP)["spec"], simulation.get(_SECRET)
        found = read_secret(secret).keys() & _ALL_STRIMZI_KEYS
        wanted = _STRIMZI_KEYS[spec["authentication"]] if spec["strimziKeys"] else set()
        cluster.require("a Secret has Strimzi's keys exactly if its User asks for them", found == wanted, found)
        self._check_client(secret)
        if self._is_old_certificate_due:
            old = Credentials(APP, APP.name, None, self._old_certificate, None, {})
            promise = "a certificate from the old clients' CA keeps working"
            cluster.require(promise, old.find_principal(simulation) == f"User:{APP.name}")

    def _check_client(self, secret):
        simulation, cluster = self.simulation, self.simulation.cluster
        promise = "a client that follows its Secret logs in as its User"
        config = json.loads(read_secret(secret)["librdkafka.json"])
        try:
            protocol = cluster.reach(*split_address(config["bootstrap.servers"])).protocol
        except ConnectionFailedError as error:
            protocol = error
        cluster.require(promise, protocol == config["security.protocol"], f"the listener has {protocol}")
        if "sasl.password" in config:
            credentials = Credentials(APP, config["sasl.username"], config["sasl.password"], None, None, secret)
        else:
            credentials = Credentials.read(APP, None, secret)
        principal = credentials.find_principal(simulation)
        cluster.require(promise, principal == f"User:{APP.name}", f"it is {principal}")
