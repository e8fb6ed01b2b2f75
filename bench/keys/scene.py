"""Three brokers in a namespace of their own, and a record of their pods and Users."""

import secrets
import ssl
import threading
import time
import traceback
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from typing import Final

from harness.scenarios import kafka, objects
from harness.scenarios.cluster import KafkaCluster
from harness.scenarios.environment import Environment
from harness.scenarios.kubectl import Body, Kubectl

BROKERS: Final = 3
NAME: Final = "vault"
CA_OVERLAP: Final = "75s"
"""Enough time for the operator to restart, and to restart a client."""
TENANTS: Final = ("shop", "billing")


@dataclass(frozen=True)
class Scene:
    """The cluster, the image of its clients, and a function that prints a line."""

    cluster: KafkaCluster
    image: str
    say: Callable[[str], None]

    @property
    def space(self) -> Kubectl:
        """The cluster's namespace."""
        return self.cluster.space

    def tenant(self, name: str) -> Kubectl:
        """A tenant's namespace."""
        return self.space.within(f"{self.space.namespace}-{name}")

    def keys(self) -> Body:
        """The cluster's ``status.keys``."""
        keys: Body = self.cluster.body()["status"]["keys"]
        return keys

    def addresses(self) -> list[tuple[str, int]]:
        """Each broker's address at the listener for passwords."""
        host = kafka.bootstrap_servers(self.cluster.body(), "password").partition(":")[0]
        services = (self.space.get("service", f"{NAME}-password-{broker}") or {} for broker in range(BROKERS))
        return [(host, one["spec"]["ports"][0]["nodePort"]) for one in services]


def presented(addresses: list[tuple[str, int]]) -> list[str]:
    """The certificate that each broker shows in a handshake."""
    return [ssl.get_server_certificate(address, timeout=30) for address in addresses]


@contextmanager
def set_up(environment: Environment, image: str, say: Callable[[str], None]) -> Iterator[Scene]:
    """Create the cluster and its tenants' namespaces, and delete them at the end."""
    space = environment.kubectl.within(f"bench-keys-{secrets.token_hex(2)}")
    scene = Scene(KafkaCluster(space, NAME, "tester"), image, say)
    tenants = {scene.tenant(name).namespace: name for name in TENANTS}
    body = objects.cluster(
        NAME,
        host=environment.node_address,
        nodes=BROKERS,
        config={},
        keys={"caOverlap": CA_OVERLAP},
        allowedNamespaces=[*tenants],
        tenants=[{"namespace": namespace, "prefixes": [f"{name}."]} for namespace, name in tenants.items()],
    )
    body["spec"]["listeners"].append({"name": "scram", "port": 9094, "authentication": "SCRAM-SHA-512"})
    try:
        space.apply([objects.namespace(name) for name in (space.namespace, *tenants)])
        space.apply([body, objects.user("tester", {"name": NAME})])
        scene.cluster.wait_ready(600)
        space.wait("messagingcluster", NAME, lambda found: {"keys", "logins"} <= (found or {})["status"].keys())
        space.wait_ready("user.sluice.dev", "tester")
        say(f"{BROKERS} brokers are ready in namespace {space.namespace}")
        yield scene
    finally:
        environment.kubectl.delete("namespace", *tenants, space.namespace, wait=False)


@contextmanager
def watching(space: Kubectl, kind: str, seen: Callable[[Body], None]) -> Iterator[None]:
    """Pass every state of the objects of a kind to ``seen``, in a thread."""
    ending = threading.Event()

    def watch() -> None:
        while not ending.is_set():
            for event in space.watch(kind, timeout=20):
                seen(event["object"])

    thread = threading.Thread(target=watch, daemon=True)
    thread.start()
    try:
        yield
    finally:
        ending.set()
        thread.join()


@contextmanager
def ending_early(scene: Scene, found: Body) -> Iterator[None]:
    """Keep the figures of a part that fails or is interrupted, with the reason in ``unfinished``."""
    try:
        yield
    except (Exception, KeyboardInterrupt) as error:  # noqa: BLE001 - it goes into the results and the exit code
        found["unfinished"] = repr(error)
        scene.say(traceback.format_exc())


def timed(say: Callable[[str], None]) -> Callable[[str], None]:
    """``say``, with the time of day before each line."""
    return lambda line: say(f"{time.strftime('%H:%M:%S')} {line}")
