"""Decisions about a cluster as a whole."""

from dataclasses import replace
from typing import Any

import pytest

from sluice.api.cluster import MessagingClusterSpec, NodePool, Role, Storage
from sluice.api.listener import Listener, ListenerType
from sluice.api.reasons import Reason
from sluice.manifests.node import Node
from sluice.manifests.services import listener_services
from sluice.plan.cluster.config.broker_config import config_problem
from sluice.plan.cluster.listeners.addresses import (
    ServiceAddress,
    address_problem,
    find_blocking_services,
    listener_addresses,
    previous_ports,
)
from sluice.plan.cluster.nodes import identity
from sluice.plan.cluster.nodes.desired_kafka_nodes import (
    ROLLED_BACK_UPGRADE,
    LeftoverNode,
    long_names_problem,
    orphaned_volumes_problem,
    plan_nodes,
    without_new_nodes,
)
from sluice.plan.cluster.nodes.identity import make_identity, starts_as_specified
from sluice.plan.cluster.nodes.kafka_version import first_version, target_version
from sluice.versions import DEFAULT_KAFKA_VERSION

POOL = NodePool(name="n", roles=[Role.BROKER, Role.CONTROLLER], replicas=3, storage=Storage(size="1Gi"))
NODES = [Node(cluster="demo", namespace="here", pool=POOL, id=number) for number in range(3)]


def spec(version: str | None = None) -> MessagingClusterSpec:
    return MessagingClusterSpec(version=version, node_pools=[POOL])


def recorded(formatted: str, version: str) -> identity.ClusterIdentity:
    made = identity.make_identity("demo", "here", [POOL], formatted, lambda: "id")
    return replace(made, version=version)


def test_a_version_that_is_not_said_is_fixed_when_the_cluster_is_made() -> None:
    assert first_version(spec()) == DEFAULT_KAFKA_VERSION
    assert target_version(spec(), recorded("4.3.1", "4.3.1")) == ("4.3.1", None)


def test_a_version_that_cannot_read_the_metadata_changes_nothing() -> None:
    version, problem = target_version(spec("4.3.1"), recorded("4.4.0", "4.4.0"))
    assert version == "4.4.0"
    assert problem is not None
    assert problem.reason is Reason.VERSION_NOT_REACHABLE


def test_going_back_to_the_version_that_the_cluster_was_formatted_with_is_possible() -> None:
    assert target_version(spec("4.3.1"), recorded("4.3.1", "4.4.0")) == ("4.3.1", None)


def test_a_cluster_moves_freely_between_patch_releases_whichever_it_was_made_with() -> None:
    pools = spec().node_pools
    for first, second in (("4.3.1", "4.3.2"), ("4.3.2", "4.3.1")):
        made = make_identity("demo", "here", pools, first, lambda: "id")
        assert made.format_version == "4.3.1"
        assert starts_as_specified(made, pools, first)
        assert target_version(spec(), made) == (first, None)
        assert target_version(spec(second), made) == (second, None)
        assert target_version(spec("4.4.0"), made) == ("4.4.0", None)


def test_a_version_that_only_a_later_release_runs_changes_nothing_until_the_operator_is_upgraded() -> None:
    version, problem = target_version(spec("9.0.0"), recorded("4.4.0", "4.4.0"))
    assert version == "4.4.0"
    assert problem is not None
    assert "upgrade Sluice" in problem.message
    assert first_version(spec("9.0.0")) == DEFAULT_KAFKA_VERSION


def test_a_cluster_that_a_later_release_has_upgraded_stays_at_its_version() -> None:
    assert target_version(spec("9.0.0"), recorded("4.4.0", "9.0.0")) == ("9.0.0", None)


def test_no_minor_version_is_skipped_and_the_next_step_is_named() -> None:
    version, problem = target_version(spec("4.5.0"), recorded("4.3.1", "4.3.1"))
    assert version == "4.3.1"
    assert problem is not None
    assert problem.message.endswith("set spec.version to 4.4.0 first")
    assert target_version(spec("4.4.0"), recorded("4.3.1", "4.3.1")) == ("4.4.0", None)


