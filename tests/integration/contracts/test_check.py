"""``sluice check`` gives the verdicts of a real API server with Sluice's webhooks."""

import asyncio
import json
import subprocess
from bisect import bisect
from functools import partial
from pathlib import Path
from random import Random

from harness.chart.helm import Helm
from harness.integration.admission import admission
from harness.integration.replica import running_replica
from harness.integration.waiting import eventually
from harness.integration.world import World
from harness.local_kubernetes.embedded import binaries
from sluice.api.base import API_VERSION, PAUSED_ANNOTATION
from sluice.cli.check import run_check
from sluice.kube.errors import KubeError
from sluice.plan.admission.manifest_size import warn_of_size
from tests.integration.crds.objects import GOOD
from tests.unit.cel.typed_orders import PROTOBUF
from tests.unit.cli.drawn_cluster_changes import draw_change, list_statuses
from tests.unit.cli.manifest_changes import CHANGES, CLUSTER, NOON, TOPIC, make_list, make_manifest, start_replay


async def test_check_and_the_api_server_accept_and_reject_the_same_manifests(
    world: World, kubeconfig: Path, tmp_path: Path, capsys
):
    chart, home = await asyncio.to_thread(Helm(binaries.helm(), tmp_path).render), world.namespace
    kubectl = [str(binaries.kubectl()), f"--kubeconfig={kubeconfig}", f"--cache-dir={tmp_path}", f"-n={home}"]

    def make_paused(kind, name, spec):
        """The operator writes no status for it, on which a verdict could depend."""
        return make_manifest(kind, name, spec, annotations={PAUSED_ANNOTATION: "true"})

    async def apply(body, verb="create"):
        command = [*kubectl, *verb.split(), "-f-"]
        return await asyncio.to_thread(subprocess.run, command, input=json.dumps(body), text=True, capture_output=True)

    async def knows_the_cluster():
        done = await apply(make_paused("Topic", "trial", TOPIC | {"replicas": 4}), "create --dry-run=server")
        return "3 brokers" in done.stderr

    async def is_judged_in_time(body):
        """The webhook admits a schema that takes too long, but keeps what it has compiled."""
        return "wasn't checked" not in (await apply(body, "apply --dry-run=server")).stderr

    def select_orders(cel):
        return make_paused("ReplayJob", "open", start_replay(NOON, select={"value": {"cel": cel}}))

    async def knows_the_schema():
        return "Did you mean" in (await apply(select_orders("value.nam == ''"), "create --dry-run=server")).stderr

    demo = make_paused("MessagingCluster", "demo", CLUSTER)
    old = [make_paused(kind, f"n{at}", spec) for at, (kind, spec, _, _) in enumerate(CHANGES) if spec]
    new = [make_paused(kind, f"n{at}", spec) for at, (kind, _, spec, _) in enumerate(CHANGES)]
    for name, bodies in (("old", old), ("new", new)):
        (tmp_path / f"{name}.json").write_text(json.dumps(make_list([demo, *bodies])))
    assert run_check([str(tmp_path / "new.json")], [str(tmp_path / "old.json")], home, "json") == 1
    errors = [found for found in json.loads(capsys.readouterr().out)["findings"] if found["level"] == "error"]

    made = await apply(make_list([demo, *old]))
    assert made.returncode == 0, made.stderr
    with running_replica(kubeconfig, home, tmp_path) as replica:
        await eventually(replica.ready, "the replica is ready")
        async with (
            admission(world.as_user, home, replica, chart, tmp_path),
            admission(world.as_user, home, replica, chart, tmp_path, which="Validating"),
        ):
            await eventually(knows_the_cluster)
            for body, (_, before, _, words) in zip(new, CHANGES, strict=True):
                if "schema" in body["spec"]:
                    await eventually(partial(is_judged_in_time, body))
                done = await apply(body, "apply" if before else "create")
                said = " ".join(found["message"] for found in errors if found["name"] == body["metadata"]["name"])
                assert bool(done.returncode) == bool(said) == bool(words), (body, done.stderr, said)
                assert not words or (words in said and words in done.stderr), (body, done.stderr, said)

            schema = {"format": "Protobuf", "definition": PROTOBUF.definition}
            assert (await apply(make_paused("Topic", "orders", TOPIC | {"schema": schema}))).returncode == 0
            await eventually(knows_the_schema)
            refused = await apply(select_orders("value.status != 'SHIPED'"))
            assert refused.returncode == 1
            assert refused.stderr.strip().endswith("Did you mean: value.status != 'SHIPPED'")
            assert (await apply(select_orders("value.status != 'SHIPPED'"))).returncode == 0


