"""Settings that are valid one by one and can't work together."""

from pathlib import Path
from typing import Any

import pytest
import yaml

from sluice.api.cluster import MessagingClusterSpec
from sluice.api.listener import Listener
from sluice.plan.cluster.spec_conflicts import known_conflicts, list_spec_conflicts

EXAMPLES = Path(__file__).parents[4] / "examples"


def spec(
    pool: dict[str, Any] | None = None, listener: dict[str, Any] | None = None, **more: Any
) -> MessagingClusterSpec:
    nodes = {"name": "n", "roles": ["controller", "broker"], "replicas": 3, "storage": {"size": "1Gi"}, **(pool or {})}
    listeners = [{"name": "out", "port": 9095, **listener}] if listener else [{"name": "tls", "port": 9093}]
    return MessagingClusterSpec.model_validate({"nodePools": [nodes], "listeners": listeners, **more})


@pytest.mark.parametrize(
    ("heap", "limit", "refused"),
    [
        ("4g", "2Gi", True),
        ("2g", "2Gi", True),
        ("2000m", "2Gi", True),
        ("1g", "2Gi", False),
        ("320m", "512Mi", False),
        (None, "256Mi", False),
        ("4g", None, False),
    ],
)
def test_a_heap_needs_room_within_the_memory_limit(heap: str | None, limit: str | None, refused: bool) -> None:
    pool = {"jvm": {"heap": heap} if heap else {}, "resources": {"limits": {"memory": limit}} if limit else {}}
    found = list_spec_conflicts(spec(pool))
    assert bool(found) is refused
    assert all("Set the heap to half of the limit" in sentence for sentence in found)


@pytest.mark.parametrize(
    ("memory", "count"), [("2GB", 1), ("2 Gi", 1), ("-1Gi", 1), ("2Gi", 0), ("1.5Gi", 0), ("2e9", 0), (2147483648, 0)]
)
def test_what_is_no_quantity_is_named(memory: str | int, count: int) -> None:
    found = list_spec_conflicts(
        spec({"resources": {"requests": {"cpu": "500m"}, "limits": {"memory": memory, "cpu": 2}}})
    )
    assert len(found) == count
    assert all("resources.limits.memory" in sentence for sentence in found)


@pytest.mark.parametrize(
    ("type_", "host", "replicas", "says"),
    [
        ("LoadBalancer", "kafka.example.com", 3, "Include {nodeId} in advertisedHost"),
        ("LoadBalancer", "kafka.example.com", 1, None),
        ("LoadBalancer", "kafka-{nodeId}.example.com", 3, None),
        ("LoadBalancer", None, 3, None),
        ("NodePort", "kafka.example.com", 3, None),
        ("NodePort", "192.0.2.1", 3, None),
        ("NodePort", "2001:db8::1", 3, None),
        ("NodePort", "kafka.example.com:9095", 3, "without a scheme or port"),
        ("NodePort", "https://kafka.example.com", 3, "without a scheme or port"),
    ],
)
def test_a_listener_has_to_lead_clients_to_each_broker(
    type_: str, host: str | None, replicas: int, says: str | None
) -> None:
    listener = {"type": type_, **({"advertisedHost": host} if host else {})}
    found = list_spec_conflicts(spec({"replicas": replicas}, listener))
    assert len(found) == (says is not None)
    assert all(str(says) in sentence for sentence in found)


