"""Helpers for replays in a scenario: their topics, their progress and their outcome."""

from datetime import datetime
from typing import Final

from cryptography import x509

from harness.scenarios import kafka, objects
from harness.scenarios.cluster import KafkaCluster, numbered
from harness.scenarios.kubectl import Body, Kubectl, condition
from harness.waiting import PATIENCE

PARTITIONS: Final = 4
"""Of each topic."""
SLOW_RECORDS: Final = 20_000
"""Of a slow replay, which copies 100 a second."""
_FINISHED: Final = ("Completed", "AlreadyCompleted", "Cancelled", "Failed", "Refused")


def topics(space: Kubectl, cluster: KafkaCluster, *names: str) -> None:
    """Make Topics, and wait until they are ready."""
    space.apply([objects.topic(name, cluster.reference, partitions=PARTITIONS) for name in names])
    for name in names:
        space.wait_ready("topic", name)


def begin_slow_replay(space: Kubectl, cluster: KafkaCluster, name: str, source: str) -> str:
    """Replay a new topic to ``<source>-again``, and wait for the first records; the name of its workers' Secret."""
    topics(space, cluster, source, f"{source}-again")
    cluster.produce(source, numbered(SLOW_RECORDS))
    space.apply(objects.replay(name, cluster.reference, source, f"{source}-again", pace={"recordsPerSecond": 100}))
    space.wait("replayjob", name, lambda body: copied(body) > 0)
    (job,) = space.list("jobs", labels={"sluice.dev/replayjob": name})
    volumes = job["spec"]["template"]["spec"]["volumes"]
    (secret,) = [volume["secret"]["secretName"] for volume in volumes if "secret" in volume]
    return str(secret)


def finished(body: Body | None) -> bool:
    """Whether a replay has ended, either way."""
    return body is not None and (body.get("status") or {}).get("phase") in _FINISHED


def completed(space: Kubectl, name: str) -> Body:
    """Wait until the replay has ended, and well."""
    body = space.wait("replayjob", name, finished)
    assert body is not None
    assert body["status"]["phase"] == "Completed", condition(body, "Ready")
    return body


def copied(body: Body | None) -> int:
    """Records that a replay's status says are in the target."""
    progress = ((body or {}).get("status") or {}).get("progress") or {}
    return int(progress.get("records", 0))


def credentials(space: Kubectl, name: str) -> Body:
    """The Secret by which a replay's workers log in, as soon as there is one."""
    for event in space.watch("secrets", timeout=PATIENCE):
        found: Body = event["object"]
        if (found["metadata"].get("labels") or {}).get("sluice.dev/replayjob") == name:
            return found
    raise AssertionError(f"{name} has no credentials after {PATIENCE:g} s")


def end_of(secret: Body) -> datetime:
    """When the certificate ends that is in such a Secret."""
    return x509.load_pem_x509_certificate(kafka.decoded(secret)["user.crt"].encode()).not_valid_after_utc


def workers(space: Kubectl, name: str) -> list[str]:
    """Pods of a replay's workers that run, and aren't on their way out."""
    pods = space.list("pods", labels={"sluice.dev/replayjob": name})
    living = [pod["metadata"] for pod in pods if pod["status"].get("phase") == "Running"]
    return [metadata["name"] for metadata in living if "deletionTimestamp" not in metadata]
