"""An external Kafka that takes tokens. An OAuth server issues them, or a program that writes them into a Secret."""

import base64
import itertools
import json
import random
from unittest.mock import patch

from harness.simulation.kubernetes.values import merge_patch
from harness.simulation.subject import Subject, action
from harness.simulation.subjects.cluster import CLUSTER
from harness.simulation.subjects.faults import REPORT_SECONDS
from harness.simulation.subjects.users.credentials import encode_values, read_secret
from sluice.api.objects import Key
from sluice.kafka.token_sources import ClientCredentials

_STORED = Key("Secret", CLUSTER.namespace, "token")
_CLIENT = Key("Secret", CLUSTER.namespace, "client")
_CLIENT_SECRET = "known to the OAuth server"
_SIGNATURE = "c2lnbmF0dXJl"
_SERVER = {"tokenUrl": "https://login.example/token"}
_LOGINS = {
    "server": {"type": "OAUTHBEARER", "secretName": _CLIENT.name, "clientCredentials": _SERVER},
    "Secret": {"type": "OAUTHBEARER", "secretName": _STORED.name, "clientCredentials": None},
    "password": {"type": "SCRAM-SHA-512", "secretName": "sluice-login", "clientCredentials": None},
}
_LIVES = (300, 300, 3600)
"""The manual: tokens are issued for 5 minutes or more."""
_LEAD_SECONDS = 120
"""The manual: a token in a Secret is replaced 2 minutes before it expires."""
_CAUSES = {"server": "status 503", "Secret": f"Secret {_STORED.name}"}


class Tokens(Subject):
    """Both issuers stop and start together. All Kafkas take their tokens, and replays use the cluster's namespace."""

    name = "tokens"
    tick_seconds = 30

    def prepare(self):
        simulation = self.simulation
        chance = random.Random(f"tokens {simulation.seed}")  # noqa: S311 - it has to be repeatable
        self._source, self._life = chance.choice(("server", "Secret")), chance.choice(_LIVES)
        self._is_issuing, self._changed, self._numbers = True, simulation.now, itertools.count()
        self._expiries = {"server": 0, "Secret": 0}
        self._read_notices = 0
        login = {"external": {"tls": {}, "authentication": _LOGINS[self._source]}}
        simulation.cluster.spec = merge_patch(simulation.cluster.spec, login)
        simulation.workers.namespace = CLUSTER.namespace
        simulation.keep(patch.object(ClientCredentials, "_post", self._answer_as_server))
        self._write(_CLIENT, clientId="sluice", clientSecret=_CLIENT_SECRET)
        self.tick(0)

    def tick(self, seconds):
        if self._is_issuing and self._expiries["Secret"] - self.simulation.now <= _LEAD_SECONDS + self.tick_seconds:
            self._write(_STORED, token=self._issue("Secret"))

    @action(3, when=lambda tokens: tokens._is_issuing)
    def stop_issuers(self):
        self._is_issuing, self._changed = False, self.simulation.now

    @action(4, always=True, when=lambda tokens: not tokens._is_issuing)
    def start_issuers(self):
        self.heal()

    @action(1.5, when=lambda tokens: tokens._is_issuing)
    def replace_signing_key(self):
        """Brokers refuse all earlier tokens from now on."""
        self.simulation.kafka.tokens.clear()
        self._changed = self.simulation.now
        self._write(_STORED, token=self._issue("Secret"))

    @action(1.5, source=_LOGINS, when=lambda tokens, source: tokens._is_issuing and source != tokens._source)
    def change_login(self, source):
        if self.simulation.edit(CLUSTER, {"external": {"authentication": _LOGINS[source]}}):
            self._source, self._changed = source, self.simulation.now

    @action(3, always=True, when=lambda tokens: tokens.simulation.faults.is_calm())
    def wait_for_report(self):
        self.simulation.wait(REPORT_SECONDS)

    def heal(self):
        self._is_issuing, self._changed = True, self.simulation.now
        self.tick(0)

    def check(self):
        simulation = self.simulation
        notices, self._read_notices = simulation.notices[self._read_notices :], len(simulation.notices)
        for notice in notices:
            if _SIGNATURE in notice.text or _CLIENT_SECRET in notice.text:
                simulation.violate("no message shows a token or a client secret", notice)
        for body in simulation.kubernetes.peek_all("Secret"):
            if body["metadata"]["name"] != _CLIENT.name and _CLIENT_SECRET in read_secret(body).values():
                simulation.violate("workers never get the client secret", body["metadata"]["name"])
        if self._source == "password" or not simulation.faults.has_had_time(self._changed):
            return
        ready, expiry = simulation.get_condition(CLUSTER), self._expiries[self._source]
        if self._is_issuing:
            if ready["status"] != "True" or "token" in ready["message"]:
                simulation.violate("a cluster is ready while tokens are issued", ready)
        elif simulation.faults.has_had_time(expiry) and (
            ready["status"] == "True" or _CAUSES[self._source] not in ready["message"]
        ):
            simulation.violate("a cluster without a valid token says why", ready)

    async def _answer_as_server(self, *_):
        if not self._is_issuing:
            return 503, {}
        return 200, {"access_token": self._issue("server"), "expires_in": self._life}

    def _issue(self, source):
        expiry = self._expiries[source] = int(self.simulation.now) + self._life
        claims = json.dumps({"sub": "sluice", "exp": expiry, "jti": next(self._numbers)})
        token = f"e30.{base64.urlsafe_b64encode(claims.encode()).decode().rstrip('=')}.{_SIGNATURE}"
        kafka = self.simulation.kafka
        kafka.tokens[token], kafka.token_expiries[token] = "sluice", expiry
        return token

    def _write(self, key, **values):
        metadata = {"namespace": key.namespace, "name": key.name}
        self.simulation.kubernetes.put({"kind": "Secret", "metadata": metadata, "data": encode_values(values)})
