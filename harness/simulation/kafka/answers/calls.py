"""The state of a request while a broker handles it, and the registry of the functions that handle each API."""

from dataclasses import dataclass, field
from types import SimpleNamespace
from typing import Any

from harness.simulation.kafka.errors import RefusalError
from harness.simulation.kafka.open_listeners import ON_LISTENER
from harness.simulation.kafka.quorum import CONTROLLER_APIS
from harness.simulation.kafka.security import CLUSTER

Reply = SimpleNamespace
"""A response, or a part of one, with the fields of Kafka's schema."""
HANDLERS = {}
_DENIED = {
    "Topic": "TOPIC_AUTHORIZATION_FAILED",
    "Group": "GROUP_AUTHORIZATION_FAILED",
    "Cluster": "CLUSTER_AUTHORIZATION_FAILED",
    "TransactionalId": "TRANSACTIONAL_ID_AUTHORIZATION_FAILED",
}


def answers(request, *, writes=False):
    """Register a function of the Kafka, the request and the `Call` as the answer to a class of requests."""

    def register(handler):
        api = request.name.removesuffix("Request")
        HANDLERS[request.API_KEY] = SimpleNamespace(api=api, request=request, writes=writes, answer=handler)
        return handler

    return register


@dataclass(slots=True)
class Call:
    """A request as hooks see it. ``changes`` are the entries that it added to the journal."""

    api: str
    principal: str
    writes: bool
    request: Any
    version: int
    node: int
    kafka: Any = field(repr=False)
    changes: Any = ()

    def admit(self):
        """Raise the error with which the Kafka is told to refuse this API."""
        if error := self.kafka.refuses.get(self.api):
            raise RefusalError(error)
        if self.api in CONTROLLER_APIS and not self.kafka.has_quorum():
            raise RefusalError("REQUEST_TIMED_OUT")

    def admit_settings(self, configs):
        """Refuse the settings of a topic as a policy does, if one of them is protected."""
        if protected := sorted(self.kafka.protected_settings & {config.name for config in configs}):
            raise RefusalError("POLICY_VIOLATION", f"{protected[0]} can't be set")

    def may(self, operation, resource="Cluster", name=CLUSTER):
        if self.principal.startswith(ON_LISTENER):
            listener = self.principal.removeprefix(ON_LISTENER)
            return self.kafka.allows_anonymously(listener, operation, resource, name, self.api)
        return self.kafka.allows(self.principal, operation, resource, name)

    def require(self, operation, resource="Cluster", name=CLUSTER):
        self.admit()
        if not self.may(operation, resource, name):
            raise RefusalError(_DENIED[resource])

    def require_coordinator(self, key, *, transactional=False):
        if self.kafka.find_coordinator(key, transactional=transactional) != self.node:
            raise RefusalError("NOT_COORDINATOR")

    def find_led(self, topic, index):
        """A partition that this broker leads."""
        partition = self.kafka.find_partition(topic, index)
        if partition.leader != self.node:
            raise RefusalError("NOT_LEADER_OR_FOLLOWER")
        return partition


class Outcome:
    """The result of one item of a request: ``with Outcome(name=…) as reply`` writes a refusal into the reply."""

    def __init__(self, **fields):
        self._reply = Reply(error_code=0, **fields)

    def __enter__(self):
        return self._reply

    def __exit__(self, kind, error, traceback):
        if not isinstance(error, RefusalError):
            return False
        self._reply.error_code = error.code
        if hasattr(self._reply, "error_message"):
            self._reply.error_message = error.message
        return True
