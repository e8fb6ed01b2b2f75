"""``sluice check`` reports what the webhooks report, and names the rules that it can't apply without a cluster."""

import json

import kopf
import pytest
from typer.testing import CliRunner

from sluice.api.objects import key_of
from sluice.cli.main import app
from sluice.handlers import approvals, holds, users
from sluice.handlers.kinds import validate
from tests.integration.crds.objects import GOOD, POOL, replace_at_path
from tests.unit.cli.manifest_changes import CLUSTER, TOPIC, make_list, make_manifest
from tests.unit.cli.webhook_memo import make_memo, store

DEMO = make_manifest("MessagingCluster", "demo", CLUSTER)
GUARDS = {
    "Archive": users.guard_archive,
    "ReplayJob": approvals.guard_replay,
    "Erasure": approvals.guard_erasure,
    "MessagingCluster": approvals.guard_restore,
    "RetentionHold": holds.guard,
}


@pytest.fixture
def check(tmp_path):
    """Runs the command on two lists of manifests, and returns its findings as pairs of level and message."""

    def run(old, new):
        for name, manifests in (("old.json", old), ("new.json", new)):
            (tmp_path / name).write_text(json.dumps(make_list(manifests)))
        arguments = ["check", str(tmp_path / "new.json"), "--against", str(tmp_path / "old.json"), "-o", "json"]
        findings = json.loads(CliRunner().invoke(app, arguments, catch_exceptions=False).output)["findings"]
        return [(finding["level"], finding["message"]) for finding in findings]

    return run


async def ask_webhook(handler, memo, old, new):
    """The response of a webhook's handler, in the form of the command's findings."""
    warnings, errors = [], []
    request = {"operation": "UPDATE" if old else "CREATE", "userinfo": {"username": "ann"}, "dryrun": False}
    try:
        await handler(body=store(new), old=old and store(old), patch={}, memo=memo, warnings=warnings, **request)
    except kopf.AdmissionError as error:
        errors.append(str(error))
    return [*(("error", message) for message in errors), *(("warning", message) for message in warnings)]


def annotate(kind, **annotations):
    named = {f"sluice.dev/{name.replace('_', '-')}": text for name, text in annotations.items()}
    return make_manifest(kind, "it", CLUSTER if kind == "MessagingCluster" else GOOD[kind], annotations=named)


@pytest.mark.parametrize(
    ("kind", "exists", "annotations", "level", "words"),
    [
        ("Archive", True, {"rotate": "1"}, "error", "only a root key in Vault"),
        ("Archive", False, {"replace_keys": "orders"}, "error", "Use topic NAME"),
        ("RetentionHold", True, {"release": " "}, "error", "needs a reason"),
        ("ReplayJob", True, {"break_glass": " "}, "error", "needs a reason"),
        ("MessagingCluster", True, {"break_glass": "x" * 1001}, "error", "needs a reason"),
        ("Erasure", False, {"break_glass": ""}, "error", "needs a reason"),
        ("ReplayJob", False, {"approve": "abc"}, "warning", "has no plan yet"),
    ],
)
async def test_an_annotation_gets_the_message_of_its_webhook(check, kind, exists, annotations, level, words):
    old, new = annotate(kind) if exists else None, annotate(kind, **annotations)
    (finding,) = await ask_webhook(GUARDS[kind], make_memo(DEMO), old, new)
    assert finding[0] == level
    assert words in finding[1]
    assert finding in check([DEMO, old] if old else [DEMO], [DEMO, new])
    assert check([DEMO, new], [DEMO, new]) == [], "an annotation that was applied before is no new request"


def test_an_annotation_that_is_added_without_a_value_calls_no_webhook(check):
    assert check([DEMO, annotate("ReplayJob")], [DEMO, annotate("ReplayJob", break_glass="")]) == []


async def test_a_conflict_that_a_stored_cluster_already_has_gets_the_warning_of_the_webhook(check):
    greedy = POOL | {"jvm": {"heap": "4g"}, "resources": {"limits": {"memory": "2Gi"}}}
    old = replace_at_path(DEMO, "spec.nodePools", [greedy])
    new = replace_at_path(old, "spec.config", {"num.partitions": "6"})
    (finding,) = await ask_webhook(validate, make_memo(old), old, new)
    assert finding[0] == "warning"
    assert "heap" in finding[1]
    assert check([old], [new]) == [finding]


