"""A company's PKI: certificates in Secrets, and cert-manager with its issuers."""

from dataclasses import dataclass

from harness.simulation.subject import to_seconds
from harness.simulation.subjects.cluster import CLUSTER
from harness.simulation.subjects.endpoints.certificates import DAY, issue
from harness.simulation.subjects.users.credentials import encode_values
from harness.tls.company_pki import Issued

_GROUP = "cert-manager.io"
_ISSUER_KINDS = (
    {},
    {"kind": "ClusterIssuer"},
    *[{"kind": "AWSPCAClusterIssuer", "group": "awspca.cert-manager.io"}] * 2,
)
_DURATIONS = (None, "30d", "1080h")
"""A third of each is longer than any overlap, so a change of the source never meets an expiry."""


def put_secret(simulation, name, values):
    metadata = {"namespace": CLUSTER.namespace, "name": name}
    simulation.kubernetes.put({"kind": "Secret", "metadata": metadata, "data": encode_values(values)})


@dataclass(frozen=True)
class Source:
    """The fields of a spec that lead to a certificate, and the CA below a root of its own that signs it."""

    fields: dict
    signer: Issued

    @property
    def root(self):
        return self.signer.by


class CompanyPki:
    """Call `play` whenever a Certificate may have changed or become due.

    cert-manager issues a Certificate when its spec changes, and after two thirds of its duration. Keys are always EC.

    Attributes:
        renewals: the time at which cert-manager renews each Certificate, by its name.
    """

    def __init__(self, simulation):
        self._simulation = simulation
        self._issuers, self._issued, self._count = {}, {}, 0
        self.renewals = {}
        for kind in ("Certificate", "CertificateRequest"):
            simulation.kubernetes.serve(f"{_GROUP}/v1", kind)

    def draw_source(self, chance, hosts=None):
        """Provide a certificate for these hosts, or else a CA."""
        self._count += 1
        simulation, name = self._simulation, f"company-{self._count}"
        root = issue(f"Root of {name}", simulation.now - DAY, 7000)
        signer = issue(f"Issuing CA of {name}", simulation.now - DAY, 6000, root, is_ca=True)
        fields, has_root = {}, chance.random() < 0.5
        if not has_root:
            put_secret(simulation, f"{name}-roots", {"roots.pem": root.pem})
            fields["caSecretRef"] = {"name": f"{name}-roots", "key": "roots.pem"}
        if chance.random() < 0.35:
            issued = issue(f"Kafka of {name}", simulation.now, 400, signer, hosts=hosts, is_ca=hosts is None)
            put_secret(simulation, name, {key: text for key, text in _write_files(issued, has_root).items() if text})
            return Source(fields | {"secretName": name}, signer)
        fields["issuerRef"] = {"name": name, **chance.choice(_ISSUER_KINDS)}
        self._issuers[_identify_issuer(fields["issuerRef"])] = signer, has_root
        return Source(fields | ({"duration": duration} if (duration := chance.choice(_DURATIONS)) else {}), signer)

    def play(self):
        bodies = self._simulation.kubernetes.peek_all("Certificate", CLUSTER.namespace)
        self.renewals = {
            name: self.renewals[name] for one in bodies if (name := one["metadata"]["name"]) in self.renewals
        }
        for body in bodies:
            meta = body["metadata"]
            is_due = self._simulation.now >= self.renewals.get(meta["name"], float("inf"))
            if is_due or self._issued.get(meta["uid"]) != meta["generation"]:
                self._issued[meta["uid"]] = meta["generation"]
                conditions = [
                    one | {"observedGeneration": meta["generation"]} for one in self._issue(meta, body["spec"])
                ]
                status = {"status": {"conditions": conditions}}
                self._simulation.kubernetes.merge("Certificate", CLUSTER.namespace, meta["name"], status)

    def _issue(self, meta, spec):
        """Fill the Certificate's Secret, if its issuer exists. Returns its conditions."""
        simulation, issuer = self._simulation, _identify_issuer(spec["issuerRef"])
        if issuer not in self._issuers:
            issuing = {"type": "Issuing", "status": "True", "lastTransitionTime": simulation.write_date(simulation.now)}
            return [{"type": "Ready", "status": "False"}, issuing]
        signer, has_root = self._issuers[issuer]
        seconds = sum(map(to_seconds, spec["duration"].replace("h", "h ").replace("m", "m ").split()))
        hosts, is_ca = [*spec.get("dnsNames", ()), *spec.get("ipAddresses", ())], spec.get("isCA", False)
        files = _write_files(
            issue(spec.get("commonName", "kafka"), simulation.now, seconds / DAY, signer, hosts=hosts, is_ca=is_ca),
            has_root,
        )
        notes = {f"{_GROUP}/issuer-{part}": text for part, text in zip(("group", "kind", "name"), issuer, strict=True)}
        data = {key: text or None for key, text in encode_values(files).items()}
        patch = {"metadata": {"annotations": notes, "labels": spec["secretTemplate"]["labels"]}, "data": data}
        simulation.kubernetes.merge("Secret", CLUSTER.namespace, spec["secretName"], patch, manager="cert-manager")
        self.renewals[meta["name"]] = simulation.now + seconds * 2 / 3
        return [{"type": "Ready", "status": "True"}]


def _identify_issuer(reference):
    return reference.get("group", _GROUP), reference.get("kind", "Issuer"), reference["name"]


def _write_files(issued, has_root):
    return issued.files() | ({} if has_root else {"ca.crt": ""})
