"""The disaster: flights are archived, their namespace is destroyed, and the cluster comes back from the bucket."""

import base64
import copy
import json
import os
import re
import secrets
import shutil
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path
from typing import Final

import yaml

from demo import check, data, flights
from demo.closing import print_next_commands
from demo.installation import Installation
from demo.progress import Step, Steps
from demo.quickstart import ROOT
from demo.run import DemoError, show_readiness, tell
from harness.scenarios import archives, kafka
from harness.scenarios.cluster import KafkaCluster
from harness.scenarios.environment import Environment
from harness.scenarios.kubectl import Body, Kubectl, condition, is_ready
from harness.scenarios.object_store import DeployedS3, deploy_s3
from harness.scenarios.objects import QUICK_START
from harness.waiting import PATIENCE

MANIFESTS: Final = ROOT / "examples" / "disaster"
FOLDER: Final = ROOT / "build" / "demo" / "disaster"
NAMESPACE: Final = "sluice-disaster"
CLUSTER: Final = "airport"
ARCHIVE: Final = "main"
TOPIC: Final = "departures"
GROUP: Final = "departure-board"
USER: Final = "tower"
TOTAL_STEPS: Final = 12
_WAITING: Final = (("topic.sluice.dev", TOPIC), ("user.sluice.dev", USER), ("consumergroup.sluice.dev", GROUP))


def run_demo(steps: Steps) -> None:
    """Run all steps.

    Raises:
        StepFailedError: one failed.
    """
    disaster = prepare_demo(steps, FOLDER, NAMESPACE)
    disaster.create_cluster()
    disaster.confirm_key()
    disaster.produce_and_consume()
    disaster.wait_for_restore_point()
    disaster.destroy_namespace()
    disaster.restore_cluster()
    disaster.check_records()
    disaster.wait_for_next_timeline()
    print_next_commands(steps, list_next_commands())


def prepare_demo(steps: Steps, folder: Path, *namespaces: str) -> Disaster:
    """Install Sluice and an S3 server, and delete these namespaces. The cluster will be in the first of them."""
    with ThreadPoolExecutor(1) as background:
        events = background.submit(flights.load)
        installed = Installation(steps).run()
        with steps.step("Bucket") as step:
            step.say("starting SeaweedFS, an S3 server")
            s3 = deploy_s3(installed)
            step.result(f"SeaweedFS at {s3.pod_endpoint}, with a namespace and a volume of its own")
            for namespace in namespaces:
                installed.claim(namespace)
            step.say("deleting what an earlier run has left")
            installed.kubectl.delete("namespace", *namespaces, timeout=PATIENCE)
            return Disaster(steps, installed, s3, events.result(), folder, namespaces[0])


def list_next_commands() -> list[str]:
    """Commands to try at the end, with comments."""
    return [
        f"kubectl -n {NAMESPACE} get messagingcluster.sluice.dev {CLUSTER} -o jsonpath='{{.status.restore}}'",
        f"kubectl sluice -n {NAMESPACE} archive show {ARCHIVE}",
        f"kubectl sluice -n {NAMESPACE} archive verify {ARCHIVE}",
    ]


