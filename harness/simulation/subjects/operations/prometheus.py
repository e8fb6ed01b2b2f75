"""A Prometheus behind a proxy with a token and a CA of its own. It answers instant queries as the HTTP API does."""

import base64
import json
import ssl
from collections import defaultdict

from harness.simulation.subjects.cluster import CLUSTER
from harness.simulation.subjects.users.credentials import read_secret
from sluice.observability.http_pages import FetchError

ACCESS = {
    "address": "https://prometheus.monitoring:9090",
    "tokenSecretRef": {"name": "monitoring", "key": "token"},
    "caSecretRef": {"name": "monitoring", "key": "ca.crt"},
}
"""The fields of ``upgrade.analysis.prometheus`` that lead to it."""
_TOKEN = "let-me-read"


class PlayedPrometheus:
    """``values`` has the only series of each query that has one, and ``asked`` the times at which each was asked."""

    def __init__(self, simulation):
        self._simulation = simulation
        self.values, self.asked = {}, defaultdict(list)
        self._authority = None

    def issue_credentials(self):
        """Put the token and the CA into a Secret. Any CA will do, so it is a copy of the cluster's."""
        server = self._simulation.kubernetes
        pem = read_secret(server.peek("Secret", CLUSTER.namespace, f"{CLUSTER.name}-ca-cert"))["ca.crt"]
        self._authority = ssl.PEM_cert_to_DER_cert(pem)
        data = {key: base64.b64encode(text.encode()).decode() for key, text in (("token", _TOKEN), ("ca.crt", pem))}
        server.put({"kind": "Secret", "metadata": {"namespace": CLUSTER.namespace, "name": "monitoring"}, "data": data})

    async def fetch_page(self, session, url, parameters, headers):
        """In place of the product's function of this name."""
        if url != f"{ACCESS['address']}/api/v1/query":
            raise FetchError("it can't be reached: Name or service not known")
        trusted = session.connector._ssl
        if not isinstance(trusted, ssl.SSLContext) or self._authority not in trusted.get_ca_certs(binary_form=True):
            raise FetchError("its certificate isn't trusted: unable to get local issuer certificate")
        if headers.get("Authorization") != f"Bearer {_TOKEN}":
            return 401, b"Unauthorized\n"
        query, now = dict(parameters)["query"], self._simulation.now
        self.asked[query].append(now)
        series = [{"metric": {}, "value": [now, str(self.values[query])]}] if query in self.values else []
        return 200, json.dumps({"status": "success", "data": {"resultType": "vector", "result": series}}).encode()
