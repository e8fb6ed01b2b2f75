"""Port-forwards to an external cluster lead only to the pods of its bootstrap Service."""

import asyncio
import socket
from unittest.mock import AsyncMock

import pytest

from sluice.browse import broker_port_forwarding
from sluice.browse.broker_port_forwarding import PodRoute
from sluice.browse.route import open_route
from sluice.browse.session import NoRouteError
from sluice.kafka.settings import ConnectionSettings
from sluice.kube.errors import ForbiddenError
from tests.unit.browse.permitted_objects import DEMO, Objects

SETTINGS = ConnectionSettings(bootstrap_servers=("bootstrap.streaming.svc:9093",))
FIRST, SECOND, STRANGER = ((f"{pod}.brokers.streaming.svc", 9093) for pod in ("broker-0", "broker-1", "database-0"))


class Streaming(Objects):
    """Brokers and a database in another namespace than the MessagingCluster's. It records the port-forwards."""

    def __init__(self):
        super().__init__("")
        self.advertised = {FIRST: 0, SECOND: 1}
        self.forwarded = []
        self.add("MessagingCluster", "kafka/demo", external={})
        self.add(
            "Service", "streaming/bootstrap", selector={"app": "kafka"}, ports=[{"port": 9093, "targetPort": 19093}]
        )
        for path, app in [("streaming/database-0", "database"), ("kafka/database-0", "kafka")]:
            self.add_pod(path, app)
        for name in ("broker-0", "broker-1"):
            self.add_pod(f"streaming/{name}", "kafka")

    def add_pod(self, path, app):
        pod = self.add("Pod", path)
        pod["metadata"]["labels"] = {"app": app}
        pod["status"] = {"phase": "Running"}

    async def list(self, version, kind, namespace, labels=None):
        bodies = await super().list(version, kind, namespace)
        return [body for body in bodies if (labels or {}).items() <= body["metadata"].get("labels", {}).items()]

    async def forward_port(self, _, namespace, pod, port):
        if "portforward" in self.forbidden:
            raise ForbiddenError(403, "Forbidden", "portforward")
        self.forwarded.append((namespace, pod, port))
        with socket.socket() as closed:
            return closed, asyncio.create_task(asyncio.Event().wait())


@pytest.fixture
def kube(monkeypatch):
    streaming = Streaming()

    async def ask_for_addresses(route, pod, _):
        await route._connect_pod(pod)
        return streaming.advertised

    monkeypatch.setattr("sluice.browse.route.find_direct_obstacle", AsyncMock(return_value="no such name"))
    monkeypatch.setattr(broker_port_forwarding, "forward_port", streaming.forward_port)
    monkeypatch.setattr(PodRoute, "_ask_for_addresses", ask_for_addresses)
    return streaming


@pytest.mark.parametrize("cluster", [DEMO, None])
async def test_an_address_leads_to_the_pod_in_its_first_label_at_the_services_target_port(kube, cluster):
    async with open_route(kube, cluster, SETTINGS) as settings:
        await settings.route(*SECOND, settings)
    assert kube.forwarded == [("streaming", "broker-0", 19093), ("streaming", "broker-1", 19093)]


async def test_an_advertised_pod_that_the_service_does_not_select_is_never_contacted(kube):
    kube.advertised[STRANGER] = 2
    async with open_route(kube, DEMO, SETTINGS) as settings:
        with pytest.raises(ConnectionError, match="name of a running pod of Service streaming/bootstrap"):
            await settings.route(*STRANGER, settings)
    assert {pod for _, pod, _ in kube.forwarded} == {"broker-0"}


async def test_a_pod_that_has_left_the_service_is_forgotten_and_a_new_one_is_found(kube):
    third = ("broker-2.brokers.streaming.svc", 9093)
    async with open_route(kube, DEMO, SETTINGS) as settings:
        kube.bodies[-1]["metadata"]["labels"] = {}
        kube.add_pod("streaming/broker-2", "kafka")
        kube.advertised[third] = 2
        await settings.route(*third, settings)
        with pytest.raises(ConnectionError):
            await settings.route(*SECOND, settings)
    assert {pod for _, pod, _ in kube.forwarded} == {"broker-0", "broker-2"}


async def explain_missing_route(kube, cluster=DEMO):
    with pytest.raises(NoRouteError) as raised:
        async with open_route(kube, cluster, SETTINGS):
            pass
    return str(raised.value)


async def test_brokers_that_advertise_other_names_are_refused_with_those_names(kube):
    kube.advertised = {("kafka.example.com", 31000): 0}
    assert (
        "addresses (kafka.example.com) don't start with the names of the pods of Service"
        in await explain_missing_route(kube)
    )


@pytest.mark.parametrize(
    ("forbidden", "said"),
    [
        ("Service", "permission to get Service streaming/bootstrap. Ask for get on services, list on pods"),
        ("Pod", "permission to list the pods of Service streaming/bootstrap"),
        ("portforward", "verbs get and create on pods/portforward in namespace streaming"),
    ],
)
async def test_each_missing_permission_is_named(kube, forbidden, said):
    kube.forbidden = {forbidden}
    message = await explain_missing_route(kube)
    assert said in message
    assert "User" not in message


async def test_a_missing_service_and_one_without_pods_are_named(kube):
    kube.bodies = kube.bodies[:2]
    assert "Service streaming/bootstrap has no running pod" in await explain_missing_route(kube)
    kube.bodies = []
    message = await explain_missing_route(kube, None)
    assert "Service streaming/bootstrap doesn't exist" in message
    assert "MessagingCluster" not in message