async def test_a_newly_allowed_namespace_without_an_entry_gets_the_refusal_of_the_webhook(check):
    new = replace_at_path(DEMO, "spec.allowedNamespaces", ["shop"])
    (finding,) = await ask_webhook(validate, make_memo(DEMO), DEMO, new)
    assert finding[1].endswith('- {namespace: "shop", prefixes: ["shop."]}')
    assert check([DEMO], [new]) == [finding]


async def test_an_object_cannot_leave_a_cluster_that_exists_although_its_status_is_outdated(check):
    other = make_manifest("MessagingCluster", "other", CLUSTER)
    status = {"conditions": [{"type": "Ready", "status": "False", "reason": "ClusterNotFound"}]}
    old = make_manifest("Topic", "orders", TOPIC) | {"status": status}
    new = replace_at_path(old, "spec.clusterRef", {"name": "other"})
    (finding,) = await ask_webhook(validate, make_memo(DEMO, other), old, new)
    assert "clusterRef can't be changed, because" in finding[1]
    assert check([DEMO, other, old], [DEMO, other, new]) == [finding]


def test_removing_a_cluster_that_is_in_use_gets_the_warning_of_the_webhook(check):
    topic = make_manifest("Topic", "orders", TOPIC)
    (warning,) = make_memo(DEMO, topic).edge.deletion_warnings(key_of(store(DEMO)))
    assert "1 Topic" in warning
    assert ("warning", warning) in check([DEMO, topic], [topic])


async def test_both_give_the_same_advice_for_a_target_cluster_in_another_namespace(check):
    sharing = {"allowedNamespaces": ["*"], "tenants": [{"namespace": "*", "allNames": True}]}
    far = make_manifest("MessagingCluster", "far", CLUSTER | sharing, namespace="kafka")
    replay = replace_at_path(
        make_manifest("ReplayJob", "it", GOOD["ReplayJob"]), "spec.target.clusterRef", {"name": "far"}
    )
    advice = "set clusterRef.namespace: kafka"
    ((level, message),) = await ask_webhook(validate, make_memo(DEMO, far), None, replay)
    assert (level, advice in message) == ("warning", True)
    ((level, message),) = check([DEMO, far], [DEMO, far, replay])
    assert (level, advice in message) == ("unchecked", True)


ENCRYPTED = replace_at_path(DEMO, "spec.nodePools.0.storage.encryption", "Required")
USER = make_manifest("User", "it", GOOD["User"] | {"authentication": "SCRAM-SHA-512"})


@pytest.mark.parametrize(
    ("old", "new", "words"),
    [
        (
            DEMO,
            replace_at_path(DEMO, "spec.template", {"env": [{"name": "A", "value": "b"}]}),
            "spec.template wasn't fully",
        ),
        (DEMO, ENCRYPTED, "its StorageClass wasn't checked"),
        (ENCRYPTED, replace_at_path(ENCRYPTED, "spec.nodePools.0.replicas", 5), "its StorageClass wasn't checked"),
        (DEMO, replace_at_path(DEMO, "spec.retention", None), "retention class short is removed"),
        (None, make_manifest("Topic", "it", TOPIC | {"deletionPolicy": "Delete", "deletionWindow": "7d"}), "window"),
        (None, annotate("RetentionHold"), "spec.topics wasn't compared with the topics in Kafka"),
        (None, annotate("RetentionHold"), "the verb hold on retentionholds"),
        (annotate("RetentionHold"), annotate("RetentionHold", release="closed"), "the verb release"),
        (annotate("ReplayJob"), annotate("ReplayJob", approve="abc"), "wasn't compared with the plan"),
        (annotate("Erasure"), annotate("Erasure", break_glass="outage"), "the verb break-glass on erasures"),
        (USER, replace_at_path(USER, "spec.restartOnRotation", ["Deployment/shop"]), "patch Deployment/shop"),
        (None, replace_at_path(USER, "spec.passwordSecretRef", {"name": "own", "key": "password"}), "read Secret own"),
    ],
)
def test_a_rule_that_needs_a_cluster_is_reported_as_unchecked_when_it_applies(check, old, new, words):
    others = [] if new["kind"] == "MessagingCluster" else [DEMO]
    findings = check([*others, old] if old else others, [*others, new])
    assert [level for level, message in findings if words in message] == ["unchecked"], findings
    assert "error" not in dict(findings), findings
    assert check([*others, new], [*others, new]) == []


def test_a_change_that_needs_no_new_volume_is_not_reported_for_its_encryption(check):
    assert check([ENCRYPTED], [replace_at_path(ENCRYPTED, "spec.config", {"num.partitions": "6"})]) == []