@pytest.mark.parametrize("key", ["super.users", "super.users ", "x\nauthorizer.class.name", "a=b", ""])
def test_a_configuration_that_an_older_schema_let_in_is_left_out_and_told(key: str) -> None:
    problem = config_problem({"num.partitions": "3", key: "x"})
    assert problem is not None
    assert problem.reason is Reason.INVALID_SPEC
    assert repr(key) in problem.message
    assert "num.partitions" not in problem.message
    assert config_problem({"num.partitions": "3"}) is None


def test_brokers_beyond_the_spec_are_nodes_until_they_are_told_to_stop() -> None:
    brokers = NodePool(name="b", roles=[Role.BROKER], replicas=1, storage=Storage(size="1Gi"))
    existing = {0: "n", 1: "n", 2: "n", 100: "b", 101: "b", 102: "b", 200: "gone"}
    found = plan_nodes("demo", "here", [POOL, brokers], {"n": 0, "b": 100, "gone": 200}, existing, stopped=[102])
    assert [node.id for node in found.nodes] == [0, 1, 2, 100, 101]
    assert found.leaving == {101}
    assert found.leftover == [LeftoverNode(102, "demo-b-102", "b"), LeftoverNode(200, "demo-gone-200", "gone")]


def outside(name: str, ports: dict[str, int], type: ListenerType = ListenerType.NODE_PORT) -> Listener:
    host = None if type is ListenerType.CLUSTER_IP else "192.0.2.1"
    return Listener(name=name, port=9095, type=type, advertised_host=host, node_ports=ports)


@pytest.mark.parametrize(
    ("before", "after", "gone"),
    [
        pytest.param({"a": {"0": 30100}}, {"b": {"0": 30100}}, {"demo-a-0"}, id="renamed"),
        pytest.param({"a": {"0": 30100}}, {"a": {"0": 30100}}, set(), id="as it was"),
        pytest.param({"a": {"0": 30100}}, {"a": {"0": 30101}}, set(), id="another port that is free"),
        pytest.param({"a": {"0": 30100}}, {"b": {"0": 30101}}, set(), id="nobody waits for its port"),
        pytest.param(
            {"a": {"0": 30100, "bootstrap": 30101}},
            {"a": {"0": 30101, "bootstrap": 30100}},
            {"demo-a-0", "demo-a-bootstrap"},
            id="swapped",
        ),
        pytest.param(
            {"a": {"0": 30100}}, {"a": {}, "b": {"0": 30100}}, set(), id="that it has it is Kubernetes' choice"
        ),
    ],
)
def test_services_that_hold_ports_of_others_go_first(
    before: dict[str, dict[str, int]], after: dict[str, dict[str, int]], gone: set[str]
) -> None:
    """Kubernetes refuses a Service whose node port another one has."""
    one = [Node(cluster="demo", namespace="here", pool=POOL, id=0)]
    present, desired = (
        listener_services("demo", "here", [outside(name, ports) for name, ports in said.items()], one, {}, {})
        for said in (before, after)
    )
    assert {body["metadata"]["name"] for body in find_blocking_services(desired, present)} == gone


def test_a_port_is_free_again_for_others_when_its_listener_is_no_longer_reached_from_outside() -> None:
    one = [Node(cluster="demo", namespace="here", pool=POOL, id=0)]
    present = listener_services("demo", "here", [outside("a", {"0": 30100})], one, {}, {})
    inside = [outside("b", {"0": 30100}), outside("a", {}, ListenerType.CLUSTER_IP)]
    found = find_blocking_services(listener_services("demo", "here", inside, one, {}, {}), present)
    assert [body["metadata"]["name"] for body in found] == ["demo-a-0"]


