"""What the API server lets in, what it refuses, and in which words.

Nothing here needs the operator: these rules hold also while none runs.
"""

from __future__ import annotations

from pathlib import Path
from typing import Any

import pytest
import yaml

from sluice.api.base import API_VERSION
from tests.integration.crds.objects import EXTERNAL, GOOD, NODE_PORT, POOL, QUERY, REF, Api, RefusedError, Spec, changed

ROOT = Path(__file__).resolve().parents[3]


@pytest.mark.parametrize("kind", GOOD)
def test_good_objects_are_let_in(api: Api, kind: str) -> None:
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
def test_every_example_is_let_in(api: Api, kind: str, name: str, spec: Spec) -> None:
    api.create(kind, name, spec)


REFUSED: list[tuple[str, str, Any, str]] = [
    ("Topic", "partitons", 3, 'unknown field "spec.partitons"'),
    ("MessagingCluster", "nodePools.0.storage.sise", "1Gi", 'unknown field "spec.nodePools[0].storage.sise"'),
    ("MessagingCluster", "nodePools.0.removedIds", [1], "can't be set on a pool with the role controller"),
    ("MessagingCluster", "logging", {"levels": {"root": "debug"}}, 'supported values: "TRACE", "DEBUG"'),
    ("MessagingCluster", "logging", {"levels": {"kafka.*": "DEBUG"}}, "includes its classes without a wildcard"),
    ("MessagingCluster", "logging", {"levels": {"kafka.Kafka$": "WARN"}}, "because Sluice reads this logger's"),
    ("Topic", "topicName", "no spaces", "topicName isn't a name that Kafka allows"),
    ("Topic", "topicName", "..", "topicName isn't a name that Kafka allows"),
    ("ReplayJob", "pace", {}, "set pace.recordsPerSecond"),
    (
        "ReplayJob",
        "pace",
        {"holdWhile": {"throttled": False}},
        "set pace.holdWhile.consumerGroup, throttled: true or both",
    ),
    (
        "ReplayJob",
        "pace",
        {"holdWhile": {"consumerGroup": {"group": "g", "lagAbove": 5, "resumeAt": 6}}},
        "can't be more than lagAbove",
    ),
    ("ReplayJob", "source.topic", ".", "source.topic isn't a name that Kafka allows"),
    ("MessagingCluster", "nodePools.0.resources", {"limit": {"cpu": 1}}, "unknown field"),
    ("MessagingCluster", "template", {"tolerations": [{"key": "a", "operatr": "Exists"}]}, "unknown field"),
    ("Topic", "topicName", "a" * 250, "may not be"),
    ("Topic", "config.min\\.insync\\.replicas", "4", "min.insync.replicas is above replicas"),
    ("Topic", "config.min\\.insync\\.replicas", "two", "must be a whole number, at least 1"),
    ("Topic", "config.min\\.insync\\.replicas", "0", "must be a whole number, at least 1"),
    ("Topic", "config.", "x", "config contains an empty key"),
    (
        "Topic",
        "allowShorterRetention",
        {"segment.ms": "1"},
        'allowShorterRetention accepts only the keys "retention.ms"',
    ),
    (
        "MessagingCluster",
        "allowShorterRetention",
        {"retention.ms": "1"},
        "allowShorterRetention accepts only the keys log.retention",
    ),
    ("Topic", "config.retention ms", "1", "a key in config contains a character that is not valid"),
    ("MessagingCluster", "config.super\\.users ", "User:me", "a key in config contains a character"),
    ("MessagingCluster", "config.x\nauthorizer\\.class\\.name", "", "a key in config contains a character"),
    ("MessagingCluster", "config.log\\.retention\\.ms\n", "1", "a key in config contains a character"),
    ("MessagingCluster", "config.allow\\.everyone\\.if\\.no\\.acl\\.found", "true", "Sluice manages itself"),
    ("MessagingCluster", "config.unclean\\.leader\\.election\\.enable", "true", "use failover.uncleanElection"),
    (
        "Topic",
        "config.unclean\\.leader\\.election\\.enable",
        "true",
        "list the partition in spec.failover.uncleanElection",
    ),
    ("Topic", "config.unclean\\.leader\\.election\\.enable", "TRUE", "can only be false"),
    ("Topic", "partitions", 0, "should be greater than or equal to 1"),
    ("Topic", "deletionPolicy", "Keep", 'supported values: "Retain", "Delete"'),
    (
        "MessagingCluster",
        "version",
        "3.9.0",
        "this release of Sluice supports Kafka 4.3.1, 4.3.2, 4.4.0",
    ),
    ("MessagingCluster", "config.node\\.id", "7", "setting that Sluice manages itself: remove node.id (use"),
    ("MessagingCluster", "config.ssl\\.keystore\\.location", "/x", "setting that Sluice manages itself"),
    ("MessagingCluster", "config.listener\\.name\\.tls\\.ssl\\.key", "/x", "setting that Sluice manages itself"),
    ("MessagingCluster", "config.super\\.users", "User:me", "setting that Sluice manages itself"),
    (
        "MessagingCluster",
        "config.zookeeper\\.connect",
        "zk:2181",
        "Sluice manages itself: remove zookeeper.connect (use",
    ),
    ("MessagingCluster", "nodePools.0.storage.size", "0", "size has to be above zero"),
    ("MessagingCluster", "nodePools.0.storage.size", "-1Gi", "size has to be a Kubernetes quantity"),
    ("MessagingCluster", "nodePools.0.storage.size", "10 GB", "size has to be a Kubernetes quantity"),
    ("MessagingCluster", "nodePools.0.roles", ["broker"], "at least one node pool needs the role controller"),
    ("MessagingCluster", "nodePools.0.roles", ["controller"], "at least one node pool needs the role broker"),
    ("MessagingCluster", "nodePools.0.replicas", 2, "needs an odd number of controllers"),
    ("MessagingCluster", "nodePools.0.name", "Kafka", "name of a pool must start with a letter"),
    ("MessagingCluster", "nodePools.0.jvm", {"heap": "two"}, "heap has to be a number and k, m or g"),
    ("MessagingCluster", "nodePools.0.jvm", {"options": ["-Da=b c"]}, "each entry of jvm.options has to be one word"),
    ("MessagingCluster", "nodePools", [POOL, POOL], "Duplicate value"),
    ("MessagingCluster", "external", {"bootstrapServers": ["a:9092"]}, "set either nodePools"),
    ("MessagingCluster", "nodePools", None, "set either nodePools"),
    ("MessagingCluster", "listeners", [{"name": "controller", "port": 9093}], "are reserved for Sluice"),
    (
        "MessagingCluster",
        "listeners",
        [{"name": "a", "port": 9093}, {"name": "b", "port": 9093}],
        "two listeners have the same port",
    ),
    ("MessagingCluster", "listeners", [{"name": "a", "port": 9404}], "9404 is reserved for the metrics"),
    ("MessagingCluster", "listeners", [{"name": "a", "port": 9093, "type": "NodePort"}], "needs advertisedHost"),
    (
        "MessagingCluster",
        "listeners",
        [{"name": "a", "port": 9093, "nodePorts": {"0": 30001}}],
        "requires type NodePort",
    ),
    ("MessagingCluster", "listeners", [{**NODE_PORT, "nodePorts": {"broker-0": 30001}}], "has to be a node id"),
    ("MessagingCluster", "listeners", [{**NODE_PORT, "nodePorts": {"01": 30001}}], "has to be a node id"),
    ("MessagingCluster", "upgrade.analysis.prometheus.address", "http://me:pw@prometheus", "without a password"),
    ("MessagingCluster", "upgrade.analysis.prometheus.queries.0.max", None, "set min, max or both"),
    ("MessagingCluster", "upgrade.analysis.prometheus.queries.0.min", 1, "min is above max"),
    ("MessagingCluster", "upgrade.analysis.prometheus.queries.0.query", "up{{ pods }}", "only these placeholders"),
    ("MessagingCluster", "upgrade.analysis.prometheus.queries", [QUERY, QUERY], "Duplicate value"),
    ("ReplayJob", "source.range", {"from": {"offset": 9}, "to": {"offset": 3}}, "the range ends before it starts"),
    (
        "ReplayJob",
        "source.range.to",
        {"time": "2012-12-31T23:59:59Z"},
        "the range ends before it starts: to.time is before from.time",
    ),
    ("ReplayJob", "source.range.to.time", "yesterday", "must be of type date-time"),
    ("ReplayJob", "source.range.to.offset", 3, "set exactly one of offset, time, at, ago, snapshot and snapshotAt"),
    ("ReplayJob", "source.range", {"from": {"ago": "6 days"}}, "ago has to be a duration, such as 7d"),
    ("ReplayJob", "source.range", {"from": {"ago": "47h"}, "to": {"ago": "2d"}}, "to.ago is longer than from.ago"),
    ("ReplayJob", "source.range", {"from": {"ago": "1d1h"}, "to": {"ago": "1d90m"}}, "to.ago is longer than from.ago"),
    ("ReplayJob", "source.range", {"from": {"ago": "1h"}, "to": {"ago": "90m"}}, "to.ago is longer than from.ago"),
    ("ReplayJob", "source.range.overrides", [{"partition": 1}], "an override is empty"),
    (
        "ReplayJob",
        "source.range.overrides",
        [{"partition": 1, "from": {"offset": 5}, "to": {"offset": 3}}],
        "to.offset is below from.offset",
    ),
    (
        "ReplayJob",
        "source.range.overrides",
        [{"partition": 1, "to": {"offset": 5}}, {"partition": 1, "to": {"offset": 3}}],
        "Duplicate value",
    ),
    ("ReplayJob", "skipPresent", {"by": "Header"}, "skipPresent.header is needed with by: Header"),
    ("ReplayJob", "skipPresent", {"by": "Provenance", "header": "id"}, "skipPresent.header is needed with by: Header"),
    (
        "ReplayJob",
        "skipPresent",
        {"by": "Header", "header": "a", "field": "value.a"},
        "skipPresent.field is needed with by: Field",
    ),
    ("ReplayJob", "skipPresent", {"by": "Field", "field": "id"}, "the path of a field"),
    ("ReplayJob", "target.topic", "orders", "a topic can't be copied onto itself"),
    ("ReplayJob", "source", {}, "source needs exactly one of the fields topic, topics"),
    (
        "ReplayJob",
        "source",
        {"topics": [{"topic": "orders"}]},
        "each topic of source.topics needs an entry in target.topics",
    ),
    (
        "ReplayJob",
        "target",
        {"topics": [{"source": "orders", "topic": "x"}]},
        "each topic of source.topics needs an entry",
    ),
    ("ReplayJob", "select", {}, "select is empty"),
    ("ReplayJob", "select", {"key": {"exact": ["a"], "regex": "b"}}, "exactly one of exact, prefix, regex"),
    ("ReplayJob", "select", {"key": {"hashRange": {"from": 20, "to": 10}}}, "the range is empty"),
    ("ReplayJob", "select", {"headers": [{"name": "h", "absent": True, "regex": "b"}]}, "at most one of exact"),
    ("ReplayJob", "headers", {"drop": []}, "headers is empty"),
    ("ReplayJob", "headers", {"drop": ["a"], "rename": {"a": "b"}}, "both dropped and renamed"),
    ("ReplayJob", "headers", {"rename": {"a": "sluice-replay-count"}}, "reserved for the headers that replays add"),
    ("ConsumerGroup", "startPosition", {"from": "Time"}, "time is required with from: Time"),
    ("ConsumerGroup", "topics", ["orders", "orders"], "Duplicate value"),
    ("ConsumerGroup", "topics", [], "should have at least 1 items"),
    ("User", "userName", "sluice-operator", "reserved for Sluice"),
    ("User", "userName", "a,b", "contains a character that isn't allowed"),
    ("User", "userName", "*", "which means all users"),
    ("User", "acls.0.name", None, "name is required for Topic"),
    ("User", "acls.0.operations", ["Peek"], "Unsupported value"),
    ("User", "quotas", {"producerByteRate": 0}, "should be greater than or equal to 1"),
    ("User", "clusterRef", None, "spec.clusterRef: Required value"),
]