@dataclass
class Disaster:
    """The steps of one disaster. ``folder`` stands for what is kept outside Kubernetes: Git, and a safe."""

    steps: Steps
    environment: Environment
    s3: DeployedS3
    events: Sequence[flights.Event]
    folder: Path
    namespace: str = NAMESPACE
    more_objects: list[Body] = field(default_factory=list)
    """Applied with the example's manifests."""
    cluster_changes: list[Body] = field(default_factory=list)
    """Operations of a JSON patch for the example's cluster."""
    _bucket: str = field(default_factory=lambda: f"flights-{secrets.token_hex(3)}", init=False)
    _fingerprint: str | None = field(default=None, init=False)
    _lost_records: list[kafka.Read] = field(default_factory=list, init=False)
    _lost_offsets: dict[int, int] = field(default_factory=dict, init=False)

    @property
    def space(self) -> Kubectl:
        """kubectl in the namespace that is lost."""
        return self.environment.kubectl.within(self.namespace)

    @property
    def cluster(self) -> KafkaCluster:
        """The cluster, before the disaster and after it."""
        return KafkaCluster(self.space, CLUSTER, USER)

    def create_cluster(self) -> None:
        """Create bucket and root key, apply the manifests, and wait for all but the Archive."""
        with self.steps.step("Create a cluster and its Archive") as step:
            self.s3.create_bucket(self._bucket)
            (self.folder / "root.key").write_text(base64.b64encode(secrets.token_bytes(32)).decode() + "\n")
            credentials = f"AWS_ACCESS_KEY_ID={self.s3.access_key}\nAWS_SECRET_ACCESS_KEY={self.s3.secret_key}\n"
            (self.folder / "bucket.env").write_text(credentials)
            for line in self.apply("before"):
                step.result(line)
            self._wait_until_ready(step, (("messagingcluster", CLUSTER), *_WAITING))
            step.result(f"Kafka has the cluster id {self.cluster.body()['status']['clusterId']}")

    def confirm_key(self) -> None:
        """Confirm the copy of the root key, by the fingerprint that the Archive tells."""
        with self.steps.step("Confirm the copy of the root key") as step:
            waiting = self.space.wait_condition(archives.KIND, ARCHIVE, "Ready", "False", reason="KeyNotConfirmed")
            message = condition(waiting, "Ready")["message"]
            step.result(f"the Archive says: {message}")
            (self._fingerprint,) = set(re.findall(r"\b[0-9a-f]{16}\b", message))
            self.apply("before")
            step.result(f"the copy is {os.path.relpath(self.folder / 'root.key')}; confirmedCopy: {self._fingerprint}")

    def copy_to(self, namespace: str, cluster_change: Body) -> Disaster:
        """The same manifests, bucket and root key for another namespace, with an overlay in a subdirectory."""
        other = copy.copy(self)
        other.namespace, other.folder = namespace, self.folder / namespace
        other.cluster_changes = [*self.cluster_changes, cluster_change]
        other.folder.mkdir(exist_ok=True)
        for file in ("root.key", "bucket.env"):
            shutil.copy(self.folder / file, other.folder)
        return other

    def produce_and_consume(self) -> None:
        """Produce the flights, let the group read a third of them, and remember both for the check."""
        with self.steps.step("Produce the flights, and consume a third") as step:
            client, total = self.cluster.client(), len(self.events)
            data.produce(client, TOPIC, self.events, lambda done: step.say(f"{done:,} of {total:,} acknowledged"))
            step.say(f"consuming as {GROUP}")
            consumed = kafka.consume_as_group(client, GROUP, TOPIC, total // 3, timeout=PATIENCE)
            if consumed != total // 3:
                raise DemoError(f"only {consumed:,} of {total // 3:,} records of {TOPIC} came")
            step.say("reading all records, for the check")
            self._lost_records, self._lost_offsets = self.cluster.read(TOPIC), self._read_group_offsets()
            step.result(f"{total:,} flights are in {TOPIC}, and {GROUP} has consumed {consumed:,}")

    def wait_for_restore_point(self) -> None:
        """Wait until the archive has all that has happened so far."""
        with self.steps.step("Wait for a restore point") as step:
            step.say("the writer takes one every ten seconds")
            point = archives.wait_for_restore_point(self.environment, self.space, ARCHIVE)
            pages = self.s3.client().get_paginator("list_objects_v2").paginate(Bucket=self._bucket)
            sizes = [found["Size"] for page in pages for found in page.get("Contents", [])]
            step.result(f"restore point of {point:%H:%M:%S} UTC")
            step.result(f"s3://{self._bucket} has {len(sizes)} objects, {sum(sizes) / 1e6:.1f} MB in all")

    @property
    def url(self) -> str:
        """The archive's place in the bucket."""
        return f"s3://{self._bucket}/{CLUSTER}"

    def destroy_namespace(self) -> None:
        """Delete the namespace, and wait until its volumes are gone too."""
        with self.steps.step("Destroy the cluster") as step:
            claims, lost = self.space.list("persistentvolumeclaims"), self.space.list("secrets")
            step.say(f"deleting the volumes that protect namespace {self.namespace}, and then the namespace")
            self.space.delete("namespace", self.namespace, timeout=PATIENCE)
            volumes = [claim["spec"]["volumeName"] for claim in claims]
            step.say("waiting until the volumes are deleted")
            self.space.delete("persistentvolumes", *volumes, timeout=PATIENCE)  # a storage class may retain them
            step.result(f"namespace {self.namespace} is gone, with {len(volumes)} volume and {len(lost)} Secrets")
            step.result("what is left: the manifests, the bucket with its credentials, and the copy of the root key")

    def restore_cluster(self) -> None:
        """Apply all manifests at once, now with ``restoreFrom``, and wait until the cluster is back."""
        with self.steps.step("Apply all manifests at once, and restore") as step:
            self.apply("after")
            step.result(f"kubectl apply -k {os.path.relpath(self.folder)}")
            body = self.space.wait("messagingcluster", CLUSTER, _has_ended, seen=partial(_show_restore, step))
            restore = _get_restore(body)
            if restore.get("phase") != "Completed":
                raise DemoError(f"the restore is {restore.get('phase')}: {restore.get('message')}")
            step.result(f"the new Kafka has the cluster id {restore['kafkaId']}")
            for line in (restore["message"], *restore.get("warnings", [])):
                step.result(line)
            self._wait_until_ready(step, _WAITING)

    def check_records(self) -> None:
        """Compare the restored topic and group with the input and the lost ones, as librdkafka reads them."""
        with self.steps.step("Check every record and the group") as step:
            step.say(f"reading {TOPIC} with librdkafka")
            records, offsets = self.cluster.read(TOPIC), self._read_group_offsets()
            tell(step, check.check_restore(self.events, self._lost_records, records, self._lost_offsets, offsets))

    def wait_for_next_timeline(self) -> None:
        """Wait until the Archive follows the new Kafka."""
        with self.steps.step("Resume archiving") as step:
            kafka_id = self.cluster.body()["status"]["clusterId"]
            body = self.space.wait(
                archives.KIND,
                ARCHIVE,
                lambda now: now is not None and is_ready(now) and now["status"].get("kafkaId") == kafka_id,
                seen=partial(show_readiness, step, f"archive {ARCHIVE}"),
            )
            status = (body or {})["status"]
            generation, point = status["timeline"], status["restorePoint"]
            step.result(f"archive generation {generation} follows the new Kafka cluster; restore point {point}")

    def apply(self, stage: str) -> list[str]:
        """Apply a folder of the example by an overlay, which adds the Secrets and what is special to this run."""
        cluster = [
            {"op": "replace", "path": "/spec/listeners/0/advertisedHost", "value": self.environment.node_address},
            {"op": "add", "path": "/spec/nodePools/0/jvm/options", "value": [QUICK_START]},
            *self.cluster_changes,
        ]
        archive = [{"op": "replace", "path": "/spec/storage/url", "value": self.url}]
        if self._fingerprint:
            archive.append({"op": "add", "path": "/spec/encryption/confirmedCopy", "value": self._fingerprint})
        resources = [os.path.relpath(MANIFESTS / stage, self.folder.resolve())]
        if self.more_objects:
            (self.folder / "more.yaml").write_text(yaml.safe_dump_all(self.more_objects))
            resources.append("more.yaml")
        overlay = {
            "apiVersion": "kustomize.config.k8s.io/v1beta1",
            "kind": "Kustomization",
            "namespace": self.namespace,
            "resources": resources,
            "secretGenerator": [
                {"name": "bucket", "envs": ["bucket.env"]},
                {"name": "archive-root", "files": ["root.key"]},
            ],
            "generatorOptions": {"disableNameSuffixHash": True},
            "patches": [
                {"target": {"kind": "MessagingCluster"}, "patch": json.dumps(cluster)},
                {"target": {"kind": "Archive"}, "patch": json.dumps(archive)},
            ],
        }
        (self.folder / "kustomization.yaml").write_text(yaml.safe_dump(overlay, sort_keys=False))
        self.environment.claim(self.namespace)
        return self.space.run("apply", "-k", str(self.folder)).splitlines()

    def _wait_until_ready(self, step: Step, objects: Sequence[tuple[str, str]]) -> None:
        for kind, name in objects:
            self.space.wait_ready(kind, name, seen=partial(show_readiness, step, f"{kind} {name}"))

    def _read_group_offsets(self) -> dict[int, int]:
        offsets = kafka.committed_offsets(self.cluster.client(), GROUP)
        return {partition: offset for (topic, partition), offset in offsets.items() if topic == TOPIC}


def _get_restore(cluster: Body | None) -> Body:
    return ((cluster or {}).get("status") or {}).get("restore") or {}


def _has_ended(cluster: Body | None) -> bool:
    return is_ready(cluster) or _get_restore(cluster).get("phase") in ("Refused", "Abandoned")


def _show_restore(step: Step, cluster: Body | None) -> None:
    restore = _get_restore(cluster)
    if restore.get("percent"):
        step.say(f"{restore['percent']} %, {restore.get('records', 0):,} records")
    else:
        show_readiness(step, f"messagingcluster {CLUSTER}", cluster)