def test_while_an_upgrade_is_held_back_no_node_is_made_that_would_run_what_has_failed() -> None:
    existing = dict.fromkeys(range(2), "n")
    kept, problem = without_new_nodes(
        plan_nodes("demo", "here", [POOL], {"n": 0}, existing), existing, ROLLED_BACK_UPGRADE
    )
    assert [node.id for node in kept.nodes] == [0, 1]
    assert problem is not None
    assert problem.message.startswith("Sluice hasn't created demo-n-2 yet. ")
    assert without_new_nodes(kept, existing, ROLLED_BACK_UPGRADE) == (kept, None)


def test_controllers_beyond_the_spec_are_nodes_too() -> None:
    found = plan_nodes("demo", "here", [POOL], {"n": 0}, dict.fromkeys(range(4), "n"))
    assert [node.id for node in found.nodes] == [0, 1, 2, 3]
    assert found.leaving == {3}


def test_volumes_of_which_nothing_is_known_stay() -> None:
    problem = orphaned_volumes_problem([LeftoverNode(100, "demo-gone-100", "gone")])
    assert problem is not None
    assert "demo-gone-100" in problem.message
    assert orphaned_volumes_problem([]) is None


def test_names_that_kubernetes_would_refuse_are_told_before_anything_is_made() -> None:
    problem = long_names_problem("a" * 60, [Node(cluster="a" * 60, namespace="here", pool=POOL, id=0)])
    assert problem is not None
    assert "the limit is 52" in problem.message
    assert long_names_problem("demo", NODES) is None


def test_inside_clients_are_sent_to_an_address_that_a_broker_keeps_when_its_pod_is_another() -> None:
    found = listener_addresses("demo", "here", NODES, [Listener(name="tls", port=9093)], {})
    assert found.bootstrap == {"tls": "demo-tls-bootstrap.here.svc:9093"}
    assert found.advertised[2] == {"tls": "demo-tls-2.here.svc:9093"}
    assert not found.missing


def test_node_ports_are_advertised_once_they_are_assigned() -> None:
    listener = Listener(name="out", port=9095, type=ListenerType.NODE_PORT, advertised_host="host.example")
    assert len(listener_addresses("demo", "here", NODES, [listener], {}).missing) == 4
    assert address_problem([], [listener]) is None
    services = {f"demo-out-{number}": ServiceAddress(31000 + number) for number in range(3)}
    found = listener_addresses(
        "demo", "here", NODES, [listener], services | {"demo-out-bootstrap": ServiceAddress(31999)}
    )
    assert found.bootstrap == {"out": "host.example:31999"}
    assert found.advertised[1] == {"out": "host.example:31001"}
    assert found.hosts[1] == frozenset({"host.example"})


def test_with_a_host_of_its_own_for_each_broker_clients_get_all_of_them() -> None:
    listener = Listener(name="out", port=9095, type=ListenerType.NODE_PORT, advertised_host="b{nodeId}.example")
    services = {f"demo-out-{number}": ServiceAddress(31000 + number) for number in range(3)}
    found = listener_addresses("demo", "here", NODES, [listener], services)
    assert found.bootstrap["out"] == "b0.example:31000,b1.example:31001,b2.example:31002"


def test_a_broker_whose_load_balancer_has_no_address_yet_is_the_only_one_that_waits() -> None:
    listener = Listener(name="lb", port=9095, type=ListenerType.LOAD_BALANCER)
    inside = Listener(name="tls", port=9093)
    services = {f"demo-lb-{what}": ServiceAddress(host=f"{what}.example") for what in (0, 1, "bootstrap")}
    found = listener_addresses("demo", "here", NODES, [inside, listener], services)
    assert found.missing == ["demo-lb-2"]
    assert found.incomplete == {2}
    assert found.advertised[0] == {"tls": "demo-tls-0.here.svc:9093", "lb": "0.example:9095"}
    problem = address_problem(found.missing, [inside, listener])
    assert problem is not None
    assert problem.reason is Reason.WAITING_FOR_ADDRESS
    assert problem.waiting
    assert "Service demo-lb-2" in problem.message
    assert "Listeners that need an address: lb" in problem.message


