"""The new objects that the API server accepts and rejects, and its messages.

Nothing here needs the operator: these rules hold also while none runs.
"""

from pathlib import Path
from typing import Any

import pytest
import yaml

from sluice.api.base import API_VERSION
from tests.integration.crds.objects import (
    EXTERNAL,
    GOOD,
    NODE_PORT,
    POOL,
    REF,
    Api,
    RefusedError,
    Spec,
    replace_at_path,
)
from tests.integration.crds.refusals import (
    REDRIVE,
    REFUSED,
    REFUSED_EXTERNAL,
    REFUSED_REDRIVES,
    REFUSED_REWINDS,
    REWIND,
)

ROOT = Path(__file__).resolve().parents[3]


@pytest.mark.parametrize("kind", GOOD)
def test_valid_objects_are_accepted(api: Api, kind: str) -> None:
    assert api.create(kind, "good", GOOD[kind])["kind"] == kind


EXAMPLES = [
    pytest.param(
        body["kind"], body["metadata"]["name"], body["spec"], id=f"{path.parent.name}-{path.stem}-{body['kind']}"
    )
    for path in sorted((ROOT / "examples").rglob("*.yaml"))
    for body in yaml.safe_load_all(path.read_text(encoding="utf-8"))
    if body and body.get("apiVersion") == API_VERSION
]


@pytest.mark.parametrize(("kind", "name", "spec"), EXAMPLES)
def test_every_example_is_accepted(api: Api, kind: str, name: str, spec: Spec) -> None:
    api.create(kind, name, spec)


@pytest.mark.parametrize(("kind", "path", "value", "sentence"), REFUSED)
def test_invalid_input_is_rejected_with_an_explanation(
    api: Api, kind: str, path: str, value: Any, sentence: str
) -> None:
    with pytest.raises(RefusedError) as refusal:
        api.create(kind, "bad", replace_at_path(GOOD[kind], path, value))
    assert sentence in str(refusal.value)


@pytest.mark.parametrize(("path", "value", "sentence"), REFUSED_EXTERNAL)
def test_an_invalid_external_cluster_is_rejected(api: Api, path: str, value: Any, sentence: str) -> None:
    with pytest.raises(RefusedError) as refusal:
        api.create("MessagingCluster", "bad", replace_at_path(EXTERNAL, path, value))
    assert sentence in str(refusal.value)


def test_a_valid_external_cluster_is_accepted(api: Api) -> None:
    login = {"type": "SCRAM-SHA-512", "secretName": "s"}
    api.create("MessagingCluster", "scram-over-plaintext", replace_at_path(EXTERNAL, "external.authentication", login))
    secure = {**EXTERNAL["external"], "tls": {}, "authentication": {**login, "type": "PLAIN"}}
    more = {"probe": {"enabled": False}, "allowedNamespaces": ["*"]}
    api.create("MessagingCluster", "plain-over-tls", {"external": secure, **more})


@pytest.mark.parametrize(("path", "value", "sentence"), REFUSED_REWINDS)
def test_an_invalid_rewind_is_rejected(api: Api, path: str, value: Any, sentence: str) -> None:
    with pytest.raises(RefusedError) as refusal:
        api.create("ReplayJob", "bad", replace_at_path(REWIND, path, value))
    assert sentence in str(refusal.value)


@pytest.mark.parametrize(("path", "value", "sentence"), REFUSED_REDRIVES)
def test_an_invalid_redrive_is_rejected(api: Api, path: str, value: Any, sentence: str) -> None:
    with pytest.raises(RefusedError) as refusal:
        api.create("ReplayJob", "bad", replace_at_path(REDRIVE, path, value))
    assert sentence in str(refusal.value)


def test_a_rewind_is_immutable_except_for_the_fields_that_control_its_run(api: Api) -> None:
    body = api.create("ReplayJob", "rewind", REWIND, dry_run=False)
    for path, value in (("rewind.group", "another"), ("rewind.to", {"offset": 5}), ("rewind.topics", [{"topic": "a"}])):
        with pytest.raises(RefusedError, match="a replay can't be changed after"):
            api.update(body, replace_at_path(body["spec"], path, value))
    api.update(body, replace_at_path(body["spec"], "ttlSecondsAfterFinished", 60))
    api.delete(body)