async def test_the_check_accepts_every_random_change_that_a_cluster_in_a_random_state_accepts(
    world: World, kubeconfig: Path, tmp_path: Path, capsys
):
    chart = await asyncio.to_thread(Helm(binaries.helm(), tmp_path).render)
    kube = world.as_user
    paused = {"namespace": world.namespace, "annotations": {PAUSED_ANNOTATION: "true"}}
    changes = {}
    for seed in range(60):
        random = Random(seed)  # noqa: S311 - it has to be repeatable
        change = draw_change(random)
        name = f"drawn-{seed}"
        changes[name] = change.make_manifests(name, **paused)
        await kube.create(changes[name][0])
        status = random.choice(list_statuses(change.before))
        await kube.patch(
            API_VERSION, "MessagingCluster", world.namespace, name, {"status": status}, subresource="status"
        )

    for side, file in enumerate(("old.json", "new.json")):
        (tmp_path / file).write_text(json.dumps(make_list([pair[side] for pair in changes.values()])))
    run_check([str(tmp_path / "new.json")], [str(tmp_path / "old.json")], world.namespace, "json")
    findings = json.loads(capsys.readouterr().out)["findings"]
    failed = {found["name"] for found in findings if found["level"] == "error"}

    async def is_rejected(name, old, new):
        spec = dict.fromkeys(old["spec"]) | new["spec"]
        try:
            await kube.patch(API_VERSION, "MessagingCluster", world.namespace, name, {"spec": spec})
        except KubeError:
            return True
        return False

    async def is_webhook_called():
        misplaced = make_manifest("MessagingCluster", "trial", CLUSTER | {"config": {"retention.ms": "1"}}, **paused)
        try:
            await kube.create(misplaced, dry_run=True)
        except KubeError:
            return True
        return False

    with running_replica(kubeconfig, world.namespace, tmp_path) as replica:
        await eventually(replica.ready, "the replica is ready")
        async with admission(kube, world.namespace, replica, chart, tmp_path, which="Validating"):
            await eventually(is_webhook_called)
            rejected = {name for name, pair in changes.items() if await is_rejected(name, *pair)}

    assert failed < rejected < changes.keys()
    assert rejected <= {found["name"] for found in findings}, "the check says something about each rejected change"


async def test_objects_exported_by_kubectl_match_their_manifests_and_the_check_uses_their_status(
    world: World, kubeconfig: Path, tmp_path: Path, capsys
):
    home = world.namespace
    kubectl = [str(binaries.kubectl()), f"--kubeconfig={kubeconfig}", f"--cache-dir={tmp_path}", f"-n={home}"]
    specs = GOOD | {"RetentionHold": GOOD["RetentionHold"] | {"until": "2020-01-01"}}  # an error only if it is new
    del specs["DeletedTopic"]
    manifests = {kind: make_manifest(kind, "demo", spec) for kind, spec in specs.items()}
    manifest_file = tmp_path / "new.json"
    live_file = tmp_path / "live.yaml"

    async def run_kubectl(*words):
        done = await asyncio.to_thread(subprocess.run, [*kubectl, *words], capture_output=True, check=True)
        return done.stdout

    def check_partitions(partitions):
        topic = make_manifest("Topic", "demo", specs["Topic"] | {"partitions": partitions})
        manifest_file.write_text(json.dumps(make_list([*(manifests | {"Topic": topic}).values()])))
        run_check([str(manifest_file)], [str(live_file)], home, "json")
        result = json.loads(capsys.readouterr().out)
        return result["changed"], [found["level"] for found in result["findings"]]

    manifest_file.write_text(json.dumps(make_list([*manifests.values()])))
    await run_kubectl("apply", "-f", str(manifest_file))
    await world.kube.patch(API_VERSION, "Topic", home, "demo", {"status": {"partitions": 4}}, subresource="status")
    live_file.write_bytes(await run_kubectl("get", "sluice", "-o", "yaml", "--show-managed-fields"))

    assert check_partitions(6) == (0, [])
    assert check_partitions(4) == (1, [])
    assert check_partitions(3) == (1, ["error"])


async def test_the_size_warning_starts_at_exactly_the_size_at_which_kubectl_apply_fails(
    world: World, kubeconfig: Path, tmp_path: Path
):
    def make_topic(length):
        schema = {"format": "Protobuf", "definition": "a", "imports": {"a.proto": "// <é>\n" + "x" * length}}
        return make_manifest("Topic", "large", TOPIC | {"schema": schema}, namespace=world.namespace)

    def is_applied(length, *flags):
        command = [str(binaries.kubectl()), f"--kubeconfig={kubeconfig}", f"--cache-dir={tmp_path}", "apply", "-f-"]
        given = json.dumps(make_topic(length)).encode()
        return subprocess.run([*command, "--dry-run=server", *flags], input=given, capture_output=True).returncode == 0

    first = bisect(range(300_000), False, key=lambda length: bool(warn_of_size(make_topic(length))))
    outcomes = await asyncio.to_thread(
        lambda: [is_applied(first - 1), is_applied(first), is_applied(first, "--server-side")]
    )
    assert outcomes == [True, False, True]