def test_without_the_address_of_all_no_broker_s_certificate_is_complete() -> None:
    listener = Listener(name="lb", port=9095, type=ListenerType.LOAD_BALANCER)
    services = {f"demo-lb-{number}": ServiceAddress(host=f"{number}.example") for number in range(3)}
    found = listener_addresses("demo", "here", NODES, [listener], services)
    assert found.incomplete == {0, 1, 2}
    assert found.bootstrap == {}
    each = Listener(name="lb", port=9095, type=ListenerType.LOAD_BALANCER, advertised_host="b{nodeId}.example")
    assert listener_addresses("demo", "here", NODES, [each], services).incomplete == frozenset()
    assert listener_addresses("demo", "here", NODES, [each], {}).bootstrap == {}


def test_a_load_balancer_is_advertised_by_its_own_address() -> None:
    listener = Listener(name="lb", port=9095, type=ListenerType.LOAD_BALANCER)
    services = {f"demo-lb-{number}": ServiceAddress(host=f"2001:db8::{number}") for number in (0, 1, 2)}
    found = listener_addresses(
        "demo", "here", NODES, [listener], services | {"demo-lb-bootstrap": ServiceAddress(1, "lb.example")}
    )
    assert found.advertised[1]["lb"] == "[2001:db8::1]:9095"
    assert found.bootstrap["lb"] == "lb.example:9095"
    assert found.hosts[0] == frozenset({"2001:db8::0", "lb.example"})


def test_a_listener_is_served_at_its_previous_port_until_no_node_has_it() -> None:
    def pod(**ports: int) -> dict[str, Any]:
        named = [{"name": f"client-{name}", "containerPort": port} for name, port in ports.items()]
        kafka = {"name": "kafka", "ports": [{"name": "replication", "containerPort": 9091}, *named]}
        return {"spec": {"containers": [{"name": "istio-proxy"}, kafka]}}

    def stateful_set(**ports: int) -> dict[str, Any]:
        return {"spec": {"template": pod(**ports)}}

    listeners = [Listener(name="tls", port=9094), Listener(name="scram", port=9093), Listener(name="new", port=9095)]
    # The two ports are exchanged; one node has been restarted, another one's pod is what it was.
    running = [pod(tls=9094, scram=9093), stateful_set(tls=9094, scram=9093), pod(tls=9093, scram=9094, gone=9099)]
    assert previous_ports(listeners, running) == {"tls": [9093], "scram": [9094]}
    assert previous_ports(listeners, [*running[:2], {"spec": {}}]) == {}


def test_nodes_are_ordered_by_id_and_one_of_the_spec_is_never_left_over() -> None:
    brokers = NodePool(name="b", roles=[Role.BROKER], replicas=1, storage=Storage(size="1Gi"))
    existing = {201: "gone", 200: "gone", 100: "b", 4: "n", 3: "n"}
    found = plan_nodes("demo", "here", [brokers, POOL], {"n": 0, "b": 100}, existing, stopped=[100])
    assert found.nodes == [
        Node(cluster="demo", namespace="here", pool=brokers if id_ == 100 else POOL, id=id_) for id_ in (*range(5), 100)
    ]
    assert (found.leaving, [node.id for node in found.leftover]) == ({3, 4}, [200, 201])


def make_service(name: str, *node_ports: int | None) -> dict[str, Any]:
    ports = [{"port": 9095} | ({"nodePort": port} if port else {}) for port in node_ports]
    return {"metadata": {"name": name}, "spec": {"type": "NodePort"} | ({"ports": ports} if ports else {})}


@pytest.mark.parametrize(("wanted", "is_blocking"), [((30100, None), False), ((30100, 30102), True)])
def test_a_service_with_several_ports_blocks_if_any_of_them_changes(
    wanted: tuple[int | None, ...], is_blocking: bool
) -> None:
    holder = make_service("a", 30100, 30101)
    present = [make_service("without-ports"), make_service("without-node-port", None), holder]
    desired = [make_service("a", *wanted), make_service("b", 30101)]
    assert find_blocking_services(desired, present) == ([holder] if is_blocking else [])
