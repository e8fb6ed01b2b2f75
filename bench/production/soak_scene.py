"""The objects that the operator manages during the soak: two small Kafka clusters, every other kind, and Secrets."""

import asyncio
import io
import itertools
import json
import secrets
from dataclasses import dataclass, field
from typing import Any, Final
from urllib.parse import urlsplit

import fastavro
from confluent_kafka import Producer

from bench.production.soak_namespace import SoakNamespace, retry, status_of
from bench.production.soak_servers import ACCESS_KEYS, AUDIENCE, CLIENT_ID, SoakServers
from harness.scenarios import kafka, objects
from harness.scenarios.cluster import KafkaCluster
from harness.scenarios.environment import Environment
from harness.scenarios.kubectl import Body, KubectlError
from harness.tls import company_pki
from harness.waiting import PATIENCE, wait_until
from sluice.archive.keys.root_keys import compute_fingerprint

CLUSTER: Final = "kafka"
REFERENCE: Final = {"name": CLUSTER}
COMPANY_CLUSTER: Final = "company"
"""It has a company's CAs, and is in an upgrade that Prometheus judges for the whole run."""
ORDERS: Final = 200
"""The number of records in the topic that replays read."""
SCHEMA_TOPICS: Final = {"Avro": "shipments", "Protobuf": "payments", "JSONSchema": "reviews"}
FIRST_FIELDS: Final = 20
_IDLE_TOPICS: Final = 20
_ORDER: Final = {"type": "record", "name": "Order", "fields": [{"name": "id", "type": "long"}]}


def make_object(kind: str, name: str, **spec: Any) -> Body:
    """One of Sluice's objects."""
    return {"apiVersion": objects.API, "kind": kind, "metadata": {"name": name}, "spec": spec}


def make_schema(format_: str, field_count: int, prefix: str = "field") -> Body:
    """A Topic's schema to register. Its fields are optional, so one with more of them is compatible."""
    names = [f"{prefix}_{number}" for number in range(field_count)]
    if format_ == "Avro":
        fields = [{"name": name, "type": "string", "default": ""} for name in names]
        definition = json.dumps({"type": "record", "name": "Shipment", "fields": fields})
    elif format_ == "Protobuf":
        lines = " ".join(f"string {name} = {number};" for number, name in enumerate(names, 1))
        definition = f'syntax = "proto3"; message Payment {{ {lines} }}'
    else:
        properties = {name: {"type": "string"} for name in names}
        definition = json.dumps({"type": "object", "properties": properties, "additionalProperties": False})
    return {"format": format_, "framing": "Confluent", "registry": "Register", "definition": definition}