@pytest.mark.parametrize(("kind", "path", "value", "sentence"), REFUSED)
def test_bad_input_is_refused_with_a_sentence(api: Api, kind: str, path: str, value: Any, sentence: str) -> None:
    with pytest.raises(RefusedError) as refusal:
        api.create(kind, "bad", changed(GOOD[kind], path, value))
    assert sentence in str(refusal.value)


REFUSED_EXTERNAL: list[tuple[str, Any, str]] = [
    ("logging", {"levels": {"root": "WARN"}}, "doesn't set the log levels of an external cluster"),
    (
        "external.authentication",
        {"type": "TLS", "secretName": "s"},
        "TLS authentication requires an encrypted connection",
    ),
    ("external.authentication", {"type": "PLAIN", "secretName": "s"}, "PLAIN would send the password unencrypted"),
    ("version", "4.4.0", ": remove "),
    ("image", "kafka:4", ": remove "),
    ("config", {"log.retention.ms": "1"}, ": remove "),
    ("allowShorterRetention", {"log.retention.ms": "1"}, ": remove "),
    ("template", {"labels": {"a": "b"}}, ": remove "),
    ("listeners", [{"name": "tls", "port": 9094}], ": remove "),
    ("networkPolicy", {"enabled": False}, ": remove "),
    ("networkPolicy", {"clientPeers": [{"podSelector": {}}]}, ": remove "),
    ("deletionPolicy", "Delete", ": remove "),
]


