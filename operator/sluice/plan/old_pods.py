"""Finds Kafka nodes and workers that are too old for this operator, which upgrades only from the previous release.

A pod's release is known from its image's tag. An image with a tag of the user's own is taken to be new enough.
"""

import re
from collections import defaultdict
from collections.abc import Iterable
from typing import Final

from sluice.api.body import Body, labels_of, spec_of, status_of
from sluice.api.containers import OWN_CONTAINER
from sluice.manifests import labels
from sluice.manifests.pods import container_of
from sluice.manifests.revision import templates_of
from sluice.manifests.workers import WORKER_CONTAINER
from sluice.plan.text import name_items

PREVIOUS_RELEASE: Final = "0.6.0"
OLD_VERSIONS: Final = ("0.1.0", "0.4.0", "0.5.0")
"""The versions in the image tags of the releases before the previous one. The first three were all tagged 0.1.0."""
_VERSION_IN_TAG: Final = re.compile(r":(\d+\.\d+\.\d+)(?:-kafka-[\d.]+)?(?:-amd64|-arm64)?(?:@|$)")


def describe_old_nodes(clusters: Iterable[Body], workloads: Iterable[Body]) -> list[str]:
    """One sentence for each MessagingCluster whose nodes are too old. ``workloads`` are StatefulSets and pods.

    A cluster with ``spec.image`` is left out, because that field can specify any image. A node also counts as old
    until its upgrade is complete, because it could still be rolled back to its previous image.
    """
    with_sluices_image = {
        (cluster["metadata"]["namespace"], cluster["metadata"]["name"])
        for cluster in clusters
        if not spec_of(cluster).get("image")
    }
    old_nodes: defaultdict[tuple[str, str, str], set[str]] = defaultdict(set)
    for body in workloads:
        namespace, marks = body["metadata"]["namespace"], labels_of(body)
        version = next(filter(None, (_find_old_version(one, OWN_CONTAINER) for one in templates_of(body))), None)
        if version is not None and (namespace, marks.get(labels.CLUSTER)) in with_sluices_image:
            old_nodes[namespace, marks[labels.CLUSTER], version].add(marks[labels.NODE_ID])
    return [
        f"{name_items('node', sorted(ids, key=int))} of MessagingCluster {namespace}/{cluster} can still run the "
        f"image of {version}, so run kubectl sluice upgrade roll {cluster} -n {namespace}, and let that upgrade finish"
        for (namespace, cluster, version), ids in sorted(old_nodes.items())
    ]


def describe_old_workers(jobs: Iterable[Body]) -> list[str]:
    """One sentence for each unfinished Job whose workers are too old. A suspended Job keeps its image too."""
    sentences = []
    for job in jobs:
        version = _find_old_version(job, WORKER_CONTAINER)
        if version is not None and not _has_finished(job):
            namespace, name = job["metadata"]["namespace"], job["metadata"]["name"]
            sentences.append(
                f"the workers of Job {namespace}/{name} have the image of {version}, so let them finish, or replace "
                f"them with kubectl delete job {name} -n {namespace}"
            )
    return sorted(sentences)


def _find_old_version(body: Body, container: str) -> str | None:
    found = _VERSION_IN_TAG.search(container_of(body, container).get("image", ""))
    return found[1] if found is not None and found[1] in OLD_VERSIONS else None


def _has_finished(job: Body) -> bool:
    conditions = status_of(job).get("conditions") or ()
    return any(one["type"] in ("Complete", "Failed") and one["status"] == "True" for one in conditions)
