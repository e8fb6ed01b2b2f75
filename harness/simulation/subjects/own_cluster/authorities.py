"""The CAs of a cluster that Sluice runs: rotated after a leak, put in by hand, and brought back from a backup."""

from datetime import UTC, datetime, timedelta

from cryptography import x509
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat

from harness.simulation.subject import Subject, action
from harness.simulation.subjects.cluster import CLUSTER
from harness.simulation.subjects.users.credentials import encode_values, read_secret
from harness.simulation.subjects.users.promises import USERS, to_secret_key
from sluice.api.objects import Key

_SECRETS = {"ca": "cluster-ca", "clients-ca": "clients-ca"}
_PUBLISHED = Key("Secret", CLUSTER.namespace, f"{CLUSTER.name}-ca-cert")
_TRUSTSTORES = ("cluster-ca.pem", "clients-ca.pem")


def _to_key(authority):
    return Key("Secret", CLUSTER.namespace, f"{CLUSTER.name}-{_SECRETS[authority]}")


def _write_pem(certificate):
    return certificate.public_bytes(Encoding.PEM).decode()


def _create_authority(name, now, issuer=None):
    """Certificate and key of a CA; ``issuer`` is such a pair too."""
    key, subject = ec.generate_private_key(ec.SECP256R1()), x509.Name.from_rfc4514_string(f"CN={name}")
    above, signer = (issuer[0].subject, issuer[1]) if issuer else (subject, key)
    start = datetime.fromtimestamp(now, UTC) - timedelta(days=1)
    end = issuer[0].not_valid_after_utc if issuer else start + timedelta(days=7000)
    builder = x509.CertificateBuilder(above, subject, key.public_key(), x509.random_serial_number(), start, end)
    builder = builder.add_extension(x509.BasicConstraints(ca=True, path_length=None), critical=True)
    return builder.sign(signer, hashes.SHA256()), key


def _has_keys(authorities, **_):
    return "keys" in authorities.simulation.get_status(CLUSTER)


class Authorities(Subject):
    """It comes after ``users``, whose clients a new CA may concern."""

    name = "authorities"

    def __init__(self, simulation):
        super().__init__(simulation)
        self._count = 0
        self._root = self._first = self._dropped = None
        self._leaked = False
        self._trusting = {}

    def begin(self):
        self._root = _create_authority("Company root", self.simulation.now)
        self._first = self.simulation.get(_to_key("ca"))
        self.simulation.cluster.nodes.connected = self._list_connections

    @action(2.5, authority=("ca", "ca", "clients-ca", "quorum-ca"), when=_has_keys)
    def rotate(self, authority):
        self._count += 1
        self._leaked |= authority == "ca" and self.simulation.get(_to_key("ca"))["data"] == self._first["data"]
        self.simulation.annotate(CLUSTER, {f"sluice.dev/rotate-{authority}": f"{self._count} leaked"})

    @action(0.7, authority=_SECRETS, file=("chain", "certificate and key"))
    def put_own(self, authority, file):
        """The company's PKI has issued a CA for Kafka."""
        self._count += 1
        if authority == "ca" and self.simulation.get(_to_key("ca"))["data"] == self._first["data"]:
            self._leaked = False  # Sluice hasn't replaced it, and won't.
        issuer = self._root if file == "chain" else None
        certificate, key = _create_authority(f"Kafka {self._count}", self.simulation.now, issuer)
        key_pem = key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption()).decode()
        text = _write_pem(certificate) + (_write_pem(issuer[0]) if issuer else key_pem)
        self.simulation.kubectl(
            "patch", *_to_key(authority), {"data": encode_values({"ca.crt": text, "ca.key": key_pem})}
        )

    @action(1, when=lambda authorities: authorities._dropped)
    def apply_first_secret(self):
        """Git has the Secret of the listeners' first CA."""
        self.simulation.kubectl("patch", *_to_key("ca"), {"data": self._first["data"]})

    @action(1)
    def skip_months(self):
        self.simulation.skip(130 * 86_400, looks=2)

    def notice_restore(self, backup_time, with_statuses):
        self._leaked = self._dropped = False
        self._trusting.clear()

    def heal(self):
        self.simulation.wait(70)
        self.simulation.cluster.delete_advised_pods()

    def check(self):
        simulation, loaded = self.simulation, self.simulation.cluster.nodes.loaded.values()
        if self._root is None or not loaded:
            return
        if any(_write_pem(self._root[0]) in files[name] for files in loaded for name in _TRUSTSTORES):
            simulation.violate("brokers don't trust the CAs above their own", "a broker trusts the company's root")
        first = read_secret(self._first)["ca.crt"]
        is_trusted = any(first in files["cluster-ca.pem"] for files in loaded)
        if self._dropped and is_trusted:
            simulation.violate("a CA that was replaced after a leak stays untrusted", "a broker trusts the first CA")
        # After a restore, brokers have later files than Kubernetes until they restart.
        is_published = first in read_secret(simulation.get(_PUBLISHED)).get("ca.crt", first)
        is_gone = not (is_trusted or is_published) and len(loaded) == len(simulation.kafka.brokers)
        self._dropped = self._leaked and (self._dropped or is_gone)
        for user in USERS.values():
            self._check_trust(user)

    def _check_trust(self, user):
        simulation, nodes, secret = self.simulation, self.simulation.cluster.nodes, to_secret_key(user)
        trusted = read_secret(simulation.get(secret)).get("ca.crt", "")
        if "PRIVATE KEY" in trusted:
            simulation.violate("no key of a CA leaves its namespace", f"ca.crt of {secret} has one")
        had, self._trusting[user] = self._trusting.get(user), None
        if all(nodes.is_signed(trusted, nodes.find_keystore(node)) for node in nodes.loaded):
            # Until the cluster has status.keys, a CA takes over by restarts.
            # Sluice names Secrets when the new CA begins to sign: too early for one that somebody puts back later.
            in_time = had == trusted or all(nodes.is_signed(trusted, one) for one in nodes.list_next_keystores())
            self._trusting[user] = trusted if _has_keys(self) and in_time else None
        elif had == trusted and _has_keys(self) and simulation.get_status(user).get("secretName"):
            name = f"{secret.namespace}/{secret.name}"
            if not any(f"{name} " in one.text or f"{name}," in one.text for one in simulation.find_notices(CLUSTER)):
                simulation.violate("a working client is named before it is cut off", f"{name} lacks the brokers' CA")

    def _list_connections(self):
        return [(client.credentials.login, client.address) for client in self.simulation.users.clients]