@pytest.mark.parametrize(("path", "value", "sentence"), REFUSED_EXTERNAL)
def test_what_an_external_cluster_cannot_have_is_refused(api: Api, path: str, value: Any, sentence: str) -> None:
    with pytest.raises(RefusedError) as refusal:
        api.create("MessagingCluster", "bad", changed(EXTERNAL, path, value))
    assert sentence in str(refusal.value)


def test_what_an_external_cluster_can_have_is_let_in(api: Api) -> None:
    login = {"type": "SCRAM-SHA-512", "secretName": "s"}
    api.create("MessagingCluster", "scram-over-plaintext", changed(EXTERNAL, "external.authentication", login))
    secure = {**EXTERNAL["external"], "tls": {}, "authentication": {**login, "type": "PLAIN"}}
    more = {"probe": {"enabled": False}, "allowedNamespaces": ["*"]}
    api.create("MessagingCluster", "plain-over-tls", {"external": secure, **more})


REWIND: dict[str, Any] = {"clusterRef": REF, "mode": "Rewind", "rewind": {"group": "billing", "to": {"at": "Earliest"}}}
REFUSED_REWINDS: list[tuple[str, Any, str]] = [
    ("mode", "Copy", "mode Copy needs source and target"),
    ("rewind", None, "mode Rewind needs rewind"),
    ("source", {"topic": "orders"}, "copies nothing: remove source"),
    ("ordering", "AcceptReordering", "copies nothing: remove source"),
    ("parallelism", 2, "copies nothing: remove source"),
    ("backoffLimit", 1, "copies nothing: remove source"),
    ("skipPresent", {"by": "Provenance"}, "copies nothing: remove source"),
    ("validation", {"onInvalid": "Skip"}, "copies nothing: remove source"),
    ("pace", {"recordsPerSecond": 5}, "copies nothing: remove source"),
    ("rewind.group", "sluice-replay-0123456789ab", "reserved for Sluice"),
    ("rewind.to.shift", -5, "set exactly one of offset, time, at, shift, snapshot and snapshotAt"),
    ("rewind.to", {}, "set exactly one of offset, time, at, shift, snapshot and snapshotAt"),
    ("rewind.to.at", "Now", "Unsupported value"),
    ("rewind.topics", [{"topic": "a"}, {"topic": "a", "partitions": [1]}], "Duplicate value"),
]