NAMES: list[tuple[str, str, str]] = [
    ("Topic", "a" * 250, "set spec.topicName"),
    ("User", "sluice-operator", "metadata.name can't start with sluice-"),
    ("User", "u" * 65, "set spec.userName"),
    ("MessagingCluster", "my.cluster", "only lower-case letters, digits and -"),
    ("MessagingCluster", "c" * 41, "can't be longer than 40 characters"),
]


@pytest.mark.parametrize(("kind", "name", "sentence"), NAMES)
def test_invalid_names_are_rejected(api: Api, kind: str, name: str, sentence: str) -> None:
    with pytest.raises(RefusedError) as refusal:
        api.create(kind, name, GOOD[kind])
    assert sentence in str(refusal.value)


def test_cluster_and_pool_names_together_must_fit_into_a_pod_name(api: Api) -> None:
    api.create("MessagingCluster", "c" * 40, GOOD["MessagingCluster"])
    with pytest.raises(RefusedError, match="together can't be longer than 46"):
        api.create(
            "MessagingCluster", "c" * 40, replace_at_path(GOOD["MessagingCluster"], "nodePools.0.name", "kafka-b")
        )


@pytest.mark.parametrize(
    ("name", "start", "end"), [("days", "7d", "1d12h"), ("same", "2d", "48h"), ("longest", "7d", "0d")]
)
def test_durations_may_have_days(api: Api, name: str, start: str, end: str) -> None:
    api.create(
        "ReplayJob",
        name,
        replace_at_path(GOOD["ReplayJob"], "source.range", {"from": {"ago": start}, "to": {"ago": end}}),
    )


def test_a_long_object_name_is_accepted_if_the_name_in_kafka_is_set_separately(api: Api) -> None:
    api.create("Topic", "a" * 253, GOOD["Topic"] | {"topicName": "short"})
    api.create("User", "u" * 253, GOOD["User"] | {"userName": "short"})
    api.create("User", "theirs", GOOD["User"] | {"userName": "CN=shop,O=Example Ltd", "authentication": "External"})
    api.create("MessagingCluster", "c." * 50 + "d", {"external": {"bootstrapServers": ["kafka:9092"]}})


def test_the_largest_objects_stay_within_the_cost_budget_of_the_cel_rules(api: Api) -> None:
    """What CEL rules may cost at run time is limited too."""
    pools = [{**POOL, "name": f"p{n}", "roles": ["broker"] if n else ["controller"], "replicas": 99} for n in range(20)]
    ports = {str(n): 30000 + n for n in range(1000)}
    listeners = [{**NODE_PORT, "name": f"l{n}", "port": 9093 + n, "nodePorts": ports} for n in range(10)]
    settings = {f"log.some.long.configuration.name.{n}": "x" * 100 for n in range(500)}
    api.create("MessagingCluster", "large", {"nodePools": pools, "listeners": listeners, "config": settings})
    acl = {"resource": "Topic", "name": "t", "operations": ["Read"]}
    api.create("User", "large", {"clusterRef": REF, "acls": [acl] * 200})
    api.create("ConsumerGroup", "large", {"clusterRef": REF, "topics": [f"topic-{n}" for n in range(1000)]})
    texts = [f"{n:04}" + "x" * 1020 for n in range(100)]
    headers = [{"name": f"h{n}", "exact": texts} for n in range(20)]
    changes = {"drop": [f"d{n}" for n in range(50)], "rename": {f"o{n}": f"n{n}" for n in range(50)}}
    select = {"key": {"exact": texts}, "headers": headers}
    ways = [{"origin": f"{n:03}" + "o" * 246, "target": f"{n:03}" + "t" * 246} for n in range(100)]
    dead = {"onInvalid": "DeadLetter", "deadLetterTopic": "b" * 249}
    api.create(
        "ReplayJob", "redrive", {**REDRIVE, "redrive": {"format": "Connect", "topics": ways}, "validation": dead}
    )
    api.create("ReplayJob", "large", {**GOOD["ReplayJob"], "select": select, "headers": changes})
    names = [f"{n:03}" + "x" * 246 for n in range(100)]
    several = {
        "source": {"topics": [{"topic": name, "partitions": list(range(1000))} for name in names]},
        "target": {"topics": [{"source": name, "topic": "a" + name[:-1]} for name in names]},
    }
    api.create("ReplayJob", "several", {**GOOD["ReplayJob"], **several, "validation": dead})
