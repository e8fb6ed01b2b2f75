"""A Kafka's listener, a token endpoint and a registry, each of which accepts only the credentials drawn for it."""

import base64
import hashlib
import hmac
import json
from contextlib import asynccontextmanager
from datetime import datetime
from urllib.parse import parse_qsl, quote, unquote, urlencode, urlsplit

from harness.servers.schema_registry import StandInRegistry
from harness.simulation.kafka.errors import CODES
from harness.simulation.subjects.endpoints.certificates import find_fault, is_server_trusted, issue
from harness.simulation.subjects.endpoints.company import put_secret
from sluice.kafka.errors import KafkaUnreachableError, error_from_code
from sluice.kafka.schema_registry import RegistryDownError
from sluice.kafka.tokens import TokenError

SECRET = "s3cr:t+"
"""The beginning of each password and client secret. It has characters that need escaping."""
_REGION = "eu-central-1"
_TYPES = (None, "TLS", "SCRAM-SHA-512", "SCRAM-SHA-256", "PLAIN", *["AWS_MSK_IAM"] * 2, *["OAUTHBEARER"] * 5)
_MECHANISMS = {None: None, "TLS": None, "AWS_MSK_IAM": "OAUTHBEARER"}


class _Server:
    """``replace_credentials`` gives it new ones and a new CA, and writes the Secrets that the spec names."""

    def __init__(self, simulation, name, *, is_public):
        self._simulation, self._name, self._is_public = simulation, name, is_public
        self._generation = 0

    def _replace_secrets(self):
        self._generation += 1
        self._secret = f"{SECRET}{self._name}-{self._generation}"
        self._clients_root = issue(f"Clients of {self._name}", self._simulation.now, 7000)
        self._root = None if self._is_public else issue(f"Root of {self._name}", self._simulation.now, 7000)

    def _issue_client_certificate(self):
        files = issue("sluice", self._simulation.now, 400, self._clients_root).files()
        return {key: files[key] for key in ("tls.crt", "tls.key")}

    def _accepts_certificate(self, pem):
        return bool(pem) and find_fault(pem, self._clients_root.pem, self._simulation.now) is None

    def _refer_to_ca(self):
        return {} if self._is_public else {"caSecretRef": {"name": f"{self._name}-ca", "key": "bundle.pem"}}

    def _publish_ca(self):
        if self._root:
            put_secret(self._simulation, f"{self._name}-ca", {"bundle.pem": self._root.pem})


class KafkaListener(_Server):
    """The only listener of an external Kafka.

    Attributes:
        fields: the fields of ``external`` that lead to it.
        is_used: whether Sluice has logged in with the present credentials.
    """

    def __init__(self, simulation, chance, name, kafka):
        super().__init__(simulation, name, is_public=chance.random() < 0.25)
        self._kafka, self._type, self.endpoint = kafka, chance.choice(_TYPES), None
        self._has_tls = not (self._type or "SCRAM").startswith("SCRAM") or chance.random() < 0.7
        login, address = {"type": self._type, "secretName": name}, f"{name}.example:9094"
        if self._type == "OAUTHBEARER":
            if chance.random() < 0.8:
                self.endpoint = TokenEndpoint(simulation, chance, f"{name}-oauth", self._issue_token)
                login["clientCredentials"] = self.endpoint.fields
            login |= chance.choice(({}, {"extensions": {"logicalCluster": "lkc-1", "identityPoolId": "sluice"}}))
        elif self._type == "AWS_MSK_IAM" and chance.random() < 0.7:
            login["region"] = _REGION
        elif self._type == "AWS_MSK_IAM":
            address = f"b-1.{name}.c2.kafka.{_REGION}.amazonaws.com:9098"
        self._extensions = login.get("extensions", {})
        self.fields = {"bootstrapServers": ["retired.example:9094", address]}
        if self._has_tls:
            self.fields |= {"tls": self._refer_to_ca()}
        if self._type:
            self.fields |= {"authentication": login}
        simulation.network.add(address, kafka)
        kafka.check_client, kafka.trusts = self._check_client, self._accepts_certificate
        # Clients keep their connections when a Secret has a new token, and show it when their session ends.
        kafka.longest_token_session = 60
        self.replace_credentials()

    def replace_credentials(self):
        self._replace_secrets()
        self._publish_ca()
        self._kafka.tokens.clear()
        values = {"username": "sluice", "password": self._secret}
        if self.endpoint:
            values = self.endpoint.replace_credentials()
        elif self._type == "OAUTHBEARER":
            values = {"token": self._issue_token()}
        elif self._type == "AWS_MSK_IAM":
            values = {"AWS_ACCESS_KEY_ID": f"AKIA{self._generation}", "AWS_SECRET_ACCESS_KEY": self._secret}
        elif self._type == "TLS":
            values = self._issue_client_certificate()
        elif self._type:
            self._kafka.set_password("sluice", self._secret, self._type)
        put_secret(self._simulation, self._name, values)
        self.is_used = self._generation > 1 and not self._type and not (self._has_tls and self._root)

    def _issue_token(self):
        expiry = int(self._simulation.now) + 3600
        claims = json.dumps({"sub": "sluice", "exp": expiry, "jti": self._name + str(self._generation)})
        token = f"e30.{base64.urlsafe_b64encode(claims.encode()).decode().rstrip('=')}.c2lnbmVk"
        self._kafka.tokens[token], self._kafka.token_expiries[token] = "sluice", expiry
        return token

    def _check_client(self, settings, where):
        if settings.tls != self._has_tls:
            raise KafkaUnreachableError(f"{where} can't be reached: it closes the connection")
        if settings.tls and not is_server_trusted(self._root, settings.ca_pem):
            raise KafkaUnreachableError(f"{where} can't be reached: its certificate isn't trusted")
        if self._type == "TLS" and not settings.cert_pem:
            raise KafkaUnreachableError(f"{where} can't be reached: it requires a client certificate")
        if (
            settings.sasl_mechanism != _MECHANISMS.get(self._type, self._type)
            or dict(settings.extensions) != self._extensions
        ):
            raise error_from_code(CODES["SASL_AUTHENTICATION_FAILED"], where)
        if self._type == "AWS_MSK_IAM":
            self._verify_signed_url(settings.tokens.latest.value)
        if settings.sasl_mechanism == "OAUTHBEARER":
            self.is_used |= settings.tokens.latest.value in self._kafka.tokens
        else:
            self.is_used |= (
                not self._type or settings.password == self._secret or self._accepts_certificate(settings.cert_pem)
            )

    def _verify_signed_url(self, token):
        """MSK's token is a URL with a signature of version 4, which is valid in one region."""
        query = dict(parse_qsl(urlsplit(base64.urlsafe_b64decode(f"{token}==").decode()).query))
        signed = sorted(item for item in query.items() if item[0] not in ("X-Amz-Signature", "User-Agent"))
        host, scope = (
            f"kafka.{_REGION}.amazonaws.com",
            [query["X-Amz-Date"][:8], _REGION, "kafka-cluster", "aws4_request"],
        )
        request = f"GET\n/\n{urlencode(signed, quote_via=quote)}\nhost:{host}\n\nhost\n{hashlib.sha256().hexdigest()}"
        digest = hashlib.sha256(request.encode()).hexdigest()
        text = f"AWS4-HMAC-SHA256\n{query['X-Amz-Date']}\n{'/'.join(scope)}\n{digest}"
        key = f"AWS4{self._secret}".encode()
        for part in (*scope, text):
            key = hmac.digest(key, part.encode(), "sha256")
        if key.hex() == query["X-Amz-Signature"]:
            expiry = datetime.fromisoformat(query["X-Amz-Date"]).timestamp() + int(query["X-Amz-Expires"])
            self._kafka.tokens[token], self._kafka.token_expiries[token] = "sluice", expiry