@pytest.mark.parametrize(("path", "value", "sentence"), REFUSED_REWINDS)
def test_what_a_rewind_cannot_be_is_refused(api: Api, path: str, value: Any, sentence: str) -> None:
    with pytest.raises(RefusedError) as refusal:
        api.create("ReplayJob", "bad", changed(REWIND, path, value))
    assert sentence in str(refusal.value)


REDRIVE: dict[str, Any] = {
    "clusterRef": REF,
    "mode": "Redrive",
    "source": {"topic": "orders-dlq"},
    "redrive": {"format": "Connect", "topics": [{"origin": "orders"}]},
    "provenance": "Headers",
}
REFUSED_REDRIVES: list[tuple[str, Any, str]] = [
    ("provenance", "None", "mode Redrive needs source, redrive and provenance: Headers"),
    ("target", {"topic": "orders"}, "mode Redrive needs source, redrive and provenance: Headers"),
    ("validation", {"onInvalid": "DeadLetter", "deadLetterTopic": "orders"}, "can't be a source or a target"),
    ("validation", {"onInvalid": "DeadLetter", "deadLetterTopic": "orders-dlq"}, "can't be a source or a target"),
    ("ordering", "SkipSuperseded", "mode Redrive needs source, redrive and provenance: Headers"),
    ("mode", "Copy", "mode Copy needs source and target"),
    ("redrive.topics", [{"origin": "orders-dlq"}], "dead letters can't be sent to the topic that they are read from"),
    ("redrive.topics", [{"origin": "sluice-replay-ledger"}], "reserved for Kafka and Sluice"),
    ("redrive.topics", [{"origin": "a"}, {"origin": "a", "target": "b"}], "Duplicate value"),
    ("redrive.topics", [], "should have at least 1 items"),
    ("redrive.format", "Flink", "Unsupported value"),
]


