"""The time to delete a namespace and to revoke a replay's credentials, on the local Kubernetes cluster."""

import secrets
import time
from collections.abc import Iterator
from contextlib import contextmanager

from harness.scenarios import objects
from harness.scenarios.cluster import KafkaCluster
from harness.scenarios.environment import Environment
from harness.scenarios.kubectl import Kubectl
from harness.scenarios.replays import begin_slow_replay
from harness.scenarios.teardown import fill_namespace, give_up_volumes
from harness.waiting import PATIENCE


@contextmanager
def _namespace(environment: Environment) -> Iterator[Kubectl]:
    """A new namespace, which is deleted before the next measurement."""
    name = f"e2e-times-{secrets.token_hex(2)}"
    environment.kubectl.apply(objects.namespace(name))
    try:
        yield environment.kubectl.within(name)
    finally:
        environment.kubectl.delete("namespace", name, timeout=PATIENCE)


def deletion_seconds(environment: Environment, state: str) -> float:
    """The time from ``kubectl delete namespace`` until the namespace is deleted, with Kafka in ``state``."""
    with _namespace(environment) as space:
        fill_namespace(environment, space, state)
        give_up_volumes(space)
        begun = time.monotonic()
    return round(time.monotonic() - begun, 1)


def revocation_seconds(environment: Environment, times: int) -> list[float]:
    """For each replay, the time from ``kubectl annotate`` until its ACLs and then its Secret are deleted."""
    found = []
    with _namespace(environment) as space:
        space.apply([objects.cluster("own", host=environment.node_address), objects.user("tester", {"name": "own"})])
        space.wait_ready("messagingcluster", "own")
        space.wait_ready("user.sluice.dev", "tester")
        for name in (f"leaked-{number}" for number in range(times)):
            secret = begin_slow_replay(space, KafkaCluster(space, "own", "tester"), name, name)
            begun = time.monotonic()
            space.run("annotate", "replayjob", name, "sluice.dev/revoke=its key leaked")
            space.wait_gone("secret", secret)
            found.append(round(time.monotonic() - begun, 1))
    return found
