"""``sluice check`` reports an error only for a change that a cluster rejects in whatever state it is."""

import json
import os
from collections import Counter
from random import Random

import pytest

from sluice.api.schema import TopicSchema
from sluice.cli.check import run_check
from sluice.plan.admission.crd_validation import find_broken_rules
from sluice.plan.schema.compatibility import describe_declared
from tests.integration.crds.objects import replace_at_path
from tests.unit.cli.drawn_cluster_changes import KAFKA_ID, draw_change, list_statuses
from tests.unit.cli.manifest_changes import CLUSTER, NEEDS_NOTE, TOPIC, V1, make_list, make_manifest, with_versions
from tests.unit.cli.webhook_memo import make_memo, store

DEMO = make_manifest("MessagingCluster", "demo", CLUSTER)
ORDERS = make_manifest("Topic", "orders", TOPIC)
STANDBY = replace_at_path(DEMO, "spec.restoreFrom", {"archive": {"name": "main"}, "follow": True})
CONFIRMED = [{"name": "old-kafka-bootstrap", "clientsStoppedFor": KAFKA_ID}]
BROKERS = {"name": "brokers", "roles": ["broker"], "replicas": 3, "storage": {"size": "10Gi"}}
WITH_DEFAULT = NEEDS_NOTE.replace('"string"', '"string", "default": ""')


@pytest.fixture
def check(tmp_path, capsys):
    """Runs the command on two lists of manifests, and returns its exit code and its findings."""

    def run(old, new):
        for name, manifests in (("old.json", old), ("new.json", new)):
            (tmp_path / name).write_text(json.dumps(make_list(manifests)))
        code = run_check([str(tmp_path / "new.json")], [str(tmp_path / "old.json")], "default", "json")
        return code, json.loads(capsys.readouterr().out)["findings"]

    return run


def with_removed_ids(ids):
    return replace_at_path(DEMO, "spec.nodePools", [*CLUSTER["nodePools"], BROKERS | {"removedIds": ids}])


def with_schema(*definitions, **more):
    return make_manifest("Topic", "orders", with_versions(*definitions, **more))


@pytest.mark.parametrize(
    ("old", "new", "exception"),
    [
        (DEMO, replace_at_path(DEMO, "spec.nodePools.0.storage.size", "5Gi"), "the volumes haven't grown"),
        (STANDBY, replace_at_path(STANDBY, "spec.bootstrapServices", CONFIRMED), "the cluster has already opened"),
        (with_removed_ids([1]), with_removed_ids([105]), "the previous removedIds contained ids of the wrong pool"),
        (
            ORDERS,
            replace_at_path(ORDERS, "spec.partitions", 3),
            "the previous manifest's partitions haven't been added",
        ),
        (
            replace_at_path(ORDERS, "spec.clusterRef", {"name": "dmeo"}),
            ORDERS,
            "the cluster in the previous clusterRef",
        ),
        (
            with_schema(V1, WITH_DEFAULT, NEEDS_NOTE, against="Retained"),
            with_schema(V1, WITH_DEFAULT),
            "Sluice hasn't accepted the previous schema",
        ),
    ],
)
def test_a_change_that_the_cluster_accepts_in_some_state_passes_with_a_warning(check, old, new, exception):
    others = [DEMO] if new["kind"] == "Topic" else []
    code, findings = check([*others, old], [*others, new])
    assert code == 0, findings
    levels = [found["level"] for found in findings if f"rejected unless {exception}" in found["message"]]
    assert levels == ["warning"], findings


def test_the_status_of_a_previous_object_from_the_cluster_leaves_no_doubt(check):
    fewer = replace_at_path(ORDERS, "spec.partitions", 3)
    assert check([DEMO, ORDERS | {"status": {"partitions": 6}}], [DEMO, fewer])[0] == 1
    assert check([DEMO, ORDERS | {"status": {"partitions": 3}}], [DEMO, fewer]) == (0, [])


def test_the_revert_of_a_schema_that_the_registry_rejected_passes_in_both_ways_of_the_guide(check):
    def register(definition):
        schema = {"format": "Avro", "framing": "Confluent", "registry": "Register", "definition": definition}
        return replace_at_path(ORDERS, "spec.schema", schema)

    cluster = replace_at_path(DEMO, "spec.schemaRegistry", {"url": "https://registry.example"})
    accepted, rejected = register(NEEDS_NOTE), register(V1)
    status = {"schema": describe_declared(TopicSchema.model_validate(accepted["spec"]["schema"])).manifest()}
    assert check([cluster, rejected], [cluster, accepted])[0] == 1, "it looks like any incompatible change"
    assert check([cluster, rejected | {"status": status}], [cluster, accepted])[0] == 0
    assert check([cluster, accepted], [cluster, accepted])[0] == 0


def test_an_object_cannot_leave_a_cluster_that_was_among_the_manifests(check):
    other = make_manifest("MessagingCluster", "other", CLUSTER)
    assert check([DEMO, ORDERS], [other, replace_at_path(ORDERS, "spec.clusterRef", {"name": "other"})])[0] == 1


def test_a_doubtful_refusal_does_not_hide_a_certain_one(check):
    new = replace_at_path(replace_at_path(ORDERS, "spec.partitions", 3), "spec.replicas", 4)
    code, findings = check([DEMO, ORDERS], [DEMO, new])
    assert code == 1
    assert [found["level"] for found in findings] == ["warning", "error"]


def list_verdicts(change):
    """For each status of the cluster, whether the CRD's rules and the webhook admit the change."""
    old, new = map(store, change.make_manifests(generation=1))
    if any(not fault.is_old for fault in find_broken_rules(new, old)):
        return [False]  # no rule in a MessagingCluster's CRD reads its status
    webhook = make_memo().edge
    statuses = list_statuses(change.before)
    return [not webhook.review(new | {"status": status}, old | {"status": status}).refusals for status in statuses]


@pytest.mark.timeout(300)  # 40 checks take longer than the usual limit while make test builds the images
def test_a_drawn_change_fails_only_if_the_webhook_rejects_it_in_every_state(check):
    seen = Counter()
    for seed in range(int(os.environ.get("SLUICE_TEST_CHANGES", "40"))):
        change = draw_change(Random(seed))  # noqa: S311 - it has to be repeatable
        old, new = change.make_manifests()
        code, findings = check([old], [new])
        admitted = list_verdicts(change)
        if any(admitted):
            assert code == 0, (change, findings)
        if not all(admitted):
            assert findings, change
        seen["always" if all(admitted) else "sometimes" if any(admitted) else "never", code] += 1
    assert {("always", 0), ("sometimes", 0), ("never", 1)} <= seen.keys()
    # Two mistakes can be certain together, although each one alone is accepted in some state.
    assert seen["never", 0] <= seen["never", 1] // 20