@pytest.mark.parametrize(("path", "value", "sentence"), REFUSED_REDRIVES)
def test_what_a_redrive_cannot_be_is_refused(api: Api, path: str, value: Any, sentence: str) -> None:
    with pytest.raises(RefusedError) as refusal:
        api.create("ReplayJob", "bad", changed(REDRIVE, path, value))
    assert sentence in str(refusal.value)


def test_a_rewind_cannot_be_changed_once_made_but_for_what_steers_its_run(api: Api) -> None:
    body = api.create("ReplayJob", "rewind", REWIND, dry_run=False)
    for path, value in (("rewind.group", "another"), ("rewind.to", {"offset": 5}), ("rewind.topics", [{"topic": "a"}])):
        with pytest.raises(RefusedError, match="a replay can't be changed after"):
            api.update(body, changed(body["spec"], path, value))
    api.update(body, changed(body["spec"], "ttlSecondsAfterFinished", 60))
    api.delete(body)


NAMES: list[tuple[str, str, str]] = [
    ("Topic", "a" * 250, "set spec.topicName"),
    ("User", "sluice-operator", "metadata.name can't start with sluice-"),
    ("User", "u" * 65, "set spec.userName"),
    ("MessagingCluster", "my.cluster", "only lower-case letters, digits and -"),
    ("MessagingCluster", "c" * 41, "can't be longer than 40 characters"),
]


@pytest.mark.parametrize(("kind", "name", "sentence"), NAMES)
def test_names_that_cannot_work_are_refused(api: Api, kind: str, name: str, sentence: str) -> None:
    with pytest.raises(RefusedError) as refusal:
        api.create(kind, name, GOOD[kind])
    assert sentence in str(refusal.value)


def test_a_cluster_and_its_pools_share_the_length_of_a_pods_name(api: Api) -> None:
    api.create("MessagingCluster", "c" * 40, GOOD["MessagingCluster"])
    with pytest.raises(RefusedError, match="together can't be longer than 46"):
        api.create("MessagingCluster", "c" * 40, changed(GOOD["MessagingCluster"], "nodePools.0.name", "kafka-b"))


@pytest.mark.parametrize(
    ("name", "start", "end"), [("days", "7d", "1d12h"), ("same", "2d", "48h"), ("longest", "7d", "0d")]
)
def test_durations_may_have_days(api: Api, name: str, start: str, end: str) -> None:
    api.create(
        "ReplayJob", name, changed(GOOD["ReplayJob"], "source.range", {"from": {"ago": start}, "to": {"ago": end}})
    )


def test_a_long_object_name_is_fine_where_kafka_gets_another(api: Api) -> None:
    api.create("Topic", "a" * 253, GOOD["Topic"] | {"topicName": "short"})
    api.create("User", "u" * 253, GOOD["User"] | {"userName": "short"})
    api.create("User", "theirs", GOOD["User"] | {"userName": "CN=shop,O=Example Ltd", "authentication": "External"})
    api.create("MessagingCluster", "c." * 50 + "d", {"external": {"bootstrapServers": ["kafka:9092"]}})


def test_the_largest_objects_stay_within_the_rules_budget(api: Api) -> None:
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