@dataclass
class Scene:
    """The soak's objects and servers. Each ``renew_`` method writes a Secret with new content."""

    environment: Environment
    space: SoakNamespace
    servers: SoakServers
    operator_pod: Body
    root_keys: dict[str, str] = field(default_factory=dict)
    """The keys that the Archive ``main`` may need, in hex, by their fingerprints."""
    has_wrong_key: bool = False
    root_key_lock: asyncio.Lock = field(default_factory=asyncio.Lock)
    _access_keys: itertools.cycle[str] = field(default_factory=lambda: itertools.cycle(ACCESS_KEYS))
    _kafka_ca: str = ""
    _producer: Producer | None = None

    @property
    def operator_address(self) -> str:
        """The address from which the operator's requests come."""
        return str(self.operator_pod["status"]["podIP"])

    def _make_ca_bundle(self, needed: str | None = None) -> str:
        """The CA that is needed and a new one, so that the operator has to build another TLS context."""
        return (needed or self.servers.root.pem) + company_pki.authority("Next").pem

    async def renew_bucket_login(self, name: str) -> str:
        """Returns the access key. The CA in the writers' Secret stays, since another would restart them."""
        key, ca = next(self._access_keys), self.servers.root.pem if name == "bucket" else self._make_ca_bundle()
        login = {"AWS_ACCESS_KEY_ID": key, "AWS_SECRET_ACCESS_KEY": self.servers.s3.secret_key}
        await self.space.put_secret(name, login | {"ca.crt": ca})
        return key

    async def renew_root_key(self) -> str:
        """Add a root key; while the key is to be wrong, replace all by one. Returns the new key's fingerprint."""
        key = secrets.token_bytes(32)
        new = {compute_fingerprint(key): key.hex()}
        if not self.has_wrong_key:
            self.root_keys |= new
        await self.space.put_secret("archive-root", new if self.has_wrong_key else self.root_keys)
        return compute_fingerprint(key)

    async def renew_vault_token(self) -> str:
        """Returns the token."""
        answer = await asyncio.to_thread(self.servers.vault.request, "POST", "auth/token/create", {})
        token = str(answer["auth"]["client_token"])
        await self.space.put_secret("vault", {"token": token, "ca.crt": self._make_ca_bundle()})
        return token

    async def renew_token(self, name: str) -> str:
        """Returns the token, for a stand-in that accepts any."""
        token = secrets.token_hex(16)
        await self.space.put_secret(name, {"token": token, "ca.crt": self._make_ca_bundle()})
        return token

    async def renew_oauth_client(self) -> str:
        """Returns the client secret."""
        secret = secrets.token_hex(16)
        texts = {"clientId": CLIENT_ID, "clientSecret": secret, "ca.crt": self._make_ca_bundle()}
        await self.space.put_secret("oauth", texts)
        return secret

    async def renew_aws_key(self) -> str:
        """Returns the key's id."""
        key = f"KEY{secrets.token_hex(8)}"
        login = {"AWS_ACCESS_KEY_ID": key, "AWS_SECRET_ACCESS_KEY": secrets.token_hex(20)}
        await self.space.put_secret("aws", login | {"ca.crt": self._make_ca_bundle()})
        return key

    async def renew_company_ca(self, name: str) -> str:
        """Returns the certificate of the new CA, in PEM."""
        issued = company_pki.authority(f"{name} {secrets.token_hex(4)}", self.servers.root, days=365)
        await self.space.put_secret(name, issued.files())
        return issued.pem

    async def renew_listener_certificate(self) -> str:
        """Returns the certificate, in PEM."""
        issued = company_pki.leaf(self.servers.root, [self.environment.node_address])
        await self.space.put_secret("listener", issued.files())
        return issued.pem

    async def renew_password(self) -> str:
        """Give the User ``reader`` another password, and return it."""
        password = secrets.token_hex(16)
        await self.space.put_secret("password", {"password": password})
        return password

    async def renew_external_login(self, password: str) -> None:
        """The external cluster logs in as the User ``reader``."""
        texts = {"username": "reader", "password": password, "ca.crt": self._make_ca_bundle(self._kafka_ca)}
        await self.space.put_secret("external-login", texts)

    async def set_up(self) -> None:
        """Create everything, and wait until it is ready."""
        await retry(lambda: self.space.kube.create(objects.namespace(self.space.name)))
        for name in ("bucket", "bucket-admin"):
            await self.renew_bucket_login(name)
        fingerprint, password = await self.renew_root_key(), await self.renew_password()
        await self.renew_vault_token()
        await self.renew_token("registry")
        await self.renew_oauth_client()
        await self.renew_listener_certificate()
        await self.renew_token("prometheus")
        await self.renew_aws_key()
        for name in ("listeners-ca", "users-ca"):
            await self.renew_company_ca(name)
        cluster, _ = await self._apply_and_wait(self._make_cluster(), self._make_company_cluster())
        await self._begin_long_upgrade()
        orders, *_ = await self._apply_and_wait(*self._make_topics_and_users())
        await self._write_orders(status_of(orders)["schema"]["id"])
        self._kafka_ca = kafka.decoded(await self.space.get("Secret", f"{CLUSTER}-ca-cert") or {})["ca.crt"]
        await self.renew_external_login(password)
        await self._apply_and_wait(
            *await self._make_archives(fingerprint),
            *self._make_external_clusters(cluster),
            self._make_msk_cluster(),
            objects.group("billing", REFERENCE, ["orders"]),
            objects.group("analytics", REFERENCE, ["clicks"], lagObjective={"maxRecords": 100_000}),
            make_object(
                "ConsumerGroup", "watched", clusterRef={"name": "external"}, topics=["clicks"], groupId="analytics"
            ),
            make_object("RetentionHold", "case", clusterRef=REFERENCE, topics=["idle-0"], reason="it stays"),
        )

    async def _apply_and_wait(self, *bodies: Body) -> list[Body]:
        await self.space.apply(*bodies)
        return [await self.space.wait_ready(body["kind"], body["metadata"]["name"]) for body in bodies]

    def _make_cluster(self) -> Body:
        registry = {"url": self.servers.registry_relay.url, "secretName": "registry"}
        body = objects.cluster(CLUSTER, host=self.environment.node_address, schemaRegistry=registry)
        body["spec"]["nodePools"][0]["jvm"]["heap"] = "384m"
        body["spec"]["listeners"][-1]["certificate"] = {"secretName": "listener"}
        oidc = {"issuer": self.servers.issuer_relay.url, "audience": AUDIENCE, "caSecretRef": _ca_in("oauth")}
        body["spec"]["listeners"].append({"name": "tokens", "port": 9097, "authentication": "OIDC", "oidc": oidc})
        return body

    def _make_company_cluster(self) -> Body:
        keys = {"ca": {"secretName": "listeners-ca"}, "clientsCa": {"secretName": "users-ca"}, "caOverlap": "10s"}
        prometheus = {
            "address": self.servers.prometheus_relay.url,
            "tokenSecretRef": {"name": "prometheus", "key": "token"},
            "caSecretRef": _ca_in("prometheus"),
            "queries": [{"name": "errors", "query": "errors{pod='{{ pod }}'}", "max": 1}],
        }
        # The probe may fail on a busy machine, and a rollback would end the queries.
        upgrade = {"soakSeconds": 86_400, "analysis": {"failureLimit": 10_000, "prometheus": prometheus}}
        return objects.cluster(COMPANY_CLUSTER, host=self.environment.node_address, keys=keys, upgrade=upgrade)

    async def _begin_long_upgrade(self) -> None:
        await self._apply_and_wait(objects.user("company-client", {"name": COMPANY_CLUSTER}))
        change = {"spec": {"config": {"queued.max.requests": "400"}}}
        await self.space.patch("MessagingCluster", COMPANY_CLUSTER, change)
        async with asyncio.timeout(PATIENCE):
            await self.servers.prometheus_relay.wait_for_request(self.operator_address, "/api/v1/query")

    def _make_msk_cluster(self) -> Body:
        external = {
            "bootstrapServers": [urlsplit(self.servers.msk_relay.url).netloc],
            "tls": {"caSecretRef": _ca_in("aws")},
            "authentication": {"type": "AWS_MSK_IAM", "secretName": "aws", "region": "eu-central-1"},
            "readOnly": True,
        }
        return make_object("MessagingCluster", "msk", external=external)

    def _make_topics_and_users(self) -> list[Body]:
        order = {"format": "Avro", "framing": "Confluent", "registry": "Register", "definition": json.dumps(_ORDER)}
        reader = objects.user("reader", REFERENCE, authentication="SCRAM-SHA-512")
        reader["spec"]["passwordSecretRef"] = {"name": "password", "key": "password"}
        watcher = objects.user(CLIENT_ID, REFERENCE, authentication="OIDC")
        watcher["spec"]["subject"] = CLIENT_ID
        return [
            objects.topic("orders", REFERENCE, schema=order),
            objects.topic("clicks", REFERENCE, partitions=3),
            objects.topic("customers", REFERENCE, config={"cleanup.policy": "compact"}),
            *(
                objects.topic(name, REFERENCE, schema=make_schema(form, FIRST_FIELDS))
                for form, name in SCHEMA_TOPICS.items()
            ),
            *(objects.topic(f"idle-{number}", REFERENCE) for number in range(_IDLE_TOPICS)),
            objects.user("producer", REFERENCE),
            reader,
            watcher,
        ]

    async def _make_archives(self, fingerprint: str) -> list[Body]:
        """One with locks, and its root key in a Secret. One in Vault, whose bucket has no versions."""
        locked, plain = [await asyncio.to_thread(self.servers.s3.create_bucket, locked=is_) for is_ in (True, False)]
        storage = {"endpoint": self.servers.bucket_relay.url, "region": self.servers.s3.region, "secretName": "bucket"}
        common = {"clusterRef": REFERENCE, "topics": {"names": ["orders", "clicks"]}, "keep": "30d"}
        vault = {"address": self.servers.vault_relay.url, "secretName": "vault", "caSecretRef": _ca_in("vault")}
        return [
            make_object(
                "Archive",
                "main",
                storage=storage | {"url": f"s3://{locked}/main", "operatorSecretName": "bucket-admin"},
                encryption={"secretName": "archive-root", "confirmedCopy": fingerprint},
                lock="Governance",
                **common,
            ),
            make_object(
                "Archive",
                "second",
                storage=storage | {"url": f"s3://{plain}/second"},
                encryption={"vault": vault},
                **common,
            ),
        ]

    def _make_external_clusters(self, cluster: Body) -> list[Body]:
        """They watch the same Kafka, by a password and by tokens, so that no further JVM has to run."""
        endpoint = {"tokenUrl": f"{self.servers.issuer_relay.url}/token", "caSecretRef": _ca_in("oauth")}
        by_password = {"type": "SCRAM-SHA-512", "secretName": "external-login"}
        by_token = {"type": "OAUTHBEARER", "secretName": "oauth", "clientCredentials": endpoint}
        return [
            make_object(
                "MessagingCluster",
                name,
                external={
                    "bootstrapServers": [kafka.bootstrap_servers(cluster, listener)],
                    "tls": {"caSecretRef": _ca_in(trusted)},
                    "authentication": login,
                    "readOnly": True,
                },
            )
            for name, listener, trusted, login in (
                ("external", "password", "external-login", by_password),
                ("by-token", "tokens", f"{CLUSTER}-ca-cert", by_token),
            )
        ]

    async def _write_orders(self, schema_id: int) -> None:
        records = []
        for number in range(ORDERS):
            fastavro.schemaless_writer(payload := io.BytesIO(), _ORDER, {"id": number})
            records.append(kafka.Write(b"%d" % number, b"\0" + schema_id.to_bytes(4) + payload.getvalue()))
        cluster = KafkaCluster(self.environment.kubectl.within(self.space.name), CLUSTER, "producer")
        await asyncio.to_thread(cluster.produce, "orders", records)
        self._producer = Producer({**await asyncio.to_thread(cluster.client), "log_level": 0})

    async def produce(self, topic: str, key: str) -> None:
        """Write a record, and wait until Kafka has it. Raises ConnectionError if that fails for five minutes."""
        assert self._producer is not None
        results: list[object] = []
        self._producer.produce(topic, b"a value", key, on_delivery=lambda error, _: results.append(error))
        while not results:
            await asyncio.sleep(0.5)
            self._producer.poll(0)
        if results[0] is not None:
            raise ConnectionError(f"a record for {topic} wasn't written: {results[0]}")

    async def pause_archives(self, *, is_paused: bool) -> None:
        """Have the operator leave both Archives alone, or reconcile them again."""
        for name in ("main", "second"):
            annotations = {"sluice.dev/paused": "true" if is_paused else None}
            await self.space.patch("Archive", name, {"metadata": {"annotations": annotations}})

    async def release_hold(self, name: str) -> None:
        """Release a RetentionHold, and delete it."""
        await self.space.patch(
            "RetentionHold", name, {"metadata": {"annotations": {"sluice.dev/release": "it is over"}}}
        )
        await self.space.wait_for_reason("RetentionHold", name, "Released")
        await self.space.delete("RetentionHold", name)

    async def tear_down(self) -> None:
        """Delete the namespace, which holds would prevent."""
        self._producer = None
        kubectl = self.environment.kubectl.within(self.space.name)
        await asyncio.to_thread(
            kubectl.run, "annotate", "retentionholds", "--all", "--overwrite", "sluice.dev/release=it is over"
        )

        def delete() -> bool:
            try:
                kubectl.delete("namespace", self.space.name, wait=False)
            except KubectlError:
                return False
            return True

        await asyncio.to_thread(wait_until, delete, "the holds let the namespace go", every=2)
        await asyncio.to_thread(kubectl.wait_gone, "namespace", self.space.name)


def _ca_in(secret: str) -> Body:
    return {"name": secret, "key": "ca.crt"}
