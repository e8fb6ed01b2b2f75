"""The schema registries of two clusters."""

import asyncio
from contextlib import asynccontextmanager
from unittest.mock import patch

from harness.servers.schema_registry import StandInRegistry
from harness.simulation import processes
from harness.simulation.kubernetes.values import merge_patch
from harness.simulation.subject import Subject, action
from harness.simulation.subjects.contracts.model import find_shape
from sluice.engine.runtime import schemas
from sluice.kafka.schema_registry import RegistryDownError

OTHER_CLUSTER = {"name": "test", "namespace": "kafka"}
_OTHER_ADDRESS = "test.example:9092"
_URLS = {"here": "http://registry.example", "elsewhere": "http://registry.test.example"}
_LATENCY = 0.004
_MOST_IN_A_SECOND = 61
_PATIENCE = 300
"""The manual: seconds for which conditions stay as they are while a registry answers with status 429."""


class Registries(Subject):
    """``here`` belongs to the usual cluster, and ``elsewhere`` to ``other_kafka``.

    Attributes:
        after_registration: called with the subject in which Sluice has added a version.
        limited_at: the last time at which a registry answered with status 429.
    """

    name = "registries"

    def prepare(self):
        simulation = self.simulation
        self.here, self.elsewhere = StandInRegistry(extended=True), StandInRegistry(extended=True, first_id=501)
        self.after_registration = lambda subject: None
        self._deletions, self._broken, self._pauses = [], [], {}
        self.limited_at, self._limited_since = float("-inf"), None
        self.here.retry_after = self.elsewhere.retry_after = None
        self.other_kafka = other = simulation.add_kafka(_OTHER_ADDRESS)
        other.authorizer, other.super_users = True, simulation.kafka.super_users
        other.set_password("sluice", "secret")
        simulation.cluster.spec["schemaRegistry"] = {"url": _URLS["here"]}
        simulation.keep(patch.object(schemas, "connect_by_http", self._connect))

    def begin(self):
        changes = {"external": {"bootstrapServers": [_OTHER_ADDRESS]}, "schemaRegistry": {"url": _URLS["elsewhere"]}}
        spec = merge_patch(self.simulation.cluster.spec, changes)
        self.simulation.apply("MessagingCluster", OTHER_CLUSTER["namespace"], OTHER_CLUSTER["name"], spec)

    @action(1, which=("here", "here", "elsewhere"), retry_after=(None, None, 1, 20))
    def cut_off(self, which, retry_after=None):
        """The registry refuses connections. With ``retry_after``, other clients use up its limit instead."""
        registry = getattr(self, which)
        registry.is_down, registry.retry_after, registry.limit = True, retry_after, 0 if retry_after else None
        if retry_after and which == "here" and self._limited_since is None:
            self._limited_since = self.simulation.now

    @action(6, always=True, when=lambda registries: registries.here.is_down or registries.elsewhere.is_down)
    def mend(self):
        self.heal()

    def heal(self):
        self.here.is_down = self.elsewhere.is_down = False
        self.here.limit = self.elsewhere.limit = None

    def check(self):
        for path in self._deletions:
            self.simulation.violate("Sluice deletes no subject and no version", path)
        for promise, details in self._broken:
            self.simulation.violate(promise, details)

    def check_condition(self, condition):
        """Called with a Topic's ``SchemaReady``."""
        is_early = self._limited_since is not None and self.simulation.now - self._limited_since < _PATIENCE
        if is_early and "status 429" in condition.get("message", ""):
            self.simulation.violate("conditions stay as they are while a registry is busy", condition)

    def _check_pause(self, registry):
        """Called when a request is sent. A new operator doesn't know of a pause that the previous one was asked for."""
        operator, end = self._pauses.get(registry, (None, 0))
        if operator is self.simulation.operator and (early := end - asyncio.get_running_loop().time()) > 0.01:
            self._broken.append(("Sluice waits after status 429", f"a request came {early:.1f} s too early"))

    def _admit(self, registry):
        """Whether a request is within the registry's limit."""
        loop = asyncio.get_running_loop()
        is_admitted = registry.admit_request()
        recent = [time for time, _ in registry.arrivals[-2 * _MOST_IN_A_SECOND :] if time > loop.time() - 1]
        if len(recent) > _MOST_IN_A_SECOND:
            self._broken.append(("requests to a registry are paced", f"{len(recent)} in a second"))
        if not is_admitted:
            self._pauses[registry] = self.simulation.operator, loop.time() + registry.retry_after
            self.limited_at = self.simulation.now
        return is_admitted

    @asynccontextmanager
    async def _connect(self, access):
        registry = self.here if access.url == _URLS["here"] else self.elsewhere

        async def send(method, path, body):
            self._check_pause(registry)
            await asyncio.sleep(_LATENCY)
            processes.end_if_killed()
            if not self._admit(registry):
                from sluice.kafka.schema_registry import RegistryBusyError

                raise RegistryBusyError(registry.retry_after)
            if registry.is_down:
                raise RegistryDownError("can't be reached: connection refused")
            before = {subject: len(versions) for subject, versions in registry.subjects.items()}
            answer = registry.answer(method, path, body)
            grown = [name for name, versions in registry.subjects.items() if len(versions) > before.get(name, 0)]
            if method == "DELETE":
                self._deletions.append(path)
            for subject in grown:
                self.after_registration(subject)
            if grown or method == "PUT":
                processes.count_write()
            return answer

        yield send


def register(registry, subject, text):
    """Register as another client does; returns the id, or None if the registry refuses."""
    return registry.answer("POST", f"/subjects/{subject}/versions", {"schema": text})[1].get("id")


def register_all(registry, subject, texts):
    """Fill a subject that allows any change; returns the ids."""
    registry.levels[subject] = "NONE"
    return [register(registry, subject, text) for text in texts]


def list_versions(registry, subject, *, deleted=True):
    """The id and the shape of each version, oldest first."""
    ids = [one.id for one in registry.subjects.get(subject, {}).values() if deleted or not one.is_deleted]
    return [(id_, find_shape(registry.answer("GET", f"/schemas/ids/{id_}")[1]["schema"])) for id_ in ids]