@pytest.mark.parametrize(
    ("hosts", "same"),
    [
        (("start.example.com", "b{nodeId}.example.com"), False),
        (("b0.example.com", "b{nodeId}.example.com"), True),
        (("start.example.com", "b{nodeId}.example.com", "other.example.com", "b-{nodeId}.example.com"), False),
        (("start.example.com", "b{nodeId}.example.com", "start.example.com", "b-{nodeId}.example.com"), True),
        (("start.example.com", "b{nodeId}.example.com", "other.example.com", "b{nodeId}.example.com"), True),
    ],
)
def test_each_host_name_at_a_gateway_leads_to_one_place(hosts: tuple[str, ...], same: bool) -> None:
    listeners = [
        {
            "name": f"l{number}",
            "port": 9095 + number,
            "type": "TLSRoute",
            "tlsRoute": {
                "parentRefs": [{"name": "edge"}],
                "bootstrapHost": hosts[number],
                "brokerHost": hosts[number + 1],
            },
        }
        for number in range(0, len(hosts), 2)
    ]
    found = list_spec_conflicts(
        spec().model_copy(update={"listeners": [Listener.model_validate(one) for one in listeners]})
    )
    assert len(found) == same
    assert all("clients would reach the wrong broker" in sentence for sentence in found)


@pytest.mark.parametrize(
    ("config", "replicas", "says"),
    [
        ({"default.replication.factor": "1"}, 3, ["set min.insync.replicas to 1"]),
        ({"default.replication.factor": "1", "min.insync.replicas": "1"}, 3, []),
        ({"default.replication.factor": "1"}, 1, []),
        ({"default.replication.factor": "2"}, 3, []),
        ({"offsets.topic.replication.factor": "1"}, 3, ["set min.insync.replicas to 1"]),
        ({"transaction.state.log.replication.factor": "1"}, 3, ["set transaction.state.log.min.isr to 1"]),
    ],
)
def test_a_default_must_not_ask_for_more_copies_in_sync_than_there_are(
    config: dict[str, str], replicas: int, says: list[str]
) -> None:
    found = list_spec_conflicts(spec({"replicas": replicas}, config=config))
    assert len(found) == len(says)
    assert all(part in sentence for part, sentence in zip(says, found, strict=True))


@pytest.mark.parametrize("name", ["team-*", "team-.*", "Team-A", "team_a", "a,b", "team-a ", "**"])
def test_a_namespace_that_cannot_exist_allows_nobody_and_is_refused(name: str) -> None:
    (said,) = list_spec_conflicts(spec(allowedNamespaces=["team-a", name]))
    assert f"allowedNamespaces contains {name}, which isn't a valid namespace name" in said
    external = MessagingClusterSpec.model_validate(
        {"external": {"bootstrapServers": ["kafka:9092"]}, "allowedNamespaces": [name]}
    )
    assert list_spec_conflicts(external) == [said]


@pytest.mark.parametrize("name", ["*", "team-a", "a", "0-9"])
def test_a_namespace_that_can_exist_is_no_conflict(name: str) -> None:
    assert list_spec_conflicts(spec(allowedNamespaces=[name])) == []


def test_a_pattern_of_namespaces_that_was_accepted_before_holds_up_no_other_change() -> None:
    stored = {"external": {"bootstrapServers": ["kafka:9092"]}, "allowedNamespaces": ["team-*"]}
    before = {"kind": "MessagingCluster", "spec": stored}
    after = {"kind": "MessagingCluster", "spec": {**stored, "deletionPolicy": "Delete"}}
    assert known_conflicts(before)
    assert known_conflicts(after) == known_conflicts(before)


def test_no_example_has_a_conflict() -> None:
    bodies = [body for file in EXAMPLES.rglob("*.yaml") for body in yaml.safe_load_all(file.read_text()) if body]
    clusters = [body for body in bodies if body.get("kind") == "MessagingCluster"]
    assert clusters
    assert not [sentence for body in clusters for sentence in known_conflicts(body)]


@pytest.mark.parametrize(("port", "count"), [(9089, 1), (9088, 0)])
def test_a_sidecar_must_leave_the_supervisor_its_port(port: int, count: int) -> None:
    sidecar = {"name": "agent", "image": "agent", "ports": [{"containerPort": port}]}
    found = list_spec_conflicts(spec({"template": {"sidecars": [sidecar]}}))
    assert ["uses port 9089" in sentence for sentence in found] == [True] * count
