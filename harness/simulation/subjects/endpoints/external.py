"""Episodes with an external Kafka and its registry: Sluice watches them, writes to them, and gets new credentials."""

import json
from datetime import UTC, datetime
from functools import partial
from unittest.mock import patch

from harness.simulation.subject import Subject, action
from harness.simulation.subjects.cluster import CLUSTER
from harness.simulation.subjects.endpoints.cluster import DEATHS, VARIANTS, settle
from harness.simulation.subjects.endpoints.servers import SECRET, GuardedRegistry, KafkaListener
from sluice.api.objects import Key
from sluice.engine.runtime import schemas
from sluice.kafka.token_sources import ClientCredentials


class ExternalLogins(Subject):
    name = "external"

    def prepare(self):
        simulation = self.simulation

        async def post(client, form, headers=None):
            return self._listener.endpoint.answer(client, form, headers or {}) if self._listener.endpoint else (404, {})

        simulation.keep(patch.object(ClientCredentials, "_post", post))
        simulation.keep(patch.object(schemas, "connect_by_http", lambda access: self._registry.connect(access)))

    @action(5, always=True, variant=VARIANTS, death=DEATHS)
    def connect(self, variant, death):
        """Connect a new Kafka, at first perhaps only to watch it. Then it takes another login, or other credentials."""
        simulation, chance = self.simulation, self.simulation.cluster.begin_episode(variant, death)
        name, since = f"external-{simulation.cluster.episode}", simulation.now
        self._cluster, self._topic = Key(CLUSTER.kind, CLUSTER.namespace, name), Key("Topic", CLUSTER.namespace, name)
        self._kafka = simulation.add_kafka(f"{name}.internal:9092", brokers=1)
        self._listener = KafkaListener(simulation, chance, f"{name}-a", self._kafka)
        self._registry = GuardedRegistry(simulation, chance, f"{name}-registry")
        self._apply_cluster(is_read_only=(is_read_only := chance.random() < 0.5))
        self._apply_topic(version=1)
        if is_read_only:
            settle(simulation, self._check_watching)
        else:
            settle(simulation, partial(self._check_written, 1))
        self._registry.replace_credentials()
        if chance.random() < 0.6:
            self._listener = KafkaListener(simulation, chance, f"{name}-b", self._kafka)
        else:
            self._listener.replace_credentials()
        self._apply_cluster(is_read_only=False)
        self._apply_topic(version=2)
        settle(simulation, partial(self._check_written, 2))
        for notice in simulation.find_notices(since=since):
            self._require("no message shows a password or a token", SECRET not in notice.text, notice)
        for key in (self._topic, self._cluster):
            simulation.delete(key)
            settle(simulation, lambda key=key: self._require("a deleted object goes", not simulation.get(key), key))

    def _apply_cluster(self, *, is_read_only):
        simulation, external = self.simulation, self._listener.fields | ({"readOnly": True} if is_read_only else {})
        if external.get("authentication", {}).get("type") == "AWS_MSK_IAM":  # only then: the library is large
            simulation.keep(
                patch("botocore.auth.get_current_datetime", lambda: datetime.fromtimestamp(simulation.now, UTC))
            )
        spec = {"external": external, "schemaRegistry": self._registry.fields, "probe": {"enabled": False}}
        self._require("a valid change is accepted", simulation.apply(*self._cluster, spec), simulation.notices[-1:])

        def check():
            is_connected = simulation.is_ready(self._cluster) and self._listener.is_used
            self._require("Sluice logs in with what the spec and its Secrets have now", is_connected, external)

        settle(simulation, check)

    def _apply_topic(self, version):
        fields = [{"name": f"field{number}", "type": "long", "default": 0} for number in range(version)]
        definition = json.dumps({"type": "record", "name": "Order", "fields": fields})
        schema = {"format": "Avro", "framing": "Confluent", "registry": "Register", "definition": definition}
        spec = {"clusterRef": {"name": self._cluster.name}, "partitions": 1, "replicas": 1, "schema": schema}
        self.simulation.apply(*self._topic, spec | {"config": {"max.message.bytes": str(version * 100_000)}})

    def _check_watching(self):
        promise, ready = (
            "a read-only cluster changes nothing, and says what it would",
            self.simulation.get_condition(self._topic),
        )
        changes = [change for change in self._kafka.journal if change.principal]
        self._require(promise, not changes and not self._registry.registry.subjects, changes[:1])
        self._require(promise, ready.get("reason") == "ReadOnly" and "would" in ready["message"], ready)

    def _check_written(self, version):
        registry, topic = self._registry.registry, self._kafka.topics.get(self._topic.name)
        versions, ready = registry.subjects.get(f"{self._topic.name}-value"), self.simulation.get_condition(self._topic)
        latest = versions and registry.answer("GET", f"/schemas/ids/{versions[max(versions)].id}")[1]["schema"]
        is_registered = latest and len(json.loads(latest)["fields"]) == version
        self._require("Sluice registers with the address and the credentials of the spec", is_registered, ready)
        is_applied = topic and topic.number("max.message.bytes") == version * 100_000
        self._require(
            "a Topic of an external cluster is applied", is_applied and self.simulation.is_ready(self._topic), ready
        )

    def _require(self, promise, is_kept, details):
        if not is_kept:
            self.simulation.violate(
                promise, f"{details} ({self.simulation.get_condition(self._cluster).get('message')})"
            )