class TokenEndpoint(_Server):
    """An OAuth server with the grant ``client_credentials`` (RFC 6749). It takes the secret in one place only."""

    def __init__(self, simulation, chance, name, issue_token):
        super().__init__(simulation, name, is_public=chance.random() < 0.25)
        self._issue_token, self._takes_basic = issue_token, chance.random() < 0.5
        self._form = {
            key: text for key, text in (("scope", "kafka admin"), ("audience", name)) if chance.random() < 0.7
        }
        self.fields = {"tokenUrl": f"https://{name}.example/token", **self._form, **self._refer_to_ca()}

    def replace_credentials(self):
        """Returns the values of the client's Secret."""
        self._replace_secrets()
        self._publish_ca()
        return {"clientId": "sluice", "clientSecret": self._secret}

    def answer(self, client, form, headers):
        """The status and the JSON for a request of the product's `ClientCredentials`."""
        if client.url != self.fields["tokenUrl"]:
            return 404, {}
        if not is_server_trusted(self._root, client.ca_pem):
            raise TokenError(f"the token endpoint {client.url} can't be reached: its certificate isn't trusted")
        basic = base64.b64decode(headers.get("Authorization", "").removeprefix("Basic ")).decode().split(":")
        given = list(map(unquote, basic)) if self._takes_basic else [form.get("client_id"), form.get("client_secret")]
        if given != ["sluice", self._secret]:
            return 401, {"error": "invalid_client"}
        wanted = {"grant_type": "client_credentials", "scope": None, "audience": None} | self._form
        if wrong := [key for key, text in wanted.items() if form.get(key) != text]:
            return 400, {"error": "invalid_scope" if wrong == ["scope"] else "invalid_request"}
        return 200, {"access_token": self._issue_token(), "token_type": "Bearer", "expires_in": 3600}


class GuardedRegistry(_Server):
    """A schema registry behind TLS. ``fields`` is the value of ``schemaRegistry``."""

    def __init__(self, simulation, chance, name):
        super().__init__(simulation, name, is_public=chance.random() < 0.3)
        self.registry, self._login = StandInRegistry(), chance.choice(("password", "token", "certificate"))
        self.fields = {"url": f"https://{name}.example{chance.choice(('', '/apis/ccompat/v7'))}", "secretName": name}
        self.replace_credentials()

    def replace_credentials(self):
        self._replace_secrets()
        values, self._authorization = self._issue_client_certificate(), None
        if self._login == "password":
            values = {"username": "sluice", "password": self._secret}
            self._authorization = f"Basic {base64.b64encode(f'sluice:{self._secret}'.encode()).decode()}"
        elif self._login == "token":
            values, self._authorization = {"token": f"{self._secret}\n"}, f"Bearer {self._secret}"
        put_secret(self._simulation, self._name, values | ({"ca.crt": self._root.pem} if self._root else {}))

    @asynccontextmanager
    async def connect(self, access):
        """In place of the product's ``connect_by_http``."""

        async def send(method, path, body):
            if access.url != self.fields["url"]:
                raise RegistryDownError("can't be reached: Name or service not known")
            if not is_server_trusted(self._root, access.ca_pem):
                raise RegistryDownError("has a certificate that isn't trusted")
            if self._login == "certificate" and not self._accepts_certificate(access.cert_pem):
                raise RegistryDownError("can't be reached: certificate required")
            if access.authorization != self._authorization:
                return 401, {"error_code": 401, "message": "Unauthorized"}
            return self.registry.answer(method, path, body)

        yield send
