"""A replay that needs approval: RBAC decides who may approve, the audit log records it, and no credentials remain."""

import json
import re
from dataclasses import replace
from datetime import UTC, datetime
from pathlib import Path

import pytest
import yaml
from confluent_kafka import KafkaException

from harness.scenarios import kafka, objects
from harness.scenarios.cluster import KafkaCluster, numbered
from harness.scenarios.environment import image_names
from harness.scenarios.kubectl import Body, Kubectl, condition
from harness.scenarios.replays import credentials, end_of
from harness.waiting import PATIENCE

GUIDE = Path(__file__).parents[1] / "docs" / "guides" / "audit.md"
FLIGHTS, FEBRUARY = "flights", "flights-february"


def of_guide(kind: str) -> Body:
    """The first object of a kind among the guide's manifests."""
    blocks = re.findall(r"```yaml\n(.*?)```", GUIDE.read_text(), re.DOTALL)
    found: Body = next(body for block in blocks for body in yaml.safe_load_all(block) if body.get("kind") == kind)
    return found


def audit_job() -> Body:
    """The guide's Job that prints the audit, with the image that was built."""
    job = of_guide("Job")
    job["spec"]["template"]["spec"]["containers"][0]["image"] = next(n for n in image_names() if "/operator:" in n)
    return job


def person(space: Kubectl, name: str, folder: Path) -> Kubectl:
    """kubectl of somebody who may do what RoleBindings say of this new ServiceAccount."""
    space.run("create", "serviceaccount", name)
    config = yaml.safe_load(space.kubeconfig.read_text())
    config["users"] = [{"name": name, "user": {"token": space.run("create", "token", name).strip()}}]
    for context in config["contexts"]:
        context["context"]["user"] = name
    path = folder / f"{name}.kubeconfig"
    path.write_text(yaml.safe_dump(config))
    return replace(space, kubeconfig=path)


def test_a_replay_starts_after_two_approvals_and_its_credentials_are_removed_afterwards(
    solo: KafkaCluster, space: Kubectl, tmp_path: Path
) -> None:
    home, auditor = solo.space, of_guide("User")  # only Users in the cluster's namespace may read the audit log
    auditor["spec"]["clusterRef"] = solo.reference
    home.apply(auditor)
    february = objects.topic(FEBRUARY, solo.reference, replayPolicy={"approvals": 2})
    space.apply([objects.topic(FLIGHTS, solo.reference), february])
    ann, bob = (person(space, name, tmp_path) for name in ("ann", "bob"))
    as_accounts = [f"--serviceaccount={space.namespace}:{name}" for name in ("ann", "bob")]
    space.run("create", "rolebinding", "developers", "--clusterrole=edit", as_accounts[0], "--user=dee")
    approvers = ["--group=replay-approvers", *as_accounts]
    space.run("create", "rolebinding", "replay-approvers", "--clusterrole=sluice-replay-approver", *approvers)
    for name in (FLIGHTS, FEBRUARY):
        space.wait_ready("topic", name)
    home.wait_ready("user.sluice.dev", "auditor")
    solo.produce(FLIGHTS, numbered(500))

    cluster = f"--cluster={solo.space.namespace}/{solo.name}"
    ann.run("sluice", "replay", "create", "february", cluster, f"--source={FLIGHTS}", f"--target={FEBRUARY}")
    waiting = space.wait_condition("replayjob", "february", "Ready", "False", reason="AwaitingApproval")
    assert not space.list("jobs,secrets", labels={"sluice.dev/replayjob": "february"})
    plan = waiting["status"]["plan"]["hash"]

    own = ann.attempt("sluice", "replay", "approve", "february", f"--plan={plan}")
    assert own.returncode == 1
    assert "ann requested this replay, so another user must approve it" in own.stderr
    by_annotation = ("annotate", "replayjob", "february", "--overwrite", "--field-manager=sluice-cli")
    without_the_verb = space.attempt(*by_annotation, f"sluice.dev/approve={plan} dee", "--as=dee")
    assert "the verb approve on replayjobs" in without_the_verb.stderr

    as_account = bob.attempt("sluice", "replay", "approve", "february", f"--plan={plan}")
    assert "because it is a service account" in as_account.stderr
    for name in ("bob", "cem"):
        approval = f"sluice.dev/approve={plan} {name}"
        space.run(*by_annotation, approval, f"--as={name}", "--as-group=replay-approvers")
    secret = credentials(space, "february")
    assert "Completed, 500 records" in ann.run("sluice", "replay", "watch", "february", timeout=PATIENCE)
    home.apply(audit_job())  # it runs beside what is looked at first
    assert len(solo.read(FEBRUARY)) == 500

    space.wait_gone("secret", secret["metadata"]["name"])
    files = kafka.decoded(secret)
    stolen = solo.client() | {"ssl.certificate.pem": files["user.crt"], "ssl.key.pem": files["user.key"]}
    with pytest.raises((kafka.ReadError, KafkaException)) as refusal:
        kafka.read_topic(stolen, FLIGHTS)
    assert "authorization failed" in str(refusal.value) or datetime.now(UTC) > end_of(secret)

    asked_by = f"system:serviceaccount:{space.namespace}:ann"
    approved_by = ["bob", "cem"]
    config = tmp_path / "librdkafka.json"
    config.write_text(json.dumps(solo.client("auditor")))
    report = ann.run("sluice", "replay", "report", "february", f"--config={config}")
    told = [f"Approved: {name} approved plan {plan}" for name in approved_by]
    assert [line.partition("  ")[2] for line in report.splitlines() if "  Approved: " in line] == told

    home.wait("job", "audit", lambda body: condition(body, "Complete").get("status") == "True")
    facts = [json.loads(line) for line in home.run("logs", "job/audit").splitlines()]
    assert [
        (fact["fact"], fact.get("by", fact.get("requestedBy")))
        for fact in facts
        if fact["job"] == f"{space.namespace}/february"
    ] == [
        ("Planned", asked_by),
        *(("Approved", name) for name in approved_by),
        ("Started", asked_by),
        ("Completed", None),
    ]
